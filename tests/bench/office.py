"""Office mail: three stores with mutual TLS and 100 accounts, beside Postfix with Dovecot.

Syncs take 2 ms longer on both sides, as on a cloud disk. Each message has 4 KiB of text, a random attachment and a
connection of its own. Figures are medians of alternating rounds, with their ranges.

10k-1, 10k-20, 10k-100   10 KiB over 1, 20 and 100 connections
100k                     100 KiB over 20 connections
3m                       3 MiB over 8 connections
ten                      100 KiB to ten accounts on different shards, over 20 connections
six                      all of the above, and their geometric mean
fresh                    bytes that a store of a new cluster writes per byte, for 3 MiB to 50 accounts
plain                    10k-20 without the slower syncs

With --baseline, a second cluster runs another build in the same rounds. It takes the same load, from the same `load`.

Targets, as ratios to Postfix: 1.1 for 10k-1 and 3m, 1.7 for 10k-20 and 10k-100, 1.4 for 100k, 1.2 for ten, and 1.3
for the mean.
"""

import argparse
import contextlib
import shlex
import signal
import statistics
import subprocess
import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import servers
from lab import Lab, run, until
from office_report import costs_of_postino, report, report_baseline, say
from office_sides import Mail, Peer, Postino, Round, Side

KIB, MIB = 1 << 10, 1 << 20
SIX = {
    "10k-1": Mail(10 * KIB, connections=1, messages=400),
    "10k-20": Mail(10 * KIB, connections=20, messages=1500),
    "10k-100": Mail(10 * KIB, connections=100, messages=1500),
    "100k": Mail(100 * KIB, connections=20, messages=800),
    "3m": Mail(3 * MIB, connections=8, messages=56),
    "ten": Mail(100 * KIB, connections=20, messages=300, recipients=10),
}
ROWS = SIX | {"fresh": Mail(3 * MIB, connections=4, messages=12, recipients=50), "plain": SIX["10k-20"]}
SYNC_US = 2000
# Above this many bytes on disk, the next round gets new servers.
DISK_LIMIT = 5 << 30
# With --guards, for both clusters. The load is counted, and reaches no limit if the disk has 20 GiB free.
NOT_EXEMPT = ["ingress.rates.exempt=[]", "auth.throttle.exempt=[]"]
NOT_EXEMPT += [f"ingress.rates.network_{what}=1000000" for what in ("connections", "letters")]
# A baseline may not know these.
HIGH_LIMITS = ["inbound.limits=on", *(f"inbound.{of}_messages_per_hour=10000000" for of in ("network", "mailbox"))]


@contextlib.contextmanager
def recording(path: Path, flags: str) -> Iterator[None]:
    """Runs `perf record` on the whole machine."""
    path.unlink(missing_ok=True)
    with subprocess.Popen(["perf", "record", "--quiet", "--all-cpus", "-o", str(path), *shlex.split(flags)]) as perf:
        try:
            until("perf records", lambda: perf.poll() is not None or (path.exists() and path.stat().st_size > 0))
            yield
            if perf.poll() is not None:
                raise SystemExit("perf has failed")
        finally:
            perf.send_signal(signal.SIGINT)


