"""Logs in over IMAP, POP3 and submission, and prints one line for each protocol.

Usage: sasl_client.py MECHANISM USER PASSWORD IMAP POP3 SUBMISSION [SOURCE]
The servers are HOST:PORT. SOURCE is the client address for a PROXY header.
A line has "ok" or "no", and for SCRAM-SHA-256 the salt and the iteration count.
"""

import base64
import hashlib
import hmac
import secrets
import socket
import sys


def sign(key, text):
    return hmac.digest(key, text.encode(), "sha256")


def login(user, password, _shown):
    yield user
    yield password


def scram(user, password, shown):
    """The client's side of RFC 5802."""
    nonce = secrets.token_hex(12)
    bare = f"n={user},r={nonce}"
    first = yield "n,," + bare
    fields = dict(field.split("=", 1) for field in first.split(","))
    assert fields["r"].startswith(nonce) and fields["r"] != nonce, first
    shown += [fields["s"], fields["i"]]
    salt = base64.b64decode(fields["s"])
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, int(fields["i"]))
    key = sign(salted, "Client Key")
    final = "c=biws,r=" + fields["r"]
    message = f"{bare},{first},{final}"
    signature = sign(hashlib.sha256(key).digest(), message)
    proof = bytes(a ^ b for a, b in zip(key, signature, strict=True))
    verifier = yield f"{final},p={base64.b64encode(proof).decode()}"
    expected = base64.b64encode(sign(sign(salted, "Server Key"), message)).decode()
    assert verifier == "v=" + expected, verifier
    shown.insert(0, "verified")
    yield ""


def attempt(server, ask, last, command, challenge, success):
    mechanism, user, password = sys.argv[1:4]
    host, port = server.rsplit(":", 1)
    shown = []
    client = {"LOGIN": login, "SCRAM-SHA-256": scram}[mechanism](user, password, shown)
    with socket.create_connection((host, int(port)), timeout=30) as connection:
        lines = connection.makefile()

        def say(line):
            connection.sendall(f"{line}\r\n".encode())
            return lines.readline()

        for source in sys.argv[7:]:
            connection.sendall(f"PROXY TCP4 {source} 127.0.0.1 4711 {port}\r\n".encode())
        lines.readline()
        offered = [say(ask)]
        while offered[-1] and not offered[-1].startswith(last):
            offered.append(lines.readline())
        assert mechanism in "".join(offered), offered
        reply = say(f"{command} {mechanism}")
        answer = next(client)
        while reply.startswith(challenge):
            reply = say(base64.b64encode(answer.encode()).decode())
            if reply.startswith(challenge):
                answer = client.send(base64.b64decode(reply[len(challenge) :]).decode())
        print("ok" if reply.startswith(success) else "no", *shown)


attempt(sys.argv[4], "a CAPABILITY", "a ", "a AUTHENTICATE", "+ ", "a OK")
attempt(sys.argv[5], "CAPA", ".", "AUTH", "+ ", "+OK")
attempt(sys.argv[6], "EHLO client.example.org", "250 ", "AUTH", "334 ", "235 ")
