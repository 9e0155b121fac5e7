"""The preStop hook of the store. test_running.py runs it against real nodes, and tests/pods in a real rollout."""

import os
import subprocess
import tempfile
import unittest

import chart
import test_scripts

FOUND, NXDOMAIN, OUTAGE = "Address: 10.0.0.1", "** server can't find ready: NXDOMAIN", ";; no servers could be reached"
WAITS = "preStop: waiting up to 0 s: {} shards would lose quorum without this node\n"
LIMIT = "preStop: stopping: store.quorumWaitSeconds has passed\n"


def status(health, *shards):
    """What node 1 answers. A shard is a list of replicas: each a node, or a node and its other fields."""

    def replica(node, fields=None):
        return {"halted": "", "lag": 0, "node": node, "voter": True} | (fields or {})

    return test_scripts.printed(
        {
            "identity": {"cluster": "c1", "node": 1},
            "nodes": [{"health": one, "node": node} for node, one in enumerate(health.split(), 1)],
            "shards": [
                {
                    "replicas": [replica(*one) if isinstance(one, tuple) else replica(one) for one in replicas],
                    "shard": number,
                }
                for number, replicas in enumerate(shards)
            ],
        }
    )


def hook(tools, lookup=FOUND, limit=0, timeout=30, **environment):
    """What one round of the hook logs. `tools` is a directory with a postino."""
    test_scripts.put_tools(tools)
    if os.path.lexists(f"{tools}/nslookup"):
        os.remove(f"{tools}/nslookup")
    program(f"{tools}/nslookup", f'echo "{lookup}"')
    done = subprocess.run(
        [f"{tools}/bash", f"{chart.CHART}/files/quorum.sh", "0", str(limit), "ready", "/dev/stdout", str(timeout)],
        capture_output=True,
        text=True,
        timeout=60,
        env={"PATH": tools, **environment},
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def program(path, script):
    with open(path, "w") as file:
        file.write(f"#!/bin/sh\n{script}\n")
    os.chmod(path, 0o755)


def played(answer, **options):
    with tempfile.TemporaryDirectory() as tools:
        program(f"{tools}/postino", 'printf %s "$ANSWER"')
        return hook(tools, ANSWER=answer, **options)


class Hook(unittest.TestCase):
    def test_it_waits_only_for_shards_that_need_this_node(self):
        three = [1, 2, 3]
        for name, answer, shards in (
            ("healthy", status("up up up", three), 0),
            ("one is down", status("up up down", three, three), 2),
            ("one is stopping", status("up stopping up", three), 1),
            ("a full disk still votes", status("full full full", three), 0),
            ("one lags", status("up up up", three, [1, 2, (3, {"lag": 1001})]), 1),
            ("one has halted", status("up up up", [1, 2, (3, {"halted": 'no row: "x"'})]), 1),
            ("this one has halted", status("up up up", [(1, {"halted": "no row"}), 2, 3]), 0),
            ("a learner is no voter", status("up up down up", [*three, (4, {"voter": False})]), 1),
            ("no shard in common", status("up up up up down", three, [3, 4, 5]), 0),
            ("five voters", status("up up up up down", [1, 2, 3, 4, 5]), 0),
            ("no quorum left", status("up down down", three), 0),
            ("too few to spare one", status("up up", [1], [1, 2]), 0),
        ):
            with self.subTest(name):
                self.assertEqual(played(answer), WAITS.format(shards) + LIMIT if shards else "")

    def test_it_gives_up_when_no_pod_stays_but_not_in_a_dns_outage(self):
        answer = status("up up down", [1, 2, 3])
        for lookup, last in ((NXDOMAIN, "preStop: stopping: no other store pod keeps running\n"), (OUTAGE, LIMIT)):
            self.assertEqual(played(answer, lookup=lookup, timeout=0), WAITS.format(1) + last)

    def test_it_gives_up_without_an_overview(self):
        for answer in ("", test_scripts.NOWHERE, test_scripts.member("c1", 1)):
            self.assertEqual(played(answer, limit=60, timeout=0), "preStop: stopping: the cluster does not answer\n")

    def test_a_chosen_wait_sets_the_grace_period(self):
        pod = dict(chart.tiers(chart.rendered({"store": {"quorumWaitSeconds": 86400}})))["store"]
        self.assertEqual(pod["terminationGracePeriodSeconds"], 86460)

    def test_only_a_deletion_gets_the_long_grace_period(self):
        objects = chart.rendered({})
        pod = dict(chart.tiers(objects))["store"]
        (container,) = pod["containers"]
        settle, limit, ready, _ = container["lifecycle"]["preStop"]["exec"]["command"][4:]
        self.assertEqual((settle, limit, pod["terminationGracePeriodSeconds"]), ("5", "7205", 7260))
        self.assertEqual(
            [container[probe]["terminationGracePeriodSeconds"] for probe in ("startupProbe", "livenessProbe")], [60, 60]
        )
        service = chart.named(objects, "Service", ready.partition(".")[0])["spec"]
        self.assertEqual((service["clusterIP"], service.get("publishNotReadyAddresses")), ("None", None))
