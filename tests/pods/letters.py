"""Letters that are sent all the time, and what must have become of them."""
import collections
import contextlib
import imaplib
import math
import smtplib
import threading
import time

import idle
from shell import until

# Over one connection. A Service leads new ones only to a new pod.
LETTERS = 5
# So many senders keep theirs as long as they can, and so have one when its pod stops.
KEEPERS = 2
# The share of letters that another server may get again.
AGAIN = 0.1

# `consecutive`: failures since the sender's last accepted letter, with this one.
Failure = collections.namedtuple("Failure", "at consecutive error")


class Letters:
    """Sends through port 25 of a Service, as other servers do: one that gets no answer comes again with another
    letter, so that each may be there once at most. `turns` are lists of recipients, each for the next letter. Each
    sender waits `pause` seconds after a message."""

    def __init__(self, address, turns, senders, pause=0):
        self.address, self.turns, self.pause = address, turns, pause
        # The time of each letter's 250, and the same for each recipient.
        self.accepted = {}
        self.taken = {recipient: {} for turn in turns for recipient in turn}
        self.failures = []
        self.over = threading.Event()
        self.senders = 0
        self.threads = self.start(senders, self.over)

    def start(self, senders, over):
        numbers = range(self.senders, self.senders + senders)
        self.senders += senders
        threads = [threading.Thread(target=self.send, args=(number, over), daemon=True) for number in numbers]
        for thread in threads:
            thread.start()
        return threads

    @contextlib.contextmanager
    def changed(self, turns, more_senders):
        """Meanwhile, messages go to `turns`, which has only known recipients, and more senders send."""
        usual, self.turns, over = self.turns, turns, threading.Event()
        threads = self.start(more_senders, over)
        try:
            yield
        finally:
            self.turns = usual
            over.set()
            for thread in threads:
                thread.join()

    def send(self, sender, over):
        number = consecutive = 0
        while not over.is_set():
            try:
                with smtplib.SMTP(self.address, 25, "sender.example", timeout=15) as smtp:
                    sent = 0
                    while not over.is_set() and (sent < LETTERS or sender < KEEPERS):
                        number, sent = number + 1, sent + 1
                        name = f"letter-{sender}-{number}"
                        turns = self.turns
                        recipients = turns[number % len(turns)]
                        refused = smtp.sendmail("them@sender.example", recipients, f"Subject: {name}\r\n\r\n{'x' * 2000}\r\n")
                        self.accepted[name] = now = time.monotonic()
                        for recipient in set(recipients) - refused.keys():
                            self.taken[recipient][name] = now
                        if refused:
                            raise smtplib.SMTPRecipientsRefused(refused)
                        consecutive = 0
                        over.wait(self.pause)
            except (smtplib.SMTPException, OSError) as error:
                consecutive += 1
                self.failures.append(Failure(time.monotonic(), consecutive, error))
                over.wait(0.2)

    def sent_to(self, recipient, before=math.inf):
        """The letters that were accepted for a recipient until then."""
        return {name for name, at in list(self.taken[recipient].items()) if at < before}

    def since(self, moment):
        return sum(1 for at in list(self.accepted.values()) if at > moment)

    def failed_since(self, moment):
        return [failure for failure in list(self.failures) if failure.at > moment]

    def reconnects(self, since):
        """How often a sender had to connect again, which must be all that it had to do."""
        failures = self.failed_since(since)
        beyond = [failure for failure in failures if not is_reconnect(failure)]
        assert not beyond, f"{len(beyond)} sessions failed beyond a reconnect: {beyond[:5]}"
        return len(failures)

    def longest_silence(self, since):
        """Seconds without a 250."""
        times = [since, *sorted(at for at in list(self.accepted.values()) if at > since), time.monotonic()]
        return max(after - before for before, after in zip(times, times[1:]))

    def stop(self):
        self.over.set()
        for thread in self.threads:
            thread.join()


def is_reconnect(failure):
    """Whether the server only said that it goes (RFC 5321 section 3.8), or went, and the next one took a letter."""
    said = str(failure.error)
    went = isinstance(failure.error, (smtplib.SMTPServerDisconnected, ConnectionResetError, BrokenPipeError))
    return failure.consecutive == 1 and ("(421, " in said or went and "timed out" not in said)


def arrived(place, accepted, count):
    """How often each letter is in a place, by `count`, once all of these are there."""
    def missing():
        return sorted(accepted - count().keys())

    until(f"{place} has all accepted letters", lambda: not missing(), seen=lambda: f"{len(missing())} missing of {len(accepted)}: {missing()[:5]}")
    return count()


def filed(address, user, password, accepted):
    """Waits until a mailbox has all of these letters, and gives how many it has. None may be there twice."""
    found = arrived(user, accepted, lambda: subjects(address, user, password))
    twice = [name for name, count in found.items() if count > 1]
    assert not twice, f"{user} has {len(twice)} letters twice: {twice[:5]}"
    return len(found)


def sent(sink, accepted):
    """Waits until another server has all of these letters, and gives how many it got again. One whose 250 is lost goes
    again (RFC 1047), as when a pod is killed at that moment: each comes once at least, and nearly all come once."""
    came = arrived("another server", accepted, lambda: collections.Counter(sink.subjects))
    returned = [subject for subject in came if not subject.startswith("letter-")]
    assert not returned, f"{len(returned)} letters were returned to their sender: {returned[:5]}"
    again = [name for name, count in came.items() if count > 1]
    assert len(again) <= AGAIN * len(came), f"another server got {len(again)} letters of {len(came)} again: {again[:5]}"
    return len(again)


def subjects(address, user, password):
    """How often each subject is in the mailbox."""
    with imaplib.IMAP4_SSL(address, timeout=60, ssl_context=idle.anybody()) as imap:
        imap.login(user, password)
        imap.select(readonly=True)
        _, parts = imap.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])")
        found = [part[1].decode().partition(":")[2].strip() for part in parts if isinstance(part, tuple)]
    return collections.Counter(found)
