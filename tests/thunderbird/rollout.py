"""Graceful restarts of the cluster's processes."""

import contextlib
import os
import select
import signal
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from balancer import Balancer, Connection, Direction
from deployment import Process
from lab import until


class Rollout:
    def __init__(self, balancer: Balancer) -> None:
        self.balancer, self.cluster = balancer, balancer.cluster
        self.restarted: list[str] = []

    @contextlib.contextmanager
    def restart(self, process: Process) -> Iterator[None]:
        """The body runs right after SIGTERM."""
        self.balancer.withdrawn.add(process.name)
        with open(os.pidfd_open(process.pid), "rb", buffering=0) as end:
            os.kill(process.pid, signal.SIGTERM)
            yield
            if not select.select([end], [], [], 90)[0]:
                raise SystemExit(f"{process.name} does not end")
        self.cluster.script("start", process.name)
        self.balancer.withdrawn.remove(process.name)
        self.restarted.append(process.name)

    def roll(self, *roles: str) -> None:
        for process in self.cluster.processes(*roles):
            with self.restart(process):
                pass
            time.sleep(1)

    @contextlib.contextmanager
    def rolling(self, *roles: str) -> Iterator[None]:
        """Restarts the processes of these roles in turn while the body runs, and completes the last round."""
        done = threading.Event()

        def repeat() -> None:
            while not done.is_set():
                self.roll(*roles)

        with ThreadPoolExecutor() as pool:
            rounds = pool.submit(repeat)
            try:
                yield
            finally:
                done.set()
                rounds.result()

    @contextlib.contextmanager
    def interrupting(self, listener: str, direction: Direction, size: int) -> Iterator[None]:
        """The body transfers `size` bytes. Restarts the process that serves it, when a third has passed."""
        before = {id(it): it.bytes[direction] for it in self.balancer.connections}

        def passed(connection: Connection) -> float:
            count = connection.bytes[direction] - before.get(id(connection), 0)
            return count / size if connection.listener == listener else 0

        def interrupt() -> None:
            until(f"a transfer on {listener}", lambda: max(map(passed, self.balancer.connections)) > 1 / 3)
            busy = max(self.balancer.connections, key=passed)
            with self.restart(busy.process):
                share = passed(busy)
            print(f"      {busy.process.name} got SIGTERM after {share:.0%} of the {direction} on {listener}")
            if share > 2 / 3:
                raise SystemExit("the restart came too late to test anything")

        with ThreadPoolExecutor() as pool:
            restart = pool.submit(interrupt)
            yield
            restart.result()
