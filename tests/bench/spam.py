"""The built-in spam filter on three stores with mutual TLS, trained on half of the SpamAssassin corpus.

accuracy   the other half goes through SMTP, and IMAP counts Junk and INBOX; bogofilter gets the same halves
accept     10 KiB of wanted text over 20 connections to 100 accounts, with the filter over without it

The corpus is from about 2002. Its figures compare filters, and do not predict the rates on today's mail.
"""

import argparse
import re
import signal
import smtplib
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import corpus
import mail
import servers
from corpus import Half
from deployment import CpuMeter, Deployment
from imap_workload import Client
from lab import Lab, run, until
from mail import Round
from rounds import alternate

ROWS = ("accuracy", "accept")
CONNECTIONS = 8
# The accounts after those that `load` writes to.
PROBE, SPAM, HAM = range(servers.ACCOUNTS, servers.ACCOUNTS + 3)


def maildir(lab: Lab, name: str, messages: list[bytes]) -> Path:
    directory = lab.directory / name
    for part in ("cur", "new", "tmp"):
        (directory / part).mkdir(parents=True)
    for number, message in enumerate(messages):
        (directory / "new" / f"{number}.bench").write_bytes(message.replace(b"\r\n", b"\n"))
    return directory


class Site:
    """The cluster. Its ingress calls `known_spam` junk exactly when it has a trained model and the filter is on."""

    def __init__(self, lab: Lab, known_spam: bytes) -> None:
        self.lab, self.known_spam = lab, known_spam
        self.cluster = Deployment(lab, servers.flags([servers.CHEAP_HASHES]))
        servers.add_accounts(lab, *self.cluster.target, count=HAM + 1)
        self.cluster.settle()
        self.server = servers.server_of(self.cluster)

    def command(self, *arguments: str | Path) -> None:
        run(self.lab.programs / "postino", "spam", *arguments, *self.cluster.target)

    def train(self, spam: Path, ham: Path) -> None:
        # With the filter off, ingress cannot hold a model of a part of the samples.
        self.command("disable")
        start = time.monotonic()
        self.command("train", "--spam", spam, "--ham", ham)
        print(f"{'training':11} {time.monotonic() - start:.1f} s", flush=True)
        self.switch(is_enabled=True)

    def switch(self, is_enabled: bool) -> None:
        self.command("enable" if is_enabled else "disable")
        until("ingress follows the switch", lambda: bool(self.junked(PROBE, [self.known_spam])) == is_enabled)

    def send(self, account: int, messages: list[bytes]) -> int:
        """Returns the number of accepted messages."""
        accepted = 0
        with smtplib.SMTP(self.server.plain, local_hostname="sender.test", timeout=60) as smtp:
            for message in messages:
                try:
                    smtp.sendmail("bench@sender.test", f"u{account}@peer.test", message)
                    accepted += 1
                except smtplib.SMTPDataError as error:
                    # A refusal must not lower the count of false positives.
                    if account != SPAM or error.smtp_code < 500:
                        raise
                    print(f"refused, and counted as missed: {error}", flush=True)
        return accepted

    def junked(self, account: int, messages: list[bytes]) -> int:
        """Sends the messages, and returns how many of them arrive in Junk."""
        client = Client(self.server.imap, account)

        def count(*mailboxes: str) -> int:
            responses = b"".join(client.response(f"STATUS {name} (MESSAGES)") for name in mailboxes)
            return sum(map(int, re.findall(rb"MESSAGES (\d+)", responses)))

        with client.socket, ThreadPoolExecutor(CONNECTIONS) as pool:
            junk, total = count("Junk"), count("Junk", "INBOX")
            batches = [messages[first : first + 50] for first in range(0, len(messages), 50)]
            total += sum(pool.map(partial(self.send, account), batches))
            until("Junk and INBOX have all messages", lambda: count("Junk", "INBOX") == total)
            return count("Junk") - junk

    def accept(self, message: Path, messages: int, is_enabled: bool) -> Round:
        self.switch(is_enabled)
        meter = CpuMeter(self.cluster.processes())
        rate = mail.to_mailboxes(self.lab, self.server, self.server.plain, messages, "--message", message).per_second
        return Round(rate, sum(meter.seconds().values()) * 1e6 / messages)


def bogofilter(lab: Lab, spam: Path, ham: Path, test: Half) -> list[list[tuple[str, float]]]:
    """Its verdicts and scores for the test half's spam and ham, with its default settings."""
    command = ["bogofilter", "-C", "-d", str(lab.directory / "bogofilter")]
    run(*command, "-s", "-B", spam)
    run(*command, "-n", "-B", ham)
    results = []
    for name, messages in (("test-spam", test.spam), ("test-ham", test.ham)):
        # The exit status is the last message's verdict.
        done = subprocess.run([*command, "-T", "-B", maildir(lab, name, messages)], capture_output=True, text=True)
        verdicts = re.findall(r" ([SHU]) (\S+)$", done.stdout, re.MULTILINE)
        if len(verdicts) != len(messages):
            raise SystemExit(f"bogofilter gave {len(verdicts)} verdicts for {len(messages)} messages: {done.stderr}")
        results.append([(verdict, float(score)) for verdict, score in verdicts])
    return results


def accuracy(site: Site, spam: Path, ham: Path, test: Half) -> None:
    def report(name: str, caught: int, wrong: int) -> None:
        share = f"{100 * caught / len(test.spam):.1f} % caught ({caught} of {len(test.spam)})"
        print(f"{'accuracy':11} {share}, {wrong} of {len(test.ham)} false positives: {name}", flush=True)

    report("Postino", site.junked(SPAM, test.spam), site.junked(HAM, test.ham))
    results = bogofilter(site.lab, spam, ham, test)
    report("bogofilter, default cutoff", *(sum(verdict == "S" for verdict, _ in label) for label in results))
    cutoff = min(sorted(score for _, score in results[1])[-3:])
    name = "bogofilter, the best cutoff for 2 false positives on the test half"
    report(name, *(sum(score > cutoff for _, score in label) for label in results))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino and load")
    parser.add_argument("rows", nargs="*", metavar="ROW")
    parser.add_argument("--messages", type=int, default=3000, help="per round of accept")
    parser.add_argument("--rounds", type=int, default=5, help="of accept")
    options = parser.parse_intermixed_args()
    rows = set(options.rows or ROWS)
    if unknown := rows - set(ROWS):
        parser.error(f"unknown rows: {', '.join(unknown)}")
    if min(options.messages, options.rounds) < 1:
        parser.error("sizes and counts must be positive")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    training, test = corpus.halves()
    with Lab(options.programs) as lab:
        lab.make_network()
        spam, ham = maildir(lab, "spam", training.spam), maildir(lab, "ham", training.ham)
        site = Site(lab, training.spam[0])
        site.train(spam, ham)
        if "accuracy" in rows:
            accuracy(site, spam, ham, test)
        if "accept" in rows:
            # A real message has more tokens than one that `load` generates.
            message = lab.directory / "message.eml"
            message.write_bytes(min(training.ham, key=lambda text: abs(len(text) - mail.SIZE)))
            accept = partial(site.accept, message, options.messages)
            sides = {"with the filter": partial(accept, is_enabled=True), "without": partial(accept, is_enabled=False)}
            alternate("accept", sides, options.rounds)


if __name__ == "__main__":
    main()
