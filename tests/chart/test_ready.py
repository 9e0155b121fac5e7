"""The readiness probe of the store. tests/pods runs it in a real rollback."""

import http.server
import os
import subprocess
import tempfile
import threading
import unittest

import chart
import ports
import test_quorum
import test_scripts

SERVES, WAITS, SILENT = "127.0.0.2", "127.0.0.1", "127.0.0.3"


class Store(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(200 if self.connection.getsockname()[0] == SERVES else 503)
        self.end_headers()


def found(*addresses: str) -> str:
    """What nslookup prints."""
    return f"Server:\t{SILENT}\nAddress:\t{SILENT}:53\n\n" + "".join(
        f"Name:\tready\nAddress: {one}\n" for one in addresses
    )


class Ready(unittest.TestCase):
    def setUp(self) -> None:
        (self.port,) = ports.reserve(1)
        for address in (SERVES, WAITS):
            server = self.enterContext(http.server.HTTPServer((address, self.port), Store))
            threading.Thread(target=server.serve_forever, args=(0.01,)).start()
            self.addCleanup(server.shutdown)

    def passes(
        self,
        own: str = WAITS,
        pod: int = 2,
        stores: int | None = 3,
        identity: str = ".",
        lookup: str = test_quorum.NXDOMAIN,
    ) -> bool:
        with tempfile.TemporaryDirectory() as tools:
            os.mkdir(f"{tools}/image")
            test_scripts.put_tools(f"{tools}/image")
            test_quorum.program(f"{tools}/nslookup", f'echo "{lookup}"')
            if stores:
                with open(f"{tools}/repair", "w") as file:
                    file.write(str(stores))
            command = ["bash", f"{chart.CHART}/files/ready.sh", str(self.port), "repair", identity, "ready"]
            environment = {"PATH": f"{tools}:{tools}/image", "POD_IP": own, "POD_NAME": f"store-{pod}"}
            return subprocess.run(command, env=environment, cwd=tools, capture_output=True, timeout=60).returncode == 0

    def test_without_a_rollback_it_is_readyz(self) -> None:
        self.assertEqual([self.passes(own, stores=None) for own in (SERVES, WAITS, SILENT)], [True, False, False])

    def test_a_repaired_pod_passes_only_if_it_knows_that_two_others_do_not_serve(self) -> None:
        self.assertTrue(self.passes(stores=2))
        self.assertTrue(self.passes(stores=5, lookup=found(SERVES, SERVES, WAITS)))
        self.assertFalse(self.passes(stores=5, lookup=found(SERVES, SERVES, SERVES)))
        self.assertTrue(self.passes())
        self.assertTrue(self.passes(pod=10, lookup=found(WAITS)))
        for lookup in (found(WAITS, SERVES), found(SILENT), test_quorum.OUTAGE):
            self.assertFalse(self.passes(lookup=lookup), lookup)

    def test_the_first_pod_a_silent_one_and_an_empty_one_get_no_exception(self) -> None:
        self.assertEqual([self.passes(pod=0), self.passes(SILENT), self.passes(identity="missing")], [False] * 3)

    def test_a_rollback_or_a_repair_creates_the_file_that_the_probe_names(self) -> None:
        for values, events in (({}, "pre-rollback"), ({"store": {"repairRevision": 1}}, "pre-rollback,pre-upgrade")):
            objects = chart.rendered(values)
            marker = chart.named(objects, "ConfigMap", "-rollback")
            self.assertEqual(marker["metadata"]["annotations"]["helm.sh/hook"], events)
            (container,) = dict(chart.tiers(objects))["store"]["containers"]
            (key,) = marker["data"]
            self.assertEqual(marker["data"][key], "3")
            self.assertIn(f"/etc/postino/rollback/{key}", container["readinessProbe"]["exec"]["command"])

    def test_a_patch_for_the_earlier_grpc_probe_still_gives_one_handler(self) -> None:
        for patch, handler in (
            ({"periodSeconds": 9}, "exec"),
            ({"grpc": {"service": "live"}}, "grpc"),
            ({"grpc": None, "httpGet": {"port": 2080}}, "httpGet"),
        ):
            merge = {"spec": {"template": {"spec": {"containers": [{"name": "postino", "readinessProbe": patch}]}}}}
            objects = chart.rendered({"patches": [{"kind": "StatefulSet", "merge": merge}]})
            (container,) = dict(chart.tiers(objects))["store"]["containers"]
            self.assertEqual(container["readinessProbe"].keys() & {"exec", "grpc", "httpGet"}, {handler})
