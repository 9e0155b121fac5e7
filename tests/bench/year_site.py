"""The year benchmark's cluster: its stores' files, and what an operator does to it."""

import base64
import contextlib
import os
import re
import shutil
import signal
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

import servers
from deployment import CpuMeter, Deployment
from lab import Lab, run, until
from year_report import Report

STORES = ("store-1", "store-2", "store-3")
# Each move has some seconds of fixed delays, which would add up.
ALL_MOVES_AT_ONCE = ["store.placement.moves_at_once=17", "store.raft.snapshots_at_once=17"]


def master_key(lab: Lab) -> Path:
    return lab.write("master.key", base64.b64encode(os.urandom(32)).decode())


class Site:
    """Stores and one process of each other role, with mutual TLS. With a `key`, the stores are encrypted."""

    def __init__(
        self,
        lab: Lab,
        settings: Sequence[str],
        accounts: int,
        *,
        stores: int = len(STORES),
        key: Path | None = None,
        hosts: Path | None = None,
        environment: Sequence[str] = (),
    ) -> None:
        self.lab, self.accounts, self.key = lab, accounts, key
        self.cluster = Deployment(lab, self.flags(settings), stores, hosts=hosts, environment=environment)
        # A stalled store would not end on SIGTERM.
        lab.callback(self.kill)
        servers.add_accounts(lab, *self.cluster.target, count=accounts)
        if stores > 1:
            self.cluster.settle()
        until("all shards have the newest feature level", self.has_newest_level)
        self.smtp, self.imap = self.cluster.address("ingress", "smtp"), self.cluster.address("access", "imap")
        if self.cluster.counters()["postino_store_encrypted"] != (stores if key else 0):
            raise SystemExit("the stores are not encrypted as configured")

    def flags(self, settings: Sequence[str]) -> list[str]:
        encryption = [f"encryption.key_file={self.key}"] if self.key else []
        return servers.flags([servers.CHEAP_HASHES, *encryption, *settings])

    def has_newest_level(self) -> bool:
        status = self.cluster.ask("cluster", "status")
        newest = status["nodes"][0]["levels"].rpartition("-")[2]
        layouts = {node["bodies"]["layout"] for node in status["nodes"] if node.get("bodies")}
        return all(str(shard["level"]) == newest for shard in status["shards"]) and layouts <= {"arrival-order"}

    def kill(self) -> None:
        for process in self.cluster.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(process.pid, signal.SIGKILL)

    def restart(self, settings: Sequence[str]) -> None:
        """Kills all processes and starts them again. The stores then move their WALs into table files."""
        self.kill()
        self.cluster.script("down")
        self.cluster.script("up", "--", *self.flags(settings))
        self.cluster.settle()

    def replace_store(self) -> None:
        """Gives the last store an empty volume, and waits until it has all shards again."""
        self.erase_store()
        self.refill_store()
        self.cluster.settle()

    def erase_store(self) -> None:
        self.cluster.script("stop", STORES[-1])
        shutil.rmtree(self.cluster.directory / STORES[-1] / "store")

    def refill_store(self) -> None:
        self.cluster.script("start", STORES[-1])

    def back_up(self, *flags: str) -> None:
        key = [f"--key-file={self.key}"] if self.key else []
        self.cluster.ask("backup", "create", str(self.lab.directory / "backups"), *key, *flags)

    def renew_certificates(self) -> None:
        directory = self.cluster.directory / "certificates"
        run("env", *self.cluster.environment, self.lab.programs / "postino", "certificates", directory)

    def files(self, pattern: str = "*.sst", store: str = "store-*") -> list[Path]:
        return list(self.cluster.directory.glob(f"{store}/store/db/{pattern}"))

    def body_files(self) -> set[Path]:
        """The table files whose properties name a column family of bodies."""
        found = set()
        for path in self.files():
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                file.seek(max(0, path.stat().st_size - 4096))
                if b"namebodies-" in file.read(4096):
                    found.add(path)
        return found

    def size(self, store: str, pattern: str = "*.sst") -> int:
        total = 0
        for path in self.files(pattern, store):
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_size
        return total

    def evict(self) -> None:
        """Removes the stores' files from the page cache."""
        for path in self.files() + self.files("*.log"):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                os.fdatasync(file)
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def rest(self) -> None:
        """Waits until no file of bodies is replaced for longer than the stores pause between jobs."""

        def is_still() -> bool:
            before = self.body_files()
            time.sleep(2.5)
            return self.body_files() >= before

        until("the stores are at rest", is_still)

    def idle_cores(self) -> float:
        """The mean of the stores."""
        meter = CpuMeter(self.cluster.processes("store"))
        time.sleep(4)
        return sum(meter.cores().values()) / len(meter.before)

    @contextlib.contextmanager
    def explaining(self, report: Report) -> Iterator[None]:
        """After a failure, prints the last warnings and errors of each process, except those about the clock."""
        try:
            yield
        except (Exception, SystemExit):
            for log in sorted(self.cluster.directory.glob("*/log")):
                for line in re.findall(r"\b(?:WARN|ERROR|panicked)\b(?!.*postino_clock).*", log.read_text())[-2:]:
                    report.say(f"  {log.parent.name}: {line[:300]}")
            raise
