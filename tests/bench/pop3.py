"""POP3 downloads from three stores with mutual TLS, beside Dovecot (mdbox). A ratio above 1: Postino is faster.

Both have the same messages of 10 KB, and warm caches. Each round is a new session. It is timed from the first RETR to
the last reply, and then every message is compared with the original. The rows:

pipelined   all RETR commands at once; the target is 1
one-by-one  each RETR after the previous reply
"""

import argparse
import functools
import re
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import servers
from deployment import CpuMeter, Deployment, Process
from imap import Dovecot, connect
from imap_workload import Client, Workload
from lab import Lab, run, until
from mail import Round
from rounds import alternate

SIZE = 10_000
DOVECOT_PORT = 2110
DOVECOT = f"""
protocols = imap pop3
service pop3-login {{
  inet_listener pop3 {{
    port = {DOVECOT_PORT}
  }}
}}
"""


def message(workload: Workload, number: int) -> str:
    text = f"From: p{number % 300}@far.test\r\nSubject: {workload.text(5)}\r\nMessage-ID: <{number}@far.test>\r\n\r\n"
    while len(text) < SIZE:
        text += f"{workload.text(10)}\r\n"
    return f"{text}.end of {number}\r\n"


class Session:
    """Looks only at the end of what it has received, so that the client's own time stays small."""

    def __init__(self, connection: socket.socket, account: int, size: int) -> None:
        self.socket, self.buffer, self.filled = connection, bytearray(b" ") * size, 0
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for command in ("", f"USER u{account}@peer.test\r\n", "PASS pw\r\n"):
            self.exchange(command.encode(), b"\r\n")
            if not (reply := self.take()).startswith(b"+OK"):
                raise SystemExit(f"the login failed: {reply.decode()}")

    def exchange(self, commands: bytes, end: bytes) -> None:
        self.socket.sendall(commands)
        start, view = self.filled, memoryview(self.buffer)
        while not self.buffer.endswith(end, start, self.filled):
            if not (count := self.socket.recv_into(view[self.filled :])):
                raise SystemExit("the server closed the connection, or sent too much")
            self.filled += count

    def take(self) -> bytes:
        received, self.filled = bytes(memoryview(self.buffer)[: self.filled]), 0
        return received


@dataclass
class Side:
    address: str
    # The processes that serve the open session.
    processes: Callable[[], list[Process]]

    def download(self, account: int, replies: list[bytes], at_once: int) -> Round:
        commands = [b"RETR %d\r\n" % number for number in range(1, len(replies) + 1)]
        firsts = range(0, len(replies), at_once)
        batches = [(b"".join(commands[n : n + at_once]), replies[n + at_once - 1][-20:]) for n in firsts]
        host, port = self.address.rsplit(":", 1)
        with socket.create_connection((host, int(port)), 60) as connection:
            session = Session(connection, account, len(replies) * (SIZE + 500))
            meter, start = CpuMeter(self.processes()), time.perf_counter()
            for batch, end in batches:
                session.exchange(batch, end)
            seconds, cpu = time.perf_counter() - start, sum(meter.seconds().values())
            if re.split(rb"\+OK \d+ octets\r\n", session.take())[1:] != replies:
                raise SystemExit(f"{self.address} has sent other messages than were stored")
            session.exchange(b"QUIT\r\n", b"\r\n")
        return Round(len(replies) / seconds, cpu * 1e6 / len(replies))


def session_processes(peer: Dovecot) -> list[Process]:
    """Dovecot's latest pop3 process."""
    return [Process("pop3", "pop3", int(run("pgrep", "--newest", "--exact", "--parent", str(peer.pid), "pop3")), {})]


def is_at_rest(cluster: Deployment) -> bool:
    meter = CpuMeter(cluster.processes())
    time.sleep(2)
    return sum(meter.cores().values()) < 0.2


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino")
    parser.add_argument("--messages", type=int, nargs="+", default=[1000, 10_000], help="in each mailbox")
    parser.add_argument("--rounds", type=int, default=9)
    arguments = parser.parse_args()
    if min(*arguments.messages, arguments.rounds) < 1:
        parser.error("--messages and --rounds must be at least 1")
    workload = Workload(0)
    with Lab(arguments.programs.resolve()) as lab:
        lab.make_network()
        cluster, peer = Deployment(lab, servers.flags([servers.CHEAP_HASHES])), Dovecot(lab, 2143, DOVECOT)
        servers.add_accounts(lab, *cluster.target, count=len(arguments.messages))
        cluster.settle()
        connect(cluster.address("access", "imap"))
        sides = {
            "Postino": Side(cluster.address("access", "pop3"), cluster.processes),
            "Dovecot": Side(f"127.0.0.1:{DOVECOT_PORT}", functools.partial(session_processes, peer)),
        }
        for account, count in enumerate(arguments.messages):
            messages = [message(workload, number) for number in range(count)]
            for address in (cluster.address("access", "imap"), peer.address):
                Client(address, account).fill("INBOX", [f"{{{len(text)}+}}\r\n{text}" for text in messages])
            until("the stores have indexed the messages", functools.partial(is_at_rest, cluster), 600)
            replies = [text.replace("\n.", "\n..").encode() + b".\r\n" for text in messages]
            print(f"{count} messages")
            for row, at_once in (("pipelined", count), ("one-by-one", 1)):
                runs = {name: functools.partial(it.download, account, replies, at_once) for name, it in sides.items()}
                alternate(row, runs, arguments.rounds)


if __name__ == "__main__":
    main()
