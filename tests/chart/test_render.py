"""What is rendered is what was right once, and what Kubernetes takes."""
import functools
import json
import os
import re
import tempfile
import tomllib
import unittest

import jsonschema
import kubernetes_validate

import binary
import chart
import golden

# The oldest that Chart.yaml allows, and the newest that is known.
VERSIONS = ("1.30", "1.37")
# The validator would parse all of Kubernetes' schemas again for each object.
kubernetes_validate.utils.schema_contents = functools.cache(kubernetes_validate.utils.schema_contents)


def custom(kind):
    """Our schema of a kind that is not Kubernetes' own; None for one that is."""
    path = f"{chart.HERE}/crds/{kind}.json"
    if not os.path.exists(path):
        return None
    with open(path) as file:
        return json.load(file)


def pre_stop_seconds(container):
    """The shortest and the longest time that its preStop hook takes."""
    hook = container.get("lifecycle", {}).get("preStop", {})
    if "exec" in hook:
        return [int(seconds) for seconds in hook["exec"]["command"][4:6]]
    return [hook.get("sleep", {}).get("seconds", 0)] * 2


class Render(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.rendered = golden.files()
        cls.objects = {name: chart.objects(cls.rendered[f"{name}.yaml"]) for name in chart.SETS}

    def each(self):
        for name in chart.SETS:
            with self.subTest(values=name):
                yield name, self.objects[name]

    def test_helm_finds_nothing_to_lint(self):
        for name in chart.SETS:
            with self.subTest(values=name):
                said = chart.helm("lint", "--strict", chart.CHART, "-f", chart.values_of(name))
                self.assertNotRegex(said, r"\[(WARNING|ERROR)\]")

    def test_the_schema_follows_the_values_and_the_binary(self):
        with open(golden.SCHEMA) as file:
            self.assertEqual(file.read(), golden.wanted_schema(), "tests/chart.sh --update")
        if not binary.PATH:
            self.skipTest(f"compared with the values only: {binary.MISSING}")

    def test_the_golden_files_are_what_is_rendered(self):
        self.assertEqual(sorted(os.listdir(f"{chart.HERE}/golden")), sorted(self.rendered))
        for name, text in self.rendered.items():
            with self.subTest(file=name), open(golden.path(name)) as file:
                self.assertEqual(file.read(), text, "tests/chart.sh --update")

    def test_kubernetes_takes_every_object(self):
        for _, objects in self.each():
            for one in objects:
                schema = custom(one["kind"])
                with self.subTest(kind=one["kind"], object=one["metadata"]["name"]):
                    if schema:
                        jsonschema.Draft202012Validator(schema).validate(one)
                        continue
                    for version in VERSIONS:
                        kubernetes_validate.validate(one, version, strict=True)

    def test_no_object_is_there_twice(self):
        for _, objects in self.each():
            names = [(one["kind"], one["metadata"]["name"]) for one in objects]
            self.assertEqual(len(names), len(set(names)))

    def test_all_pods_are_restricted(self):
        """As the restricted pod security standard wants it, and a root file system that stays."""
        for _, objects in self.each():
            for name, pod in chart.pods(objects):
                with self.subTest(pod=name):
                    self.assertIs(pod["securityContext"]["runAsNonRoot"], True)
                    self.assertEqual(pod["securityContext"]["seccompProfile"], {"type": "RuntimeDefault"})
                    self.assertIs(pod["automountServiceAccountToken"], False)
                    for container in pod["containers"]:
                        self.assertEqual(container["securityContext"], {
                            "allowPrivilegeEscalation": False,
                            "readOnlyRootFilesystem": True,
                            "capabilities": {"drop": ["ALL"]},
                        })
                        self.assertIn("memory", container["resources"]["limits"])

    def test_openshift_says_who_pods_run_as(self):
        """It refuses those that want a user or group that is not their namespace's."""
        openshift = ("--api-versions", "security.openshift.io/v1")
        for flags, wanted in (((), {"runAsUser", "runAsGroup", "fsGroup"}), (openshift, set())):
            objects = chart.rendered({name: {"enabled": True} for name in ("backup", "jaeger", "rspamd")}, *flags)
            for name, pod in chart.pods(objects):
                self.assertEqual({"runAsUser", "runAsGroup", "fsGroup"} & pod["securityContext"].keys(), wanted, name)
            for one in objects:
                if one["kind"] == "Pod":
                    # No controller makes these: they would have what the operator may.
                    self.assertEqual(one["metadata"]["annotations"]["openshift.io/required-scc"], "restricted-v2")

    def test_scripts_can_hold_what_no_pipe_does(self):
        """The root file system is read-only, and bash puts long here-strings into /tmp."""
        for _, objects in self.each():
            for name, pod in chart.pods(objects):
                if name.endswith("-check-settings"):
                    self.assertNotIn("<<", chart.named(objects, "ConfigMap", name)["data"]["check-settings.sh"])
                    continue
                container, = pod["containers"]
                if container.get("command", [""])[0] != "bash":
                    continue
                volumes = {one["mountPath"]: one["name"] for one in container["volumeMounts"]}
                self.assertIn("emptyDir", next(one for one in pod["volumes"] if one["name"] == volumes["/tmp"]), name)

    def test_services_lead_to_ports_that_pods_have(self):
        for _, objects in self.each():
            templates = [one["spec"]["template"] for one in objects if one["kind"] in ("StatefulSet", "Deployment")]
            for service in (one for one in objects if one["kind"] == "Service"):
                selector = service["spec"]["selector"].items()
                behind = [t for t in templates if selector <= t["metadata"]["labels"].items()]
                with self.subTest(service=service["metadata"]["name"]):
                    self.assertEqual(len(behind), 1)
                    ports = {port["name"] for port in behind[0]["spec"]["containers"][0]["ports"]}
                    self.assertLessEqual({port["targetPort"] for port in service["spec"]["ports"]}, ports)

    def test_a_name_leads_to_one_address_and_is_in_the_certificate(self):
        """Each load balancer has an address of its own."""
        notes = self.rendered["minimal.txt"]
        records = re.findall(r"(?m)^   (\S+)\.   A/AAAA   <address of (\S+)>$", notes)
        services = dict(records)
        self.assertEqual(len(services), len(records))
        balancers = [one["metadata"]["name"] for one in self.objects["minimal"] if one.get("spec", {}).get("type") == "LoadBalancer"]
        self.assertEqual(sorted(services.values()), sorted(balancers))
        public = tomllib.loads(chart.settings(self.objects["minimal"], "routing"))["public"]
        for port, service in ((993, "imap"), (465, "submission")):
            told = re.findall(rf"(?m) (\S+):{port} \(TLS\)", notes) + [public[service]]
            self.assertEqual([services[name] for name in told], [f"mail-postino-{service}"] * 2)
        for role in ("ingress", "access"):
            settings = tomllib.loads(chart.settings(self.objects["minimal"], role))
            self.assertEqual({settings["hostname"], *settings["tls"]["names"]}, set(services))
        manager = {"enabled": True, "issuerRef": {"name": "web"}}
        objects = chart.rendered({"tls": {"selfSigned": False, "certManager": manager}})
        self.assertEqual(set(chart.named(objects, "Certificate", "mail-postino")["spec"]["dnsNames"]), set(services))

    def test_the_notes_have_an_operator_s_commands_run_where_his_certificate_is(self):
        for name in ("minimal.txt", "full.txt", "single.txt"):
            for line in re.findall(r"(?m)^.*\bpostino [a-z].*$", self.rendered[name]):
                self.assertRegex(line, r"^   kubectl .* exec .*-store-0 -- postino ")

    def test_pods_listen_at_the_ports_that_they_name(self):
        """Of those of access, one is there only where the page for users' passwords is wanted."""
        for values, objects in self.each():
            for role, pod in chart.tiers(objects):
                listen = tomllib.loads(chart.settings(objects, role))["listen"]
                listening = {name: int(at.rsplit(":", 1)[1]) for name, at in listen.items() if at != "off"}
                ports = {port["name"]: port["containerPort"] for port in pod["containers"][0]["ports"]}
                # Its address is the pod's, which the environment tells.
                ports.pop("grpc", None)
                with self.subTest(role=role):
                    self.assertEqual(ports, listening)
                    self.assertEqual("account" in ports, role == "access" and values in ("full", "single"))

    def test_nobody_but_the_tiers_that_call_it_reaches_grpc(self):
        """Certificates say who may call what; these policies keep everybody else from the port, and are all
        that does with grpc.insecure."""
        callers = {
            "store": {"store", "routing", "queue", "ingress", "access", "cluster-init", "check", "backup"},
            "routing": {"store", "queue", "ingress", "access"},
            "queue": {"store", "queue"},
        }
        for _, objects in self.each():
            policies = [one for one in objects if one["kind"] == "NetworkPolicy"]
            if not policies:
                continue
            deny = chart.named(policies, "NetworkPolicy", "-deny")
            self.assertEqual(deny["spec"]["policyTypes"], ["Ingress", "Egress"])
            self.assertNotIn("ingress", deny["spec"])
            labels = deny["spec"]["podSelector"]["matchLabels"].items()
            for name, template in ((one["metadata"]["name"], one["spec"]["template"]["metadata"]["labels"])
                                   for one in objects if one["kind"] in ("StatefulSet", "Deployment", "Job")):
                self.assertLessEqual(labels, template.items(), name)
            for policy in policies:
                if policy is deny:
                    continue
                role = policy["spec"]["podSelector"]["matchLabels"]["app.kubernetes.io/component"]
                found = set()
                for rule in policy["spec"].get("ingress", []):
                    ports = [port.get("port") for port in rule.get("ports", [{}])]
                    if 2090 in ports or None in ports:
                        self.assertEqual(ports, [2090])
                        for peer in rule["from"]:
                            self.assertEqual(set(peer), {"podSelector"}, "of this namespace")
                            found.add(peer["podSelector"]["matchLabels"]["app.kubernetes.io/component"])
                wanted = callers.get(role, set())
                if not any(one["kind"] == "CronJob" for one in objects):
                    wanted = wanted - {"backup"}
                if role == "ingress" and any(one["metadata"]["name"].endswith("-submit") for one in objects):
                    wanted = wanted | {"access"}
                self.assertEqual(found, wanted, role)

    def test_what_the_settings_name_can_be_reached(self):
        hosts = ["relay.example.net:587", "10.0.0.9:2525", "[2001:db8::9]:2526", "10.0.0.25", "2001:db8::25", "[2001:db8::26]", "mail.example.net"]
        routing = {"dns": "192.0.2.53:5353", "routes": [f"{number}.example={host}" for number, host in enumerate(hosts)]}
        objects = chart.rendered({"config": {"routing": routing}})

        def reached(role, address):
            """The ports at which pods of a role reach an address."""
            rules = chart.named(objects, "NetworkPolicy", f"-{role}")["spec"]["egress"]
            return {(port["protocol"], port["port"]) for rule in rules for port in rule["ports"]
                    if {"ipBlock": {"cidr": address}} in rule.get("to", [])}

        self.assertEqual(reached("routing", "192.0.2.53/32"), {("UDP", 5353), ("TCP", 5353)})
        self.assertEqual(reached("queue", "0.0.0.0/0"), {("TCP", 25), ("TCP", 587)})
        self.assertEqual(reached("queue", "10.0.0.9/32"), {("TCP", 2525)})
        self.assertEqual(reached("queue", "2001:db8::9/128"), {("TCP", 2526)})
        for address in ("10.0.0.25/32", "2001:db8::25/128", "2001:db8::26/128"):
            self.assertEqual(reached("queue", address), {("TCP", 25)}, address)

    def test_the_queue_reaches_its_webhook(self):
        for url, cidr, port in [("https://app.example/x", "0.0.0.0/0", 443), ("http://10.0.0.9:81", "10.0.0.9/32", 81)]:
            objects = chart.rendered({"config": {"queue": {"webhook": {"url": url, "secret_file": "/secret"}}}})
            rules = chart.named(objects, "NetworkPolicy", "-queue")["spec"]["egress"]
            reached = {(peer.get("ipBlock", {}).get("cidr"), number["port"])
                       for rule in rules for number in rule["ports"] for peer in rule.get("to", [{}])}
            self.assertIn((cidr, port), reached)

    def test_the_trace_collector_is_configured_and_reached(self):
        peers = [{"ipBlock": {"cidr": "192.0.2.0/24"}}]
        for endpoint, port in [("http://collector:4317", 4317), ("https://collector:4318/a:1", 4318), ("https://collector", 443)]:
            objects = chart.rendered({"telemetry": {"otlpEndpoint": endpoint}, "networkPolicy": {"otlpTo": peers}})
            self.assertEqual(tomllib.loads(chart.settings(objects, "queue"))["telemetry"]["otlp_endpoint"], endpoint)
            rules = chart.named(objects, "NetworkPolicy", "-queue")["spec"]["egress"]
            self.assertIn({"to": peers, "ports": [{"protocol": "TCP", "port": port}]}, rules)

    def test_a_smart_host_gets_its_options_and_reaches_its_token_endpoint(self):
        login = {"host": "smtp.example.net", "username": "u", "existingSecret": "relay"}
        client = {"tokenUrl": "https://login.example.net/token", "clientId": "c"}
        folder = "/etc/postino/smart-host"
        for values, expected in (
            ({"oauth": {"tokenKey": "t"}}, {"oauth": {"token_file": f"{folder}/t"}}),
            ({"oauth": client | {"refreshTokenKey": "r", "scope": "s"}, "sign": False, "maxRecipients": 50, "spfInclude": ""},
             {"sign": False, "max_recipients": 50, "spf_include": "", "oauth": {
                 "token_url": client["tokenUrl"], "client_id": "c", "client_secret_file": f"{folder}/client-secret",
                 "refresh_token_file": f"{folder}/r", "scope": "s"}}),
        ):
            objects = chart.rendered({"smartHost": login | values})
            host = tomllib.loads(chart.settings(objects, "queue"))["outbound"]["smart_hosts"]["default"]
            self.assertEqual(host, {"host": "smtp.example.net", "port": 587, "username": "u"} | expected)
            rules = chart.named(objects, "NetworkPolicy", "-queue")["spec"]["egress"]
            ports = {port["port"] for rule in rules for port in rule["ports"]}
            self.assertEqual(443 in ports, "tokenUrl" in values["oauth"])
            if binary.PATH:
                with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
                    file.write(chart.settings(objects, "queue"))
                    file.flush()
                    binary.run("config", "check", "--config", file.name)
        for values in (login | {"oauth": {"clientId": "c"}}, login | {"oauth": client | {"tokenKey": "t"}},
                       {"host": "smtp.example.net", "oauth": client}):
            with self.assertRaisesRegex(chart.Refused, "smartHost.oauth needs"):
                chart.rendered({"smartHost": values})

    def test_tcp_routes_have_the_version_that_the_cluster_serves(self):
        group = "gateway.networking.k8s.io"
        values = {"gateway": {"enabled": True, "name": "edge"}}

        def versions(*served):
            served = ["apiregistration.k8s.io/v1", "cert-manager.io/v1", *(f"{group}/{one}" for one in served)]
            objects = chart.rendered(values, *(f"--api-versions={one}" for one in served))
            return {one["apiVersion"] for one in objects if one["kind"] == "TCPRoute"}

        self.assertEqual(versions("v1", "v1/TCPRoute"), {f"{group}/v1"})
        self.assertEqual(versions("v1", "v1/TCPRoute", "v1alpha2", "v1alpha2/TCPRoute"), {f"{group}/v1"})
        self.assertEqual(versions("v1", "v1alpha2", "v1alpha2/TCPRoute"), {f"{group}/v1alpha2"})
        with self.assertRaisesRegex(chart.Refused, "with TCPRoutes"):
            versions("v1")

    def test_other_people_s_images_name_their_registry_and_are_set_up_safely(self):
        objects = chart.rendered({"rspamd": {"enabled": True}, "jaeger": {"enabled": True}})
        containers = {one["name"]: one for _, pod in chart.pods(objects) for one in pod["containers"]}
        for container in containers.values():
            self.assertRegex(container["image"], r"^(localhost|[-\w]+(\.[-\w]+)+)/")
        self.assertEqual(list(containers["jaeger"]["readinessProbe"]), ["tcpSocket"])
        overrides = chart.named(objects, "ConfigMap", "-rspamd-override")["data"]
        for worker in ("normal", "controller"):
            self.assertIn("allow_file_and_shm_inputs = false;", overrides[f"worker-{worker}.inc"])

    def test_smart_hosts_and_filters_are_configured_and_reached(self):
        milters = [{"address": "inet:10.0.0.7:8891", "on_failure": "accept"}, {"address": "unix:/run/milter"}]
        outbound = {"tls_policy": {"*": "encrypt", ".bank.example": "verify"},
                    "smart_hosts": {"shop": {"host": "10.0.0.9", "tls": "implicit", "senders": ["shop.example"]}}}
        objects = chart.rendered({
            "smartHost": {"host": "smtp.example.net", "username": "u", "existingSecret": "relay"},
            "config": {"outbound": outbound, "ingress": {"milters": milters, "rspamd": {"url": "http://rspamd:11333"}}}})
        settings = tomllib.loads(chart.settings(objects, "queue"))
        self.assertEqual(settings["ingress"]["milters"], milters)
        self.assertEqual(settings["ingress"]["authentication"]["exempt"], [])
        outbound["smart_hosts"]["default"] = {
            "host": "smtp.example.net", "port": 587, "username": "u", "password_file": "/etc/postino/smart-host/password"}
        self.assertEqual(settings["outbound"], outbound)
        for role, pod in chart.tiers(objects):
            secrets = [volume.get("secret", {}).get("secretName") for volume in pod["volumes"]]
            self.assertEqual("relay" in secrets, role == "queue", role)

        def reached(role):
            rules = chart.named(objects, "NetworkPolicy", f"-{role}")["spec"]["egress"]
            return {(peer.get("ipBlock", {}).get("cidr"), port["port"])
                    for rule in rules for port in rule["ports"] for peer in rule.get("to", [{}])}

        self.assertLessEqual({("0.0.0.0/0", 587), ("10.0.0.9/32", 465)}, reached("queue"))
        self.assertLessEqual({("10.0.0.7/32", 8891), (None, 11333)}, reached("ingress"))
        self.assertIn(("0.0.0.0/0", 443), reached("routing"))
        self.assertNotIn(("0.0.0.0/0", 443), reached("ingress") | reached("access"))
        if binary.PATH:
            with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
                file.write(chart.settings(objects, "ingress"))
                file.flush()
                binary.run("config", "check", "--config", file.name)

    def test_private_cas_are_mounted_where_they_are_read(self):
        objects = chart.rendered({"outboundCa": {"existingConfigMap": "cas", "key": "bundle.pem"}})
        for role, pod in chart.tiers(objects):
            names = {one["name"] for one in pod["volumes"] if one.get("configMap", {}).get("name") == "cas"}
            files = [f"{one['mountPath']}/bundle.pem" for one in pod["containers"][0]["volumeMounts"] if one["name"] in names]
            setting = tomllib.loads(chart.settings(objects, role))["outbound"]["ca_file"]
            self.assertEqual(files, [setting] if role in ("routing", "queue") else [], role)

    def test_name_servers_are_reached_wherever_a_cluster_has_them(self):
        """On the node or in the cloud, where no selector finds them; as pods, at the ports that these have."""
        peers = {"k8s-app": "kube-dns", "kubernetes.io/metadata.name": "openshift-dns"}
        for policy in self.objects["minimal"]:
            if policy["kind"] != "NetworkPolicy" or policy["metadata"]["name"].endswith(("-deny", "-workloads")):
                continue
            rules = [({(port["protocol"], port["port"]) for port in rule["ports"]}, json.dumps(rule.get("to")))
                     for rule in policy["spec"]["egress"]]
            with self.subTest(policy=policy["metadata"]["name"]):
                self.assertIn(({("UDP", 53), ("TCP", 53)}, "null"), rules)
                for label, value in peers.items():
                    ports = set().union(*(ports for ports, to in rules if f'"{label}": "{value}"' in to))
                    self.assertLessEqual({(protocol, port) for protocol in ("UDP", "TCP") for port in (53, 5353, 8053)}, ports)

    def test_each_pod_has_its_own_certificate_and_no_other(self):
        """That of the operator is where his commands run: in store pods, and in those of scripts."""
        for values, objects in self.each():
            secrets = {"minimal": "mail-postino-grpc", "full": "mail-postino-grpc", "buckets": "mail-postino-grpc", "pem": "mail-grpc"}.get(values)
            for name, pod in chart.pods(objects):
                if name.endswith(("-jaeger", "-rspamd", "-valkey")):
                    continue
                if name.endswith("-check-settings"):
                    self.assertEqual([one["name"] for one in pod["volumes"]], ["settings"])
                    continue
                if "-workloads-" in name:
                    self.assertEqual([one["name"] for one in pod["volumes"]], ["account", "tmp"])
                    continue
                role = next(role for role in (*chart.ROLES, "cluster-init", "check", "guard", "backup-claim", "backup") if f"-{role}" in name)
                wanted = set()
                if secrets and role in chart.ROLES:
                    wanted.add(("/etc/postino/grpc", f"{secrets}-{role}"))
                if secrets and role not in ("routing", "queue", "ingress", "access", "backup-claim"):
                    wanted.add(("/etc/postino/admin", f"{secrets}-admin"))
                volumes = {one["name"]: one["secret"]["secretName"] for one in pod["volumes"] if "secret" in one}
                container, = pod["containers"]
                found = {(one["mountPath"], volumes.pop(one["name"])) for one in container.get("volumeMounts", [])
                         if one["name"] in volumes}
                with self.subTest(pod=name):
                    self.assertEqual({one for one in found if one[0] not in ("/etc/postino/tls", "/etc/postino/rspamd", "/etc/postino/encryption")}, wanted)
                    self.assertEqual(volumes, {})
                    named = {one["value"] for one in container.get("env", []) if one["name"] == "POSTINO_CERTIFICATE"}
                    self.assertEqual(named, {f"{path}/tls.crt" for path, _ in wanted if path.endswith("/admin")})

    def test_certificates_name_roles(self):
        for values, domain in (("minimal", "postino.internal"), ("full", "mail.example")):
            made = {one["spec"]["secretName"]: one["spec"]["uris"] for one in self.objects[values]
                    if one["kind"] == "Certificate" and "uris" in one["spec"]}
            self.assertEqual(made, {f"mail-postino-grpc-{party}": [f"spiffe://{domain}/{party}"]
                                    for party in (*chart.ROLES, "admin")})

    def test_probes_ask_three_questions_by_grpc(self):
        """A restart helps nobody who waits for a majority, so alive is not ready."""
        for _, objects in self.each():
            for role, pod in chart.tiers(objects):
                container, = pod["containers"]
                http, = (port["containerPort"] for port in container["ports"] if port["name"] == "http")
                for kind, service in (("startup", "startup"), ("liveness", "live"), ("readiness", "ready")):
                    if (role, kind) == ("store", "readiness"):
                        self.assertEqual(container["readinessProbe"]["exec"]["command"][3:5], ["ready.sh", str(http)])
                        continue
                    self.assertEqual(container[f"{kind}Probe"]["grpc"], {"port": http, "service": service}, role)

    def test_a_store_knows_its_zone(self):
        """That of its node, unless somebody says it."""
        for config, wanted in (({}, "metadata.labels['topology.kubernetes.io/zone']"), ({"store": {"zone": "here"}}, None)):
            pod = dict(chart.tiers(chart.rendered({"config": config})))["store"]
            found = {one["name"]: one["valueFrom"]["fieldRef"]["fieldPath"] for one in pod["containers"][0]["env"]
                     if "valueFrom" in one}
            self.assertEqual(found.get("POSTINO__STORE__ZONE"), wanted)

    def test_spans_name_the_pod_and_keep_the_operators_attributes(self):
        name = "OTEL_RESOURCE_ATTRIBUTES"
        fields = {"metadata.name": "pod", "metadata.namespace": "mail", "spec.nodeName": "node"}
        pods = dict(chart.tiers(chart.rendered({
            "ingress": {"extraEnv": [{"name": name, "value": "team=mail"}]},
            "queue": {"extraEnv": [{"name": name, "valueFrom": {"secretKeyRef": {"name": "more", "key": "team=queue"}}}]},
            "access": {"extraEnvFrom": [{"secretRef": {"name": "more"}}]}})))
        for role, own in (("store", ""), ("routing", ""), ("ingress", ",team=mail"), ("queue", ",team=queue"), ("access", ",team=web")):
            container, = pods[role]["containers"]
            names = [one["name"] for one in container["env"]]
            self.assertEqual(len(names), len(set(names)), role)
            # As the kubelet does: envFrom first, then each variable in turn.
            known = {name: "team=web"} if "envFrom" in container else {}
            for one in container["env"]:
                source, = one.get("valueFrom", {"": {}}).values()
                value = one.get("value") or source.get("key") or fields.get(source["fieldPath"], "")
                for earlier, text in known.items():
                    value = value.replace(f"$({earlier})", text)
                known[one["name"]] = value
            self.assertEqual(known[name], f"k8s.pod.name=pod,k8s.namespace.name=mail,k8s.node.name=node{own}", role)

    def test_a_tier_s_own_wins_over_the_default_of_the_same_name(self):
        """Helm 4 refuses a list that has both."""
        variable = lambda name, value: {"name": name, "value": value}
        mount = lambda name, path: {"name": name, "mountPath": path}
        tolerations = [{"key": key, "operator": "Exists"} for key in ("mail", "store")]
        pod = dict(chart.tiers(chart.rendered({
            "podDefaults": {"extraEnv": [variable("TZ", "UTC"), variable("LANG", "C")], "tolerations": tolerations[:1],
                            "extraVolumeMounts": [mount("all", "/one"), mount("all", "/two")]},
            "ingress": {"extraEnv": [variable("TZ", "Europe/Vienna")], "tolerations": tolerations[1:],
                        "extraVolumeMounts": [mount("own", "/two")]}})))["ingress"]
        container, = pod["containers"]
        own = [one for one in container["env"] if not one["name"].startswith(("TRACE_", "OTEL_"))]
        self.assertEqual(own, [variable("LANG", "C"), variable("TZ", "Europe/Vienna")])
        self.assertEqual(container["volumeMounts"][-2:], [mount("all", "/one"), mount("own", "/two")])
        self.assertEqual(pod["tolerations"], tolerations)

    def test_stores_keep_apart_on_whichever_nodes_they_may_be(self):
        nodes = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
            {"matchExpressions": [{"key": "kubernetes.io/arch", "operator": "In", "values": ["arm64"]}]}]}}
        required = lambda affinity: chart.rendered({"store": {"affinity": affinity}})
        objects = required({"nodeAffinity": nodes})
        for name, pod in chart.pods(objects):
            # Those of scripts run where stores may.
            if not name.endswith(chart.ROLES[1:]):
                self.assertEqual(pod["affinity"]["nodeAffinity"], nodes, name)
        apart = dict(chart.tiers(objects))["store"]["affinity"]["podAntiAffinity"]
        self.assertEqual(list(apart), ["requiredDuringSchedulingIgnoredDuringExecution"])
        # Somebody's own counts.
        self.assertEqual(dict(chart.tiers(required({"podAntiAffinity": {}})))["store"]["affinity"], {"podAntiAffinity": {}})

    def test_annotations_of_all_pods_bring_no_sidecar_to_those_of_scripts(self):
        """It never ends, and `helm upgrade` would wait for it."""
        defaults = {"podAnnotations": {"linkerd.io/inject": "enabled"}, "podLabels": {"team": "mail"}}
        for one in chart.rendered({"podDefaults": defaults, "backup": {"enabled": True}}):
            if one["kind"] in ("Pod", "Job", "CronJob"):
                text = json.dumps(one)
                self.assertNotIn("linkerd.io", text, one["metadata"]["name"])
                self.assertIn('"team": "mail"', text, one["metadata"]["name"])

    def test_backups_stay_when_the_chart_no_longer_makes_their_volume(self):
        """As when one of them is restored from there. For Argo CD, Helm's word counts only when all is deleted."""
        annotations = chart.named(self.objects["full"], "PersistentVolumeClaim", "-backup")["metadata"]["annotations"]
        self.assertEqual(annotations, {"helm.sh/resource-policy": "keep", "argocd.argoproj.io/sync-options": "Prune=false",
                                       "example.org/keep": "yes"})

    def test_every_job_ends(self):
        for one in self.objects["full"]:
            if one["kind"] in ("Job", "CronJob"):
                self.assertIn("activeDeadlineSeconds", one["spec"].get("jobTemplate", one)["spec"], one["metadata"]["name"])

    def test_every_image_is_pulled_with_the_secrets(self):
        secrets = [{"name": "pull"}]
        objects = chart.rendered({"image": {"pullSecrets": secrets}} | {name: {"enabled": True} for name in ("backup", "jaeger", "rspamd")})
        for name, pod in chart.pods(objects):
            self.assertEqual(pod.get("imagePullSecrets"), secrets, name)

    def test_a_service_has_only_what_its_type_may_have(self):
        """Whatever other files of values say."""
        more = {"nodePorts": {"smtp": 30025}, "loadBalancerIP": "192.0.2.25", "externalTrafficPolicy": "Local"}
        service = chart.named(chart.rendered({"services": {"smtp": more | {"type": "ClusterIP"}}}), "Service", "-smtp")
        self.assertEqual(service["spec"].keys(), {"type", "selector", "ports"})
        self.assertEqual(service["spec"]["ports"], [{"name": "smtp", "port": 25, "targetPort": "smtp"}])

    def test_a_release_for_norway_is_not_false(self):
        for keda in ("false", "true"):
            manifests = chart.helm("template", "no", chart.CHART, "-n", "no", "-f", chart.values_of("minimal"),
                                   "--set", f"ingress.autoscaling.enabled=true,keda.enabled={keda}")
            for one in chart.objects(manifests):
                self.assertEqual(one["metadata"]["namespace"], "no")
                self.assertEqual(one["metadata"]["labels"]["app.kubernetes.io/instance"], "no")

    def test_a_pod_has_time_to_stop(self):
        """preStop, then what comes in is drained, then the rest; 5 s of that move leaderships."""
        for _, objects in self.each():
            for role, pod in chart.tiers(objects):
                container, = pod["containers"]
                before = pre_stop_seconds(container)[1]
                drain = int(re.search(r'drain = "(\d+)s"', chart.settings(objects, role))[1])
                self.assertGreaterEqual(pod["terminationGracePeriodSeconds"], before + 2 * drain + 5, role)

    def test_clients_are_taken_until_balancers_have_noticed(self):
        for role, pod in chart.tiers(self.objects["minimal"]):
            self.assertEqual(pre_stop_seconds(pod["containers"][0])[0], 30 if role in ("ingress", "access") else 5, role)

    @unittest.skipUnless(binary.PATH, binary.MISSING)
    def test_the_binary_takes_the_settings(self):
        for values, objects in self.each():
            ip = "fd00::7" if values == "single" else "10.1.2.3"
            for role, pod in chart.tiers(objects):
                environment = {entry["name"]: entry.get("value", ip).replace("$(POD_IP)", ip)
                               .replace("$(POD_NAME)", "pod-0") for entry in pod["containers"][0].get("env", [])}
                # With the web listener, ingress takes JMAP submissions by gRPC.
                submits = role == "ingress" and "web" in tomllib.loads(chart.settings(objects, "access"))["listen"]
                self.assertEqual("POSTINO__LISTEN__ADMIN" in environment, submits or role in ("store", "routing", "queue"))
                with tempfile.NamedTemporaryFile("w", suffix=".toml") as file, self.subTest(role=role):
                    file.write(chart.settings(objects, role))
                    file.flush()
                    binary.run("config", "check", "--config", file.name, environment=environment)

    def test_passwords_that_are_checked_at_once_fit_into_a_pod(self):
        """On a node with any number of processors: two thirds of the memory are left for the rest."""
        with open(f"{chart.TOP}/deploy/docs/settings.md") as file:
            each = int(re.search(r'`auth\.argon2\.memory` \| `"(\d+) MiB"`', file.read())[1])
        for _, objects in self.each():
            for role, pod in chart.tiers(objects):
                if role not in ("store", "ingress", "access"):
                    continue
                at_once = tomllib.loads(chart.settings(objects, role))["auth"]["concurrency"]
                limit = pod["containers"][0]["resources"]["limits"]["memory"]
                self.assertGreater(at_once, 0, "0 is the number of processors")
                self.assertLessEqual(at_once * each * 3, 1024 * int(limit.removesuffix("Gi")), role)

    def test_how_many_passwords_are_checked_at_once_can_be_chosen(self):
        for chosen, wanted in ((3, 3), (0, 8)):
            objects = chart.rendered({"config": {"auth": {"concurrency": chosen, "scram": False}}})
            for role in ("store", "ingress", "access"):
                auth = tomllib.loads(chart.settings(objects, role))["auth"]
                self.assertEqual((auth["concurrency"], auth["scram"]), (wanted, False))

    def test_nobody_is_trusted_for_coming_from_loopback(self):
        """From there the sidecar of a mesh brings all clients."""
        def trusted(config):
            objects = chart.rendered({"config": config})
            for role in ("store", "ingress", "access"):
                settings = tomllib.loads(chart.settings(objects, role))
                auth = settings["auth"]
                yield (auth["plaintext"], auth["throttle"]["exempt"], settings["ingress"]["rates"]["exempt"],
                       settings["access"]["rates"]["exempt"])

        self.assertEqual(set(map(str, trusted({}))), {str(("never", [], [], []))})
        filters = ["192.0.2.0/24"]
        rates = {"rates": {"exempt": filters}}
        chosen = {"auth": {"plaintext": "always", "throttle": {"exempt": filters}}, "ingress": rates, "access": rates}
        self.assertEqual(set(map(str, trusted(chosen))), {str(("always", filters, filters, filters))})

    def test_tiers_scale_by_what_their_pods_do(self):
        tiers = {role: {"autoscaling": {"enabled": True}} for role in ("routing", "queue", "ingress", "access")}
        objects = chart.rendered(tiers | {"customMetrics": {"enabled": True}})
        found = {one["metadata"]["name"].rsplit("-", 1)[-1]:
                 [(metric["pods"]["metric"]["name"], metric["pods"]["target"]["averageValue"])
                  for metric in one["spec"]["metrics"] if metric["type"] == "Pods"]
                 for one in objects if one["kind"] == "HorizontalPodAutoscaler"}
        self.assertEqual(found, {
            "routing": [("postino_grpc_requests_in_flight", "200")], "queue": [("postino_queue_waiting_letters", "20000")],
            "ingress": [("postino_ingress_sessions", "500")],
            "access": [("postino_access_imap_sessions", "5000"), ("postino_access_pop3_sessions", "5000")]})
