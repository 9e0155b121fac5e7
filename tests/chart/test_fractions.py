"""`--set x=0.5` passes a string."""

import json
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import chart
import golden


def fractions(schema: dict[str, Any], prefix: str = "") -> Iterator[str]:
    for key, inner in schema.get("properties", {}).items():
        if "number" in inner.get("type", ""):
            yield prefix + key
        yield from fractions(inner, f"{prefix}{key}.")


class Fractions(unittest.TestCase):
    paths = tuple(fractions(json.loads(Path(golden.SCHEMA).read_text())))

    def test_each_renders_as_it_does_from_a_file(self) -> None:
        self.assertIn("config.queue.jitter", self.paths)
        for text in ("0.975", "1e-5"):
            values = chart.LEAST
            for path in self.paths:
                values = chart.merged(values, chart.nested(path, float(text)))
            flags = [f"--set={path}={text}" for path in self.paths]
            self.assertEqual(chart.template(chart.LEAST, *flags), chart.template(values))

    def test_other_text_is_refused(self) -> None:
        for text in ("half", "1.5", "-0.5", "50%", ""):
            with self.assertRaises(chart.Refused) as refused:
                chart.template(chart.LEAST, *(f"--set={path}={text}" for path in self.paths))
            for path in self.paths:
                self.assertIn(f"at '/{path.replace('.', '/')}'", str(refused.exception))
