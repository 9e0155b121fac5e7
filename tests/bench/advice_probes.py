"""The messages that both servers are offered, and the client that offers them."""

import contextlib
import random
import re
import smtplib
import ssl
import warnings
from dataclasses import dataclass, field, replace
from enum import StrEnum

from advice_generator import Configuration
from advice_internet import HOSTNAME, LOOPBACK, MAILBOXES, NAMELESS, OFFICE, OUTSIDE, Delivery
from worlds_model import Host

PORTS = {"smtp": 25, "submission": 587, "submissions": 465, "2525": 2525}
# Dovecot has it for every user: see peers.sh.
PASSWORD = "pw"
USER, STRANGER, REMOTE = "ann@example.org", "sam@sender.test", "pat@far.test"
NAMES = "ann bob ANN unknown postmaster info team sales shop all jobs ann+tag ann-tag sales+tag jobs+cook"
INBOUND = [f"{name}@example.org" for name in NAMES.split()]
INBOUND += [f"{name}@{domain}" for name in ("ann", "info") for domain in ("example.com", "example.net", HOSTNAME)]
INBOUND += ["carol@example.com", "pat@sub.example.org", "pat@relayed.test", "unknown@relayed.test"]
INBOUND += ["pat@sub.relayed.test", "pat%far.test@example.org"]
OUTBOUND = ["pat@selfsigned.test", "pat@plain.test", "pat@routed.test", "pat+tag@far.test", "pat@missing.test"]
OUTBOUND += ["bob@example.org", "unknown@example.org"]
ODD_SENDERS = ["sam@missing.test", "sam@unqualified", "unknown@example.org"]
ODD_HELOS = ["unqualified", "missing.sender.test"]


class Tls(StrEnum):
    """A client with TLS uses STARTTLS if it is offered."""

    NONE = "no TLS"
    OLD = "TLS 1.0"
    CURRENT = "TLS"


@dataclass(frozen=True)
class Probe:
    client: Host = OUTSIDE
    port: int = 25
    tls: Tls = Tls.CURRENT
    logs_in: bool = False
    sender: str = STRANGER
    recipient: str = USER
    helo: str = OUTSIDE.name

    def __str__(self) -> str:
        session = f"{self.client.address} to port {self.port}, {self.tls}, {'login' if self.logs_in else 'no login'}"
        return f"{session}{f', EHLO {self.helo}' * (self.helo in ODD_HELOS)}: <{self.sender}> to <{self.recipient}>"


@dataclass
class Outcome:
    """An accepted message without deliveries was deferred or bounced."""

    refusal: str | None
    deliveries: list[Delivery] = field(default_factory=list)

    @property
    def is_accepted(self) -> bool:
        return self.refusal is None

    @property
    def is_outbound(self) -> bool:
        return self.is_accepted and {it.place for it in self.deliveries} != {MAILBOXES.name}

    def says(self, pattern: str) -> bool:
        return re.search(pattern, self.refusal or "") is not None

    def __str__(self) -> str:
        if not self.is_accepted:
            return f"refuses: {self.refusal}"
        return f"delivers to {', '.join(map(str, sorted(self.deliveries))) or 'nobody'}"


def probes(configuration: Configuration, seed: int) -> list[Probe]:
    """Varies one thing at a time from an outsider's message and a user's, and then adds random combinations."""
    inbound, submitted = Probe(), Probe(port=587, logs_in=True, sender=USER, recipient=REMOTE)
    outbound = submitted if "submission" in configuration.services else Probe(LOOPBACK, sender=USER)
    chosen = [replace(inbound, recipient=it) for it in INBOUND] + [replace(outbound, recipient=it) for it in OUTBOUND]
    chosen += [replace(inbound, sender=it) for it in ["", USER, *ODD_SENDERS]]
    chosen += [replace(inbound, helo=it) for it in ODD_HELOS] + [replace(inbound, client=NAMELESS)]
    chosen += [replace(submitted, sender=STRANGER), Probe(LOOPBACK, recipient=REMOTE)]
    ports, clients = [PORTS[it] for it in configuration.services], [LOOPBACK, OFFICE, OUTSIDE]
    for port in ports:
        chosen += [replace(submitted, port=port, client=it, logs_in=False) for it in clients]
        chosen += [replace(it, port=port, tls=tls) for it in (inbound, submitted) for tls in Tls]
    choice = random.Random(seed).choice
    for _ in range(10):
        session = (choice(clients), choice(ports), choice([Tls.NONE, Tls.CURRENT]), choice([False, True]))
        chosen.append(Probe(*session, USER, choice(INBOUND + OUTBOUND)))
    return [it for it in dict.fromkeys(chosen) if it.port in ports and (it.port, it.tls) != (465, Tls.NONE)]


def client_tls(tls: Tls) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if tls == Tls.OLD:
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1
    return context


CONTEXTS = {tls: client_tls(tls) for tls in Tls}


def offer(probe: Probe, address: tuple[str, int], login: str, message_id: str) -> Outcome:
    """Sends the probe to that listener. A timeout is an error, and no refusal."""
    options = {"local_hostname": probe.helo, "timeout": 60, "source_address": (probe.client.address, 0)}
    author = probe.sender or STRANGER
    message = f"From: {author}\r\nTo: {probe.recipient}\r\nSubject: Probe\r\nMessage-ID: <{message_id}@probe.test>\r\n"
    try:
        if address[1] == 465:
            smtp = smtplib.SMTP_SSL(*address, context=CONTEXTS[probe.tls], **options)
        else:
            smtp = smtplib.SMTP(*address, **options)
        with contextlib.closing(smtp):
            smtp.ehlo()
            if probe.tls != Tls.NONE and smtp.has_extn("starttls"):
                smtp.starttls(context=CONTEXTS[probe.tls])
            if probe.logs_in:
                smtp.login(login, PASSWORD)
            smtp.sendmail(f"<{probe.sender}>", [probe.recipient], f"{message}\r\nA probe.\r\n")
    except OSError as error:
        if isinstance(error, TimeoutError) or isinstance(error.__context__, TimeoutError):
            raise SystemExit(f"timeout: {probe}") from error
        return Outcome(str(error))
    return Outcome(None)
