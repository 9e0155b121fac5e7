"""A TCP load balancer at a distance from the client. Like a Kubernetes Service, it leaves open connections alone."""

import asyncio
import contextlib
import functools
import threading
from collections import Counter
from dataclasses import dataclass, field
from typing import Literal

from deployment import Deployment, Process

PORTS = {"web": 443, "submissions": 465, "imaps": 993, "pop3s": 995}
ONE_WAY_SECONDS = 0.015
Direction = Literal["upload", "download"]


@dataclass
class Connection:
    listener: str
    process: Process
    bytes: Counter[Direction] = field(default_factory=Counter)


class Balancer:
    """Listens on the standard ports until this process ends. The processes in `withdrawn` get no new connections."""

    def __init__(self, cluster: Deployment) -> None:
        self.cluster = cluster
        self.withdrawn: set[str] = set()
        self.connections: list[Connection] = []
        loop = asyncio.new_event_loop()
        for listener, port in PORTS.items():
            loop.run_until_complete(asyncio.start_server(functools.partial(self.serve, listener), "127.0.0.1", port))
        threading.Thread(target=loop.run_forever, daemon=True).start()

    async def serve(self, listener: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        ready = [it for it in self.cluster.processes() if listener in it.addresses and it.name not in self.withdrawn]
        connection = Connection(listener, ready[len(self.connections) % len(ready)])
        self.connections.append(connection)
        host, port = connection.process.addresses[listener].split(":")
        with contextlib.closing(writer):
            replies, requests = await asyncio.open_connection(host, port)
            with contextlib.closing(requests):
                upload = forward(connection, "upload", reader, requests)
                await asyncio.gather(upload, forward(connection, "download", replies, writer))


async def forward(
    connection: Connection, direction: Direction, source: asyncio.StreamReader, target: asyncio.StreamWriter
) -> None:
    with contextlib.suppress(OSError):
        while data := await source.read(1 << 16):
            await asyncio.sleep(ONE_WAY_SECONDS)
            connection.bytes[direction] += len(data)
            target.write(data)
            await target.drain()
    with contextlib.suppress(OSError):
        target.write_eof()
