"""An upgrade that would harm the store that is there is refused; the Job that makes the cluster runs
when there is something to do."""
import copy
import re
import unittest

import api
import chart


def installed(values=None):
    """The objects of an installation, as the API server shows them: numbers and names as it has them."""
    found = chart.rendered(values or {})
    stores = chart.named(found, "StatefulSet", "-store")
    stores["status"] = {"readyReplicas": stores["spec"]["replicas"]}
    return [one for one in found if one["kind"] in ("StatefulSet", "Deployment", "ConfigMap", "Job")]


def unready(cluster, ready):
    """Only so many store pods are ready. The API server leaves a zero out."""
    chart.named(cluster, "StatefulSet", "-store")["status"] = {"readyReplicas": ready} if ready else {}
    return cluster


def upgrade(cluster, values, without=()):
    """The objects of an upgrade of what the cluster holds; it does not know some API versions."""
    with api.serving(cluster, without) as flags:
        return chart.rendered(values, "--is-upgrade", *flags)


def jobs(objects):
    return [one for one in objects if one["kind"] == "Job"]


def variable(job, name):
    """What the Job's script is told."""
    environment, = (c["env"] for c in job["spec"]["template"]["spec"]["containers"])
    return next((entry["value"] for entry in environment if entry["name"] == name), None)


FIVE = {"store": {"replicas": 5}}


def failed_to_grow():
    """A cluster of three whose Job ran into its deadline when it was to take two more stores in."""
    cluster = installed()
    jobs(cluster)[0]["status"] = {"succeeded": 1}
    return upgrade(cluster, FIVE)


def new_store(number, claim="Pending", created="2026-01-02T10:00:01Z", **status):
    """A store pod, Pending by default, and its claim in this phase."""
    def one(kind, name, time, status):
        metadata = {"name": name, "namespace": chart.NAMESPACE, "creationTimestamp": time}
        return {"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": {}, "status": status}

    name = f"mail-postino-store-{number}"
    return [one("Pod", name, created, {"phase": "Pending", **status}),
            one("PersistentVolumeClaim", f"data-{name}", "2026-01-02T10:00:00Z", {"phase": claim})]


