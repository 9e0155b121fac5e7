"""The year benchmark's SMTP and IMAP clients. They retry nothing."""

import re
import socket
import time
from collections.abc import Iterable

from year_mail import Message

# Seconds. Longer than `store_client.call_timeout`, so that the server's refusal comes first.
TIMEOUT = 30
LITERAL = re.compile(rb"\{(\d+)\}\r\n")


class Failure(Exception):
    """The server refused, lost or changed something."""


class Connection:
    def __init__(self, address: str) -> None:
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), TIMEOUT)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader = self.socket.makefile("rb", 1 << 16)

    def line(self) -> bytes:
        try:
            line = self.reader.readline()
        except TimeoutError:
            raise Failure(f"no {type(self).__name__.upper()} response in {TIMEOUT} s") from None
        if not line:
            raise Failure(f"the server closed an {type(self).__name__.upper()} connection")
        return line

    def close(self) -> None:
        self.reader.close()
        self.socket.close()


class Smtp(Connection):
    def send(self, message: Message) -> float:
        """Runs a whole session. Returns the seconds from MAIL to the acceptance."""
        data = message.content() + b".\r\n"
        recipients = "".join(f"RCPT TO:<u{account}@peer.test>\r\n" for account in message.accounts)
        self.exchange(b"")
        self.exchange(b"EHLO sender.test\r\n")
        start = time.monotonic()
        self.exchange(f"MAIL FROM:<bench@sender.test>\r\n{recipients}DATA\r\n".encode(), len(message.accounts) + 2)
        self.exchange(data)
        seconds = time.monotonic() - start
        self.exchange(b"QUIT\r\n")
        return seconds

    def exchange(self, data: bytes, replies: int = 1) -> None:
        self.socket.sendall(data)
        while replies:
            line = self.line()
            if not line.startswith((b"2", b"3")):
                raise Failure(f"SMTP: {line.decode().strip()}")
            replies -= line[3:4] != b"-"


class Imap(Connection):
    """A session with an account's INBOX selected."""

    def __init__(self, address: str, account: int) -> None:
        super().__init__(address)
        self.run(f"LOGIN u{account}@peer.test pw")
        self.run("SELECT INBOX")

    def run(self, command: str, *rest: bytes) -> list[tuple[bytes, bytes]]:
        """Returns the untagged responses, each with its literal."""
        self.socket.sendall(b"".join((b"a ", command.encode(), *rest, b"\r\n")))
        responses = []
        while not (line := self.line()).startswith(b"a "):
            literal = b""
            if announced := LITERAL.search(line):
                literal = self.reader.read(int(announced[1]))
                line += self.line()
            responses.append((line, literal))
        if not line.startswith(b"a OK"):
            raise Failure(f"IMAP {command[:40]}: {line[2:].decode().strip()}")
        return responses

    def fetch(self, uids: str, section: str = "") -> dict[int, bytes]:
        responses = self.run(f"UID FETCH {uids} (BODY.PEEK[{section}])")
        return {int(re.findall(rb"UID (\d+)", line)[0]): literal for line, literal in responses if b"BODY[" in line}

    def search(self, key: str) -> list[int]:
        lines = (line for line, _ in self.run(f"UID SEARCH {key}") if line.startswith(b"* SEARCH"))
        return [int(uid) for line in lines for uid in line.split()[2:]]

    def append(self, messages: Iterable[Message]) -> None:
        contents = (message.content() for message in messages)
        self.run("APPEND INBOX", *(part for each in contents for part in (b" {%d+}\r\n" % len(each), each)))

    def expunge(self, uids: list[int]) -> None:
        self.run(f"UID STORE {','.join(map(str, uids))} +FLAGS.SILENT (\\Deleted)")
        self.run("EXPUNGE")
