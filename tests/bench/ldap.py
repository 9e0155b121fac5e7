"""The sync of an OpenLDAP directory into three stores with mutual TLS, at two sizes.

Each user has an alias and belongs to a group of 100. Time and memory should grow no faster than the number of users.
Memory is the growth of routing's peak resident size. Commits are the log entries of all shards; those of a requested
sync include its audit records. The last row counts them across scheduled syncs, and fails unless there are none.
"""

import argparse
import signal
import time
from pathlib import Path

from deployment import CpuMeter, Deployment
from lab import Lab, listens, run, until

GROUP = 100
PORT = 3890
ADD = ("directory", "add", "peer.test", f"--url=ldap://127.0.0.1:{PORT}", "--plaintext", "--replace")


def start_slapd(lab: Lab, users: int) -> None:
    lines = [f"include /etc/ldap/schema/{name}.schema" for name in ("core", "cosine", "inetorgperson")]
    lines += ["modulepath /usr/lib/ldap", "moduleload back_mdb", "sizelimit unlimited", "database mdb", "suffix o=test"]
    lines += [f"directory {lab.directory}", f"maxsize {8 << 30}", "index objectClass eq"]
    config = lab.write("slapd.conf", "\n".join(lines) + "\n")
    entries = ["dn: o=test\nobjectClass: organization\n"]
    for n in range(users):
        addresses = f"mail: u{n}@peer.test\nmail: a{n}@peer.test\n"
        entries.append(f"dn: cn=u{n},o=test\nobjectClass: inetOrgPerson\nsn: User\n{addresses}")
    for n in range(0, users, GROUP):
        members = "".join(f"member: cn=u{member},o=test\n" for member in range(n, min(n + GROUP, users)))
        classes = "objectClass: groupOfNames\nobjectClass: extensibleObject\n"
        entries.append(f"dn: cn=g{n},o=test\n{classes}mail: g{n}@peer.test\n{members}")
    run("/usr/sbin/slapadd", "-q", "-f", config, text="\n".join(entries))
    flags = ("-d", "none", "-f", config, "-h", f"ldap://127.0.0.1:{PORT}")
    lab.start("slapd", "prlimit", "--nofile=1024", "/usr/sbin/slapd", *flags)
    until("slapd listens", lambda: listens(PORT))


def commits(cluster: Deployment) -> int:
    # Leaders report their indexes with a delay.
    time.sleep(3)
    return sum(shard["last_index"] for shard in cluster.ask("cluster", "status")["shards"])


def peak_mib(cluster: Deployment) -> float:
    (routing,) = cluster.processes("routing")
    return int(Path(f"/proc/{routing.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


def await_scheduled_sync(cluster: Deployment) -> None:
    def last_success() -> str:
        time.sleep(0.5)
        return str(cluster.ask("directory", "show", "peer.test")["last_success"])

    before = last_success()
    until("a scheduled sync succeeds", lambda: last_success() != before, 600)


def measure(lab: Lab, users: int) -> dict[str, float]:
    start_slapd(lab, users)
    cluster = Deployment(lab, [])
    cluster.settle()
    cluster.ask("domain", "add", "peer.test")
    cluster.ask(*ADD, "--interval=0s")
    figures, at_rest = {}, peak_mib(cluster)
    created = {"create": users, "create-group": len(range(0, users, GROUP)), "add-member": users}
    for row, counts in (("first", created), ("unchanged", {})):
        before, meter = commits(cluster), CpuMeter(cluster.processes())
        report = cluster.ask("directory", "sync", "peer.test")
        figures[row], cpu = time.monotonic() - meter.start, sum(meter.seconds().values())
        if (report["users"], report["counts"], report["problems"]) != (users, counts, []):
            raise SystemExit(f"{row}: {report['users']} users, {report['counts']}, {report['problems']}")
        figures["memory"] = peak_mib(cluster) - at_rest
        costs = f"CPU {cpu:.1f} s, {figures['memory']:.0f} MiB, {commits(cluster) - before:,} commits"
        print(f"{row:10} {users:,} users: {figures[row]:.1f} s, {costs}", flush=True)
    cluster.ask(*ADD, "--interval=1s")
    before = commits(cluster)
    for _ in range(2):
        await_scheduled_sync(cluster)
    added = commits(cluster) - before
    print(f"scheduled  {users:,} users: {added} commits", flush=True)
    if added:
        raise SystemExit("the cluster committed during syncs without changes")
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with postino")
    parser.add_argument("--users", type=int, nargs=2, default=[10_000, 100_000], metavar=("FEW", "MANY"))
    options = parser.parse_args()
    few, many = options.users
    if not 0 < few < many:
        parser.error("--users takes two rising positive numbers")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    results = []
    with Lab(options.programs) as network:
        network.make_network()
        for users in (few, many):
            with Lab(options.programs) as lab:
                results.append(measure(lab, users))
    small, large = results
    ratios = ", ".join(f"{name} {large[name] / value:.1f} x" for name, value in small.items() if value)
    print(f"ratio      users {many / few:.1f} x: {ratios}")


if __name__ == "__main__":
    main()
