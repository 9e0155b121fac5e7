"""CPU caps for the benchmark's processes, by cgroups of version 1 or 2."""

import os
import re
from dataclasses import dataclass
from pathlib import Path

from lab import Lab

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


def cgroup_of(pid: int) -> Path:
    text = Path(f"/proc/{pid}/cgroup").read_text()
    if IS_UNIFIED:
        return ROOT / text.rpartition("0::/")[2].strip()
    if found := re.search(r"^\d+:(?:\w+,)*cpu(?:,\w+)*:/(.*)", text, re.MULTILINE):
        return ROOT / "cpu" / found[1]
    raise SystemExit("this machine has no cgroup controller for CPU time")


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
