"""The storage class of claims, and the scratch space of Jobs."""

import unittest
from typing import Any

import chart
from test_upgrade import installed, jobs, upgrade

Object = dict[str, Any]
CLAIMS = {"backup": {"enabled": True}, "rspamd": {"enabled": True}}
FAST = {"storageClassName": "fast"}


def classes(objects: list[Object]) -> dict[str, str | None]:
    """The class of every claim and claim template, by the end of its name."""
    claims = [one for one in objects if one["kind"] == "PersistentVolumeClaim"]
    claims += [claim for one in objects for claim in one.get("spec", {}).get("volumeClaimTemplates", [])]
    return {one["metadata"]["name"].split("-")[-1]: one["spec"].get("storageClassName") for one in claims}


def claim(name: str, storage_class: str = "", *, declared: bool = False) -> Object:
    """A claim as the API server shows it. No manager owns a default class, and a claim without a class waits."""
    fields: Object = {"f:accessModes": {}} | ({"f:storageClassName": {}} if declared else {})
    managed = [{"manager": "helm", "fieldsV1": {"f:spec": fields}}]
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "namespace": "post", "managedFields": managed},
        "spec": {"storageClassName": storage_class} if storage_class else {},
        "status": {"phase": "Bound" if storage_class else "Pending"},
    }


class Volumes(unittest.TestCase):
    def refusal(self, cluster: list[Object], values: Object) -> str:
        with self.assertRaises(chart.Refused) as refused:
            upgrade(cluster, values)
        return str(refused.exception)

    def test_one_value_covers_the_claims_that_name_no_class(self) -> None:
        own = CLAIMS | {"store": {"persistence": {"storageClassName": "local"}}}
        self.assertEqual(classes(chart.rendered(own)), {"data": "local", "backup": None, "valkey": None})
        self.assertEqual(classes(chart.rendered(own | FAST)), {"data": "local", "backup": "fast", "valkey": "fast"})

    def test_an_upgrade_gives_a_class_only_to_a_claim_without_one(self) -> None:
        stores = installed(FAST)
        cluster = [*stores, claim("mail-postino-backup"), claim("mail-postino-valkey", "fast")]
        self.assertEqual(classes(upgrade(cluster, CLAIMS | FAST)), {"data": "fast", "backup": "fast", "valkey": None})
        cluster = [*stores, claim("mail-postino-backup", "fast", declared=True)]
        self.assertEqual(classes(upgrade(cluster, CLAIMS)), {"data": "fast", "backup": "fast", "valkey": None})
        said = self.refusal(cluster, CLAIMS | {"storageClassName": "slow"})
        self.assertIn("--set backup.persistence.storageClassName=fast", said)

    def test_the_steps_to_another_class_delete_no_last_copy(self) -> None:
        stores, pending = installed(), [claim(f"data-mail-postino-store-{n}") for n in range(3)]
        self.assertIn("No store has a volume yet", self.refusal(stores + pending, FAST))
        said = self.refusal([*stores, *pending[:2], claim("data-mail-postino-store-2", "slow")], FAST)
        self.assertRegex(said, r"cluster verify --quick &&\n.* delete pvc data-mail-postino-store-N ")
        singles: list[Object] = [{"store": {"replicas": 1}}, {"config": {"store": {"placement": {"replicas": 1}}}}]
        for single in singles:
            said = self.refusal(installed(single), single | FAST)
            self.assertIn("restore a backup", said)
            self.assertNotIn("delete", said)

    def test_jobs_that_read_backups_have_unlimited_scratch_space(self) -> None:
        objects = chart.rendered(CLAIMS | {"cluster": {"restore": "nightly", "restoreSkipDamaged": True}})
        (restore,) = (one for one in jobs(objects) if "-init" in one["metadata"]["name"])
        for job in (restore, chart.named(objects, "CronJob", "-backup")["spec"]["jobTemplate"]):
            self.assertIn({"name": "tmp", "emptyDir": {}}, job["spec"]["template"]["spec"]["volumes"])
