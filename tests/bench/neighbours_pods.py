"""A cluster whose processes have the chart's memory limits, and the settings that the chart derives from them."""

import contextlib
import json
import os
import re
import shlex
import time
import tomllib
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import servers
import yaml  # type: ignore[import-untyped]
from caps import MemoryCaps
from deployment import Deployment
from lab import TOP, Lab, run
from neighbours_wire import Site
from office_sides import proc_field

NODES = ("store-1", "store-2", "store-3", "routing-1", "ingress-1", "access-1")
ROLES = ("store", "routing", "queue", "ingress", "access")
UNITS = {"Mi": 1 << 20, "Gi": 1 << 30}


def flatten(table: dict[str, Any], prefix: str = "") -> dict[str, Any]:
    flat: dict[str, Any] = {}
    for key, value in table.items():
        flat |= flatten(value, f"{prefix}{key}.") if isinstance(value, dict) else {prefix + key: value}
    return flat


def render(chart: Path, *values: str) -> dict[str, dict[str, Any]]:
    """The settings of each role, with web mail."""
    tools = Path(os.environ.get("POSTINO_CHART_TOOLS", Path.home() / ".cache/postino-chart"))
    flags = ["-f", str(TOP / "tests/chart/values/minimal.yaml")]
    flags += [f"--set={value}" for value in ("services.web.enabled=true", *values)]
    text = run("env", "KUBECONFIG=/dev/null", tools / "helm", "template", "bench", chart, *flags)
    (files,) = (each["data"] for each in yaml.safe_load_all(text) if each and "store.toml" in each.get("data", {}))
    return {role: flatten(tomllib.loads(files[f"{role}.toml"])) for role in ROLES}


@dataclass(frozen=True)
class Pod:
    limit: int
    settings: list[str]


def pods_of(chart: Path) -> dict[str, Pod]:
    """By role. A setting follows from the limit if it changes without one."""
    values = yaml.safe_load((chart / "values.yaml").read_text())
    limited, free = render(chart), render(chart, *(f"{role}.resources.limits.memory=null" for role in ROLES))
    pods = {}
    for role in ROLES:
        limit = values[role]["resources"]["limits"]["memory"]
        # The chart sets auth.concurrency without a limit too.
        keys = [key for key in limited[role] if free[role].get(key) != limited[role][key] or key == "auth.concurrency"]
        settings = [f"{key}={json.dumps(limited[role][key])}" for key in keys]
        pods[role] = Pod(int(limit[:-2]) * UNITS[limit[-2:]], settings)
    return pods


def confine(lab: Lab, pods: dict[str, Pod], names: list[str], settings: list[str]) -> Path:
    """Returns a hosts file that starts these processes as their pods. `settings` override those of a pod."""
    caps, lines = MemoryCaps(lab), ""
    chosen = {setting.partition("=")[0] for setting in settings}
    for name in names:
        pod = pods[name.partition("-")[0]]
        flags = shlex.join(f"--set={each}" for each in pod.settings if each.partition("=")[0] not in chosen)
        # A process joins before it starts: memory that it already has would not move with it.
        script = f'set -e\necho $$ >{shlex.quote(str(caps.add(name, pod.limit)))}\nexec "$@" {flags}\n'
        lines += f"{name} 127.0.0.1 sh {lab.write(f'{name}.sh', script)}\n"
    return lab.write("hosts", lines)


def start(
    lab: Lab, settings: list[str], accounts: int, hosts: Path | None = None, queues: int = 1
) -> tuple[Deployment, Site]:
    flags = servers.flags(["listen.web=127.0.0.1:0", *settings])
    cluster = Deployment(lab, flags, hosts=hosts, options=["--queues", str(queues)])
    servers.add_accounts(lab, *cluster.target, count=accounts)
    cluster.settle()
    ingress = (cluster.address("ingress", name) for name in ("smtp", "submission"))
    return cluster, Site(*ingress, *(cluster.address("access", name) for name in ("imap", "pop3", "web")))


class Pods:
    """Starts a process again when it has been killed, as the kubelet does."""

    def __init__(self, lab: Lab, pods: dict[str, Pod], settings: list[str], accounts: int, queues: int = 1) -> None:
        hosts = confine(lab, pods, [*NODES, *(f"queue-{n + 1}" for n in range(queues))], settings)
        self.cluster, self.site = start(lab, settings, accounts, hosts, queues)
        self.processes = self.cluster.processes()
        self.killed: list[str] = []
        self.peak_mib: Counter[str] = Counter()
        self.leases_before = 0

    def watch(self) -> None:
        """Notes the peaks of resident memory, and restarts processes."""
        for process in self.processes:
            try:
                peak = proc_field(process.pid, "status", "VmHWM") >> 10
                self.peak_mib[process.role] = max(peak, self.peak_mib[process.role])
            except (OSError, IndexError):
                self.killed.append(process.name)
                # Its ports are free only when all of its threads have ended.
                time.sleep(1)
                # Under load it may be killed again before it is ready.
                with contextlib.suppress(SystemExit):
                    self.cluster.script("start", process.name)
                self.processes = self.cluster.processes()

    def reset(self) -> None:
        self.watch()
        self.killed, self.peak_mib = [], Counter()
        self.leases_before += self.lost_leases()
        for process in self.processes:
            Path(f"/proc/{process.pid}/clear_refs").write_text("5")

    def lost_leases(self) -> int:
        """Since the last reset."""
        log = (self.cluster.directory / "queue-1/log").read_bytes()
        return len(re.findall(rb"\blease lost\b", log)) - self.leases_before

    def usage(self) -> dict[str, int]:
        """The present use of memory, file descriptors and disk."""
        usage: Counter[str] = Counter()
        for process in self.processes:
            with contextlib.suppress(OSError, IndexError):
                usage[f"{process.role} MiB"] += process.anonymous_kib() >> 10
                usage[f"{process.role} fds"] += len(os.listdir(f"/proc/{process.pid}/fd"))
        blocks = 0
        for path in self.cluster.directory.glob("store-*/*/**/*"):
            with contextlib.suppress(FileNotFoundError):
                blocks += path.stat().st_blocks
        return {**usage, "disk MiB": blocks >> 11}
