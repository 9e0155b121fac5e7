"""Draws the steps of `chart.sh --pods --only sequences`, and knows which tiers each change may restart."""

import random
from dataclasses import dataclass, field
from typing import Any

import chart

Values = dict[str, Any]
STEPS = 12
# Each sequence has one step of each kind. The rest are drawn from EXTRA.
KINDS = ("log", "sampling", "setting", "scale", "kubectl", "grow", "autoscale", "fail", "rollback", "kill")
EXTRA = ("autoscale", "rollback", "rollback", "scale", "setting", "log")
# The kinds that always leave a revision to roll back from.
REVISING = {"log", "sampling", "setting", "scale", "autoscale"}
# With the second filter, every role logs a malformed request to its HTTP port.
QUIET, VERBOSE = "info,openraft=error", "info,openraft=error,postino_net::http=debug"
# For each value: what it alternates between, and the tiers that must restart. The chart's own table is not used.
SETTINGS = {
    "config.ingress.max_recipients": ((500, 600), {"ingress"}),
    "config.ingress.max_size": (("10 MiB", "20 MiB"), {"ingress", "access"}),
    "config.queue.max_backoff": (("10s", "8s"), {"queue"}),
    "config.access.imap.idle_keepalive": (("1m", "90s"), {"access"}),
    "config.recovery.size_limit": (("1 GiB", "2 GiB"), {"store"}),
    "routing.podAnnotations.team": (("red", "blue"), {"routing"}),
    "ingress.podDisruptionBudget.enabled": ((False, True), set()),
}
# Ingress is drawn most often, so that steps meet on one tier.
SCALED = ("ingress", "ingress", "ingress", "routing", "queue", "access")
AUTOSCALED = ("ingress", "ingress", "ingress", "queue")
# Only the API server rejects this, after Helm has applied other objects.
HALF_APPLIED = "queue.podLabels.team"
# For each value that fails an upgrade: the value, and words of the error. The schema and a hook refuse the first two.
FAILURES = {
    "telemetry.logFormat": ("xml", "logFormat"),
    "config.queue.min_backoff": ("soon", "-check-settings"),
    HALF_APPLIED: ("not a label", "not a label"),
}


@dataclass(frozen=True)
class Step:
    """`action` names a method of sequence.Sequence. `changes` has values by their dotted paths."""

    action: str
    changes: Values = field(default_factory=dict)
    tier: str = ""
    # The count for `kubectl scale`, or which pod to kill.
    number: int = 0

    def __str__(self) -> str:
        words = [f"{self.tier} {self.number}"] if self.tier else [f"{k}={v}" for k, v in self.changes.items()]
        return " ".join([self.action.replace("_", " "), *words])

    def applied(self, values: Values) -> Values:
        for path, value in self.changes.items():
            values = chart.merged(values, chart.nested(path, value))
        return values


def kinds(draws: random.Random) -> list[str]:
    drawn = [*KINDS, *draws.choices(EXTRA, k=STEPS - len(KINDS))]
    while True:
        draws.shuffle(drawn)
        if REVISING & set(drawn[: drawn.index("rollback")]):
            return drawn


def draw(draws: random.Random, kind: str, values: Values, counts: dict[str, int]) -> Step:
    """A step that changes a release with these values, and these numbers of pods."""

    def other(path: str, choices: tuple[Any, ...]) -> Step:
        return Step("upgrade", {path: draws.choice([one for one in choices if one != chart.at(values, path)])})

    def count(tier: str) -> int:
        taken = (counts[tier], wanted(values, tier))
        return draws.choice([one for one in (1, 2, 3) if one not in taken])

    def autoscaled(tier: str) -> Step:
        # Equal bounds make the autoscaler write a count that does not depend on the load.
        bounds = dict.fromkeys((f"{tier}.autoscaling.minReplicas", f"{tier}.autoscaling.maxReplicas"), count(tier))
        return Step("upgrade", {f"{tier}.autoscaling.enabled": True, **bounds})

    match kind:
        case "log":
            return other("telemetry.log", (QUIET, VERBOSE))
        case "sampling":
            return other(draws.choice(("telemetry.sampling", "telemetry.readSampling")), (0.5, 0.25))
        case "setting":
            path = draws.choice(list(SETTINGS))
            return other(path, SETTINGS[path][0])
        case "scale":
            tier = draws.choice(SCALED)
            return autoscaled(tier) if autoscales(values, tier) else Step("upgrade", {f"{tier}.replicas": count(tier)})
        case "kubectl":
            tier = draws.choice([one for one in SCALED if not autoscales(values, one)])
            return Step("kubectl_scale", tier=tier, number=count(tier))
        case "grow":
            stores = counts["store"] + 1
            by_helm = Step("upgrade", {"store.replicas": stores})
            return draws.choice((by_helm, Step("kubectl_scale", tier="store", number=stores)))
        case "autoscale":
            tier = draws.choice(AUTOSCALED)
            off = Step("upgrade", {f"{tier}.autoscaling.enabled": False})
            return off if autoscales(values, tier) else autoscaled(tier)
        case "fail":
            path = draws.choice(list(FAILURES))
            return Step("failing_upgrade", {path: FAILURES[path][0]})
        case "rollback":
            return Step("rollback")
        case "kill":
            tier = draws.choice(chart.ROLES)
            return Step("kill", tier=tier, number=draws.randrange(counts[tier]))
    raise ValueError(kind)


def autoscales(values: Values, tier: str) -> bool:
    return bool(chart.at(values, f"{tier}.autoscaling.enabled"))


def wanted(values: Values, tier: str) -> int:
    """The number of pods that these values lead to."""
    return values[tier]["autoscaling"]["minReplicas"] if autoscales(values, tier) else values[tier]["replicas"]


def restarted(before: Values, after: Values) -> set[str]:
    """The tiers that need new pods for this change of values."""
    changed = (tiers for path, (_, tiers) in SETTINGS.items() if chart.at(before, path) != chart.at(after, path))
    return set().union(*changed)


def wrong_restarts(before: dict[str, set[str]], after: dict[str, set[str]], needed: set[str]) -> list[str]:
    """Compares each tier's processes. A tier that is not `needed` keeps all, except those that scaling removes."""
    wrong = []
    for tier, old in before.items():
        kept = old & after[tier]
        if tier in needed and kept:
            wrong.append(f"{tier} must restart, but still has {sorted(kept)}")
        elif tier not in needed and len(kept) < min(len(old), len(after[tier])):
            wrong.append(f"{tier} must not restart, but has lost {sorted(old - kept)}")
    return wrong
