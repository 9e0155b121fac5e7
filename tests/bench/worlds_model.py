"""A world as data: sites, faults and mail. Times are seconds since the world began."""

import math
from dataclasses import dataclass, field
from enum import StrEnum, auto

# In place of a reply.
CLOSE, RESET, SILENCE = "(closes)", "(resets)", "(silence)"


class Stage(StrEnum):
    GREETING = auto()
    EHLO = auto()
    STARTTLS = auto()
    MAIL = auto()
    RCPT = auto()
    DATA = auto()
    DOT = auto()
    # Unasked, after the 250 for a message.
    IDLE = auto()
    RSET = auto()
    QUIT = auto()


HANDSHAKE = (Stage.GREETING, Stage.EHLO, Stage.STARTTLS)
TRANSACTION = (Stage.MAIL, Stage.RCPT, Stage.DATA, Stage.DOT)


class Scope(StrEnum):
    RECIPIENT = auto()
    MESSAGE = auto()
    SENDER = auto()
    DOMAIN = auto()
    HOST = auto()
    EVERYONE = auto()


class Kind(StrEnum):
    """When a fault refuses, with its `value` as N. A rate applies to each member of the scope."""

    REFUSAL = "refusal"
    GREYLISTING = "greylisting for N s"
    RATE = "limit of N a second"
    CONNECTIONS = "limit of N connections"
    SESSION = "limit of N messages a session"
    RECIPIENTS = "limit of N recipients a message"
    ERRORS = "limit of N errors a session"


def ends_session(reply: str) -> bool:
    return reply in (CLOSE, RESET, SILENCE) or reply.startswith(("221", "421", "521"))


def domain_of(address: str) -> str:
    return address.partition("@")[2]


@dataclass(frozen=True)
class Period:
    start: float = 0
    end: float = math.inf

    def __contains__(self, now: float) -> bool:
        return self.start <= now < self.end

    def __str__(self) -> str:
        return "lasting" if self.end == math.inf else f"from {self.start} to {self.end} s"


@dataclass(frozen=True)
class Envelope:
    """As much of a message as a server knows at some stage."""

    sender: str = ""
    recipients: tuple[str, ...] = ()
    message: str = ""


@dataclass(frozen=True)
class Mailing:
    """Messages of one sender, on one submission session."""

    start: float
    interval: float
    envelopes: list[Envelope]
    is_bulk: bool = False


class State(StrEnum):
    UP = "up"
    REFUSES = "refuses connections"
    DROPS = "drops connection attempts"
    UNKNOWN = "has no address"


@dataclass(frozen=True)
class Host:
    name: str
    address: str
    preference: int
    state: State = State.UP


@dataclass(frozen=True)
class Fault:
    kind: Kind
    stage: Stage
    reply: str
    scope: Scope = Scope.EVERYONE
    members: tuple[str, ...] = ("all",)
    value: int = 0
    period: Period = Period()

    def member(self, host: Host, envelope: Envelope) -> str | None:
        """The member of the scope through which the fault applies, if it does."""
        candidates = {
            Scope.RECIPIENT: envelope.recipients,
            Scope.MESSAGE: (envelope.message,),
            Scope.SENDER: (envelope.sender,),
            Scope.DOMAIN: tuple(map(domain_of, envelope.recipients)),
            Scope.HOST: (host.name,),
            Scope.EVERYONE: self.members,
        }
        return next((name for name in candidates[self.scope] if name in self.members), None)

    def __str__(self) -> str:
        kind = self.kind.replace("N", str(self.value))
        more = f" and {len(self.members) - 3} more" if len(self.members) > 3 else ""
        members = "" if self.scope == Scope.EVERYONE else f" {', '.join(self.members[:3])}{more}"
        return f"{kind} at {self.stage.name} for {self.scope}{members}, {self.period}: {self.reply!r}"


@dataclass(frozen=True)
class DnsFault:
    """Applies to queries of these types for the name and all names below it."""

    name: str
    types: tuple[str, ...]
    effect: str
    period: Period

    def __str__(self) -> str:
        return f"DNS {self.effect} for {'/'.join(self.types)} of {self.name}, {self.period}"


@dataclass
class Site:
    """The first host has the best preference. `delay` is the time until the 250 for the final dot."""

    layout: str
    domains: list[str]
    hosts: list[Host]
    extensions: list[str]
    delay: float
    faults: list[Fault] = field(default_factory=list)
    dns_faults: list[DnsFault] = field(default_factory=list)

    def share(self, envelope: Envelope) -> Envelope:
        """The envelope with only this site's recipients."""
        recipients = tuple(it for it in envelope.recipients if domain_of(it) in self.domains)
        return Envelope(envelope.sender, recipients, envelope.message)

    def concerns(self, envelope: Envelope, recipient: str) -> bool:
        """Whether a fault lies on the recipient's direct way: its domain, the best hosts, its transaction."""
        best = [host for host in self.hosts if host.preference == self.hosts[0].preference]
        # A sender resolves all hosts before it connects to one.
        names = {domain_of(recipient), *(host.name for host in self.hosts)}
        if any(host.state != State.UP for host in best) or any(fault.name in names for fault in self.dns_faults):
            return True
        together, alone = self.share(envelope), Envelope(envelope.sender, (recipient,), envelope.message)
        for fault in self.faults:
            if fault.kind == Kind.RECIPIENTS and len(together.recipients) <= fault.value:
                continue
            spares_others = fault.stage == Stage.RCPT and not ends_session(fault.reply)
            if any(fault.member(host, alone if spares_others else together) for host in best):
                return True
        return False

    def describe(self) -> list[str]:
        return [
            f"{', '.join(self.domains)}: {self.layout} MX, {self.delay} s a message, {' '.join(self.extensions)}",
            *(f"  MX {host.preference} {host.name} [{host.address}] {host.state}" for host in self.hosts),
            *(f"  {fault}" for fault in [*self.dns_faults, *self.faults]),
        ]


@dataclass(frozen=True)
class World:
    seed: int
    senders: list[str]
    sites: list[Site]
    mailings: list[Mailing]

    def mail_for(self, site: Site) -> list[Envelope]:
        shares = (site.share(envelope) for mailing in self.mailings for envelope in mailing.envelopes)
        return [share for share in shares if share.recipients]
