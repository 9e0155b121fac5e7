"""Postino and Postfix send the same mail into small Internets with random faults. No mail leaves the machine.

A seed determines a world: MX sets, DNS faults, greylisting, limits, refusals and silence, and the mail. Each side gets
a fresh copy of its servers, and has one source address. All worlds pass through one Postfix and one Postino, which has
three stores with mutual TLS and two queue processes. worlds_sides.py has the shortened timers.

The exit status is 1 if a target is missed over all seeds:
- Postino bounces, doubles or leaves waiting no recipient that Postfix delivers, but for the intended differences.
- For recipients that no fault concerns, the 99th percentile of the delay is at most Postfix's plus 1 s. Those that
  take 1 s longer than with Postfix are shown as late.
"""

import argparse
import asyncio
import contextlib
import resource
import signal
import time
from collections import ChainMap, defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import say
from lab import Lab, resolve_builds, run
from worlds_dns import NameServer
from worlds_generator import SEEDS, Generator
from worlds_model import World
from worlds_sides import Postfix, Postino, Receipt, Side
from worlds_smtp import Receiver
from worlds_verdict import INTENDED, LENGTH, Case, History, Tally

# Seconds for the queue processes to share out the shards.
WARM_UP = 5


def cpu_ticks() -> tuple[int, int]:
    """The machine's idle and total CPU time."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


class Bench:
    def __init__(self, lab: Lab, worlds: list[World], options: argparse.Namespace) -> None:
        self.worlds, self.options = worlds, options
        self.names, self.tls = NameServer(), lab.server_tls("mx.test")
        self.stall = 0.0
        self.postfix = Postfix(lab)
        self.postino = Postino(lab, [sender for world in worlds for sender in world.senders], options.set)

    async def watch(self) -> None:
        """Measures how late the mock servers run. On a busy machine they add delays and timeouts of their own."""
        while True:
            due = time.monotonic() + 0.1
            await asyncio.sleep(0.1)
            self.stall = max(self.stall, time.monotonic() - due)

    async def run(self) -> list[Case]:
        # Each mailing blocks a thread.
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1000))
        with contextlib.ExitStack() as stack:
            await self.names.listen(stack)
            stack.callback(asyncio.create_task(self.watch()).cancel)
            runs = (self.compare(it, WARM_UP + n * LENGTH / self.options.jobs) for n, it in enumerate(self.worlds))
            return [case for cases in await asyncio.gather(*runs) for case in cases]

    async def send(
        self, side: Side, world: World, clock: Callable[[], float]
    ) -> tuple[list[Receiver], ChainMap[str, Receipt]]:
        receivers = [Receiver(site, clock, self.tls) for site in world.sites]
        with contextlib.ExitStack() as stack:
            for receiver in receivers:
                await receiver.listen(stack, side.port)
            receipts = await asyncio.gather(*(asyncio.to_thread(side.submit, it, clock) for it in world.mailings))
            await asyncio.sleep(LENGTH - clock())
        return receivers, ChainMap(*receipts)

    async def compare(self, world: World, wait: float) -> list[Case]:
        await asyncio.sleep(wait)
        began = time.monotonic()

        def clock() -> float:
            return time.monotonic() - began

        for site in world.sites:
            self.names.publish(site, clock)
        sides = (self.postino, self.postfix)
        results = await asyncio.gather(*(self.send(side, world, clock) for side in sides))
        queued, cases = await asyncio.to_thread(self.postino.waiting), []
        for n, site in enumerate(world.sites):
            for envelope in world.mail_for(site):
                for recipient in envelope.recipients:
                    ours, theirs = (
                        History(envelope, recipient, receipts[envelope.message], receivers[n].events)
                        for receivers, receipts in results
                    )
                    is_queued = (ours.receipt.queue_id, recipient) in queued
                    cases.append(Case(site, envelope, recipient, ours, theirs, is_queued))
        details = await asyncio.to_thread(self.explain, cases)
        say(f"seed {world.seed}", "\n  ".join([str(Tally(cases)), *details]))
        for side in sides:
            try:
                await asyncio.to_thread(side.remove, world)
            except SystemExit as failure:
                say("warning", f"mail of seed {world.seed} stays queued: {failure}")
        return cases

    def explain(self, cases: list[Case]) -> list[str]:
        groups, lines = defaultdict(list), []
        for case in cases:
            if case.difference:
                groups[case.difference, case.site.domains[0]].append(case)
        for (difference, _), group in groups.items():
            heading, *faults = group[0].site.describe()
            lines += [f"{len(group)} {difference.upper()} at {heading}", *faults]
            for case in sorted(group, key=lambda it: -it.ours.delay)[: self.options.examples]:
                concerned = "a fault" if case.is_concerned else "no fault"
                lines += [f"  {concerned} concerns {case.envelope.message}, {case.envelope.sender} to {case.recipient}"]
                lines += [f"    Postfix {line}" for line in case.theirs.describe()]
                lines += [f"    Postino {line}" for line in case.ours.describe()]
                trace = self.postino.command("trace", case.ours.receipt.queue_id)
                lines += [f"    trace   {' '.join(it.split())}" for it in trace.splitlines() if case.recipient in it]
        return lines


def seeds(text: str) -> list[int]:
    chosen: set[int] = set()
    for part in text.split(","):
        first, last = map(int, part.split("-") if "-" in part else (part, part))
        if first > last or last not in SEEDS:
            raise argparse.ArgumentTypeError(f"{part} is not a seed or a rising range within 0-{SEEDS[-1]}")
        chosen.update(range(first, last + 1))
    return sorted(chosen)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino")
    parser.add_argument("--seeds", "--seed", type=seeds, default="1-50", help="such as 7, 3,9 or 1-50 (the default)")
    parser.add_argument("--jobs", type=int, default=11, help=f"worlds at once; each lasts {LENGTH} s")
    parser.add_argument("--examples", type=int, default=1, help="histories shown for each site and kind of difference")
    parser.add_argument("--describe", action="store_true", help="print the worlds, and send nothing")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of all processes")
    options = parser.parse_args()
    if options.jobs < 1 or options.examples < 0:
        parser.error("--jobs must be positive, and --examples must not be negative")
    options.baseline = None
    resolve_builds(parser, options)
    return options


def main() -> None:
    options = parse()
    worlds = [Generator(seed).world() for seed in options.seeds]
    if options.describe:
        print("\n".join(line for world in worlds for site in world.sites for line in site.describe()))
        return
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    say("build", f"{run(options.programs / 'postino', '--version').strip()} in {options.programs}")
    with Lab(options.programs) as lab:
        lab.make_network()
        bench, before = Bench(lab, worlds, options), cpu_ticks()
        tally = Tally(asyncio.run(bench.run()))
        idle, total = (now - then for now, then in zip(cpu_ticks(), before, strict=True))
    say("machine", f"{1 - idle / total:.0%} busy; the mock servers stalled for at most {bench.stall:.2f} s")
    for name, (_, reason) in INTENDED.items():
        say("intended", f"{tally.counts[name]} {name}: {reason}")
    say("total", str(tally))
    if missed := tally.missed():
        raise SystemExit(f"missed targets: {', '.join(missed)}")
    say("result", "all targets are met")


if __name__ == "__main__":
    main()
