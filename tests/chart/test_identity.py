"""LDAP servers and OpenID providers in the chart."""

import tomllib
import unittest
from typing import Any

import chart


def egress(objects: list[Any], role: str) -> list[Any]:
    return list(chart.named(objects, "NetworkPolicy", f"-{role}")["spec"]["egress"])


class Identity(unittest.TestCase):
    def test_only_routing_reaches_the_servers(self) -> None:
        peers = [{"ipBlock": {"cidr": "192.0.2.0/28"}}]
        identity = {"ldap": {"enabled": True, "to": peers}, "oidc": {"enabled": True, "ports": [8443]}}
        before, after = chart.rendered({}), chart.rendered({"identity": identity})
        *ldap, oidc = ({"protocol": "TCP", "port": port} for port in (389, 636, 8443))
        for role in chart.ROLES:
            added = [rule for rule in egress(after, role) if rule not in egress(before, role)]
            self.assertEqual(added, [{"ports": ldap, "to": peers}, {"ports": [oidc]}] if role == "routing" else [])

    def test_each_role_that_checks_logins_knows_routing(self) -> None:
        objects = chart.rendered({})
        for role in ("store", "ingress", "access"):
            (endpoint,) = tomllib.loads(chart.settings(objects, role))["routing_client"]["endpoints"]
            self.assertIn("-routing.", endpoint)
