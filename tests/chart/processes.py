"""The pods of the chart as processes on loopback, with the settings that were rendered for them."""
import json
import os
import subprocess
import tempfile
import time
import urllib.error
import urllib.request

import binary
import name_server
import ports

# For anything that is waited for.
PATIENCE = 60
# A domain whose server does not answer.
ELSEWHERE = "elsewhere.example"
GRPC = ("store", "routing", "queue")
CLIENTS = {"ingress": ("smtp", "submission", "submissions"), "access": ("imap", "imaps", "pop3", "pop3s")}
# Saves CPU time in each login.
CHEAP_HASHES = "auth.argon2.memory=65536B"


def until(what, condition, patience=PATIENCE):
    """What the condition gives as soon as it gives something."""
    end = time.monotonic() + patience
    while not (found := condition()):
        if time.monotonic() > end:
            raise AssertionError(f"not in time: {what}")
        time.sleep(0.05)
    return found


def ended(process):
    """The exit status of one that was told to end; it is killed if it does not."""
    try:
        return process.wait(PATIENCE)
    except subprocess.TimeoutExpired:
        process.kill()
        return process.wait()


def end(process):
    """As Kubernetes does; the exit status."""
    process.terminate()
    return ended(process)


def identity(certificates, name="admin"):
    """The variables by which commands show a certificate in a directory."""
    files = {"CERTIFICATE": f"{name}.pem", "KEY": f"{name}.key", "AUTHORITIES": "authority.pem"}
    return {f"POSTINO_{what}": os.path.join(certificates, file) for what, file in files.items()}


def unreachable_bucket(directory):
    """Settings for a bucket at a reserved port, which refuses connections. With them, a store has the bucket's metrics."""
    key = os.path.join(directory, "bucket-key")
    with open(key, "w") as file:
        file.write("unused")
    port, = ports.reserve(1)
    settings = {"url": "s3://mail", "endpoint": f"http://127.0.0.1:{port}", "access_key_id_file": key, "secret_access_key_file": key}
    return [f"object_storage.{name}={value}" for name, value in settings.items()]


class Processes:
    """`config` is the rendered ConfigMap's data; `stores` endpoints are known before they start; `settings`
    and `environment` are for every process."""

    def __init__(self, config, stores, settings=(), environment=None):
        self.environment = environment or {}
        self.settings = [part for setting in (CHEAP_HASHES, *settings) for part in ("--set", setting)]
        self.config = config
        self.scratch = tempfile.TemporaryDirectory()
        # As the Secrets are made that the chart takes.
        self.certificates = os.path.join(self.scratch.name, "certificates")
        binary.run("certificates", self.certificates)
        self.running = {}
        *self.store_ports, self.routing_port, self.queue_port = ports.reserve(stores + 2)
        self.stores = [f"http://127.0.0.1:{port}" for port in self.store_ports]

    def start(self, role, number=0):
        """Starts a pod's process and waits until it listens."""
        name = f"{role}-{number}"
        data = os.path.join(self.scratch.name, name)
        os.mkdir(data)
        settings = os.path.join(data, "postino.toml")
        with open(settings, "w") as file:
            file.write(self.config[f"{role}.toml"])
        flags = ["--data", data, "--http", "127.0.0.1:0", "--set", f"store_client.endpoints={json.dumps(self.stores)}"]
        for setting, file in (("certificate", f"{role}.pem"), ("key", f"{role}.key"), ("authorities", "authority.pem")):
            flags += ["--set", f"grpc.tls.{setting}={self.certificates}/{file}"]
        for listener in CLIENTS.get(role, ()):
            flags += [f"--{listener}", "127.0.0.1:0"]
        if role != "routing":
            flags += ["--set", f'routing_client.endpoints=["http://127.0.0.1:{self.routing_port}"]']
        if role == "routing":
            # Nobody listens there: neither a mail server nor a name server.
            flags += ["--route", "secure.example=127.0.0.1:1"]
            flags += ["--route", f"{ELSEWHERE}=127.0.0.1:1", "--dns", "127.0.0.1:1", "--set", "routing.dns_timeout=100ms"]
        else:
            flags += ["--dns", name_server.address()]
        flags += self.settings
        environment = dict(self.environment)
        if role in GRPC:
            port = {"store": self.store_ports[number], "routing": self.routing_port, "queue": self.queue_port}[role]
            environment["POSTINO__LISTEN__ADMIN"] = f"127.0.0.1:{port}"
        with open(os.path.join(data, "log"), "w") as log:
            process = subprocess.Popen([binary.PATH, "serve", "--roles", role, "--config", settings, *flags],
                                       env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.running[name] = process
        try:
            until(f"{name} listens", lambda: process.poll() is not None or os.path.exists(f"{data}/ports.json"))
            assert process.poll() is None, f"{name} has ended"
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.log(name)}") from None

    def log(self, name):
        with open(os.path.join(self.scratch.name, name, "log")) as file:
            return file.read()[-4000:]

    def address(self, name, listener):
        with open(os.path.join(self.scratch.name, name, "ports.json")) as file:
            return json.load(file)[listener]

    def get(self, name, path):
        """(status, text) of a page of its HTTP port."""
        try:
            with urllib.request.urlopen(f"http://{self.address(name, 'http')}{path}", timeout=10) as page:
                return page.status, page.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def stop(self):
        """As Kubernetes does; the exit statuses by name."""
        for process in self.running.values():
            process.terminate()
        statuses = {name: ended(process) for name, process in self.running.items()}
        self.running = {}
        return statuses

    def close(self):
        for process in self.running.values():
            process.kill()
            process.wait()
        self.scratch.cleanup()
