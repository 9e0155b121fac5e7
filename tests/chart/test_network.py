"""Name resolution, service meshes and trace collectors."""

import re
import unittest
from typing import Any

import chart

Values = dict[str, Any]
EVERY_POD = {
    "provision": {"domains": ["example.org"]},
    "rspamd": {"enabled": True, "existingSecret": "rspamd"},
    "jaeger": {"enabled": True},
}


def everything(values: Values) -> str:
    """The manifests of the set "full", with every kind of pod and these values."""
    with chart.written(chart.merged(EVERY_POD, values)) as path:
        return str(chart.template(chart.values_of("full"), "-f", path))


class Names(unittest.TestCase):
    def test_the_chart_s_names_are_resolved_before_the_search_list(self) -> None:
        for domain in ("cluster.local", "k8s"):
            manifests = everything({"clusterDomain": domain})
            hosts = set(re.findall(rf"[-.a-z0-9]+\.svc\.{domain}", manifests))
            self.assertIn(f"mail-postino-routing.post.svc.{domain}", hosts)
            for name, pod in chart.pods(chart.objects(manifests)):
                # Jaeger connects to nothing.
                if not name.endswith("-jaeger"):
                    options = {option["name"]: option["value"] for option in pod["dnsConfig"]["options"]}
                    self.assertLessEqual(int(options["ndots"]), min(host.count(".") for host in hosts), name)
                    self.assertGreater(int(options["ndots"]), "minio.storage.svc".count("."), name)
