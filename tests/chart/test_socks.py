"""The SOCKS5 proxies of source pools in the chart."""
import tempfile
import unittest
from typing import Any

import binary
import chart
from test_web import rules, settings

FIRST = {"proxy": "10.0.0.5:1080", "address": "192.0.2.10", "helo": "out1.example.org"}
SECOND = {"proxy": "socks.egress.svc:1081", "address": "2001:db8::11", "helo": "out2.example.org"}
VALUES = {"socks": {"sources": [FIRST, SECOND | {"username": "mail"}], "existingSecret": "socks"}}


def pools(given: dict[str, Any]) -> dict[str, Any]:
    return {"config": {"queue": {"remote": {"source_pools": given}}}}


class Socks(unittest.TestCase):
    def test_the_sources_form_a_pool_that_config_can_narrow(self) -> None:
        objects = chart.rendered(VALUES | pools({"socks": {"senders": ["example.org"]}}))
        login = {"username": "mail", "password_file": "/etc/postino/socks/password"}
        self.assertEqual(settings(objects, "queue")["queue"]["remote"]["source_pools"],
                         {"socks": {"senders": ["example.org"], "sources": [FIRST, SECOND | login]}})

    def test_only_the_queue_has_the_password_and_reaches_the_proxies(self) -> None:
        objects = chart.rendered(VALUES)
        for role, pod in chart.tiers(objects):
            mounts = [mount["mountPath"] for mount in pod["containers"][0]["volumeMounts"]]
            self.assertEqual("/etc/postino/socks" in mounts, role == "queue")
            self.assertEqual({"name": "socks", "secret": {"secretName": "socks"}} in pod["volumes"], role == "queue")
            self.assertEqual(bool(rules(objects, role, "egress", 1080)), role == "queue")
        self.assertEqual([rule["to"] for rule in rules(objects, "queue", "egress", 1080)],
                         [[{"ipBlock": {"cidr": "10.0.0.5/32"}}]])
        self.assertEqual(rules(objects, "queue", "egress", 1081), [{"ports": [{"protocol": "TCP", "port": 1081}]}])

    def test_peers_apply_to_the_proxies_of_every_pool(self) -> None:
        peers = [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "egress"}}}]
        objects = chart.rendered({"socks": {"to": peers}} | pools({"news": {"sources": [SECOND]}}))
        self.assertEqual([rule["to"] for rule in rules(objects, "queue", "egress", 1081)], [peers])

    def test_mistakes_are_refused(self) -> None:
        for says, values in (("socks.existingSecret", {"socks": {"sources": [FIRST | {"username": "mail"}]}}),
                             ("/socks/sources/0/proxy", {"socks": {"sources": [FIRST | {"proxy": "10.0.0.5"}]}}),
                             ("'password' not allowed", {"socks": {"sources": [FIRST | {"password": "x"}]}}),
                             ("remove one of them", VALUES | pools({"socks": {"sources": [FIRST]}}))):
            with self.subTest(says), self.assertRaisesRegex(chart.Refused, says):
                chart.rendered(values)

    @unittest.skipUnless(binary.PATH, binary.MISSING)
    def test_the_binary_accepts_the_settings(self) -> None:
        with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
            file.write(chart.settings(chart.rendered(VALUES), "queue"))
            file.flush()
            binary.run("config", "check", "--config", file.name)
