"""Users who receive, search and delete mail, and who know what their inboxes must hold."""

import contextlib
import re
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from lab import until
from year_mail import Message, Source
from year_site import Site
from year_wire import TIMEOUT, Failure, Imap, Smtp

CONNECTIONS = 4
# Header fields only, such as Received.
PREPENDED = re.compile(rb"(?:[^\r\n]+\r\n)*")
Item = TypeVar("Item")
Result = TypeVar("Result")


def concurrently(work: Callable[[Item], Result], items: Iterable[Item]) -> list[Result]:
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        return list(pool.map(work, items))


def number_of(header: bytes) -> int:
    if not (found := re.search(rb"Message-ID: <(\d+)@sender\.test>", header)):
        raise Failure(f"an inbox has a message that was not sent: {header[:200]!r}")
    return int(found[1])


def expect_unchanged(message: Message, stored: bytes) -> None:
    sent = message.content()
    if not stored.endswith(sent) or not PREPENDED.fullmatch(stored, 0, len(stored) - len(sent)):
        raise Failure(f"message {message.number} has changed")


class User:
    def __init__(self, site: Site, account: int) -> None:
        self.site, self.account = site, account
        # Both by the message's number.
        self.messages: dict[int, Message] = {}
        self.uids: dict[int, int] = {}
        self.connect()

    def connect(self) -> None:
        self.imap = Imap(self.site.imap, self.account)
        self.site.lab.callback(self.imap.close)

    def await_mail(self) -> None:
        """Waits for all accepted messages, and learns their UIDs."""

        def has_all() -> bool:
            if self.messages.keys() - self.uids.keys():
                self.imap.run("NOOP")
                new = self.imap.fetch(f"{max(self.uids.values(), default=0) + 1}:*", "HEADER.FIELDS (Message-ID)")
                self.uids |= {number_of(header): uid for uid, header in new.items()}
            return self.messages.keys() <= self.uids.keys()

        until(f"u{self.account} has all accepted messages", has_all, TIMEOUT)

    def delete(self, is_due: Callable[[Message], bool]) -> None:
        if due := [number for number, message in self.messages.items() if is_due(message)]:
            self.await_mail()
            self.imap.expunge([self.uids[number] for number in due])
            for number in due:
                del self.messages[number], self.uids[number]

    def search(self) -> None:
        """Searches for the oldest message."""
        self.await_mail()
        if self.messages:
            oldest = self.messages[min(self.messages)]
            if (found := self.imap.search(f"BODY {oldest.word()}")) != [self.uids[oldest.number]]:
                raise Failure(f"u{self.account} searched for UID {self.uids[oldest.number]}, and found {found}")

    def compare(self) -> int:
        """Compares the inbox with what was sent. Returns the number of messages."""
        self.await_mail()
        stored = self.imap.fetch("1:*")
        if differing := stored.keys() ^ {self.uids[number] for number in self.messages}:
            raise Failure(f"u{self.account} has lost or gained the UIDs {sorted(differing)}")
        for number, message in self.messages.items():
            expect_unchanged(message, stored[self.uids[number]])
        return len(stored)


class Users:
    def __init__(self, site: Site) -> None:
        self.site, self.source = site, Source(site.accounts)
        self.all = concurrently(lambda account: User(site, account), range(site.accounts))

    def receive(self, messages: Sequence[Message]) -> list[float]:
        """Returns the seconds that each acceptance took."""

        def send(message: Message) -> float:
            with contextlib.closing(Smtp(self.site.smtp)) as smtp:
                seconds = smtp.send(message)
            for account in message.accounts:
                self.all[account].messages[message.number] = message
            return seconds

        times = concurrently(send, messages)
        # The queue delivers these after the acceptance. They must not expire there when the clock jumps.
        waiting = {self.all[account] for each in messages if len(each.accounts) > 1 for account in each.accounts}
        concurrently(User.await_mail, waiting)
        return times

    def each(self, work: Callable[[User], Result]) -> list[Result]:
        return concurrently(work, self.all)

    def kept_bytes(self) -> int:
        """A message for several users counts once."""
        return sum(message.size for message in {each for user in self.all for each in user.messages.values()})
