"""deploy/alerts.yaml follows the chart's template, and works with the labels of observe.md's scrape job."""

import tempfile
import unittest
from pathlib import Path

import chart
import host_alerts
import yaml
from test_monitoring import PROMTOOL, promtool, write

HOSTS = ["10.0.0.1:2080", "10.0.0.2:2080", "10.0.0.3:2080"]
# The series of each machine in a healthy cluster with 17 mail shards, which has neither a probe nor an archive.
HEALTHY = {
    'postino_build_info{roles="store,routing,queue,ingress,access",': "1",
    "postino_ready{": "1",
    "postino_store_groups{": "18",
    "postino_store_groups_leading{": "6",
    "postino_store_groups_halted{": "0",
    "postino_store_mail_shards{": "17",
    "postino_queue_shards{": "6",
    "postino_store_disk_free_bytes{": "800",
    "postino_store_disk_size_bytes{": "1000",
    "postino_store_disk_reserve_bytes{": "100",
    "postino_store_probes_passed_total{": "0",
}


def series(host: str, changed: dict[str, str] | None = None) -> list[dict[str, str]]:
    values = {name: f"{value}+0x60" for name, value in HEALTHY.items()} | (changed or {})
    return [{"series": f'{name}job="postino",instance="{host}"}}', "values": it} for name, it in values.items()]


def case(given: list[dict[str, str]], *firing: str) -> dict[str, object]:
    """After 50 minutes, exactly these alerts fire. Each is its name, or its name and an instance."""
    samples = []
    for name, _, host in (alert.partition(" ") for alert in firing):
        samples.append({"labels": f'{{alertname="{name}",instance="{host}"}}'.replace(',instance=""', ""), "value": 1})
    query = 'max by (alertname, instance) (ALERTS{alertstate="firing"})'
    expected = [{"expr": query, "eval_time": "50m", "exp_samples": samples}]
    return {"interval": "1m", "input_series": given, "promql_expr_test": expected}


class HostAlerts(unittest.TestCase):
    def test_the_file_is_current_and_names_nothing_of_kubernetes(self) -> None:
        text = host_alerts.PATH.read_text()
        self.assertEqual(text, host_alerts.text(), "run tests/chart.sh --update")
        self.assertNotRegex(text, r"\b(pods?|namespace|Job|Secret|kubectl)\b")
        self.assertIn("job_name: postino\n", Path(chart.TOP, "deploy/docs/observe.md").read_text())

    def test_each_critical_alert_has_steps_for_hosts(self) -> None:
        for group in yaml.safe_load(host_alerts.PATH.read_text())["groups"]:
            for rule in (rule for rule in group["rules"] if rule["labels"]["severity"] == "critical"):
                page = Path(chart.TOP, f"deploy/runbooks/{rule['alert']}.md").read_text()
                self.assertIn("## Without Kubernetes", page, rule["alert"])

    @unittest.skipUnless(PROMTOOL, "there is no promtool: deploy/packages.sh test")
    def test_the_alerts_fire_for_hosts(self) -> None:
        code, said = promtool("check", "rules", "--lint=all", "--lint-fatal", str(host_alerts.PATH))
        self.assertEqual(code, 0, said)
        two = series(HOSTS[0]) + series(HOSTS[1])
        lost = ["PostinoStoreShardsWithoutLeader", "PostinoQueueUnworked"]
        full = [f"PostinoStoreDisk{word} {HOSTS[2]}" for word in ("Full", "Fills")]
        tests = [
            case(two + series(HOSTS[2])),
            case(two + series(HOSTS[2], {"postino_store_disk_free_bytes{": "50+0x60"}), *full),
            case(two + series(HOSTS[2], {"postino_store_probes_passed_total{": "0+1x20 20+0x40"}), "PostinoProbeFails"),
            case(two, "PostinoStoreNodesMissing", *lost),
            case([], "PostinoTierMissing", *lost),
        ]
        with tempfile.TemporaryDirectory() as scratch:
            file = {"rule_files": [str(host_alerts.PATH)], "evaluation_interval": "5m", "tests": tests}
            code, said = promtool("test", "rules", write(scratch, "tests.yaml", file))
        self.assertEqual(code, 0, said)
