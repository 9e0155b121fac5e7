"""The relay and LMTP listeners in the chart, and the connections that relay domains need."""
import tempfile
import unittest

import binary
import chart
from test_web import rules, settings

PEERS = [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "shop"}}}]
LISTENER = {"enabled": True, "from": PEERS, "networks": ["10.244.0.0/16"]}
BOTH = {"relay": LISTENER | {"senderDomains": ["example.org"]}, "lmtp": LISTENER}
PORTS = {"relay": 2526, "lmtp": 2024}


class Private(unittest.TestCase):
    def test_they_are_off_by_default(self):
        objects = chart.rendered({})
        for name, port in PORTS.items():
            self.assertNotIn(name, settings(objects, "ingress")["listen"])
            self.assertEqual(rules(objects, "ingress", "ingress", port), [])

    def test_only_the_named_pods_reach_them(self):
        objects = chart.rendered(BOTH | {"gateway": {"enabled": True, "name": "edge"}})
        routes = [one["metadata"]["name"] for one in objects if one["kind"] == "TCPRoute"]
        for name, port in PORTS.items():
            self.assertEqual(chart.named(objects, "Service", f"-{name}")["spec"]["type"], "ClusterIP")
            self.assertEqual([rule["from"] for rule in rules(objects, "ingress", "ingress", port)], [PEERS])
            self.assertEqual(settings(objects, "ingress")["listen"][name], f"0.0.0.0:{port}")
            self.assertIn({"name": name, "containerPort": port},
                          dict(chart.tiers(objects))["ingress"]["containers"][0]["ports"])
            self.assertNotIn(f"mail-postino-{name}", routes)

    def test_a_relay_without_its_limits_is_refused(self):
        for named, values in (("relay.from", {"relay": {"from": []}}),
                              ("relay.networks", {"relay": {"networks": []}}),
                              ("relay.senderDomains", {"relay": {"senderDomains": []}}),
                              ("networkPolicy.enabled", {"networkPolicy": {"enabled": False}})):
            with self.subTest(named), self.assertRaisesRegex(chart.Refused, named):
                chart.rendered(chart.merged(BOTH, values))

    def test_routing_reaches_routes_always_and_mx_hosts_only_to_verify_recipients(self):
        def reaching(**routing):
            objects = chart.rendered({"config": {"routing": {"routes": ["a.example=lmtp://10.0.0.9:24"], **routing}}})
            return {(role, port) for role in ("routing", "queue") for port in (24, 25)
                    if rules(objects, role, "egress", port)}

        always = {("queue", 24), ("queue", 25), ("routing", 24)}
        self.assertEqual(reaching(), always)
        self.assertEqual(reaching(relay_domains=["a.example"], verify_recipients="off"), always)
        self.assertEqual(reaching(relay_domains=["a.example"]), always | {("routing", 25)})

    @unittest.skipUnless(binary.PATH, binary.MISSING)
    def test_the_binary_accepts_the_settings(self):
        with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
            file.write(chart.settings(chart.rendered(BOTH), "ingress"))
            file.flush()
            binary.run("config", "check", "--config", file.name)
