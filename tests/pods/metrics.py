"""How busy pods are, told to a HorizontalPodAutoscaler as metrics-server and prometheus-adapter do: metrics.k8s.io and
custom.metrics.k8s.io, as far as it asks them. Both get their figures where the genuine ones do: from the kubelets, and
from the pods' own metrics."""
import datetime
import http.server
import json
import re
import ssl
import threading

import api
from node import CONTROL
from shell import run

PORT = 8443
# By group and version: resources, and their kinds.
SERVED = {"metrics.k8s.io/v1beta1": [("pods", "PodMetrics")], "custom.metrics.k8s.io/v1beta2": [("pods/*", "MetricValueList")]}
# A pod's metrics, in the text format of Prometheus.
METRICS = "http://{address}:2080/metrics"
# Seconds that the kubelet's figures are about.
WINDOW = "10s"


def page_of(node, address, seconds):
    """A pod's metrics, or nothing after the timeout. They are read from its node, which no NetworkPolicy keeps out."""
    return run("nsenter", f"--net=/run/netns/{node.netns}", "curl", "--silent", "--max-time", str(seconds),
               METRICS.format(address=address), check=False)


class Metrics:
    """Those of `cluster`, until they are closed."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.server = http.server.ThreadingHTTPServer((CONTROL, PORT), api.answering(self.answer))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f"{cluster.scratch}/pki/apiserver.crt", f"{cluster.scratch}/pki/apiserver.key")
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.register()

    def close(self):
        self.server.shutdown()
        self.server.server_close()

    def register(self):
        """Has the API server ask here."""
        service = {"name": "metrics", "namespace": "kube-system"}
        self.cluster.apply([
            {"apiVersion": "v1", "kind": "Service", "metadata": service, "spec": {"type": "ExternalName", "externalName": CONTROL}},
            *({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": ".".join(reversed(served.split("/")))},
               "spec": {"group": served.split("/")[0], "version": served.split("/")[1], "service": service | {"port": PORT},
                        "insecureSkipTLSVerify": True, "groupPriorityMinimum": 100, "versionPriority": 100}}
              for served in SERVED)])

    def answer(self, path, query):
        if asked := re.fullmatch(r"/apis/metrics\.k8s\.io/v1beta1/namespaces/([^/]+)/pods", path):
            return 200, {"kind": "PodMetricsList", "apiVersion": "metrics.k8s.io/v1beta1", "metadata": {},
                         "items": list(self.usage(self.pods(asked[1], query)))}
        if asked := re.fullmatch(r"/apis/custom\.metrics\.k8s\.io/v1beta2/namespaces/([^/]+)/pods/\*/([^/]+)", path):
            return 200, {"kind": "MetricValueList", "apiVersion": "custom.metrics.k8s.io/v1beta2", "metadata": {},
                         "items": list(self.values(self.pods(asked[1], query), asked[2]))}
        return api.answer([], path, SERVED)

    def pods(self, namespace, query):
        return [pod for pod in self.cluster.get("pods", "-n", namespace, "-l", query.get("labelSelector", ""))
                if pod["status"]["phase"] == "Running"]

    def usage(self, pods):
        """As the nodes' kubelets have it."""
        summaries = {}
        for pod in pods:
            meta, node = pod["metadata"], pod["spec"]["nodeName"]
            if node not in summaries:
                summaries[node] = json.loads(self.cluster.kubectl("get", "--raw", f"/api/v1/nodes/{node}/proxy/stats/summary"))["pods"]
            for one in summaries[node]:
                containers = [each for each in one.get("containers", []) if "usageNanoCores" in each.get("cpu", {})]
                if one["podRef"]["uid"] == meta["uid"] and containers:
                    yield {"metadata": {"name": meta["name"], "namespace": meta["namespace"], "labels": meta["labels"]},
                           "timestamp": containers[0]["cpu"]["time"], "window": WINDOW,
                           "containers": [{"name": each["name"], "usage": {
                               "cpu": f"{each['cpu']['usageNanoCores']}n", "memory": str(each["memory"]["workingSetBytes"])}} for each in containers]}

    def values(self, pods, metric):
        """As the pods tell it."""
        for pod in pods:
            node, address = self.cluster.nodes[pod["spec"]["nodeName"]], pod["status"]["podIP"]
            page = page_of(node, address, 5)
            if found := re.findall(rf"^{metric}(?:{{.*}})? ([0-9.]+)$", page, re.M):
                yield {"describedObject": {"kind": "Pod", "apiVersion": "/v1", "name": pod["metadata"]["name"], "namespace": pod["metadata"]["namespace"]},
                       "metric": {"name": metric}, "value": str(sum(map(float, found))),
                       "timestamp": datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")}
