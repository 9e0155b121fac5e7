"""Quiet users beside heavy ones: three stores with mutual TLS, within the chart's default memory limits.

The quiet users log in and open a small message (imap, web), and send to a colleague (local) and to another server
(remote). A send is timed until the message has arrived. Each load runs beside them with its number of clients, then
with ten times as many, and then all loads run together. At the end of a row, slow peers go to full speed, and the
heavy work must finish. Heavy clients retry after errors. The exit status is 1 if a target is missed.

slow: the quiet users' p99 is at most twice that without load, once the peers' transfers have begun
  relay-link, -slow, -stop   15 MB to 30 servers over 20 Mbit/s, to 12 at 250 kB/s, to 30 that stop reading
  read-link, -slow, -stop    40 users download 30 MB by IMAP, HTTP and POP3: over 50 Mbit/s, at 250 kB/s, stopped
  write-stop                 20 clients stop in the middle of 30 MB, by APPEND, SMTP and JMAP upload
memory: the p99 is only reported
  drafts, parse              20 users save a draft with 30 MB every 20 s, or call Email/parse on such a message
  reply, html                20 users get a text of 30 MB, with fetchTextBodyValues or safeHtml
busy: the p99 is at most twice that of Postfix and Dovecot for the last three, and is reported for the others
  uploads                    8 users upload six files of 25 MB each
  thread, search             a user lists a thread of 10,000 messages, or searches 1,950 folders
  binary                     a user fetches 30 MB in pieces with BINARY.PEEK
  append, smtp               20 users store 30 MB every 20 s

In every row, the quiet users see no error, no lease is lost and no process is killed. With ten times the clients,
drafts, uploads, append and smtp each write over 20 GB. BIN=DIR measures the postino in that directory.
Peak memory is the resident set, which includes the shared pages of the program.

Postino runs with recovery.period=0s, and only the first round of a soak has the uploads, which stay for a day.
A soak prints the size of each table after each round; deploy/reference/growth.md has their bounds. A short one:
  write-stop drafts append smtp --soak 1 --seconds 8 --scale 0.05 --clients 0.3
      --set store.database.deleted_size=16MiB --set store.database.write_buffer=8MiB
Unlike Postino, Dovecot has a static password, and Postfix takes submissions without a login.
"""

import argparse
import contextlib
import json
import math
import multiprocessing
import os
import resource
import signal
import statistics
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

import neighbours_loads
import neighbours_quiet
import servers
from chart_limits import Pod, pods_of
from lab import TOP, Lab, resolve_builds, run
from neighbours_loads import LOADS, Outcome, Run, download, remote_domain, remote_host
from neighbours_mail import Fixtures
from neighbours_pods import Pods, start
from neighbours_quiet import Times
from neighbours_wire import Site, address
from office_report import say, spread

GROUPS = {
    "slow": [name for name, load in LOADS.items() if load.is_slow],
    "memory": ["drafts", "parse", "reply", "html"],
    "busy": ["uploads", "thread", "search", "binary", "append", "smtp"],
}
MOST_SLOWDOWN, LEAST_DOWNLOAD_RATIO = 2, 0.95
# Seconds in which slow peers fill their socket buffers, once all are in their transfers. Until then only errors count.
LEAD_IN = 3
# In a soak, the peak of the last third may exceed that of the middle third by this factor, plus this many MiB or fds.
GROWTH, SLACK = 1.1, 16
ON_DISK = ("disk", "table")
# The accounts of each load of a row.
Row = dict[str, range]


