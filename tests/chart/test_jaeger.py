"""The chart's Jaeger."""

import re
import unittest
from pathlib import Path

import chart


class Jaeger(unittest.TestCase):
    def test_its_pod_runs_where_the_others_do(self) -> None:
        placement = {
            "nodeSelector": {"pool": "mail"},
            "tolerations": [{"key": "mail", "operator": "Exists"}],
            "priorityClassName": "mail",
        }
        features = {name: {"enabled": True} for name in ("jaeger", "rspamd", "backup")}
        pods = dict(chart.pods(chart.rendered(features | {"podDefaults": placement})))
        self.assertEqual(pods["mail-postino-jaeger"]["priorityClassName"], "mail")
        for name, pod in pods.items():
            for key in ("nodeSelector", "tolerations"):
                self.assertEqual(pod.get(key), placement[key], name)

    def test_it_finds_failed_spans_and_the_manual_names_the_versions(self) -> None:
        pod = dict(chart.pods(chart.rendered({"jaeger": {"enabled": True}})))["mail-postino-jaeger"]
        image = pod["containers"][0]["image"]
        version = image.rpartition(":")[2]
        # jaegertracing/jaeger#8217
        self.assertGreaterEqual([int(part) for part in version.split(".")], [2, 17, 0])
        self.assertIn(f"image: {image}\n", Path(chart.TOP, "deploy/compose.yaml").read_text())
        (tested,) = re.findall(r"conda jaeger (\S+)", Path(chart.TOP, "deploy/packages.sh").read_text())
        manual = " ".join(Path(chart.TOP, "deploy/docs/observe.md").read_text().split())
        self.assertIn(f"use Jaeger {version}.", manual)
        self.assertIn(f"tests run Jaeger {tested},", manual)
