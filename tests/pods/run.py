"""Installs the chart, and does to it what operators and accidents do, under load."""
import argparse
import contextlib
import fcntl
import functools
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import chart
import engine
import examples
import founding
import genuine
import idle
import images
import imitation
import letters
import namespaces
import readme
import rollback
import scaling
import sequence
import sink
import snapshots
import transitions
import tutorial
from cluster import Cluster
from release import erase_releases
from shell import run, say, uninterrupted, until
from story import Story

USER, OTHER, PASSWORD = "you@example.org", "other@example.org", "correct horse"
# An alias, and where it leads.
FAR, ELSEWHERE = "far@example.org", "them@elsewhere.example"
# To whom letters go in turn. What is for one mailbox is filed when it is accepted. What is for two, which are on
# different shards, and what is for another server, waits in the queue.
TURNS = [[USER], [USER], [USER], [USER], [USER, OTHER], [FAR]]
IMAGE, NEXT = "localhost/postino:pods", "localhost/postino:next"
VALUES = {
    "hostname": "mail.example.org",
    "tls": {"selfSigned": True},
    "grpc": {"tls": {"existingSecrets": "mail-grpc"}},
    "cluster": {"shards": 8},
    "image": {"repository": "localhost/postino", "tag": "pods"},
    "backup": {"enabled": True},
    # The store grows to five pods, on three nodes.
    "store": {"antiAffinity": "Preferred"},
    "drainSeconds": 10,
    "preStopSeconds": 5,
    "config": {
        # A load of one machine is not many networks.
        "net": {"per_address": 1000},
        # No name server answers for the senders' domains.
        "ingress": {"rates": {"exempt": ["0.0.0.0/0"]}, "authentication": {"exempt": ["0.0.0.0/0"]}},
        # Nobody here waits for minutes until a letter is tried again.
        "queue": {"min_backoff": "1s", "max_backoff": "10s"},
    },
}
# What runs containers, and what does with them as Kubernetes does.
RUNTIMES = {
    "kubernetes": (Cluster, genuine.Kubernetes),
    "podman": (engine.Podman, imitation.Imitation),
    "namespaces": (namespaces.Namespaces, imitation.Imitation),
}
# How a runtime fails that cannot run here.
FAILURES = (AssertionError, RuntimeError, OSError, subprocess.SubprocessError)
PREFIX = "postino-pods."
SENDERS = 16
# The CPU limit of an ingress pod in the scaling steps: so low that each is busy, and four leave the machine room.
MILLICORES = 25
LITTLE = f"{MILLICORES}m"
# Senders per pod while messages are counted. Each size gets the same load per pod, as in `bench.sh scale`.
# Connections go to pods at random, so with fewer a pod would often have none.
SCALE_SENDERS = 32
# Seconds for which messages are counted.
WHILE = 20
# Counts for each number of pods. The median is judged.
SAMPLES = 3
# Seconds for which a deleted store must keep serving: longer than the hook's own timeouts.
HELD = 45


def deploy(cluster, /, *options, **more):
    """The chart with VALUES and these. What is for other servers goes to the one on this machine."""
    relay = {"config": {"routing": {"routes": [f"*={cluster.gateway}:{sink.PORT}"]}}}
    cluster.deploy(chart.merged(chart.merged(VALUES, relay), more), *options)


def share(cpu):
    """The resources of a pod that has so much of a processor, and no more."""
    return {"requests": {"cpu": cpu}, "limits": {"cpu": cpu}}


def postino(cluster, *arguments, says=None):
    """An operator's command."""
    return cluster.exec("store-0", "postino", *arguments, says=says)


def secrets(scratch):
    """As README.md of the chart makes them."""
    folder = f"{scratch}/certificates"
    run(os.environ["POSTINO_BIN"], "certificates", folder)

    def read(name):
        with open(f"{folder}/{name}") as file:
            return file.read()

    return {f"mail-grpc-{party}": {"tls.crt": read(f"{party}.pem"), "tls.key": read(f"{party}.key"), "ca.crt": read("authority.pem")}
            for party in (*chart.ROLES, "admin")}


def install(cluster, **values):
    say("installing")
    deploy(cluster, **values)
    until("every Service leads somewhere", cluster.all_served)
    say(cluster.test().strip().replace("\n", "\n         "))
    add_accounts(cluster)


