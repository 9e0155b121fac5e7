"""Slow syncs for one server, by the library in slow_sync.c."""

import sys
from pathlib import Path

from lab import Lab, run


class SlowSync:
    """Delays and counts the syncs of each process that has `variable` in its environment."""

    def __init__(self, lab: Lab, name: str, delay_us: int) -> None:
        self.counter, library = lab.write(f"{name}.syncs", "\0" * 8), lab.directory / f"{name}-sync.so"
        self.counter.chmod(0o666)
        definitions = [f"-DDELAY_US={delay_us}", f'-DCOUNTER="{self.counter}"']
        source = Path(__file__).with_suffix(".c")
        run("cc", "-std=c23", "-O1", "-shared", "-fPIC", *definitions, "-o", library, source)
        self.variable = f"LD_PRELOAD={library}"

    def count(self) -> int:
        return int.from_bytes(self.counter.read_bytes(), sys.byteorder)
