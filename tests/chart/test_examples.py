"""The examples and the manual's values render, and do what their pages say."""

import re
import tomllib
import unittest
from pathlib import Path
from typing import Any

import chart
import kubernetes_validate
import readme_page
import test_render
import tutorial_page
import yaml

EXAMPLES = Path(chart.CHART, "examples")


def example(name: str, over: dict[str, Any]) -> list[Any]:
    values = yaml.safe_load((EXAMPLES / f"{name}.yaml").read_text())
    return list(chart.objects(chart.template(chart.merged(values, over))))


def argocd() -> dict[str, Any]:
    """The values in the Application."""
    return dict(yaml.safe_load((EXAMPLES / "argocd.yaml").read_text())["spec"]["source"]["helm"]["valuesObject"])


def documented() -> list[Any]:
    """The cloud example, with all values that the pages add to it."""
    values: dict[str, Any] = {}
    for page in ("kubernetes-tasks", "tracing"):
        for block in re.findall(r"(?s)```yaml\n(.*?)```", Path(chart.TOP, f"deploy/docs/{page}.md").read_text()):
            values = chart.merged(values, yaml.safe_load(block))
    return example("cloud", values)


class Examples(unittest.TestCase):
    def test_both_have_what_the_tutorial_names(self) -> None:
        for name, stores in (("cloud", 3), ("k3s", 1)):
            with self.subTest(name):
                objects = example(name, {})
                names = {one["metadata"]["name"] for one in objects}
                self.assertLessEqual(set(re.findall(r"mail-postino-[a-z]+", tutorial_page.TEXT)), names)
                self.assertEqual(chart.named(objects, "StatefulSet", "-store")["spec"]["replicas"], stores)
                self.assertEqual(dict(chart.tiers(objects))["store"]["containers"][0]["image"], tutorial_page.image())
                chart.named(objects, "HorizontalPodAutoscaler", "-ingress")
                web = tutorial_page.WEB_MAIL[name].removeprefix("https://")
                self.assertIn(f'[web]\nhostname = "{web}"', chart.settings(objects, "access"))

    def test_eks_has_public_balancers_that_keep_addresses_and_one_class(self) -> None:
        objects = example("eks", {"rspamd": {"enabled": True}})
        prefix = "service.beta.kubernetes.io/aws-load-balancer-"
        balancers = [one for one in objects if one.get("spec", {}).get("type") == "LoadBalancer"]
        self.assertEqual(len(balancers), 4)
        for one in balancers:
            self.assertEqual(one["spec"]["loadBalancerClass"], "service.k8s.aws/nlb")
            annotations = one["metadata"]["annotations"]
            self.assertEqual(annotations[f"{prefix}scheme"], "internet-facing")
            self.assertEqual(annotations[f"{prefix}target-group-attributes"], "preserve_client_ip.enabled=true")
        claims = [one for one in objects if one["kind"] == "PersistentVolumeClaim"]
        claims += chart.named(objects, "StatefulSet", "-store")["spec"]["volumeClaimTemplates"]
        name = chart.named(objects, "StorageClass", "gp3")["metadata"]["name"]
        self.assertEqual([one["spec"]["storageClassName"] for one in claims], [name] * 3)
        self.assertIn("amazonaws.com", chart.settings(objects, "queue"))

    def test_argocd_renders_the_same_each_time(self) -> None:
        with chart.written(argocd()) as file:
            first, second = (chart.helm("template", chart.RELEASE, chart.CHART, "-f", file) for _ in range(2))
        self.assertNotIn("Secret", {one["kind"] for one in chart.objects(first)})
        self.assertEqual(second, first)

    def test_the_relay_has_four_pods_and_offers_nothing_else(self) -> None:
        objects = example("relay", {"prometheusRule": {"enabled": True}})
        self.assertEqual(sum(one.get("spec", {}).get("replicas", 0) for one in objects), 4)
        self.assertNotIn("LoadBalancer", {one.get("spec", {}).get("type") for one in objects})
        ports = tomllib.loads(chart.settings(objects, "routing"))["public"]["ports"]
        self.assertEqual((ports["smtp"], set(ports.values())), (0, {0}))
        groups = chart.named(objects, "PrometheusRule", "")["spec"]["groups"]
        (missing,) = (rule for group in groups for rule in group["rules"] if rule["alert"] == "PostinoTierMissing")
        self.assertEqual(re.findall(r'"tier", "(\w+)"', missing["expr"]), ["routing", "ingress"])
        notes = chart.notes(str(EXAMPLES / "relay.yaml"))
        self.assertIn("mail-postino-relay.post.svc.cluster.local:25", notes)
        self.assertNotRegex(notes, "IMAP|submission|MX|load balancer")

    def test_the_autoscaler_may_evict_every_tier(self) -> None:
        annotation = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
        for one in chart.objects(chart.template(argocd())):
            if one["kind"] in ("Deployment", "StatefulSet"):
                pod = one["spec"]["template"]
                named = pod["metadata"]["annotations"].get(annotation)
                scratch = [volume["name"] for volume in pod["spec"]["volumes"] if "emptyDir" in volume]
                self.assertEqual(named or "", ",".join(scratch), one["metadata"]["name"])

    def test_six_commands_lead_from_the_image_to_a_trace(self) -> None:
        notes = re.findall(r"(?m)^   (\S.*)$", chart.notes(f"{chart.CHART}/values-trial.yaml"))
        for page in (chart.TOP, chart.CHART):
            (block,) = (
                block
                for block in re.findall(r"(?m)(?:^    .*\n)+", Path(page, "README.md").read_text())
                if "values-trial.yaml" in block
            )
            commands = [line for line in block.splitlines() if "docker build" not in line]
            installed = next(number for number, line in enumerate(commands, 1) if "--install" in line)
            for way in (commands, commands[:installed] + notes):
                self.assertRegex("\n".join(way[:6]), r"helm .*test mail --logs\n.*-jaeger 16686")

    def test_the_readme_sends_the_message_that_it_traces(self) -> None:
        recipe = readme_page.recipes()["Trace a delivery"]
        objects = chart.objects(chart.template(f"{chart.CHART}/values-trial.yaml"))
        ((service, port),) = re.findall(r"service/(\S+) \d+:(\w+) &", recipe)
        self.assertIn(port, [one["name"] for one in chart.named(objects, "Service", service)["spec"]["ports"]])
        ((secret, key),) = re.findall(r"get secret (\S+) .*\{\.data\.(\S+)\}", recipe)
        passwords = chart.named(objects, "Secret", secret)["data"]
        self.assertIn(key.replace("\\.", "."), passwords)
        (recipient,) = re.findall(r"(?s)--mail-rcpt (\S+) .* postino trace --to \1\n", recipe)
        self.assertIn(recipient.replace("@", "_"), passwords)

    def test_the_provider_has_the_stores_of_the_sizing_table(self) -> None:
        objects = example("cloud", yaml.safe_load((EXAMPLES / "provider.yaml").read_text()))
        (stores,) = re.findall(r"(?m)^\| stores \|.* (\d+) \|$", Path(chart.TOP, "deploy/docs/scale.md").read_text())
        self.assertEqual(chart.named(objects, "StatefulSet", "-store")["spec"]["replicas"], int(stores))
        self.assertIn('drain = "300s"', chart.settings(objects, "access"))
        self.assertGreater(dict(chart.tiers(objects))["access"]["terminationGracePeriodSeconds"], 300)

    def test_five_commands_lead_from_the_image_to_the_first_message(self) -> None:
        _build, *scripts = tutorial_page.blocks().values()
        commands = re.split(r"\n|&&|;", "".join(scripts))
        self.assertTrue(any(command.endswith("postino probe") for command in commands[:5]), commands)

    def test_the_tutorial_has_one_values_file(self) -> None:
        for command in re.findall(r"(?m)^helm .*", "".join(tutorial_page.blocks().values())):
            self.assertEqual(re.findall(r" (?:-f|--values|--set\S*) (\S+)", command), ["mail.yaml"])

    def test_the_migration_job_and_the_scim_route_fit_the_release(self) -> None:
        objects = documented()
        job, claim = chart.objects((EXAMPLES / "migration-job.yaml").read_text())
        route = chart.named(objects, "Ingress", "-scim")
        for one in (job, claim, route):
            kubernetes_validate.validate(one, test_render.VERSIONS[0], strict=True)

        pod = job["spec"]["template"]
        rules = chart.named(objects, "NetworkPolicy", "-store")["spec"]["ingress"]
        self.assertIn([{"podSelector": {"matchLabels": pod["metadata"]["labels"]}}], [rule["from"] for rule in rules])
        secrets = {one["spec"]["secretName"] for one in objects if one["kind"] == "Certificate"}
        self.assertIn(pod["spec"]["volumes"][0]["secret"]["secretName"], secrets)

        self.assertIn(route["spec"]["tls"][0]["secretName"], secrets)
        backend = route["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]
        (port,) = chart.named(objects, "Service", backend["name"])["spec"]["ports"]
        self.assertEqual((port["name"], port["port"]), (backend["port"]["name"], 80))