class Guards(unittest.TestCase):
    def refused(self, cluster, values, says, without=()):
        with self.assertRaises(chart.Refused) as refused:
            upgrade(cluster, values, without)
        self.assertIn(says, str(refused.exception))

    def test_an_upgrade_that_changes_nothing_is_fine(self):
        upgrade(installed(), {})

    def test_fewer_stores_are_refused(self):
        cluster = installed({"store": {"replicas": 5}})
        self.refused(cluster, {"store": {"replicas": 3}}, "store.replicas: 5 -> 3 is refused")
        self.refused(cluster, {"store": {"replicas": 1}}, "--set store.replicas=5")

    def test_stores_that_never_ran_may_go_if_the_hook_agrees(self):
        # A storage class may bind a volume before its pod has a node.
        growing = [*unready(failed_to_grow(), 3), *new_store(3), *new_store(4, "Bound")]
        objects = upgrade(growing, {})
        self.assertEqual(chart.named(objects, "StatefulSet", "-store")["spec"]["replicas"], 3)
        guard, = chart.named(objects, "Pod", "-guard-upgrade")["spec"]["containers"]
        stores, = (one["value"] for one in guard["env"] if one["name"] == "STORES")
        self.assertEqual(len(stores.split()), 3)
        self.assertEqual([variable(job, "FOUND") for job in jobs(objects)], ["no"])
        self.refused(growing, {"store": {"repairRevision": 1}}, "store.replicas: 5 -> 3 is refused")
        self.refused(unready(growing, 2), {}, "2 of 3 store pods are ready")

    def test_a_store_that_may_have_run_is_protected_without_the_hook(self):
        growing = unready(failed_to_grow(), 3)
        for case, store in {
            "unready": new_store(3, "Bound", phase="Running"),
            "restarting": new_store(3, "Bound", containerStatuses=[{"lastState": {"terminated": {"exitCode": 1}}}]),
            "evicted, and Pending again": new_store(3, "Bound", created="2026-01-02T10:05:00Z"),
            "only its volume": new_store(3, "Bound")[1:],
        }.items():
            with self.subTest(case):
                self.refused([*growing, *store, *new_store(4)], {}, "store.replicas: 4 -> 3 is refused")
        self.refused([*growing, *new_store(3), *new_store(4, "Bound", phase="Running")], {}, "5 -> 3 is refused")

    def test_the_readiness_probe_learns_a_new_number_of_stores_after_a_rollback(self):
        cluster = installed()
        for values, events in (({}, "pre-rollback"), (FIVE, "pre-rollback,pre-upgrade")):
            found = chart.named(upgrade(cluster, values), "ConfigMap", "-rollback")
            self.assertEqual(found["metadata"]["annotations"]["helm.sh/hook"], events)
        self.assertEqual(found["data"], {chart.settings_name(cluster, "store"): "5"})
        never_rolled_back = [one for one in cluster if not one["metadata"]["name"].endswith("-rollback")]
        found = chart.named(upgrade(never_rolled_back, FIVE), "ConfigMap", "-rollback")
        self.assertEqual(found["metadata"]["annotations"]["helm.sh/hook"], "pre-rollback")

    def test_fewer_stores_are_refused_while_the_set_is_made_anew(self):
        cluster = [one for one in installed({"store": {"replicas": 5}}) if one["kind"] != "StatefulSet"]
        jobs(cluster)[0]["status"] = {"succeeded": 1}
        self.refused(cluster, {"store": {"replicas": 3}}, "store.replicas: 5 -> 3 is refused")

    def test_a_set_that_was_scaled_by_hand_counts(self):
        cluster = installed()
        chart.named(cluster, "StatefulSet", "-store")["spec"]["replicas"] = 5
        self.refused(cluster, {}, "store.replicas: 5 -> 3 is refused")

    def test_no_store_is_stopped_while_another_is_not_ready(self):
        cluster = installed()
        jobs(cluster)[0]["status"] = {"succeeded": 1}
        for ready in (2, 1, 0):
            self.refused(unready(cluster, ready), {}, f"{ready} of 3 store pods are ready")
        # Those that were added are not in yet.
        growing = unready(installed({"store": {"replicas": 5}}), 3)
        self.refused(growing, FIVE, "3 of 5 store pods are ready")
        self.refused(unready(failed_to_grow(), 0), FIVE, "0 of 5 store pods are ready")

    def test_a_repair_goes_on_and_is_said_for_one_upgrade_only(self):
        cluster = unready(installed(), 2)
        with self.assertRaises(chart.Refused) as refused:
            upgrade(cluster, {})
        revision = int(re.search(r"--set store\.repairRevision=(\d+)", str(refused.exception))[1])
        upgrade(cluster, {"store": {"repairRevision": revision}})
        self.refused(cluster, {"store": {"repairRevision": revision + 1}}, "2 of 3 store pods are ready")

    def test_no_store_is_ready_before_there_is_a_cluster(self):
        """An installation that failed is mended by an upgrade."""
        job, = jobs(upgrade(unready(installed(), 0), {}))
        self.assertEqual(variable(job, "FOUND"), "yes")

    def test_no_empty_store_takes_the_place_of_the_one_that_is_there(self):
        for before, after, keep in (
            ({}, {"fullnameOverride": "mta"}, "--set fullnameOverride=mail-postino --set nameOverride=postino"),
            ({}, {"nameOverride": "mta"}, "--set fullnameOverride=mail-postino --set nameOverride=postino"),
            # Pods would not be found by their labels.
            ({}, {"fullnameOverride": "mail-postino", "nameOverride": "mta"}, "--set fullnameOverride=mail-postino --set nameOverride=postino"),
            ({"nameOverride": "mta"}, {}, "--set fullnameOverride=mail-mta --set nameOverride=mta"),
        ):
            with self.subTest(before=before, after=after):
                cluster = installed(before)
                self.refused(cluster, after, keep)
                upgrade(cluster, dict(part.split("=") for part in keep.split() if "=" in part))

    def test_its_name_is_remembered_while_the_set_is_made_anew(self):
        cluster = [one for one in installed() if one["kind"] != "StatefulSet"]
        self.refused(cluster, {"nameOverride": "mta"}, "--set fullnameOverride=mail-postino")

    def test_the_store_of_another_release_is_not_ours(self):
        cluster = installed({"fullnameOverride": "other"})
        for one in cluster:
            one["metadata"]["labels"]["app.kubernetes.io/instance"] = "other"
        upgrade(cluster, {})

    def test_nor_is_another_one_of_a_chart_of_charts(self):
        """Each has an alias there, which is the name of its chart."""
        cluster = installed({"fullnameOverride": "mail-south", "nameOverride": "south"})
        for one in cluster:
            one["metadata"]["labels"]["helm.sh/chart"] = "south-0.1.0"
        upgrade(cluster, {})

    def test_another_number_of_shards_is_refused(self):
        for shards in (32, 128):
            self.refused(installed(), {"cluster": {"shards": shards}}, f"cluster.shards: 64 -> {shards} is refused")

    def test_volumes_do_not_change_unnoticed(self):
        persistence = lambda **values: {"store": {"persistence": values}}
        cluster = installed(persistence(storageClassName="fast"))
        same = persistence(storageClassName="fast")
        upgrade(cluster, same)
        upgrade(installed(), persistence(storageClassName=None))
        self.refused(cluster, chart.merged(same, persistence(size="50Gi")), "persistence.size: 20Gi -> 50Gi")
        # Volumes of other releases are not grown along.
        self.refused(cluster, chart.merged(same, persistence(size="50Gi")),
                     "get pvc -o name -l app.kubernetes.io/instance=mail,app.kubernetes.io/component=store")
        self.refused(cluster, persistence(storageClassName="slow"), '"fast" -> "slow" is refused')
        self.refused(cluster, chart.merged(same, persistence(accessModes=["ReadWriteOncePod"])), "accessModes")
        for key in ("labels", "annotations"):
            self.refused(cluster, chart.merged(same, persistence(**{key: {"team": "mail"}})), f"store.persistence.{key}: a StatefulSet cannot change them")

    def test_what_others_have_set_of_volumes_is_no_change(self):
        """A webhook of the cluster, or kustomize behind helm."""
        cluster = installed()
        claim, = chart.named(cluster, "StatefulSet", "-store")["spec"]["volumeClaimTemplates"]
        claim["spec"]["storageClassName"] = "fast"
        claim["metadata"]["labels"]["team"] = "mail"
        claim["metadata"]["annotations"] = {"team": "mail"}
        upgrade(cluster, {})

    def test_volumes_that_a_patch_describes_are_its_business(self):
        claims = chart.named(installed(), "StatefulSet", "-store")["spec"]["volumeClaimTemplates"]
        more = copy.deepcopy(claims[0])
        more["metadata"]["name"] = "more"
        values = {"patches": [{"kind": "StatefulSet", "merge": {"spec": {"volumeClaimTemplates": [*claims, more]}}}]}
        upgrade(installed(values), values)

    def test_a_volume_has_the_size_that_it_had_however_it_is_written(self):
        for wanted, shown in (("1024Gi", "1Ti"), ("1.5Ti", "1536Gi"), ("1000G", "1T"), ("1.1Ti", "1209462790553600m")):
            with self.subTest(wanted=wanted):
                values = {"store": {"persistence": {"size": wanted}}}
                cluster = installed(values)
                claim, = chart.named(cluster, "StatefulSet", "-store")["spec"]["volumeClaimTemplates"]
                claim["spec"]["resources"]["requests"]["storage"] = shown
                upgrade(cluster, values)
                self.refused(cluster, {"store": {"persistence": {"size": "1Gi"}}}, f"persistence.size: {shown} -> 1Gi")

    def test_another_release_of_that_name_is_not_ours(self):
        cluster = installed()
        chart.named(cluster, "StatefulSet", "-store")["spec"]["volumeClaimTemplates"] *= 2
        self.refused(cluster, {}, "it is not this chart's")

    def test_pods_with_tls_and_without_are_not_mixed(self):
        insecure = {"grpc": {"insecure": True}}
        elsewhere = {"grpc": {"tls": {"trustDomain": "mail.example"}}}
        for before, after, says in (
            (insecure, {}, "grpc: insecure -> spiffe://postino.internal is refused while pods run"),
            ({}, insecure, "delete deployment,pod -l app.kubernetes.io/instance=mail"),
            ({}, elsewhere, "spiffe://postino.internal -> spiffe://mail.example is refused"),
        ):
            with self.subTest(before=before, after=after):
                cluster = installed(before)
                self.refused(cluster, after, says)
                # As the refusal says.
                upgrade([one for one in cluster if one["kind"] != "StatefulSet"], after)

    def test_a_cluster_that_does_not_know_what_is_needed_is_told_so(self):
        without = ["cert-manager.io/v1"]
        self.refused(installed(), {}, "--set grpc.tls.existingSecrets=mail-grpc", without)
        certificates = {"grpc": {"tls": {"existingSecrets": "mail-grpc"}}}
        upgrade(installed(), certificates, without)
        manager = {"tls": {"selfSigned": False, "certManager": {"enabled": True, "issuerRef": {"name": "web"}}}}
        self.refused(installed(), chart.merged(certificates, manager), "tls.existingSecret", without)
        for values, says in (
            ({"keda": {"enabled": True}}, "keda.sh/v1alpha1, which is needed for keda.enabled"),
            ({"podMonitor": {"enabled": True}}, "monitoring.coreos.com/v1"),
            ({"gateway": {"enabled": True, "name": "edge"}}, "gateway.networking.k8s.io/v1alpha2"),
        ):
            self.refused(installed(), values, says)

    def test_other_namespaces_are_none_of_our_business(self):
        cluster = installed({"store": {"replicas": 7}})
        for one in cluster:
            one["metadata"]["namespace"] = "elsewhere"
        upgrade(cluster, {})


