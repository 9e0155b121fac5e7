"""Whether accepted messages per second grow with the number of processes, when a CPU cap limits each of them.

stores     3, 6 and 9 stores; shards, accounts and connections grow in proportion
ingress    1, 2 and 4 ingress processes in front of three stores

Messages have 10 KiB, and processes use mutual TLS. Each size has the median of three rounds, after which every accepted
message is looked up in its mailbox. Exits with 0 for a pass, 1 for a failure, and 3 if the result is inconclusive.
"""

import argparse
import math
import os
import signal
import sys
import time
from dataclasses import dataclass
from pathlib import Path

import scale_chart
import servers
from caps import LEAST_CORES, Cap
from deployment import CpuMeter, Deployment, Process
from lab import Lab, run, until
from scale_chart import Series
from scaling import Machine, Point, judge, of_linear, overall

SIZES = {"stores": (3, 6, 9), "ingress": (1, 2, 4)}
ROUNDS = 3
SHARDS_PER_STORE = 5
ACCOUNTS_PER_SHARD = 10
# Per process of the scaled role: enough that it has work while others wait for their next period.
CONNECTIONS = 20
# The cap of the other roles and of each load generator.
OTHER_CORES = 1.0


@dataclass
class Round:
    point: Point
    # By process: cores used, its cap, and the share of periods in which it was throttled.
    processes: dict[str, tuple[float, float, float]]


def start(lab: Lab, stores: int, ingresses: int, settings: list[str]) -> tuple[Deployment, int]:
    """Returns an evenly placed cluster, and its number of accounts."""
    shards = stores * SHARDS_PER_STORE
    # Only shortens the first placement.
    placement = "store.placement.moves_at_once=16"
    flags = servers.flags([servers.CHEAP_HASHES, f"store.shards={shards}", placement, *settings])
    cluster = Deployment(lab, flags, stores, ingresses)
    cluster.settle()
    servers.add_accounts(lab, *cluster.target, count=shards * ACCOUNTS_PER_SHARD)
    return cluster, shards * ACCOUNTS_PER_SHARD


def accepted(journal: Path) -> int:
    return (b"\n" + journal.read_bytes()).count(b"\n+")


def one_round(caps: list[tuple[Process, Cap]], scaled: list[Process], journal: Path, seconds: float) -> Round:
    before = [cap.periods() for _, cap in caps]
    machine, meter, count = Machine(), CpuMeter([process for process, _ in caps]), accepted(journal)
    time.sleep(seconds)
    per_second = (accepted(journal) - count) / (time.monotonic() - meter.start)
    cores, idle = meter.cores(), machine.idle()
    processes = {
        process.name: (cores[process.name], cap.cores, cap.periods().throttled_since(periods))
        for (process, cap), periods in zip(caps, before, strict=True)
    }
    use = {name: used / cap for name, (used, cap, _) in processes.items()}
    scaled_use = max([use.pop(process.name) for process in scaled])
    return Round(Point(len(scaled), per_second, idle, scaled_use, max(use.values())), processes)