def add_accounts(cluster):
    postino(cluster, "domain", "add", "example.org")
    for user in (USER, OTHER):
        postino(cluster, "account", "add", user, "--password-stdin", says=f"{PASSWORD}\n")
    accounts = json.loads(postino(cluster, "account", "list", "--json"))
    assert len({account["shard"] for account in accounts}) == 2, f"not on different shards: {accounts}"
    postino(cluster, "alias", "add", FAR, ELSEWHERE)


def pods_of(cluster, component):
    return [pod for pod in cluster.pods.values() if pod.component == component]


def kill_each(cluster, load):
    for name, pod in sorted(cluster.pods.items()):
        before = time.monotonic()
        cluster.kill(pod)
        cluster.ready(pod)
        until("letters are accepted again", lambda: load.since(before + 1) > 20)
        say(f"killed {name}: {load.since(before)} letters accepted in {time.monotonic() - before:.1f} s")


def cpu_seconds(cluster, pod):
    """The time, and the CPU time that the pod has used until then."""
    used = re.search(r"(?m)^process_cpu_seconds_total (\S+)", cluster.metrics_of(pod))
    assert used, f"{pod.name} gave no metrics"
    return time.monotonic(), float(used[1])


def sample(cluster, load, pods):
    """Counts messages for WHILE seconds."""
    used = [cpu_seconds(cluster, pod) for pod in pods]
    before, machine = time.monotonic(), scaling.Machine()
    time.sleep(WHILE)
    per_second, idle_share = load.since(before) / (time.monotonic() - before), machine.idle()
    after = [cpu_seconds(cluster, pod) for pod in pods]
    cores = max((cpu - first_cpu) / (at - first_at) for (first_at, first_cpu), (at, cpu) in zip(used, after))
    return scaling.Point(len(pods), per_second, idle_share, cores * 1000 / MILLICORES)


def rate(cluster, load, replicas):
    """Measures with so many ingress pods, balanced by pod as the chart's README shows."""
    deploy(cluster, ingress={"replicas": replicas, "resources": share(LITTLE)}, services={"smtp": {"annotations": scaling.BY_POD}})
    pods = pods_of(cluster, "ingress")
    assert len(pods) == replicas, f"{len(pods)} ingress pods run, not {replicas}"
    until("each of them gets the same share of new connections", lambda: cluster.serves_evenly(pods))
    senders = SCALE_SENDERS * replicas
    with load.changed([[USER], [OTHER]], senders - SENDERS):
        changed = time.monotonic()
        until("all senders have come anew", lambda: load.since(changed) > 2 * senders * letters.LETTERS)
        samples = [sample(cluster, load, pods) for _ in range(SAMPLES)]
    point, rates = scaling.median(samples), ", ".join(f"{one.per_second:.0f}" for one in samples)
    say(f"{replicas} ingress pods of {LITTLE}: {point.per_second:.0f} messages a second, the median of {rates}; "
        f"the busiest at {point.use:.0%} of its limit; machine {point.idle:.0%} idle")
    return point


def scale(cluster, load):
    """More pods accept more messages. Each message is for one mailbox, which costs the other tiers least."""
    try:
        verdict, reason = scaling.judge([rate(cluster, load, replicas) for replicas in (1, 2, 4)])
    finally:
        # The later parts need ingress without its CPU limit.
        deploy(cluster)
    assert verdict is not scaling.Verdict.FAIL, f"ingress does not scale: {reason}"
    say(f"ingress scales: {reason}" if verdict is scaling.Verdict.PASS else f"!!!! SCALING IS INCONCLUSIVE: {reason}")
    return verdict