class Side:
    """A server with its quiet users, who run until the lab ends. `watch` is called while a row runs."""

    def __init__(self, lab: Lab, site: Site, options: argparse.Namespace, watch: Callable[[], None]) -> None:
        self.site, self.options, self.watch = site, options, watch
        self.fixtures = Fixtures(site, options.scale)
        self.fixtures.give("small", neighbours_quiet.ACCOUNTS)
        self.quiet = lab.enter_context(child(neighbours_quiet.work, site))
        self.receive(self.quiet)

    def receive(self, connection: Connection) -> Any:
        while not connection.poll(0.25):
            self.watch()
        try:
            return connection.recv()
        except EOFError:
            raise SystemExit("a load generator has failed") from None

    def measure(self, row: Row, on_start: Callable[[], None] = lambda: None) -> tuple[Times, dict[str, Outcome]]:
        for name, users in row.items():
            self.fixtures.give(LOADS[name].fixture, users)
        with contextlib.ExitStack() as stack:
            loads = {}
            for name, users in row.items():
                loads[name] = stack.enter_context(
                    child(neighbours_loads.work, LOADS[name], self.site, users, self.options.scale)
                )
                self.receive(loads[name])
            on_start()
            is_slow = all(LOADS[name].is_slow for name in row)
            # The relays come first, since their messages must be accepted.
            for name in sorted(loads, key=lambda name: not LOADS[name].port):
                loads[name].send(is_slow)
                self.receive(loads[name])
            errors = self.settle(list(loads.values()) if is_slow else [])
            first = time.monotonic() + (LEAD_IN if is_slow else 0)
            end = first + self.options.seconds
            self.quiet.send((first, end))
            while time.monotonic() < end:
                time.sleep(0.25)
                self.watch()
            # The last quiet actions end first, unless the load blocks them.
            self.quiet.poll(1)
            for load in loads.values():
                load.send(self.options.patience)
            outcomes = {name: self.receive(load) for name, load in loads.items()}
            times: Times = self.receive(self.quiet)
            times.errors.update(errors)
            return times, outcomes

    def settle(self, loads: list[Connection]) -> Counter[str]:
        """Runs the quiet users untimed until all slow peers are in their transfers. Returns the users' errors."""
        errors: Counter[str] = Counter()
        for load in loads:
            while not load.poll():
                self.quiet.send((math.inf, time.monotonic() + 1))
                errors.update(self.receive(self.quiet).errors)
            self.receive(load)
        return errors


