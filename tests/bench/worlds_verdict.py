"""Compares what became of each recipient on the two sides."""

import math
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property

from worlds_model import HANDSHAKE, TRANSACTION, Envelope, Kind, Site, State
from worlds_sides import MAX_BACKOFF, Receipt
from worlds_smtp import Event

# The seconds that a world lasts. The sides retry at different moments, so a recipient counts as left waiting only if
# Postfix delivered it at least one retry interval, with jitter, before the end.
LENGTH = 80
IN_TIME = LENGTH - 1.25 * MAX_BACKOFF
# The seconds by which Postino's delay may exceed Postfix's.
MARGIN = 1
MISSES = ("bounced", "doubled", "waiting")


class History:
    """A recipient on one side. It includes refusals that came before the server could tell the message."""

    def __init__(self, envelope: Envelope, recipient: str, receipt: Receipt, events: list[Event]) -> None:
        self.receipt = receipt
        self.all_events = [
            event
            for event in events
            if event.envelope.sender in ("", envelope.sender)
            and event.envelope.message in ("", envelope.message)
            and (not event.envelope.recipients or recipient in event.envelope.recipients)
        ]
        self.copies = [event.time for event in self.all_events if not event.fault]
        end = max(self.copies, default=math.inf)
        self.events = [event for event in self.all_events if receipt.began <= event.time <= end]
        self.delay = max(0, min(self.copies, default=math.inf) - receipt.time)

    def describe(self) -> list[str]:
        lines = [f"{self.receipt.time:6.2f} s queued as {self.receipt.queue_id}", *map(str, self.events)]
        return lines if len(lines) < 12 else [*lines[:6], f"({len(lines) - 10} more)", *lines[-4:]]


@dataclass
class Case:
    site: Site
    envelope: Envelope
    recipient: str
    ours: History
    theirs: History
    is_queued: bool

    @cached_property
    def is_concerned(self) -> bool:
        return self.site.concerns(self.envelope, self.recipient)

    @cached_property
    def difference(self) -> str | None:
        """One of MISSES, a key of INTENDED, or "late" for a delay that counts against the percentile."""
        if len(self.ours.copies) > 1:
            return "doubled"
        if self.ours.copies or not self.theirs.copies:
            return "late" if not self.is_concerned and self.ours.delay > self.theirs.delay + MARGIN else None
        if self.is_queued:
            return "waiting" if self.theirs.copies[0] < IN_TIME else None
        return next((name for name, (applies, _) in INTENDED.items() if applies(self)), "bounced")

    def rejections(self) -> list[Event]:
        """The 5xx replies that oblige Postino to bounce the recipient."""
        return [
            event
            for event in self.ours.events
            if event.fault
            and event.fault.kind == Kind.REFUSAL
            and event.fault.stage in TRANSACTION
            and event.reply.startswith("5")
            and event.fault.member(event.host, self.envelope)
        ]


def rejected_by_best_host(case: Case) -> bool:
    best = min(host.preference for host in case.site.hosts if host.state == State.UP)
    return case.is_concerned and any(event.host.preference == best for event in case.rejections())


def rejected_by_backup(case: Case) -> bool:
    # Whether a limit is exceeded depends on the sender's conduct, not on chance.
    refusals = Counter(
        event.host
        for event in case.ours.all_events
        if event.fault and event.fault.kind == Kind.REFUSAL and event.fault.stage in HANDSHAKE + TRANSACTION
    )

    def follows_deferrals(rejection: Event) -> bool:
        # Messages to one address look alike at RCPT, so each rejection needs a deferral of its own.
        rejected = sum(it.host == rejection.host and it.fault == rejection.fault for it in case.ours.all_events)
        better = [host for host in case.site.hosts if host.preference < rejection.host.preference]
        return all(refusals[host] >= rejected or host.state != State.UP for host in better)

    return case.is_concerned and any(map(follows_deferrals, case.rejections()))


INTENDED: dict[str, tuple[Callable[[Case], bool], str]] = {
    "rejected": (
        rejected_by_best_host,
        "a best working MX answered 5xx, which is final; Postfix chose an equal MX, or came at another moment",
    ),
    "rejected by a backup": (
        rejected_by_backup,
        "each better MX failed, not for a limit, and a backup answered 5xx; Postfix bounces too if it meets both",
    ),
}


def percentile(delays: list[float], share: float = 0.99) -> float:
    """By nearest rank."""
    return sorted(delays)[math.ceil(share * len(delays)) - 1] if delays else 0


class Tally:
    def __init__(self, cases: list[Case]) -> None:
        self.cases = cases
        self.counts = Counter(case.difference for case in cases)
        self.unconcerned = [case for case in cases if not case.is_concerned]
        self.ours = percentile([case.ours.delay for case in self.unconcerned])
        self.theirs = percentile([case.theirs.delay for case in self.unconcerned])

    def missed(self) -> list[str]:
        missed = [f"{self.counts[name]} {name}" for name in MISSES if self.counts[name]]
        if self.ours > self.theirs + MARGIN:
            missed.append("the 99th percentile of the delay")
        if self.theirs == math.inf:
            missed.append("no reference: Postfix did not deliver 99% of the recipients that no fault concerns")
        elif percentile([case.theirs.delay for case in self.unconcerned], 0.9) > MARGIN:
            missed.append("no reference: Postfix delayed a tenth of the mail that no fault concerns; lower --jobs")
        return missed

    def __str__(self) -> str:
        ours = sum(bool(case.ours.copies) for case in self.cases)
        theirs = sum(bool(case.theirs.copies) for case in self.cases)
        misses = ", ".join(f"{self.counts[name]} {name}" for name in MISSES)
        return (
            f"of {len(self.cases)} recipients Postino delivers {ours}, Postfix {theirs}; {misses}, "
            f"{sum(self.counts[name] for name in INTENDED)} intended; no fault concerns {len(self.unconcerned)}: "
            f"{self.counts['late']} late, p99 {self.ours:.2f} s, Postfix {self.theirs:.2f} s"
        )
