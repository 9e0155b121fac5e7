"""A genuine Kubernetes on one machine: one control plane, and nodes that are network namespaces. What it keeps is below
one directory. All of its processes end with this one."""
import functools
import json
import os
import ssl
import subprocess
import urllib.request

import yaml

import cloud
import images
import network
import node
from node import BRIDGE, CONTROL, PODS, SERVICES
from shell import run, until, write

# What the kubelets and the network set for the whole machine; they are put back.
SYSCTLS = ("vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops", "net/ipv4/ip_forward")
# The bridges of the nodes and of internet.py.
BRIDGES = "postino-+"
# Other software, such as Docker, may have the machine forward only what it knows.
FORWARD = ("FORWARD", "-i", BRIDGES, "-o", BRIDGES, "-j", "ACCEPT")
# No packet of a node or a pod leaves the machine.
CONFINE = ("FORWARD", "-i", BRIDGES, "!", "-o", BRIDGES, "-j", "REJECT")
COREFILE = """
.:53 {
    errors
    health
    ready
    kubernetes cluster.local
    forward . /etc/resolv.conf
    cache 30
}
"""


class Cluster:
    """Three nodes, and what rules them, without any pod of the chart yet."""

    PROGRAMS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet", "kubeadm", "kubectl", "etcd", "coredns",
                "ptp", "ip", "setpriv", "curl", "containerd", "ctr", "runc", "iptables", "conntrack", "nft", "nsenter", "unshare", "buildah", "cc")
    PACKAGES = "containerd runc iptables conntrack nftables util-linux buildah gcc, and conda-forge kubernetes-server kubernetes-client etcd coredns cni-plugins"

    def __init__(self, scratch):
        self.scratch = scratch
        self.environment = os.environ | {"KUBECONFIG": f"{scratch}/admin.conf"}
        self.nodes = {one.name: one for one in (node.Node(number, scratch) for number in (1, 2, 3))}
        self.processes = []
        # In a file, for whoever clears up after a run that was killed.
        self.settings = f"{scratch}/sysctl.json"
        if not os.path.exists(self.settings):
            write(self.settings, json.dumps({name: open(f"/proc/sys/{name}").read() for name in SYSCTLS}))

    def open(self, tag, successor):
        """Every node has the image, and the same with one more layer."""
        images.Images(self.scratch).build(tag, successor)
        write(f"{self.scratch}/resolv.conf", f"nameserver {CONTROL}\n")
        self.clear()
        network.add_bridge(BRIDGE, CONTROL)
        for rule in (FORWARD, CONFINE):
            run("iptables", "-w", "-I", *rule)
        self.certificates()
        self.control()
        self.name_server()
        for name in self.nodes:
            self.start_node(name)
        until("the nodes are ready", self.all_ready)

    def run(self, *command, **more):
        return run(*command, env=self.environment, **more)

    def kubectl(self, *arguments, **more):
        return self.run("kubectl", *arguments, **more)

    def get(self, *arguments):
        """Objects, as kubectl gets them."""
        found = json.loads(self.kubectl("get", "-o", "json", *arguments))
        return found["items"] if found["kind"] == "List" else found

    def read(self, path):
        """The objects of a list. It costs less than kubectl, for those who ask all the time."""
        with urllib.request.urlopen(f"https://{CONTROL}:6443{path}", context=self.context, timeout=10) as page:
            return json.load(page)["items"]

    @functools.cached_property
    def context(self):
        """Who asks, and whom he believes."""
        keys = f"{self.scratch}/pki"
        context = ssl.create_default_context(cafile=f"{keys}/ca.crt")
        context.load_cert_chain(f"{keys}/apiserver-kubelet-client.crt", f"{keys}/apiserver-kubelet-client.key")
        return context

    def apply(self, objects):
        self.kubectl("apply", "-f", "-", says=yaml.safe_dump_all(objects))

    def begin(self, name, *command):
        """A process that ends with this one, but not by a signal to all that a terminal or timeout has started:
        what is cleaned up asks it."""
        with open(f"{self.scratch}/{name}.log", "ab") as log:
            process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], env=self.environment, stdout=log, stderr=log,
                                       start_new_session=True)
        self.processes.append(process)
        return process

    # ---- Control plane ------------------------------------------------------------------------

    def certificates(self):
        self.kubeadm = f"{self.scratch}/kubeadm.yaml"
        api = "kubeadm.k8s.io/v1beta4"
        version = self.run("kubeadm", "version", "-o", "short").strip()
        write(self.kubeadm, yaml.safe_dump_all([
            {"apiVersion": api, "kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": CONTROL, "bindPort": 6443},
             "nodeRegistration": {"name": "control", "criSocket": "unix:///run/containerd/containerd.sock"}},
            {"apiVersion": api, "kind": "ClusterConfiguration", "kubernetesVersion": version,
             "certificatesDir": f"{self.scratch}/pki", "controlPlaneEndpoint": f"{CONTROL}:6443", "imageRepository": "localhost",
             "dns": {"imageRepository": "localhost", "imageTag": "pods"},
             "networking": {"serviceSubnet": f"{SERVICES}.0.0/16", "podSubnet": f"{PODS}.0.0/16", "dnsDomain": "cluster.local"}}]))
        self.run("kubeadm", "init", "phase", "certs", "all", "--config", self.kubeadm)
        self.identity("admin", "admin", "system:masters")
        self.identity("controller-manager", "system:kube-controller-manager")
        self.identity("scheduler", "system:kube-scheduler")
        self.identity("proxy", "system:kube-proxy")

    def identity(self, file, name, organisation=None):
        groups = ["--org", organisation] if organisation else []
        write(f"{self.scratch}/{file}.conf", self.run("kubeadm", "kubeconfig", "user", "--client-name", name, "--config", self.kubeadm, *groups))

    def control(self):
        keys = f"{self.scratch}/pki"
        self.begin("etcd", "etcd", "--data-dir", f"{self.scratch}/etcd", "--listen-client-urls", f"https://{CONTROL}:2379",
                   "--advertise-client-urls", f"https://{CONTROL}:2379", "--listen-peer-urls", "http://127.0.0.1:0",
                   "--client-cert-auth", "--trusted-ca-file", f"{keys}/etcd/ca.crt", "--cert-file", f"{keys}/etcd/server.crt",
                   "--key-file", f"{keys}/etcd/server.key", "--unsafe-no-fsync")
        self.begin("apiserver", "kube-apiserver", "--advertise-address", CONTROL, "--bind-address", CONTROL,
                   "--etcd-servers", f"https://{CONTROL}:2379", "--etcd-cafile", f"{keys}/etcd/ca.crt",
                   "--etcd-certfile", f"{keys}/apiserver-etcd-client.crt", "--etcd-keyfile", f"{keys}/apiserver-etcd-client.key",
                   "--client-ca-file", f"{keys}/ca.crt", "--tls-cert-file", f"{keys}/apiserver.crt", "--tls-private-key-file", f"{keys}/apiserver.key",
                   "--kubelet-client-certificate", f"{keys}/apiserver-kubelet-client.crt", "--kubelet-client-key", f"{keys}/apiserver-kubelet-client.key",
                   "--kubelet-preferred-address-types", "InternalIP",
                   "--service-account-issuer", "https://kubernetes.default.svc.cluster.local", "--service-account-key-file", f"{keys}/sa.pub",
                   "--service-account-signing-key-file", f"{keys}/sa.key", "--service-cluster-ip-range", f"{SERVICES}.0.0/16",
                   "--authorization-mode", "Node,RBAC", "--enable-admission-plugins", "NodeRestriction", "--allow-privileged",
                   # From 1.35 on that is so anyway: pods know their node's zone.
                   "--feature-gates", "PodTopologyLabelsAdmission=true")
        until("the API server is ready", lambda: "ok" in self.kubectl("get", "--raw", "/readyz", check=False))
        config = ("--kubeconfig", f"{self.scratch}/controller-manager.conf")
        self.begin("controllers", "kube-controller-manager", *config, "--use-service-account-credentials", "--leader-elect=false",
                   "--root-ca-file", f"{keys}/ca.crt", "--horizontal-pod-autoscaler-sync-period=5s", "--service-account-private-key-file", f"{keys}/sa.key",
                   "--cluster-signing-cert-file", f"{keys}/ca.crt", "--cluster-signing-key-file", f"{keys}/ca.key")
        self.begin("scheduler", "kube-scheduler", "--kubeconfig", f"{self.scratch}/scheduler.conf", "--leader-elect=false")

    def name_server(self):
        """CoreDNS as kubeadm installs it, but for settings that an older one does not know."""
        self.kubectl("create", "clusterrolebinding", "kubeadm:cluster-admins", "--clusterrole=cluster-admin", "--group=kubeadm:cluster-admins")
        self.run("kubeadm", "init", "phase", "addon", "coredns", "--config", self.kubeadm, "--kubeconfig", f"{self.scratch}/admin.conf")
        self.apply([{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "coredns", "namespace": "kube-system"}, "data": {"Corefile": COREFILE}}])

    # ---- Nodes --------------------------------------------------------------------------------

    def start_node(self, name):
        """A new one, or one again that was stopped."""
        one = self.nodes[name]
        self.identity(f"{name}/kubelet", f"system:node:{name}", "system:nodes")
        one.start(self.begin)

    def ready_nodes(self):
        return [one["metadata"]["name"] for one in self.get("nodes")
                if any(c["type"] == "Ready" and c["status"] == "True" for c in one["status"]["conditions"])]

    def all_ready(self):
        for one in self.nodes.values():
            if not one.runs:
                raise RuntimeError(f"{one.name} ended: {list(one.last_words())}")
        return len(self.ready_nodes()) == len(self.nodes)

    # ---- The end ------------------------------------------------------------------------------

    def close(self):
        """Also what another process left that had this directory."""
        for process in reversed(self.processes):
            process.kill()
        for process in self.processes:
            process.wait()
        with open(self.settings) as file:
            for name, value in json.load(file).items():
                if open(f"/proc/sys/{name}").read() != value:
                    write(f"/proc/sys/{name}", value)
        self.clear()

    def clear(self):
        for rule in (FORWARD, CONFINE):
            run("iptables", "-w", "-D", *rule, check=False)
        cloud.clear()
        node.clear()
