"""The senders of the worlds benchmark, Postino and Postfix, with the same timers."""

import json
import os
import smtplib
import subprocess
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass

import servers
from deployment import Deployment
from lab import TOP, Lab, listens, run, until
from providers_sides import BULK_FIELDS, QUEUES, kill_at_end, message
from worlds_model import Mailing, World

MAX_BACKOFF = 12
# Seconds, Postino's settings, Postfix's. Five minutes become 3 s, but Postfix counts in whole seconds.
TIMERS = [
    (3, "queue.min_backoff", "minimal_backoff_time"),
    (MAX_BACKOFF, "queue.max_backoff", "maximal_backoff_time"),
    (1, "", "queue_run_delay"),
    (0.6, "queue.remote.site_min_pause", ""),
    (6, "queue.remote.site_max_pause", ""),
    (1, "queue.remote.idle", "smtp_connection_cache_time_limit"),
    (1, "queue.remote.connect_timeout", "smtp_connect_timeout"),
    (3, "queue.remote.tls_timeout", "smtp_starttls_timeout"),
    (3, "queue.remote.greeting_timeout queue.remote.command_timeout", "smtp_helo_timeout smtp_rset_timeout"),
    (3, "queue.remote.mail_timeout queue.remote.rcpt_timeout", "smtp_mail_timeout smtp_rcpt_timeout"),
    (2, "queue.remote.data_timeout queue.remote.block_timeout", "smtp_data_init_timeout smtp_data_xfer_timeout"),
    (6, "queue.remote.final_timeout", "smtp_data_done_timeout"),
    (1, "queue.remote.quit_timeout", "smtp_quit_timeout"),
    # Postfix has the resolver's: see RESOLVER.
    (1, "routing.dns_timeout routing.min_ttl routing.failure_ttl", ""),
    (2, "routing.lookup_timeout", ""),
]
RESOLVER = "nameserver 127.0.0.1\noptions timeout:1 attempts:2\n"


@dataclass(frozen=True)
class Receipt:
    """The times of MAIL and of the 250 for a submission."""

    began: float
    time: float
    queue_id: str


class Side(ABC):
    """`port` stands for port 25 in this side's copy of each world."""

    port: int

    def submit(self, mailing: Mailing, clock: Callable[[], float]) -> dict[str, Receipt]:
        """Returns the receipts by message."""
        receipts = {}
        time.sleep(max(0, mailing.start - clock()))
        with self.session(mailing.envelopes[0].sender) as smtp:
            for n, envelope in enumerate(mailing.envelopes):
                time.sleep(max(0, mailing.start + n * mailing.interval - clock()))
                fields = f"Message-ID: <{envelope.message}@client.test>\r\n{BULK_FIELDS * mailing.is_bulk}"
                began = clock()
                replies = [smtp.mail(envelope.sender), *map(smtp.rcpt, envelope.recipients)]
                replies.append(smtp.data(message(envelope.sender, fields)))
                if any(code != 250 for code, _ in replies):
                    raise RuntimeError(f"{type(self).__name__} refused a submission: {replies}")
                receipts[envelope.message] = Receipt(began, clock(), replies[-1][1].decode().split()[-1])
        return receipts

    @abstractmethod
    def session(self, sender: str) -> smtplib.SMTP:
        """A session that is ready for MAIL."""

    @abstractmethod
    def remove(self, world: World) -> None:
        """Removes the world's remaining mail."""


class Postino(Side):
    port = 2501

    def __init__(self, lab: Lab, senders: list[str], settings: list[str]) -> None:
        timers = [f"{name}={seconds * 1000:.0f}ms" for seconds, names, _ in TIMERS for name in names.split()]
        # Few shards save CPU time, which would show as delay.
        own = [servers.CHEAP_HASHES, f"routing.smtp_port={self.port}", "net.per_address=1000", "store.shards=4"]
        self.cluster = Deployment(lab, servers.flags([*own, *timers, *settings]), options=["--queues", str(QUEUES)])
        kill_at_end(lab, self.cluster)
        accounts = lab.write("accounts.csv", "address,password\n" + "".join(f"{it},pw\n" for it in senders))
        self.command("domain", "add", "peer.test")
        # Postfix does not sign either.
        for key in self.cluster.ask("domain", "dkim", "list", "peer.test"):
            self.command("domain", "dkim", "retire", "peer.test", key["selector"], "--force")
        self.command("account", "import", str(accounts))
        self.cluster.settle()

    def command(self, *words: str) -> str:
        return run(self.cluster.lab.programs / "postino", *words, *self.cluster.target)

    def session(self, sender: str) -> smtplib.SMTP:
        smtp = smtplib.SMTP(self.cluster.address("ingress", "submission"), 0, "client.test", 120)
        smtp.login(sender, "pw")
        return smtp

    def waiting(self) -> set[tuple[str, str]]:
        """The queue id and address of each recipient that is still queued."""
        return {(row["queue_id"], it) for row in self.cluster.ask("queue", "list") for it in row["pending"]}

    def remove(self, world: World) -> None:
        for sender in world.senders:
            self.command("queue", "remove", "--sender", sender, "--yes")


class Postfix(Side):
    port = 2502

    def __init__(self, lab: Lab) -> None:
        lab.write("resolv.conf", RESOLVER)
        settings = [f"{name}={seconds}s" for seconds, _, names in TIMERS for name in names.split()]
        settings += [f"smtp_tcp_port={self.port}", "smtp_tls_security_level=may", "in_flow_delay=0", "max_use=100000"]
        # DSNs are not examined.
        settings += [f"transport_maps=texthash:{lab.write('transport', 'peer.test discard:')}"]
        script, directory = TOP / "tests/peers.sh", lab.directory / "peer"
        # A slow reference would hide delays, so Postfix does not wait for the disk.
        run("mount", "--mkdir", "-t", "tmpfs", "tmpfs", directory)
        lab.callback(run, "umount", "--lazy", directory)
        environment = os.environ | {"POSTFIX_SETTINGS": "\n".join(settings)}
        subprocess.run([script, "start", directory, "2525", "2143", "2424"], check=True, env=environment)
        lab.callback(run, script, "stop", directory)
        until("Postfix listens", lambda: listens(2525))
        self.configuration = ["-c", str(directory / "postfix")]

    def session(self, sender: str) -> smtplib.SMTP:
        smtp = smtplib.SMTP("127.0.0.1", 2525, "client.test", 120)
        smtp.ehlo()
        return smtp

    def remove(self, world: World) -> None:
        rows = map(json.loads, run("/usr/sbin/postqueue", *self.configuration, "-j").splitlines())
        queue_ids = "".join(f"{row['queue_id']}\n" for row in rows if row["sender"] in world.senders)
        run("/usr/sbin/postsuper", *self.configuration, "-d", "-", text=queue_ids)
