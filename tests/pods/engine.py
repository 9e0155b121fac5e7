"""podman, set so that it runs as root without systemd, and the pods that it is given."""
import copy
import json
import os
import resource
import shutil
import subprocess

import yaml

from shell import run, uninterrupted, write

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SETTINGS = """
[engine]
cgroup_manager = "cgroupfs"
runtime = "runc"
events_logger = "file"
tmp_dir = "{scratch}/libpod"
[containers]
# Whoever may not raise limits can only keep or lower them.
default_ulimits = ["nofile={files}:{files}", "nproc={processes}:{processes}"]
dns_servers = {servers}
[network]
network_backend = "netavark"
network_config_dir = "{scratch}/networks"
"""
STORAGE = """
[storage]
driver = "overlay"
graphroot = "{scratch}/storage"
runroot = "{scratch}/run"
"""
# runc refuses more than 32768 without the right to raise limits.
PROCESSES = 30000
NETWORK, PODS = "postino-pods", "10.213.0"
GATEWAY = f"{PODS}.1"
# Who the image runs as.
USER = 10001


def image(*arguments, environment=None):
    """deploy/image.sh, which is silent unless it fails."""
    run(f"{TOP}/deploy/image.sh", *arguments, env=environment, patience=600)


def layer(folder, tag):
    """What to build an image of that is the same with one more layer."""
    write(f"{folder}/Containerfile", f"FROM {tag}\nCOPY Containerfile /usr/share/doc/postino/\n")


class Podman:
    """Images, pods and volumes below a directory of their own; nothing else on the machine is touched. `servers` are
    the name servers of the pods; without any, podman answers itself."""

    PROGRAMS = ("podman", "runc", "conmon", "netavark", "iptables")
    PACKAGES = "podman runc conmon netavark aardvark-dns catatonit iptables"

    def __init__(self, scratch, servers=(GATEWAY,)):
        self.scratch = scratch
        # Of each pod the one that is not podman's own.
        self.containers = {}
        files, processes = (resource.getrlimit(what)[1] for what in (resource.RLIMIT_NOFILE, resource.RLIMIT_NPROC))
        # Less than nothing is no limit.
        processes = min(processes, PROCESSES) if processes > 0 else PROCESSES
        self.environment = os.environ | {
            "CONTAINERS_CONF": f"{scratch}/containers.conf", "CONTAINERS_STORAGE_CONF": f"{scratch}/storage.conf"}
        for name, text in (("containers", SETTINGS), ("storage", STORAGE)):
            write(f"{scratch}/{name}.conf", text.format(scratch=scratch, files=files, processes=processes, servers=json.dumps(list(servers))))

    def finish(self, *command, **more):
        """Runs podman, or what calls it, to its end whoever interrupts this program: one that is killed leaves rules and
        bridges that lead the next one's ports nowhere."""
        with uninterrupted():
            return run(*command, env=self.environment, start_new_session=True, **more)

    def run(self, *arguments, **more):
        """What podman prints."""
        return self.finish("podman", *arguments, **more)

    def try_to(self, *arguments):
        """The same where it may fail, as for things that may be gone."""
        return subprocess.run(["podman", *arguments], env=self.environment, capture_output=True, text=True,
                              timeout=120, start_new_session=True).returncode == 0

    def open(self, tag, successor):
        """Builds the image, and the same with one more layer; the network is there after it."""
        image("--tool", "podman", "--tag", tag, environment=self.environment)
        self.run("run", "--rm", "--network", "none", tag, "--version")
        layer(f"{self.scratch}/layer", tag)
        self.run("build", "--tag", successor, f"{self.scratch}/layer")
        self.run("network", "create", "--disable-dns", "--subnet", f"{PODS}.0/24", NETWORK)

    def play(self, name, documents, volumes, address):
        for volume in volumes:
            if not self.try_to("volume", "exists", volume):
                self.run("volume", "create", "--opt", f"o=uid={USER},gid={USER}", volume)
        self.containers[name] = f"{name}-{documents[-1]['spec']['containers'][0]['name']}"
        # When the container starts again, so does its network; neighbours remember for half a minute who had the address.
        hardware = "02:00:" + ":".join(f"{int(part):02x}" for part in address.split("."))
        self.run("play", "kube", "--network", f"{NETWORK}:ip={address},mac={hardware}", "-",
                 says=yaml.safe_dump_all(documents, allow_unicode=True))

    def exit_code(self, name):
        """Of a pod that has ended; None while it runs."""
        state = json.loads(self.run("inspect", self.containers[name]))[0]["State"]
        return state["ExitCode"] if state["Status"] == "exited" else None

    def stop(self, name, seconds):
        """TERM, and KILL if it takes longer."""
        self.run("stop", "--time", str(seconds), self.containers[name])

    def kill(self, name):
        self.run("kill", "--signal", "KILL", self.containers[name])

    def restart(self, name):
        """Starts one that has ended, with all that it had."""
        self.run("pod", "start", name)

    def logs(self, name):
        return subprocess.run(["podman", "logs", self.containers[name]], env=self.environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=120).stdout

    def exec(self, name, *command, says=None):
        return self.run("exec", *(["-i"] if says else []), self.containers[name], *command, says=says)

    def remove(self, name):
        """With its volumes, but not what it claimed."""
        self.run("pod", "rm", "--force", name)
        # ConfigMaps are volumes, too, and are read anew only if they are gone.
        for volume in self.run("volume", "ls", "--quiet").split():
            if volume.startswith(f"{name}-") and not volume.endswith("-claim"):
                self.try_to("volume", "rm", volume)

    def close(self):
        """Also what another process left in this directory."""
        self.try_to("pod", "rm", "--all", "--force", "--time", "1")
        self.try_to("network", "rm", NETWORK)
        self.try_to("system", "reset", "--force")


