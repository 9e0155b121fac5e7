"""deploy/alerts.yaml: the chart's alerts, for machines that the Prometheus job "postino" scrapes."""

import re
from pathlib import Path
from typing import Any

import chart
import yaml

PATH = Path(chart.TOP, "deploy/alerts.yaml")
HEAD = """\
# Prometheus alerts for Postino outside Kubernetes, for the scrape job "postino" (docs/observe.md).
# PostinoStoreNodesMissing expects three stores: change its number if you have fewer or more.
# Generated from charts/postino/files/alerts.yaml by tests/chart.sh --update.
"""
VALUES = {
    "prometheusRule": {"enabled": True, "runbooks": "file:///usr/share/doc/postino/runbooks"},
    "backup": {"enabled": True},
    "probe": {"periodic": True},
    "archive": {"existingClaim": "archive", "verify": {"enabled": True}},
    # The systemd unit's certificates are not short-lived.
    "grpc": {"tls": {"existingSecrets": "grpc"}},
}
JOB = 'job="postino"'
# The chart knows whether it runs these jobs. On hosts, only the metrics tell.
ONLY_IF = {
    # Probes that are run by hand do not count.
    "PostinoProbeFails": f"sum by (job) (increase(postino_store_probes_passed_total{{{JOB}}}[1d])) > 12",
    "PostinoArchiveUnverified": f"max by (job) (postino_store_archive_verified_timestamp_seconds{{{JOB}}}) > 0",
}
# In the order of replacing.
WORDS = {
    "$labels.pod": "$labels.instance",
    "Use externalTrafficPolicy Local or the PROXY protocol": "Use the PROXY protocol at the load balancer",
    "The log of the last probe Job names": "postino probe names",
    "verify Job": "verify job",
    "on that pod": "on that machine",
    "pods": "processes",
    "pod": "process",
}


class Dumper(yaml.SafeDumper):
    """Writes expressions of several lines as blocks."""

    def represent_scalar(self, tag: str, value: Any, style: str | None = None) -> yaml.ScalarNode:
        return super().represent_scalar(tag, value, "|" if "\n" in value else style)


def expression(text: str) -> str:
    text = re.sub(r'namespace="[^"]*", pod=~"[^"]*"', JOB, text)
    return re.sub(r"\bpod\b", "instance", re.sub(r"\bnamespace\b", "job", text))


def sentence(text: str) -> str:
    for old, new in WORDS.items():
        text = re.sub(rf"(?<!\w){re.escape(old)}\b", new, text)
    return text


def text() -> str:
    """The file as it should be."""
    # The rules also compare with the number of shards that the stores report, so one is enough here.
    objects = chart.rendered(chart.merged(VALUES, {"cluster": {"shards": 1}}))
    spec = chart.named(objects, "PrometheusRule", "mail-postino")["spec"]
    groups = []
    for group in spec["groups"]:
        rules = []
        for rule in group["rules"]:
            expr = expression(rule["expr"])
            if condition := ONLY_IF.get(rule["alert"]):
                expr = f"({expr})\nand {condition}\n"
            labels = {"severity": rule["labels"]["severity"]}
            annotations = {name: sentence(said) for name, said in rule["annotations"].items()}
            rules.append(rule | {"expr": expr, "labels": labels, "annotations": annotations})
        groups.append(group | {"rules": rules})
    return HEAD + yaml.dump({"groups": groups}, Dumper=Dumper, sort_keys=False, width=1000)
