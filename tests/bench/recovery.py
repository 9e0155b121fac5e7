"""Deleting mail on three stores with mutual TLS: with `recovery.period` at 14 days, beside a baseline.

third      flags a third of a mailbox as deleted, then EXPUNGE
single     STORE and UID EXPUNGE of one message at a time
folder     DELETE of a full folder

The baseline is the same program with a period of 0s, which writes the same rows and erases them within seconds.
For the whole cost of recovery, name a release without it in --baseline.

Rates are messages per second, until the last response. CPU time runs until the first half second of rest, so it
can miss later background work.
A ratio is the speed with recovery over that of the baseline, as the median of alternating rounds.
"""

import argparse
import signal
import time
from functools import partial
from pathlib import Path

import servers
from deployment import CpuMeter, Deployment
from imap_workload import MAILBOX, Client, Workload
from lab import Lab, until
from mail import Round
from rounds import alternate

SINGLES = 200
# A cluster that uses less than this share of a core is at rest.
REST = 0.2


class Side:
    """One of the two clusters. Each round takes a new account, so that it deletes the last copy of each message."""

    def __init__(self, lab: Lab, settings: list[str], workload: Workload, accounts: int) -> None:
        self.workload, self.account = workload, -1
        self.cluster = Deployment(lab, servers.flags([servers.CHEAP_HASHES, *settings]))
        servers.add_accounts(lab, *self.cluster.target, count=accounts)
        self.cluster.settle()

    def is_at_rest(self) -> bool:
        meter = CpuMeter(self.cluster.processes())
        time.sleep(0.5)
        return sum(meter.cores().values()) < REST

    def delete(self, before: str, commands: list[str], messages: int) -> Round:
        self.account += 1
        client = Client(self.cluster.address("access", "imap"), self.account)
        with client.socket:
            client.run(f"CREATE {MAILBOX}")
            client.fill(MAILBOX, self.workload.literals)
            client.run(before)
            until("the cluster is at rest", self.is_at_rest)
            meter = CpuMeter(self.cluster.processes())
            seconds = client.seconds(commands)
            until("the cluster is at rest", self.is_at_rest)
            return Round(messages / seconds, sum(meter.seconds().values()) * 1e6 / messages)

    def expect_recoverable(self, messages: int) -> None:
        """A cluster that kept nothing would be measured without recovery."""
        command = ("account", "recover", f"u{self.account}@peer.test", "--dry-run")
        until(f"{messages} messages are recoverable", lambda: len(self.cluster.ask(*command)) == messages)


def rows(workload: Workload) -> dict[str, tuple[str, list[str], int]]:
    """The arguments of `Side.delete`."""
    select, *third = workload.delete_a_third()
    uids = workload.kept[:SINGLES]
    singles = [line for uid in uids for line in (f"UID STORE {uid} +FLAGS.SILENT (\\Deleted)", f"UID EXPUNGE {uid}")]
    return {
        "third": (select, third, len(workload.expunged)),
        "single": (select, singles, len(uids)),
        "folder": ("SELECT INBOX", [f"DELETE {MAILBOX}"], len(workload.literals)),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino")
    parser.add_argument("--baseline", type=Path, help="the directory with another postino, run with its defaults")
    parser.add_argument("--messages", type=int, default=2000, help="in the mailbox")
    parser.add_argument("--rounds", type=int, default=5, help="of each row")
    options = parser.parse_args()
    if options.messages < 3 or options.rounds < 1:
        parser.error("at least 3 messages and 1 round are needed")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    workload = Workload(options.messages)
    accounts = len(rows(workload)) * (options.rounds + 1)
    with Lab(options.programs) as one, Lab(options.baseline or options.programs) as other:
        one.make_network()
        keeping = Side(one, ["recovery.period=14d"], workload, accounts)
        baseline = Side(other, [] if options.baseline else ["recovery.period=0s"], workload, accounts)
        sides = {"14d": keeping, "baseline" if options.baseline else "0s": baseline}
        for row, (before, commands, messages) in rows(workload).items():
            measures = {name: partial(side.delete, before, commands, messages) for name, side in sides.items()}
            alternate(row, measures, options.rounds)
            keeping.expect_recoverable(messages)


if __name__ == "__main__":
    main()