class OlderRelease(unittest.TestCase):
    """Only the previous release can run beside this one."""

    def running(self, version, image):
        """An installation by the chart of this version, with a pod of each role."""
        cluster = installed()
        for workload in [one for one in cluster if one["kind"] in ("StatefulSet", "Deployment")]:
            template = workload["spec"]["template"]
            template["metadata"]["labels"]["app.kubernetes.io/version"] = version
            template["spec"]["containers"][0]["image"] = image
            metadata = template["metadata"] | {"name": workload["metadata"]["name"] + "-0", "namespace": chart.NAMESPACE}
            cluster.append({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]})
        # Helm removes the Job in the first upgrade.
        return [one for one in cluster if one["kind"] != "Job"]

    def test_the_previous_release_rolls(self):
        for image in ("postino:0.6.0", "postino:0.10.0", "10.0.1.5:5000/postino:own"):
            upgrade(self.running("0.6.0", image), {})

    def test_an_older_chart_or_image_does_not_roll_even_as_a_repair(self):
        for version, image in (("0.5.0", "postino:own"), ("0.6.0", "registry.example:5000/postino:0.5.0")):
            with self.assertRaisesRegex(chart.Refused, "StatefulSet mail-postino-store is of 0.5.0. Take a backup"):
                upgrade(self.running(version, image), {"store": {"repairRevision": 1}})

    def test_it_is_upgraded_once_nothing_of_it_runs_and_gets_no_second_cluster(self):
        cluster = self.running("0.5.0", "postino:0.5.0")
        for kind in ("StatefulSet", "Deployment", "Pod"):
            with self.assertRaisesRegex(chart.Refused, f"(?s)the {kind} .*--cascade=orphan"):
                upgrade(cluster, {})
            cluster = [one for one in cluster if one["kind"] != kind]
        objects = upgrade(cluster, {})
        self.assertEqual({role for role, _ in chart.tiers(objects)}, set(chart.ROLES))
        self.assertEqual(jobs(objects), [])
        self.assertNotIn("mail-postino-guard-upgrade", dict(chart.pods(objects)))

    def test_other_refusals_come_before_the_mail_is_stopped(self):
        with self.assertRaisesRegex(chart.Refused, "cluster.shards"):
            upgrade(self.running("0.5.0", "postino:0.5.0"), {"cluster": {"shards": 32}})

    def test_pods_of_other_releases_and_components_do_not_count(self):
        for label, value in (("instance", "other"), ("name", "other"), ("component", "backup")):
            pod = chart.named(self.running("0.5.0", "postino:0.5.0"), "Pod", "-queue-0")
            pod["metadata"]["labels"][f"app.kubernetes.io/{label}"] = value
            upgrade([*installed(), pod], {})

    def test_an_evicted_pod_does_not_count(self):
        pod = chart.named(self.running("0.5.0", "postino:0.5.0"), "Pod", "-queue-0")
        upgrade([*installed(), pod | {"status": {"phase": "Failed", "reason": "Evicted"}}], {})
        with self.assertRaisesRegex(chart.Refused, "the Pod mail-postino-queue-0 is of 0.5.0"):
            upgrade([*installed(), pod | {"status": {"phase": "Pending"}}], {})


