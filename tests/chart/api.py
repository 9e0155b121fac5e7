"""An API server that knows a few objects: enough for helm's `lookup`."""
import contextlib
import http.server
import json
import os
import tempfile
import threading
import urllib.parse

import yaml

# The kinds that helm finds in the chart, or asks for.
RESOURCES = {
    "v1": [("configmaps", "ConfigMap"), ("pods", "Pod"), ("secrets", "Secret"), ("services", "Service"),
           ("serviceaccounts", "ServiceAccount"), ("persistentvolumeclaims", "PersistentVolumeClaim")],
    "apps/v1": [("deployments", "Deployment"), ("statefulsets", "StatefulSet")],
    "autoscaling/v2": [("horizontalpodautoscalers", "HorizontalPodAutoscaler")],
    "batch/v1": [("cronjobs", "CronJob"), ("jobs", "Job")],
    # Every cluster has it.
    "apiregistration.k8s.io/v1": [("apiservices", "APIService")],
    "cert-manager.io/v1": [("certificates", "Certificate"), ("issuers", "Issuer")],
    "networking.k8s.io/v1": [("ingresses", "Ingress"), ("networkpolicies", "NetworkPolicy")],
    "rbac.authorization.k8s.io/v1": [("roles", "Role"), ("rolebindings", "RoleBinding")],
    "policy/v1": [("poddisruptionbudgets", "PodDisruptionBudget")],
}


NOT_FOUND = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 404, "reason": "NotFound"}


def answer(objects, path, resources):
    """(status, body) for a path; `objects` is what the cluster holds, `resources` what it knows."""
    if path == "/version":
        return 200, {"major": "1", "minor": "35", "gitVersion": "v1.35.0"}
    if path == "/api":
        return 200, {"kind": "APIVersions", "versions": ["v1"]}
    if path == "/apis":
        groups = []
        for version in resources:
            group, slash, number = version.rpartition("/")
            if slash:
                this = {"groupVersion": version, "version": number}
                groups.append({"name": group, "versions": [this], "preferredVersion": this})
        return 200, {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}
    for version, kinds in resources.items():
        root = f"/{'api' if version == 'v1' else 'apis'}/{version}"
        if path == root:
            return 200, {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": version, "resources": [
                {"name": plural, "singularName": "", "namespaced": True, "kind": kind, "verbs": ["get", "list"]}
                for plural, kind in kinds]}
        for plural, kind in kinds:
            if not path.startswith(f"{root}/namespaces/"):
                continue
            namespace, _, rest = path.removeprefix(f"{root}/namespaces/").partition("/")
            these = [one for one in objects if one["kind"] == kind and one["metadata"]["namespace"] == namespace]
            if rest == plural:
                return 200, {"kind": f"{kind}List", "apiVersion": version, "metadata": {}, "items": these}
            for one in these:
                if rest == f"{plural}/{one['metadata']['name']}":
                    return 200, one
    return 404, NOT_FOUND


def answering(answer):
    """The handler that answers a GET with what `answer` gives for its path and query: a status, and what becomes JSON."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            url = urllib.parse.urlsplit(self.path)
            code, body = answer(urllib.parse.unquote(url.path), dict(urllib.parse.parse_qsl(url.query)))
            text = json.dumps(body).encode()
            self.send_response(code)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text)

        def log_message(self, *_):
            pass

    return Handler


@contextlib.contextmanager
def serving(objects, without=()):
    """The flags with which helm asks this server, which does not know some API versions."""
    resources = {version: kinds for version, kinds in RESOURCES.items() if version not in without}

    handler = answering(lambda path, _: answer(objects, path, resources))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server, \
            tempfile.TemporaryDirectory() as scratch:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True)
        thread.start()
        path = os.path.join(scratch, "config")
        with open(path, "w") as file:
            yaml.safe_dump({
                "apiVersion": "v1", "kind": "Config", "current-context": "here",
                "clusters": [{"name": "here", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}],
                "contexts": [{"name": "here", "context": {"cluster": "here", "user": ""}}],
            }, file)
        try:
            yield ["--kubeconfig", path, "--dry-run=server", "--disable-openapi-validation"]
        finally:
            server.shutdown()
            thread.join()
