"""A changed setting replaces the pods of the roles that read it, and no others."""
import json
import shutil
import tempfile
import tomllib
import unittest
from functools import reduce
from pathlib import Path
from typing import Any

import binary
import chart
import golden
import yaml

Tree = dict[str, Any]
# A running process learns these from the cluster.
STORE_LISTS = ("store.join", "store_client.endpoints")
# A running process takes these from its file.
LIVE = ("telemetry.log", "telemetry.sampling", "telemetry.read_sampling")

# Gives the name of a role's ConfigMap for each case, in one run of helm. A case has the operator's `config`, and the
# settings that the chart derives from other values.
NAMES = """
{{- include "postino.defaults" . -}}
names:
{{- range .Files.Get "cases.json" | fromJsonArray }}
{{- $_ := set $.Values "config" (.config | default dict) }}
{{- $settings := dict }}
{{- include "postino.config" (list $ .role $settings) }}
- {{ include "postino.settingsName" (list $ .role (mergeOverwrite $settings (.derived | default dict))) }}
{{- end }}
"""


def change(setting: Tree, schema: Tree) -> Tree:
    """A case with another value for a row of `postino config reference --json`."""
    # The chart has its own default for this setting.
    default = True if setting["name"] == "store.join_unlisted" else setting["default"]
    others = {bool: not default, int: 77, float: 0.77, list: ["other"], dict: {"other": {"host": "other.test"}}}
    value: Any = others.get(type(default), "77Mi")
    path = setting["name"].split(".")
    is_allowed = reduce(lambda inner, key: inner.get("properties", {}).get(key, {}), ["config", *path], schema)
    # Released schemas allow store.join, but the chart always sets it.
    if is_allowed and path != ["store", "join"]:
        return {"config": chart.nested(setting["name"], value)}
    return {"derived": chart.nested(setting["name"], value)}


def names(cases: list[Tree]) -> list[str]:
    with tempfile.TemporaryDirectory() as directory, chart.written(chart.LEAST) as values:
        copy = Path(shutil.copytree(chart.CHART, f"{directory}/postino"))
        (copy / "templates/NOTES.txt").unlink()
        (copy / "templates/objects.yaml").write_text(NAMES)
        (copy / "cases.json").write_text(json.dumps(cases))
        text = chart.helm("template", chart.RELEASE, str(copy), "-n", chart.NAMESPACE, "-f", values)
    return list(yaml.safe_load(text)["names"])


def pod_templates(objects: list[Tree]) -> Tree:
    return {one["metadata"]["name"].rsplit("-", 1)[-1]: one["spec"]["template"]
            for one in objects if one["kind"] in ("StatefulSet", "Deployment")}


class Readers(unittest.TestCase):
    @unittest.skipUnless(binary.PATH, binary.MISSING)
    def test_the_table_is_that_of_the_binary(self) -> None:
        self.assertEqual(Path(golden.READERS).read_text(), golden.wanted_readers(), "run tests/chart.sh --update")

    @unittest.skipUnless(binary.PATH, binary.MISSING)
    def test_each_setting_renames_the_settings_of_exactly_its_readers(self) -> None:
        schema = json.loads(Path(golden.SCHEMA).read_text())
        # By role and setting. One case changes all that the role does not read.
        cases: dict[tuple[str, str], Tree] = {(role, "unread"): {"role": role} for role in chart.ROLES}
        for setting in json.loads(binary.run("config", "reference", "--json")):
            for role in chart.ROLES:
                restarts = role in setting["readers"] and setting["name"] not in STORE_LISTS + LIVE
                key = (role, setting["name"] if restarts else "unread")
                cases[key] = chart.merged(cases.get(key, {"role": role}), change(setting, schema))
        objects = chart.rendered({})
        mounted = {role: chart.settings_name(objects, role) for role in chart.ROLES}
        found = zip(cases, names(list(cases.values())), strict=True)
        self.assertEqual([key for key, name in found if name == mounted[key[0]]],
                         [(role, "unread") for role in chart.ROLES])

    @unittest.skipUnless(binary.PATH, binary.MISSING)
    def test_the_readers_of_a_setting_get_one_value(self) -> None:
        """Otherwise `cluster status` would report a difference. It ignores the expected ones."""
        objects = chart.objects(chart.template(chart.values_of("full")))
        files = {role: tomllib.loads(chart.settings(objects, role)) for role in chart.ROLES}
        for row in json.loads(binary.run("config", "reference", "--json")):
            if len({repr(chart.at(files[role], row["name"])) for role in row["readers"]}) > 1:
                self.assertRegex(row["name"],
                                 r"^listen\.|\.endpoints$|_files?$|^auth\.concurrency$|^web\.\w*hostname$")

    def test_a_setting_restarts_the_pods_that_read_it(self) -> None:
        before = pod_templates(chart.rendered({}))
        for setting, roles in (
            ("recovery.period = '90d'", "store"),
            ("balancer.enabled = false", "store"),
            ("quota.warn_at = [90]", "store"),
            ("inbound.internal_servers = ['10.0.0.9/32']", "routing ingress"),
            ("store.recipients_limit = 2000", "store queue"),
            ("objective.target = 0.999", "queue ingress"),
            ("ingress.max_size = '10Mi'", "ingress access"),
            ("ingress.rates.user_recipients_per_day = 9", "store ingress"),
        ):
            after = pod_templates(chart.rendered({"config": tomllib.loads(setting)}))
            self.assertEqual({role for role in after if after[role] != before[role]}, set(roles.split()), setting)

    def test_the_log_filter_and_sampling_reach_running_pods(self) -> None:
        values = {"telemetry": {"log": "warn", "sampling": 0.5, "readSampling": 0.25},
                  "queue": {"telemetry": {"log": "debug", "sampling": None, "readSampling": 0}}}
        objects = chart.rendered(values)
        templates = pod_templates(objects)
        self.assertEqual(templates, pod_templates(chart.rendered({})))
        for role in chart.ROLES:
            file = tomllib.loads(chart.settings(objects, role))
            self.assertEqual([chart.at(file, name) for name in LIVE],
                             ["debug", 0.5, 0] if role == "queue" else ["warn", 0.5, 0.25], role)
            container = templates[role]["spec"]["containers"][0]
            mount, = (one for one in container["volumeMounts"] if one["name"] == "config")
            self.assertNotIn("subPath", mount)
            self.assertEqual(container["args"][-1], f"{mount['mountPath']}/postino.toml")


class Spellings(unittest.TestCase):
    def test_a_size_of_kubernetes_counts_in_the_budgets(self) -> None:
        short, long = (chart.settings(chart.rendered({"config": {"access": {"message_memory": size}}}), "access")
                       for size in ("2Gi", "2 GiB"))
        self.assertEqual(short.replace('"2Gi"', '"2 GiB"'), long)

    def test_routing_may_reach_a_resolver_without_a_port(self) -> None:
        for address, network in (("10.96.0.53", "10.96.0.53/32"), ("fd00::1:54", "fd00::1:54/128"),
                                 ("[fd00::1]", "fd00::1/128")):
            objects = chart.rendered({"config": {"routing": {"dns": address}}})
            rules = chart.named(objects, "NetworkPolicy", "-routing")["spec"]["egress"]
            rule, = (one for one in rules if one.get("to") == [{"ipBlock": {"cidr": network}}])
            self.assertEqual([port["port"] for port in rule["ports"]], [53, 53], address)
