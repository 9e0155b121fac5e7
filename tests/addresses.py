#!/usr/bin/env python3
"""Restarts processes at each other's addresses while DNS is stale, as Kubernetes does with pods. Needs root.

Every process advertises a name. After each fault, all accounts must have SMTP, IMAP and JMAP submission again
within the limit, counted from correct DNS. In the end each accepted message must be in its mailboxes once.
The run has its own network, mount and PID namespaces, and its own hosts file.
"""

import argparse
import base64
import imaplib
import itertools
import json
import os
import re
import smtplib
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections import Counter
from pathlib import Path

STORES = ["store-1", "store-2", "store-3"]
PODS = [*STORES, "routing-1", "queue-1", "queue-2", "ingress-1", "access-1"]
# In a case, each process gets the address of the one before it. The first gets a new address (reused), or that
# of the last (swapped).
CASES = [
    "store-1,store-2",
    "store-1,store-2,store-3",
    "routing-1,queue-1",
    "ingress-1,store-3",
    "store-2,access-1",
    "queue-1,queue-2",
]
KINDS = ["reused", "swapped"]
ACCOUNTS = [f"user{number}@example.org" for number in range(6)]
PASSWORD = "reused-and-swapped"
SMTP, IMAP, WEB, HTTP = 2525, 1143, 8080, 9000
LISTENERS = {"ingress": {"smtp": SMTP}, "access": {"imap": IMAP, "web": WEB}}
TIMEOUT = 5
ERRORS = (OSError, imaplib.IMAP4.error, subprocess.SubprocessError, AssertionError)
INSIDE = "POSTINO_OWN_HOSTS"


def endpoint(pod):
    return f"http://{pod}.postino.test:2090"


