"""A changed value replaces the pods that need it, and no others."""
import tomllib
import unittest

import chart
from test_readers import pod_templates

# The argument of --set, and the tiers that it restarts.
CHANGES = (
    ("store.replicas=1", ""),
    ("store.replicas=5", ""),
    ("routing.replicas=5,queue.replicas=5,ingress.replicas=5,access.replicas=5", ""),
    (",".join(f"{tier}.autoscaling.enabled=true" for tier in chart.ROLES[1:]), ""),
    ("ingress.autoscaling.enabled=true,keda.enabled=true", ""),
    ("services.smtp.type=NodePort,services.imap.annotations.team=mail", ""),
    ("networkPolicy.enabled=false", ""),
    ("networkPolicy.smtp.cidrs={192.0.2.0/24}", ""),
    ("prometheusRule.enabled=true,podMonitor.enabled=true,dashboards.enabled=true,probe.test=true", ""),
    ("backup.enabled=true", ""),
    ("backup.enabled=true,backup.bucket.url=s3://backups/mail,backup.bucket.existingSecret=bucket", ""),
    ("provision.domains={example.org},provision.accounts[0].address=alice@example.org", ""),
    ("cluster.init=false,store.repairRevision=4,store.persistence.whenScaled=Delete", ""),
    ("cluster.holdLevel=13", "store"),
    ("store.resources.limits.memory=4Gi", "store"),
    ("postmaster=alice@example.org", "routing"),
    ("queue.podAnnotations.team=mail", "queue"),
    ("ingress.resources.limits.memory=4Gi", "ingress"),
    ("access.resources.limits.memory=4Gi", "access"),
    ("smartHost.host=smtp.example.net", "routing queue"),
    ("preStopSeconds=40", "ingress access"),
    ("proxyProtocol.trustedNetworks={10.0.0.0/8}", "ingress access"),
    ("rspamd.enabled=true", "ingress access"),
    # These three read the section [public].
    ("services.imap.hostname=mailboxes.example.org", "routing ingress access"),
    ("services.web.enabled=true", "routing ingress access"),
    ("jaeger.enabled=true", "store routing queue ingress access"),
)


class Restarts(unittest.TestCase):
    def test_a_value_restarts_exactly_the_tiers_that_need_it(self) -> None:
        before = pod_templates(chart.rendered({}))
        for change, tiers in CHANGES:
            with self.subTest(change):
                after = pod_templates(chart.rendered({}, "--set", change))
                self.assertEqual({tier for tier in chart.ROLES if after[tier] != before[tier]}, set(tiers.split()))

    def test_no_feature_brings_the_number_of_stores_into_a_pod(self) -> None:
        for name in chart.SETS:
            with self.subTest(name):
                texts = (chart.template(chart.values_of(name), "--set", f"store.replicas={count}") for count in (1, 6))
                one, six = (pod_templates(chart.objects(text)) for text in texts)
                for tier in chart.ROLES:
                    self.assertEqual(one[tier], six[tier], tier)

    def test_a_pod_that_starts_later_is_told_of_every_store(self) -> None:
        """So it starts whichever of them are down."""
        service = "mail-postino-store.post.svc.cluster.local"
        for count in (1, 3, 5):
            objects = chart.rendered({"store": {"replicas": count}})
            stores = [f"http://mail-postino-store-{n}.{service}:2090" for n in range(count)]
            for tier in chart.ROLES:
                self.assertEqual(tomllib.loads(chart.settings(objects, tier))["store_client"]["endpoints"], stores)