class Hook(unittest.TestCase):
    """The pods that ask the cluster itself."""

    def guards(self, objects):
        """By what they run before."""
        pods = [one for one in objects if one["kind"] == "Pod" and "-guard-" in one["metadata"]["name"]]
        return {pod["metadata"]["annotations"]["helm.sh/hook"]: pod for pod in pods}

    def test_one_runs_before_whatever_could_harm_a_cluster(self):
        cluster = installed()
        # Argo CD renders an installation each time.
        self.assertEqual(self.guards(chart.rendered({})).keys(), {"pre-rollback"})
        self.assertEqual(self.guards(upgrade(unready(installed(), 0), {})).keys(), {"pre-rollback"}, "there is no cluster yet")
        jobs(cluster)[0]["status"] = {"succeeded": 1}
        self.assertEqual(self.guards(upgrade(cluster, {})).keys(), {"pre-rollback", "pre-upgrade"})
        chart.named(cluster, "StatefulSet", "-store")["spec"]["replicas"] = 0
        self.assertEqual(self.guards(upgrade(cluster, {})).keys(), {"pre-rollback"}, "nothing runs")

    def test_a_cluster_that_did_not_grow_in_time_is_asked_all_the_same(self):
        """The new stores may have come later, and joined by themselves."""
        again = upgrade(unready(failed_to_grow(), 5), FIVE)
        self.assertIn("pre-upgrade", self.guards(again))
        self.assertEqual([variable(job, "FOUND") for job in jobs(again)], ["no"])

    def test_they_need_nothing_that_comes_with_the_upgrade(self):
        cluster = installed()
        jobs(cluster)[0]["status"] = {"succeeded": 1}
        with open(f"{chart.CHART}/files/guard.sh") as file, open(f"{chart.CHART}/files/member.sh") as shared:
            script = file.read().replace('source "${BASH_SOURCE[0]%/*}/member.sh"', shared.read().strip())
        self.assertNotRegex(script, r"(?m)^\s*source ")
        # Kubernetes would make one of them.
        self.assertNotIn("$$", script)
        for event, pod in self.guards(upgrade(cluster, {})).items():
            self.assertEqual(pod["metadata"]["labels"]["app.kubernetes.io/component"], "check")
            self.assertFalse([one for one in pod["spec"]["volumes"] if "configMap" in one])
            container, = pod["spec"]["containers"]
            self.assertEqual(container["command"], ["bash", "-c", script])
            back, = (one["value"] for one in container["env"] if one["name"] == "BACK")
            self.assertEqual(back == "yes", event == "pre-rollback")


