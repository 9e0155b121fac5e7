"""The chart's memory limits, and the settings that it derives from them."""

import json
import os
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]
from chart import ROLES, objects, settings
from lab import TOP, run

UNITS = {"Mi": 1 << 20, "Gi": 1 << 30}


def flatten(table: dict[str, Any], prefix: str = "") -> dict[str, Any]:
    flat: dict[str, Any] = {}
    for key, value in table.items():
        flat |= flatten(value, f"{prefix}{key}.") if isinstance(value, dict) else {prefix + key: value}
    return flat


def render(chart: Path, *values: str) -> dict[str, dict[str, Any]]:
    """The settings that the pods of each role mount, with web mail."""
    tools = Path(os.environ.get("POSTINO_CHART_TOOLS", Path.home() / ".cache/postino-chart"))
    flags = ["-f", str(TOP / "tests/chart/values/minimal.yaml")]
    flags += [f"--set={value}" for value in ("services.web.enabled=true", *values)]
    text = run("env", "KUBECONFIG=/dev/null", tools / "helm", "template", "bench", chart, *flags)
    found = objects(text)
    return {role: flatten(tomllib.loads(settings(found, role))) for role in ROLES}


@dataclass(frozen=True)
class Pod:
    limit: int
    settings: list[str]


def pods_of(chart: Path) -> dict[str, Pod]:
    """By role. A setting follows from the limit if it changes without one."""
    values = yaml.safe_load((chart / "values.yaml").read_text())
    limited, free = render(chart), render(chart, *(f"{role}.resources.limits.memory=null" for role in ROLES))
    pods = {}
    for role in ROLES:
        limit = values[role]["resources"]["limits"]["memory"]
        # The chart sets auth.concurrency without a limit too.
        keys = [key for key in limited[role] if free[role].get(key) != limited[role][key] or key == "auth.concurrency"]
        derived = [f"{key}={json.dumps(limited[role][key])}" for key in keys]
        pods[role] = Pod(int(limit[:-2]) * UNITS[limit[-2:]], derived)
    return pods
