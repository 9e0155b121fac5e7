"""Follows deploy/docs/kubernetes.md: runs its commands as printed, and does what its text asks of the reader."""

import contextlib
import ipaddress
import os
import re
import signal
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import chart
import cloud
import provider
import readme
import tutorial_page
import yaml
from browser import Session, WebMail
from cluster import Cluster
from genuine import Kubernetes
from internet import HOST, Internet
from issuer import Issuer
from shell import run, say, until

NAMESPACE, ALICE = "mail", "alice@example.org"
SUBJECT, REPLY = "Hello", "Re: Hello"
# The cluster's sending address. With k3s.yaml, it is also that of every load balancer.
ADDRESS = f"{cloud.BALANCED}.254"
BASH = ("bash", "-e", "-o", "pipefail", "-c")


def tutorial(kubernetes: Kubernetes) -> None:
    with contextlib.ExitStack() as cleanup:
        Reader(kubernetes.cluster, "cloud", cleanup).follow()


def tutorial_k3s(kubernetes: Kubernetes) -> None:
    """The same steps with one public address, and a certificate by ACME."""
    with kubernetes.cloud.sharing(ADDRESS), contextlib.ExitStack() as cleanup:
        reader = Reader(kubernetes.cluster, "k3s", cleanup)
        reader.use_pebble()
        reader.follow()


