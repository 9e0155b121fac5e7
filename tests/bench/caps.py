"""CPU and memory caps for the benchmark's processes, by cgroups of version 1 or 2."""

import os
import re
from dataclasses import dataclass
from pathlib import Path

from lab import Lab, until

ROOT = Path("/sys/fs/cgroup")
# A process that has used its quota waits for the next period. The default of 100 ms would disturb Raft's timers.
PERIOD_US = 25_000
# The kernel's smallest quota is 1 ms.
LEAST_CORES = 1000 / PERIOD_US
IS_UNIFIED = (ROOT / "cgroup.controllers").exists()


@dataclass(frozen=True)
class Periods:
    """Those in which a process ran, and those in which it reached its cap."""

    active: int
    throttled: int

    def throttled_since(self, before: "Periods") -> float:
        return (self.throttled - before.throttled) / max(self.active - before.active, 1)


def cgroup_of(pid: int, controller: str = "cpu") -> Path:
    text = Path(f"/proc/{pid}/cgroup").read_text()
    if IS_UNIFIED:
        return ROOT / text.rpartition("0::/")[2].strip()
    if found := re.search(rf"^\d+:(?:\w+,)*{controller}(?:,\w+)*:/(.*)", text, re.MULTILINE):
        return ROOT / controller / found[1]
    raise SystemExit(f"this machine lacks the cgroup controller {controller}")


class Cap:
    """Holds a process to a number of cores until the lab ends."""

    def __init__(self, lab: Lab, pid: int, cores: float) -> None:
        self.cores, self.home = cores, cgroup_of(pid)
        # In version 2, only the root may have both processes and children with controllers.
        self.group = (ROOT if IS_UNIFIED else self.home) / f"postino-bench-{os.getpid()}-{pid}"
        quota = round(cores * PERIOD_US)
        try:
            self.group.mkdir()
            lab.callback(self.remove)
            if IS_UNIFIED:
                (self.group / "cpu.max").write_text(f"{quota} {PERIOD_US}")
            else:
                (self.group / "cpu.cfs_period_us").write_text(str(PERIOD_US))
                (self.group / "cpu.cfs_quota_us").write_text(str(quota))
            (self.group / "cgroup.procs").write_text(str(pid))
        except OSError as error:
            raise SystemExit(f"cannot cap CPU time; this needs root and the cgroup controller cpu: {error}") from None

    def periods(self) -> Periods:
        stat = dict(line.split() for line in (self.group / "cpu.stat").read_text().splitlines())
        return Periods(int(stat["nr_periods"]), int(stat["nr_throttled"]))

    def remove(self) -> None:
        for pid in (self.group / "cgroup.procs").read_text().split():
            (self.home / "cgroup.procs").write_text(pid)
        self.group.rmdir()


class MemoryCaps:
    """Cgroups with memory limits, below this process's own, until the lab ends."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.home = lab, cgroup_of(os.getpid(), "memory")
        control = self.home / "cgroup.subtree_control"
        if not IS_UNIFIED or "memory" in control.read_text().split():
            return
        # In version 2, a cgroup can pass a controller to its children only if it has no processes.
        (self.create("self") / "cgroup.procs").write_text(str(os.getpid()))
        lab.callback((self.home / "cgroup.procs").write_text, str(os.getpid()))
        try:
            control.write_text("+memory")
        except OSError as error:
            advice = "start the benchmark with: systemd-run --scope -p Delegate=yes"
            raise SystemExit(f"cannot cap memory below {self.home}: {error}; {advice}") from None
        lab.callback(control.write_text, "-memory")

    def create(self, name: str) -> Path:
        group = self.home / f"postino-bench-{os.getpid()}-{name}"
        try:
            group.mkdir()
        except OSError as error:
            raise SystemExit(f"cannot cap memory; this needs root and the cgroup controller memory: {error}") from None
        self.lab.callback(group.rmdir)
        self.lab.callback(until, f"{group} is empty", lambda: not (group / "cgroup.procs").read_text(), 30)
        return group

    def add(self, name: str, limit: int) -> Path:
        """Creates a cgroup of `limit` bytes without swap. Returns the file to which a process writes its pid."""
        group = self.create(name)
        (group / ("memory.max" if IS_UNIFIED else "memory.limit_in_bytes")).write_text(str(limit))
        swap = group / ("memory.swap.max" if IS_UNIFIED else "memory.memsw.limit_in_bytes")
        if swap.exists():
            swap.write_text("0" if IS_UNIFIED else str(limit))
        return group / "cgroup.procs"