class Bench(contextlib.ExitStack):
    """Rows share the servers until these hold too much mail, or a row needs another disk."""

    def __init__(self, options: argparse.Namespace) -> None:
        super().__init__()
        self.options = options
        self.sync_us: int | None = None

    def start(self, sync_us: int, *, compared: bool) -> None:
        self.close()
        self.lab, self.sync_us = self.enter_context(Lab(self.options.programs)), sync_us
        common = [f"store.shards={self.options.shards}"] if self.options.shards else []
        common += NOT_EXEMPT if self.options.guards else []
        self.postino = Postino(self.lab, sync_us, common + self.options.set, self.options.delay)
        self.sides: dict[str, Side] = {"Postino": self.postino}
        if compared and self.options.baseline:
            baseline = Postino(self.enter_context(Lab(self.options.baseline)), sync_us, common, None)
            baseline.load = self.postino.load
            self.sides["baseline"] = baseline
        if compared and not self.options.no_peer:
            self.sides["Postfix"] = Peer(self.lab, sync_us)
        self.warm_for: Mail | None = None

    def lists(self, side: Side, mail: Mail) -> list[list[int]]:
        """The recipients of a round. Each cluster places the accounts on shards in its own way."""
        return (side if isinstance(side, Postino) else self.postino).recipient_lists(mail.recipients)

    def prepare(self, mail: Mail, sync_us: int) -> None:
        """Gets the servers ready for a round."""
        if sync_us != self.sync_us or self.disk_use() > DISK_LIMIT:
            self.start(sync_us, compared=self.options.rounds > 0)
            # Dovecot creates a mailbox's files at its first delivery.
            for side in self.sides.values():
                side.deliver(Mail(10 * KIB, 20, servers.ACCOUNTS), self.postino.recipient_lists(1))
        if self.warm_for != mail:
            # Postfix starts a process for each concurrent connection.
            for side in self.sides.values():
                side.deliver(replace(mail, messages=max(mail.connections, mail.messages // 8)), self.lists(side, mail))
                side.rest()
            self.warm_for = mail

    def disk_use(self) -> int:
        directories = {side.lab.directory for side in self.sides.values()}
        # The status is ignored: files vanish while du runs.
        return int(subprocess.run(["du", "-csB1", *directories], capture_output=True).stdout.split()[-2])

    def compare(self, row: str, mail: Mail, sync_us: int) -> float | None:
        rounds: dict[str, list[Round]] = defaultdict(list)
        for number in range(self.options.rounds):
            self.prepare(mail, sync_us)
            turns = list(self.sides.items())
            for name, side in reversed(turns) if number % 2 else turns:
                rounds[name].append(side.measure(mail, self.lists(side, mail)))
        ratio = report(row, mail, rounds["Postino"], rounds["Postfix"])
        if rounds["baseline"]:
            report_baseline(row, mail, rounds["Postino"], rounds["baseline"])
        return ratio

    def fresh(self, row: str, mail: Mail, sync_us: int) -> None:
        self.start(sync_us, compared=False)
        result = self.postino.measure(mail, self.postino.recipient_lists(mail.recipients))
        written = result.costs["written"] / mail.size
        flushed = written + self.postino.written_by_restart() / mail.messages / mail.size
        self.sync_us = None
        say(row, f"{written:.1f} bytes written per byte and store; {flushed:.1f} with the memtables flushed")
        say(row, f"accepted {result.accepted:.1f}/s, delivered {result.delivered:.1f}/s")
        costs_of_postino(row, mail, [result])

    def profile(self, row: str, mail: Mail, sync_us: int) -> None:
        self.prepare(mail, sync_us)
        lists, path = self.lists(self.postino, mail), Path(f"{self.options.profile}-{row}.perf")
        with recording(path, self.options.perf_flags):
            self.postino.deliver(mail, lists)
        self.postino.rest()
        say(row, f"profile of {mail.messages} messages: {path}")

    def run(self, row: str) -> float | None:
        """Returns the ratio of acceptance, if the row has one."""
        mail = replace(ROWS[row], messages=max(1, round(ROWS[row].messages * self.options.scale)))
        sync_us = 0 if row == "plain" or self.options.plain_disk else SYNC_US
        ratio = None
        if self.options.rounds and row == "fresh":
            self.fresh(row, mail, sync_us)
        elif self.options.rounds:
            ratio = self.compare(row, mail, sync_us)
        if self.options.profile:
            self.profile(row, mail, sync_us)
        return ratio


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino and load")
    parser.add_argument("rows", nargs="*", metavar="ROW")
    parser.add_argument("--rounds", type=int, default=3, help="of each row but fresh; 0 with --profile: only profiles")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the messages per round")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of all processes")
    parser.add_argument("--shards", type=int, help="mail shards, instead of the default")
    parser.add_argument("--delay", type=float, metavar="MS", help="round-trip time between stores; 0: only the proxy")
    parser.add_argument("--plain-disk", action="store_true", help="no row has slower syncs")
    parser.add_argument("--guards", action="store_true", help="rate limits and the login throttle count the load")
    parser.add_argument("--no-peer", action="store_true", help="leave out Postfix and Dovecot")
    parser.add_argument("--baseline", type=Path, metavar="DIR", help="has another postino; --set does not apply to it")
    parser.add_argument("--profile", metavar="PREFIX", help="record one more round of Postino in PREFIX-ROW.perf")
    parser.add_argument("--perf-flags", default="", metavar="FLAGS", help="for perf record, such as --perf-flags=-g")
    options = parser.parse_intermixed_args()
    options.rows = [row for name in options.rows or ROWS for row in (SIX if name == "six" else [name])]
    if unknown := set(options.rows) - set(ROWS):
        parser.error(f"unknown rows: {', '.join(unknown)}")
    if options.rounds < (0 if options.profile else 1) or options.scale <= 0:
        parser.error("--rounds and --scale must be positive")
    if (options.shards is not None and options.shards < 1) or (options.delay or 0) < 0:
        parser.error("--shards must be positive, and --delay must not be negative")
    if options.baseline and options.delay is not None:
        parser.error("--delay works with only one cluster, so not with --baseline")
    options.set = (HIGH_LIMITS if options.guards else []) + options.set
    options.programs = options.programs.resolve()
    options.baseline = options.baseline and options.baseline.resolve()
    return options


def describe(options: argparse.Namespace) -> None:
    for name, directory in (("build", options.programs), ("baseline", options.baseline)):
        if directory:
            program = directory / "postino"
            version = run("env", program, "--version").strip()
            built = time.strftime("%Y-%m-%d %H:%M", time.gmtime(program.stat().st_mtime))
            say(name, f"{version} in {directory}, of {built} UTC")
    setup = [f"rounds {options.rounds}", f"scale {options.scale:g}", f"shards {options.shards or 'default'}"]
    setup.append("plain disk" if options.plain_disk else f"syncs {SYNC_US / 1000:g} ms longer")
    if options.delay is not None:
        setup.append(f"{options.delay:g} ms round trip between the stores")
    say("setup", ", ".join(setup + options.set))


def main() -> None:
    options = parse()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    describe(options)
    with Lab(options.programs) as shared, Bench(options) as bench:
        shared.make_network()
        servers.Sender(shared)
        ratios = {row: bench.run(row) for row in options.rows}
        six = [ratio for row in SIX if (ratio := ratios.get(row))]
        if len(six) == len(SIX):
            say("six", f"accepted  {statistics.geometric_mean(six):.2f} x, the geometric mean")


if __name__ == "__main__":
    main()
