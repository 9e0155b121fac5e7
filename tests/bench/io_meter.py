"""The file writes and compaction jobs of stores, by the library in io_meter.c."""

import struct
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from lab import Lab


class Reading(NamedTuple):
    """Bytes. The size of a compaction job is what it reads."""

    written: int
    written_by_jobs: int
    # By jobs, from the files that old_store.c slows.
    old_read: int
    largest_body_job: int
    largest_row_job: int


LAYOUT = struct.Struct(f"{len(Reading._fields)}q")


class IoMeter:
    """Meters the stores of a cluster that starts with `hosts`. They also preload `next_library`."""

    def __init__(self, lab: Lab, stores: Sequence[str], next_library: Path) -> None:
        self.files = {store: lab.write(f"{store}.meter", "\0" * LAYOUT.size) for store in stores}
        preload = f"LD_PRELOAD={lab.library('io_meter')}:{next_library}"
        lines = (f"{store} 127.0.0.1 env {preload} METER={file}\n" for store, file in self.files.items())
        self.hosts = lab.write("hosts", "".join(lines))

    def read(self) -> list[Reading]:
        return [Reading(*LAYOUT.unpack(file.read_bytes())) for file in self.files.values()]

    def old_read(self) -> int:
        return sum(each.old_read for each in self.read())
