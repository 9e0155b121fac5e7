"""The cluster of the spam benchmark: training its filter, and counting what arrives in Junk."""

import re
import smtplib
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from ipaddress import ip_address
from pathlib import Path

import mail
import self_training
import servers
from bogofilter import maildir
from corpus import Half
from deployment import CpuMeter, Deployment, Process
from imap_workload import Client
from lab import PUBLIC, Lab, run, until
from mail import Round

CONNECTIONS = 8
# The accounts after those that `load` writes to.
PROBE, SPAM, HAM = range(servers.ACCOUNTS, servers.ACCOUNTS + 3)
USERS = range(HAM + 1, HAM + 6)
SCORED, AUTHENTICATED = 'X-Postino-Spam "score="', 'Authentication-Results "dmarc=pass"'
HELO = "mail.sender.example"
CLIENT_RECORDS = [f"{HELO}. A {PUBLIC}", f"{ip_address(PUBLIC).reverse_pointer}. PTR {HELO}."]


class Site:
    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.cluster = Deployment(lab, servers.flags([servers.CHEAP_HASHES]))
        servers.add_accounts(lab, *self.cluster.target, count=USERS.stop)
        self.cluster.settle()
        self.server = servers.server_of(self.cluster)

    def command(self, *arguments: str | Path) -> None:
        run(self.lab.programs / "postino", "spam", *arguments, *self.cluster.target)

    def classifies(self) -> bool:
        """Whether ingress has a trained model and the filter is on: only then does a message get a score."""
        before = self.found(PROBE, SCORED)
        self.junked(PROBE, [b"From: bench@sender.test\r\nSubject: Probe\r\n\r\nHello\r\n"])
        return self.found(PROBE, SCORED) > before

    def reset(self) -> None:
        self.command("reset", "--yes")
        self.command("enable")
        until("ingress has no model", lambda: not self.classifies())

    def train(self, training: Half) -> None:
        spam, ham = maildir(self.lab, training.spam), maildir(self.lab, training.ham)
        self.reset()
        # With the filter off, ingress cannot hold a model of a part of the samples.
        self.command("disable")
        start = time.monotonic()
        self.command("train", "--spam", spam, "--ham", ham)
        print(f"{'training':11} {time.monotonic() - start:.1f} s", flush=True)
        self.switch(is_enabled=True)

    def train_by_use(self, own: self_training.Mail) -> None:
        """Each user gets a share of the mail, and then answers, moves or reads it."""
        self.reset()
        # One message per command, because the filter does not learn from bulk changes of flags.
        actions = [
            (own.answered, r"UID STORE {} +FLAGS.SILENT (\Answered)"),
            (own.moved, "UID MOVE {} Junk"),
            (own.read + own.unreported, r"UID STORE {} +FLAGS.SILENT (\Seen)"),
        ]
        commands: dict[int, list[str]] = {user: ["SELECT INBOX"] for user in USERS}
        for first, user in enumerate(USERS):
            uid = 1
            for messages, command in actions:
                share = messages[first :: len(USERS)]
                if self.junked(user, share, is_public=True):
                    raise SystemExit("the untrained filter has sent training mail to Junk")
                commands[user] += [command.format(uid + number) for number in range(len(share))]
                uid += len(share)
        (access,) = self.cluster.processes("access")
        samples = partial(self.samples_seen, access)
        total = samples() + sum(len(messages) for messages, _ in actions)
        for user in USERS:
            client = Client(self.server.imap, user)
            with client.socket:
                client.seconds(commands[user])
        until("access has taken all samples", lambda: samples() >= total)
        until("the model has all samples", self.is_model_current)
        print(f"{'training':11} {{spam}} spam and {{ham}} ham samples".format_map(self.cluster.ask("spam", "status")))
        self.switch(is_enabled=True)

    def samples_seen(self, access: Process) -> float:
        time.sleep(0.2)
        return access.metrics().get("postino_access_spam_samples_total", 0)

    def is_model_current(self) -> bool:
        # Also gives ingress, which looks twice a second, the time to load the model.
        status = self.cluster.ask("spam", "status")
        self.classifies()
        time.sleep(1)
        return bool(status["ready"] and status["current"])

    def switch(self, is_enabled: bool) -> None:
        self.command("enable" if is_enabled else "disable")
        until("ingress follows the switch", lambda: self.classifies() == is_enabled)

    def send(self, account: int, is_public: bool, messages: list[bytes]) -> int:
        """Returns the number of accepted messages. Only those of a public client are authenticated."""
        accepted = 0
        source = (PUBLIC, 0) if is_public else None
        with smtplib.SMTP(self.server.plain, local_hostname=HELO, timeout=60, source_address=source) as smtp:
            for message in messages:
                domain = self_training.author_domain(message) if is_public else "sender.test"
                try:
                    smtp.sendmail(f"bench@{domain}", f"u{account}@peer.test", message)
                    accepted += 1
                except smtplib.SMTPDataError as error:
                    # A refusal must not lower the count of false positives.
                    if account != SPAM or error.smtp_code < 500:
                        raise
                    print(f"refused, and counted as missed: {error}", flush=True)
        return accepted

    def junked(self, account: int, messages: list[bytes], is_public: bool = False) -> int:
        """Sends the messages, and returns how many of them arrive in Junk."""
        batches = [messages[first : first + 50] for first in range(0, len(messages), 50)]
        return self.junked_of(account, [partial(self.send, account, is_public, batch) for batch in batches])

    def junked_of(self, account: int, sessions: list[Callable[[], int]]) -> int:
        """The same for SMTP sessions, each of which returns its number of accepted messages."""
        client = Client(self.server.imap, account)

        def count(*mailboxes: str) -> int:
            responses = b"".join(client.response(f"STATUS {name} (MESSAGES)") for name in mailboxes)
            return sum(map(int, re.findall(rb"MESSAGES (\d+)", responses)))

        with client.socket, ThreadPoolExecutor(CONNECTIONS) as pool:
            junk, total = count("Junk"), count("Junk", "INBOX")
            total += sum(pool.map(lambda session: session(), sessions))
            until("Junk and INBOX have all messages", lambda: count("Junk", "INBOX") == total)
            return count("Junk") - junk

    def found(self, account: int, field: str) -> int:
        """The number of messages whose field has the text, as IMAP's HEADER key gives them."""
        client = Client(self.server.imap, account)
        with client.socket:
            found = 0
            for name in ("INBOX", "Junk"):
                client.run(f"EXAMINE {name}")
                response = client.response(f"SEARCH RETURN (COUNT) HEADER {field}")
                found += sum(map(int, re.findall(rb"COUNT (\d+)", response)))
            return found

    def accept(self, message: Path, messages: int, is_enabled: bool) -> Round:
        self.switch(is_enabled)
        meter = CpuMeter(self.cluster.processes())
        rate = mail.to_mailboxes(self.lab, self.server, self.server.plain, messages, "--message", message).per_second
        return Round(rate, sum(meter.seconds().values()) * 1e6 / messages)
