#!/usr/bin/env python3
"""Runs caldav-server-tester against Postino and Radicale. Fails if Radicale supports a feature better.

usage: caldav-tester.py BINARY
Run it in a virtual environment with: pip install caldav-server-tester==1.7.0 caldav==3.7.0 radicale==3.9.5
"""

import ast
import json
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path

LISTENERS = "smtp submission submissions imap imaps pop3 pop3s managesieve account web http admin"
RANKS = {"full": 3, "quirk": 2, "fragile": 1}
Features = dict[str, dict[str, str]]


def reserve(stack: ExitStack, kind: socket.SocketKind) -> str:
    """A loopback address at which nothing answers."""
    held = stack.enter_context(socket.socket(type=kind))
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, kind == socket.SOCK_STREAM)
    held.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{held.getsockname()[1]}"


def start(stack: ExitStack, command: list[str], is_ready: Callable[[], bool]) -> None:
    log = stack.enter_context(tempfile.TemporaryFile("w+"))
    process = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
    stack.callback(process.kill)
    deadline = time.monotonic() + 120
    while process.poll() is None and time.monotonic() < deadline:
        with suppress(OSError, ValueError):
            if is_ready():
                return
        time.sleep(0.2)
    log.seek(0)
    sys.exit(f"{' '.join(command)} did not start:\n{log.read()}")


def postino(stack: ExitStack, data: Path) -> str:
    def url(listener: str) -> str:
        return f"http://{json.loads((data / 'ports.json').read_text())[listener]}"

    def is_ready() -> bool:
        status = [sys.argv[1], "cluster", "status", "--json", "--endpoint", url("admin")]
        shards = json.loads(subprocess.run(status, capture_output=True, check=False).stdout)["shards"]
        return min(shard["level"] or 0 for shard in shards) >= 9

    # The tester invites an address at example.com. That mail must stay in the queue.
    nowhere = ["--dns", reserve(stack, socket.SOCK_DGRAM), "--route", f"*={reserve(stack, socket.SOCK_STREAM)}"]
    listeners = [f"--{name}=127.0.0.1:0" for name in LISTENERS.split()]
    start(stack, [sys.argv[1], "dev", f"--data={data}", *listeners, *nowhere], is_ready)
    return f"{url('web')}/dav/"


def radicale(stack: ExitStack, data: Path) -> str:
    address = reserve(stack, socket.SOCK_STREAM)

    def is_ready() -> bool:
        with socket.create_connection(("127.0.0.1", int(address.split(":")[1]))):
            return True

    options = ["--config=", f"--hosts={address}", "--auth-type=none", f"--storage-filesystem-folder={data}"]
    start(stack, [sys.executable, "-m", "radicale", *options], is_ready)
    return f"http://{address}/"


def check(server: Callable[[ExitStack, Path], str]) -> Features:
    with tempfile.TemporaryDirectory() as home, ExitStack() as stack:
        login = {"caldav_url": server(stack, Path(home, "data")), "caldav_password": "postino-dev"}
        users = {name: {**login, "caldav_username": f"{name}@example.org"} for name in ("alice", "bob")}
        config = Path(home, "users.json")
        config.write_text(json.dumps(users))
        tester = [str(Path(sys.executable).with_name("caldav-server-tester")), "--format=hints"]
        sections = [f"--config-section={name}" for name in users]
        environment = {"HOME": home, "CALDAV_CONFIG_FILE": str(config)}
        return dict(ast.literal_eval(subprocess.check_output(tester + sections, env=environment, cwd=home, text=True)))


def rank(features: Features, name: str) -> int:
    return RANKS.get(features.get(name, {}).get("support", ""), 0)


def main() -> int:
    ours, theirs = check(postino), check(radicale)
    names = sorted(ours | theirs)
    worse = [name for name in names if rank(ours, name) < rank(theirs, name)]
    for name in names:
        if rank(ours, name) < RANKS["full"]:
            print(f"{name}\n  Postino:  {ours.get(name)}\n  Radicale: {theirs.get(name)}")
    full = [sum(rank(features, name) == RANKS["full"] for name in names) for features in (ours, theirs)]
    print(f"Of {len(names)} features, Postino fully supports {full[0]}, and Radicale {full[1]}.")
    print(f"Better in Radicale: {', '.join(worse) or 'none'}")
    return 1 if worse or 0 in full else 0


if __name__ == "__main__":
    sys.exit(main() if len(sys.argv) == 2 else __doc__)
