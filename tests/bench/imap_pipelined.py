"""The IMAP benchmark's part pipelined: many commands in one write, and the real mbsync."""

import itertools
import re
import statistics
import time
from collections.abc import Callable

from deployment import Deployment
from imap_workload import FOLDERS, MAILBOX, Client, Workload
from lab import Lab, run

# Ratios to Dovecot. The row status asks about one mailbox, and the row folders about 100.
TARGETS = {"store": 1, "fetch": 1.2, "status": 0.5, "folders": 0.5, "append": 10}
# The rows take milliseconds, so they have more rounds than others. One more comes first, and is not counted.
ROUNDS = 9
MBSYNC_ROUNDS = 3
# Messages that mbsync downloads, and then flags and uploads.
DOWNLOADS, CHANGES = 1000, 200
MBSYNC = """FSync no

IMAPStore far
Host {host}
Port {port}
User u0@peer.test
Pass pw
SSLType None
AuthMechs PLAIN
DisableExtension COMPRESS=DEFLATE

MaildirStore near
Inbox {maildir}

Channel c
Far :far:{mailbox}
Near :near:
Create Near
SyncState *
"""


def counts(cluster: Deployment) -> tuple[float, float]:
    """The stores' mailbox calls and commits so far."""
    pages = "".join(store.metrics_page() for store in cluster.processes("store"))
    calls = r'postino_grpc_requests_total\{.*"postino\.store\.v1\.Mail.*\}'
    commits = r"postino_store_commit_duration_seconds_count\S*"

    def total(metric: str) -> float:
        return sum(map(float, re.findall(rf"^{metric} (\S+)$", pages, re.MULTILINE)))

    return total(calls), total(commits)


class Pipelined:
    """Postino and Dovecot, each with the workload's mailbox selected."""

    def __init__(self, lab: Lab, cluster: Deployment, workload: Workload, clients: list[Client]) -> None:
        self.lab, self.cluster, self.workload, self.clients = lab, cluster, workload, clients
        for client in clients:
            client.seconds(f"CREATE {name}" for name in [MAILBOX, *FOLDERS])
            client.fill(MAILBOX, workload.literals)
            client.seconds(workload.delete_a_third())

    def measure(self, rows: list[str]) -> None:
        for row in TARGETS:
            if not rows or row in rows:
                self.report(row, ROUNDS, self.sender(row))
        if not rows or "mbsync" in rows:
            for client, number in itertools.product(self.clients, range(MBSYNC_ROUNDS + 1)):
                client.run(f"CREATE Sync{number}")
                client.fill(f"Sync{number}", self.workload.literals[:DOWNLOADS])
            self.report("mbsync", MBSYNC_ROUNDS, self.mbsync)

    def sender(self, row: str) -> Callable[[Client, int], float]:
        return lambda client, number: client.pipelined(self.workload.pipelines(number)[row])

    def report(self, row: str, rounds: int, seconds: Callable[[Client, int], float]) -> None:
        for client in self.clients:
            seconds(client, 0)
        before = counts(self.cluster)
        times = [[seconds(client, number) for client in self.clients] for number in range(1, rounds + 1)]
        calls, commits = ((now - then) / rounds for now, then in zip(counts(self.cluster), before, strict=True))
        ours, theirs = (statistics.median(side) for side in zip(*times, strict=True))
        line = f"pipelined {row:8}{theirs / ours:7.2f} x  Postino {ours * 1000:7.1f} ms"
        line += f"  Dovecot {theirs * 1000:7.1f} ms  {calls:.0f} calls, {commits:.0f} commits"
        if target := TARGETS.get(row):
            line += f"  target {target}: {'met' if theirs / ours >= target else 'MISSED'}"
        print(line, flush=True)

    def mbsync(self, client: Client, number: int) -> float:
        """Downloads the round's mailbox, and then uploads flags and messages. Returns the seconds of both runs."""
        mailbox, (host, port) = f"Sync{number}", client.socket.getpeername()
        literals = self.workload.literals[:DOWNLOADS]
        maildir = self.lab.directory / f"maildir-{port}-{number}"
        settings = self.lab.write("mbsyncrc", MBSYNC.format(host=host, port=port, maildir=maildir, mailbox=mailbox))

        def synchronize() -> float:
            start = time.perf_counter()
            run("mbsync", "--quiet", "--config", settings, "c")
            return time.perf_counter() - start

        seconds = synchronize()
        files = sorted((maildir / "new").iterdir())
        for index, file in enumerate(files[:CHANGES]):
            (maildir / "new" / f"{index}.near").write_bytes(file.read_bytes())
            file.rename(maildir / "cur" / f"{file.name}S")
        # mbsync waits for the next second if a folder has changed in this one.
        time.sleep(1.1)
        seconds += synchronize()
        expected = f"MESSAGES {len(literals) + min(CHANGES, len(literals))} UNSEEN {len(literals)})"
        if expected.encode() not in (found := client.response(f"STATUS {mailbox} (MESSAGES UNSEEN)")):
            raise SystemExit(f"after mbsync: {found.decode()}")
        return seconds
