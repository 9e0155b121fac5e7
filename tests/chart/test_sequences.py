"""The parts of `chart.sh --pods --only sequences` and `--only readme` that need no Kubernetes."""

import copy
import random
import re
import subprocess
import unittest

import chart
import drift
import readme_page
import steps

START = {"telemetry": {"log": steps.QUIET}, **{tier: {"replicas": 1} for tier in chart.ROLES}, "store": {"replicas": 3}}


def drawn(seed):
    """Each step with the values before it, if all upgrades succeed and all rollbacks are refused."""
    draws, values, found = random.Random(seed), START, []
    for kind in steps.kinds(draws):
        step = steps.draw(draws, kind, values, {tier: steps.wanted(values, tier) for tier in chart.ROLES})
        found.append((step, values))
        if step.action == "upgrade":
            values = step.applied(values)
    return found


class Steps(unittest.TestCase):
    def test_a_seed_repeats_its_steps(self):
        self.assertEqual(drawn(1), drawn(1))
        self.assertNotEqual(drawn(1), drawn(2))

    def test_each_sequence_has_every_action_and_each_upgrade_changes_a_value(self):
        for seed in range(200):
            actions = [step.action for step, _ in drawn(seed)]
            self.assertEqual(len(actions), 12)
            self.assertEqual(set(actions), {"upgrade", "failing_upgrade", "kubectl_scale", "rollback", "kill"})
            self.assertLess(actions.index("upgrade"), actions.index("rollback"))
            for step, values in drawn(seed):
                self.assertEqual(step.applied(values) != values, bool(step.changes), step)

    def test_only_a_settings_readers_restart(self):
        for path, value, tiers in (
            ("telemetry.log", steps.VERBOSE, set()),
            ("store.replicas", 4, set()),
            ("config.ingress.max_size", "10 MiB", {"ingress", "access"}),
        ):
            changed = steps.Step("upgrade", {path: value}).applied(START)
            self.assertEqual((steps.restarted(START, changed), steps.restarted(changed, START)), (tiers, tiers))

    def test_scaling_is_no_restart(self):
        for after, needed, is_wrong in (
            ("abc", set(), False),
            ("a", set(), False),
            ("c", set(), True),
            ("ac", set(), True),
            ("cd", {"queue"}, False),
            ("ac", {"queue"}, True),
        ):
            wrong = steps.wrong_restarts({"queue": set("ab")}, {"queue": set(after)}, needed)
            self.assertEqual(bool(wrong), is_wrong, (after, needed))


class Drift(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.clean = chart.rendered({"ingress": {"autoscaling": {"enabled": True}}})
        chart.named(cls.clean, "Deployment", "-ingress")["spec"]["replicas"] = 2

    def setUp(self):
        self.found = copy.deepcopy(self.clean)

    def differences(self):
        return list(drift.differences(drift.comparable(self.found), drift.comparable(self.clean)))

    def test_history_and_allocations_are_ignored(self):
        earlier = copy.deepcopy(chart.named(self.found, "ConfigMap", chart.settings_name(self.found, "queue")))
        earlier["metadata"]["name"] = "mail-postino-queue-0123456789"
        self.found.append(earlier)
        chart.named(self.found, "ConfigMap", "-config")["metadata"]["annotations"]["postino/founded"] = "true"
        chart.named(self.found, "Deployment", "-ingress")["spec"]["replicas"] = 7
        service = chart.named(self.found, "Service", "-smtp")
        service["metadata"]["uid"], service["status"] = "1", {"loadBalancer": {}}
        service["spec"]["clusterIP"], service["spec"]["ports"][0]["nodePort"] = "10.217.0.9", 30025
        self.assertEqual(self.differences(), [])

    def test_counts_settings_and_missing_objects_are_found(self):
        chart.named(self.found, "Deployment", "-queue")["spec"]["replicas"] = 7
        self.assertEqual(self.differences(), ["Deployment/mail-postino-queue.spec.replicas: 7, not 2"])
        chart.named(self.found, "ConfigMap", chart.settings_name(self.found, "queue"))["data"]["queue.toml"] += "#"
        self.found.remove(chart.named(self.found, "PodDisruptionBudget", "-store"))
        self.assertEqual(len(self.differences()), 3)


class Recipes(unittest.TestCase):
    def test_each_is_a_shell_script(self):
        for script in readme_page.recipes().values():
            subprocess.run(["bash", "-n", "-c", script], check=True)

    def test_the_commands_with_stand_ins_provide_the_trials_image(self):
        trial = chart.objects(chart.template(f"{chart.CHART}/values-trial.yaml"))
        image = dict(chart.tiers(trial))["store"]["containers"][0]["image"]
        self.assertEqual(
            re.findall(r"(?m)^(?:kind|docker) .*", "".join(readme_page.recipes().values())),
            [
                "kind create cluster",
                f"docker build -f deploy/Dockerfile -t {image} .",
                f"kind load docker-image {image}",
            ],
        )
