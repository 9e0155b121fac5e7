"""A cluster of deploy/cluster.sh with mutual TLS, and the counters of its processes."""

import json
import re
import time
import urllib.request
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lab import TOP, Lab, run, until

SCRIPT = TOP / "deploy/cluster.sh"


@dataclass
class Process:
    name: str
    role: str
    pid: int
    addresses: dict[str, str]

    def cpu_seconds(self) -> float:
        # The id that clock_getcpuclockid(3) returns. /proc counts only in steps of 10 ms.
        return time.clock_gettime(~self.pid << 3 | 2)

    def anonymous_kib(self) -> int:
        return int(Path(f"/proc/{self.pid}/status").read_text().split("RssAnon:")[1].split()[0])

    def metrics_page(self) -> str:
        with urllib.request.urlopen(f"http://{self.addresses['http']}/metrics", timeout=60) as page:
            return str(page.read().decode())

    def metrics(self) -> dict[str, float]:
        """Each metric, summed over its labels."""
        text = self.metrics_page()
        sums: dict[str, float] = {}
        for name, value in re.findall(r"^(\w+)(?:\{.*\})? (\S+)$", text, re.MULTILINE):
            sums[name] = sums.get(name, 0) + float(value)
        return sums


class Deployment:
    """Runs until its lab ends. `flags` are those of `postino serve`; `environment` has NAME=VALUE words.

    `options` are those of `cluster.sh up`."""

    def __init__(
        self,
        lab: Lab,
        flags: list[str],
        stores: int = 3,
        ingresses: int = 1,
        hosts: Path | None = None,
        environment: Sequence[str] = (),
        options: Sequence[str] = (),
    ) -> None:
        self.lab, self.directory = lab, lab.directory / "cluster"
        self.environment = [f"POSTINO_BIN={lab.programs / 'postino'}", *environment]
        placed = ["--hosts", str(hosts)] if hosts else []
        placed += options
        lab.callback(self.script, "down")
        self.script("up", "--tls", "--stores", str(stores), "--ingresses", str(ingresses), *placed, "--", *flags)
        files = {"--certificate": "admin.pem", "--key": "admin.key", "--authorities": "authority.pem"}
        tls = [f"{flag}={self.directory / 'certificates' / name}" for flag, name in files.items()]
        # The flags of an admin command.
        self.target = ["--endpoint", f"http://{self.address('store', 'admin')}", *tls]

    def script(self, verb: str, *arguments: str) -> None:
        run("env", *self.environment, SCRIPT, verb, self.directory, *arguments)

    def processes(self, *roles: str) -> list[Process]:
        """Those of the roles, or all."""
        nodes = json.loads((self.directory / "cluster.json").read_text())["nodes"]
        processes = [Process(node["name"], node["roles"][0], node["pid"], node["addresses"]) for node in nodes]
        return [process for process in processes if not roles or process.role in roles]

    def address(self, role: str, listener: str) -> str:
        return self.processes(role)[0].addresses[listener]

    def ask(self, *command: str) -> Any:
        program = self.lab.programs / "postino"
        return json.loads(run("env", *self.environment, program, *command, "--json", *self.target))

    def counters(self) -> dict[str, float]:
        """Each metric, summed over the stores."""
        pages = [store.metrics() for store in self.processes("store")]
        return {name: sum(page.get(name, 0) for page in pages) for name in set().union(*pages)}

    def terms(self) -> int:
        """Rises with each election and each transfer of leadership."""
        return sum(shard["term"] for shard in self.ask("cluster", "status")["shards"])

    def led_by(self, store: Process) -> set[int]:
        status = self.ask("cluster", "status")
        (node,) = (node["node"] for node in status["nodes"] if node["endpoint"].endswith(store.addresses["admin"]))
        return {shard["shard"] for shard in status["shards"] if shard["leader"] == node}

    def settle(self) -> None:
        """Waits until all stores are up, each shard has its voters, and replicas and leaders are evenly placed."""

        def is_even() -> bool:
            time.sleep(0.5)
            status = self.ask("cluster", "status")
            nodes, shards = status["nodes"], status["shards"]
            control = 5 if len(nodes) >= 5 else 3
            voters = [[True] * (3 if shard["shard"] else control) for shard in shards]
            counts = [[node[what] for node in nodes] for what in ("replicas", "leads")]
            return (
                not status["moves"]
                and [node["health"] for node in nodes] == ["up"] * len(self.processes("store"))
                and [[replica["voter"] for replica in shard["replicas"]] for shard in shards] == voters
                and sum(node["leads"] for node in nodes) == len(shards)
                and all(max(count) - min(count) <= 1 for count in counts)
            )

        until("replicas and leaders are evenly placed", is_even, 300)


class CpuMeter:
    """The CPU time of processes since the meter was created."""

    def __init__(self, processes: list[Process]) -> None:
        self.start = time.monotonic()
        self.before = [(process, process.cpu_seconds()) for process in processes]

    def seconds(self) -> dict[str, float]:
        return {process.name: process.cpu_seconds() - before for process, before in self.before}

    def cores(self) -> dict[str, float]:
        elapsed = time.monotonic() - self.start
        return {name: seconds / elapsed for name, seconds in self.seconds().items()}