def until(what, seconds, attempt):
    """Repeats an attempt until it raises no error."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return attempt()
        except ERRORS as error:
            if time.monotonic() > deadline:
                raise SystemExit(f"not within {seconds} s: {what}: {error!r}") from error
            time.sleep(0.2)


def get(pod, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{HTTP + PODS.index(pod)}{path}", timeout=TIMEOUT) as response:
        return response.read().decode()


class Cluster:
    def __init__(self, binary, directory):
        self.binary, self.directory = binary, directory
        self.unused = (f"127.0.{1 + number // 250}.{1 + number % 250}" for number in itertools.count())
        self.addresses = {pod: next(self.unused) for pod in PODS}
        self.processes = {}
        self.hosts = directory / "hosts"
        self.hosts.touch()
        self.publish()
        subprocess.run(["mount", "--bind", self.hosts, "/etc/hosts"], check=True)

    def publish(self):
        """Makes DNS correct. The file keeps its length, so that no lookup finds it empty."""
        lines = "".join(f"{address:15} {pod}.postino.test\n" for pod, address in self.addresses.items())
        with self.hosts.open("r+") as hosts:
            hosts.write(f"127.0.0.1 localhost\n{lines}")

    def start(self, pods):
        stores = json.dumps([endpoint(store) for store in STORES])
        for pod in pods:
            role = pod.split("-")[0]
            settings = {
                "listen.admin": f"{self.addresses[pod]}:2090",
                "grpc.advertise": endpoint(pod).removeprefix("http://"),
                "store_client.endpoints": stores,
                "routing_client.endpoints": json.dumps([endpoint("routing-1")]),
                "ingress_client.endpoints": json.dumps([endpoint("ingress-1")]),
                "routing.postmaster": ACCOUNTS[0],
                "routing.dns": "127.0.0.1:53",
                "store.shards": 3,
                "auth.argon2.memory": "64KiB",
            }
            for listener, port in {"http": HTTP + PODS.index(pod), **LISTENERS.get(role, {})}.items():
                settings[f"listen.{listener}"] = f"127.0.0.1:{port}"
            command = [self.binary, "serve", "--roles", role, "--data", self.directory / pod]
            for key, value in settings.items():
                command += ["--set", f"{key}={value}"]
            with (self.directory / f"{pod}.log").open("a") as log:
                self.processes[pod] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        for pod in pods:
            until(f"{pod} listens", 60, lambda pod=pod: get(pod, "/metrics"))

    def kill(self, pods):
        for pod in pods:
            self.processes[pod].kill()
        for pod in pods:
            self.processes[pod].wait()

    def move(self, kind, pods):
        self.kill(pods)
        old = [self.addresses[pod] for pod in pods]
        first = next(self.unused) if kind == "reused" else old[-1]
        self.addresses.update(zip(pods, [first, *old[:-1]], strict=True))
        self.start(pods)

    def command(self, *arguments, given=""):
        command = [self.binary, *arguments, "--endpoint", endpoint("store-1")]
        done = subprocess.run(command, input=given, capture_output=True, text=True, timeout=120)
        assert done.returncode == 0, f"{arguments}: {done.stdout}{done.stderr}"
        return done.stdout

    def form(self):
        self.start(STORES)
        self.command("cluster", "init", *map(endpoint, STORES[1:]))
        self.start([pod for pod in PODS if pod not in STORES])
        for pod in PODS:
            until(f"{pod} is ready", 60, lambda pod=pod: get(pod, "/readyz"))
        self.command("domain", "add", "example.org")
        for account in ACCOUNTS:
            self.command("account", "add", account, "--password-stdin", given=PASSWORD)

    def is_whole(self):
        nodes = json.loads(self.command("cluster", "status", "--json"))["nodes"]
        assert [node["health"] for node in nodes] == ["up"] * len(STORES), nodes
        for pod in PODS:
            skipped = re.findall(r"^postino_client_endpoint_down.* 1$", get(pod, "/metrics"), re.MULTILINE)
            assert not skipped, f"{pod}: {skipped}"


class Users:
    def __init__(self):
        self.numbers = itertools.count()
        self.accepted = set()

    def send(self):
        """Sends one message to all accounts. They are on several shards, so the queue takes part."""
        subject = f"message-{next(self.numbers)}"
        with smtplib.SMTP("127.0.0.1", SMTP, "client.example", timeout=TIMEOUT) as smtp:
            text = f"From: a@client.example\r\nSubject: {subject}\r\n\r\nHello\r\n"
            refused = smtp.sendmail("a@client.example", ACCOUNTS, text)
            self.accepted.update((account, subject) for account in ACCOUNTS if account not in refused)
        assert not refused, refused
        return subject

    def subjects(self, account):
        with imaplib.IMAP4("127.0.0.1", IMAP, timeout=TIMEOUT) as imap:
            imap.login(account, PASSWORD)
            status, count = imap.select()
            assert status == "OK", count
            _, parts = imap.uid("FETCH", "1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])")
        return Counter(re.findall(r"message-\d+", str(parts)))

    def jmap(self, *calls):
        using = [f"urn:ietf:params:jmap:{name}" for name in ("core", "mail", "submission")]
        return self.http("/jmap/api", {"using": using, "methodCalls": [[*call, "0"] for call in calls]})

    def http(self, path, body=None):
        login = base64.b64encode(f"{ACCOUNTS[0]}:{PASSWORD}".encode()).decode()
        headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json"}
        request = urllib.request.Request(f"http://127.0.0.1:{WEB}{path}", body and json.dumps(body).encode(), headers)
        with urllib.request.urlopen(request, timeout=TIMEOUT) as response:
            return json.load(response)

    def submit(self):
        """Sends a message through JMAP, which makes access call ingress."""
        own = {"accountId": next(iter(self.http("/.well-known/jmap")["accounts"]))}
        found = self.jmap(("Identity/get", own), ("Mailbox/get", own))["methodResponses"]
        assert all("list" in response[1] for response in found), found
        identities, mailboxes = (response[1]["list"] for response in found)
        drafts = next(mailbox["id"] for mailbox in mailboxes if mailbox["role"] == "drafts")
        people = [{"email": ACCOUNTS[0]}]
        email = {"mailboxIds": {drafts: True}, "from": people, "to": people, "subject": "submitted"}
        submission = {"emailId": "#email", "identityId": identities[0]["id"]}
        responses = self.jmap(
            ("Email/set", {**own, "create": {"email": email}}),
            ("EmailSubmission/set", {**own, "create": {"submission": submission}}),
        )["methodResponses"]
        assert responses[1][1].get("created"), responses

    def wait_for_service(self, seconds):
        deadline = time.monotonic() + seconds
        subject = until("SMTP", seconds, self.send)

        def has_arrived(account):
            assert subject in self.subjects(account), "the message has not arrived"

        for account in ACCOUNTS:
            until(f"IMAP of {account}", round(deadline - time.monotonic()), lambda it=account: has_arrived(it))
        until("JMAP submission", round(deadline - time.monotonic()), self.submit)

    def work(self, stop):
        """Makes every process connect while DNS is stale. Failures are allowed."""

        def repeat(attempt):
            while not stop.is_set():
                try:
                    attempt()
                except ERRORS:
                    pass
                stop.wait(1)

        attempts = [self.send, self.submit, *(lambda it=account: self.subjects(it) for account in ACCOUNTS)]
        for attempt in attempts:
            threading.Thread(target=repeat, args=[attempt], daemon=True).start()

    def have_all_mail(self):
        for account in ACCOUNTS:
            found = self.subjects(account)
            if repeated := [subject for subject, count in found.items() if count > 1]:
                raise SystemExit(f"{account} has these twice: {repeated}")
            missing = [subject for owner, subject in list(self.accepted) if owner == account and subject not in found]
            assert not missing, f"{account} lacks {missing}"


def run(cluster, options):
    users = Users()
    cluster.form()
    users.wait_for_service(60)
    for kind, case in itertools.product(options.kinds.split(","), options.case or CASES):
        cluster.move(kind, case.split(","))
        stop = threading.Event()
        users.work(stop)
        time.sleep(options.fault_seconds)
        stop.set()
        cluster.publish()
        corrected = time.monotonic()
        users.wait_for_service(60)
        outage = time.monotonic() - corrected
        print(f"{kind} {case}: service {outage:.1f} s after correct DNS", flush=True)
        if outage > options.limit:
            raise SystemExit(f"the limit is {options.limit} s")
        until("all stores are up, and no endpoint is skipped", 60, cluster.is_whole)
    until("all accepted messages arrive", 120, users.have_all_mail)
    print(f"{len(users.accepted)} accepted copies arrived once")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("--kinds", default=",".join(KINDS), help="reused, swapped, or both with a comma")
    parser.add_argument("--case", action="append", help=f"the processes of one fault, out of {','.join(PODS)}")
    parser.add_argument("--fault-seconds", type=float, default=10, help="how long DNS is stale (10)")
    parser.add_argument("--limit", type=float, default=10, help="the longest outage after correct DNS (10)")
    options = parser.parse_args()
    if not set(options.kinds.split(",")) <= set(KINDS):
        parser.error("--kinds takes reused and swapped")
    if not {pod for case in options.case or [] for pod in case.split(",")} <= set(PODS):
        parser.error(f"--case takes {','.join(PODS)}")
    if INSIDE not in os.environ:
        unshare = ["unshare", "--net", "--mount-proc", "--pid", "--kill-child"]
        environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**environment, INSIDE: "1"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory(prefix="postino-addresses-") as directory:
        cluster = Cluster(options.binary, Path(directory))
        try:
            run(cluster, options)
        except BaseException:
            for log in sorted(Path(directory).glob("*.log")):
                print(f"---- {log.name}", *log.read_text().splitlines()[-15:], sep="\n", file=sys.stderr)
            raise
        finally:
            cluster.kill(list(cluster.processes))


if __name__ == "__main__":
    main()
