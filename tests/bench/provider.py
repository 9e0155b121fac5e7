"""A cluster with 1,000,000 accounts in 50,000 domains, beside one with a hundredth of that.

Each has three stores with mutual TLS and 256 shards, in the chart's memory limits. A domain has an administrator and
two aliases, and a tenth of the accounts have mail. The clusters run in turn. Exits with 1 if a target is missed.

  rest      CPU time without clients
  load      50 messages, 10 logins and one sign-up a second, 5,000 clients in IDLE, and 100 open consoles

The other parts use only the large cluster:

  rollout   an access process with the clients in IDLE stops, and they log in at another
  limits    the time until a quota warning arrives, and until a domain's storage limit defers mail
  failover  the time until mail is accepted after kill -9 of shard 0's leader
  import    time and memory of importing the accounts again with --mirror, which must change nothing
  repair    time and memory of cluster verify, replacing a store, a backup and a restore
"""

import argparse
import contextlib
import dataclasses
import json
import resource
import shutil
import signal
import statistics
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import provider_operations as operations
import servers
from chart_limits import pods_of
from deployment import CpuMeter
from lab import TOP, Lab
from provider_load import LOGINS_PER_SECOND, IdleClients, Load, Samples, together
from provider_site import ACCOUNTS_PER_DOMAIN, CONSOLES, TIMEOUT_SECONDS, Provider, account

PARTS = ("rest", "load", "rollout", "limits", "failover", "import", "repair")
# Some domains must have no console.
FEWEST_DOMAINS = 5 * CONSOLES


@dataclasses.dataclass
class Figures:
    """What both clusters measure."""

    import_ms: float
    rest_cores: float = 0
    load: Samples = dataclasses.field(default_factory=Samples)


def percentile_99(seconds: list[float]) -> float:
    return statistics.quantiles(seconds, n=100)[98]


