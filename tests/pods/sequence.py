"""Takes seeded random steps on one release under load, and checks the rules of upgrades and rollbacks after each."""

import json
import os
import random
import re
import time
from collections.abc import Iterable

import chart
import drift
import release
import rollback
import steps
from genuine import Kubernetes, Pod, component
from letters import Letters
from shell import run, say, until
from steps import Step, Values

# Seconds within which a changed log filter must apply. A later one fails the run at its end.
FILTER_DELAY = 60
# Seconds after which it fails at once. The kubelet takes up to 90.
FILTER_TIMEOUT = 120
PROBES = {
    "name": "postino",
    "startupProbe": {"periodSeconds": 1, "failureThreshold": 180},
    "readinessProbe": {"periodSeconds": 2, "failureThreshold": 5},
}
QUICK = {"template": {"spec": {"containers": [PROBES]}}}
# On top of the values in run.py.
VALUES: Values = {
    "cluster": {"shards": 4},
    "backup": {"enabled": False},
    "drainSeconds": 1,
    "preStopSeconds": 0,
    "telemetry": {"log": steps.QUIET},
    "store": {"replicas": 3, "quorumWaitSeconds": 0, "resources": release.SMALL},
    **{role: {"replicas": 1, "resources": release.SMALL} for role in chart.ROLES if role != "store"},
    "patches": [
        {"kind": "Deployment", "merge": {"spec": QUICK}},
        {"kind": "StatefulSet", "merge": {"spec": QUICK | {"minReadySeconds": 2}}},
    ],
}


def seeds() -> range:
    first = int(os.environ.get("POSTINO_SEED") or random.randrange(1_000_000))
    return range(first, first + int(os.environ.get("POSTINO_SEQUENCES") or 1))


