"""A provider's cluster: three stores in the chart's memory limits, and customers with 20 accounts each."""

import http.client
import json
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import servers
from chart_limits import Pod
from deployment import Deployment
from lab import Lab, run, until
from neighbours_pods import NODES, confine
from neighbours_wire import Refused, Site, send

ACCOUNTS_PER_DOMAIN = 20
CONSOLES = 100
PASSWORD = "provider-bench"
# The imported accounts' password, and its hash at the default cost. Because of the emoji, the first login does not
# replace the hash. So it costs one hash, like the login of a user who has been here before.
IMPORTED_PASSWORD = PASSWORD + "\N{POSTBOX}"
HASH = "$argon2id$v=19$m=19456,t=2,p=1$n9xfIIxb0yjCDfuXLeZFGA$tiQrLafId7r+7UUlKzn2alP3kXtxCdE1SCxb2PQ6lls"
OPERATOR = "alice@example.org"
DRAIN_SECONDS = 300
# Each step of building or repairing must end within this time.
TIMEOUT_SECONDS = 1800
SETTINGS = [
    "listen.console=127.0.0.1:0",
    f"net.drain={DRAIN_SECONDS}s",
    # All clients have one address.
    "net.per_address=20000",
    "inbound.limits=off",
]


def domain(number: int) -> str:
    return f"d{number}.test"


def account(domain_number: int, number: int) -> str:
    return f"u{number}@{domain(domain_number)}"


def message(size: int) -> bytes:
    head = b"From: bench@sender.example\r\nSubject: Benchmark\r\n\r\n"
    return head + (b"x" * 78 + b"\r\n") * (size // 80)


class Api:
    """A connection to the admin API."""

    def __init__(self, server: str, token: str) -> None:
        self.connection = http.client.HTTPConnection(server, timeout=60)
        self.headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}

    def call(self, method: str, path: str, body: object = None) -> Any:
        # The server closes idle connections.
        for is_repeat in (False, True):
            try:
                self.connection.request(method, f"/api/admin/{path}", body and json.dumps(body), self.headers)
                response = self.connection.getresponse()
                text = response.read()
                break
            except OSError as error:
                self.connection.close()
                if is_repeat or isinstance(error, TimeoutError):
                    raise
        if response.status >= 300:
            raise Refused(f"HTTP {response.status}: {text[:200].decode(errors='replace')}")
        return text and json.loads(text)


def in_threads(work: Callable[[Sequence[int]], None], numbers: Sequence[int], threads: int = 32) -> None:
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(work, (numbers[n::threads] for n in range(threads))))


class Provider:
    """Starts the cluster in the lab's directory, and fills it if an earlier run has not."""

    def __init__(self, lab: Lab, pods: dict[str, Pod], domains: int, shards: int, options: Sequence[str] = ()) -> None:
        self.lab, self.domains = lab, domains
        self.record = lab.directory / "built.json"
        if (lab.directory / "cluster").exists() and not self.record.exists():
            raise SystemExit(f"{lab.directory} has an unfinished cluster; remove it")
        settings = [*SETTINGS, f"store.shards={shards}"]
        hosts = confine(lab, pods, [*NODES, "queue-1", "access-2"], settings)
        self.cluster = Deployment(
            lab,
            servers.flags(settings),
            hosts=hosts,
            environment=[f"POSTINO_PATIENCE={TIMEOUT_SECONDS}"],
            options=["--accesses", "2", *options],
        )
        self.cluster.settle()

    @property
    def site(self) -> Site:
        smtp, submission = (self.cluster.address("ingress", name) for name in ("smtp", "submission"))
        return Site(smtp, submission, self.cluster.address("access", "imap"))

    @property
    def console(self) -> str:
        return self.cluster.address("access", "console")

    def postino(self, *words: Any, text: str | None = None) -> str:
        return run(self.lab.programs / "postino", *words, *self.cluster.target, text=text)

    def built(self) -> Any:
        """The seconds of each step of building, and the administrators' tokens."""
        if not self.record.exists():
            self.record.write_text(json.dumps(self.build()))
        return json.loads(self.record.read_text())

    def build(self) -> dict[str, Any]:
        self.postino("admin", "grant", OPERATOR, "--global")
        operator = self.postino("admin", "token", OPERATOR, "bench").strip()
        steps: dict[str, Callable[[], object]] = {
            "domains": self.add_domains,
            "accounts": self.import_accounts,
            "aliases": self.add_aliases,
            "administrators": lambda: self.add_administrators(operator),
            "mail": self.deliver_mail,
        }
        seconds = {}
        for name, step in steps.items():
            began = time.monotonic()
            step()
            seconds[name] = time.monotonic() - began
            print(f"{self.domains:,} domains: {name} added in {seconds[name]:.0f} s", flush=True)
        tokens = [self.postino("admin", "token", account(n, 0), "bench").strip() for n in range(CONSOLES)]
        return {"seconds": seconds, "operator": operator, "customers": tokens}

    def load_file(self, name: str, lines: Iterable[str], *command: str) -> str:
        path = self.lab.write(name, "".join(lines))
        report = self.postino(*command, path)
        path.unlink()
        return report

    def add_domains(self) -> None:
        names = json.dumps([domain(n) for n in range(self.domains)])
        self.load_file("domains.toml", [f"domains = {names}\n"], "apply")

    def import_accounts(self, *flags: str) -> str:
        lines = (f"{account(d, n)}:{HASH}\n" for d in range(self.domains) for n in range(ACCOUNTS_PER_DOMAIN))
        return self.load_file("passwd", lines, "account", "import", *flags)

    def add_aliases(self) -> None:
        entries = (
            f'[[aliases]]\naddress = "{name}@{domain(d)}"\ntargets = ["{account(d, n)}"]\n'
            for d in range(self.domains)
            for n, name in enumerate(("info", "sales"))
        )
        self.load_file("aliases.toml", entries, "apply")

    def add_administrators(self, token: str) -> None:
        """A tenth of the domains also get a storage limit."""

        def grant(numbers: Sequence[int]) -> None:
            api = Api(self.console, token)
            for n in numbers:
                api.call("PUT", f"administrators/{account(n, 0)}", {"global": False, "domains": [domain(n)]})
                if n % 10 == 0:
                    api.call("PUT", f"domains/{domain(n)}/limits", {"storageBytes": 100 << 30})

        # Setting a limit waits a second for the caches.
        in_threads(grant, range(self.domains), 199)

    def deliver_mail(self) -> None:
        """Two accounts of each domain get a message."""
        site, text = self.site, message(2 << 10)

        def deliver(starts: Sequence[int]) -> None:
            for start in starts:
                domains = range(start, min(start + 10, self.domains))
                send(site, None, [account(d, n) for d in domains for n in (0, 1)], text)

        in_threads(deliver, range(0, self.domains, 10))
        self.wait_for_deliveries()

    def wait_for_deliveries(self) -> None:
        def is_empty() -> bool:
            time.sleep(1)
            return not self.cluster.ask("queue", "list")

        until("the queue is empty", is_empty, TIMEOUT_SECONDS)
