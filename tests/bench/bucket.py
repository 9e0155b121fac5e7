"""Bodies in object storage: disk space and read times before and after all mail has moved to SeaweedFS.

Three stores with mutual TLS. The targets: local disk falls to at most 15 %, opening an old message takes one range
request, and fetching a whole old mailbox takes at most twice the local time. All processes of Postino restart before
each timed fetch; the page cache stays warm. All mail moves in one pass, as when a bucket is first configured.
"""

import argparse
import base64
import hashlib
import json
import math
import os
import random
import re
import signal
import statistics
import subprocess
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import servers
from deployment import CpuMeter, Deployment, Process
from imap import connect
from imap_workload import Client, Workload
from lab import Lab, until

ACCOUNTS = 100
ROUNDS = 3
# Messages per APPEND, and connections that append at once.
BATCH, CONNECTIONS = 10, 8
# store.chunk_size. Each chunk of a message is one body.
CHUNK = 256 << 10
ENDPOINT, KEY_ID, SECRET = "http://127.0.0.1:8333", "BENCH", "bench-secret"
# A store compacts one eighth of its bodies every 30 s.
RECLAIM_SECONDS = 75
SETTINGS = [servers.CHEAP_HASHES, "net.per_address=1000"]


class Mail:
    """Seeded messages: a median of about 8 KB, and a mean of about 45 KB. One in eight has an attachment."""

    def __init__(self) -> None:
        words = Workload(0)
        self.text = "".join(words.text(10) + "\r\n" for _ in range(100_000))
        self.base64 = base64.encodebytes(words.random.randbytes(57 << 19)).decode().replace("\n", "\r\n")

    def message(self, n: int) -> str:
        draw = random.Random(n)
        length = min(int(draw.lognormvariate(math.log(6500), 0.8)), 200_000)
        start = draw.randrange(len(self.text) - length)
        text = self.text[start : start + length].strip() + "\r\n"
        head = f"From: p{n % 300}@far.test\r\nTo: me@peer.test\r\nSubject: {' '.join(text.split(None, 5)[:5])}\r\n"
        head += f"Date: 1 Feb 2020 10:00:00 +0000\r\nMessage-ID: <{n}@far.test>\r\n"
        if draw.randrange(8):
            return f"{head}\r\n{text}"
        lines = min(int(draw.lognormvariate(math.log(130_000), 1.3)), 10_000_000) // 78 + 1
        start = draw.randrange(len(self.base64) // 78 - lines) * 78
        return (
            f"{head}Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n{text}--b\r\n"
            "Content-Type: application/pdf\r\nContent-Transfer-Encoding: base64\r\n\r\n"
            f"{self.base64[start : start + lines * 78]}--b--\r\n"
        )


def load(address: str, count: int) -> int:
    """The accounts take turns, so a mailbox is spread over its shard's log. Returns the number of bodies."""
    mail, clients = Mail(), [connect(address), *(Client(address, n) for n in range(1, ACCOUNTS))]

    def append(connection: int) -> list[int]:
        sizes = []
        for first in range(0, count, ACCOUNTS * BATCH):
            for account in range(connection, ACCOUNTS, CONNECTIONS):
                numbers = range(first + account, min(first + ACCOUNTS * BATCH, count), ACCOUNTS)
                batch = [mail.message(n) for n in numbers]
                sizes += [len(message) for message in batch]
                clients[account].fill("INBOX", [f'"01-Feb-2020 10:00:00 +0000" {{{len(m)}+}}\r\n{m}' for m in batch])
        return sizes

    began = time.monotonic()
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        sizes = [size for part in pool.map(append, range(CONNECTIONS)) for size in part]
    shape = f"median {statistics.median(sizes):,.0f} B, mean {statistics.mean(sizes):,.0f} B"
    report("load", f"{len(sizes):,} messages, {shape}, in {time.monotonic() - began:.0f} s")
    for client in clients:
        client.socket.close()
    return sum(math.ceil(size / CHUNK) for size in sizes)


def start_seaweedfs(lab: Lab) -> tuple[Process, list[str]]:
    """Returns the server, and the settings for its bucket. The lab's network has only loopback."""
    unpacked = os.environ.get("POSTINO_SERVERS") or f"{os.environ.get('HOME', '/tmp')}/.cache/postino-servers"
    weed = Path(unpacked, "seaweedfs/bin/weed")
    if not weed.exists():
        raise SystemExit(f"{weed} is missing: deploy/packages.sh test installs it, with micromamba")
    identity = {"name": "bench", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin"]}
    config = lab.write("s3/s3.json", json.dumps({"identities": [identity]}))
    flags = "-ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.peers=none -volume.max=64"
    flags += " -master.volumeSizeLimitMB=4096 -volume.minFreeSpace=0 -filer -s3 -s3.iam=false -s3.port.iceberg=0"
    # The server has no flag that moves these sockets.
    for part, port in (("master", 19333), ("volume", 18080), ("filer", 18888), ("s3", 18333)):
        lab.callback(Path(f"/tmp/seaweedfs-{part}-grpc-{port}.sock").unlink, missing_ok=True)
    sockets = [f"-{part}.localSocket={config.parent / part}.sock" for part in ("filer", "s3")]
    files = [f"-dir={config.parent}", f"-s3.config={config}", *sockets]
    pid = lab.start("s3", "env", "-i", weed, "-logtostderr=true", "server", *flags.split(), *files)
    create = ["curl", "-sf", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY_ID}:{SECRET}"]
    create += ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-X", "PUT", f"{ENDPOINT}/mail"]
    until("SeaweedFS creates the bucket", lambda: subprocess.run(create, capture_output=True).returncode == 0)
    settings = {
        "url": "s3://mail/bodies",
        "endpoint": ENDPOINT,
        "access_key_id_file": lab.write("key-id", KEY_ID),
        "secret_access_key_file": lab.write("secret", SECRET),
    }
    return Process("s3", "s3", pid, {}), [f"object_storage.{key}={value}" for key, value in settings.items()]


def report(row: str, text: str) -> None:
    print(f"{row:9}{text}", flush=True)


class Bench:
    def __init__(self, lab: Lab) -> None:
        self.s3, self.bucket_settings = start_seaweedfs(lab)
        self.cluster = Deployment(lab, servers.flags(SETTINGS))
        self.cluster.settle()
        servers.add_accounts(lab, *self.cluster.target, count=ACCOUNTS)
        self.address = self.cluster.address("access", "imap")

    def restart(self, *flags: str) -> None:
        self.cluster.script("down")
        self.cluster.script("up", "--", *flags)
        self.cluster.settle()

    def rest(self) -> None:
        """Waits for the end of indexing, compaction and the like."""

        def is_quiet() -> bool:
            meter = CpuMeter([*self.cluster.processes(), self.s3])
            time.sleep(1)
            return sum(meter.cores().values()) < 0.2

        until("the processes are quiet", is_quiet, 1200)

    def disk(self) -> int:
        """The bytes that the three data directories take, with logs and search indexes."""
        stores = [self.cluster.directory / store.name for store in self.cluster.processes("store")]
        # du fails if a file disappears, but still prints the total.
        output = subprocess.run(["du", "-scB1", *stores], capture_output=True, text=True).stdout
        return int(output.splitlines()[-1].split()[0])

    def range_requests(self) -> int:
        total = 0
        for store in self.cluster.processes("store"):
            with urllib.request.urlopen(f"http://{store.addresses['http']}/metrics") as page:
                pattern = r'^postino_store_bucket_requests_total\{operation="get".*\} (\d+)$'
                total += sum(map(int, re.findall(pattern, page.read().decode(), re.MULTILINE)))
        return total

    def fetch_mailbox(self, row: str) -> tuple[float, bytes]:
        """Returns the median time, and a digest of the response."""
        rounds, digests = [], set()
        for _ in range(ROUNDS):
            self.restart()
            client = Client(self.address)
            client.run("EXAMINE INBOX")
            self.rest()
            requests, parts = self.range_requests(), list[bytes]()
            meter = CpuMeter([*self.cluster.processes(), self.s3])
            client.run("UID FETCH 1:* (BODY.PEEK[])", parts)
            seconds, cpu = time.monotonic() - meter.start, meter.seconds()
            rounds.append((seconds, cpu.pop("s3"), sum(cpu.values()), self.range_requests() - requests))
            digests.add(hashlib.sha256(b"".join(parts)).digest())
            client.socket.close()
        seconds, s3, postino, count = (statistics.median(column) for column in zip(*rounds, strict=True))
        cost = f"CPU: Postino {postino * 1000:.0f} ms, SeaweedFS {s3 * 1000:.0f} ms; {count:.0f} range requests"
        report(row, f"a mailbox of {sum(map(len, parts)) / 1e6:.1f} MB in {seconds * 1000:.0f} ms; {cost}")
        (digest,) = digests
        return seconds, digest

    def open_messages(self, row: str, count: int) -> None:
        """One message of each account whose mailbox was not fetched."""
        draw, requests, times = random.Random(1), self.range_requests(), []
        for account in range(1, ACCOUNTS):
            client = Client(self.address, account)
            client.run("EXAMINE INBOX")
            times.append(client.seconds([f"FETCH {draw.randint(1, count // ACCOUNTS)} (BODY.PEEK[])"]))
            client.socket.close()
        each = (self.range_requests() - requests) / len(times)
        report(row, f"one message in {statistics.median(times) * 1000:.1f} ms; {each:.2f} range requests each")

    def move(self, bodies: int) -> None:
        """Configures the bucket, and waits until all bodies have moved."""
        self.restart(*servers.flags(SETTINGS + self.bucket_settings))
        began = time.monotonic()

        def has_moved() -> bool:
            time.sleep(1)
            return bool(self.cluster.ask("bucket", "status")["live_bodies"] >= bodies)

        until("all bodies have moved", has_moved, 1800)
        status = self.cluster.ask("bucket", "status")
        objects = f"{status['packs']:,} objects of {status['bytes'] / 1e6:,.0f} MB in all"
        report("move", f"{objects}, within {time.monotonic() - began:.0f} s")

    def reclaimed(self) -> int:
        """Waits until the stores stop freeing disk space. Returns what they still use."""
        least, since = self.disk(), time.monotonic()
        while time.monotonic() - since < RECLAIM_SECONDS:
            time.sleep(2)
            if (now := self.disk()) < least * 0.98:
                least, since = now, time.monotonic()
        return self.disk()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino")
    parser.add_argument("--messages", type=int, default=100_000, help="100,000 need 20 GB below $TMPDIR")
    options = parser.parse_args()
    if options.messages < ACCOUNTS:
        parser.error(f"--messages must be at least {ACCOUNTS}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with Lab(options.programs) as lab:
        lab.make_network()
        bench = Bench(lab)
        bodies = load(bench.address, options.messages)
        local, sent = bench.fetch_mailbox("local")
        bench.open_messages("local", options.messages)
        before = bench.disk()
        bench.move(bodies)
        after = bench.reclaimed()
        report("disk", f"{before / 1e6:,.0f} MB before, {after / 1e6:,.0f} MB after: {after / before:.1%}")
        remote, found = bench.fetch_mailbox("bucket")
        bench.open_messages("bucket", options.messages)
        if found != sent:
            raise SystemExit("the mailbox reads differently from the bucket")
        report("ratio", f"a mailbox takes {remote / local:.2f} x the local time")


if __name__ == "__main__":
    main()
