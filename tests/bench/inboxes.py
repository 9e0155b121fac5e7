"""An IMAP session on each account, to tell when messages are delivered."""

import re
import time
from collections import Counter

from imap_workload import Client
from lab import Lab

# Without a delivery for so many seconds, a message counts as missing.
TIMEOUT = 60


class Inboxes:
    """The accounts' inboxes must be empty at first."""

    def __init__(self, lab: Lab, imap: str, accounts: int) -> None:
        sockets = [lab.enter_context(Client(imap, account).socket) for account in range(accounts)]
        self.sessions = [lab.enter_context(each.makefile("rwb")) for each in sockets]
        self.expected: Counter[int] = Counter()
        # Dovecot creates INBOX on first use, and refuses a STATUS that races with the first delivery.
        self.missing(list(range(accounts)))

    def missing(self, accounts: list[int]) -> dict[int, int]:
        """The number of missing messages, for those of the accounts that miss any."""
        for account in accounts:
            self.sessions[account].write(b"#1 STATUS INBOX (MESSAGES)\r\n")
            self.sessions[account].flush()
        counts = {account: self.expected[account] - self.read_count(account) for account in accounts}
        if surplus := [account for account, count in counts.items() if count < 0]:
            raise SystemExit(f"these accounts have more messages than were accepted: {surplus}")
        return {account: count for account, count in counts.items() if count}

    def read_count(self, account: int) -> int:
        response = b""
        for line in self.sessions[account]:
            response += line
            if line.startswith(b"#1 "):
                break
        if not (count := re.search(rb"MESSAGES (\d+)", response)):
            raise SystemExit(f"STATUS of account {account}: {response!r}")
        return int(count[1])

    def wait_for(self, copies: Counter[int]) -> None:
        """Waits until each account has so many more messages."""
        self.expected.update(copies)
        missing, deadline = dict(copies), time.monotonic() + TIMEOUT
        while missing := self.missing(list(missing)):
            # Polls one account at a time, because polling takes CPU time from the deliveries.
            slowest = max(missing, key=missing.__getitem__)
            count = missing[slowest]
            while left := self.missing([slowest]).get(slowest):
                if left < count:
                    count, deadline = left, time.monotonic() + TIMEOUT
                if time.monotonic() > deadline:
                    raise SystemExit(f"missing messages, by account: {self.missing(list(missing))}")
                time.sleep(0.02)
            deadline = time.monotonic() + TIMEOUT
