"""The values for object storage, encryption and backups in a bucket."""

import json
import tomllib
import unittest

import chart
import test_monitoring
from test_upgrade import installed, upgrade

BODIES = {"url": "s3://mail/bodies", "existingSecret": "bodies"}
BACKUPS = {"url": "s3://mail/backups", "existingSecret": "backups"}
KEYS = {"existingSecret": "keys"}
ROTATED = KEYS | {"key": "key-2", "previousKeys": ["key"]}
CA = {"ca": {"existingConfigMap": "cas", "key": "s3.pem"}}
RESTORE = {"restore": "20260102T021700Z"}


def pods(objects):
    """The pods by component."""
    components = (*chart.ROLES, "cluster-init", "provision", "check-settings", "check", "guard", "backup", "verify",
                  "workloads")
    return {next(one for one in components if f"-{one}" in name): pod for name, pod in chart.pods(objects)}


def mounted(pod):
    """The paths of a pod's files that are single keys of a Secret or ConfigMap, with (its name, the key)."""
    found = {}
    for mount in pod["containers"][0]["volumeMounts"]:
        volume = next((one for one in pod["volumes"] if one["name"] == mount["name"]), {})
        for source in volume.get("projected", {}).get("sources", [volume]):
            source = source.get("secret") or source.get("configMap") or {}
            for item in source.get("items", []):
                found[f"{mount['mountPath']}/{item['path']}"] = (
                    source.get("name") or source["secretName"],
                    item["key"],
                )
    return found


def environment(pod):
    return {one["name"]: one.get("value", one.get("valueFrom")) for one in pod["containers"][0]["env"]}


def egress(objects, component):
    return chart.named(objects, "NetworkPolicy", f"-{component}")["spec"]["egress"]


def rule(port, cidr=None):
    return {"ports": [{"protocol": "TCP", "port": port}]} | ({"to": [{"ipBlock": {"cidr": cidr}}]} if cidr else {})


