"""Postino's IMAP beside Dovecot's (mdbox) in one run. A ratio above 1 means that Postino is faster.

Both get the same mailbox, of which a random third is then expunged. Dovecot has a full-text index only in the part
xapian, so the geometric means leave out text search. The parts:

node       one node: 15 rows, medians of three alternating rounds (append and delete run once)
xapian     SEARCH BODY beside dovecot-fts-xapian, and the size of both indexes; only if named, since Xapian is slow
restart    the rows once each, in order, right after a restart of both; the page cache stays warm
idle       Postino's memory per connection in IDLE on that mailbox, without TLS
mixed      `load imap` with 20 and 200 clients
replicas   the rows with three stores and mTLS
pipelined  200 UID STOREs, 333 UID FETCHes, 100 STATUS and 200 APPENDs, each in one write, and the real mbsync; three
           stores with mTLS, and syncs 2 ms slower on both sides. It prints its targets, and the stores' calls and
           commits per round.
baseline   the rows of replicas beside the postino in --baseline instead of Dovecot, in alternating rounds, with CPU
           time; also first-sort, right after access restarts. With --baseline, it is the default part.

Targets, as ratios to Dovecot: 2 for the mean, and 1.5 for mixed. One node: 1 for each read, 0.5 for each write, and
20 for SEARCH BODY beside a scan. Three stores: 0.6 for SELECT, STATUS and opening a message, 0.5 for deleting, and
0.25 for flagging.
"""

import argparse
import contextlib
import functools
import os
import re
import resource
import signal
import statistics
import time
import urllib.request
from pathlib import Path

import imap_pipelined
import servers
from deployment import CpuMeter, Deployment
from imap_workload import MAILBOX, Client, Workload
from lab import TOP, Lab, listens, run, until
from mail import Round
from rounds import alternate
from slow_sync import SlowSync

PARTS = ("node", "xapian", "restart", "idle", "mixed", "replicas", "pipelined", "baseline")
ROUNDS = 3
# The feature level at which pipelined commands share a commit.
PIPELINES = 13
# Postino answers these rows from its full-text index, while Dovecot scans.
INDEXED = ("search-subject", "search-body")
# The last messages are appended one by one, and timed. MULTIAPPEND brings the others.
APPENDS = 2000
IDLE_CONNECTIONS = 1000
MANY_CONNECTIONS = "net.per_address=10000"
XAPIAN = """
mail_plugins = fts fts_xapian
plugin {
  fts = xapian
  fts_xapian = partial=3 full=20
  fts_enforced = body
}
"""


def stop(pid: int) -> None:
    os.kill(pid, signal.SIGTERM)
    # The lab reaps it.
    os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)


class Dovecot:
    def __init__(self, lab: Lab, port: int, settings: str = "") -> None:
        self.lab, self.port, self.address = lab, port, f"127.0.0.1:{port}"
        self.directory = lab.directory / f"dovecot-{port}"
        run(TOP / "tests/peers.sh", "configure-dovecot", self.directory, str(port), str(port + 1))
        self.configuration = self.directory / "dovecot/dovecot.conf"
        self.configuration.write_text(self.configuration.read_text() + settings)
        self.start()

    def start(self) -> None:
        until("Dovecot's port is free", lambda: not listens(self.port))
        self.pid = self.lab.start(self.directory.name, "/usr/sbin/dovecot", "-F", "-c", self.configuration)
        until("Dovecot listens", lambda: listens(self.port))


def report(part: str, row: str, ours: float, theirs: float, note: str = "") -> float:
    times = f"Postino {ours * 1000:9.1f} ms  Dovecot {theirs * 1000:9.1f} ms"
    print(f"{part:9}{row:15}{theirs / ours:8.2f} x  {times}{note}", flush=True)
    return theirs / ours


def medians(clients: list[Client], commands: list[str], rounds: int) -> list[float]:
    times = [[client.seconds(commands) for client in clients] for _ in range(rounds)]
    return [statistics.median(side) for side in zip(*times, strict=True)]


