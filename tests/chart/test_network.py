"""Name resolution, service meshes and trace collectors."""

import re
import unittest
from collections.abc import Iterator
from ipaddress import ip_network
from typing import Any

import chart

Values = dict[str, Any]
EVERY_POD = {
    "provision": {"domains": ["example.org"]},
    "rspamd": {"enabled": True, "existingSecret": "rspamd"},
    "jaeger": {"enabled": True},
}


def everything(values: Values) -> str:
    """The manifests of the set "full", with every kind of pod and these values."""
    with chart.written(chart.merged(EVERY_POD, values)) as path:
        return str(chart.template(chart.values_of("full"), "-f", path))


def pod_metadata(manifests: str) -> Iterator[tuple[str, Values]]:
    for one in chart.objects(manifests):
        if one["kind"] == "Pod":
            yield one["metadata"]["name"], one["metadata"]
        elif one["kind"] in ("StatefulSet", "Deployment", "Job", "CronJob"):
            yield one["metadata"]["name"], one["spec"].get("jobTemplate", one)["spec"]["template"]["metadata"]


class Names(unittest.TestCase):
    def test_the_chart_s_names_are_resolved_before_the_search_list(self) -> None:
        for domain in ("cluster.local", "k8s"):
            manifests = everything({"clusterDomain": domain})
            hosts = set(re.findall(rf"[-.a-z0-9]+\.svc\.{domain}", manifests))
            self.assertIn(f"mail-postino-routing.post.svc.{domain}", hosts)
            for name, pod in chart.pods(chart.objects(manifests)):
                # Jaeger resolves none of the chart's names.
                if not name.endswith("-jaeger"):
                    options = {option["name"]: option["value"] for option in pod["dnsConfig"]["options"]}
                    self.assertLessEqual(int(options["ndots"]), min(host.count(".") for host in hosts), name)
                    self.assertGreater(int(options["ndots"]), "minio.storage.svc".count("."), name)


class Destinations(unittest.TestCase):
    def test_an_exception_goes_to_the_networks_that_strictly_contain_it(self) -> None:
        cidrs = ["0.0.0.0/0", "10.0.8.0/24", "172.16.0.0/12", "::/0", "FD00:0:1::/48", "2001:db8::/33", "64:ff9b::/96"]
        exceptions = ["10.0.0.0/8", "10.0.8.128/25", "172.31.0.0/16", "172.32.0.0/16", "fc00::/7", "fd00:0:1:2::/64"]
        exceptions += ["2001:db8:8000::/48", "2001:db8:7fff:0:0:0:0:1/128", "64:ff9b::10.0.0.0/104"]
        for listed in (cidrs, cidrs[1:3]):
            objects = chart.rendered({"networkPolicy": {"smtp": {"cidrs": listed, "except": exceptions}}})
            rules = chart.named(objects, "NetworkPolicy", "-queue")["spec"]["egress"]
            (peers,) = (rule["to"] for rule in rules if {"protocol": "TCP", "port": 25} in rule["ports"])
            self.assertEqual([peer["ipBlock"]["cidr"] for peer in peers], listed)
            for block in (peer["ipBlock"] for peer in peers):
                whole = ip_network(block["cidr"])
                parts = [one for one in exceptions if ip_network(one).version == whole.version]
                self.assertEqual(block.get("except", []), [one for one in parts if ip_network(one).subnet_of(whole)])

    def test_a_tier_reaches_the_servers_that_its_settings_name(self) -> None:
        routes = ["example.org=old.example.org:25", "a.example=10.0.0.9:2525", "b.example=mx.old.svc.cluster.local:26"]
        hooks = ["http://shop.shop.svc:8080", "http://10.0.0.7", "https://a.b.svc.example.org:8443"]
        objects = chart.rendered({
            "services": {"web": {"enabled": True}},
            "smartHost": {"host": "relay.relays.svc.cluster.local"},
            "config": {
                "routing": {"routes": routes},
                "outbound": {"mta_sts": False},
                "web": {"egress": {
                    "allowed_networks": ["10.1.2.0/24"],
                    "webhook_hosts": [{"url": url, "accounts": ["example.org"]} for url in hooks],
                }},
            },
            "networkPolicy": {"smtp": {"cidrs": ["192.0.2.0/24"]}, "dns": [{"ports": [{"port": 53}]}]},
        })

        def outside(role: str) -> set[tuple[str, int]]:
            """Each network or namespace, with a port."""
            return {
                (peer["ipBlock"]["cidr"] if "ipBlock" in peer
                 else peer["namespaceSelector"]["matchLabels"]["kubernetes.io/metadata.name"], port["port"])
                for rule in chart.named(objects, "NetworkPolicy", f"-{role}")["spec"]["egress"]
                for peer in rule.get("to", []) if "podSelector" not in peer
                for port in rule["ports"]
            }

        def internet(*ports: int) -> set[tuple[str, int]]:
            return {("192.0.2.0/24", port) for port in ports}

        routed = internet(25, 26) | {("10.0.0.9/32", 2525), ("old", 26)}
        self.assertEqual({role: outside(role) for role in chart.ROLES}, {
            "routing": routed,
            "queue": routed | internet(587) | {("relays", 587)},
            "access": internet(443, 8080, 8443) | {("shop", 8080), ("10.0.0.7/32", 80), ("10.1.2.0/24", 443)},
            "ingress": set(),
            "store": set(),
        })


