"""Outgoing mail on three stores with mutual TLS and two queue processes, within the chart's memory limits.

The receiving servers are mocks with the replies of Gmail, Microsoft and Yahoo: see providers_mocks.py. No mail leaves
the machine. Each figure stands beside its target, and the exit status is 1 if one is missed.

relay      submitted and signed 10 KiB messages until smtp-sink has the last, in alternating rounds with the baseline,
           and with Postfix; the target needs --baseline
limits     four sites at once, each with a limit on connections or rate that the sender is not told; the time counts
           from the first connection, so it includes learning; beside Postfix
rollouts   each queue process in turn gets SIGTERM and starts again, while mail flows to two sites and a third never
           greets
fair       single messages, from another sender and from the same, behind bulk mail for a destination with a
           configured rate; beside Postfix
waiting    CPU time and memory while that bulk mail waits, beside the idle cluster
"""

import argparse
import bisect
import itertools
import resource
import signal
import smtplib
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import mail
import neighbours_pods
import rounds
import servers
from chart_limits import Pod, pods_of
from cluster import cores_at_rest, is_accepted, itemised, say
from lab import TOP, Lab, resolve_builds, run
from providers_mocks import LIMITED, Mock, Policy
from providers_sides import BULK_SENDER, OTHER_SENDER, QUEUES, Postfix, Postino, Side, kill_at_end, message, within
from servers import Server, Sink

ROWS = ("relay", "limits", "rollouts", "fair", "waiting")
MOST_AHEAD, MOST_CPU, LEAST_USE, MOST_REFUSED = 20, 2, 0.8, 0.1
# The wait for a single message ends when this many bulk messages have started before it.
GIVE_UP = 3 * MOST_AHEAD
# Seconds after which mail that does not move counts as stuck.
STUCK = 60
# More than the narrow site takes while a process stops.
NARROW_BACKLOG = 300


def send_during_rollouts(side: Postino, accepted: dict[str, float], ended: threading.Event) -> None:
    """Keeps the narrow site's connections busy with a backlog. Notes the time of each 250 by recipient."""
    sent: Counter[str] = Counter()
    with side.session(OTHER_SENDER) as smtp:
        for tick in itertools.count():
            narrow = min(50, NARROW_BACKLOG - sent["narrow"] + len(side.mocks["narrow"].by_recipient))
            for name in ["healthy", *["narrow"] * narrow, *["silent"] * (tick % 4 == 0)]:
                recipient = f"r{tick}-{sent[name]}@{name}.test"
                if is_accepted(smtp, OTHER_SENDER, recipient, message(OTHER_SENDER)):
                    accepted[recipient] = time.monotonic()
                    sent[name] += 1
            if ended.wait(0.25):
                return


