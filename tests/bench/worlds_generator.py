"""Draws a world from a seed. Names and addresses contain the seed, so worlds can run side by side."""

import itertools
import random
from collections import Counter

import worlds_replies as replies
from worlds_model import (
    TRANSACTION,
    DnsFault,
    Envelope,
    Fault,
    Host,
    Kind,
    Mailing,
    Period,
    Scope,
    Site,
    Stage,
    State,
    World,
)

SEEDS = range(250 * 256)
SITES, SENDERS = 7, 4
# By this time all mail is submitted, and all passing faults have ended.
SENDING = 20
# The preferences of the hosts.
LAYOUTS = {
    "single": [10],
    "equal": [10, 10],
    "backup": [10, 20],
    "stale backup": [10, 20],
    "tiered": [10, 10, 20, 30, 40],
    "numeric": [10],
    "implicit": [0],
    "CNAME": [10],
}
NARROW = (Scope.RECIPIENT, Scope.MESSAGE, Scope.SENDER, Scope.DOMAIN)
# The stages at which a server knows the scope's member. Repeats are weights.
STAGES = {
    Scope.RECIPIENT: [Stage.RCPT, Stage.RCPT, *TRANSACTION[1:]],
    Scope.MESSAGE: [Stage.DOT],
    Scope.SENDER: [Stage.MAIL, *TRANSACTION],
    Scope.DOMAIN: [Stage.RCPT, *TRANSACTION[1:]],
    Scope.HOST: [Stage.GREETING, *Stage],
    Scope.EVERYONE: [Stage.GREETING, *Stage],
}