class Mesh(unittest.TestCase):
    def test_every_pod_can_opt_out_of_sidecars(self) -> None:
        labels = {"sidecar.istio.io/inject": "false", "app.kubernetes.io/component": "other"}
        values = {"podDefaults": {"podLabels": labels}, "commonPodAnnotations": {"linkerd.io/inject": "disabled"}}
        components = set()
        for name, metadata in pod_metadata(everything(values)):
            self.assertEqual(metadata["labels"].get("sidecar.istio.io/inject"), "false", name)
            self.assertEqual(metadata.get("annotations", {}).get("linkerd.io/inject"), "disabled", name)
            components.add(metadata["labels"]["app.kubernetes.io/component"])
        others = {"cluster-init", "provision", "backup", "check", "jaeger", "rspamd", "valkey"}
        self.assertLessEqual({*chart.ROLES, *others}, components)

    def test_a_tier_s_annotations_win(self) -> None:
        values = {"commonPodAnnotations": {"a": "common"}, "queue": {"podAnnotations": {"a": "own"}}}
        for name, metadata in pod_metadata(everything(values)):
            self.assertEqual(metadata["annotations"]["a"], "own" if name.endswith("-queue") else "common", name)


class Collector(unittest.TestCase):
    def test_the_policies_open_the_port_that_a_tier_s_variables_name(self) -> None:
        peers = [{"ipBlock": {"cidr": "192.0.2.0/24"}}]

        def opened(values: Values) -> dict[str, list[int]]:
            objects = chart.rendered(values | {"networkPolicy": {"otlpTo": peers}})
            rules = {role: chart.named(objects, "NetworkPolicy", f"-{role}")["spec"]["egress"] for role in chart.ROLES}
            return {
                role: [port["port"] for rule in egress if rule.get("to") == peers for port in rule["ports"]]
                for role, egress in rules.items()
            }

        def endpoint(name: str = "ENDPOINT", **source: Any) -> Values:
            return {"extraEnv": [{"name": f"OTEL_EXPORTER_OTLP_{name}", **source}]}

        values = {
            "podDefaults": endpoint(value="http://[$(NODE_IP)]:14317"),
            "routing": endpoint("TRACES_ENDPOINT", value="https://collector/v1/a:1"),
            "queue": endpoint(valueFrom={"secretKeyRef": {"name": "otlp", "key": "url"}}),
            "ingress": endpoint(value="http://collector"),
            "access": endpoint(value=""),
        }
        wanted = {"store": [14317], "routing": [443], "queue": [4317, 4318], "ingress": [80], "access": []}
        self.assertEqual(opened(values), wanted)
        # The setting wins over the variables.
        setting = {"telemetry": {"otlpEndpoint": "http://collector:1234"}}
        self.assertEqual(opened(values | setting), dict.fromkeys(chart.ROLES, [1234]))
