"""Old and large stores. Exits with 1 if a target is missed.

new          disk per byte of new mail, with and without encryption
small        400 days of --mib of office mail on three stores with mutual TLS; then mail during two purges
tenfold      the same with ten times the mail; after small, it compares the largest job and idle CPU time
no-deadline  the 400 days of small, without an erasure deadline
encrypted    the 400 days of small, with encryption at rest
cold         FETCH, backup, verify and snapshots with a cold page cache and no rate limits; needs --baseline
large        one store with a million messages and 30 GB: start, cold reads, a purge; only if named

The baseline also runs new, small and tenfold, up to its first failure.

The mail has the mix of deploy/docs/scale.md. Half of it is deleted, mostly within five weeks. That time stands for the
recovery period, which is off. A user searches each day. There are four backups, a replaced store and new certificates.
Buffers have an eighth of their default sizes. Compactions read old bodies at 60 MB/s, and in the second purge as
slowly as if the store had 2 TB. The clock waits for a store that reports overdue erasure.

mail     bytes as sent; a message for ten accounts counts once
disk     all table files of the fullest store, after its WAL was flushed
volume   three times the sum of the table files' peak, the space kept free for compaction, and the largest shard, which
         a repair copies. The WAL, the reserve and the ballast do not grow with the mail, and are listed separately.
written  bytes that a store passes to write(2), with the WAL and the Raft log
job      bytes that one compaction reads
"""

import argparse
import math
import signal
from pathlib import Path

import servers
import year_cold
import year_large
from lab import Lab, resolve_builds
from year_days import ACCOUNTS, Year
from year_mail import OFFICE
from year_purge import accept_as_if_large, accept_while_reclaiming
from year_report import MIB, Report, mib
from year_site import STORES, Site, master_key
from year_users import Users
from year_wire import Failure

PARTS = ("new", "small", "tenfold", "no-deadline", "encrypted", "cold", "large")
BASELINE_PARTS = PARTS[:3]
NO_FAILURE = "nothing refused, lost or changed"


class Build:
    """Runs the parts on one build."""

    def __init__(self, programs: Path, options: argparse.Namespace) -> None:
        self.programs, self.options = programs, options
        # The figures of the part small that must not grow with the store.
        self.small: dict[str, float] = {}

    def passes(self, part: str, report: Report) -> bool:
        """Returns whether the part ran to its end."""
        options = self.options
        try:
            if part == "new":
                self.new(report)
            elif part == "cold":
                year_cold.run(report, self.programs, options.baseline, options.cold_mib * MIB, options.rounds)
            elif part == "large":
                with Lab(self.programs) as lab:
                    year_large.run(lab, report, options.messages, options.fill_seconds, options.purge_seconds)
            else:
                self.year(part, report)
        except (Failure, OSError, SystemExit) as error:
            report.judge(f"FAILED: {error}", NO_FAILURE, is_met=False)
            return False
        report.judge("done", NO_FAILURE, is_met=True)
        return True

    def new(self, report: Report) -> None:
        for kind in ("plain", "encrypted"):
            with Lab(self.programs) as lab:
                site = Site(lab, [], ACCOUNTS, stores=1, key=master_key(lab) if kind == "encrypted" else None)
                users = Users(site)
                users.receive(users.source.take(OFFICE, self.options.mib * MIB))
                for verb in ("kill", "start"):
                    site.cluster.script(verb, STORES[0])
                report.at_most(f"disk per byte of new mail, {kind}", site.size(STORES[0]) / users.kept_bytes(), 0.78)

    def year(self, part: str, report: Report) -> None:
        with Lab(self.programs) as lab:
            buffer = self.options.buffer_mib * MIB
            year = Year(lab, report, buffer, has_deadline=part != "no-deadline", is_encrypted=part == "encrypted")
            with year.site.explaining(report):
                year.run(self.options.mib * MIB * (10 if part == "tenfold" else 1))
                if part in ("small", "tenfold"):
                    self.growth(part, year)
                    accept_while_reclaiming(year)
                    accept_as_if_large(year)

    def growth(self, part: str, year: Year) -> None:
        year.site.rest()
        cores, readings = year.site.idle_cores(), year.meter.read()
        bodies, rows = max(each.largest_body_job for each in readings), max(each.largest_row_job for each in readings)
        if not bodies:
            raise Failure("io_meter.c saw no compaction of bodies")
        year.report.say(f"largest job: {mib(bodies)} of bodies, {mib(rows)} of other rows")
        year.report.say(f"idle CPU time of a store: {cores:.4f} cores")
        figures = {"largest job": max(bodies, rows), "idle CPU time": cores}
        if part == "small":
            self.small = figures
        else:
            for name, small in self.small.items():
                year.report.at_most(f"{name} at ten times the size, as a ratio", figures[name] / small, 2)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino")
    parser.add_argument("parts", nargs="*", metavar="PART")
    parser.add_argument("--baseline", type=Path, metavar="DIR", help="the directory with another postino")
    parser.add_argument("--mib", type=int, default=160, help="of mail in the small year")
    parser.add_argument("--buffer-mib", type=int, default=8, help="store.database.write_buffer in the years")
    parser.add_argument("--cold-mib", type=int, default=400, help="of mail in cold")
    parser.add_argument("--rounds", type=int, default=3, help="of each row of cold")
    parser.add_argument("--messages", type=int, default=1_000_000, help="in large")
    parser.add_argument("--fill-seconds", type=float, default=math.inf, help="after which large stops filling")
    parser.add_argument("--purge-seconds", type=float, default=45, help="for which large watches the purge")
    options = parser.parse_intermixed_args()
    resolve_builds(parser, options)
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"unknown parts: {', '.join(unknown)}")
    if "cold" in options.parts and not options.baseline:
        parser.error("the part cold needs --baseline")
    if min(options.mib, options.cold_mib) < 16:
        parser.error("--mib and --cold-mib must be at least 16")
    if not 2 <= options.buffer_mib <= 32:
        parser.error("--buffer-mib must be from 2 to 32")
    if min(options.rounds, options.messages, options.fill_seconds, options.purge_seconds) < 1:
        parser.error("counts and times must be at least 1")
    options.parts = options.parts or [part for part in PARTS[:-1] if options.baseline or part != "cold"]
    return options


def main() -> None:
    options = parse()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with Lab(options.programs) as shared:
        shared.make_network()
        servers.name_server(shared, [])
        build, has_missed = Build(options.programs, options), False
        for part in options.parts:
            build.passes(part, report := Report(part))
            has_missed |= report.has_missed
        if options.baseline:
            baseline = Build(options.baseline, options)
            for part in BASELINE_PARTS:
                if part in options.parts and not baseline.passes(part, Report(f"baseline {part}")):
                    break
    raise SystemExit(int(has_missed))


if __name__ == "__main__":
    main()
