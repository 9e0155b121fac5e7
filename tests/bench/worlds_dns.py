"""A name server for the sites of worlds, with their DNS faults (RFC 1035). No other name exists."""

import asyncio
import contextlib
import ipaddress
import socket
import struct
from collections.abc import Callable

from worlds_model import DnsFault, Host, Site, State

TYPES = {"A": 1, "CNAME": 5, "SOA": 6, "PTR": 12, "MX": 15, "TXT": 16, "AAAA": 28, "TLSA": 52}
CODES = {"SERVFAIL": 2, "NXDOMAIN": 3, "REFUSED": 5}
RESPONSE, TRUNCATED = 0x8180, 0x0200
TTL, SLOW = 10, 0.6


def encoded(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".") if label) + b"\0"


def record(name: str, kind: str, data: bytes) -> bytes:
    return encoded(name) + struct.pack("!HHIH", TYPES[kind], 1, TTL, len(data)) + data


SOA = record("", "SOA", encoded("ns.test") + encoded("x.test") + struct.pack("!5I", 1, TTL, TTL, TTL, TTL))


class NameServer:
    def __init__(self) -> None:
        self.names: dict[str, dict[int, list[bytes]]] = {"": {}, "test": {}}
        self.faults: list[tuple[DnsFault, Callable[[], float]]] = []

    def publish(self, site: Site, clock: Callable[[], float]) -> None:
        def add(name: str, kind: str, *records: bytes) -> None:
            self.names.setdefault(name, {}).setdefault(TYPES[kind], []).extend(records)

        self.faults += [(fault, clock) for fault in site.dns_faults]
        for host in site.hosts:
            for domain in site.domains if site.layout != "implicit" else []:
                add(domain, "MX", record(domain, "MX", struct.pack("!H", host.preference) + encoded(host.name)))
            if host.state == State.UNKNOWN or site.layout == "numeric":
                continue
            name = f"real-{host.name}" if site.layout == "CNAME" else host.name
            address = record(name, "A", socket.inet_aton(host.address))
            add(name, "A", address)
            if name != host.name:
                add(host.name, "A", record(host.name, "CNAME", encoded(name)), address)

    def publish_reverse(self, host: Host) -> None:
        name = ipaddress.ip_address(host.address).reverse_pointer
        self.names[name] = {TYPES["PTR"]: [record(name, "PTR", encoded(host.name))]}

    def effect(self, name: str, kind: int) -> str:
        for fault, clock in self.faults:
            if name.endswith(fault.name) and kind in map(TYPES.get, fault.types):
                return fault.effect if clock() in fault.period else ""
        return ""

    def answer(self, query: bytes, send: Callable[[bytes], object], *, may_truncate: bool) -> None:
        labels, at = [], 12
        while length := query[at]:
            labels.append(query[at + 1 : at + 1 + length].decode().lower())
            at += 1 + length
        name, kind = ".".join(labels), int.from_bytes(query[at + 1 : at + 3])
        effect = self.effect(name, kind)
        if effect == "silence":
            return
        flags = CODES.get(effect, 0 if name in self.names else CODES["NXDOMAIN"])
        if effect == "truncated" and may_truncate:
            flags = TRUNCATED
        answers = [] if flags else self.names[name].get(kind, [])
        authority = [SOA] if not answers and flags in (0, CODES["NXDOMAIN"]) else []
        header = query[:2] + struct.pack("!5H", RESPONSE | flags, 1, len(answers), len(authority), 0)
        response = b"".join([header, query[12 : at + 5], *answers, *authority])
        if effect == "slow":
            asyncio.get_running_loop().call_later(SLOW, send, response)
        else:
            send(response)

    async def listen(self, stack: contextlib.ExitStack) -> None:
        def datagram(query: bytes, client: tuple[str, int]) -> None:
            self.answer(query, lambda response: udp.sendto(response, client), may_truncate=True)

        def drain() -> None:
            # With one query for each turn of a busy event loop, healthy names would time out.
            with contextlib.suppress(BlockingIOError):
                while True:
                    datagram(*udp.recvfrom(4096, socket.MSG_DONTWAIT))

        async def stream(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            with contextlib.closing(writer), contextlib.suppress(OSError, EOFError, asyncio.CancelledError):
                while True:
                    query = await reader.readexactly(int.from_bytes(await reader.readexactly(2)))
                    self.answer(query, lambda it: writer.write(len(it).to_bytes(2) + it), may_truncate=False)

        loop, udp = asyncio.get_running_loop(), stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        udp.bind(("127.0.0.1", 53))
        loop.add_reader(udp, drain)
        stack.callback(loop.remove_reader, udp)
        stack.callback((await asyncio.start_server(stream, "127.0.0.1", 53)).close)
