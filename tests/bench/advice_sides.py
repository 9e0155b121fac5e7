"""Postfix with a drawn configuration, and Postino with the advice for it. They take turns on the same ports."""

import imaplib
import ipaddress
import json
import os
import re
import shlex
import shutil
import subprocess
import tomllib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from advice_generator import DIRECTORY, SASL_PORT, Configuration
from advice_internet import HOSTNAME, MAILBOXES, TRUSTED, Delivery, Internet
from advice_probes import PASSWORD, REMOTE, Outcome, Probe, offer
from lab import PUBLIC, TOP, Lab, listens, run, until

# These parameters fit Postfix into the lab, and `migrate check` does not see them.
POSTFIX_LAB = {
    "inet_interfaces": f"127.0.0.1, {PUBLIC}",
    "inet_protocols": "ipv4",
    "in_flow_delay": "0",
    "smtpd_error_sleep_time": "0",
    "lmtp_destination_recipient_limit": "1",
    # After a daemon fails to start, Postfix would otherwise leave its clients waiting for a minute.
    "service_throttle_time": "1s",
    # Each process costs CPU time to start.
    "default_process_limit": "2",
}
# The ports of deploy/postino.toml, and settings that save CPU time.
POSTINO_LAB = [
    f"listen.smtp={PUBLIC}:25",
    f"listen.submission={PUBLIC}:587",
    f"listen.submissions={PUBLIC}:465",
    "listen.imap=127.0.0.1:143",
    "routing.dns=127.0.0.1:53",
    "store.shards=1",
    'auth.argon2={memory="8 KiB", passes=1}',
]
ADDS_DOMAIN = re.compile(r"postino domain (alias )?add [a-z. ]+")


@dataclass(frozen=True)
class Finding:
    """An entry of `migrate check --json`."""

    name: str
    verdict: str
    needs_decision: bool
    text: str
    settings: list[str]
    commands: list[str]


def offer_all(probes: list[Probe], address: Callable[[Probe], tuple[str, int]], login: str) -> list[Outcome]:
    """The Message-ID of a probe has its index."""
    with ThreadPoolExecutor(4) as pool:
        return list(pool.map(lambda n: offer(probes[n], address(probes[n]), login, str(n)), range(len(probes))))