def autoscale(cluster, load):
    """Kubernetes itself adds pods when those that run have more to do than they are for, by both measures."""
    deploy(cluster, ingress={"replicas": 1, "resources": share(LITTLE)})
    before = time.monotonic()
    deploy(cluster, customMetrics={"enabled": True}, ingress={"resources": share(LITTLE), "autoscaling": {
        "enabled": True, "minReplicas": 1, "maxReplicas": 4, "perPod": SENDERS // 4}})
    until("Kubernetes has added pods", lambda: len(pods_of(cluster, "ingress")) == 4)
    cluster.ready()
    say(f"Kubernetes made four ingress pods of one in {time.monotonic() - before:.0f} s: {cluster.measured('-ingress')}")
    deploy(cluster)


def summary(load, before, limit):
    """What became of letters since `before`; they must never have stood still for `limit` seconds."""
    silence = load.longest_silence(before)
    assert silence < limit, f"no letter was accepted for {silence:.1f} s, which may be {limit} s at most"
    return f"{load.since(before)} letters accepted; longest time without a 250: {silence:.1f} s"


def back_up(cluster, load):
    """The chart's own job takes a backup, and another release begins with it, beside this one."""
    before = time.monotonic()
    said = cluster.back_up()
    backup = re.search(r"/backups/(\S+) holds a verified backup", said)
    assert backup, f"the job has not read the backup back: {said}"
    say(f"backed up, and read back, in {time.monotonic() - before:.0f} s: {summary(load, before, 5)}")
    began = time.monotonic()
    restored = cluster.beside("restored")
    claim = {"enabled": False, "persistence": {"existingClaim": f"{chart.RELEASE}-postino-backup"}}
    deploy(restored, cluster={"restore": backup[1]}, backup=claim, **{role: {"replicas": 1} for role in chart.ROLES})
    until("every Service leads somewhere", restored.all_served)
    counts = [letters.filed(restored.service("-imap"), user, PASSWORD, load.sent_to(user, before)) for user in (USER, OTHER)]
    restored.remove()
    say(f"restored in {time.monotonic() - began:.0f} s: all letters from before the backup are there, {sum(counts)} in all")


def new_stores(cluster):
    """What the cluster says of its nodes beyond the third pod."""
    status = json.loads(postino(cluster, "cluster", "status", "--json"))
    return [node for node in status.get("nodes", []) if re.search(r"-store-[34]\.", node["endpoint"])]


def resize(cluster, load):
    """The store gets two more nodes, and loses them again, as README.md of the chart says. The upgrade that it wants at
    the end is the next part."""
    before = time.monotonic()
    deploy(cluster, store={"replicas": 5})
    until("both new stores have replicas", lambda: [node["replicas"] > 0 for node in new_stores(cluster)] == [True, True],
          seen=lambda: new_stores(cluster))
    say(f"five stores of three in {time.monotonic() - before:.0f} s: {summary(load, before, 5)}")
    before = time.monotonic()
    try:
        deploy(cluster)
    except RuntimeError as refusal:
        assert "store.replicas: 5 -> 3 is refused" in str(refusal), f"refused for another reason: {refusal}"
    else:
        raise AssertionError("an upgrade took stores away that belong to the cluster")
    leaving = [str(node["node"]) for node in new_stores(cluster)]
    # Both first, so that nothing moves from one to the other.
    for node in leaving:
        postino(cluster, "cluster", "drain", node)
    for node in leaving:
        postino(cluster, "cluster", "drain", node, "--wait")
        postino(cluster, "cluster", "remove", node)
    cluster.scale_store(3)
    say(f"three stores of five in {time.monotonic() - before:.0f} s: {summary(load, before, 5)}")


def roll_degraded(cluster, load):
    """`kubectl rollout restart` while store-0 is down. Kubernetes deletes store-2, which must serve until store-0 is back."""
    before, old = time.monotonic(), {number: one["metadata"]["uid"] for number, one in cluster.stores().items()}
    with cluster.store_down(0):
        cluster.restart_stores()
        until("Kubernetes deletes store-2", lambda: "deletionTimestamp" in cluster.stores()[2]["metadata"])
        name, deleted = cluster.stores()[2]["metadata"]["name"], time.monotonic()
        until("its hook waits", lambda: "preStop: waiting" in cluster.kubectl("logs", name))
        until(f"messages are accepted {HELD} s later", lambda: load.since(deleted + HELD) > 20)
        assert cluster.stores()[2]["metadata"]["uid"] == old[2], "store-2 stopped while store-0 was down"
    cluster.settled()
    assert not set(old.values()) & {one["metadata"]["uid"] for one in cluster.stores().values()}, "a store was not restarted"
    say(f"stores restarted with one down in {time.monotonic() - before:.0f} s: {summary(load, before, 5)}")


def upgrade(cluster, load):
    """Every pod is replaced by one of another image, at another address, while letters come and a user waits for
    them. Clients have to connect again, and that is all. From then on, no two stores share a node: five had to, on
    three nodes."""
    before, old = time.monotonic(), {pod.address for pod in cluster.pods.values()}
    user = idle.Idle(cluster.service("-imap"), USER, PASSWORD)
    until("the user hears of letters", lambda: user.heard)
    deploy(cluster, image={"tag": NEXT.partition(":")[2]}, store={"antiAffinity": "Required"})
    done = time.monotonic()
    until("the user still hears of letters", lambda: user.heard > done)
    user.stop()
    access = pods_of(cluster, "access")
    say(f"every pod replaced in {done - before:.0f} s: {summary(load, before, 5)}; {load.reconnects(before)} times a sender had to "
        f"connect again, {user.sessions - 1} times the user")
    assert not old & {pod.address for pod in cluster.pods.values()}, "a pod has the address of an old one"
    assert not user.failures, f"the user could not connect again: {user.failures[:5]}"
    assert 1 <= user.sessions - 1 <= len(access), "a session ended that no replaced pod had"


def maintain(cluster, load):
    """Nodes are emptied and given back, one after another, as for a new kernel."""
    for node in cluster.nodes:
        # A PodDisruptionBudget counts a pod once it is ready, which the load balancer learns later.
        until("the load balancer uses every ingress pod", lambda: cluster.serves(pods_of(cluster, "ingress")))
        before = time.monotonic()
        cluster.drain(node)
        gone = time.monotonic()
        cluster.give_back(node)
        say(f"{node} emptied in {gone - before:.0f} s, and back after {time.monotonic() - before:.0f} s: {summary(load, before, 5)}; "
            f"{load.reconnects(before)} times a sender had to connect again")


def lose(cluster, load):
    """A node loses its power, the one with the cluster's name servers, and is back later."""
    node = cluster.nodes[0]
    before = cluster.lose(node)
    missed = time.monotonic()
    until("letters are accepted", lambda: load.since(missed) > 100)
    say(f"{node} lost its power, which Kubernetes noticed after {missed - before:.0f} s: {summary(load, before, 15)}")
    cluster.find(node)
    say(f"{node} is back after {time.monotonic() - before:.0f} s")


def from_release(cluster: genuine.Kubernetes) -> None:
    """A cluster of its own, from the chart and the image of the latest release."""
    older = cluster.beside("older")
    with contextlib.ExitStack() as stack:
        older.chart = stack.enter_context(rollback.released_chart())
        stack.callback(older.remove)
        install(older, image={"tag": images.RELEASED.partition(":")[2]}, backup={"enabled": False})
        far = stack.enter_context(sink.Sink(older.gateway))
        stack.callback(far.shutdown)
        load = letters.Letters(older.service("-smtp"), TURNS, SENDERS)
        stack.callback(load.stop)
        rollback.hold_and_return(older, load, IMAGE.partition(":")[2])
        load.stop()
        judge(older, load, far)


def sequences(cluster: genuine.Kubernetes) -> None:
    """Each sequence of random steps gets a new release, and a light load."""
    own = cluster.beside("steps")
    own.chart = os.environ.get("POSTINO_CHART") or chart.CHART
    late: list[str] = []
    for seed in sequence.seeds():
        began = time.monotonic()
        say(f"seed {seed}: installing {own.chart} with Helm {own.helm('version', '--short').strip()}")
        deploy(own, **sequence.VALUES)
        until("every Service leads somewhere", own.all_served)
        add_accounts(own)
        with contextlib.ExitStack() as stack:
            far = stack.enter_context(sink.Sink(own.gateway))
            stack.callback(far.shutdown)
            load = letters.Letters(own.service("-smtp"), TURNS, 4, pause=0.4)
            stack.callback(load.stop)
            steps = sequence.Sequence(own, load, seed)
            steps.run()
            load.stop()
            judge(own, load, far)
        steps.compare_with_clean_install()
        say(f"seed {seed}: ended in {time.monotonic() - began:.0f} s, with the objects of a clean install")
        late += steps.late_filters
    sequence.expect_none(f"a log filter took over {sequence.FILTER_DELAY} s", late)


# The parts that install a release of their own.
ALONE = (readme.readme, tutorial.tutorial, tutorial.tutorial_k3s, from_release, sequences)
ALONE += (founding.failed_installs, founding.lost_volumes, snapshots.restored_volumes)
ALONE += (examples.relay, examples.eks, examples.argocd)
ALONE += (transitions.transitions,)


STORY = (kill_each, roll_degraded, back_up, scale, autoscale, resize, upgrade, rollback.mistype, rollback.roll_back, maintain, lose)
NEED_KUBERNETES = (roll_degraded, back_up, autoscale, resize, rollback.mistype, rollback.roll_back, maintain, lose)


def judge(cluster, load, far):
    """All that were accepted are where they belong: in each mailbox once, and at the other server once at least."""
    counts = [letters.filed(cluster.service("-imap"), user, PASSWORD, load.sent_to(user)) for user in (USER, OTHER)]
    accepted = load.sent_to(FAR)
    again = letters.sent(far, accepted)
    say(f"{len(load.accepted)} letters accepted; {counts[0]} and {counts[1]} filed in two mailboxes, none missing, none twice; "
        f"{len(accepted)} for another server, none missing, {again} of them more than once")


def report(cluster, part, error):
    say(f"!!!! FAILED: {part}\n{error}")
    try:
        for words in cluster.last_words():
            say(words)
    except FAILURES as silent:
        say(f"the cluster's logs cannot be read: {silent}")


def under_load(cluster, parts, story):
    install(cluster)
    far = sink.Sink(cluster.gateway)
    load = letters.Letters(cluster.service("-smtp"), TURNS, SENDERS)
    for part in parts:
        if cluster.nodes or part not in NEED_KUBERNETES:
            story.run(part, cluster, load)
        else:
            say(f"!!!! LEFT OUT, SINCE IT TAKES KUBERNETES: {part.__name__}")
    load.stop()
    story.run(judge, cluster, load, far)


def only_one():
    """Takes away what runs left behind that were killed. The file must stay open while this one runs."""
    lock = open(f"{tempfile.gettempdir()}/{PREFIX}lock", "w")
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit("the chart is being run already")
    for scratch in glob.glob(f"{tempfile.gettempdir()}/{PREFIX}*/"):
        say(f"clearing {scratch}, which a run left that was killed")
        for name, (runtime, _) in RUNTIMES.items():
            if os.path.isdir(f"{scratch}{name}") and not engine.missing(runtime):
                runtime(f"{scratch}{name}").close()
        shutil.rmtree(scratch)
    return lock


def opened(runtime, scratch):
    """One that has shown that it runs a program of the image; else why it cannot."""
    if missing := engine.missing(runtime):
        return None, f"missing: {' '.join(missing)}; Debian has them in {runtime.PACKAGES}"
    os.mkdir(scratch)
    this = runtime(scratch)
    try:
        this.open(IMAGE, NEXT)
        return this, None
    except BaseException as error:
        try:
            with uninterrupted():
                this.close()
        except FAILURES as left:
            say(f"not all was cleared: {left}")
        if not isinstance(error, FAILURES):
            raise
        return None, error


def choose(scratch, wanted):
    for name in [wanted] if wanted else RUNTIMES:
        say(f"building the image for {name}")
        runtime, cluster = RUNTIMES[name]
        this, why = opened(runtime, f"{scratch}/{name}")
        if this:
            say(f"the pods run in {name}")
            return this, cluster
        say(f"!!!! {name.upper()} CANNOT RUN THE CHART HERE: {why}")
    sys.exit("THE CHART WAS NOT RUN")


def arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runtime", nargs="?", choices=RUNTIMES, help="what runs the pods [default: the first of them that can]")
    parser.add_argument("--only", action="append", choices=[part.__name__ for part in (*ALONE, *STORY)],
                        help="a part of the story; can be repeated")
    return parser.parse_args()


def main():
    wanted = arguments()
    if not os.access(os.environ["POSTINO_BIN"], os.X_OK):
        sys.exit(f"THE CHART WAS NOT RUN: there is no {os.environ['POSTINO_BIN']}")
    # So that all is taken away then, too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    lock = only_one()
    with lock, tempfile.TemporaryDirectory(prefix=PREFIX) as scratch:
        runtime, kind = choose(scratch, wanted.runtime)
        try:
            cluster = kind(runtime, secrets(scratch))
            story = Story(functools.partial(report, cluster))
            try:
                for part in [part for part in ALONE if not wanted.only or part.__name__ in wanted.only]:
                    if cluster.nodes:
                        story.run(part, cluster)
                        erase_releases(cluster)
                    else:
                        say(f"!!!! LEFT OUT, SINCE IT TAKES KUBERNETES: {part.__name__}")
                if parts := [part for part in STORY if not wanted.only or part.__name__ in wanted.only]:
                    under_load(cluster, parts, story)
            except BaseException:
                for words in cluster.last_words():
                    say(words)
                raise
            finally:
                cluster.close()
        finally:
            with uninterrupted():
                runtime.close()
    for verdict in (scaling.Verdict.INCONCLUSIVE, scaling.Verdict.FAIL):
        if names := story.named(verdict):
            say(f"!!!! {verdict.name}: {', '.join(names)}")
    sys.exit(story.exit_code())


if __name__ == "__main__":
    main()
