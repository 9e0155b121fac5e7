"""An API server and etcd on loopback, without controllers or nodes. A thread stands in for the kubelet of hooks."""

import contextlib
import json
import os
import ssl
import subprocess
import tempfile
import threading
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

import ports
from shell import run, until, write

Object = dict[str, Any]


class ControlPlane:
    def __init__(self, scratch: str) -> None:
        self.scratch = scratch
        self.port, self.etcd, self.peer = ports.reserve(3)
        self.key, self.certificate = f"{scratch}/tls.key", f"{scratch}/tls.crt"
        self.token = os.urandom(16).hex()
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=api", "-keyout", self.key,
            "-out", self.certificate, "-addext", "subjectAltName=IP:127.0.0.1,DNS:kubernetes.default.svc",
            "-addext", "basicConstraints=CA:FALSE")  # fmt: skip
        self.context = ssl.create_default_context(cafile=self.certificate)
        write(f"{scratch}/tokens", f"{self.token},admin,admin,system:masters\n")
        server = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": self.certificate}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "here",
            "clusters": [{"name": "here", "cluster": server}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
            "contexts": [{"name": "here", "context": {"cluster": "here", "user": "admin"}}],
        }
        write(f"{scratch}/config", config)
        os.chmod(f"{scratch}/config", 0o600)
        self.environment = os.environ | {"KUBECONFIG": f"{scratch}/config", "KUBECACHEDIR": f"{scratch}/cache"}
        # By namespace: the end of the name of a hook that fails; the hook's arguments, variables, CA and output.
        self.failing: dict[str, str] = {}
        self.arguments: dict[str, list[str]] = {}
        self.variables: dict[str, dict[str, str]] = {}
        self.authorities: dict[str, str] = {}
        self.printed: dict[str, str] = {}

    def commands(self) -> list[list[str]]:
        etcd = f"http://127.0.0.1:{self.etcd}"
        return [
            ["etcd", f"--data-dir={self.scratch}/etcd", f"--listen-client-urls={etcd}",
             f"--advertise-client-urls={etcd}",
             f"--listen-peer-urls=http://127.0.0.1:{self.peer}", "--unsafe-no-fsync"],
            ["kube-apiserver", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
             f"--secure-port={self.port}",
             "--endpoint-reconciler-type=none", f"--etcd-servers={etcd}", f"--tls-cert-file={self.certificate}",
             f"--tls-private-key-file={self.key}", f"--token-auth-file={self.scratch}/tokens",
             "--authorization-mode=RBAC",
             "--service-account-issuer=https://kubernetes.default.svc", f"--service-account-key-file={self.key}",
             f"--service-account-signing-key-file={self.key}", "--service-cluster-ip-range=10.96.0.0/16"],
        ]  # fmt: skip

    def call(self, method: str, path: str, body: Object | None = None) -> Any:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"https://127.0.0.1:{self.port}{path}", data, headers, method=method)
        with urllib.request.urlopen(request, context=self.context, timeout=60) as answer:
            return json.load(answer)

    def ready(self) -> bool:
        try:
            return bool(self.call("GET", "/api/v1/namespaces/default"))
        except OSError:
            return False

    def namespace(self, name: str) -> None:
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
        self.call("POST", f"/api/v1/namespaces/{name}/serviceaccounts", {"metadata": {"name": "default"}})

    def play(self, pod: Object) -> bool:
        """Whether a hook succeeds. "workloads" really runs, with the token of its ServiceAccount."""
        namespace, container = pod["metadata"]["namespace"], pod["spec"]["containers"][0]
        if container["name"] != "workloads":
            return not pod["metadata"]["name"].endswith(self.failing.get(namespace, "/"))
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{pod['spec']['serviceAccountName']}/token"
        with tempfile.TemporaryDirectory(dir=self.scratch) as account:
            write(f"{account}/token", self.call("POST", path, {"spec": {}})["status"]["token"])
            write(f"{account}/namespace", namespace)
            os.symlink(self.authorities.get(namespace, self.certificate), f"{account}/ca.crt")
            variables = {one["name"]: one.get("value", "") for one in container["env"]}
            variables |= {"PATH": f"{os.path.dirname(os.environ['POSTINO_BIN'])}:/usr/bin:/bin"}
            variables |= {"ACCOUNT": account, "RETRY_FOR": "10"}
            variables |= {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(self.port)}
            variables |= self.variables.get(namespace, {})
            command = container["command"] + self.arguments.get(namespace, container["args"])
            done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
        self.printed[namespace] = done.stdout + done.stderr
        return not done.returncode

    def end_hooks(self, stop: threading.Event) -> None:
        while not stop.wait(0.1):
            for pod in self.call("GET", "/api/v1/pods?fieldSelector=status.phase=Pending")["items"]:
                path = "/api/v1/namespaces/{namespace}/pods/{name}/status".format(**pod["metadata"])
                # Helm may have deleted it.
                with contextlib.suppress(urllib.error.HTTPError):
                    self.call("PATCH", path, {"status": {"phase": "Succeeded" if self.play(pod) else "Failed"}})


@contextlib.contextmanager
def control_plane() -> Iterator[ControlPlane]:
    with tempfile.TemporaryDirectory() as scratch, contextlib.ExitStack() as stack:
        plane = ControlPlane(scratch)
        log = stack.enter_context(open(f"{scratch}/log", "w+"))
        for command in plane.commands():
            process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], stdout=log, stderr=log)
            stack.callback(process.wait)
            stack.callback(process.kill)
        until("the API server is ready", plane.ready, seen=lambda: run("tail", log.name))
        stop = threading.Event()
        kubelet = threading.Thread(target=plane.end_hooks, args=(stop,))
        kubelet.start()
        stack.callback(kubelet.join)
        stack.callback(stop.set)
        yield plane