def started_ahead(site: Mock, smtp: smtplib.SMTP, sender: str) -> tuple[int, float] | None:
    """Sends one message. Returns the transactions and seconds between its 250 and its MAIL, if it came in time."""
    recipient = f"reset{time.monotonic_ns()}@{site.domain}"
    smtp.sendmail(sender, [recipient], message(sender))
    accepted = time.monotonic()
    first = bisect.bisect(site.starts, accepted)
    within(STUCK + GIVE_UP, lambda: recipient in site.by_recipient or len(site.starts) - first > GIVE_UP + 1)
    if not (arrival := site.by_recipient.get(recipient)):
        return None
    return max(0, bisect.bisect_left(site.starts, arrival.started) - first), max(0, arrival.started - accepted)


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.missed: list[str] = []
        self.idle_cores: dict[str, float] = {}

    def judge(self, row: str, side: Side, figure: str, target: str, is_met: bool) -> None:
        """Only Postino has to meet the targets."""
        verdict = ""
        if side.name == "Postino":
            verdict = f"  [target: {target}] {'met' if is_met else 'MISSED'}"
            if not is_met and row not in self.missed:
                self.missed.append(row)
        say(row, f"{side.name:8} {figure}{verdict}")

    def idle(self, side: Postino) -> None:
        if "waiting" in self.options.rows:
            cores = cores_at_rest(side.cluster.processes(), self.options.cpu_seconds)
            self.idle_cores[side.name] = sum(cores.values())
            say("waiting", f"{side.name:8} idle, % of a core: {itemised(cores, 100, 1)}")

    def relay(self, side: Postino, peer: Postfix | None) -> None:
        with Lab(self.options.programs) as lab:
            sink = Sink(lab)

            def to_sink(server: Server) -> mail.Round:
                return mail.to_sink(lab, server, server.submission, self.options.messages, sink)

            ours = {"Postino": partial(to_sink, side.server)}
            if self.options.baseline:
                with Lab(self.options.baseline) as own:
                    cluster, _ = neighbours_pods.start(own, [servers.CHEAP_HASHES], accounts=2, queues=QUEUES)
                    kill_at_end(own, cluster)
                    sides = ours | {"baseline": partial(to_sink, servers.server_of(cluster))}
                    ratio = rounds.alternate("relay", sides, self.options.rounds)
                self.judge("relay", side, f"{ratio:.3f} x as fast as the baseline", "at least 1", ratio >= 1)
            else:
                say("relay", f"Postino  {to_sink(side.server).per_second:.1f}/s; not judged without --baseline")
            if peer:
                rounds.alternate("relay", ours | {"Postfix": partial(to_sink, peer.server)}, self.options.rounds)

    def limits(self, side: Side) -> None:
        seconds, sites = self.options.seconds, [side.mocks[name] for name in LIMITED]

        def offer(site: Mock) -> None:
            count = round(site.policy.allows(seconds)) + 10
            while count > 0:
                accepted = side.send_bulk(site, count, connections=8)
                if not accepted:
                    raise SystemExit(f"{side.name} accepts no mail for {site.domain}")
                count -= accepted

        start = time.monotonic()
        with ThreadPoolExecutor(len(sites)) as threads:
            list(threads.map(offer, sites))
        if time.monotonic() - start > seconds:
            say("limits", f"{side.name:8} submission was slower than the sites allow, so this machine limits the use")
        if not within(STUCK, lambda: all(site.connects for site in sites)):
            raise SystemExit(f"{side.name} has not connected to every site")
        time.sleep(max(0, max(site.connects[0] for site in sites) + seconds - time.monotonic()))
        for site in sites:
            end, policy = site.connects[0] + seconds, site.policy
            delivered = sum(arrival.ended <= end for arrival in site.arrivals)
            refused = bisect.bisect(site.refusals, end)
            use, share = delivered / policy.allows(seconds), refused / max(refused + delivered, 1)
            limit = f"{policy.rate.value}/s" if policy.rate else ""
            limit += f"{policy.connections.value} connections" if policy.connections else ""
            name = f"mock {site.domain} ({limit})"
            figure = f"{name}: {use:.2f} of what it allows ({delivered} messages)"
            self.judge("limits", side, figure, f"at least {LEAST_USE}", use >= LEAST_USE)
            figure = f"{name}: {share:.1%} of attempts refused ({refused})"
            self.judge("limits", side, figure, f"under {MOST_REFUSED:.0%}", share < MOST_REFUSED)
        side.remove(*sites)

    def rollouts(self, side: Postino) -> None:
        healthy, narrow, silent = (side.mocks[name] for name in ("healthy", "narrow", "silent"))
        side.send_bulk(silent, 100)
        accepted: dict[str, float] = {}
        ended, stops = threading.Event(), []

        def await_flow() -> None:
            before = len(healthy.arrivals)
            within(STUCK, lambda: len(healthy.arrivals) >= before + 8 or sending.done())

        with ThreadPoolExecutor(1) as thread:
            sending = thread.submit(send_during_rollouts, side, accepted, ended)
            try:
                await_flow()
                for _ in range(self.options.rollouts):
                    for process in side.cluster.processes("queue"):
                        stops.append(side.restart(process))
                        await_flow()
            finally:
                ended.set()
            sending.result()
        if not silent.connects:
            raise SystemExit(f"{side.name} has not connected to the site that never greets")
        side.remove(silent)
        # The rest of its backlog need not take long.
        narrow.policy = Policy()
        # A deferred message is not lost, and may still be doubled. So count only when the queue is empty.
        retried = 0
        if not self.drain(side, 10, healthy, narrow):
            retried = side.queued(healthy, narrow)
            side.command("queue", "retry")
            self.drain(side, STUCK, healthy, narrow)
        copies = Counter(arrival.recipient for arrival in healthy.arrivals + narrow.arrivals)
        expected = [recipient for recipient in accepted if not recipient.endswith(silent.domain)]
        lost, doubled = sum(not copies[each] for each in expected), sum(count > 1 for count in copies.values())
        left = side.queued(healthy, narrow)
        figure = f"{len(stops)} restarts, {len(expected)} messages: {lost} lost, {doubled} doubled"
        figure += f", {left} stuck in the queue" if left else ""
        self.judge("rollouts", side, figure, "none lost, none doubled", lost == doubled == left == 0)
        waits = [each.started - accepted[each.recipient] for each in healthy.arrivals if each.recipient in accepted]
        longest = f"longest stop {max(stops):.1f} s, longest wait for the healthy site {max(waits, default=0):.1f} s"
        say("rollouts", f"{side.name:8} {longest}; {retried} messages needed `queue retry`")

    @staticmethod
    def drain(side: Postino, patience: float, *sites: Mock) -> bool:
        """Whether the sites' mail left the queue, without a pause of `patience` seconds."""
        least, moved = side.queued(*sites), time.monotonic()
        while least and time.monotonic() - moved < patience:
            time.sleep(1)
            if (left := side.queued(*sites)) < least:
                least, moved = left, time.monotonic()
        return not least

    def backlogs(self, side: Side) -> None:
        """The rows fair and waiting. Each backlog is the last one, filled up."""
        site, sent = side.mocks["paced"], 0

        def waiting() -> int:
            return sent - sum(arrival.recipient.startswith("bulk") for arrival in site.arrivals)

        for size in sorted(self.options.backlog):
            while (before := waiting()) < size:
                # Some leave while the others are submitted.
                sent += side.send_bulk(site, size - before + 10 * self.options.rate)
                if waiting() <= before:
                    raise SystemExit(f"{side.name} accepts bulk mail no faster than it delivers it")
            if "fair" in self.options.rows:
                self.fair(side, waiting())
            if "waiting" in self.options.rows and isinstance(side, Postino):
                self.waiting(side, waiting())

    def fair(self, side: Side, backlog: int) -> None:
        site = side.mocks["paced"]
        for whose, sender in (("another sender", OTHER_SENDER), ("the same sender", BULK_SENDER)):
            with side.session(sender) as smtp:
                probes = (started_ahead(site, smtp, sender) for _ in range(self.options.probes))
                results = list(itertools.takewhile(bool, probes))
            counts = [result[0] for result in results if result]
            if is_complete := len(results) == self.options.probes:
                seconds = max(result[1] for result in results if result)
                figure = f"at most {max(counts)} started first, in {seconds:.1f} s (each: {counts})"
            else:
                figure = f"not sent after {GIVE_UP} others or {STUCK + GIVE_UP} s"
            is_met = is_complete and max(counts) <= MOST_AHEAD
            self.judge("fair", side, f"behind {backlog}, from {whose}: {figure}", f"at most {MOST_AHEAD}", is_met)

    def waiting(self, side: Postino, backlog: int) -> None:
        site, pods = side.mocks["paced"], side.pods
        pods.watch()
        before, start = len(site.arrivals), time.monotonic()
        cores = cores_at_rest(pods.processes, self.options.cpu_seconds)
        rate = (len(site.arrivals) - before) / (time.monotonic() - start)
        pods.watch()
        say("waiting", f"{side.name:8} with {backlog}, % of a core: {itemised(cores, 100, 1)}")
        busy, idle = sum(cores.values()), self.idle_cores[side.name]
        ratio = busy / idle
        figure = f"{ratio:.2f} x the idle CPU time"
        figure += f" ({(busy - idle) * 1e3 / rate:.1f} ms more per delivery)" if rate else ""
        self.judge("waiting", side, figure, f"at most {MOST_CPU}", ratio <= MOST_CPU)
        # A queue that delivered nothing would be cheap, and one that ignored the rate would be fair.
        least, most = LEAST_USE * self.options.rate, self.options.rate / LEAST_USE
        self.judge("waiting", side, f"{rate:.1f} deliveries a second", f"{least:g} to {most:g}", least <= rate <= most)
        peaks = [f"{role} {peak} of {side.chart[role].limit >> 20}" for role, peak in pods.peak_mib.items()]
        figure = f"peak MiB: {', '.join(peaks)}; killed: {', '.join(pods.killed) or 'none'}"
        fits = all(peak <= side.chart[role].limit >> 20 for role, peak in pods.peak_mib.items())
        self.judge("waiting", side, figure, "within the limits", fits and not pods.killed)

    def with_mocks(self, side: Side) -> None:
        """The large backlogs come last, so nothing has to remove them."""
        rows = self.options.rows
        if "limits" in rows:
            self.limits(side)
        if "rollouts" in rows and isinstance(side, Postino):
            self.rollouts(side)
        if "fair" in rows or ("waiting" in rows and isinstance(side, Postino)):
            self.backlogs(side)

    def run(self, shared: Lab) -> None:
        options, load = self.options, self.options.programs / "load"
        chart, sender = pods_of(TOP / "charts/postino"), servers.Sender(shared)
        with Lab(options.programs) as peer_lab:
            has_peer = not options.no_peer and {"relay", "limits", "fair"} & set(options.rows)
            peer = Postfix(peer_lab, sender, options.rate) if has_peer else None
            with Lab(options.programs) as lab:
                side = Postino("Postino", lab, load, chart, options.rate, options.set)
                self.idle(side)
                if "relay" in options.rows:
                    self.relay(side, peer)
                self.with_mocks(side)
            if peer:
                self.with_mocks(peer)
        if options.baseline_rows:
            # An earlier release does not know all of the chart's settings.
            limits = {role: Pod(pod.limit, []) for role, pod in chart.items()}
            with Lab(options.baseline) as lab:
                side = Postino("baseline", lab, load, limits, options.rate, [])
                self.idle(side)
                self.with_mocks(side)