class Backups(unittest.TestCase):
    def test_a_pod_wants_their_volume_before_the_first_is_taken(self):
        """Many classes make it only then, and `helm --wait` waits for it."""
        def claimed(objects):
            """Which claims."""
            volumes = [volume for one in jobs(objects) if "-backup-claim-" in one["metadata"]["name"]
                       for volume in one["spec"]["template"]["spec"]["volumes"]]
            return [one["persistentVolumeClaim"]["claimName"] for one in volumes if "persistentVolumeClaim" in one]

        values = {"backup": {"enabled": True}}
        first = chart.rendered(values)
        claim = chart.named(first, "PersistentVolumeClaim", "-backup")
        self.assertEqual(claimed(first), [claim["metadata"]["name"]])
        for phase, wanted in (("Pending", claimed(first)), ("Bound", [])):
            self.assertEqual(claimed(upgrade([*installed(values), claim | {"status": {"phase": phase}}], values)), wanted)
        self.assertEqual(claimed(chart.rendered(chart.merged(values, {"backup": {"persistence": {"existingClaim": "old"}}}))), [])


class Apart(unittest.TestCase):
    def test_stores_that_share_a_node_must_move_or_say_so(self):
        preferred = {"store": {"antiAffinity": "Preferred"}}

        def cluster(*nodes):
            pods = [{"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": node},
                     "metadata": {"name": f"mail-postino-store-{number}", "namespace": chart.NAMESPACE}}
                    for number, node in enumerate(nodes)]
            return [*installed(preferred), *pods]

        def rule(objects):
            return list(dict(chart.tiers(objects))["store"]["affinity"]["podAntiAffinity"])

        self.assertEqual(rule(upgrade(cluster("a", "b", "c"), {})), ["requiredDuringSchedulingIgnoredDuringExecution"])
        with self.assertRaisesRegex(chart.Refused, "store-0 and mail-postino-store-2 share the node a"):
            upgrade(cluster("a", "b", "a"), {})
        self.assertEqual(rule(upgrade(cluster("a", "b", "a"), preferred)), ["preferredDuringSchedulingIgnoredDuringExecution"])


