"""files/added-values.yaml: the defaults of the values that the first release did not have.

`helm upgrade --reuse-values` replaces the chart's values.yaml with that of the installed release, and a template cannot
read the chart's own. templates/_defaults.tpl reads this copy.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import chart
import schema
import yaml

Values = dict[str, Any]
PATH = Path(chart.CHART, "files/added-values.yaml")
# The values.yaml of each release, by its name. tests/release.sh records them.
RELEASES = {
    path.name.removesuffix(".values.yaml"): path for path in Path(chart.TOP, "tests/releases").glob("*.values.yaml")
}
FIRST = "193acd2"


def current() -> Values:
    return dict(yaml.safe_load(Path(chart.CHART, "values.yaml").read_text()))


def released(name: str) -> Values:
    return dict(yaml.safe_load(RELEASES[name].read_text()))


def is_free(path: str) -> bool:
    """Whether the operator chooses the keys of this map, and so may remove a default with null."""
    return path == "config" or path.endswith(".ports") or schema.rule(path) is not None


def added(new: Values, old: Values, prefix: str = "") -> Values:
    """The part of `new` that `old` lacks. A default of null is the same as none."""
    found = {}
    for key, value in new.items():
        if isinstance(value, dict) and value and not is_free(prefix + key):
            if inner := added(value, old.get(key, {}), f"{prefix}{key}."):
                found[key] = inner
        elif key not in old and value is not None:
            found[key] = value
    return found


def removable(values: Values, prefix: str = "") -> Iterator[str]:
    for key, value in values.items():
        if isinstance(value, dict) and value:
            yield from [prefix + key] if is_free(prefix + key) else removable(value, f"{prefix}{key}.")


def text() -> str:
    values = added(current(), released(FIRST))
    content = yaml.safe_dump({"removable": sorted(removable(values)), "values": values})
    return f"# Generated from values.yaml by tests/chart.sh --update, for templates/_defaults.tpl.\n{content}"
