"""The cluster behind its balancer, and what it stores, as seen without Thunderbird."""

import base64
import imaplib
import ssl
import sys
import urllib.request

from balancer import Balancer
from deployment import Deployment
from lab import TOP, Lab, run

HOST, PASSWORD = "mail.example.net", "a heron on the roof"
NAMES = [HOST, "autoconfig.example.net"]
ALICE, BOB, CAROL = (f"{name}@example.net" for name in ("alice", "bob", "carol"))


def calendar(user: str) -> str:
    return f"https://{HOST}/dav/calendars/{user}/default/"


class Service:
    def __init__(self, lab: Lab) -> None:
        lab.make_network()
        run("mount", "--bind", lab.write("hosts", f"127.0.0.1 localhost {' '.join(NAMES)}\n"), "/etc/hosts")
        lab.start("dns", sys.executable, TOP / "tests/chart/name_server.py")
        ca, ca_key, certificate, key = (lab.directory / name for name in ("ca.pem", "ca.key", "tls.pem", "tls.key"))
        new = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256".split()
        # Python rejects a CA without keyUsage (RFC 5280 section 4.2.1.3).
        run(*new, "-subj", "/CN=Test CA", "-addext", "keyUsage=critical,keyCertSign", "-keyout", ca_key, "-out", ca)
        new += ["-addext", "basicConstraints=CA:FALSE", "-addext", f"subjectAltName=DNS:{',DNS:'.join(NAMES)}"]
        run(*new, "-subj", f"/CN={HOST}", "-CA", ca, "-CAkey", ca_key, "-keyout", key, "-out", certificate)
        self.ca_base64 = "".join(ca.read_text().splitlines()[1:-1])
        self.tls = ssl.create_default_context(cafile=ca)
        settings = [f"hostname={HOST}", f"tls.certificate={certificate}", f"tls.key={key}", "store.shards=3"]
        # On a busy machine, the rest of a transfer can outlast the default drain.
        settings += ["net.drain=60s", "web.tls=always"]
        # Autoconfig names the web listener's own port.
        hosts = "".join(f"access-{n} 127.0.1.{n} env POSTINO__LISTEN__WEB=127.0.1.{n}:443\n" for n in (1, 2))
        options = ["--hosts", str(lab.write("placement", hosts)), "--accesses", "2", "--routings", "2", "--queues", "2"]
        cluster = Deployment(lab, [word for it in settings for word in ("--set", it)], ingresses=2, options=options)
        # DAV refuses the demo accounts' password at a public name.
        run(lab.programs / "postino", "domain", "add", "example.net", *cluster.target)
        for user in ALICE, BOB, CAROL:
            run(lab.programs / "postino", "account", "add", user, "--password-stdin", *cluster.target, text=PASSWORD)
        self.balancer = Balancer(cluster)

    def imap(self, user: str) -> imaplib.IMAP4:
        session = imaplib.IMAP4_SSL(HOST, ssl_context=self.tls, timeout=60)
        session.login(user, PASSWORD)
        return session

    def append(self, user: str, messages: list[str]) -> None:
        with self.imap(user) as session:
            for message in messages:
                status, reply = session.append("INBOX", "", "", message.encode())
                if status != "OK":
                    raise SystemExit(f"APPEND: {reply}")

    def subjects(self, user: str, pattern: str) -> list[str]:
        """Those of the messages that are not marked as deleted, in the mailboxes that match a LIST pattern."""
        subjects = []
        with self.imap(user) as session:
            for line in session.list('""', f'"{pattern}"')[1]:
                if isinstance(line, bytes) and session.select(line.decode().split('"/" ')[1], readonly=True)[0] == "OK":
                    numbers = ",".join(session.search(None, "UNDELETED")[1][0].decode().split())
                    parts = session.fetch(numbers, "BODY.PEEK[HEADER.FIELDS (SUBJECT)]")[1] if numbers else []
                    subjects += [it[1].decode().partition(":")[2].strip() for it in parts if isinstance(it, tuple)]
        return subjects

    def dav(self, user: str, method: str, name: str = "", body: str = "") -> str:
        """A request to the user's calendar. Returns the unfolded response."""
        login = base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
        headers = {"Authorization": f"Basic {login}", "Content-Type": "text/calendar"}
        request = urllib.request.Request(calendar(user) + name, body.encode() or None, headers, method=method)
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.tls)
        with urllib.request.build_opener(*handlers).open(request, timeout=60) as response:
            return str(response.read().decode()).replace("\r\n ", "")
