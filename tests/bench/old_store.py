"""A clock that can jump, and old files that are slow to compact, by the library in old_store.c."""

import contextlib
import stat
import struct
from collections.abc import Iterable
from pathlib import Path

from lab import Lab

DAY = 86400


class OldStore:
    """Applies to each process that has `environment`. Stores must preload `store_library` instead."""

    def __init__(self, lab: Lab) -> None:
        self.store_library, self.knobs = lab.library("old_store"), lab.write("knobs", "\0" * 16)
        self.environment = [f"LD_PRELOAD={lab.library('old_uptime')}", f"KNOBS={self.knobs}"]
        self.day = 0

    def advance(self, days: int) -> None:
        self.day += days
        self.turn(0, self.day * DAY)

    def limit_reads(self, bytes_per_second: int) -> None:
        self.turn(1, bytes_per_second)

    def turn(self, knob: int, value: int) -> None:
        with open(self.knobs, "r+b") as file:
            file.seek(8 * knob)
            file.write(struct.pack("q", value))


def age(files: Iterable[Path]) -> None:
    for path in files:
        with contextlib.suppress(FileNotFoundError):
            path.chmod(stat.S_IRWXU)