class Generator:
    def __init__(self, seed: int) -> None:
        self.seed, self.random = seed, random.Random(seed)
        self.senders = [f"w{seed}s{n}@peer.test" for n in range(SENDERS)]
        self.serial = itertools.count()

    def world(self) -> World:
        sites = [self.site(n) for n in range(SITES)]
        world = World(self.seed, self.senders, sites, self.mailings(sites))
        for site in sites:
            # Narrow faults leave neighbours whose delay can be compared.
            scopes = self.random.choice([NARROW, tuple(Scope)])
            drawn = (self.fault(site, world.mail_for(site)) for _ in itertools.count())
            count = self.random.choice([0, 1, 1, 1, 2, 3])
            site.faults += itertools.islice((fault for fault in drawn if fault.scope in scopes), count)
            if self.random.random() < 0.2:
                site.dns_faults.append(self.dns_fault(site))
        return world

    def site(self, number: int) -> Site:
        draw, zone = self.random, f"w{self.seed}.test"
        (layout,) = draw.choices(list(LAYOUTS), [4, 3, 3, 2, 2, 1, 1, 1])
        domains = [f"d{number}{letter}.{zone}" for letter in "abc"[: 1 if layout == "implicit" else draw.randint(1, 3)]]
        hosts = []
        for n, preference in enumerate(LAYOUTS[layout]):
            address = f"127.{1 + self.seed // 256}.{self.seed % 256}.{10 * number + n + 1}"
            name = {"numeric": address, "implicit": domains[0]}.get(layout, f"mx{n}.site{number}.{zone}")
            is_dead = draw.random() < (0.2 if len(LAYOUTS[layout]) > 1 else 0.04)
            hosts.append(Host(name, address, preference, draw.choice(list(State)[1:]) if is_dead else State.UP))
        odds = {"8BITMIME": 1, "PIPELINING": 0.75, "ENHANCEDSTATUSCODES": 0.75, "STARTTLS": 0.3}
        extensions = [name for name, chance in odds.items() if draw.random() < chance]
        site = Site(layout, domains, hosts, extensions, draw.choice([0, 0.02, 0.1, 0.3]))
        if layout == "stale backup":
            reply = draw.choice(replies.RELAY_DENIED)
            site.faults.append(Fault(Kind.REFUSAL, Stage.RCPT, reply, Scope.HOST, (hosts[1].name,)))
        return site

    def address(self, *sites: Site) -> str:
        return f"r{next(self.serial)}@{self.random.choice(self.random.choice(sites).domains)}"

    def mailing(self, sender: str, interval: float, messages: list[list[str]], *, is_bulk: bool = False) -> Mailing:
        envelopes = [Envelope(sender, tuple(recipients), f"m{next(self.serial)}") for recipients in messages]
        start = self.random.uniform(0, min(SENDING / 2, SENDING - interval * len(messages)))
        return Mailing(start, interval, envelopes, is_bulk)

    def mailings(self, sites: list[Site]) -> list[Mailing]:
        draw, mailings = self.random, []
        for sender in self.senders:
            messages = [[self.address(site)] for site in sites * 2]
            for spread in (1, 3):
                some = draw.sample(sites, spread)
                messages.append([self.address(*some) for _ in range(draw.randint(2, 8))])
            draw.shuffle(messages)
            mailings.append(self.mailing(sender, 1.1, messages))
        # Bursts: three to one address each, and one to different addresses.
        for n, site in enumerate(draw.sample(sites, 4)):
            count = draw.randint(8, 20)
            messages = [[self.address(site)]] * count if n else [[self.address(site)] for _ in range(count)]
            mailings.append(self.mailing(draw.choice(self.senders), draw.choice([0.02, 0.02, 0.2, 0.8]), messages))
        some = draw.sample(sites, draw.randint(1, 3))
        newsletter = [[self.address(*some)] for _ in range(draw.randint(30, 60))]
        return [*mailings, self.mailing(draw.choice(self.senders), 0.04, newsletter, is_bulk=True)]

    def period(self, lasting: float) -> Period:
        if self.random.random() < lasting:
            return Period()
        start = self.random.choice([0, self.random.randint(1, SENDING // 2)])
        return Period(start, start + self.random.randint(2, SENDING // 2))

    def members(self, scope: Scope, site: Site, mail: list[Envelope]) -> tuple[str, ...]:
        """The busiest member, any one, or a fifth of them."""
        names = {
            Scope.RECIPIENT: [recipient for envelope in mail for recipient in envelope.recipients],
            Scope.MESSAGE: [envelope.message for envelope in mail],
            Scope.SENDER: [envelope.sender for envelope in mail],
            Scope.DOMAIN: site.domains,
            Scope.HOST: [host.name for host in site.hosts],
            Scope.EVERYONE: ["all"],
        }[scope]
        ranked = [name for name, _ in Counter(names).most_common()]
        several = self.random.sample(ranked, min(len(ranked), max(2, len(ranked) // 5)))
        return tuple(self.random.choice([ranked[:1], [self.random.choice(names)], several]))

    def fault(self, site: Site, mail: list[Envelope]) -> Fault:
        """Limits are wide enough for all of the site's mail to pass before the world ends."""
        draw = self.random
        (kind,) = draw.choices(list(Kind), [14, 3, 5, 3, 3, 1, 1])
        if kind == Kind.REFUSAL:
            (scope,) = draw.choices(list(Scope), [6, 2, 3, 1, 5, 4])
            stage = draw.choice([it for it in STAGES[scope] if it != Stage.STARTTLS or it.name in site.extensions])
            wordings = [replies.REFUSALS[scope], replies.TEMPORARY, replies.NO_REPLY, replies.PERMANENT]
            choices = draw.choices(wordings, [4, 2, 3, 1])[0]
            if stage == Stage.IDLE:
                choices = [*replies.NO_REPLY, "421 4.4.2 Error: timeout exceeded"]
            period = self.period(0.2 if scope == Scope.EVERYONE else 0.6)
            return Fault(kind, stage, draw.choice(choices), scope, self.members(scope, site, mail), period=period)
        generic = replies.TEMPORARY if draw.random() < 0.25 else None
        if kind == Kind.RATE:
            scope = draw.choice(list(replies.RATES))
            stage = draw.choice([it for it in STAGES[scope] if it in (Stage.GREETING, *TRANSACTION)])
            reply, rate = draw.choice(generic or replies.RATES[scope]), draw.randint(1, 3) + len(mail) // 20
            return Fault(kind, stage, reply, scope, self.members(scope, site, mail), rate)
        stages, least, most = {
            Kind.GREYLISTING: (STAGES[Scope.RECIPIENT], 1, 8),
            Kind.CONNECTIONS: ([Stage.GREETING, Stage.GREETING, Stage.EHLO, *TRANSACTION], 1, 4),
            Kind.SESSION: ([Stage.MAIL, *TRANSACTION], 1, 10),
            Kind.RECIPIENTS: ([Stage.RCPT], 2, 4),
            Kind.ERRORS: ([Stage.MAIL, Stage.RCPT], 2, 5),
        }[kind]
        reply = draw.choice(generic or replies.LIMITS[kind])
        return Fault(kind, draw.choice(stages), reply, value=draw.randint(least, most))

    def dns_fault(self, site: Site) -> DnsFault:
        draw = self.random
        if draw.random() < 0.5:
            name, types = draw.choice(site.domains), draw.choice(["MX A AAAA TXT", "MX", "TXT"])
        else:
            name, types = draw.choice(site.hosts).name, draw.choice(["A AAAA TLSA", "A", "AAAA", "TLSA"])
        effect = draw.choice(["SERVFAIL", "SERVFAIL", "REFUSED", "NXDOMAIN", "silence", "silence", "slow", "truncated"])
        # After a passing NXDOMAIN, only the moment of the lookup would decide which messages bounce.
        return DnsFault(name, tuple(types.split()), effect, self.period(1 if effect == "NXDOMAIN" else 0.5))
