#!/usr/bin/env python3
"""Checks the advice of `postino migrate check` against the real Postfix. Needs root; no mail leaves the machine.

A seed determines a Postfix configuration. Postfix runs with it, Postino runs with the advice that needs no decision,
and both get the same probes. Unless a decision concerns a probe, both must accept or refuse it, and deliver it to the
same mailboxes and next hops, for the same recipients and with at least the same TLS.

The exit status is 1 if a probe differs in a way that the report does not name, if an advised command fails, or if
fewer than half of the probes were compared.
"""

import argparse
import os
import shutil
import sys
from collections import Counter
from pathlib import Path

from advice_generator import Generator
from advice_internet import Internet
from advice_probes import probes
from advice_sides import Postfix, Postino, check
from advice_verdict import DELIBERATE, Case, concerns
from lab import Lab, run


class Proof:
    def __init__(self, lab: Lab, binary: Path) -> None:
        self.lab, self.binary = lab, binary
        self.internet = Internet(lab)
        self.postfix = Postfix(lab, self.internet)
        self.counts: Counter[str] = Counter()
        self.named: Counter[str] = Counter()
        self.failed: list[int] = []

    def compare(self, seed: int) -> None:
        configuration = Generator(seed).configuration()
        findings = check(self.binary, self.postfix.configure(configuration))
        offered = probes(configuration, seed)
        theirs = self.postfix.outcomes(configuration, offered)
        with Lab(self.lab.programs, self.lab.directory / "postino") as lab:
            postino = Postino(lab, self.binary, findings, configuration.users)
            ours = postino.outcomes(self.internet, offered, theirs)
        shutil.rmtree(lab.directory)
        # Bounces that were still on their way.
        self.internet.take_deliveries()

        decisions = [it for it in findings if it.needs_decision]
        cases = [Case(configuration, *it) for it in zip(offered, theirs, ours, strict=True)]
        cases = [case for case in cases if not any(concerns(it, case) for it in decisions)]
        faults = list(postino.complaints) if cases else []
        for case in (it for it in cases if it.difference):
            if name := next((name for name, it in DELIBERATE.items() if it.explains(case, findings)), None):
                self.named[name] += 1
            else:
                faults.append(
                    f"{case.difference}: {case.probe}\n    Postfix {case.postfix}\n    Postino {case.postino}"
                )
        self.counts.update(
            configurations=1,
            undecided=bool(decisions),
            skipped=not cases,
            probes=len(offered),
            compared=len(cases),
            delivered=sum(bool(it.postfix.deliveries) for it in cases),
            refused=sum(not it.postfix.is_accepted for it in cases),
            faults=len(faults),
        )
        decide = f"; DECIDE {', '.join(it.name for it in decisions)}" if decisions else ""
        print(f"seed {seed}: compared {len(cases)} of {len(offered)} probes, {len(faults)} faults{decide}", flush=True)
        if faults:
            self.failed.append(seed)
            print("\n".join(f"  {line}" for line in [*faults, *(f"| {it}" for it in configuration.describe())]))

    def summary(self) -> str:
        counts = self.counts
        named = ", ".join(f"{count} {name}" for name, count in self.named.most_common()) or "none"
        return (
            f"configurations: {counts['configurations']}, of which {counts['configurations'] - counts['undecided']} "
            f"needed no decision, and {counts['undecided'] - counts['skipped']} more were compared in part\n"
            f"probes: {counts['compared']} of {counts['probes']} compared, of which Postfix delivered "
            f"{counts['delivered']} and refused {counts['refused']}\n"
            f"differences that the report names: {named}\n"
            f"faults: {counts['faults']}"
        )


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", nargs="?", default=os.environ.get("POSTINO_BIN"), help="default: $POSTINO_BIN")
    parser.add_argument("--seed", type=int, nargs="+", default=[1], help="the first seed, or several (default: 1)")
    parser.add_argument("--count", type=int, default=200, help="configurations from each seed on (default: 200)")
    options = parser.parse_args()
    if not options.binary or not Path(options.binary).is_file():
        parser.error("name the program postino, or set POSTINO_BIN")
    if options.count < 1:
        parser.error("--count must be positive")
    return options


def main() -> None:
    options = parse()
    if os.getpid() != 1:
        namespaces = ["unshare", "--net", "--mount-proc", "--pid", "--kill-child"]
        os.execvp("unshare", [*namespaces, sys.executable, "-B", *sys.argv])
    binary = Path(options.binary).resolve()
    with Lab(binary.parent) as lab:
        # Neither server waits for a disk.
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", lab.directory)
        lab.callback(run, "umount", "--lazy", lab.directory)
        proof = Proof(lab, binary)
        for first in options.seed:
            for seed in range(first, first + options.count):
                proof.compare(seed)
    print(proof.summary())
    if proof.failed:
        raise SystemExit(f"to repeat the failures: --count 1 --seed {' '.join(map(str, proof.failed))}")
    if proof.counts["compared"] * 2 < proof.counts["probes"]:
        raise SystemExit("fewer than half of the probes were compared")


if __name__ == "__main__":
    main()
