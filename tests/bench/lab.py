"""The benchmark's network, directory and child processes. Needs its own network and mount namespaces."""

import argparse
import contextlib
import os
import signal
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
# Connections to this address come from it, so servers treat them as mail from the Internet.
PUBLIC = "192.0.2.1"


def run(*command: str | Path, text: str | None = None) -> str:
    done = subprocess.run(command, input=text, capture_output=True, text=True)
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(map(str, command))}: {done.stderr or done.stdout}")
    return done.stdout


def until(what: str, holds: Callable[[], bool], seconds: float = 120) -> None:
    deadline = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > deadline:
            raise SystemExit(f"timeout: {what}")
        time.sleep(0.01)


def resolve_builds(parser: argparse.ArgumentParser, options: argparse.Namespace) -> None:
    """Makes `programs` and `baseline` absolute. Exits if one of them has no postino."""
    options.programs = options.programs.resolve()
    options.baseline = options.baseline and options.baseline.resolve()
    for directory in filter(None, (options.programs, options.baseline)):
        if not (directory / "postino").is_file():
            parser.error(f"{directory} is not a directory with the program postino")


def listens(port: int, host: str = "127.0.0.1") -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


class Lab(contextlib.ExitStack):
    """Ends the processes that it started, and removes its directory unless that is `kept`."""

    def __init__(self, programs: Path, kept: Path | None = None) -> None:
        super().__init__()
        self.programs = programs
        self.directory = kept or Path(self.enter_context(tempfile.TemporaryDirectory(prefix="postino-bench-")))
        self.directory.mkdir(parents=True, exist_ok=True)
        self.directory.chmod(0o755)

    def write(self, name: str, text: str) -> Path:
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def library(self, name: str) -> Path:
        """Compiles tests/bench/NAME.c, for LD_PRELOAD."""
        library = self.directory / f"{name}.so"
        run("cc", "-std=c23", "-O1", "-shared", "-fPIC", "-o", library, Path(__file__).with_name(f"{name}.c"))
        return library

    def server_tls(self, *hosts: str) -> ssl.SSLContext:
        """Creates a self-signed certificate for the hosts, in HOST.pem and HOST.key of the first one."""
        key, certificate = (self.directory / f"{hosts[0]}.{ending}" for ending in ("key", "pem"))
        flags = ["-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={hosts[0]}"]
        names = ",".join(f"DNS:{host}" for host in hosts)
        flags += ["-addext", f"subjectAltName={names}", "-addext", "basicConstraints=CA:FALSE"]
        run("openssl", "req", *flags, "-keyout", key, "-out", certificate)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        return context

    def start(self, name: str, *command: str | Path) -> int:
        """Starts a process whose output goes to NAME.log. Returns its pid."""
        with open(self.directory / f"{name}.log", "wb") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True)
        self.callback(end, process)
        return process.pid

    def make_network(self) -> None:
        if [name for _, name in socket.if_nameindex() if name.startswith(("eth", "en", "wl"))]:
            raise SystemExit("run this through tests/bench.sh, which gives it namespaces of its own")
        run("ip", "link", "set", "lo", "up")
        run("ip", "address", "add", f"{PUBLIC}/32", "dev", "lo")
        run("mount", "--bind", self.write("resolv.conf", "nameserver 127.0.0.1\n"), "/etc/resolv.conf")


def end(process: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