class Sequence:
    """Starts from an installed release. `values` are those for the next upgrade."""

    def __init__(self, cluster: Kubernetes, load: Letters, seed: int) -> None:
        self.cluster, self.load, self.seed = cluster, load, seed
        self.values = self.values_of()
        # The tiers whose count is that of `kubectl scale`, until the next upgrade or rollback.
        self.by_hand: set[str] = set()
        # Whether the last change was a successful upgrade.
        self.is_upgraded = True
        # The values and objects of each successful revision.
        self.revisions = [(self.values, self.objects())]
        self.taken: list[Step] = []
        self.late_filters: list[str] = []

    def run(self) -> None:
        draws = random.Random(self.seed)
        try:
            for kind in steps.kinds(draws):
                counts = {tier: len(found) for tier, found in self.processes().items()}
                self.take(steps.draw(draws, kind, self.values, counts))
            if not self.is_upgraded:
                self.take(Step("upgrade"))
        except Exception as error:
            error.add_note("\n  ".join([f"POSTINO_SEED={self.seed} failed in the last of:", *map(str, self.taken)]))
            raise

    def take(self, step: Step) -> None:
        self.taken.append(step)
        began, values, before = time.monotonic(), self.values, self.processes()
        killed = getattr(self, step.action)(step)
        returned = time.monotonic()
        self.settle()
        after = self.processes()
        if killed:
            before[step.tier] = {one for one in before[step.tier] if killed.uid not in one}
        wrong = steps.wrong_restarts(before, after, steps.restarted(values, self.values))
        assert not wrong, "; ".join(wrong)
        assert len(after["store"]) >= len(before["store"]), "a store was removed"
        if values["telemetry"]["log"] != self.values["telemetry"]["log"]:
            self.await_filter(returned)
        say(f"seed {self.seed}, step {len(self.taken)}: {step}: {time.monotonic() - began:.0f} s")

    # ---- Steps --------------------------------------------------------------------------------

    def upgrade(self, step: Step) -> None:
        self.values = step.applied(self.values)
        self.apply("upgrade", self.values)
        self.by_hand, self.is_upgraded = set(), True
        self.revisions.append((self.values, self.objects()))

    def failing_upgrade(self, step: Step) -> None:
        (path,), before = step.changes, self.objects()
        try:
            self.apply("upgrade", step.applied(self.values))
        except RuntimeError as error:
            assert steps.FAILURES[path][1] in str(error), f"it failed for another reason: {error}"
        else:
            raise AssertionError("the upgrade did not fail")
        self.is_upgraded = False
        if path != steps.HALF_APPLIED:
            expect_none("the refused upgrade has changed objects", drift.differences(self.objects(), before))

    def rollback(self, _: Step) -> None:
        """To the previous revision, even a refused one. Skips one that the API server rejects: no hook can tell."""
        before, target = self.objects(), self.status()["version"] - 1
        while chart.at(values := self.values_of("--revision", str(target)), steps.HALF_APPLIED):
            target -= 1
        self.is_upgraded = False
        try:
            self.roll_back_to(target)
        except RuntimeError as error:
            expect_none(f"the rollback failed half-way: {error}", drift.differences(self.objects(), before))
            say(f"the rollback to revision {target} was refused: {str(error)[-400:]}")
            self.follow_advice(str(error))
            return
        earlier = [objects for known, objects in self.revisions if known == values]
        assert earlier, f"the rollback went to revision {target}, which was refused"
        # `settle` checks the counts.
        changed = (line for line in drift.differences(self.objects(), earlier[-1]) if ".spec.replicas:" not in line)
        expect_none(f"the objects are not those of revision {target}", changed)
        self.values = chart.merged(values, {"store": {"replicas": self.values["store"]["replicas"]}})
        self.by_hand = set()

    def roll_back_to(self, revision: int) -> None:
        command = ("rollback", self.cluster.release, str(revision))
        try:
            self.cluster.helm(*command)
        except RuntimeError as error:
            if os.environ["HELM"] != os.environ["HELM3"] or rollback.REPEAT not in str(error):
                raise
            self.cluster.helm(*command)

    def follow_advice(self, refusal: str) -> None:
        """If Helm leaves the release pending, the refusal must have printed the command that ends this."""
        if self.status()["info"]["status"].startswith("pending"):
            advice = re.search(r"kubectl [\w =,.-]*delete secret [\w =,.-]*pending-rollback", refusal)
            assert advice, f"the release is stuck, and the refusal prints no remedy: {refusal}"
            say(f"the release is pending; running the printed remedy: {advice[0]}")
            self.cluster.cluster.run(*advice[0].split())

    def kubectl_scale(self, step: Step) -> None:
        kind = "statefulset" if step.tier == "store" else "deployment"
        self.cluster.kubectl("scale", kind, f"{self.cluster.release}-postino-{step.tier}", f"--replicas={step.number}")
        self.is_upgraded = False
        if step.tier == "store":
            # The chart's README says to use the new number in the next upgrade.
            self.values = chart.merged(self.values, {"store": {"replicas": step.number}})
        else:
            self.by_hand.add(step.tier)

    def kill(self, step: Step) -> Pod:
        pod = sorted(one for one in self.cluster.pods.values() if one.component == step.tier)[step.number]
        self.cluster.kill(pod)
        return pod

    # ---- Checks -------------------------------------------------------------------------------

    def settle(self) -> None:
        """Waits until each tier has its count, all rollouts have ended, and mail is accepted."""
        wanted = {tier: steps.wanted(self.values, tier) for tier in chart.ROLES if tier not in self.by_hand}

        def counts() -> dict[str, int]:
            lists = (f"/apis/apps/v1/namespaces/{chart.NAMESPACE}/{kind}" for kind in ("deployments", "statefulsets"))
            found = (one for path in lists for one in self.cluster.cluster.read(f"{path}?labelSelector={self.own}"))
            return {component(one): one["spec"]["replicas"] for one in found}

        until(f"the tiers have {wanted} pods", lambda: wanted.items() <= counts().items(), 90, seen=counts)
        rollback.flows(self.cluster, self.load)

    def await_filter(self, since: float) -> None:
        is_verbose = self.values["telemetry"]["log"] == steps.VERBOSE
        waiting = [pod for pod in self.cluster.pods.values() if pod.component in chart.ROLES]
        while waiting:
            asked = time.monotonic() - since
            if self.logs_bad_request(waiting[0]) == is_verbose:
                waiting.pop(0)
            else:
                assert asked < FILTER_TIMEOUT, f"{waiting[0].name} has the old log filter after {asked:.0f} s"
                time.sleep(1)
        took = time.monotonic() - since
        say(f"all pods had the new log filter within {took:.0f} s")
        if took > FILTER_DELAY:
            self.late_filters.append(f"seed {self.seed}, step {len(self.taken)}: {took:.0f} s")

    def logs_bad_request(self, pod: Pod) -> bool:
        """Sends a TLS handshake to the plain HTTP port, from the pod's node."""

        def lines() -> int:
            return self.cluster.kubectl("logs", pod.name).count("invalid HTTP method")

        before, node = lines(), f"--net=/run/netns/{self.cluster.cluster.nodes[pod.node].netns}"
        run("nsenter", node, "curl", "--noproxy", "*", "--max-time", "5", f"https://{pod.address}:2080", check=False)
        # The line may reach the log later than the first reading.
        return lines() > before or lines() > before

    def compare_with_clean_install(self) -> None:
        """Replaces the release. Names and checksums depend on the namespace, so the clean install uses the same."""
        found, own = self.objects(), release.Release(self.cluster, self.cluster.release)
        own.erase()
        self.cluster.kubectl("create", "quota", "no-pods", "--hard=pods=0")
        try:
            until(f"{own.name} is gone", lambda: not self.objects() and not self.cluster.found(), seen=self.objects)
            self.apply("install", self.values, "--no-hooks")
            changed = drift.differences(found, self.objects())
            own.erase()
        finally:
            self.cluster.kubectl("delete", "quota", "no-pods")
        expect_none(f"POSTINO_SEED={self.seed} does not end like a clean install", changed)

    # ---- The release --------------------------------------------------------------------------

    @property
    def own(self) -> str:
        return f"app.kubernetes.io/instance={self.cluster.release}"

    def apply(self, command: str, values: Values, *options: str) -> None:
        with chart.written(values) as path:
            self.cluster.helm(command, self.cluster.release, self.cluster.chart, "--values", path, *options)

    def values_of(self, *options: str) -> Values:
        return json.loads(self.cluster.helm("get", "values", self.cluster.release, "-o", "json", *options))

    def status(self) -> Values:
        return json.loads(self.cluster.helm("status", self.cluster.release, "-o", "json"))

    def objects(self) -> dict[str, drift.Object]:
        return drift.comparable(self.cluster.cluster.get(drift.KINDS, "-n", chart.NAMESPACE, "-l", self.own))

    def processes(self) -> dict[str, set[str]]:
        """For each tier, a name for each pod that changes when the pod is replaced or its container restarts."""
        found: dict[str, set[str]] = {tier: set() for tier in chart.ROLES}
        for pod in self.cluster.found():
            if component(pod) in found and "deletionTimestamp" not in (meta := pod["metadata"]):
                restarts = sum(one["restartCount"] for one in pod["status"].get("containerStatuses", []))
                found[component(pod)].add(f"{meta['name']} ({meta['uid']}, {restarts} restarts)")
        return found


def expect_none(problem: str, differences: Iterable[str]) -> None:
    lines = list(differences)
    assert not lines, "\n  ".join([problem, *lines[:30]])