class Rendered(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.objects = chart.rendered(
            {
                "objectStorage": BODIES
                | CA
                | {"accessKeyIdKey": "id", "endpoint": "https://s3.example.org", "age": "7d"},
                "backup": {
                    "enabled": True,
                    "bucket": BACKUPS | CA | {"region": "north", "endpoint": "https://192.0.2.9:9000"},
                },
                "encryption": ROTATED,
                "cluster": RESTORE,
            }
        )
        cls.pods = pods(cls.objects)

    def test_the_store_settings_name_mounted_files(self):
        settings, files = tomllib.loads(chart.settings(self.objects, "store")), mounted(self.pods["store"])
        self.assertEqual(
            {key: files.get(value, value) for key, value in settings["object_storage"].items()},
            {
                "url": "s3://mail/bodies",
                "endpoint": "https://s3.example.org",
                "age": "7d",
                "delete_within": "30d",
                "cache_size": "128 MiB",
                "ca_file": ("cas", "s3.pem"),
                "access_key_id_file": ("bodies", "id"),
                "secret_access_key_file": ("bodies", "AWS_SECRET_ACCESS_KEY"),
            },
        )
        self.assertEqual(files[settings["encryption"]["key_file"]], ("keys", "key-2"))
        self.assertEqual([files[path] for path in settings["encryption"]["previous_key_files"]], [("keys", "key")])

    def test_only_the_pods_that_need_a_secret_get_it(self):
        jobs = {"backup", "cluster-init"}
        for secret, wanted in (("bodies", {"store"}), ("backups", jobs), ("keys", jobs | {"store"})):
            self.assertEqual(
                {name for name, pod in self.pods.items() if f'"{secret}"' in json.dumps(pod)}, wanted, secret
            )
        for role in chart.ROLES[1:]:
            self.assertFalse(
                {"object_storage", "encryption"} & tomllib.loads(chart.settings(self.objects, role)).keys()
            )
        self.assertNotIn("Secret", {one["kind"] for one in self.objects})
        founding = pods(chart.rendered({"encryption": KEYS, "backup": {"enabled": True, "bucket": BACKUPS}}))[
            "cluster-init"
        ]
        self.assertNotRegex(json.dumps(founding), '"keys"|"backups"')

    def test_the_backup_and_restore_jobs_get_the_bucket_and_the_keys(self):
        for name in ("backup", "cluster-init"):
            variables, files = environment(self.pods[name]), mounted(self.pods[name])
            self.assertEqual(
                [variables[key] for key in ("BACKUPS", "AWS_ENDPOINT_URL", "AWS_REGION")],
                ["s3://mail/backups", "https://192.0.2.9:9000", "north"],
            )
            for key in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
                self.assertEqual(variables[key], {"secretKeyRef": {"name": "backups", "key": key}})
            self.assertEqual(files[variables["AWS_CA_BUNDLE"]], ("cas", "s3.pem"))
            self.assertEqual(
                [files[path] for path in variables["KEY_FILES"].split()], [("keys", "key-2"), ("keys", "key")]
            )
            self.assertIn(rule(9000, "192.0.2.9/32"), egress(self.objects, name))
        self.assertFalse("claimName" in json.dumps(self.objects))
        self.assertNotIn("PersistentVolumeClaim", {one["kind"] for one in self.objects})

    def test_provider_values_reach_the_stores_and_the_jobs(self):
        table = (
            ("virtualHosted", "virtual_hosted", "AWS_VIRTUAL_HOSTED_STYLE_REQUEST", True),
            ("proxy", "proxy", "AWS_PROXY_URL", "http://proxy.example.org:3128"),
            ("stsEndpoint", "sts_endpoint", "AWS_ENDPOINT_URL_STS", "https://sts.example.org"),
            ("serverSideEncryption", "server_side_encryption", "AWS_SERVER_SIDE_ENCRYPTION", "aws:kms"),
            ("kmsKeyId", "kms_key_id", "AWS_SSE_KMS_KEY_ID", "alias/mail"),
            ("storageClass", "storage_class", "AWS_STORAGE_CLASS", "STANDARD_IA"),
        )
        values = {name: value for name, _, _, value in table}
        objects = chart.rendered(
            {
                "objectStorage": BODIES | values | {"timeout": "8s"},
                "backup": {"enabled": True, "bucket": BACKUPS | values},
                "cluster": RESTORE,
            }
        )
        settings = tomllib.loads(chart.settings(objects, "store"))["object_storage"]
        self.assertEqual(settings["timeout"], "8s")
        for _, setting, variable, value in table:
            self.assertEqual(settings[setting], value)
            for job in ("backup", "cluster-init"):
                self.assertEqual(environment(pods(objects)[job])[variable], "true" if value is True else value)

    def test_an_encrypted_backup_keeps_its_volume(self):
        objects = chart.rendered({"encryption": KEYS, "backup": {"enabled": True}})
        job = chart.named(objects, "CronJob", "-backup")["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        claim = chart.named(objects, "PersistentVolumeClaim", "-backup")["metadata"]["name"]
        self.assertIn({"name": "backups", "persistentVolumeClaim": {"claimName": claim}}, job["volumes"])
        self.assertEqual(mounted(job)[environment(job)["KEY_FILES"]], ("keys", "key"))

    def test_only_stores_reach_the_bodies(self):
        plain = chart.rendered({})
        identity = {"existingSecret": "", "serviceAccount": {"name": "s3"}}
        own = [{"to": [{"podSelector": {"matchLabels": {"app": "s3"}}}]}]
        for values, wanted in (
            ({}, [rule(443)]),
            ({"endpoint": "http://s3.storage"}, [rule(80)]),
            ({"endpoint": "https://[2001:db8::9]/"}, [rule(443, "2001:db8::9/128")]),
            (identity, [rule(443)]),
            (identity | {"endpoint": "http://192.0.2.9:8333"}, [rule(8333, "192.0.2.9/32"), rule(443)]),
            (identity | {"stsEndpoint": "https://192.0.2.7:9000"}, [rule(443), rule(9000, "192.0.2.7/32")]),
            (identity | {"proxy": "http://192.0.2.8:3128"}, [rule(3128, "192.0.2.8/32")]),
            ({"egress": own}, own),
        ):
            objects = chart.rendered({"objectStorage": BODIES | values})
            for component in (*chart.ROLES, "cluster-init", "check"):
                added = [one for one in egress(objects, component) if one not in egress(plain, component)]
                self.assertEqual(added, wanted if component == "store" else [], (values, component))

    def test_a_cloud_role_goes_only_to_the_pods_that_use_its_bucket(self):
        role = {"example.org/role": "bodies"}
        objects = chart.rendered(
            {
                "objectStorage": {"url": "s3://bodies", "serviceAccount": {"create": True, "annotations": role}},
                "backup": {"enabled": True, "bucket": {"url": "s3://backups", "serviceAccount": {"name": "theirs"}}},
                "cluster": RESTORE,
            }
        )
        hook = chart.named(objects, "Role", "-workloads")["metadata"]["annotations"]
        self.assertEqual(hook.keys(), {"helm.sh/hook", "helm.sh/hook-delete-policy"})
        accounts = {name: pod["serviceAccountName"] for name, pod in pods(objects).items()}
        self.assertEqual(
            {name: account for name, account in accounts.items() if account != "mail-postino"},
            {"store": "mail-postino-store", "backup": "theirs", "cluster-init": "theirs", "check-settings": "default"}
            | {"workloads": "mail-postino-workloads"},
        )
        self.assertEqual(
            {
                one["metadata"]["name"]: one["metadata"].get("annotations")
                for one in objects
                if one["kind"] == "ServiceAccount"
            },
            {"mail-postino": None, "mail-postino-store": role, "mail-postino-workloads": hook},
        )
        self.assertNotIn("access_key", chart.settings(objects, "store"))

    def test_a_change_restarts_the_stores_and_no_other_tier(self):
        def templates(values):
            return {
                one["metadata"]["name"]: one["spec"]["template"]
                for one in chart.rendered(values)
                if one["kind"] in ("StatefulSet", "Deployment")
            }

        values = {}
        before = templates(values)
        for change in (
            {"encryption": KEYS},
            {"encryption": ROTATED},
            {"encryption": {"previousKeys": []}},
            {"encryption": {"existingSecret": "copy"}},
            {"objectStorage": BODIES},
            {"objectStorage": {"age": "1d"}},
        ):
            values = chart.merged(values, change)
            after = templates(values)
            self.assertEqual([name for name in after if after[name] != before[name]], ["mail-postino-store"], change)
            before = after

    def test_values_without_the_new_defaults_render_the_same(self):
        """`helm upgrade --reuse-values` takes the defaults of the installed chart."""
        values = {"backup": {"enabled": True}, "prometheusRule": {"enabled": True}}
        gone = "objectStorage=null,encryption=null,backup.bucket=null,prometheusRule.pinAge=null"
        self.assertEqual(chart.rendered(values, "--set", gone), chart.rendered(values))
        values = {"objectStorage": BODIES, "encryption": KEYS}
        gone = "encryption.key=null,objectStorage.ca=null,objectStorage.serviceAccount=null"
        self.assertEqual(chart.rendered(values, "--set", gone), chart.rendered(values))

    def test_the_pin_alert_waits_for_the_retention(self):
        for values, days in (
            ({"backup": {"keep": {"days": 365}}}, 425),
            ({"prometheusRule": {"pinAge": "2400h"}}, 100),
        ):
            self.assertRegex(test_monitoring.alerts(**values)["PostinoBucketPinOld"]["expr"], f" > {days * 86400}$")


class Upgrades(unittest.TestCase):
    NOW = {"objectStorage": BODIES, "encryption": KEYS}

    def test_an_upgrade_that_makes_mail_unreadable_is_refused(self):
        for values, says in (
            ({"objectStorage": BODIES}, "--set encryption.existingSecret=keys --set encryption.key=key\n"),
            (self.NOW | {"encryption": KEYS | {"key": "key-2"}}, "--set 'encryption.previousKeys={key}'"),
            ({"encryption": KEYS}, "--set objectStorage.url=s3://mail/bodies\n"),
            (
                self.NOW | {"objectStorage": BODIES | {"url": "s3://other"}},
                "--set objectStorage.url=s3://mail/bodies\n",
            ),
        ):
            with self.subTest(values=values):
                with self.assertRaises(chart.Refused) as refused:
                    upgrade(installed(self.NOW), values)
                self.assertIn(says, str(refused.exception))
                self.assertIn("--set store.repairRevision=1", str(refused.exception))
                upgrade(installed(self.NOW), values | {"store": {"repairRevision": 1}})

    def test_both_can_be_turned_on_and_the_key_rotates(self):
        rotated = self.NOW | {"encryption": ROTATED}
        upgrade(installed(), self.NOW)
        upgrade(installed(self.NOW), rotated)
        upgrade(installed(rotated), self.NOW | {"encryption": ROTATED | {"previousKeys": []}})
