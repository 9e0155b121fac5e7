"""The time of RCPT, IMAP login, submission and a JMAP request with 1,000 accounts and with many.

Three stores with mutual TLS. Each operation goes to a different account, which no process has cached. Both
clusters have 100 aliases. The target is a ratio of at most 1.3.
"""

import argparse
import base64
import hashlib
import http.client
import imaplib
import json
import signal
import smtplib
import statistics
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import servers
from deployment import Deployment
from lab import Lab, run

SMALL = 1000
# Accounts per operation. Each is used once in a run, and the four operations share the 1,000.
SAMPLES = 225
WARM_UP = 25
PASSWORD = "password"
HASH = "{SHA}" + base64.b64encode(hashlib.sha1(PASSWORD.encode()).digest()).decode()
USING = [f"urn:ietf:params:jmap:{name}" for name in ("core", "mail", "submission")]


def host_and_port(cluster: Deployment, role: str, listener: str) -> tuple[str, int]:
    host, port = cluster.address(role, listener).rsplit(":", 1)
    return host, int(port)


def rcpt(server: tuple[str, int], account: str) -> float:
    with smtplib.SMTP(*server, local_hostname="bench.test") as smtp:
        smtp.ehlo()
        smtp.mail("bench@sender.test")
        start = time.perf_counter()
        code, text = smtp.rcpt(account)
        if code != 250:
            raise SystemExit(f"RCPT {account}: {code} {text!r}")
        return time.perf_counter() - start


def login(server: tuple[str, int], account: str) -> float:
    with imaplib.IMAP4(*server) as imap:
        start = time.perf_counter()
        imap.login(account, PASSWORD)
        return time.perf_counter() - start


def submission(server: tuple[str, int], account: str) -> float:
    with smtplib.SMTP(*server, local_hostname="bench.test") as smtp:
        smtp.ehlo()
        start = time.perf_counter()
        smtp.login(account, PASSWORD)
        smtp.sendmail(account, [account], f"From: {account}\r\nSubject: Benchmark\r\n\r\nText\r\n")
        return time.perf_counter() - start


def jmap(server: tuple[str, int], account: str) -> float:
    """The session object, then Identity/get."""
    credentials = base64.b64encode(f"{account}:{PASSWORD}".encode()).decode()
    headers = {"Authorization": f"Basic {credentials}", "Content-Type": "application/json"}
    connection = http.client.HTTPConnection(*server)
    start = time.perf_counter()
    connection.request("GET", "/.well-known/jmap", headers=headers)
    session = json.load(connection.getresponse())
    call = ["Identity/get", {"accountId": session["primaryAccounts"][USING[1]]}, "0"]
    path = "/" + session["apiUrl"].split("/", 3)[3]
    connection.request("POST", path, json.dumps({"using": USING, "methodCalls": [call]}).encode(), headers)
    answer = json.load(connection.getresponse())["methodResponses"][0][1]
    elapsed = time.perf_counter() - start
    connection.close()
    if account not in [identity["email"] for identity in answer.get("list", [])]:
        raise SystemExit(f"Identity/get of {account}: {answer}")
    return elapsed


def start(lab: Lab, accounts: int) -> Deployment:
    cluster = Deployment(lab, servers.flags([servers.CHEAP_HASHES, "listen.web=127.0.0.1:0"]))
    postino = partial(run, lab.programs / "postino")
    cluster.settle()
    postino("domain", "add", "peer.test", *cluster.target)
    passwd = lab.write("passwd", "".join(f"u{n}@peer.test:{HASH}\n" for n in range(accounts)))
    began = time.monotonic()
    postino("account", "import", passwd, *cluster.target)
    seconds = time.monotonic() - began
    print(f"import     {accounts:,} accounts in {seconds:.1f} s, {accounts / seconds:,.0f}/s", flush=True)
    aliases = "".join(f"a{n}@peer.test u{n}@peer.test\n" for n in range(0, accounts, accounts // SMALL * 10))
    postino("alias", "import", lab.write("virtual", aliases), *cluster.target)
    return cluster


def operations(cluster: Deployment) -> dict[str, Callable[[str], float]]:
    return {
        "RCPT": partial(rcpt, host_and_port(cluster, "ingress", "smtp")),
        "login": partial(login, host_and_port(cluster, "access", "imap")),
        "submission": partial(submission, host_and_port(cluster, "ingress", "submission")),
        "JMAP": partial(jmap, host_and_port(cluster, "access", "web")),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino")
    parser.add_argument("--accounts", type=int, default=100_000, help="of the large cluster")
    options = parser.parse_args()
    if options.accounts < SMALL:
        parser.error(f"--accounts must be at least {SMALL}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sizes = (SMALL, options.accounts)
    with Lab(options.programs) as one, Lab(options.programs) as other:
        one.make_network()
        sides = [operations(start(lab, size)) for lab, size in zip((one, other), sizes, strict=True)]
        for offset, name in enumerate(sides[0]):
            times: list[list[float]] = [[], []]
            # The clusters take turns, so that background work slows both alike.
            for sample in range(WARM_UP + SAMPLES):
                for side, size, found in zip(sides, sizes, times, strict=True):
                    found.append(side[name](f"u{(4 * sample + offset) * (size // SMALL)}@peer.test"))
            small, large = (statistics.median(found[WARM_UP:]) * 1000 for found in times)
            print(f"{name:10} {small:.2f} ms at {SMALL:,}, {large:.2f} ms at {sizes[1]:,}: {large / small:.2f} x")


if __name__ == "__main__":
    main()