class Postfix:
    """Dovecot checks its passwords, and an LMTP server of `internet` stands for its mailboxes."""

    def __init__(self, lab: Lab, internet: Internet) -> None:
        self.lab, self.internet = lab, internet
        script, self.peer = TOP / "tests/peers.sh", lab.directory / "peer"
        sasl = f"service auth {{\ninet_listener {{\nport = {SASL_PORT}\n}}\n}}"
        environment = os.environ | {"DOVECOT_SETTINGS": sasl}
        subprocess.run([script, "start", self.peer, "2525", "0", "0"], check=True, env=environment)
        lab.callback(run, script, "stop", self.peer)
        # The spool is now ready. The master process alone starts far faster than `postfix start`.
        run("/usr/sbin/postfix", "-c", self.peer / "postfix", "stop")
        self.daemons = re.sub(r"(?m)^\S+ inet .*\n", "", (self.peer / "postfix/master.cf").read_text())
        self.system_users = Path("/etc/passwd").read_text()
        lab.server_tls(HOSTNAME)
        for ending in ("pem", "key"):
            shutil.copy(lab.directory / f"{HOSTNAME}.{ending}", self.peer / "postfix")
        run("mount", "--bind", self.peer / "postfix", DIRECTORY)
        run("mount", "--bind", lab.write("passwd", self.system_users), "/etc/passwd")
        run("mount", "--bind", lab.directory / f"{TRUSTED}.pem", "/etc/ssl/certs/ca-certificates.crt")

    def write(self, name: str, text: str) -> None:
        # Postfix waits before it reads a file that has just changed.
        os.utime(self.lab.write(f"peer/postfix/{name}", text), (0, 0))

    def configure(self, configuration: Configuration) -> str:
        """Returns the output of `postconf -n` and `postconf -P`."""
        own = POSTFIX_LAB | {"queue_directory": self.peer / "spool", "data_directory": self.peer / "data"}
        self.write("main.cf", "".join(f"{name} = {value}\n" for name, value in (configuration.main | own).items()))
        services = ""
        for service, overrides in configuration.services.items():
            services += f"{service} inet n - n - - smtpd\n" + "".join(f"  -o {k}={v}\n" for k, v in overrides.items())
        self.write("master.cf", services + self.daemons)
        for name, text in configuration.tables.items():
            self.write(name, text)
            run(f"/usr/sbin/{'postalias' if name == 'aliases' else 'postmap'}", f"hash:{self.peer}/postfix/{name}")
        names = [name for name, address in configuration.users.items() if name == address]
        entries = (f"{name}:x:{uid}:{uid}::/nonexistent:/bin/false\n" for uid, name in enumerate(names, 60001))
        self.lab.write("passwd", self.system_users + "".join(entries))
        lines = (run("/usr/sbin/postconf", "-n") + run("/usr/sbin/postconf", "-P")).splitlines(keepends=True)
        return "".join(line for line in lines if line.split()[0] not in own)

    def queued(self, *queues: str) -> list[Path]:
        return [
            Path(top, name) for it in queues for top, _, names in os.walk(self.peer / "spool" / it) for name in names
        ]

    def outcomes(self, configuration: Configuration, probes: list[Probe]) -> list[Outcome]:
        with Lab(self.lab.programs, self.peer) as lab:
            lab.start("master", "/usr/lib/postfix/sbin/master", "-d")
            until("Postfix listens", lambda: all(listens(port, PUBLIC) for port in {it.port for it in probes}))
            outcomes = offer_all(probes, lambda probe: (PUBLIC, probe.port), configuration.users["ann"])
            # A message in the active queue can cause a new one in the incoming queue.
            until("Postfix has tried all mail", lambda: not self.queued(*["incoming", "active"] * 2))
        until("Postfix has ended", lambda: not any(listens(port, PUBLIC) for port in {it.port for it in probes}))
        for path in self.queued("incoming", "active", "deferred", "defer", "bounce"):
            path.unlink()
        deliveries = self.internet.take_deliveries()
        for n, outcome in enumerate(outcomes):
            for delivery in deliveries[str(n)]:
                if delivery.place != MAILBOXES.name:
                    outcome.deliveries.append(delivery)
                elif user := self.owner(configuration, delivery.recipient):
                    outcome.deliveries.append(Delivery(MAILBOXES.name, user))
            # Dovecot, like Postino, would keep one copy.
            outcome.deliveries = list(set(outcome.deliveries))
        return outcomes

    @staticmethod
    def owner(configuration: Configuration, recipient: str) -> str | None:
        """The user whom Dovecot would find, with the same recipient delimiter as Postfix."""
        name, _, domain = recipient.lower().partition("@")
        for delimiter in configuration.main.get("recipient_delimiter", ""):
            name = name.partition(delimiter)[0]
        return name if configuration.users.get(name) in (name, f"{name}@{domain}") else None


def check(binary: Path, settings: str) -> list[Finding]:
    done = subprocess.run([binary, "migrate", "check", "--json", "-"], input=settings, capture_output=True, text=True)
    if done.returncode not in (0, 1) or not done.stdout.startswith("{"):
        raise SystemExit(f"migrate check: {done.stderr}")
    return [Finding(*(it[key] for key in Finding.__annotations__)) for it in json.loads(done.stdout)["findings"]]