def under_load(cluster: Deployment, accounts: int, scaled: list[Process], cores: float, seconds: float) -> list[Round]:
    ingresses = scaled if scaled[0].role == "ingress" else cluster.processes("ingress")
    programs = cluster.lab.programs
    with Lab(programs) as outer:
        journal = outer.write("journal", "")
        flags = ["--connections", str(CONNECTIONS * len(scaled) // len(ingresses)), "--account-count", str(accounts)]
        flags += ["--messages", "1000000000", "--seconds", "86400", "--journal", str(journal)]
        with Lab(programs) as lab:
            loads = []
            for number, ingress in enumerate(ingresses, 1):
                pid = lab.start(f"load-{number}", programs / "load", "smtp", ingress.addresses["smtp"], *flags)
                loads.append(Process(f"load-{number}", "load", pid, {}))
            processes = cluster.processes("store", "routing", "queue", "access") + ingresses + loads
            caps = [(one, Cap(lab, one.pid, cores if one in scaled else OTHER_CORES)) for one in processes]
            until("mail is accepted", lambda: accepted(journal) > 0, 60)
            time.sleep(seconds / 2)
            rounds = [one_round(caps, scaled, journal, seconds) for _ in range(ROUNDS)]
            for load in loads:
                if os.waitid(os.P_PID, load.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                    raise SystemExit(f"{load.name} has ended: {(lab.directory / f'{load.name}.log').read_text()}")
        run(programs / "load", "verify", cluster.address("access", "imap"), "--journal", journal)
    return rounds


def measure(series: Series, cluster: Deployment, accounts: int, scaled: list[Process], seconds: float) -> None:
    """Adds a point to the series, and prints it."""
    terms = cluster.terms()
    rounds = under_load(cluster, accounts, scaled, series.cores, seconds)
    rounds.sort(key=lambda one: one.point.per_second)
    median = rounds[ROUNDS // 2]
    point = median.point
    series.points.append(point)
    spread = f"{rounds[0].point.per_second:.0f} to {rounds[-1].point.per_second:.0f}"
    print(
        f"{series.name:9} {point.processes}: {point.per_second:.0f}/s ({spread}),"
        f" {of_linear(series.points[0], point):.2f} of linear; machine {point.idle:.0%} idle;"
        f" {cluster.terms() - terms} elections and leadership transfers"
    )
    for name, (used, cap, throttled) in median.processes.items():
        print(f"{'':12} {name:10} {used:.3f} of {cap:g} cores, throttled in {throttled:.0%} of its periods", flush=True)


def stores(options: argparse.Namespace) -> Series:
    series = Series("stores", "Stores", options.store_cores, [])
    for count in SIZES["stores"]:
        with Lab(options.programs) as lab:
            cluster, accounts = start(lab, count, 1, options.set)
            measure(series, cluster, accounts, cluster.processes("store"), options.seconds)
    return series


def ingress(options: argparse.Namespace) -> Series:
    series = Series("ingress", "Ingress processes", options.ingress_cores, [])
    with Lab(options.programs) as lab:
        cluster, accounts = start(lab, 3, max(SIZES["ingress"]), options.set)
        for count in SIZES["ingress"]:
            measure(series, cluster, accounts, cluster.processes("ingress")[:count], options.seconds)
    return series


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino and load")
    parser.add_argument("series", nargs="*", metavar="SERIES")
    parser.add_argument(
        "--store-cores", type=float, default=0.1, help="the cap of a store; lower it if the CPU is full"
    )
    parser.add_argument("--ingress-cores", type=float, default=0.04, help="the cap of an ingress process")
    parser.add_argument("--seconds", type=float, default=6, help="per round")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of all processes")
    parser.add_argument("--svg", type=Path, metavar="FILE", help="draw the chart")
    options = parser.parse_intermixed_args()
    if unknown := set(options.series) - set(SIZES):
        parser.error(f"unknown series: {', '.join(unknown)}")
    if not all(LEAST_CORES <= cores < math.inf for cores in (options.store_cores, options.ingress_cores)):
        parser.error(f"a cap must be at least {LEAST_CORES} cores")
    if not 1 <= options.seconds < math.inf:
        parser.error("--seconds must be at least 1")
    if options.svg and not options.svg.parent.is_dir():
        parser.error(f"no directory {options.svg.parent}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    measured, verdicts = [], []
    with Lab(options.programs) as shared:
        shared.make_network()
        servers.Sender(shared)
        for name in options.series or SIZES:
            series = stores(options) if name == "stores" else ingress(options)
            verdict, reason = judge(series.points)
            print(f"{name:9} {verdict.name.lower()}: {reason}", flush=True)
            measured.append(series)
            verdicts.append(verdict)
    if options.svg:
        options.svg.write_text(scale_chart.draw(measured))
    return overall(verdicts).value


if __name__ == "__main__":
    sys.exit(main())
