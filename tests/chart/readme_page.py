"""The recipes of the top README.md, which tests/pods/readme.py runs."""

import re
import textwrap
from pathlib import Path

import chart

TITLES = ("Deploy with Helm", "Scale ingress", "Trace a delivery")


def recipes() -> dict[str, str]:
    """Each recipe's code blocks as one shell script, by its title, in the page's order."""
    sections = re.findall(r"(?ms)^## ([^\n]+)\n(.*?)(?=^## |\Z)", Path(chart.TOP, "README.md").read_text())
    blocks = {title: re.findall(r"(?m)(?:^    .*\n)+", text) for title, text in sections if title in TITLES}
    assert tuple(blocks) == TITLES and all(blocks.values()), f"the README's recipes have changed: {blocks}"
    return {title: "".join(map(textwrap.dedent, found)) for title, found in blocks.items()}
