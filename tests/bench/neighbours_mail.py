"""The messages of the neighbours benchmark, and the mail that accounts need before a load starts."""

import base64
import functools
import random
import uuid
from collections.abc import Iterable

from lab import until
from neighbours_wire import Imap, Site, address, send

MB = 1_000_000
# The size of the attachment or text of a large message.
LARGE = 30 * MB


def message(subject: str, sender: str = "bench@sender.example", fields: str = "", body: bytes = b"Hello.\r\n") -> bytes:
    header = f"From: {sender}\r\nTo: {address(0)}\r\nSubject: {subject}\r\nDate: Thu, 1 Jan 2026 00:00:00 +0000\r\n"
    if "Message-ID" not in fields:
        header += f"Message-ID: <{uuid.uuid4().hex}@sender.example>\r\n"
    return f"{header}MIME-Version: 1.0\r\n{fields}\r\n".encode() + body


@functools.cache
def file(size: int) -> bytes:
    return random.Random(size).randbytes(size)


@functools.cache
def with_attachment(subject: str, size: int, sender: str = "bench@sender.example") -> bytes:
    body = b"--b\r\n\r\nSee the attachment.\r\n--b\r\nContent-Type: application/octet-stream\r\n"
    body += b"Content-Disposition: attachment; filename=file\r\nContent-Transfer-Encoding: base64\r\n\r\n"
    body += base64.encodebytes(file(size)).replace(b"\n", b"\r\n") + b"--b--\r\n"
    return message(subject, sender, "Content-Type: multipart/mixed; boundary=b\r\n", body)


def log_mail(size: int) -> bytes:
    lines = (b"2026-01-01 00:00:00 request %09d was served by worker %02d\r\n" % (n, n % 97) for n in range(size // 62))
    return message("logfile", body=b"".join(lines))


class Fixtures:
    """Gives each account of a site each fixture once. `scale` is a factor for sizes and counts."""

    def __init__(self, site: Site, scale: float) -> None:
        self.site, self.scale = site, scale
        self.given: set[tuple[str, int]] = set()

    def scaled(self, number: int) -> int:
        return max(1, round(number * self.scale))

    def give(self, name: str, users: Iterable[int]) -> None:
        if not name or not (users := [user for user in users if (name, user) not in self.given]):
            return
        match name:
            case "small":
                self.deliver(users, message("small"))
            case "attachment":
                self.deliver(users, with_attachment("attachment", self.scaled(LARGE)))
            case "logfile":
                self.deliver(users, log_mail(self.scaled(LARGE)))
            case _:
                for user in users:
                    with Imap(self.site, user) as imap:
                        {"thread": self.thread, "folders": self.folders}[name](imap)
        self.given |= {(name, user) for user in users}

    def deliver(self, users: list[int], text: bytes) -> None:
        """One message for many, so that the stores keep few copies."""

        def next_uid(user: int) -> int:
            with Imap(self.site, user) as imap:
                return imap.next_uid()

        for start in range(0, len(users), 100):
            waiting = {user: next_uid(user) for user in users[start : start + 100]}
            send(self.site, None, [address(user) for user in waiting], text)
            for user, uid in waiting.items():
                with Imap(self.site, user) as imap:
                    self.wait_for(imap, uid)

    @staticmethod
    def wait_for(imap: Imap, uid: int) -> None:
        until("a fixture is delivered", lambda: imap.next_uid() > uid, 600)

    def thread(self, imap: Imap) -> None:
        imap.ok("CREATE Alerts")
        fields = "Message-ID: <alert-{}@sender.example>\r\nReferences: <alert-0@sender.example>\r\n"
        alerts = [message("Alert", fields=fields.format(n)) for n in range(self.scaled(10_000))]
        for start in range(0, len(alerts), 50):
            imap.append_all("Alerts", alerts[start : start + 50])

    def folders(self, imap: Imap) -> None:
        for folder in range(min(self.scaled(1950), 1950)):
            imap.ok(f"CREATE Case{folder}")
            imap.append_all(f"Case{folder}", [message(f"Case {folder}-{n}") for n in range(10)])
