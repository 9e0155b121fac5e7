"""A small release beside the others, for the parts that install and break one of their own."""

import contextlib
import json
import smtplib
from collections.abc import Iterator
from typing import Any

import chart
from genuine import Kubernetes
from shell import until

Values = dict[str, Any]
USER = "you@example.org"
SMALL = {"requests": {"cpu": "10m", "memory": "64Mi"}}
VALUES: Values = {
    "hostname": "mail.example.org",
    "tls": {"selfSigned": True},
    "grpc": {"tls": {"existingSecrets": "mail-grpc"}},
    "image": {"repository": "localhost/postino", "tag": "pods"},
    "cluster": {"shards": 4},
    "drainSeconds": 1,
    "preStopSeconds": 0,
    "store": {"quorumWaitSeconds": 0, "resources": SMALL, "persistence": {"size": "100Gi"}},
    **{role: {"replicas": 1, "resources": SMALL} for role in chart.ROLES if role != "store"},
    "provision": {"domains": ["example.org"], "accounts": [{"address": USER}]},
    # No name server answers for the sender's domain.
    "config": {"ingress": {"authentication": {"exempt": ["0.0.0.0/0"]}}},
}


class Release:
    def __init__(self, cluster: Kubernetes, name: str) -> None:
        self.cluster, self.name, self.full = cluster.beside(name), name, f"{name}-postino"
        self.own = f"app.kubernetes.io/instance={name}"

    def upgrade(self, values: Values, *options: str) -> str:
        """`helm upgrade --install` with these values on top of VALUES. Gives the notes."""
        with chart.written(chart.merged(VALUES, values)) as path:
            return str(self.cluster.helm("upgrade", "--install", self.name, chart.CHART, "--values", path, *options))

    def deploy(self, values: Values) -> None:
        self.upgrade(values, "--wait", "--wait-for-jobs", "--timeout", "10m")

    def fail(self, values: Values, reason: str, *options: str) -> None:
        try:
            self.upgrade(values, *options)
        except RuntimeError as error:
            assert any(one in str(error) for one in reason.split("|")), f"it failed for another reason: {error}"
        else:
            raise AssertionError(f"{values} did not fail")

    def objects(self, kind: str, component: str) -> list[Values]:
        labels = f"{self.own},app.kubernetes.io/component={component}"
        return list(self.cluster.cluster.get(kind, "-n", chart.NAMESPACE, "-l", labels))

    def postino(self, *arguments: str, store: int = 0) -> Any:
        return json.loads(
            self.cluster.kubectl("exec", f"{self.full}-store-{store}", "--", "postino", *arguments, "--json")
        )

    def password(self) -> str:
        template = '{{index .data "you_example.org" | base64decode}}'
        return str(self.cluster.kubectl("get", "secret", f"{self.full}-passwords", "-o", f"go-template={template}"))

    def send(self, subject: str) -> None:
        def accepted() -> bool:
            try:
                with smtplib.SMTP(self.cluster.service("-smtp"), 25, "sender.example", timeout=60) as smtp:
                    smtp.sendmail("them@sender.example", [USER], f"Subject: {subject}\r\n\r\nHello\r\n")
            except (smtplib.SMTPException, OSError):
                return False
            return True

        until(f"{subject} is accepted", accepted)

    def delete_volumes(self) -> None:
        self.cluster.kubectl("delete", "statefulset,pvc", "-l", f"{self.own},app.kubernetes.io/component=store")

    def remove(self) -> None:
        """Leaves what `helm uninstall` leaves, except the store volumes."""
        self.cluster.helm("uninstall", self.name, "--ignore-not-found")
        self.cluster.kubectl("delete", "pod", "--now", "-l", self.own)
        self.delete_volumes()

    def erase(self) -> None:
        self.remove()
        self.cluster.kubectl("delete", "job,pod,pvc,secret,configmap", "-l", self.own)


@contextlib.contextmanager
def beside(cluster: Kubernetes, name: str) -> Iterator[Release]:
    """After a failure the release stays, for the report."""
    release = Release(cluster, name)
    yield release
    release.erase()


def erase_releases(cluster: Kubernetes) -> None:
    """Removes those of a failed part. Later parts would wait for their Services."""
    for name in cluster.helm("list", "--short", "--deployed", "--failed", "--pending").split():
        Release(cluster, name).erase()