class ClusterInit(unittest.TestCase):
    def test_the_first_installation_founds_a_cluster(self):
        job, = jobs(installed())
        self.assertEqual(variable(job, "FOUND"), "yes")

    def test_nothing_to_do_nothing_done(self):
        cluster = installed()
        jobs(cluster)[0]["status"] = {"succeeded": 1}
        self.assertEqual(jobs(upgrade(cluster, {})), [])
        # Helm has removed the Job then.
        without = [one for one in cluster if one["kind"] != "Job"]
        self.assertEqual(jobs(upgrade(without, {})), [])

    def test_a_patch_of_jobs_may_find_none(self):
        cluster = installed()
        jobs(cluster)[0]["status"] = {"succeeded": 1}
        patch = {"kind": "Job", "merge": {"metadata": {"labels": {"team": "mail"}}}}
        self.assertEqual(jobs(upgrade(cluster, {"patches": [patch]})), [])

    def test_what_was_not_finished_is_repeated(self):
        cluster = unready(installed(), 0)
        again, = jobs(upgrade(cluster, {}))
        self.assertEqual(variable(again, "FOUND"), "yes")

    def test_new_stores_are_taken_in_and_no_second_cluster_is_made(self):
        cluster = installed()
        jobs(cluster)[0]["status"] = {"succeeded": 1}
        job, = jobs(upgrade(cluster, {"store": {"replicas": 5}}))
        self.assertEqual(variable(job, "FOUND"), "no")
        self.assertEqual(len(variable(job, "STORES").split()), 5)

    def test_a_backup_is_only_restored_into_a_new_cluster(self):
        values = {"cluster": {"restore": "20260102T020000Z-3"}, "backup": {"persistence": {"existingClaim": "old"}}}
        first, = jobs(installed(values))
        self.assertEqual(variable(first, "RESTORE"), "20260102T020000Z-3")
        cluster = installed()
        jobs(cluster)[0]["status"] = {"succeeded": 1}
        later, = jobs(upgrade(cluster, chart.merged(values, {"store": {"replicas": 5}})))
        self.assertIsNone(variable(later, "RESTORE"))

    def test_a_changed_job_has_another_name(self):
        """Kubernetes refuses to change the pod of a Job."""
        cluster = installed()
        again, = jobs(upgrade(cluster, {"cluster": {"initDeadlineSeconds": 120}}))
        self.assertNotEqual(again["metadata"]["name"], jobs(cluster)[0]["metadata"]["name"])

    def test_so_has_a_patched_one_where_there_are_no_revisions(self):
        """As with Argo CD."""
        annotations = {"metadata": {"annotations": {"example.org/team": "mail"}}}
        patches = lambda kind: {"patches": [{"kind": kind, "merge": {"spec": {"template": annotations}}}]}
        plain, other, patched = (jobs(chart.rendered(values))[0]["metadata"]["name"]
                                 for values in ({}, patches("Deployment"), patches("Job")))
        self.assertEqual(plain, other)
        self.assertNotEqual(plain, patched)

    def test_somebody_else_s_job_is_not_ours(self):
        cluster = installed()
        other = copy.deepcopy(jobs(cluster)[0])
        other["metadata"]["labels"]["app.kubernetes.io/instance"] = "other"
        cluster = [one for one in cluster if one["kind"] != "Job"] + [other]
        self.assertEqual(jobs(upgrade(cluster, {})), [])

    def test_it_can_be_switched_off(self):
        self.assertEqual(jobs(installed({"cluster": {"init": False}})), [])
