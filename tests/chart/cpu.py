"""The CPU time of the tests, for the list of tests/run.sh."""

import contextlib
import os
from pathlib import Path


def seconds(pid: int) -> float:
    """The CPU time of a process and its descendants, running or ended. proc(5) describes the files."""
    total = 0.0
    # A process may end meanwhile.
    with contextlib.suppress(OSError):
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b") ")[2].split()
        total = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            total += sum(seconds(int(child)) for child in children.read_text().split())
    return total


class Meter:
    """Charges each test with the time since the previous one, which includes the set-up of its class."""

    def __init__(self) -> None:
        # Removed, so that a test's own scripts do not write there.
        self.path = os.environ.pop("POSTINO_TEST_TIMES", None)
        self.charged = seconds(os.getpid())

    def charge(self, test: str) -> None:
        if self.path:
            used = max(0.0, seconds(os.getpid()) - self.charged)
            self.charged += used
            with open(self.path, "a") as file:
                file.write(f"{used:.2f} chart {test}\n")