def missing(engine):
    """The programs that it needs and this machine has not."""
    return [program for program in engine.PROGRAMS if not shutil.which(program, path=f"{os.environ['PATH']}:/usr/lib/podman")]


def convert(name, template, files, address):
    """A pod of a template as podman 4.3 takes it: (documents, volumes that must be there).

    `files` gives the contents of a ConfigMap or Secret. What podman would misunderstand is put in other words:
    it gives all volumes of one name to all pods, does not know the pod's address, and publishes
    ports. Probes and preStop are not its business here.
    """
    spec = copy.deepcopy(template["spec"])
    maps, claims, volumes = convert_volumes(name, spec.get("volumes", []), files)
    container, = spec["containers"]
    known = {"status.podIP": address, "metadata.name": name, "metadata.labels['topology.kubernetes.io/zone']": "",
             "metadata.namespace": "default", "spec.nodeName": "localhost"}
    container["env"] = convert_variables(container.get("env", []), known)
    convert_mounts(name, container)
    for key in ("ports", "startupProbe", "livenessProbe", "readinessProbe", "lifecycle"):
        container.pop(key, None)
    for key in ("affinity", "topologySpreadConstraints", "serviceAccountName", "priorityClassName", "imagePullSecrets"):
        spec.pop(key, None)
    spec |= {"hostname": name, "volumes": volumes, "restartPolicy": "Never"}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": template["metadata"]["labels"]}, "spec": spec}
    return [*maps, pod], claims


def convert_volumes(name, volumes, files):
    """(ConfigMaps, claims, volumes): a ConfigMap stands for a Secret, too, and a claim for what is empty at first."""
    maps, claims, converted = [], [], []
    for volume in volumes:
        own = f"{name}-{volume['name']}"
        if source := volume.get("configMap") or volume.get("secret"):
            data = files[source.get("name") or source["secretName"]]
            if "items" in source:
                data = {item["path"]: data[item["key"]] for item in source["items"]}
            maps.append({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": own}, "data": data})
            converted.append({"name": own, "configMap": {"name": own}})
        else:
            claims.append(volume.get("persistentVolumeClaim", {}).get("claimName", own))
            converted.append({"name": own, "persistentVolumeClaim": {"claimName": claims[-1]}})
    return maps, claims, converted


def convert_variables(entries, known):
    """With what they refer to in its place: fields of the pod, and variables before them."""
    variables = {}
    for entry in entries:
        # Only Helm's hooks write such a ConfigMap, and they do not run here.
        if entry.get("valueFrom", {}).get("configMapKeyRef", {}).get("optional"):
            continue
        value = entry["value"] if "value" in entry else known[entry["valueFrom"]["fieldRef"]["fieldPath"]]
        for earlier, text in variables.items():
            value = value.replace(f"$({earlier})", text)
        variables[entry["name"]] = value
    return [{"name": key, "value": value} for key, value in variables.items()]


def convert_mounts(name, container):
    for mount in container["volumeMounts"]:
        mount["name"] = f"{name}-{mount['name']}"