class Reader:
    """Starts with the image on the nodes, and a copy of `example` as mail.yaml."""

    def __init__(self, cluster: Cluster, example: str, cleanup: contextlib.ExitStack) -> None:
        self.cluster, self.example, self.cleanup = cluster, example, cleanup
        # Postfix cannot enter the cluster's directory. With this prefix, the next run clears what a killed one left.
        self.folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="postino-pods.")))
        (self.folder / "charts").symlink_to(Path(chart.CHART).parent)
        path = f"{Path(os.environ['HELM']).parent}:{os.environ['PATH']}"
        self.shell = {"cwd": self.folder, "env": cluster.environment | {"PATH": path}}
        self.blocks = tutorial_page.blocks()
        self.internet = Internet(cluster, self.folder, ADDRESS, cleanup)
        cleanup.callback(self.uninstall)
        cleanup.callback(Issuer(cluster, NAMESPACE, self.folder, self.internet.ca).close)
        self.take("docker build")
        run(*BASH, self.take("examples/cloud.yaml").replace("cloud", example), **self.shell)
        (self.folder / "smart-host-password").write_text("unused")
        self.enter("create secret")

    def follow(self) -> None:
        self.provider = provider.Provider(self.internet)
        try:
            for step in (self.install, self.publish, self.send_and_receive, self.open_trace, self.scale, self.restore):
                step()
                say(f"tutorial with {self.example}.yaml: {step.__name__} passed")
            assert not self.blocks, f"not run: {self.blocks}"
        except Exception as error:
            error.add_note(self.kubectl("get", "pods", "-o", "wide"))
            error.add_note(self.kubectl("logs", "-l", "app.kubernetes.io/instance", "--prefix", check=False))
            raise

    def take(self, block: str) -> str:
        assert block == next(iter(self.blocks)), f"{block} is not the page's next block"
        return self.blocks.pop(block)

    def enter(self, block: str) -> str:
        """Runs the page's next block, and returns its output."""
        return run(*BASH, self.take(block), patience=1000, **self.shell)

    def edit(self, values: dict[str, Any]) -> None:
        file = self.folder / "mail.yaml"
        file.write_text(yaml.safe_dump(chart.merged(yaml.safe_load(file.read_text()), values)))

    def kubectl(self, *arguments: str, **more: object) -> str:
        return self.cluster.kubectl("-n", NAMESPACE, *arguments, **more)

    def containers(self) -> set[str]:
        """The id of each tier's containers. A restart changes it."""
        tiers = f"app.kubernetes.io/component in ({','.join(chart.ROLES)})"
        return set(self.kubectl("get", "pods", "-l", tiers, "-o", "jsonpath={..containerID}").split())

    def use_pebble(self) -> None:
        self.kubectl("create", "configmap", "acme", f"--from-file={self.internet.ca}/ca.crt")
        acme = {"directory": self.internet.start_acme(), "ca_file": "/etc/acme/ca.crt", "retry": "5s"}
        volume = {
            "extraVolumes": [{"name": "acme", "configMap": {"name": "acme"}}],
            "extraVolumeMounts": [{"name": "acme", "mountPath": "/etc/acme"}],
        }
        self.edit({"config": {"acme": acme}, "podDefaults": volume})

    def uninstall(self) -> None:
        run("helm", "uninstall", chart.RELEASE, "-n", NAMESPACE, "--ignore-not-found", **self.shell)
        self.kubectl("delete", "jobs,pods", "--all")
        self.kubectl("delete", "namespace", NAMESPACE, "--ignore-not-found")

    # ---- The page's steps ---------------------------------------------------------------------

    def install(self) -> None:
        self.enter("upgrade --install")

    def publish(self) -> None:
        zone, services, script = self.enter("domain dns"), self.enter("get services"), self.take("domain check")

        def check() -> subprocess.CompletedProcess[str]:
            return subprocess.run([*BASH, script], capture_output=True, text=True, timeout=180, **self.shell)

        early = check()
        assert early.returncode and "_domainkey" in early.stdout, f"the check misses no record: {early}"
        self.internet.publish(completed(zone, services))
        # Resolvers cache that the names did not exist, and ACME needs them.
        until("the check passes", lambda: check().returncode == 0, 300, seen=lambda: check().stdout)

    def send_and_receive(self) -> None:
        self.password, origin = self.enter("get secret"), tutorial_page.WEB_MAIL[self.example]
        self.web = WebMail(Session(self.internet.curl(), origin, self.folder / "web", ALICE, self.password))
        self.web.send(provider.USER, SUBJECT)
        assert self.provider.receive()["Subject"] == SUBJECT
        self.reply = self.receive(REPLY)
        self.history = self.enter("postino trace")
        assert HOST in self.history, f"the history lacks the provider's address: {self.history}"

    def receive(self, subject: str) -> Any:
        self.provider.send(ALICE, subject)
        (message,) = until("the provider's message is in the inbox", lambda: self.web.find(subject))
        assert "dmarc=pass" in str(message["headers"]), message
        return message

    def open_trace(self) -> None:
        command = [*BASH, f"{self.take('port-forward')}wait"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, start_new_session=True, **self.shell) as forwards:
            try:
                ((origin, page),) = re.findall(r"`(https://localhost:\d+)(/\w+)`", tutorial_page.TEXT)
                curl = ["curl", "--insecure", "--noproxy", "*"]
                until("the console has a page", lambda: "<script" in run(*curl, origin + page, check=False))
                console = Session(curl, origin, self.folder / "console", ALICE, self.password)
                (reply,) = console.request(f"/api/admin/messages?from={provider.USER}")["items"]
                link = console.request(f"/api/admin/messages/{reply['queueId']}")["traceUrl"]
                assert link in self.history, f"the history lacks {link}: {self.history}"
                wanted = {"postino-ingress", "postino-routing", "postino-store"}
                until(f"Jaeger has {link}", lambda: wanted <= readme.services(link), seen=lambda: readme.services(link))
            finally:
                os.killpg(forwards.pid, signal.SIGKILL)

    def scale(self) -> None:
        before = self.containers()
        self.edit({"ingress": {"autoscaling": {"minReplicas": 4}}})
        self.enter("helm upgrade")
        assert before <= self.containers(), "scaling restarted a pod"
        self.receive("After scaling")

    def restore(self) -> None:
        self.enter("create job first")
        self.web.call("Email/set", destroy=[self.reply["id"]])
        assert not self.web.find(REPLY), "the reply was not deleted"
        self.enter("create job restore")
        (restored,) = self.web.find(REPLY)
        assert restored | {"id": self.reply["id"]} == self.reply, f"{restored} is not {self.reply}"


def completed(zone: str, services: str) -> str:
    """The output of `domain dns`, and the records that its comments ask for. `services` is kubectl's table."""
    addresses = dict(re.findall(r"(?m)^mail-postino-(\S+) +LoadBalancer +\S+ +(\S+)", services))
    addresses["outgoing mail"] = ADDRESS
    for host, uses in re.findall(r"(?m)^; (\S+) needs an A record with the public address for (.*)", zone):
        (address,) = {addresses[use] for use in uses.split(", ")}
        zone += f"{host}. A {address}\n"
    (sender,) = re.findall(r"(?m)^; .* PTR record to (\S+)$", zone)
    return f"{zone}{ipaddress.ip_address(ADDRESS).reverse_pointer}. PTR {sender}."