class Postino:
    """Follows the findings that need no decision. It takes only the users from the configuration."""

    def __init__(self, lab: Lab, binary: Path, findings: list[Finding], users: dict[str, str]) -> None:
        self.lab, self.binary, self.data = lab, binary, lab.directory / "data"
        lines = dict.fromkeys(line for it in findings if not it.needs_decision for line in it.settings)
        text = "".join(f"{line}\n" for line in lines)
        self.settings = tomllib.loads(text)
        own = [it for it in POSTINO_LAB if f"{it.partition('=')[0]} =" not in text]
        flags = ["--config", lab.write("postino.toml", text), *(word for it in own for word in ("--set", it))]
        roles = "store,routing,queue,ingress,access"
        lab.start("postino", binary, "serve", "--roles", roles, "--data", self.data, *flags)
        try:
            until("Postino has started", (self.data / "ports.json").exists, 60)
        except SystemExit as timeout:
            raise SystemExit(f"{timeout}\n{text}{(lab.directory / 'postino.log').read_text()}") from None
        self.command("cluster", "init")
        self.domain = self.domain_of_system_users(findings)
        self.accounts = {name: it if "@" in it else f"{name}@{self.domain}" for name, it in users.items()}
        # The output of each command that has failed.
        self.complaints: list[str] = []
        self.follow_commands(findings)

    def command(self, *words: str | Path) -> str:
        return run(self.binary, *words, "--data", self.data)

    @staticmethod
    def domain_of_system_users(findings: list[Finding]) -> str:
        """The domain that the report passes to the imports, or else the first of mydestination."""
        everything = " ".join(line for it in findings for line in (*it.commands, it.text))
        destinations = " ".join(line for it in findings if it.name == "mydestination" for line in it.commands)
        found = re.findall(r"--domain ([a-z][a-z.]+[a-z])", everything) + re.findall(r"domain add (\S+)", destinations)
        return next(iter(found), HOSTNAME)

    def follow_commands(self, findings: list[Finding]) -> None:
        """Adds domains, then accounts, then the rest. Every move needs the first two, whatever is decided."""
        lines = dict.fromkeys(
            line
            for it in findings
            for line in it.commands
            if " account import " not in line and (not it.needs_decision or ADDS_DOMAIN.fullmatch(line))
        )
        commands = [shlex.split(line.replace("--domain DOMAIN", f"--domain {self.domain}"))[1:] for line in lines]
        accounts = "".join(f"{address}:{{PLAIN}}{PASSWORD}\n" for address in self.accounts.values())
        commands.append(["account", "import", str(self.lab.write("users", accounts))])
        for words in sorted(
            commands, key=lambda it: (it[:2] != ["domain", "add"], it[0] != "domain", it[0] != "account")
        ):
            try:
                self.command(*words)
            except SystemExit as failure:
                # An import also names the entries that Postfix never reaches. The probes show whether one matters.
                if "postino: skipped: " not in str(failure):
                    self.complaints.append(str(failure))

    def listener(self, probe: Probe, relaying: set[tuple[str, int]]) -> tuple[str, int]:
        """A client of the relay listener's networks moves to it from each port on which Postfix relayed its mail.

        If there is no such port, it moves from port 25, so that a wider permission shows."""
        networks = self.settings.get("ingress", {}).get("relay", {}).get("networks", [])
        client = probe.client.address
        is_listed = any(ipaddress.ip_address(client) in ipaddress.ip_network(it) for it in networks)
        ports = {port for address, port in relaying if address == client} or {25}
        if probe.logs_in or not is_listed or probe.port not in ports:
            return PUBLIC, probe.port
        host, _, port = self.settings["listen"]["relay"].rpartition(":")
        return PUBLIC if host in ("0.0.0.0", "[::]") else host, int(port)

    def has_tried_all(self) -> bool:
        return all(row["last_reply"] for row in json.loads(self.command("queue", "list", "--json")))

    def message_ids(self, account: str) -> list[str]:
        with imaplib.IMAP4("127.0.0.1", timeout=60) as imap:
            imap.login(account, PASSWORD)
            headers = []
            for folder in ("INBOX", "Junk"):
                status, (count,) = imap.select(folder, readonly=True)
                if status == "OK" and int(count):
                    headers += imap.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (MESSAGE-ID)])")[1]
        return re.findall(r"<(\d+)@probe\.test>", str(headers))

    def outcomes(self, internet: Internet, probes: list[Probe], theirs: list[Outcome]) -> list[Outcome]:
        accepted = [probe for probe, outcome in zip(probes, theirs, strict=True) if outcome.is_accepted]
        relaying = {(it.client.address, it.port) for it in accepted if it.recipient == REMOTE and not it.logs_in}
        outcomes = offer_all(probes, lambda probe: self.listener(probe, relaying), self.accounts["ann"])
        until("Postino has tried all mail", self.has_tried_all)
        deliveries = internet.take_deliveries()
        existing = self.command("account", "list")
        for name, account in self.accounts.items():
            for message_id in self.message_ids(account) if account in existing else []:
                deliveries[message_id].append(Delivery(MAILBOXES.name, name))
        for n, outcome in enumerate(outcomes):
            outcome.deliveries = deliveries[str(n)]
        return outcomes
