"""Upgrades that go wrong, and rollbacks. Each part runs under load."""

import contextlib
import json
import tempfile
import time
from collections.abc import Iterator

import chart
from genuine import Kubernetes
from letters import Letters
from shell import run, say, until

# The highest feature level of the latest release.
RELEASED_LEVEL = 13
# Only stores read this setting.
MISTYPED = "config.recovery.size_limit=20 gigs"
# After this error of Helm 3, a rollback must be repeated: see "Failed rollbacks" in deploy/reference/helm.md.
REPEAT = "no ConfigMap with the name"


def upgrade(cluster: Kubernetes, values: str, *options: str) -> None:
    cluster.helm("upgrade", cluster.release, chart.CHART, "--reuse-values", "--set", values, *options)


def flows(cluster: Kubernetes, load: Letters) -> None:
    """Waits until all rollouts have ended, and mail is accepted."""
    cluster.settled()
    until("old pods are gone", lambda: not any("deletionTimestamp" in one["metadata"] for one in cluster.found()))
    cluster.ready(*(pod for pod in cluster.pods.values() if pod.component in chart.ROLES))
    now = time.monotonic()
    until("messages are accepted", lambda: load.since(now) > 20)


def roles(cluster: Kubernetes) -> dict[str, str]:
    """The role of each running pod, by its uid."""
    return {pod.uid: pod.component for pod in cluster.pods.values() if pod.component in chart.ROLES}


def live_settings(cluster: Kubernetes) -> dict[str, dict[str, str]]:
    found = json.loads(cluster.kubectl("get", "configmaps", "-o", "json"))["items"]
    live = [one for one in found if "helm.sh/hook" not in one["metadata"].get("annotations", {})]
    return {one["metadata"]["name"]: one.get("data", {}) for one in live}


def mistype(cluster: Kubernetes, load: Letters) -> None:
    """A wrong setting changes nothing, and every pod can still restart. A right one replaces only its readers."""
    before = roles(cluster), live_settings(cluster)
    for values, setting in (("config.ingress.max_size=100 MiB", "ingress.max_size"), (MISTYPED, "size_limit")):
        try:
            upgrade(cluster, values)
        except RuntimeError as error:
            # The error begins with the command, which names the setting too.
            output = str(error).replace(values, "")
            assert setting in output and "-check-settings" in output, f"refused for another reason: {error}"
        else:
            raise AssertionError(f"{values} was accepted")
        assert (roles(cluster), live_settings(cluster)) == before, f"{values} changed a pod or its settings"

    tiers = [[pod.name for pod in cluster.pods.values() if pod.component == role] for role in chart.ROLES]
    while names := [tier.pop() for tier in tiers if tier]:
        cluster.kubectl("delete", "pod", *names)
        flows(cluster, load)
    restarted = roles(cluster)
    assert sorted(restarted.values()) == sorted(before[0].values()), f"a pod did not come back: {restarted}"

    upgrade(cluster, "config.recovery.size_limit=20Gi")
    flows(cluster, load)
    kept = restarted.keys() & roles(cluster).keys()
    assert kept == {uid for uid, role in restarted.items() if role != "store"}, "20Gi must replace exactly the stores"
    say(f"two wrong upgrades were refused, {len(restarted)} deleted pods came back, and 20Gi replaced the stores")


def crashing_stores(cluster: Kubernetes) -> set[int]:
    """The stores whose process has refused its settings."""
    logs = {
        number: cluster.kubectl("logs", "--tail=20", pod["metadata"]["name"], check=False)
        for number, pod in cluster.stores().items()
    }
    return {number for number, log in logs.items() if "size_limit" in log}


def break_stores(cluster: Kubernetes, deleted: set[int]) -> None:
    """A forced upgrade breaks the last store. The `deleted` ones come back broken too."""
    upgrade(cluster, MISTYPED, "--no-hooks")
    until("the last store crashes", lambda: crashing_stores(cluster) == {2})
    # Without --now, the preStop hook would keep the quorum.
    cluster.kubectl("delete", "pod", "--now", *(f"{cluster.release}-postino-store-{number}" for number in deleted))
    until("the deleted stores crash", lambda: crashing_stores(cluster) == {2, *deleted})


def roll_back(cluster: Kubernetes, load: Letters) -> None:
    """A plain `helm rollback` repairs a cluster with two stores down, and one with all stores down."""
    for deleted in ({1}, {0, 1}):
        break_stores(cluster, deleted)
        before = time.monotonic()
        cluster.helm("rollback", cluster.release)
        returned = time.monotonic() - before
        flows(cluster, load)
        say(
            f"{len(deleted) + 1} stores down: helm rollback took {returned:.0f} s, "
            f"no mail for {load.longest_silence(before):.0f} s, "
            f"all pods ready after {time.monotonic() - before:.0f} s"
        )


@contextlib.contextmanager
def released_chart() -> Iterator[str]:
    """The directory of the latest release's chart."""
    with open(f"{chart.TOP}/tests/releases/latest") as file:
        _, commit = file.read().split()
    with tempfile.TemporaryDirectory() as scratch:
        run("git", "-C", chart.TOP, "archive", "--output", f"{scratch}/chart.tar", commit, "charts/postino")
        run("tar", "-xf", f"{scratch}/chart.tar", "-C", scratch)
        yield f"{scratch}/charts/postino"


def store_versions(cluster: Kubernetes) -> set[str]:
    """Also checks that the level has not risen."""
    status = json.loads(cluster.exec("store-0", "postino", "cluster", "status", "--json"))
    assert {shard["level"] for shard in status["shards"]} == {RELEASED_LEVEL}, status["shards"]
    return {node["version"] for node in status["nodes"]}


def hold_and_return(cluster: Kubernetes, load: Letters, tag: str) -> None:
    """Upgrades a cluster of the latest release to the image `tag`, with a changed setting, and rolls it back."""
    released, last = store_versions(cluster), cluster.pods[f"{cluster.release}-postino-store-0"]
    upgrade(cluster, f"image.tag={tag},cluster.holdLevel={RELEASED_LEVEL},config.store.bodies.rewrite_rate=16 MiB")
    # A deleted pod would come back with the new image. A killed one keeps the old.
    cluster.kill(last)
    until("the old store runs again", lambda: cluster.metrics_of(last))
    assert cluster.stores()[0]["metadata"]["uid"] == last.uid, "the old store did not restart before it was replaced"
    flows(cluster, load)
    assert not store_versions(cluster) & released, "a store was not upgraded"
    before = time.monotonic()
    cluster.helm("rollback", cluster.release)
    flows(cluster, load)
    assert store_versions(cluster) == released, "a store was not rolled back"
    say(f"upgraded from {min(released)} with the level held, and rolled back in {time.monotonic() - before:.0f} s")
