"""Compares the objects of two releases, without what depends on a release's history."""

import copy
import json
import re
from collections.abc import Iterator
from typing import Any

Object = dict[str, Any]
# Jobs and pods are left out: they belong to one revision.
KINDS = "serviceaccounts,roles,rolebindings,configmaps,secrets,services,deployments,statefulsets,cronjobs"
KINDS += ",horizontalpodautoscalers,poddisruptionbudgets,networkpolicies"
# The guards' annotations, and the number of a Deployment's rollouts.
HISTORY = ("postino/", "deployment.kubernetes.io/revision")
ABSENT = "(absent)"


def comparable(objects: list[Object]) -> dict[str, Object]:
    """The objects that kubectl has listed, by KIND/NAME."""
    workloads = json.dumps([one["spec"] for one in objects if one["kind"] in ("Deployment", "StatefulSet")])
    scalers = [one for one in objects if one["kind"] == "HorizontalPodAutoscaler"]
    autoscaled = {one["spec"]["scaleTargetRef"]["name"] for one in scalers}
    found = {}
    for one in copy.deepcopy(objects):
        name, labels = one["metadata"]["name"], one["metadata"]["labels"]
        annotations, component = one["metadata"].get("annotations", {}), labels.get("app.kubernetes.io/component")
        is_earlier = component == "settings" and re.search(r"-[0-9a-f]{10}$", name) and name not in workloads
        # "founded" is the guards' record, which the first upgrade writes.
        if is_earlier or component == "founded" or "helm.sh/hook" in annotations:
            continue
        annotations = {key: value for key, value in annotations.items() if not key.startswith(HISTORY)}
        one["metadata"] = {"labels": labels, "annotations": annotations}
        one.pop("status", None)
        match one["kind"]:
            case "Secret":
                one["data"] = sorted(one.get("data", {}))
            case "Deployment" if name in autoscaled:
                del one["spec"]["replicas"]
            case "Service":
                remove_allocations(one["spec"])
        found[f"{one['kind']}/{name}"] = one
    return found


def remove_allocations(service: Object) -> None:
    if service.get("clusterIP") != "None":
        for key in ("clusterIP", "clusterIPs", "healthCheckNodePort"):
            service.pop(key, None)
    for port in service["ports"]:
        port.pop("nodePort", None)


def differences(found: Any, wanted: Any, path: str = "") -> Iterator[str]:
    """One line for each difference: PATH: FOUND, not WANTED."""
    if isinstance(found, str) and isinstance(wanted, str) and "\n" in found + wanted:
        found, wanted = found.split("\n"), wanted.split("\n")
    if isinstance(found, list) and isinstance(wanted, list):
        found, wanted = dict(enumerate(found)), dict(enumerate(wanted))
    if isinstance(found, dict) and isinstance(wanted, dict):
        for key in found | wanted:
            yield from differences(found.get(key, ABSENT), wanted.get(key, ABSENT), f"{path}.{key}".lstrip("."))
    elif found != wanted:
        yield f"{path}: {found!s:.200}, not {wanted!s:.200}"
