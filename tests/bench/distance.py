"""Latency between the stores, by the proxy in distance.c, since not every kernel has netem.

Each store gets an address and a group id of its own. Only connections from one store to another are redirected to the
proxy: the other roles and the load generator reach every store without delay.
"""

from pathlib import Path

from deployment import Process
from lab import Lab, listens, run, until

PORT = 2700
STORES = (1, 2, 3)
GROUPS = 61_000


class Distance:
    """In force until the lab ends. `hosts` is the file for `cluster.sh --hosts`."""

    def __init__(self, lab: Lab, round_trip_ms: float) -> None:
        program = lab.directory / "distance"
        run("cc", "-std=c23", "-O1", "-pthread", "-o", program, Path(__file__).with_suffix(".c"))
        pid = lab.start("distance", program, str(PORT), str(round(round_trip_ms * 1000 / 2)))
        self.proxy = Process("proxy", "proxy", pid, {})
        until("the proxy listens", lambda: listens(PORT))
        lines = [f"store-{n} 127.0.1.{n} setpriv --regid {GROUPS + n} --clear-groups\n" for n in STORES]
        self.hosts = lab.write("hosts", "".join(lines))
        rules = "".join(
            f"meta skgid {GROUPS + one} ip daddr 127.0.1.{other} meta l4proto tcp counter redirect to :{PORT}; "
            for one in STORES
            for other in STORES
            if one != other
        )
        run("nft", f"table ip distance {{ chain out {{ type nat hook output priority -100; {rules}}}; }}")
        lab.callback(run, "nft", "delete table ip distance")

    def expect_in_use(self) -> None:
        if "counter packets 0 " in run("nft", "list table ip distance"):
            raise SystemExit("a store has no delayed connection to another one")
