"""The senders of the providers benchmark, Postino and Postfix, each with mock sites of its own."""

import contextlib
import json
import os
import signal
import smtplib
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from pathlib import Path

import mail
import providers_mocks
import servers
from chart_limits import Pod
from deployment import Deployment, Process
from lab import Lab, run, until
from neighbours_pods import Pods
from providers_mocks import LIMITED, Mock, Policy
from servers import Server

QUEUES = 2
BULK_SENDER, OTHER_SENDER = "u0@peer.test", "u1@peer.test"
BULK_FIELDS = "List-Id: <news.peer.test>\r\nList-Unsubscribe: <https://peer.test/leave>\r\nPrecedence: bulk\r\n"
# Seconds from SIGTERM to SIGKILL, as in the chart.
GRACE = 55


def message(sender: str, fields: str = "") -> str:
    return f"From: {sender}\r\nTo: reader@far.test\r\nSubject: Benchmark\r\n{fields}\r\n" + f"{'text ' * 14}\r\n" * 14


def within(seconds: float, holds: Callable[[], bool]) -> bool:
    """Whether the condition came true in time."""
    deadline = time.monotonic() + seconds
    until("the deadline", lambda: holds() or time.monotonic() > deadline, float("inf"))
    return holds()


def has_ended(process: Process) -> bool:
    try:
        # A zombie counts only when its other threads have ended, and with them its listeners.
        status = Path(f"/proc/{process.pid}/status").read_text()
    except OSError:
        return True
    return "\nState:\tZ" in status and "\nThreads:\t1\n" in status


def kill_at_end(lab: Lab, cluster: Deployment) -> None:
    """An orderly stop would wait for deliveries that nobody measures."""

    def kill() -> None:
        for process in reversed(cluster.processes()):
            with contextlib.suppress(SystemExit):
                cluster.script("kill", process.name)

    lab.callback(kill)


class Side(ABC):
    server: Server

    def __init__(self, name: str, lab: Lab, load: Path, paced: Policy) -> None:
        self.name, self.lab, self.load = name, lab, load
        others = {"paced": paced, "healthy": Policy(0.3), "narrow": Policy(1), "silent": Policy(greets=False)}
        self.mocks = providers_mocks.start(lab, LIMITED | others)
        self.bulk = lab.write("bulk.eml", message(BULK_SENDER, BULK_FIELDS))

    def send_bulk(self, site: Mock, count: int, connections: int = 40) -> int:
        """Returns how many were accepted."""
        flags = ["--messages", str(count), "--connections", str(connections), "--seconds", "86400"]
        flags += ["--accounts", f"bulk{{}}@{site.domain}", "--account-count", str(count), "--message", str(self.bulk)]
        flags += ["--from", BULK_SENDER, *(["--login"] if self.server.logs_in else [])]
        return int(mail.figures_of(run(self.load, "smtp", self.server.submission, *flags))["accepted"])

    def session(self, sender: str) -> smtplib.SMTP:
        smtp = smtplib.SMTP(self.server.submission, 0, "client.test", 120)
        if self.server.logs_in:
            smtp.login(sender, "pw")
        return smtp

    @abstractmethod
    def remove(self, *sites: Mock) -> None:
        """Removes a row's remaining mail, so that it does not disturb the next row."""


class Postino(Side):
    def __init__(self, name: str, lab: Lab, load: Path, chart: dict[str, Pod], rate: int, settings: list[str]) -> None:
        super().__init__(name, lab, load, Policy())
        routes = [f"{mock.domain}={mock.host}:{mock.port}" for mock in self.mocks.values()]
        own = [
            f"routing.routes={json.dumps([*routes, f'far.test=127.0.0.1:{servers.SINK}'])}",
            f'queue.remote.destinations.paced={{recipients=["paced.test"], messages={rate * 60}, period="1m"}}',
            'queue.remote.destinations.narrow={recipients=["narrow.test"], connections=4}',
        ]
        self.chart = chart
        self.pods = Pods(lab, chart, [servers.CHEAP_HASHES, *own, *settings], accounts=2, queues=QUEUES)
        self.cluster = self.pods.cluster
        kill_at_end(lab, self.cluster)
        self.server = servers.server_of(self.cluster)

    def command(self, *words: str) -> None:
        run(self.lab.programs / "postino", *words, *self.cluster.target)

    def remove(self, *sites: Mock) -> None:
        for site in sites:
            self.command("queue", "remove", "--domain", site.domain, "--yes")

    def queued(self, *sites: Mock) -> int:
        stats = self.cluster.ask("queue", "stats")
        names = {site.domain for site in sites}
        return sum(row["total"] for row in stats["destinations"] if row["domain"] in names)

    def restart(self, process: Process) -> float:
        """Returns the seconds that the process took to stop."""
        start = time.monotonic()
        os.kill(process.pid, signal.SIGTERM)
        if not within(GRACE, lambda: has_ended(process)):
            self.cluster.script("kill", process.name)
        seconds = time.monotonic() - start
        self.cluster.script("start", process.name)
        self.pods.processes = self.cluster.processes()
        return seconds


class Postfix(Side):
    """Its rate limit is at most one message a second, so the paced site sets the pace, on one connection."""

    def __init__(self, lab: Lab, sender: servers.Sender, rate: int) -> None:
        super().__init__("Postfix", lab, lab.programs / "load", Policy(1 / rate))
        self.server = servers.postfix(lab, sender)
        self.configuration = ["-c", str(lab.directory / "peer/postfix")]
        table = "".join(
            f"{mock.domain} {'paced' if name == 'paced' else 'smtp'}:[{mock.host}]:{mock.port}\n"
            for name, mock in self.mocks.items()
        )
        settings = [f"transport_maps=texthash:{lab.write('transport', table)}", "paced_destination_concurrency_limit=1"]
        run("/usr/sbin/postconf", *self.configuration, "-M", "paced/unix=paced unix - - n - 1 smtp")
        run("/usr/sbin/postconf", *self.configuration, "-e", *settings)
        run("/usr/sbin/postfix", *self.configuration, "reload")

    def remove(self, *sites: Mock) -> None:
        run("/usr/sbin/postsuper", *self.configuration, "-d", "ALL")
