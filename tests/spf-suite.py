#!/usr/bin/python3
"""Runs the public RFC 7208 test suite against `postino dev`, through SMTP and DNS on loopback.

The suite is rfc7208-tests.yml from pyspf's source. Its timeouts are served as SERVFAIL. Explanations are not
compared: Postino does not fetch them, which the suite allows. Needs Debian's python3-yaml.
"""

import argparse
import imaplib
import ipaddress
import json
import re
import socket
import socketserver
import struct
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]

ACCOUNT, PASSWORD = "alice@example.org", "postino-dev"
LISTENERS = "smtp submission submissions imap imaps pop3 pop3s managesieve account web http admin".split()
# SMTP connections come from this address, which may send PROXY headers.
PROXY = "127.0.0.2"
TYPES = {"A": 1, "PTR": 12, "MX": 15, "TXT": 16, "AAAA": 28}
NOERROR, SERVFAIL, NXDOMAIN = 0, 2, 3

# The entries of the current scenario, by name.
zone: dict[str, list[Any]] = {}


def counted(parts: list[str]) -> bytes:
    """Encodes strings with their lengths."""
    return b"".join(bytes([len(part)]) + part.encode("latin-1") for part in parts)


def record_data(kind: str, value: Any) -> bytes:
    """Encodes the data of a record."""
    if kind == "MX":
        return struct.pack("!H", value[0]) + record_data("PTR", value[1])
    if kind == "PTR":
        return counted([label for label in value.split(".") if label] + [""])
    if kind == "TXT":
        return counted([value] if isinstance(value, str) else value or [""])
    return ipaddress.ip_address(value).packed


def resolve(name: str, wanted: int, depth: int = 0) -> tuple[int, list[bytes]]:
    """Returns the response code and the records, as a recursive server that hides CNAME records."""
    entries = zone.get(name.lower().rstrip("."))
    if entries is None:
        return NXDOMAIN, []
    records = [item for entry in entries if entry != "TIMEOUT" for item in entry.items()]
    for kind, value in records:
        if kind == "CNAME":
            return resolve(value, wanted, depth + 1) if depth < 10 else (SERVFAIL, [])
    # The suite's convention: SPF records are also TXT records, unless the name has TXT entries.
    if all(kind != "TXT" for kind, _ in records):
        records = [("TXT" if kind == "SPF" else kind, value) for kind, value in records]
    found = [record_data(kind, value) for kind, value in records if TYPES.get(kind) == wanted and value != "NONE"]
    return (SERVFAIL if not found and "TIMEOUT" in entries else NOERROR), found


class NameServer(socketserver.BaseRequestHandler):
    """Answers from `zone` with a TTL of 0, because scenarios use the same names."""

    def handle(self) -> None:
        query, server = self.request
        labels, at = [], 12
        while length := query[at]:
            labels.append(query[at + 1 : at + 1 + length].decode("latin-1"))
            at += 1 + length
        (wanted,) = struct.unpack_from("!H", query, at + 1)
        code, found = resolve(".".join(labels), wanted)
        header = query[:2] + struct.pack("!5H", 0x8180 | code, 1, len(found), 0, 0)
        answers = [struct.pack("!HHHIH", 0xC00C, wanted, 1, 0, len(data)) + data for data in found]
        server.sendto(header + query[12 : at + 5] + b"".join(answers), self.client_address)


def address(ports: dict[str, str], listener: str) -> tuple[str, int]:
    """Returns the host and port of a listener."""
    host, port = ports[listener].rsplit(":", 1)
    return host, int(port)


def send(ports: dict[str, str], case: dict[str, Any]) -> str | None:
    """Sends a message whose PROXY header names the case's client. Returns a reply that refuses the sender."""
    family, ours = ("TCP6", "::1") if ":" in case["host"] else ("TCP4", "127.0.0.1")
    local, at, domain = case["mailfrom"].rpartition("@")
    sender = f'"{local}"@{domain}' if " " in local else local + at + domain
    with socket.create_connection(address(ports, "smtp"), 60, (PROXY, 0)) as client, client.makefile("rb") as replies:
        for command in (
            f"PROXY {family} {case['host']} {ours} 1025 25",
            f"EHLO {case['helo']}",
            f"MAIL FROM:<{sender}>",
            f"RCPT TO:<{ACCOUNT}>",
            "DATA",
            "From: a@suite.test\r\n\r\nHello.\r\n.",
        ):
            client.sendall(f"{command}\r\n".encode())
            while (reply := replies.readline().decode())[3:4] == "-":
                pass
            if reply.startswith("5") and command.startswith(("EHLO", "MAIL")):
                return f"{command}: {reply.strip()}"
            if not reply.startswith(("2", "3")):
                sys.exit(f"error: {command}: {reply}")
    return None


def take_result(imap: imaplib.IMAP4) -> str:
    """Waits for a message, deletes it, and returns its SPF result."""
    deadline = time.monotonic() + 60
    while imap.select()[1] == [b"0"]:
        if time.monotonic() > deadline:
            sys.exit("error: a message was not delivered")
        time.sleep(0.02)
    header = repr(imap.fetch("1", "(BODY[HEADER])")[1])
    imap.store("1", "+FLAGS", "\\Deleted")
    imap.expunge()
    return str(re.findall(r"spf=(\w+)", header)[0])


def run(suite: Path, ports: dict[str, str]) -> bool:
    """Runs every case, prints the failures and a summary, and returns whether none failed."""
    imap = imaplib.IMAP4(*address(ports, "imap"))
    imap.login(ACCOUNT, PASSWORD)
    passed = refused = failed = 0
    for scenario in yaml.safe_load_all(suite.read_bytes()):
        zone.clear()
        zone.update({name.lower(): entries for name, entries in scenario["zonedata"].items()})
        for name, case in scenario["tests"].items():
            expected = case["result"] if isinstance(case["result"], list) else [case["result"]]
            if refusal := send(ports, case):
                refused += 1
                print(f"refused {name}: {refusal}")
            elif (result := take_result(imap)) in expected:
                passed += 1
            else:
                failed += 1
                print(f"FAILED {name}: {result}, expected {' or '.join(expected)}")
    print(f"{passed} passed, {refused} refused by SMTP, {failed} failed")
    return passed > 0 and failed == 0


def main() -> None:
    """Starts the servers and runs the suite."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("postino", help="the binary")
    parser.add_argument("suite", type=Path, help="rfc7208-tests.yml")
    arguments = parser.parse_args()
    with socketserver.UDPServer(("127.0.0.1", 0), NameServer) as dns, tempfile.TemporaryDirectory() as directory:
        threading.Thread(target=dns.serve_forever, daemon=True).start()
        data, log = Path(directory, "data"), Path(directory, "log")
        command = [arguments.postino, "dev", f"--data={data}", f"--dns=127.0.0.1:{dns.server_address[1]}"]
        command += [f"--{listener}=127.0.0.1:0" for listener in LISTENERS]
        command += [f"--set=net.proxy_protocol_from={PROXY}/32", '--set=ingress.rates.exempt=["0.0.0.0/0","::/0"]']
        with log.open("wb") as output, subprocess.Popen(command, stdout=output, stderr=output) as postino:
            try:
                deadline = time.monotonic() + 120
                while "Postino is ready" not in log.read_text():
                    if postino.poll() is not None or time.monotonic() > deadline:
                        sys.exit(f"error: Postino did not start:\n{log.read_text()}")
                    time.sleep(0.1)
                sys.exit(0 if run(arguments.suite, json.loads((data / "ports.json").read_text())) else 1)
            finally:
                postino.kill()


if __name__ == "__main__":
    main()
