"""The lines that the year benchmark prints."""

import math
import time
from collections.abc import Sequence

KIB, MIB = 1 << 10, 1 << 20


def mib(size: float) -> str:
    return f"{size / MIB:,.1f} MiB"


def percentile(values: Sequence[float], percent: int) -> float:
    return sorted(values)[math.ceil(len(values) * percent / 100) - 1]


def latencies(seconds: Sequence[float]) -> str:
    median, high = (percentile(seconds, percent) * 1000 for percent in (50, 99))
    return f"median {median:.1f} ms, 99th percentile {high:.1f} ms of {len(seconds)}"


class Report:
    """Of one part. Each line has the seconds since the part began."""

    def __init__(self, name: str) -> None:
        self.name, self.start, self.has_missed = name, time.monotonic(), False

    def say(self, text: str) -> None:
        print(f"{self.name:16}{time.monotonic() - self.start:4.0f} s  {text}", flush=True)

    def judge(self, text: str, target: str, is_met: bool) -> None:
        self.has_missed |= not is_met
        self.say(f"{text}  [target: {target}; {'met' if is_met else 'MISSED'}]")

    def at_most(self, what: str, value: float, limit: float) -> None:
        self.judge(f"{what}: {value:.3f}", f"at most {limit:g}", value <= limit)