def hits(client: Client, command: str) -> list[bytes]:
    lines = re.findall(rb"^\* (?:SEARCH|SORT)(.*)", client.response(command), re.MULTILINE)
    return b"".join(lines).split()


def connect(address: str) -> Client:
    """Waits for MULTIAPPEND to work, which needs feature level 8."""
    client = Client(address)
    client.run("CREATE Probe")

    def works() -> bool:
        with contextlib.suppress(SystemExit):
            client.fill("Probe", ["{5+}\r\n\r\nx\r\n"] * 2)
            return True
        return False

    until("MULTIAPPEND works", works, 30)
    client.run("DELETE Probe")
    return client


class Bench:
    def __init__(self, workload: Workload, rows: list[str]) -> None:
        self.workload = workload
        self.rows = {name: commands for name, commands in workload.rows().items() if not rows or name in rows}

    def fill(self, clients: list[Client]) -> dict[str, list[float]]:
        """Returns the times of the rows that build the mailbox."""
        literals = self.workload.literals
        for client in clients:
            client.run(f"CREATE {MAILBOX}")
            client.fill(MAILBOX, literals[:-APPENDS])
        appends = [f"APPEND {MAILBOX} {literal}" for literal in literals[-APPENDS:]]
        return {"append": medians(clients, appends, 1), "delete": medians(clients, self.workload.delete_a_third(), 1)}

    def measure(self, part: str, clients: list[Client], rounds: int, measured: dict[str, list[float]]) -> None:
        ratios = [report(part, row, ours, theirs) for row, (ours, theirs) in measured.items()]
        for row, commands in self.rows.items():
            ours, theirs = medians(clients, commands, rounds)
            if row in INDEXED:
                report(part, row, ours, theirs, "  (not in the mean: Dovecot has no full-text index)")
            else:
                ratios.append(report(part, row, ours, theirs))
            if row.startswith(("search", "sort")) and hits(clients[0], commands[0]) != hits(clients[1], commands[0]):
                raise SystemExit(f"the servers disagree on {commands[0]}")
        print(f"{part:9}{'geometric mean':15}{statistics.geometric_mean(ratios):8.2f} x, worst {min(ratios):.2f} x")

    def xapian(self, lab: Lab, ours: Client, http: str) -> None:
        peer = Dovecot(lab, 2243, XAPIAN)
        theirs = connect(peer.address)
        self.fill([theirs])
        start = time.monotonic()
        run("doveadm", "-c", peer.configuration, "index", "-u", "u0@peer.test", MAILBOX)
        print(f"xapian   Dovecot indexed for {time.monotonic() - start:.0f} s")
        search = self.workload.rows()["search-body"]
        found = [len(hits(client, search[0])) for client in (ours, theirs)]
        our_time, their_time = medians([ours, theirs], search, ROUNDS)
        report("xapian", "search-body", our_time, their_time)
        with urllib.request.urlopen(f"http://{http}/metrics") as page:
            sizes = re.findall(rb"^postino_store_search_index_bytes\S* (\S+)", page.read(), re.MULTILINE)
        if not sizes:
            raise SystemExit("Postino reports no index size")
        text = sum(len(self.workload.literals[uid - 1]) for uid in self.workload.kept)
        their_size = sum(path.stat().st_size for path in peer.directory.glob("**/xapian-indexes/**/*"))
        shares = f"Postino {sum(map(float, sizes)) / text:.0%}, Dovecot {their_size / text:.0%}"
        print(f"xapian   index size: {shares} of the text; hits: {found[0]} and {found[1]}", flush=True)


def idle(address: str, pid: int) -> None:
    def resident_kib() -> int:
        return int(Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0])

    def open_idle(stack: contextlib.ExitStack, count: int) -> None:
        for _ in range(count):
            client = Client(address)
            stack.enter_context(client.socket)
            client.run(f"SELECT {MAILBOX}")
            client.socket.sendall(b"#1 IDLE\r\n")
            if not client.socket.recv(1000).startswith(b"+"):
                raise SystemExit("IDLE was refused")

    with contextlib.ExitStack() as stack:
        # These fill the caches, and use up memory that the allocator had free.
        open_idle(stack, IDLE_CONNECTIONS)
        before = resident_kib()
        open_idle(stack, IDLE_CONNECTIONS)
        print(f"idle     {(resident_kib() - before) / IDLE_CONNECTIONS:.1f} KiB per connection", flush=True)


