"""`postino backup salvage` from one of three stores that was killed, at two sizes ten times apart.

Prints the time and the peak memory of the command, and verifies each backup. The messages have 10 KiB, and go to 100
accounts.
"""

import argparse
import json
import os
import signal
import subprocess
import time
from pathlib import Path

import mail
import servers
from cluster import delivered
from deployment import Deployment
from lab import Lab, run, until


def size_mib(directory: Path) -> float:
    return sum(path.stat().st_size for path in directory.rglob("*") if path.is_file()) / 2**20


def salvage(lab: Lab, data: Path, messages: int) -> None:
    postino, backup = lab.programs / "postino", lab.directory / f"backup-{messages}"
    report, log = backup.with_suffix(".json"), backup.with_suffix(".log")
    start = time.perf_counter()
    with report.open("wb") as output, log.open("wb") as errors:
        command: list[str | Path] = [postino, "backup", "salvage", backup, "--data", data, "--json"]
        process = subprocess.Popen(command, stdout=output, stderr=errors)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    seconds = time.perf_counter() - start
    if process.returncode != 0:
        raise SystemExit(f"salvage failed: {report.read_text()}{log.read_text()}")
    run(postino, "backup", "verify", backup)
    print(
        f"{messages:>9,} messages  store {size_mib(data / 'store' / 'db'):>6,.0f} MiB"
        f"  backup {size_mib(backup):>6,.0f} MiB, {json.loads(report.read_text())['rows']:>10,} rows"
        f"  {seconds:6.1f} s  CPU {usage.ru_utime + usage.ru_stime:6.1f} s  peak {usage.ru_maxrss / 1024:4.0f} MiB",
        flush=True,
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino and load")
    parser.add_argument("--messages", type=int, default=200_000, help="the larger size")
    options = parser.parse_args()
    if options.messages < 100:
        parser.error("--messages must be at least 100")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with Lab(options.programs) as lab:
        lab.make_network()
        cluster = Deployment(lab, servers.flags([servers.CHEAP_HASHES]))
        servers.add_accounts(lab, *cluster.target)
        imap, sent = cluster.address("access", "imap"), 0
        for size in (options.messages // 10, options.messages):
            cluster.settle()
            server = servers.server_of(cluster)
            mail.load(lab, server, server.plain, size - sent)
            sent = size
            until("the mailboxes have all messages", lambda: delivered(imap) == sent, 1800)  # noqa: B023
            cluster.script("kill", "store-3")
            salvage(lab, cluster.directory / "store-3", size)
            cluster.script("start", "store-3")


if __name__ == "__main__":
    main()
