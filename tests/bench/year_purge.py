"""Incoming mail while the stores reclaim space, after the year."""

import time
import urllib.request

from old_store import age
from year_days import DEADLINE, Year
from year_mail import Mix
from year_report import KIB, latencies, mib, percentile
from year_site import STORES
from year_wire import Failure

SMALL: Mix = {(10 * KIB, 1): 1}
MEDIUM: Mix = {(100 * KIB, 1): 1}
SAMPLES = 1000
# Release 0.4.0 looks for deleted mail every 30 s.
START_SECONDS = 45
# An eighth of 2 TB at 60 MB/s.
EIGHTH_SECONDS = 70 * 60
PROBE_SECONDS = 5


def purge(year: Year, fifth: int) -> None:
    """Deletes a fifth of the mail, and moves the clock past its erasure deadline."""
    age(year.site.body_files())
    year.users.each(lambda user: user.delete(lambda message: message.number % 5 == fifth))
    year.old.advance(DEADLINE + 1)


def batch(year: Year) -> tuple[list[float], bool]:
    """Returns the times of a few acceptances, and whether a store compacted old bodies meanwhile."""
    before = year.meter.old_read()
    times = year.users.receive(year.users.source.take(SMALL, 400 * KIB))
    return times, year.meter.old_read() > before


def accept_while_reclaiming(year: Year) -> None:
    quiet: list[float] = []
    busy: list[float] = []
    age(year.site.body_files())
    # Fills the caches after the restart.
    year.users.receive(year.users.source.take(SMALL, 2000 * KIB))
    while len(quiet) < SAMPLES:
        times, has_reclaimed = batch(year)
        quiet += [] if has_reclaimed else times
    purge(year, 0)
    end = time.monotonic() + START_SECONDS
    while len(busy) < SAMPLES and time.monotonic() < end:
        times, has_reclaimed = batch(year)
        if has_reclaimed:
            busy += times
            end = time.monotonic() + 2
    if not busy:
        raise Failure(f"no store began to reclaim space in {START_SECONDS} s")
    ratio = percentile(busy, 99) / percentile(quiet, 99)
    year.report.at_most("99th percentile of accepting while space is reclaimed, over that without", ratio, 2)
    year.report.say(f"  with: {latencies(busy)}; without: {latencies(quiet)}")


def probe(year: Year) -> None:
    for store in year.site.cluster.processes("store"):
        for page in ("healthz", "metrics"):
            try:
                urllib.request.urlopen(f"http://{store.addresses['http']}/{page}", timeout=PROBE_SECONDS).close()
            except OSError as error:
                raise Failure(f"/{page} of {store.name}: {error}") from None


def accept_as_if_large(year: Year) -> None:
    """Sends 16 write buffers of mail, while compactions take as long as those of a store of 2 TB."""
    year.old.limit_reads(max(1, year.site.size(STORES[0]) // 8 // EIGHTH_SECONDS))
    before, times = year.meter.read(), []
    purge(year, 1)
    year.report.say(f"compacting an eighth of the old files now takes {EIGHTH_SECONDS // 60} minutes")
    try:
        for user in year.users.all[:16]:
            times += year.users.receive(year.users.source.take(MEDIUM, year.write_buffer))
            user.search()
            probe(year)
    finally:
        year.report.say(f"  {mib(len(times) * 100 * KIB)} were accepted meanwhile")
    if any(now.old_read == then.old_read for now, then in zip(year.meter.read(), before, strict=True)):
        raise Failure("a store did not compact its old files, so this step shows nothing")
    year.report.say(f"  {latencies(times)}; searches, probes and metrics went on")
    year.compare()
