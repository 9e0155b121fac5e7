"""One message to a large group, on three stores with mutual TLS.

Measures the time from MAIL to the 250 after the data, and the time until the queue is empty. The sender is a member,
and only members may send. Fails unless each member has exactly one copy. The target is a 250 within one second.
"""

import argparse
import signal
import smtplib
import time
from collections import Counter
from pathlib import Path

import servers
from deployment import Deployment
from directory import HASH, PASSWORD, host_and_port
from lab import Lab, until

GROUP = "all@peer.test"


def create(lab: Lab, members: list[str]) -> Deployment:
    cluster = Deployment(lab, servers.flags([servers.CHEAP_HASHES]))
    cluster.settle()
    cluster.ask("domain", "add", "peer.test")
    cluster.ask("account", "import", str(lab.write("passwd", "".join(f"{it}:{HASH}\n" for it in members))))
    file = lab.write("members", "\n".join(members))
    start = time.perf_counter()
    cluster.ask("group", "add", GROUP, "--file", str(file), "--senders", "members")
    print(f"group add  {len(members):,} members in {time.perf_counter() - start:.1f} s", flush=True)
    return cluster


def deliver(cluster: Deployment, sender: str) -> None:
    def is_empty() -> bool:
        time.sleep(1)
        return not cluster.ask("queue", "list")

    message = f"From: {sender}\r\nTo: {GROUP}\r\nSubject: Benchmark\r\n\r\n" + "A line of text\r\n" * 256
    with smtplib.SMTP(*host_and_port(cluster, "ingress", "submission"), local_hostname="bench.test") as smtp:
        smtp.login(sender, PASSWORD)
        start = time.perf_counter()
        smtp.sendmail(sender, [GROUP], message)
        print(f"250        after {(time.perf_counter() - start) * 1000:.1f} ms", flush=True)
    until("the queue is empty", is_empty, 1800)
    print(f"delivered  within {time.perf_counter() - start:.0f} s", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino")
    parser.add_argument("--members", type=int, default=50_000, help="accounts in the group")
    options = parser.parse_args()
    if not 1 <= options.members <= 200_000:
        parser.error("--members must be between 1 and 200000")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    members = [f"u{n}@peer.test" for n in range(options.members)]
    with Lab(options.programs) as lab:
        lab.make_network()
        cluster = create(lab, members)
        deliver(cluster, members[0])
        used = {account["address"]: account["used_messages"] for account in cluster.ask("account", "list")}
        copies = Counter(used[member] for member in members)
        if set(copies) != {1}:
            raise SystemExit(f"members by their number of copies: {dict(copies)}")
        print(f"copies     {copies[1]:,} members have exactly one")


if __name__ == "__main__":
    main()
