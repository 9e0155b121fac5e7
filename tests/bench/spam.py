"""The built-in spam filter on three stores with mutual TLS, beside bogofilter, on the SpamAssassin corpus.

Test mail goes through SMTP, and IMAP counts Junk and INBOX. Both filters get their thresholds from the training part.

mixed      trained on a random half, tested on the other
no-route   the same, with test messages that have no Received fields
by-date    trained on the earlier half, tested on the later
self       trained by users' moves, replies and reading; tested on model-written transactional mail, and on spam
untrained  plain forgeries, wanted mail that resembles them, and the corpus's wanted mail from a public client
accept     10 KiB of wanted text over 20 connections to 100 accounts, with the filter over without it

The corpus is from about 2002. Its figures compare filters, and do not predict the rates on today's mail.
"""

import argparse
import signal
import smtplib
from functools import partial
from pathlib import Path

import corpus
import forgeries
import mail
import self_training
import servers
from bogofilter import DEFAULT_CUTOFF, Bogofilter
from corpus import Half
from lab import Lab, run
from rounds import alternate
from spam_site import AUTHENTICATED, CLIENT_RECORDS, HAM, PROBE, SPAM, Site

ROWS = ("mixed", "no-route", "by-date", "self", "untrained", "accept")
# The share of false positives that bogofilter's cutoff is chosen for, in the corpus and in self-training.
TOLERATED, TOLERATED_TRANSACTIONAL = 0.002, 0.02


def report(row: str, parts: dict[str, list[bytes]], junked: list[int], peer: Bogofilter) -> None:
    """Prints how much of each part of the test mail each filter sends to Junk."""
    scores = [peer.scores(messages) for messages in parts.values()]
    sides = {"Postino": junked}
    for name, cutoff in (("default cutoff", DEFAULT_CUTOFF), (f"trained cutoff {peer.cutoff:.6f}", peer.cutoff)):
        sides[f"bogofilter, {name}"] = [sum(score > cutoff for score in part) for part in scores]
    for side, counts in sides.items():
        shares = [
            f"{100 * count / len(messages):.2f} % of {name} ({count} of {len(messages)})"
            for (name, messages), count in zip(parts.items(), counts, strict=True)
        ]
        print(f"{row:11} Junk has {', '.join(shares)}: {side}", flush=True)


def accuracy(site: Site, training: Half, tests: dict[str, Half]) -> None:
    site.train(training)
    peer = Bogofilter(site.lab, training, TOLERATED, unreported=[])
    for row, test in tests.items():
        junked = [site.junked(SPAM, test.spam), site.junked(HAM, test.ham)]
        report(row, {"spam": test.spam, "wanted mail": test.ham}, junked, peer)


def self_trained(site: Site, own: self_training.Mail) -> None:
    site.train_by_use(own)
    passing = [message for message in own.test_spam if own.passes_dmarc(message)]
    others = [message for message in own.test_spam if not own.passes_dmarc(message)]
    parts = {"spam with dmarc=pass": passing, "other spam": others, "wanted mail": own.test_transactional}
    junked = [site.junked(*each, is_public=True) for each in zip((SPAM, SPAM, HAM), parts.values(), strict=True)]
    passed = [site.found(account, AUTHENTICATED) for account in (SPAM, HAM)]
    print(f"{'self':11} dmarc=pass in {passed[0]} spam and {passed[1]} wanted messages")
    training = Half(own.with_results(own.moved), own.with_results(own.answered + own.read))
    peer = Bogofilter(site.lab, training, TOLERATED_TRANSACTIONAL, own.with_results(own.unreported))
    report("self", {name: own.with_results(messages) for name, messages in parts.items()}, junked, peer)


def untrained(site: Site, ham: list[bytes]) -> None:
    def send(case: forgeries.Case) -> int:
        source = (case.client, 0)
        with smtplib.SMTP(site.server.plain, local_hostname=case.helo, timeout=60, source_address=source) as smtp:
            smtp.sendmail(case.sender(), f"u{PROBE}@peer.test", case.message())
        return 1

    run("ip", "address", "add", f"{forgeries.NAMELESS}/32", "dev", "lo")
    site.reset()
    for name, cases in (("forgeries", forgeries.FORGED), ("similar wanted messages", forgeries.WANTED)):
        junked = site.junked_of(PROBE, [partial(send, case) for case in cases])
        print(f"{'untrained':11} Junk has {junked} of {len(cases)} {name}", flush=True)
    junked = site.junked(HAM, ham, is_public=True)
    print(f"{'untrained':11} Junk has {junked} of {len(ham)} wanted messages of the corpus", flush=True)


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
    unrouted = Half(*([corpus.without(each, "Received") for each in part] for part in (test.spam, test.ham)))
    own = self_training.mail(training, test)
    with Lab(options.programs) as lab:
        lab.make_network()
        servers.name_server(lab, CLIENT_RECORDS + forgeries.RECORDS + own.records())
        site = Site(lab)
        if "by-date" in rows:
            earlier, later = corpus.halves_by_date()
            accuracy(site, earlier, {"by-date": later})
        if "self" in rows:
            self_trained(site, own)
        if "untrained" in rows:
            untrained(site, self_training.direct(test.ham))
        if tests := {row: half for row, half in (("mixed", test), ("no-route", unrouted)) if row in rows}:
            accuracy(site, training, tests)
        elif "accept" in rows:
            site.train(training)
        if "accept" in rows:
            # A real message has more tokens than one that `load` generates.
            message = lab.directory / "message.eml"
            message.write_bytes(min(training.ham, key=lambda text: abs(len(text) - mail.SIZE)))
            accept = partial(site.accept, message, options.messages)
            sides = {"with the filter": partial(accept, is_enabled=True), "without": partial(accept, is_enabled=False)}
            alternate("accept", sides, options.rounds)


if __name__ == "__main__":
    main()
