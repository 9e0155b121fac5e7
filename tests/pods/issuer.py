"""Simulates cert-manager: writes the Secret of each Certificate, for self-signed and CA issuers. It renews nothing."""

import subprocess
import threading
from pathlib import Path
from typing import Any

from cluster import Cluster
from shell import run, say

API = "cert-manager.io/v1"
SCOPES = {"Certificate": "Namespaced", "Issuer": "Namespaced", "ClusterIssuer": "Cluster"}
EXTENDED_USAGES = {"server auth": "serverAuth", "client auth": "clientAuth"}


def sign(folder: Path, spec: dict[str, Any], ca: Path | None) -> Path:
    """Writes the files of a Certificate's Secret to `folder`. `ca` is such a folder; without it, it is self-signed."""
    folder.mkdir(parents=True, exist_ok=True)
    names = [f"DNS:{name}" for name in spec.get("dnsNames", [])] + [f"URI:{uri}" for uri in spec.get("uris", [])]
    extensions = {
        "basicConstraints": ["critical", "CA:TRUE" if spec.get("isCA") else "CA:FALSE"],
        "keyUsage": ["keyCertSign" if spec.get("isCA") else "digitalSignature"],
        "extendedKeyUsage": [EXTENDED_USAGES[one] for one in spec.get("usages", []) if one in EXTENDED_USAGES],
        "subjectAltName": names,
    }
    options = ["-subj", f"/CN={spec.get('commonName') or spec['dnsNames'][0]}"]
    options += ["-days", str(int(spec.get("duration", "2160h").removesuffix("h")) // 24)]
    options += ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-keyout", f"{folder}/tls.key"]
    options += [f"-addext={name}={','.join(values)}" for name, values in extensions.items() if values]
    if ca:
        options += ["-CA", f"{ca}/tls.crt", "-CAkey", f"{ca}/tls.key"]
    run("openssl", "req", "-x509", "-config", "/dev/null", "-out", f"{folder}/tls.crt", *options)
    (folder / "ca.crt").write_text(((ca or folder) / "tls.crt").read_text())
    return folder


def definition(kind: str) -> dict[str, Any]:
    group, version = API.split("/")
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{kind.lower()}s.{group}"},
        "spec": {
            "group": group,
            "scope": SCOPES[kind],
            "names": {"kind": kind, "plural": f"{kind.lower()}s"},
            "versions": [{"name": version, "served": True, "storage": True, "schema": schema}],
        },
    }


class Issuer:
    """Serves one namespace until it is closed. Every ClusterIssuer signs with `public_ca`."""

    def __init__(self, cluster: Cluster, namespace: str, folder: Path, public_ca: Path) -> None:
        self.cluster, self.namespace, self.folder, self.public_ca = cluster, namespace, folder, public_ca
        self.secrets: set[str] = set()
        cluster.apply([definition(kind) for kind in SCOPES])
        cluster.kubectl("wait", "customresourcedefinitions", "--all", "--for=condition=Established")
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.watch, daemon=True)
        self.thread.start()

    def close(self) -> None:
        self.over.set()
        self.thread.join()

    def specs(self, plural: str) -> dict[str, Any]:
        found = self.cluster.read(f"/apis/{API}/namespaces/{self.namespace}/{plural}")
        return {one["metadata"]["name"]: one["spec"] for one in found}

    def watch(self) -> None:
        while not self.over.wait(1):
            try:
                for spec in self.specs("certificates").values():
                    if spec["secretName"] not in self.secrets:
                        self.issue(spec)
            except (OSError, RuntimeError, subprocess.SubprocessError) as error:
                say(f"issuer: {error!r}")

    def issue(self, spec: dict[str, Any]) -> None:
        """Does nothing while the issuer or its own Secret is missing."""
        match spec["issuerRef"]["kind"], self.specs("issuers").get(spec["issuerRef"]["name"]):
            case "ClusterIssuer", _:
                ca = self.public_ca
            case _, {"selfSigned": _}:
                ca = None
            case _, {"ca": {"secretName": secret}} if secret in self.secrets:
                ca = self.folder / secret
            case _:
                return
        name = spec["secretName"]
        options = ("--type=kubernetes.io/tls", f"--from-file={sign(self.folder / name, spec, ca)}")
        self.cluster.kubectl("-n", self.namespace, "create", "secret", "generic", name, *options)
        self.secrets.add(name)
