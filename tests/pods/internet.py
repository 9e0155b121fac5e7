"""The Internet of the tutorial: a name server for all names, a public CA, and one host outside the cluster."""

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path

import cloud
import issuer
import network
import node
from cluster import Cluster
from shell import run, until

# node.clear() finds these by their prefixes.
NETNS, BRIDGE, VETH = f"{node.PREFIX}internet", f"{node.VETH}net", f"{node.VETH}host"
GATEWAY, HOST = "198.51.100.1", "198.51.100.25"
ACME = "acme.example.net"
ZONE = f"""$TTL 1
. SOA ns.example.net. hostmaster.example.net. 1 1 1 1 1
. NS ns.example.net.
ns.example.net. A {node.CONTROL}
{ACME}. A {HOST}
"""


class Internet:
    """`cleanup` ends its programs, and removes its network. The host sees all pods at the address `sender`."""

    def __init__(self, cluster: Cluster, folder: Path, sender: str, cleanup: contextlib.ExitStack) -> None:
        self.cluster, self.folder, self.sender, self.cleanup = cluster, folder, sender, cleanup
        self.ca = issuer.sign(folder / "ca", {"isCA": True, "commonName": "Public CA"}, None)
        # The CAs that the host trusts.
        self.roots = folder / "roots.pem"
        self.roots.write_text((self.ca / "tls.crt").read_text())
        network.add_bridge(BRIDGE, GATEWAY)
        cleanup.callback(run, "ip", "link", "delete", BRIDGE)
        network.connect(NETNS, VETH, BRIDGE, HOST, GATEWAY)
        cleanup.callback(run, "ip", "netns", "delete", NETNS)
        cleanup.callback(run, "ip", "link", "delete", VETH)
        rule = f"ip daddr {HOST} snat to {sender}"
        cloud.load(cloud.NAT, f"chain out {{ type nat hook postrouting priority srcnat; {rule}; }}")
        self.zone = ""
        self.name_server = cleanup.enter_context(contextlib.ExitStack())
        self.publish(ZONE)

    @contextlib.contextmanager
    def running(self, name: str, *command: str) -> Iterator[None]:
        """A failure gets the end of the program's log."""
        with self.cluster.begin(name, *command) as process:
            try:
                yield
            except Exception as error:
                error.add_note(f"{name}: {Path(self.cluster.scratch, f'{name}.log').read_text()[-2000:]}")
                raise
            finally:
                process.kill()

    def publish(self, records: str) -> None:
        """Adds lines of a zone file. The cluster's CoreDNS forwards to this one, which asks no other."""
        self.zone += f"{records}\n"
        (self.folder / "zone").write_text(self.zone)
        (self.folder / "Corefile").write_text(f". {{\nbind {node.CONTROL}\nfile {self.folder}/zone\n}}\n")
        self.name_server.close()
        self.name_server.enter_context(self.running("name-server", "coredns", "-conf", f"{self.folder}/Corefile"))
        until("the name server answers", lambda: run(*self.on_host("getent", "hosts", ACME), check=False), 30)

    def on_host(self, *command: str) -> list[str]:
        """The command line that runs a program on the host. Its children end with it, and it knows no proxy."""
        script = f'mount --bind {self.cluster.scratch}/resolv.conf /etc/resolv.conf && env -i PATH="$PATH" "$@"'
        inside = ("nsenter", f"--net=/run/netns/{NETNS}", "unshare", "--mount", "--pid", "--kill-child")
        return [*inside, "sh", "-c", script, "sh", *command]

    def serve(self, name: str, port: int, *command: str) -> None:
        """Starts a server on the host."""
        self.cleanup.enter_context(self.running(name, *self.on_host(*command)))
        until(f"{name} listens", lambda: run(*self.on_host("ss", "-Hltn", f"sport = {port}")), 60)

    def certificate(self, name: str) -> Path:
        return issuer.sign(self.folder / name, {"dnsNames": [name]}, self.ca)

    def curl(self) -> list[str]:
        return self.on_host("curl", "--cacert", str(self.roots))

    def start_acme(self) -> str:
        """Starts Pebble in place of Let's Encrypt, and returns the URL of its directory."""
        keys, file = self.certificate(ACME), self.folder / "pebble.json"
        settings = {
            "listenAddress": f"{HOST}:443",
            "managementListenAddress": f"{HOST}:444",
            "certificate": f"{keys}/tls.crt",
            "privateKey": f"{keys}/tls.key",
            "httpPort": 80,
            "tlsPort": 443,
        }
        file.write_text(json.dumps({"pebble": settings}))
        self.serve("pebble", 444, "env", "PEBBLE_VA_NOSLEEP=1", "pebble", "-config", str(file))
        self.roots.write_text(self.roots.read_text() + run(*self.curl(), "-fsS", f"https://{ACME}:444/roots/0"))
        return f"https://{ACME}/dir"
