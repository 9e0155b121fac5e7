"""Upgrades and rollbacks beside autoscalers and `kubectl scale`, with Helm 3 and 4 and a real API server.

usage: transitions.py [ROW…]      or tests/chart.sh --pods --only transitions
"""

import contextlib
import itertools
import json
import os
import re
import shutil
import subprocess
import sys
import urllib.error
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import chart
import rollback
from control import ControlPlane, Object, control_plane
from shell import run, say

ON = "ingress.autoscaling.enabled=true"
OFF = "ingress.autoscaling.enabled=false"
OTHER = "drainSeconds=21"
# Steps, each with the number of pods after it. The tier is ingress, which starts with 3 unless it autoscales.
# "up": helm upgrade --install with these values on top of the last ones; "old": the same with the released chart.
# "back": helm rollback. "auto", "kubectl": that client sets the count.
ROWS = {
    "tutorial": [("up", ON, 1), ("auto", 2), ("up", OTHER, 2), ("auto", 4), ("up", "", 4), ("auto", 6), ("back", 6),
                 ("kubectl", 5), ("back", 5), ("kubectl", 7), ("up", "", 7)],
    "before_the_autoscaler_acts": [("up", ON, 1), ("up", OTHER, 1), ("auto", 4), ("back", 4), ("up", "", 4)],
    "on": [("up", "", 3), ("up", ON, 3), ("up", OTHER, 3), ("auto", 6), ("back", 6), ("up", "", 6)],
    "on_and_back": [("up", "", 3), ("up", ON, 3), ("back", 3), ("up", ON, 3), ("auto", 6), ("back", 3), ("back", 3)],
    "off": [("up", ON, 1), ("auto", 6), ("up", OFF, 3), ("back", 3), ("auto", 5), ("up", OFF, 3),
            ("up", "ingress.replicas=4", 4)],
    "by_hand": [("up", "", 3), ("kubectl", 5), ("up", OTHER, 3), ("kubectl", 0), ("back", 3), ("kubectl", 5),
                ("up", ON, 5)],
    "undone": [("up", "", 3), ("up", OTHER, 3), ("back", 3), ("back", 3), ("up", "", 3)],
    "keda": [("up", "keda.enabled=true", 3), ("up", ON, 3), ("auto", 6), ("up", "keda.enabled=false", 6), ("auto", 4),
             ("back", 4), ("up", OFF, 3)],
    "stores": [("up", "", 3), ("kubectl", 6), ("up", "store.replicas=6", 6), ("kubectl", 4),
               ("up", "store.replicas=4", 4),
               ("up", "store.replicas=5", 5), ("kubectl", 6), ("back", 4)],
    "released": [("old", "", 3), ("old", ON, 3), ("up", "", 3), ("back", 3), ("up", "", 3), ("auto", 6),
                 ("up", OTHER, 6),
                 ("auto", 4), ("back", 4)],
    # The released chart has stored a count, and has no hook that could restore the autoscaler's.
    "released_count": [("old", ON, 1), ("old", OTHER, 1), ("auto", 4), ("up", "", 4), ("auto", 6), ("back", 1)],
    "released_by_hand": [("old", "", 3), ("up", "", 3), ("kubectl", 5), ("back", 3), ("up", "", 3)],
    "without_the_hook": [("up", "workloadsHook=false", 3), ("up", ON, 3), ("auto", 6), ("up", OTHER, 6),
                         ("up", "", 6), ("back", 6)],
}  # fmt: skip
KEDA = {
    "metadata": {"name": "scaledobjects.keda.sh"},
    "spec": {
        "group": "keda.sh",
        "scope": "Namespaced",
        "names": {"plural": "scaledobjects", "kind": "ScaledObject"},
        "versions": [{"name": "v1alpha1", "served": True, "storage": True, "schema": {
            "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}],
    },
}  # fmt: skip


class Release:
    def __init__(self, plane: ControlPlane, program: str, namespace: str, workload: str) -> None:
        self.plane, self.program, self.namespace = plane, program, namespace
        self.apps = f"/apis/apps/v1/namespaces/{namespace}"
        self.path = f"{self.apps}/{workload}"
        self.values = ["hostname=mail.example.org,tls.selfSigned=true,grpc.insecure=true,ingress.replicas=3"]
        plane.namespace(namespace)

    def helm(self, *arguments: str) -> str:
        return str(run(self.program, *arguments, "-n", self.namespace, env=self.plane.environment))

    def up(self, values: str = "", directory: str = chart.CHART) -> None:
        self.values += [values] if values else []
        self.stores_are_ready()
        flags = [f"--set={one}" for one in self.values]
        self.helm("upgrade", "--install", chart.RELEASE, directory, *flags)

    def old(self, values: str) -> None:
        self.up(values, f"{self.plane.scratch}/released")

    def back(self) -> None:
        previous = str(json.loads(self.helm("history", chart.RELEASE, "-o", "json"))[-2]["revision"])
        before = self.specs()
        try:
            self.helm("rollback", chart.RELEASE, previous)
        except RuntimeError as error:
            if rollback.REPEAT not in str(error):
                raise
            assert self.specs() == before, "a failed rollback has changed a workload"
            self.helm("rollback", chart.RELEASE, previous)

    def auto(self, count: int, manager: str = "kube-controller-manager") -> None:
        self.plane.call("PATCH", f"{self.path}/scale?fieldManager={manager}", {"spec": {"replicas": count}})

    def kubectl(self, count: int) -> None:
        self.auto(count, "kubectl")

    def stores_are_ready(self) -> None:
        for one in self.plane.call("GET", f"{self.apps}/statefulsets")["items"]:
            status = dict.fromkeys(("replicas", "readyReplicas"), one["spec"]["replicas"])
            self.plane.call("PATCH", f"{self.apps}/statefulsets/{one['metadata']['name']}/status", {"status": status})

    def workload(self) -> Object:
        return dict(self.plane.call("GET", self.path))

    def specs(self) -> list[Object]:
        kinds = ("deployments", "statefulsets")
        return [one["spec"] for kind in kinds for one in self.plane.call("GET", f"{self.apps}/{kind}")["items"]]

    def leaves_no_rights(self) -> None:
        path = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{self.namespace}/rolebindings"
        assert not self.plane.call("GET", path)["items"], "the hook's RoleBinding is left"

    def refused(self, command: Callable[[], None]) -> None:
        before = self.specs()
        try:
            command()
        except RuntimeError:
            assert self.specs() == before, "a refused command has changed a workload"
            return
        raise AssertionError("the command was not refused")

    def follow(self, advice: str) -> None:
        """Runs the commands in a hook's output."""
        for program, arguments in re.findall(r"(?m)^  (kubectl|helm) (.*)$", advice):
            run(self.program if program == "helm" else program, *arguments.split(), env=self.plane.environment)


def follow_row(release: Release, row: str) -> None:
    for number, (step, *arguments, count) in enumerate(ROWS[row], 1):
        getattr(release, step)(*([count] if step in ("auto", "kubectl") else arguments))
        found = release.workload()
        assert found["spec"]["replicas"] == count, f"step {number}: {found['spec']['replicas']} pods, not {count}"
        assert "postino/replicas-before-rollback" not in found["metadata"]["annotations"], f"step {number}"
        release.leaves_no_rights()


def refusals(release: Release) -> None:
    """After a refused rollback, the command that the hook prints lets the next upgrade through."""
    release.up()
    release.up(OTHER)
    release.plane.failing[release.namespace] = "-guard-rollback"
    release.refused(release.back)
    guard = release.plane.call("GET", f"/api/v1/namespaces/{release.namespace}/pods/mail-postino-guard-rollback")
    variables = {one["name"]: one.get("value") for one in guard["spec"]["containers"][0]["env"]}
    release.follow(variables["REFUSED_ROLLBACK"])
    release.up("drainSeconds=22")


def no_rights(release: Release) -> None:
    """The hook cannot use the API server. Helm 4 needs it, and is refused with a remedy that works."""
    release.up()
    release.up(OTHER)
    release.kubectl(5)
    release.plane.arguments[release.namespace] = ["--disown=deployments/another", "--retry-for=0"]
    if release.program != os.environ["HELM3"]:
        release.refused(release.back)
        release.leaves_no_rights()
        release.follow(release.plane.printed[release.namespace])
    else:
        release.back()
    assert release.workload()["spec"]["replicas"] == 3


def unknown_server(release: Release) -> None:
    """The hook sends its token only to a server whose certificate it trusts."""
    release.up(ON)
    release.up()
    release.plane.authorities[release.namespace] = "/etc/ssl/certs/ca-certificates.crt"
    release.plane.variables[release.namespace] = {"RETRY_FOR": "0"}
    with contextlib.suppress(RuntimeError):
        release.back()
    assert "TLS handshake" in release.plane.printed[release.namespace]


def networks(release: Release) -> None:
    """The API server takes the exceptions."""
    release.up("networkPolicy.smtp.cidrs={0.0.0.0/0,10.0.8.0/24,::/0,fd00:1::/32}")
    release.up("networkPolicy.smtp.except={10.0.0.0/8,10.0.8.128/25,fd00::/8,fd00:1:2::/48}")


CHECKS = {check.__name__: check for check in (refusals, no_rights, unknown_server, networks)}


def passes(plane: ControlPlane, row: str, helm: str) -> bool:
    workload = "statefulsets/mail-postino-store" if row == "stores" else "deployments/mail-postino-ingress"
    release = Release(plane, os.environ[helm], f"{helm}-{row}".lower().replace("_", "-"), workload)
    try:
        follow_row(release, row) if row in ROWS else CHECKS[row](release)
    except (AssertionError, RuntimeError, subprocess.TimeoutExpired, urllib.error.HTTPError) as error:
        say(f"!!!! FAILED: {row} with ${helm}: {error} {plane.printed.get(release.namespace, '')}")
        return False
    say(f"ok: {row} with ${helm}")
    return True


def transitions(_cluster: object = None, only: list[str] | None = None) -> None:
    with rollback.released_chart() as released, control_plane() as plane, ThreadPoolExecutor(3) as pool:
        shutil.copytree(released, f"{plane.scratch}/released")
        plane.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", KEDA)
        cases = itertools.product(only or [*ROWS, *CHECKS], ("HELM", "HELM3"))
        results = {case: pool.submit(passes, plane, *case) for case in cases}
        failed = [case for case, result in results.items() if not result.result()]
    assert not failed, failed


if __name__ == "__main__":
    transitions(only=sys.argv[1:])
