"""A cluster whose processes have the chart's memory limits, and the settings that the chart derives from them."""

import contextlib
import os
import re
import shlex
import time
from collections import Counter
from pathlib import Path

import servers
from caps import MemoryCaps
from chart_limits import Pod
from deployment import Deployment
from lab import Lab
from neighbours_wire import Site
from office_sides import proc_field

NODES = ("store-1", "store-2", "store-3", "routing-1", "ingress-1", "access-1")
TABLE = re.compile(r'^postino_store_database_table_files_bytes\{table="(\w+)"\} (\d+)$', re.MULTILINE)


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
        """The present use of memory, file descriptors and disk, and the size of each table of the stores."""
        usage: Counter[str] = Counter()
        for process in self.processes:
            with contextlib.suppress(OSError, IndexError):
                usage[f"{process.role} MiB"] += process.anonymous_kib() >> 10
                usage[f"{process.role} fds"] += len(os.listdir(f"/proc/{process.pid}/fd"))
        disk: Counter[str] = Counter()
        for path in self.cluster.directory.glob("store-*/*/**/*"):
            with contextlib.suppress(FileNotFoundError):
                size = path.stat().st_blocks << 9
                disk["disk"] += size
                disk["table wal"] += size * (path.suffix == ".log")
                disk["table search"] += size * ("search" in path.relative_to(self.cluster.directory).parts)
        for store in (process for process in self.processes if process.role == "store"):
            # It may have been killed.
            with contextlib.suppress(OSError):
                for table, size_text in TABLE.findall(store.metrics_page()):
                    disk[f"table {table}"] += int(size_text)
        return {**usage, **{f"{name} MiB": size >> 20 for name, size in disk.items()}}