class Benchmark:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.parts = options, options.parts or PARTS
        self.pods = pods_of(TOP / "charts/postino")
        self.peaks = operations.Peaks(options.programs / "postino")
        self.missed = 0

    def check(self, name: str, value: float, most: float, detail: str = "") -> None:
        self.missed += value > most
        verdict = "MISSED" if value > most else "ok"
        print(f"{name:48} {value:8.2f}  at most {most:<5g} {verdict:6} {detail}", flush=True)

    def compare(self, name: str, small: float, large: float, unit: str, most: float) -> None:
        self.check(name, large / small, most, f"{large:.3g} to {small:.3g} {unit}")

    def check_memory(self, name: str) -> None:
        """The manual runs commands in a store's pod, so they count towards its limit."""
        peaks = self.peaks.take()
        used = peaks + Counter(store=peaks["command"])
        fullest = max(used[role] * 2**20 / pod.limit for role, pod in self.pods.items())
        detail = ", ".join(f"{role} {mib}" for role, mib in sorted(peaks.items()))
        self.check(f"{name}: memory to limit", fullest, 1, f"MiB: {detail}")

    @contextlib.contextmanager
    def timed(self, name: str) -> Iterator[None]:
        began = time.monotonic()
        yield
        self.check(f"{name}: seconds", time.monotonic() - began, TIMEOUT_SECONDS)
        self.check_memory(name)

    def check_failures(self, name: str, failures: Counter[str]) -> None:
        detail = "; ".join(f"{count} x {text}" for text, count in failures.most_common(3))
        self.check(f"{name}: failed requests", failures.total(), 0, detail)

    def lab(self, domains: int) -> Lab:
        kept = self.options.keep and self.options.keep.resolve() / f"{domains}-{self.options.shards}"
        return Lab(self.options.programs, kept)

    def idle_clients(self, provider: Provider) -> IdleClients:
        imap = [process.addresses["imap"] for process in provider.cluster.processes("access")]
        clients = IdleClients(imap, self.options.clients, provider.domains)
        provider.lab.callback(clients.close)
        return clients

    def measure(self, provider: Provider, name: str) -> tuple[Figures, Load, IdleClients | None]:
        built = provider.built()
        self.check(f"{name}: minutes to build", sum(built["seconds"].values()) / 60, 30)
        self.check_memory(f"{name}, building")
        figures = Figures(built["seconds"]["accounts"] * 1000 / provider.domains / ACCOUNTS_PER_DOMAIN)
        tokens = built["operator"], built["customers"][: self.options.consoles]
        load = Load(provider.site, provider.console, provider.domains, *tokens, self.options.seconds)
        if "rest" in self.parts:
            time.sleep(self.options.seconds / 5)
            meter = CpuMeter(provider.cluster.processes())
            time.sleep(self.options.seconds / 5)
            figures.rest_cores = sum(meter.cores().values())
        clients = None
        if "load" in self.parts:
            clients = self.idle_clients(provider)
            meter = CpuMeter(provider.cluster.processes())
            figures.load = together(load.mail, load.logins, load.sign_ups, load.consoles)
            print(f"{name}: cores:", ", ".join(f"{node} {cores:.2f}" for node, cores in meter.cores().items()))
            self.check_failures(name, figures.load.failures)
            provider.wait_for_deliveries()
        self.check_memory(name)
        return figures, load, clients

    def compare_sizes(self, small: Figures, large: Figures) -> None:
        self.compare("importing one account", small.import_ms, large.import_ms, "ms", 2)
        if "rest" in self.parts:
            self.compare("CPU time at rest", small.rest_cores, large.rest_cores, "cores", 2)
        for name in sorted(small.load.seconds.keys() & large.load.seconds.keys()):
            few, many = (statistics.median(side.load.seconds[name]) * 1000 for side in (small, large))
            self.compare(f"median of {name}", few, many, "ms", 1.3)

    def compare_without_consoles(self, load: Load, busy: Samples) -> None:
        later = dataclasses.replace(load, seconds=load.seconds / 2, first_login=int(load.seconds * LOGINS_PER_SECOND))
        quiet = together(later.mail, later.logins)
        self.check_failures("without consoles", quiet.failures)
        without, beside = (percentile_99(samples.seconds["accepting"]) * 1000 for samples in (quiet, busy))
        self.compare("99th percentile of accepting, beside consoles", without, beside, "ms", 1.5)

    def operate(self, provider: Provider, clients: IdleClients | None, backup: Path) -> None:
        if "rollout" in self.parts:
            clients = clients or self.idle_clients(provider)
            self.check("rollout: refused logins", operations.rollout(provider, clients), 0)
            self.check_memory("rollout")
        if clients:
            clients.close()
        if "limits" in self.parts:
            self.check("seconds to a quota warning", operations.quota_warning(provider), 60)
            self.check("seconds to a storage limit", operations.storage_limit(provider), 60)
        if "failover" in self.parts:
            self.check("seconds to accept mail after a failover", operations.failover(provider), 5)
        if "import" in self.parts:
            self.peaks.take()
            with self.timed("a second import"):
                report = provider.import_accounts("--mirror", "--json")
            changed = provider.domains * ACCOUNTS_PER_DOMAIN - json.loads(report)["unchanged"]
            self.check("a second import: changed accounts", changed, 0)
        if "repair" in self.parts:
            with self.timed("cluster verify"):
                provider.postino("cluster", "verify")
            with self.timed("replacing a store"):
                operations.replace_store(provider)
            shutil.rmtree(backup, ignore_errors=True)
            with self.timed("backup"):
                provider.postino("backup", "create", backup)

    def run(self, scratch: Path) -> None:
        domains, shards = self.options.accounts // ACCOUNTS_PER_DOMAIN, self.options.shards
        few = max(domains // 100, FEWEST_DOMAINS)
        with self.lab(few) as lab:
            small, _, _ = self.measure(Provider(lab, self.pods, few, shards), "small")
        with self.lab(domains) as lab:
            provider = Provider(lab, self.pods, domains, shards)
            large, load, clients = self.measure(provider, "large")
            self.compare_sizes(small, large)
            if "load" in self.parts:
                self.compare_without_consoles(load, large.load)
            self.operate(provider, clients, scratch / "backup")
        if "repair" in self.parts:
            with Lab(self.options.programs) as lab, self.timed("restore"):
                restored = Provider(lab, self.pods, domains, shards, ["--restore", str(scratch / "backup")])
                restored.postino("account", "show", account(domains - 1, ACCOUNTS_PER_DOMAIN - 1))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino")
    parser.add_argument("parts", nargs="*", metavar="PART", help="default: all")
    parser.add_argument("--accounts", type=int, default=1_000_000, help="of the large cluster")
    parser.add_argument("--shards", type=int, default=256)
    parser.add_argument("--clients", type=int, default=5000, help="in IDLE")
    parser.add_argument("--consoles", type=int, default=CONSOLES, help=f"that are open, at most {CONSOLES}")
    parser.add_argument("--seconds", type=int, default=300, help="of the load")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the clusters there, and reuse those that exist")
    options = parser.parse_intermixed_args()
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"no such part: {', '.join(sorted(unknown))}")
    if options.accounts < 2 * FEWEST_DOMAINS * ACCOUNTS_PER_DOMAIN:
        parser.error(f"--accounts must be at least {2 * FEWEST_DOMAINS * ACCOUNTS_PER_DOMAIN}")
    options.programs = options.programs.resolve()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with Lab(options.programs) as lab:
        lab.make_network()
        servers.name_server(lab, ['sender.example. TXT "v=spf1 ip4:127.0.0.1 -all"', "sender.example. A 127.0.0.1"])
        benchmark = Benchmark(options)
        benchmark.run(lab.directory)
    raise SystemExit(1 if benchmark.missed else 0)


if __name__ == "__main__":
    main()