@contextlib.contextmanager
def child(work: Callable[..., None], *arguments: object) -> Iterator[Connection]:
    ours, theirs = multiprocessing.Pipe()
    process = multiprocessing.get_context("fork").Process(target=work, args=(theirs, *arguments))
    process.start()
    theirs.close()
    try:
        yield ours
    finally:
        process.kill()
        process.join()


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.missed: list[str] = []
        self.rows: dict[str, Row] = {}
        mix: Row = {}
        first = len(neighbours_quiet.ACCOUNTS)
        for name in options.loads:
            for factor in sorted(options.clients):
                users = range(first, first + max(1, round(LOADS[name].clients * factor)))
                self.rows[f"{name} x{factor:g}"] = {name: users}
                mix.setdefault(name, users)
            # Loads that run together have different accounts.
            first = mix[name].stop
        if options.soak:
            self.rows = {"soak": mix}
        elif len(mix) > 1 and not options.no_mix:
            self.rows["all"] = mix
        self.mix = mix
        everyone = [(LOADS[name], users) for row in self.rows.values() for name, users in row.items()]
        self.accounts = max(users.stop for _, users in everyone)
        routes = {
            f"{remote_domain(load.port, n)}={remote_host(n)}:{load.port}"
            for load, users in everyone
            for n in range(len(users) if load.port else 0)
        }
        self.settings = [
            f"routing.routes={json.dumps([f'far.test=127.0.0.1:{servers.SINK}', *sorted(routes)])}",
            "ingress.rates.user_logins=10000000",
            # Deleted mail would stay for longer than any run.
            "recovery.period=0s",
            *options.set,
        ]

    def say(self, label: str, text: str, is_met: bool = True) -> None:
        say(f"{label:14}", text + ("" if is_met else "  MISSED"))
        if not is_met and label not in self.missed:
            self.missed.append(label)

    def compare(self, label: str, ours: Times, others: Times, whose: str, is_target: bool) -> None:
        mine = ours.p99()
        ratios = {action: mine[action] / seconds for action, seconds in others.p99().items() if action in mine}
        text = ", ".join(f"{action} {ratio:.1f} x" for action, ratio in ratios.items())
        self.say(label, f"  against {whose}: {text}", not is_target or max(ratios.values()) <= MOST_SLOWDOWN)

    def report(self, label: str, times: Times, outcomes: dict[str, Outcome], pods: Pods | None) -> None:
        """Without pods, it is the report of the peers, who have no targets."""
        samples = min(map(len, times.seconds.values()))
        p99 = ", ".join(f"{action} {seconds * 1000:.0f}" for action, seconds in times.p99().items())
        self.say(label, f"p99 ms: {p99} ({samples} samples each)")
        text, faults = f"  {times.errors.total()} quiet errors", 0
        if pods:
            pods.watch()
            leases = pods.lost_leases()
            text += f", {leases} lost leases, {len(pods.killed)} killed processes {' '.join(sorted(set(pods.killed)))}"
            faults = times.errors.total() + leases + len(pods.killed)
        self.say(label, text.rstrip(), not faults)
        for error, count in times.errors.most_common(3):
            self.say(label, f"    {count} x {error}")
        for name, each in outcomes.items():
            text = f"  {name}: {each.finished} of {each.clients} clients finished"
            text += f", {each.jobs} jobs, {each.retries.total()} retries"
            self.say(label, text, not pods or each.finished == each.clients)
            for error, count in each.retries.most_common(1):
                self.say(label, f"    {count} x {error}")
        if pods:
            self.say(label, "  peak MiB: " + ", ".join(f"{role} {mib}" for role, mib in pods.peak_mib.items()))

    def peers(self, sender: servers.Sender) -> dict[str, Times]:
        rows = {label: row for label, row in self.rows.items() if all(LOADS[name].runs_on_peers for name in row)}
        if not rows or self.options.no_peer or self.options.soak:
            return {}
        os.environ["POSTFIX_SETTINGS"] = "message_size_limit = 0\nmailbox_size_limit = 0\nvirtual_mailbox_limit = 0"
        results = {}
        with Lab(self.options.programs) as lab:
            server = servers.postfix(lab, sender)
            side = Side(lab, Site(server.plain, server.submission, server.imap), self.options, lambda: None)
            side.measure({})
            for label, row in rows.items():
                results[label], outcomes = side.measure(row)
                self.report(f"peers {label}", results[label], outcomes, None)
        return results

    def measure(self, label: str, side: Side, pods: Pods, row: Row) -> Times:
        times, outcomes = side.measure(row, pods.reset)
        self.report(label, times, outcomes, pods)
        # Undelivered mail would disturb the next row.
        for name, users in row.items():
            if LOADS[name].port and outcomes[name].finished < len(users):
                remove = ["queue", "remove", "--yes", "--sender", address(users.start)]
                run(self.options.programs / "postino", *remove, *pods.cluster.target)
        return times

    def postino(self, chart: dict[str, Pod], peers: dict[str, Times]) -> None:
        with Lab(self.options.programs) as lab:
            pods = Pods(lab, chart, self.settings, self.accounts)
            side = Side(lab, pods.site, self.options, pods.watch)
            idle = self.measure("no load", side, pods, {})
            if self.options.baseline:
                self.downloads(side)
            if self.options.soak:
                self.soak(side, pods)
                return
            for label, row in self.rows.items():
                times = self.measure(label, side, pods, row)
                self.compare(label, times, idle, "no load", all(LOADS[name].is_slow for name in row))
                if label in peers:
                    self.compare(label, times, peers[label], "Postfix and Dovecot", True)

    def soak(self, side: Side, pods: Pods) -> None:
        """Repeats the mix, at least three times, and compares the peaks of the thirds of the run."""
        samples: list[tuple[float, dict[str, int]]] = []

        def watch() -> None:
            pods.watch()
            if not samples or time.monotonic() > samples[-1][0] + 2:
                samples.append((time.monotonic(), pods.usage()))

        for name, users in self.mix.items():
            side.fixtures.give(LOADS[name].fixture, users)
        side.watch, mix, begun, rounds = watch, self.mix, time.monotonic(), 0
        while time.monotonic() < begun + self.options.soak * 60 or rounds < 3:
            rounds += 1
            self.measure(f"soak {rounds}", side, pods, mix)
            sizes = [f"{name.split()[-2]} {mib}" for name, mib in pods.usage().items() if name.startswith(ON_DISK)]
            self.say(f"soak {rounds}", f"  MiB on disk after {time.monotonic() - begun:.0f} s: {', '.join(sizes)}")
            # Uploads stay for a day, so only the first round has them.
            mix = {name: users for name, users in mix.items() if name != "uploads"}
        count = len(samples)
        thirds = [samples[count * n // 3 : count * (n + 1) // 3] for n in range(3)]
        for name in samples[0][1]:
            peaks = [max(usage.get(name, 0) for _, usage in third) for third in thirds]
            text = f"{name} in total, peak of each third: {', '.join(map(str, peaks))}"
            # The tables only explain the disk use.
            self.say("soak", text, name.startswith("table") or peaks[2] <= peaks[1] * GROWTH + SLACK)

    def downloads(self, ours: Side) -> None:
        """Fast downloads by four clients, in alternating rounds. The baseline has its default settings."""
        users = range(neighbours_quiet.USERS)
        with Lab(self.options.baseline) as lab, ThreadPoolExecutor(len(users)) as threads:
            theirs = Fixtures(start(lab, [], len(users))[1], self.options.scale)
            for fixtures in (ours.fixtures, theirs):
                fixtures.give("attachment", users)

            def seconds(jobs: list[neighbours_loads.Job]) -> float:
                begun = time.monotonic()
                list(threads.map(lambda job: [job() for _ in range(3)], jobs))
                return time.monotonic() - begun

            runs = [Run(LOADS["read-slow"], site, users, self.options.scale) for site in (ours.site, theirs.site)]
            for protocol in ("IMAP", "HTTP"):
                new, old = ([download(each, user, protocol, None) for user in users] for each in runs)
                # The first round fills the caches. The sides take turns at going first.
                rounds = [[seconds(jobs) for jobs in (old, new)[::order]][::order] for order in [1, -1] * 4][1:]
                ratios = [before / now for before, now in rounds]
                text = f"{protocol} {spread(ratios, 2, ' x')} as fast as the baseline"
                self.say("downloads", text, statistics.median(ratios) >= LEAST_DOWNLOAD_RATIO)


def factors(text: str) -> list[float]:
    return [float(word) for word in text.split(",")]


def parse() -> argparse.Namespace:
    formatter = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser("bench.sh neighbours", description=__doc__, formatter_class=formatter)
    parser.add_argument("programs", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("loads", nargs="*", metavar="LOAD", help="loads, or slow, memory or busy; default: all")
    parser.add_argument("--clients", type=factors, default=[1, 10], help="factors for the clients; default: 1,10")
    parser.add_argument("--scale", type=float, default=1, help="a factor for message sizes, threads and folders")
    parser.add_argument("--seconds", type=float, default=60, help="of each row; default: 60")
    parser.add_argument("--patience", type=float, default=600, help="further seconds for the heavy work; default: 600")
    parser.add_argument("--soak", type=float, nargs="?", const=30, metavar="MINUTES", help="repeat the mix (30)")
    parser.add_argument("--no-mix", action="store_true", help="do not run the loads together")
    parser.add_argument("--no-peer", action="store_true", help="measure only Postino")
    parser.add_argument("--baseline", type=Path, metavar="DIR", help="has a postino to compare fast downloads with")
    parser.add_argument("--chart", type=Path, default=TOP / "charts/postino", metavar="DIR", help="another chart")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of all processes")
    options = parser.parse_intermixed_args()
    options.loads = list(dict.fromkeys(load for name in options.loads or LOADS for load in GROUPS.get(name, [name])))
    if unknown := set(options.loads) - set(LOADS):
        parser.error(f"unknown loads: {', '.join(sorted(unknown))}")
    if min(options.scale, options.patience, *options.clients) <= 0 or (options.soak is not None and options.soak <= 0):
        parser.error("--scale, --patience, --clients and --soak must be positive")
    if options.seconds < 2:
        parser.error("--seconds must be at least 2")
    resolve_builds(parser, options)
    return options


def main() -> None:
    options = parse()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    bench, chart = Bench(options), pods_of(options.chart)
    bench.say("build", f"{run(options.programs / 'postino', '--version').strip()} in {options.programs}")
    bench.say("setup", ", ".join([f"scale {options.scale:g}", f"{options.seconds:g} s per row", *options.set]))
    for role, pod in chart.items():
        bench.say(role, f"limit {pod.limit >> 20} MiB: {', '.join(pod.settings)}")
    with Lab(options.programs) as lab:
        lab.make_network()
        bench.postino(chart, bench.peers(servers.Sender(lab)))
    if bench.missed:
        raise SystemExit(f"missed targets: {', '.join(bench.missed)}")
    bench.say("result", "all targets are met")


if __name__ == "__main__":
    main()
