"""The metrics of a running Postino, as a real Prometheus scrapes them: they have good names, and
every alert and every panel finds those that it asks for."""
import contextlib
import imaplib
import json
import os
import poplib
import re
import smtplib
import subprocess
import tempfile
import unittest
import urllib.parse
import urllib.request

import binary
import ports
import processes
import prometheus
import test_monitoring
from test_monitoring import PROMTOOL

PROMETHEUS = os.path.join(os.path.dirname(PROMTOOL), "prometheus")
ALICE, BOB, PASSWORD = "alice@example.org", "bob@example.org", "postino-dev"
# Nobody listens there.
DEAD = "127.0.0.1:1"
LISTENERS = ("smtp", "submission", "submissions", "imap", "imaps", "pop3", "pop3s", "web", "http", "admin")
# Every check runs, as does ACME, and their peers are down.
CHECKS = ("ingress.authentication.exempt=[]", "ingress.spam.allow_networks=[]", 'ingress.spam.dns_lists=["block.example"]',
          f"ingress.rspamd.url=http://{DEAD}", "ingress.rspamd.on_failure=accept", f"access.training.url=http://{DEAD}",
          "ingress.rates.exempt=[]", "ingress.rates.user_recipients_per_hour=5",
          'outbound.tls_policy={"secure.example" = "encrypt"}',
          f"queue.remote.source_pools.a={{recipients=['socks.example'], sources=[{{address='192.0.2.1', proxy='{DEAD}'}}]}}",
          "hostname=mail.example.org", "acme.enabled=true", f"acme.directory=https://{DEAD}/directory")
# What happens to be so, or not: labels whose values tell how something ended, or which certificates there are.
FATES = "outcome|reason|code|result|site|certificate|health"


def letter(to):
    return f"From: {ALICE}\r\nTo: {to}\r\nSubject: x\r\n\r\nx\r\n"


