"""Who sets spec.replicas. tests/pods/transitions.py tries the same with a real API server."""

import unittest
from typing import Any

import chart
from test_upgrade import installed, upgrade

Object = dict[str, Any]
AUTOSCALED = {"ingress": {"autoscaling": {"enabled": True}}}
INGRESS = "deployments/mail-postino-ingress"
REFRESH = (
    "--refresh=app.kubernetes.io/component in (store,routing,queue,ingress,access),"
    "app.kubernetes.io/instance=mail,app.kubernetes.io/name=postino"
)


def entry(operation: str, *fields: str) -> Object:
    return {"operation": operation, "fieldsV1": {"f:spec": {f"f:{name}": {} for name in fields}}}


APPLIED, APPLIED_COUNT = entry("Apply", "selector"), entry("Apply", "selector", "replicas")
MERGED, SCALED = entry("Update", "selector"), entry("Update", "replicas")


def hooks(objects: list[Object]) -> dict[str, Object]:
    """The container of each hook, by its event."""
    pods = [one for one in objects if one["kind"] == "Pod" and "-workloads-" in one["metadata"]["name"]]
    return {pod["metadata"]["annotations"]["helm.sh/hook"]: pod["spec"]["containers"][0] for pod in pods}


def count(objects: list[Object]) -> int | None:
    return chart.named(objects, "Deployment", "-ingress")["spec"].get("replicas")


class Replicas(unittest.TestCase):
    def test_an_upgrade_neither_resets_nor_contests_the_running_count(self) -> None:
        fixed = {"ingress": {"replicas": 3}}
        for before, owners, after, stated, needs_hook in (
            (fixed, [APPLIED_COUNT], fixed, 3, False),
            (fixed, [APPLIED_COUNT], AUTOSCALED, None, True),
            (fixed, [APPLIED_COUNT], AUTOSCALED | {"workloadsHook": False}, 6, False),
            (AUTOSCALED, [APPLIED], AUTOSCALED, None, False),
            (AUTOSCALED, [APPLIED, SCALED], AUTOSCALED, None, True),
            (AUTOSCALED, [APPLIED, SCALED], fixed, 3, True),
            # A three-way merge, also beside another client that applies.
            (fixed, [MERGED, SCALED, entry("Apply", "paused")], AUTOSCALED, 6, False),
            (AUTOSCALED, [MERGED, SCALED], AUTOSCALED, None, False),
        ):
            with self.subTest(before=before, owners=owners, after=after):
                cluster = installed(before)
                ingress = chart.named(cluster, "Deployment", "-ingress")
                ingress["metadata"]["managedFields"], ingress["spec"]["replicas"] = owners, 6
                objects = upgrade(cluster, after)
                self.assertEqual((count(objects), "pre-upgrade" in hooks(objects)), (stated, needs_hook))

    def test_a_new_tier_has_no_count_and_a_rollback_keeps_the_autoscaler_s(self) -> None:
        objects = chart.rendered(AUTOSCALED)
        self.assertIsNone(count(objects))
        found = hooks(objects)
        self.assertEqual(found.keys(), {"pre-rollback", "post-rollback"})
        before = [one.partition("=")[0] for one in found["pre-rollback"]["args"]]
        self.assertEqual(sorted(before), ["--disown"] * len(chart.ROLES) + ["--record"])
        self.assertEqual(found["post-rollback"]["args"], [REFRESH, f"--restore={INGRESS}=1"])

    def test_only_a_new_filter_or_sampling_refreshes_the_running_pods(self) -> None:
        cluster = installed({})
        for values, arguments in (
            ({"queue": {"telemetry": {"log": "debug"}}}, [REFRESH]),
            ({"telemetry": {"readSampling": 0.5}}, [REFRESH]),
            ({"store": {"replicas": 5}}, None),
        ):
            with self.subTest(values=values):
                self.assertEqual(hooks(upgrade(cluster, values)).get("post-upgrade", {}).get("args"), arguments)

    def test_the_hook_s_rights_are_temporary_and_name_the_workloads(self) -> None:
        objects = chart.rendered({})
        for kind in ("ServiceAccount", "Role", "RoleBinding", "NetworkPolicy"):
            policy = chart.named(objects, kind, "-workloads")["metadata"]["annotations"]["helm.sh/hook-delete-policy"]
            self.assertEqual(policy, "before-hook-creation,hook-succeeded,hook-failed")
        *workloads, pods = chart.named(objects, "Role", "-workloads")["rules"]
        self.assertEqual(pods, {"apiGroups": [""], "resources": ["pods"], "verbs": ["list", "patch"]})
        names = {name for rule in workloads for name in rule["resourceNames"]}
        self.assertEqual(names, {f"mail-postino-{role}" for role in chart.ROLES})
        self.assertNotIn("rbac.authorization", chart.template(chart.LEAST | {"workloadsHook": False}))

    def test_each_hook_that_refuses_a_rollback_has_the_remedy(self) -> None:
        objects = chart.rendered({})
        guard = chart.named(objects, "Pod", "-guard-rollback")["spec"]["containers"][0]["env"]
        for text in (
            next(one["value"] for one in hooks(objects)["pre-rollback"]["env"] if one["name"] == "ADVICE"),
            next(one["value"] for one in guard if one["name"] == "REFUSED_ROLLBACK"),
            chart.named(objects, "ConfigMap", "-check-settings")["data"]["refused-rollback.txt"],
        ):
            self.assertIn("kubectl -n post delete secret -l owner=helm,name=mail,status=pending-rollback", text)
