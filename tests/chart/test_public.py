"""The public names that the chart fills in, and the records that the binary derives from them."""

import json
import subprocess
import unittest
from typing import Any

import binary
import chart
import processes
from test_socks import FIRST, SECOND
from test_web import ROUTED, settings

VALUES: dict[str, Any] = {
    "cluster": {"shards": 1},
    "services": ROUTED["services"]
    | {"imap": {"ports": {"imaps": 9993}}, "pop3": {"enabled": False}, "managesieve": {"enabled": True}},
    "socks": {"sources": [source | {"proxy": "127.0.0.1:1"} for source in (FIRST, SECOND)]},
    "config": {"queue": {"remote": {"source_pools": {"socks": {"recipients": ["example.net"]}}}}},
}


class Public(unittest.TestCase):
    def test_several_mx_hosts_are_all_in_the_certificate(self) -> None:
        hosts = ["mx1.example.org", "mx2.example.org"]
        ingress = settings(chart.rendered({"config": {"public": {"mx": hosts}}}), "ingress")
        self.assertEqual(ingress["public"]["mx"], hosts)
        self.assertLessEqual(set(hosts), set(ingress["tls"]["names"]))

    def test_config_overrides_the_services_and_no_store_restarts(self) -> None:
        given = {"helo": "nat.example.org", "ports": {"imap": 0}}
        before, after = chart.rendered({}), chart.rendered({"config": {"public": given}})
        public = settings(after, "routing")["public"]
        self.assertEqual((public.get("outgoing"), public["ports"]["imap"], public["ports"]["imaps"]), (None, 0, 993))
        for role, stays in (("store", True), ("routing", False)):
            self.assertEqual(chart.settings_name(before, role) == chart.settings_name(after, role), stays, role)

    @unittest.skipUnless(binary.PATH, binary.MISSING)
    def test_a_store_prints_the_records_without_flags(self) -> None:
        objects = chart.rendered(ROUTED | VALUES)
        listeners = ("listen.web=127.0.0.1:0", "listen.managesieve=127.0.0.1:0")
        these = processes.Processes(
            {f"{role}.toml": chart.settings(objects, role) for role in chart.ROLES}, 1, listeners
        )
        self.addCleanup(these.close)
        for role in ("store", "routing", "access"):
            these.start(role)

        def postino(*arguments: str) -> str:
            return subprocess.run(
                [binary.PATH, *arguments, "--endpoint", these.stores[0]],
                check=True,
                timeout=60,
                text=True,
                env=processes.identity(these.certificates),
                capture_output=True,
            ).stdout

        postino("cluster", "init", "--shards", "1")
        postino("domain", "add", "example.org")
        processes.until("the web listener is known", lambda: "_mta-sts" in postino("domain", "dns", "example.org"))
        records = json.loads(postino("domain", "dns", "example.org", "--json"))
        self.assertEqual(
            {one["name"].split(".")[0]: one["value"].split(" ", 2)[2] for one in records if one["type"] == "SRV"},
            {
                "_imaps": "9993 imap.mail.example.org.",
                "_sieve": "4190 managesieve.mail.example.org.",
                "_submissions": "465 submission.mail.example.org.",
                "_submission": "587 submission.mail.example.org.",
                **dict.fromkeys(("_jmap", "_caldavs", "_carddavs"), "443 web.mail.example.org."),
            },
        )
        zone = " ".join(postino("domain", "dns", "example.org").split())
        for text in (
            "MX 10 mail.example.org.",
            "v=spf1 mx a:out.mail.example.org ip4:192.0.2.10 ip6:2001:db8::11 ~all",
            "v=DKIM1",
            "out2.example.org. 3600 IN AAAA 2001:db8::11",
            "10.2.0.192.in-addr.arpa. PTR out1.example.org.",
            "CNAME web.mail.example.org.",
            "set public.helo to out.mail.example.org",
        ):
            self.assertIn(text, zone)