class Postino(contextlib.ExitStack):
    """`postino dev`, its standby and a routing process, with a Prometheus that scrapes them as pods of the chart."""

    def begin(self):
        """Starts them; whatever happens, leaving the context ends them."""
        self.scratch = self.enter_context(tempfile.TemporaryDirectory())
        data = f"{self.scratch}/data"
        archive = ("--set", f"archive.url={self.scratch}/archive", "--set", "archive.interval=1s")
        log = self.enter_context(open(f"{self.scratch}/postino.log", "w"))
        self.callback(processes.end, subprocess.Popen(
            [binary.PATH, "dev", "--data", data, "--dns", DEAD, "--route", f"dead.example={DEAD}",
             "--route", f"secure.example={DEAD}",
             "--set", "store.shards=3", "--set", processes.CHEAP_HASHES,
             "--set", "store.census_interval=1s", "--set", "routing.dns_timeout=100ms", *archive,
             *(part for setting in (*CHECKS, *processes.unreachable_bucket(self.scratch)) for part in ("--set", setting)),
             *(part for name in LISTENERS for part in (f"--{name}", "127.0.0.1:0"))],
            # Nobody takes the traces, but there are some.
            env={"OTEL_EXPORTER_OTLP_ENDPOINT": f"http://{DEAD}"}, stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        processes.until("ports.json", lambda: os.path.exists(f"{data}/ports.json"))
        with open(f"{data}/ports.json") as file:
            self.ports = {name: int(address.rsplit(":", 1)[1]) for name, address in json.load(file).items()}
        self.data = data
        # Only a process of its own has connections to a store.
        http, standby = ports.reserve(2)
        self.callback(processes.end, subprocess.Popen(
            [binary.PATH, "serve", "--roles", "routing", "--data", f"{self.scratch}/routing", "--dns", DEAD,
             "--set", f'store_client.endpoints=["http://127.0.0.1:{self.ports["admin"]}"]',
             "--admin", "127.0.0.1:0", "--http", f"127.0.0.1:{http}"],
            env={}, stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        self.callback(processes.end, subprocess.Popen(
            [binary.PATH, "serve", "--roles", "store", "--data", f"{self.scratch}/standby", *archive,
             "--set", "archive.standby=true", "--admin", "127.0.0.1:0", "--http", f"127.0.0.1:{standby}"],
            env={}, stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        pods = {"mail-postino-store-0": self.ports["http"], "mail-postino-store-1": standby, "mail-postino-routing-0": http}
        self.api = prometheus.start(self, PROMETHEUS, {pod: f"127.0.0.1:{port}" for pod, port in pods.items()}, 1)

    def page(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.ports['http']}/metrics", timeout=10) as page:
            return page.read().decode()

    def ask(self, what, **parameters):
        """What Prometheus answers; nothing while it is not up yet."""
        try:
            with urllib.request.urlopen(f"{self.api}/{what}?{urllib.parse.urlencode(parameters)}", timeout=10) as page:
                return json.load(page)["data"]
        except urllib.error.URLError:
            return None

    def query(self, expression):
        return (self.ask("query", query=expression) or {"result": []})["result"]

    def use(self):
        """Does something of everything."""
        with smtplib.SMTP("127.0.0.1", self.ports["submission"], timeout=30) as client:
            client.login(ALICE, PASSWORD)
            for to in (BOB, "a@dead.example", "b@unknown.example", "c@secure.example"):
                client.sendmail(ALICE, [to], letter(to))
            # Over the recipient limit.
            with contextlib.suppress(smtplib.SMTPDataError, smtplib.SMTPRecipientsRefused):
                client.sendmail(ALICE, [f"{number}@dead.example" for number in range(3)], letter("many@dead.example"))
        with smtplib.SMTP("127.0.0.1", self.ports["smtp"], timeout=30) as client:
            client.sendmail("a@unknown.example", [BOB], letter(BOB).replace(ALICE, "a@unknown.example"))
        with imaplib.IMAP4("127.0.0.1", self.ports["imap"], timeout=30) as client:
            client.login(BOB, PASSWORD)
            client.select()
            client.fetch("1", "(RFC822)")
            client.copy("1", "Junk")
        client = poplib.POP3("127.0.0.1", self.ports["pop3"], timeout=30)
        client.user(BOB)
        client.pass_(PASSWORD)
        client.retr(1)
        client.quit()
        binary.run("backup", "create", f"{self.scratch}/backup", "--data", self.data)


def whatever_became(selector):
    """It without its choice of how things ended."""
    return re.sub(rf'\b({FATES})\s*(=~|!~|!=|=)\s*"[^"]*"', r'\1=~".+"', selector)


def selectors(expression):
    """The parts of an alert's expression that name time series, whatever became of things."""
    for found in re.findall(r"(?:postino_\w+)?\{[^{}]*\}", expression):
        yield whatever_became(found)


def unfiltered(expression):
    """A panel's query without what hides the good."""
    return whatever_became(re.sub(r" (> 0|== 0)(?=\)*( or .*)?$)", "", expression))


@unittest.skipUnless(binary.PATH, binary.MISSING)
@unittest.skipUnless(os.access(PROMETHEUS, os.X_OK), "there is no prometheus: deploy/packages.sh test")
class Metrics(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.postino = cls.enterClassContext(Postino())
        cls.postino.begin()
        cls.postino.use()
        # A rate takes two samples. The queue has tried, and asked the DNS in vain, by then.
        last = 'min(count_over_time({__name__=~"postino_queue_site_recipients_total|postino_routing_dns_lookups_total"}[5m])) > 1'
        processes.until("everything is scraped twice", lambda: cls.postino.query(last))

    def test_names_are_as_prometheus_wants_them(self):
        self.assertEqual(test_monitoring.promtool("check", "metrics", given=self.postino.page()), (0, ""))

    def test_every_panel_shows_something(self):
        for where, expression in test_monitoring.queries():
            with self.subTest(where=where, expression=expression):
                processes.until(f"{where}: {expression}", lambda: self.postino.query(unfiltered(expression)))

    def test_every_alert_asks_for_what_there_is(self):
        for name, alert in test_monitoring.alerts().items():
            found = list(selectors(alert["expr"]))
            self.assertTrue(found, alert["expr"])
            for selector in found:
                with self.subTest(alert=name, selector=selector):
                    processes.until(selector, lambda: self.postino.query(f"count({selector})"))

    def test_each_delivery_counts_once_and_the_sending_customer_is_named(self) -> None:
        for expression in (
            'sum(postino_deliveries_total{to="local"}) == 2',
            'sum(postino_queue_delivery_delay_seconds_count{to="local"}) == 2',
            'postino_ingress_customer_recipients_total{customer="example.org"} >= 4',
            'postino_queue_customer_recipients_total{customer="example.org", outcome="temporary"} > 0',
        ):
            with self.subTest(expression=expression):
                processes.until(expression, lambda: self.postino.query(expression))

    def test_a_slow_letter_can_be_looked_up_by_its_trace(self):
        def traces():
            metric = "postino_ingress_acceptance_duration_seconds_bucket"
            series = self.postino.ask("query_exemplars", query=metric, start="0", end="9999999999") or []
            return [exemplar["labels"]["trace_id"] for one in series for exemplar in one["exemplars"]]
        for trace in processes.until("exemplars", traces):
            self.assertRegex(trace, "^[0-9a-f]{32}$")