def mixed(lab: Lab, addresses: list[str], workload: Workload, seconds: int) -> None:
    for address in addresses:
        for account in range(servers.ACCOUNTS):
            Client(address, account).fill("INBOX", workload.literals[:100])
    for clients in (20, 200):
        flags = ["--connections", str(clients), "--seconds", str(seconds)]
        lines = [run(lab.programs / "load", "imap", address, *flags) for address in addresses]
        ours, theirs = (float(line.split("commands/s=")[1].split()[0]) for line in lines)
        rates = f"Postino {ours:.0f}, Dovecot {theirs:.0f} commands/s"
        print(f"mixed    {f'{clients} clients':15}{ours / theirs:8.2f} x  {rates}", flush=True)


def one_node(lab: Lab, bench: Bench, parts: list[str], seconds: int) -> None:
    pid, ports = servers.start_dev(lab, MANY_CONNECTIONS)
    servers.add_accounts(lab, "--data", lab.directory / "postino")
    peer = Dovecot(lab, 2143)
    clients = [connect(ports["imap"]), connect(peer.address)]
    filling = bench.fill(clients)
    if "node" in parts:
        bench.measure("node", clients, ROUNDS, filling)
    if "xapian" in parts:
        bench.xapian(lab, clients[0], ports["http"])
    if "restart" in parts:
        for client in clients:
            client.run("LOGOUT")
        stop(pid)
        stop(peer.pid)
        pid, ports = servers.start_dev(lab, MANY_CONNECTIONS)
        peer.start()
        clients = [Client(ports["imap"]), Client(peer.address)]
        bench.measure("restart", clients, 1, {"first-select": medians(clients, [f"SELECT {MAILBOX}"], 1)})
    if "idle" in parts:
        idle(ports["imap"], pid)
    if "mixed" in parts:
        mixed(lab, [ports["imap"], peer.address], bench.workload, seconds)


def replicas(lab: Lab, bench: Bench) -> None:
    clients = [connect(servers.three_replicas(lab).imap), connect(Dovecot(lab, 2343).address)]
    bench.measure("replicas", clients, ROUNDS, bench.fill(clients))


def pipelined(lab: Lab, workload: Workload, rows: list[str]) -> None:
    ours, theirs = (SlowSync(lab, name, 2000) for name in ("postino", "dovecot"))
    cluster = Deployment(lab, servers.flags([servers.CHEAP_HASHES]), environment=[ours.variable])
    servers.add_accounts(lab, *cluster.target)
    cluster.settle()

    def has_risen() -> bool:
        return all(shard["level"] >= PIPELINES for shard in cluster.ask("cluster", "status")["shards"])

    until("the feature level has risen", has_risen)
    peer = Dovecot(lab, 2443, f"\nimport_environment = TZ {theirs.variable}\n")
    clients = [connect(cluster.address("access", "imap")), connect(peer.address)]
    bench = imap_pipelined.Pipelined(lab, cluster, workload, clients)
    if not (ours.count() and theirs.count()):
        raise SystemExit("the syncs of one side are not delayed")
    bench.measure(rows)


