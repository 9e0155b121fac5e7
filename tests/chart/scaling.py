"""Whether throughput grows with the number of processes. For `bench.sh scale` and `chart.sh --pods`."""

import enum
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

# The least share of linear growth.
TARGET = 0.8
# The same for stores.
STORES_TARGET = 0.9
# A machine that is idle for less than this share of its time is full.
LEAST_IDLE = 0.15
# A process that uses this share of its CPU cap is limited by it.
AT_CAP = 0.85
# The annotation of a Service whose load balancer weights each node by its pods.
BY_POD = {"networking.gke.io/weighted-load-balancing": "pods-per-node"}


class Verdict(enum.Enum):
    """The values are exit codes."""

    PASS = 0
    FAIL = 1
    INCONCLUSIVE = 3


@dataclass(frozen=True)
class Point:
    """One measurement. A use is CPU time as a share of the process's cap."""

    processes: int
    per_second: float
    idle: float  # the machine's share
    use: float  # of the busiest process of the scaled role
    other_use: float = 0  # of the busiest capped process of another role


class Machine:
    """The machine's CPU time since this object was created."""

    def __init__(self) -> None:
        self.before = self.ticks()

    @staticmethod
    def ticks() -> list[int]:
        """user, nice, system, idle, iowait, irq, softirq, steal: see proc_stat(5)."""
        return [int(field) for field in Path("/proc/stat").read_text().split()[1:9]]

    def idle(self) -> float:
        ticks = [now - before for now, before in zip(self.ticks(), self.before, strict=True)]
        return (ticks[3] + ticks[4]) / sum(ticks)


def of_linear(first: Point, point: Point) -> float:
    return point.per_second / point.processes / (first.per_second / first.processes) if first.per_second else 0


def judge(points: list[Point], target: float = TARGET) -> tuple[Verdict, str]:
    """Compares each point with the first. Returns the verdict and its reason."""
    first = points[0]
    if max(point.processes for point in points) <= first.processes:
        return Verdict.INCONCLUSIVE, "no process was added"
    for point in points:
        if point.idle < LEAST_IDLE:
            return Verdict.INCONCLUSIVE, f"the machine was full at {point.processes} ({point.idle:.0%} idle)"
        if not point.per_second:
            return Verdict.FAIL, f"no message was accepted at {point.processes}"
        if point.other_use >= AT_CAP:
            return Verdict.INCONCLUSIVE, f"a process of another role was at its cap at {point.processes}"
    # Only the first: if later processes stay below their caps, that is the bottleneck which this looks for.
    if first.use < AT_CAP:
        return Verdict.INCONCLUSIVE, f"the cap was not the limit at {first.processes} ({first.use:.0%} used)"
    worst = min(points[1:], key=lambda point: of_linear(first, point))
    share = of_linear(first, worst)
    reason = f"{share:.2f} of linear from {first.processes} to {worst.processes}; the target is {target}"
    return Verdict.PASS if share >= target else Verdict.FAIL, reason


def overall(verdicts: Iterable[Verdict]) -> Verdict:
    return max(verdicts, key=[Verdict.PASS, Verdict.INCONCLUSIVE, Verdict.FAIL].index)


def median(samples: Iterable[Point]) -> Point:
    """The sample with the middle rate; of two, the slower."""
    ordered = sorted(samples, key=lambda point: point.per_second)
    return ordered[(len(ordered) - 1) // 2]


def shares(pods: Mapping[str, int], annotations: Mapping[str, str]) -> list[str]:
    """The targets among which a Service's load balancer chooses evenly. `pods` has the ready pods of each node."""
    by_pod = BY_POD.items() <= annotations.items()
    return [node for node, count in pods.items() for _ in range(count if by_pod else min(count, 1))]
