"""One large store at its default settings, within the chart's memory limit."""

import contextlib
import itertools
import random
import shutil
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from chart_limits import pods_of
from lab import TOP, Lab
from neighbours_pods import confine
from office_sides import proc_field
from year_mail import Message, Mix, Source
from year_report import KIB, MIB, Report, latencies, mib
from year_site import STORES, Site
from year_users import concurrently, expect_unchanged
from year_wire import Failure, Imap, Smtp

STORE = STORES[0]
ACCOUNTS = 200
# 30 kB on average.
MIX: Mix = {(10 * KIB, 1): 915, (100 * KIB, 1): 81, (3 * MIB, 1): 4}
MEAN = 30_250
# Messages per APPEND, on average.
BATCH = 50


class Large:
    def __init__(self, lab: Lab, report: Report) -> None:
        pods = pods_of(TOP / "charts/postino")
        report.say(f"the chart gives the store {mib(pods['store'].limit)} and {', '.join(pods['store'].settings)}")
        self.site = Site(lab, [], ACCOUNTS, stores=1, hosts=confine(lab, pods, [STORE], []))
        self.report, self.source, self.random = report, Source(ACCOUNTS), random.Random(1)
        # By account, in the order of their UIDs.
        self.inboxes: dict[int, list[Message]] = {account: [] for account in range(ACCOUNTS)}

    @contextlib.contextmanager
    def sessions(self) -> Iterator[dict[int, Imap]]:
        with contextlib.ExitStack() as stack:
            yield {n: stack.enter_context(contextlib.closing(Imap(self.site.imap, n))) for n in self.inboxes}

    def fill(self, count: int, seconds: float) -> None:
        start, stream, stored, size = time.monotonic(), self.source.stream(MIX), 0, 0
        with self.sessions() as sessions:
            while stored < count and time.monotonic() < start + seconds:
                batches = defaultdict(list)
                for message in itertools.islice(stream, min(BATCH * ACCOUNTS, count - stored)):
                    batches[message.accounts[0]].append(message)
                    self.inboxes[message.accounts[0]].append(message)
                    stored, size = stored + 1, size + message.size
                concurrently(lambda batch: sessions[batch[0]].append(batch[1]), batches.items())
                if stored % (10 * BATCH * ACCOUNTS) == 0:
                    self.report.say(f"{stored:,} messages; {self.usage()}")
        rate = f"{size / 1e6 / (time.monotonic() - start):.0f} MB/s"
        self.report.judge(f"{stored:,} messages, {size / 1e9:.1f} GB, at {rate}", f"{count:,}", stored == count)
        disk, written = self.site.size(STORE) / size, self.of_store("io", "write_bytes") / size
        self.report.say(f"per byte: {disk:.3f} in table files, {written:.2f} written; {self.usage()}")

    def of_store(self, file: str, name: str) -> int:
        return proc_field(self.site.cluster.processes("store")[0].pid, file, name)

    def metric(self, name: str) -> float:
        return self.site.cluster.counters().get(f"postino_store_{name}", 0)

    def usage(self) -> str:
        peak, heap = (self.of_store("status", name) * KIB for name in ("VmHWM", "RssAnon"))
        files = f"{len(self.site.files())} table files of {mib(self.site.size(STORE))}"
        return f"{files}; heap {mib(heap)}, resident peak {mib(peak)}"

    def restart(self) -> None:
        for verb in ("kill", "stop"):
            self.site.cluster.script(verb, STORE)
            self.site.evict()
            start = time.monotonic()
            self.site.cluster.script("start", STORE)
            self.report.say(f"start with a cold cache after a {verb}: ready in {time.monotonic() - start:.1f} s")
        self.site.rest()
        kept_free = mib(self.metric("disk_reserve_bytes"))
        self.report.say(f"idle: {self.site.idle_cores():.3f} cores; {kept_free} kept free; {self.usage()}")

    def fetch(self, imap: Imap, account: int, uids: range) -> float:
        """Returns the seconds that the server took."""
        start = time.monotonic()
        stored = imap.fetch(f"{uids[0]}:{uids[-1]}")
        seconds = time.monotonic() - start
        for uid in uids:
            expect_unchanged(self.inboxes[account][uid - 1], stored.get(uid, b""))
        return seconds

    def read(self) -> None:
        accounts = [account for account, inbox in self.inboxes.items() if inbox]
        with self.sessions() as sessions:
            self.site.evict()
            times = []
            for account in self.random.choices(accounts, k=500):
                uid = self.random.randint(1, len(self.inboxes[account]))
                times.append(self.fetch(sessions[account], account, range(uid, uid + 1)))
            self.report.say(f"cold FETCH of one message: {latencies(times)}")
            self.site.evict()
            account = self.random.choice(accounts)
            inbox = self.inboxes[account]
            seconds = self.fetch(sessions[account], account, range(1, len(inbox) + 1))
            rate = sum(message.size for message in inbox) / 1e6 / seconds
            self.report.say(f"cold FETCH of an inbox of {len(inbox):,} messages: {seconds:.2f} s, {rate:.0f} MB/s")

    def accept(self, seconds: float) -> str:
        """Sends up to 100 messages a second, one at a time."""
        end, times = time.monotonic() + seconds, []
        while time.monotonic() < end:
            message = Message(next(self.source.numbers), 10 * KIB, (self.random.choice(list(self.inboxes)),))
            with contextlib.closing(Smtp(self.site.smtp)) as smtp:
                times.append(smtp.send(message))
            time.sleep(0.01)
        return latencies(times)

    def purge(self, seconds: float) -> None:
        self.report.say(f"accepting before the purge: {self.accept(seconds / 6)}")
        tables, written, start = self.site.size(STORE), self.of_store("io", "write_bytes"), time.monotonic()
        accounts = self.random.sample(range(ACCOUNTS), ACCOUNTS // 4)
        remove = partial(self.site.cluster.ask, "account", "remove", "--purge", "--yes")
        # Each command takes a second even for an empty account.
        with ThreadPoolExecutor(10) as pool:
            list(pool.map(remove, (f"u{account}@peer.test" for account in accounts)))
        purged = [message for account in accounts for message in self.inboxes.pop(account)]
        size = mib(sum(message.size for message in purged))
        self.report.say(f"purged {len(purged):,} messages, {size}, in {time.monotonic() - start:.1f} s")
        for _ in range(3):
            self.report.say(f"accepting: {self.accept(seconds / 3)}")
            self.report.say(
                f"  so far {mib(tables - self.site.size(STORE))} freed by {self.metric('body_reclaim_jobs_total'):.0f}"
                f" jobs, {mib(self.of_store('io', 'write_bytes') - written)} written;"
                f" {mib(self.metric('body_garbage_bytes'))} of deleted mail remain"
            )


def run(lab: Lab, report: Report, messages: int, fill_seconds: float, purge_seconds: float) -> None:
    if shutil.disk_usage(lab.directory).free < messages * MEAN:
        raise Failure(f"{lab.directory} needs {mib(messages * MEAN)} of free space")
    large = Large(lab, report)
    with large.site.explaining(report):
        large.fill(messages, fill_seconds)
        large.restart()
        large.read()
        large.purge(purge_seconds)
        large.read()
        report.say(large.usage())
