"""The quiet users of the neighbours benchmark. They have a process of their own, at a higher priority."""

import contextlib
import math
import os
import sys
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from multiprocessing.connection import Connection

from neighbours_mail import message
from neighbours_wire import FAILURES, Client, Imap, Jmap, Refused, Site, address, send, serve_smtp, spawn
from servers import SINK

USERS = 4
# The users, and a colleague of each.
ACCOUNTS = range(2 * USERS)
# Each user starts each action once in this many seconds.
PERIOD = 0.5
TIMEOUT = 30


@dataclass
class Times:
    seconds: dict[str, list[float]] = field(default_factory=dict)
    errors: Counter[str] = field(default_factory=Counter)

    def note(self, action: str, seconds: float) -> None:
        """Also notes the actions that were due meanwhile. Otherwise a long stall would count as one sample."""
        missed = range(max(1, int(seconds / PERIOD)))
        self.seconds.setdefault(action, []).extend(seconds - n * PERIOD for n in missed)

    def p99(self) -> dict[str, float]:
        return {name: sorted(all)[math.ceil(len(all) * 0.99) - 1] for name, all in sorted(self.seconds.items())}


class User:
    def __init__(self, site: Site, number: int, awaited: dict[str, threading.Event]) -> None:
        self.site, self.number, self.awaited = site, number, awaited
        self.colleague: Imap | None = None
        self.actions: dict[str, Callable[[], None]] = {"imap": self.read, "local": self.local, "remote": self.remote}
        if site.web:
            jmap = Jmap(site, number)
            blob = jmap.find("small")["blobId"]
            self.actions["web"] = lambda: Jmap(site, number).download(blob)

    def read(self) -> None:
        with Imap(self.site, self.number) as imap:
            imap.ok("SELECT INBOX")
            if b"BODY[]" not in imap.ok("FETCH 1 BODY.PEEK[]"):
                raise Refused("FETCH returned no message")

    def local(self) -> None:
        """Ends when the colleague sees the message. It polls, because Dovecot delays the notices of IDLE."""
        # After a failure, the colleague connects again.
        imap, self.colleague = self.colleague or Imap(self.site, self.number + USERS), None
        uid, start = imap.next_uid(), time.monotonic()
        send(self.site, self.number, [address(self.number + USERS)], message("Hello", address(self.number)))
        while imap.next_uid() == uid:
            if (waited := time.monotonic() - start) > TIMEOUT:
                raise TimeoutError("not delivered in time")
            time.sleep(max(0.002, waited / 10))
        self.colleague = imap

    def remote(self) -> None:
        """Ends when the other server has the message."""
        subject = uuid.uuid4().hex
        arrived = self.awaited[subject] = threading.Event()
        send(self.site, self.number, ["x@far.test"], message(subject, address(self.number)))
        if not arrived.wait(TIMEOUT):
            raise TimeoutError("not delivered in time")


def work(parent: Connection, site: Site) -> None:
    """Serves the parent's requests, each a start and an end time. Errors also count before the start."""
    with contextlib.suppress(PermissionError):
        os.nice(-10)
    sys.setswitchinterval(0.0005)
    Client.timeout = TIMEOUT
    awaited: dict[str, threading.Event] = {}
    lock = threading.Lock()

    def note(_: str, text: bytes) -> None:
        if arrived := awaited.pop(text.partition(b"\nSubject: ")[2][:32].decode(), None):
            arrived.set()

    def repeat(name: str, action: Callable[[], None], offset: float, times: Times, first: float, end: float) -> None:
        due = time.monotonic() + offset
        while due < end:
            time.sleep(max(0, due - time.monotonic()))
            start = time.monotonic()
            try:
                action()
            except FAILURES as error:
                with lock:
                    times.errors[f"{name}: {error}"[:160]] += 1
            now = time.monotonic()
            if now >= first:
                with lock:
                    times.note(name, now - start)
            due += PERIOD * max(1, math.ceil((now - due) / PERIOD))

    serve_smtp(SINK, note)
    actions = [each for number in range(USERS) for each in User(site, number, awaited).actions.items()]
    parent.send(None)
    while True:
        times, span = Times(), parent.recv()
        for thread in [spawn(repeat, *each, PERIOD * n / len(actions), times, *span) for n, each in enumerate(actions)]:
            thread.join()
        parent.send(times)