class Side:
    """Three stores of one build, with the mailbox. A round counts commands."""

    def __init__(self, lab: Lab, workload: Workload) -> None:
        self.workload = workload
        self.cluster = Deployment(lab, servers.flags([servers.CHEAP_HASHES]))
        servers.add_accounts(lab, *self.cluster.target)
        self.cluster.settle()
        self.client = connect(self.cluster.address("access", "imap"))
        self.mailboxes = 0
        self.client.run(f"CREATE {MAILBOX}")
        self.client.fill(MAILBOX, workload.literals)
        self.client.seconds(workload.delete_a_third())

    def timed(self, commands: list[str], least_seconds: float = 0) -> Round:
        meter = CpuMeter(self.cluster.processes())
        seconds, count = self.client.seconds(commands), len(commands)
        while seconds < least_seconds:
            seconds += self.client.seconds(commands)
            count += len(commands)
        return Round(count / seconds, sum(meter.seconds().values()) * 1e6 / count)

    def new_mailbox(self) -> str:
        self.mailboxes += 1
        self.client.run(f"CREATE Round{self.mailboxes}")
        return f"Round{self.mailboxes}"

    def append(self) -> Round:
        mailbox = self.new_mailbox()
        return self.timed([f"APPEND {mailbox} {literal}" for literal in self.workload.literals[-APPENDS:]])

    def delete(self) -> Round:
        mailbox = self.new_mailbox()
        self.client.fill(mailbox, self.workload.literals)
        self.client.run(f"SELECT {mailbox}")
        return self.timed(self.workload.delete_a_third()[1:])

    def first_sort(self) -> Round:
        self.client.socket.close()
        self.cluster.script("stop", "access-1")
        self.cluster.script("start", "access-1")
        self.client = Client(self.cluster.address("access", "imap"))
        self.client.run(f"SELECT {MAILBOX}")
        return self.timed(self.workload.rows()["sort"])


# Rows of the part baseline that change the mailboxes or the processes. They run last.
STEPS = {"first-sort": Side.first_sort, "append": Side.append, "delete": Side.delete}


def beside_baseline(programs: Path, baseline: Path, bench: Bench, rows: list[str], rounds: int) -> None:
    with Lab(programs) as one, Lab(baseline) as other:
        sides = {"this": Side(one, bench.workload), "baseline": Side(other, bench.workload)}
        for row, commands in bench.rows.items():
            alternate(row, {name: functools.partial(side.timed, commands, 0.5) for name, side in sides.items()}, rounds)
        for row, step in STEPS.items():
            if not rows or row in rows:
                alternate(row, {name: functools.partial(step, side) for name, side in sides.items()}, rounds)
            if row == "first-sort" and (not rows or row in rows):
                ours, theirs = (hits(side.client, bench.workload.rows()["sort"][0]) for side in sides.values())
                if ours != theirs:
                    raise SystemExit("the builds disagree on SORT")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino and load")
    parser.add_argument("parts", nargs="*", metavar="PART")
    parser.add_argument("--messages", type=int, default=6000, help="before a third is expunged")
    rows = list(dict.fromkeys([*Workload(0).rows(), *STEPS, *imap_pipelined.TARGETS, "mbsync"]))
    parser.add_argument("--row", action="append", default=[], choices=rows, help="only these rows")
    parser.add_argument("--baseline", type=Path, metavar="DIR", help="the directory with another postino")
    parser.add_argument("--rounds", type=int, default=ROUNDS, help="of each row beside the baseline")
    parser.add_argument("--seconds", type=int, default=5, help="of each mixed load")
    arguments = parser.parse_intermixed_args()
    if unknown := set(arguments.parts) - set(PARTS):
        parser.error(f"unknown parts: {', '.join(unknown)}")
    if arguments.messages < 3:
        parser.error("--messages must be at least 3")
    usual = ["baseline"] if arguments.baseline else [part for part in PARTS if part not in ("xapian", "baseline")]
    parts = arguments.parts or usual
    if "baseline" in parts and not arguments.baseline:
        parser.error("the part baseline needs --baseline")
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with Lab(arguments.programs) as network:
        network.make_network()
        bench = Bench(Workload(arguments.messages), arguments.row)
        if set(parts) - {"replicas", "pipelined", "baseline"}:
            with Lab(arguments.programs) as lab:
                one_node(lab, bench, parts, arguments.seconds)
        if "replicas" in parts:
            with Lab(arguments.programs) as lab:
                replicas(lab, bench)
        if "pipelined" in parts:
            with Lab(arguments.programs) as lab:
                pipelined(lab, bench.workload, arguments.row)
        if "baseline" in parts:
            beside_baseline(arguments.programs, arguments.baseline.resolve(), bench, arguments.row, arguments.rounds)


if __name__ == "__main__":
    main()