def sizes(text: str) -> list[int]:
    return [int(word) for word in text.split(",")]


def parse() -> argparse.Namespace:
    formatter = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser("bench.sh providers", description=__doc__, formatter_class=formatter)
    parser.add_argument("programs", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("rows", nargs="*", metavar="ROW", help="default: all")
    parser.add_argument("--backlog", type=sizes, default=[10_000, 100_000], help="bulk messages; default: 10000,100000")
    parser.add_argument("--rate", type=int, default=10, help="per second, of fair and waiting; default: 10")
    parser.add_argument("--probes", type=int, default=10, help="single messages per sender in fair; default: 10")
    parser.add_argument("--cpu-seconds", type=int, default=60, help="of each measurement of waiting; default: 60")
    parser.add_argument("--seconds", type=int, default=180, help="of limits; default: 180")
    parser.add_argument("--rollouts", type=int, default=10, help="default: 10")
    parser.add_argument("--messages", type=int, default=4000, help="per round of relay; default: 4000")
    parser.add_argument("--rounds", type=int, default=mail.ROUNDS, help="of relay, after one to warm up; default: 3")
    parser.add_argument("--no-peer", action="store_true", help="do not measure Postfix")
    parser.add_argument("--baseline", type=Path, metavar="DIR", help="has the postino of 0.3.0, for relay")
    parser.add_argument("--baseline-rows", action="store_true", help="run the other rows on the baseline too")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting, not the baseline's")
    options = parser.parse_intermixed_args()
    options.rows = options.rows or ROWS
    if unknown := set(options.rows) - set(ROWS):
        parser.error(f"unknown rows: {', '.join(sorted(unknown))}")
    counts = [options.rate, options.probes, options.rollouts, options.messages, options.rounds, *options.backlog]
    if min(options.seconds, options.cpu_seconds, *counts) < 1:
        parser.error("sizes and counts must be positive")
    least = options.rate * options.cpu_seconds * ("waiting" in options.rows)
    least += 2 * options.probes * MOST_AHEAD * ("fair" in options.rows)
    if min(options.backlog) < least:
        parser.error(f"the backlog would run out: raise --backlog to {least}, or lower --cpu-seconds or --probes")
    if options.baseline_rows and not options.baseline:
        parser.error("--baseline-rows needs --baseline")
    resolve_builds(parser, options)
    return options


def main() -> None:
    options = parse()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    for name, directory in (("build", options.programs), ("baseline", options.baseline)):
        if directory:
            say(name, f"{run(directory / 'postino', '--version').strip()} in {directory}")
    say("sites", "mocks with the replies of Gmail, Microsoft and Yahoo; their limits are not the providers' own")
    bench = Bench(options)
    with Lab(options.programs) as shared:
        shared.make_network()
        bench.run(shared)
    if bench.missed:
        raise SystemExit(f"missed targets: {', '.join(bench.missed)}")
    say("result", "all judged targets are met")


if __name__ == "__main__":
    main()
