"""Reads with a cold page cache, on three stores of each of two builds."""

import itertools
import random
import shutil
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from deployment import CpuMeter
from lab import Lab, until
from mail import Round
from office_sides import proc_field
from rounds import alternate
from year_mail import OFFICE
from year_report import MIB, Report, mib
from year_site import ALL_MOVES_AT_ONCE, STORES, Site
from year_users import User, Users, concurrently, expect_unchanged

ACCOUNTS = 100
SETTINGS = [
    *ALL_MOVES_AT_ONCE,
    "store.raft.snapshot_rate=0 B",
    # So that a new replica gets a snapshot, and not the log.
    "store.raft.log_entries=32",
    "store.placement.interval=100ms",
    # Otherwise it would hold a large part of this little mail.
    "store.database.block_cache=8 MiB",
]


class Side:
    """The rate of a round is in MiB of mail, or for `open` in messages."""

    def __init__(self, lab: Lab, size: int) -> None:
        self.site = Site(lab, SETTINGS, ACCOUNTS)
        self.users = Users(self.site)
        self.users.receive(self.users.source.take(OFFICE, size))
        self.users.each(User.await_mail)
        self.site.restart(SETTINGS)
        self.users.each(User.connect)
        self.site.rest()
        self.mib, self.random = self.users.kept_bytes() / MIB, random.Random(1)
        self.quarters = itertools.cycle(self.users.all[first::4] for first in range(4))
        # By the stores, in the last round.
        self.disk_read = 0

    def cold(self, amount: float, work: Callable[[], object]) -> Round:
        self.site.evict()
        return self.timed(amount, work, len(STORES))

    def timed(self, amount: float, work: Callable[[], object], stores: int) -> Round:
        processes = self.site.cluster.processes("store")[:stores]
        before = sum(proc_field(each.pid, "io", "read_bytes") for each in processes)
        meter = CpuMeter(processes)
        work()
        seconds = time.monotonic() - meter.start
        self.disk_read = sum(proc_field(each.pid, "io", "read_bytes") for each in processes) - before
        if not self.disk_read:
            raise SystemExit("the stores read nothing from a disk; set TMPDIR to a directory on one")
        return Round(amount / seconds, sum(meter.seconds().values()) * 1e6 / amount)

    def fetch(self) -> Round:
        users = next(self.quarters)
        size = sum(message.size for user in users for message in user.messages.values())
        return self.cold(size / MIB, lambda: [user.compare() for user in users])

    def open(self) -> Round:
        copies = [(user, number) for user in self.users.all for number in sorted(user.messages)]
        chosen = self.random.sample(copies, min(200, len(copies)))

        def read() -> None:
            for user, number in chosen:
                uid = user.uids[number]
                expect_unchanged(user.messages[number], user.imap.fetch(str(uid)).get(uid, b""))

        return self.cold(len(chosen), read)

    def backup(self) -> Round:
        result = self.cold(self.mib, self.site.back_up)
        shutil.rmtree(self.site.lab.directory / "backups")
        return result

    def verify(self) -> Round:
        return self.cold(self.mib, partial(self.site.cluster.ask, "cluster", "verify"))

    def moves(self) -> int:
        """Those that have begun. `cluster status` would show them up to a second late."""
        return sum(log.read_bytes().count(b"a replica moves") for log in self.site.cluster.directory.glob("*/log"))

    def snapshot(self) -> Round:
        """From the first move to an empty store until that is ready. The CPU time is that of the senders."""
        self.site.erase_store()
        self.site.evict()
        earlier = self.moves()
        with ThreadPoolExecutor(1) as pool:
            refill = pool.submit(self.site.refill_store)
            until("the moves begin", lambda: refill.done() or self.moves() > earlier)
            result = self.timed(self.mib, refill.result, len(STORES) - 1)
        self.site.cluster.settle()
        return result


def run(report: Report, programs: Path, baseline: Path, size: int, rounds: int) -> None:
    with Lab(programs) as one, Lab(baseline) as other:
        sides = dict(zip(("this", "baseline"), concurrently(partial(Side, size=size), (one, other)), strict=True))
        report.say(f"{mib(size)} for {ACCOUNTS} accounts; rates are in MiB, but those of open in messages")
        for row in (Side.fetch, Side.open, Side.backup, Side.verify, Side.snapshot):
            ratio = alternate(row.__name__, {name: partial(row, side) for name, side in sides.items()}, rounds)
            read = " and ".join(mib(side.disk_read) for side in sides.values())
            report.judge(f"{row.__name__}: {ratio:.2f} x, reading {read} from disk", "at least 0.8", ratio >= 0.8)
