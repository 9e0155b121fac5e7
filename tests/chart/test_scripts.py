"""What the scripts that pods run decide, told by a postino that plays the answers."""
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import threading
import unittest

import chart
import ports

# Answers `cluster status --json` of each endpoint from a file of its name, which may be there from the second call on
# (NAME.later); `upgrade check` from another one; and notes any other call.
# The subcommand named in $FAILING fails. After `restore`, store a answers from a.restored, if that exists.
PLAYED = """#!/usr/bin/env bash
case "$1 $2" in
    "cluster status") cat "$PLAY/$5" && exit; mv "$PLAY/$5.later" "$PLAY/$5"; exit 1 ;;
    "--version ") echo "postino $VERSION"; exit ;;
    "upgrade check") cat "$PLAY/upgrade"; ! grep -q '"what":' "$PLAY/upgrade"; exit ;;
esac
echo "$*" >>"$PLAY/calls"
[ "$1" != restore ] || [ ! -e "$PLAY/a.restored" ] || mv "$PLAY/a.restored" "$PLAY/a"
[ "$2" != "$FAILING" ]
"""


def member(cluster, node, leaders=("a", "a"), halted=""):
    """What a node of a cluster answers. Its groups are led by the nodes at these endpoints."""
    groups = [{"applied_index": 5, "halted": halted, "last_index": 5, "leader": leader, "learners": [],
               "shard": shard, "term": 1, "voters": [1, 2]} for shard, leader in enumerate(leaders)]
    return printed({"groups": groups, "identity": {"cluster": cluster, "mail_shards": 1, "node": node}})


def printed(answer):
    """As the command prints it."""
    return json.dumps(answer, indent=2) + "\n"


# Of a store that belongs to no cluster.
NOWHERE = printed({"groups": [], "identity": None})


def tools():
    """The programs that the image has, beside Postino's."""
    with open(f"{chart.TOP}/deploy/image.sh") as file:
        return ["bash", *re.search(r"applets=\(([^)]+)\)", file.read())[1].split()]


def put_tools(directory):
    """Those, and no others."""
    for name in tools():
        if path := shutil.which(name):
            os.symlink(path, f"{directory}/{name}")


def script(name, path, **environment):
    """Runs one with the programs in a directory."""
    return subprocess.run([f"{path}/bash", f"{chart.CHART}/files/{name}.sh"], capture_output=True, text=True,
                          timeout=120, env={"PATH": path, **environment})


class Played(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.scratch = scratch.name
        put_tools(self.scratch)
        with open(f"{self.scratch}/postino", "w") as file:
            file.write(PLAYED)
        os.chmod(f"{self.scratch}/postino", 0o755)

    def run_script(self, name, answers, **environment):
        for store, answer in answers.items():
            with open(f"{self.scratch}/{store}", "w") as file:
                file.write(answer)
        done = script(name, self.scratch, PLAY=self.scratch, STORES=" ".join(answers), **environment)
        try:
            with open(f"{self.scratch}/calls") as file:
                return done, file.read().strip()
        except FileNotFoundError:
            return done, ""


class Cluster(Played):
    def cluster_init(self, answers, found="yes"):
        return self.run_script("cluster-init", answers, SHARDS="64", FOUND=found)

    def test_stores_without_a_cluster_become_one(self):
        _, calls = self.cluster_init({"a": NOWHERE, "b": NOWHERE, "c": NOWHERE})
        self.assertEqual(calls, "cluster init --shards 64 --endpoint a b c")

    def test_no_cluster_is_made_where_there_was_one(self):
        done, calls = self.cluster_init({"a": NOWHERE, "b": NOWHERE}, found="no")
        self.assertEqual((done.returncode, calls), (1, ""))
        self.assertIn("have the volumes been lost?", done.stderr)

    def test_beside_a_record_only_another_restore_founds_a_cluster(self) -> None:
        # A number is the record of the chart of 0.6.0.
        for record in ({"MARK": "founded"}, {"MARK": "1"}, {"KEPT_MARK": "founded"}):
            done, calls = self.run_script("cluster-init", {"a": NOWHERE}, FOUND="yes", SHARDS="64", **record)
            self.assertEqual((done.returncode, calls), (1, ""))
            self.assertIn("have the volumes been lost?", done.stderr)
        for mark, wanted in (("founded monday", ""), ("founded sunday", "restore /backups/monday --endpoint a")):
            done, calls = self.run_script("cluster-init", {"a": NOWHERE}, FOUND="yes", RESTORE="monday", MARK=mark)
            self.assertEqual((done.returncode == 0, calls), (bool(wanted), wanted), done.stderr)

    def test_the_end_of_the_archive_can_be_restored_again_but_no_fixed_time(self) -> None:
        for time, wanted in (("2026-01-02T10:00:00Z", ""), ("latest", "restore /archive --at latest --endpoint a")):
            told = {"FOUND": "yes", "ARCHIVE": "/archive", "RESTORE_AT": time, "KEPT_MARK": f"founded {time}"}
            done, calls = self.run_script("cluster-init", {"a": NOWHERE}, **told)
            self.assertEqual((done.returncode == 0, calls), (bool(wanted), wanted), done.stderr)

    def test_beside_a_record_new_stores_still_join(self) -> None:
        _, calls = self.run_script("cluster-init", {"a": member("c1", 1), "b": NOWHERE}, FOUND="yes", MARK="founded")
        self.assertEqual(calls, "cluster join --endpoint b a")

    def test_a_restore_that_comes_too_late_is_logged(self) -> None:
        for told in ({"FOUND": "yes", "RESTORE": "monday"}, {"FOUND": "no", "NOT_RESTORED": "monday"}):
            done, calls = self.run_script("cluster-init", {"a": member("c1", 1)}, **told)
            self.assertEqual((done.returncode, calls), (0, ""))
            self.assertIn("monday is not restored", done.stderr)

    def test_new_stores_join(self):
        answers = {"a": member("c1", 1), "b": member("c1", 2), "c": NOWHERE, "d": NOWHERE}
        _, calls = self.cluster_init(answers, found="no")
        self.assertEqual(calls, "cluster join --endpoint c b\ncluster join --endpoint d b")

    def test_a_first_store_that_lost_its_disk_founds_nothing(self):
        answers = {"a": NOWHERE, "b": member("c1", 2), "c": member("c1", 3)}
        _, calls = self.cluster_init(answers)
        self.assertEqual(calls, "cluster join --endpoint a c")

    def test_two_clusters_are_not_made_one(self):
        done, calls = self.cluster_init({"a": member("c1", 1), "b": member("c2", 1)})
        self.assertEqual((done.returncode, calls), (1, ""))
        self.assertIn("different clusters: c1 and c2 (b)", done.stderr)

    def test_a_new_cluster_can_begin_with_a_backup(self):
        restore = {"RESTORE": "20260102T020000Z-3", "BACKUPS": "/old"}
        _, calls = self.run_script("cluster-init", {"a": NOWHERE, "b": NOWHERE}, SHARDS="64", FOUND="yes", **restore)
        self.assertEqual(calls, "restore /old/20260102T020000Z-3 --endpoint a b")

    def test_a_restore_gets_the_keys_and_all_stores(self):
        restore = {"RESTORE": "20260102T021700Z", "BACKUPS": "s3://b", "KEY_FILES": "/new /old"}
        _, calls = self.run_script("cluster-init", {"a": NOWHERE, "b": NOWHERE}, SHARDS="64", FOUND="yes", **restore)
        self.assertEqual(calls, "restore s3://b/20260102T021700Z --key-file /new --previous-key-file /old --endpoint a b")

    def check(self, answers):
        done, _ = self.run_script("check", answers, PATIENCE="0")
        return done.returncode, done.stdout

    def test_a_healthy_cluster_passes(self):
        self.assertEqual(self.check({"a": member("c1", 1), "b": member("c1", 2)}), (0, "ok: a\nok: b\n"))

    def test_who_demands_a_proxy_header_gets_one(self):
        with socket.create_server(("127.0.0.1", 0)) as server:
            def greet():
                for _ in range(2):
                    client, _ = server.accept()
                    with client:
                        client.settimeout(1)
                        try:
                            if client.recv(64) == b"PROXY UNKNOWN\r\n":
                                client.sendall(b"220 mail.example.org\r\n")
                        except TimeoutError:
                            pass

            thread = threading.Thread(target=greet, daemon=True)
            thread.start()
            port = server.getsockname()[1]
            done, _ = self.run_script("check", {"a": member("c1", 1)}, GREETS=f"smtp=127.0.0.1:{port}=220_mail.example.org")
            thread.join(10)
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_the_check_retries_a_refused_connection(self):
        port, = ports.reserve(1)
        greets = f"smtp=127.0.0.1:{port}=220"
        done, _ = self.run_script("check", {"a": member("c1", 1)}, GREETS=greets, PATIENCE="0")
        self.assertEqual(done.returncode, 1, done.stdout)

        # The server starts once the script pauses.
        paused = f"{self.scratch}/paused"
        os.mkfifo(paused)
        os.remove(f"{self.scratch}/sleep")
        with open(f"{self.scratch}/sleep", "w") as file:
            file.write(f"#!/usr/bin/env bash\nread -r <{paused}\n")
        os.chmod(f"{self.scratch}/sleep", 0o755)

        def greet():
            with open(paused, "w") as pause, socket.create_server(("127.0.0.1", port)) as server:
                pause.close()
                with server.accept()[0] as client:
                    client.sendall(b"220 mail.example.org\r\n")

        threading.Thread(target=greet, daemon=True).start()
        done, _ = self.run_script("check", {"a": member("c1", 1)}, GREETS=greets)
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_what_is_not_healthy_is_said(self):
        for wrong, says in {
            NOWHERE: "b belongs to no cluster",
            member("c2", 1): "b belongs to a different cluster than the previous stores",
            member("c1", 2, ("a", None)): "b has a shard without a leader",
            member("c1", 2, halted="disk full"): "b has a halted replica",
        }.items():
            with self.subTest(says=says):
                self.assertEqual(self.check({"a": member("c1", 1), "b": wrong}), (1, f"ok: a\nFAILED: {says}\n"))


class Guard(Played):
    def guard(self, answers, nodes=("a",), obstacle="", version="0.6.0", **more):
        """`nodes` are the endpoints of those that belong to the cluster."""
        order = [{"endpoint": node, "leads": 1, "node": number, "version": version, "zone": ""}
                 for number, node in enumerate(nodes, 1)]
        obstacles = [{"next": "see to it", "what": obstacle}] if obstacle else []
        with open(f"{self.scratch}/upgrade", "w") as file:
            file.write(printed({"obstacles": obstacles, "order": order, "ready": not obstacles}))
        done, _ = self.run_script("guard", answers, PATIENCE="0", BACK="no", REPAIR="7", **more)
        return done.returncode, done.stdout

    def test_a_cluster_that_can_take_it_gets_it(self):
        self.assertEqual(self.guard({"a": NOWHERE, "b": member("c1", 2)}, "ab"), (0, "ok: the cluster is ready for this revision\n"))

    def test_a_repair_is_offered_unless_the_revision_would_do_harm(self):
        for obstacle, failing in (
            ("node 3 (http://c:2090) is down", ""),
            ("shard 2 is at feature level 5, beyond this build", "check-rollback"),
        ):
            with self.subTest(obstacle):
                code, said = self.guard({"a": member("c1", 1)}, obstacle=obstacle, FAILING=failing)
                self.assertEqual(code, 1, said)
                self.assertIn(obstacle, said)
                self.assertEqual("--set store.repairRevision=7" in said, not failing)
                self.assertNotIn("--no-hooks", said)

    def test_the_binary_judges_a_rollback(self):
        for more, code, flag in (({}, 0, ""), ({"FAILING": "check-rollback"}, 1, ""), ({"WHEN_SCALED": "Delete"}, 0, " --require-quorum")):
            done, calls = self.run_script("guard", {"a": "", "b": ""}, BACK="yes", REFUSED_ROLLBACK="the remedy", **more)
            self.assertEqual("the remedy" in done.stdout, bool(code))
            self.assertEqual((done.returncode, calls.splitlines()[-1]), (code, f"upgrade check-rollback a b{flag}"))

    def test_no_node_is_taken_away_that_belongs_to_the_cluster(self):
        code, said = self.guard({"a": member("c1", 1)}, "ab", FAILING="check-rollback")
        self.assertEqual(code, 1)
        self.assertIn("REFUSED: b would be removed", said)
        self.assertNotIn("repairRevision", said)

    def test_stores_before_the_previous_release_must_be_stopped(self):
        code, said = self.guard({"a": member("c1", 1)}, version="0.5.0")
        self.assertEqual(code, 1)
        self.assertIn("stop all pods", said)
        self.assertNotIn("repairRevision", said)

    def test_a_hold_below_the_gate_is_refused_without_a_repair(self):
        code, said = self.guard({"a": member("c1", 1)}, obstacle="upgrade.hold_level on node 1 (a) is below feature level 13")
        self.assertEqual(code, 1)
        self.assertIn("upgrade.hold_level", said)
        self.assertNotIn("repairRevision", said)

    def test_only_silence_is_taken_for_danger(self):
        code, said = self.guard({"a": NOWHERE, "b": NOWHERE})
        self.assertEqual(code, 0, said)
        done = script("guard", self.scratch, PLAY=self.scratch, STORES="a b c", PATIENCE="0", REPAIR="7")
        self.assertEqual(done.returncode, 1)
        self.assertIn("c does not answer", done.stdout)

    def test_a_network_may_need_a_moment_before_it_lets_the_guard_through(self):
        self.guard({"a.later": member("c1", 1)})
        done = script("guard", self.scratch, PLAY=self.scratch, STORES="a", PATIENCE="60")
        self.assertEqual((done.returncode, done.stdout), (0, "ok: the cluster is ready for this revision\n"))


class CheckSettings(Played):
    def test_an_image_before_the_previous_release_is_refused_whatever_its_tag(self):
        for version, code in (("0.5.0", 1), ("0.6.0", 0), ("0.10.0", 0)):
            done = subprocess.run([f"{self.scratch}/bash", f"{chart.CHART}/files/check-settings.sh", "store"], capture_output=True,
                                  text=True, timeout=60, env={"PATH": self.scratch, "PLAY": self.scratch, "VERSION": version})
            self.assertEqual((done.returncode, "needs 0.6.0 or later" in done.stdout), (code, bool(code)), version)


class DamagedRestore(Played):
    def test_the_job_succeeds_only_if_the_rest_was_restored(self):
        for code in (1, 0):
            if code == 0:
                with open(f"{self.scratch}/a.restored", "w") as file:
                    file.write(member("c1", 1))
            done, calls = self.run_script("cluster-init", {"a": NOWHERE, "b": NOWHERE}, FOUND="yes", RESTORE="old",
                                          SKIP_DAMAGED="yes", FAILING="/backups/old")
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertEqual(calls.splitlines()[-1], "restore /backups/old --skip-damaged --endpoint a b")


class Backups(Played):
    """test_running.py and test_storage_running.py run the script with the binary."""

    def backup(self, **settings):
        """(process, calls)"""
        settings = {"INCREMENTS": "6", "KEEP_COUNT": "14", "KEEP_DAYS": "0", "VERIFY": "yes"} | settings
        done, calls = self.run_script("backup", {"a": NOWHERE, "b": member("c1", 2)}, **settings)
        return done, calls.splitlines()

    def test_it_prunes_and_then_takes_the_next_of_the_series_at_a_member(self):
        self.assertEqual(self.backup()[1], [
            "backup prune /backups --keep 14 --endpoint b",
            "backup create /backups --series --full-every 7 --keep 14 --endpoint b",
            "backup list /backups"])

    def test_the_values_become_flags(self):
        _, calls = self.backup(INCREMENTS="0", KEEP_COUNT="1", KEEP_DAYS="30", VERIFY="no", BACKUPS="s3://b/p", KEY_FILES="/new /old /older")
        self.assertEqual(calls[1], "backup create s3://b/p --series --full-every 1 --no-verify --keep 1 --keep-for 30d "
                                   "--key-file /new --previous-key-file /old --previous-key-file /older --endpoint b")

    def test_objects_are_copied_only_on_request(self):
        for value, flag in (("yes", " --with-objects"), ("no", "")):
            self.assertEqual(self.backup(WITH_OBJECTS=value)[1][-2],
                             f"backup create /backups --series --full-every 7{flag} --keep 14 --endpoint b")

    def test_only_a_failed_backup_fails_the_job(self):
        for failing, code in (("prune", 0), ("list", 0), ("create", 1)):
            done, calls = self.backup(FAILING=failing)
            self.assertEqual(done.returncode, code, failing)
            self.assertIn("backup create", " ".join(calls))

    def test_it_fails_without_a_cluster(self):
        done, calls = self.run_script("backup", {"a": NOWHERE})
        self.assertEqual((done.returncode, calls), (1, ""))
        self.assertIn("no member of a cluster answers", done.stderr)

    def test_it_waits_for_a_member_until_its_timeout(self):
        settings = {"PLAY": self.scratch, "STORES": "a", "INCREMENTS": "6", "KEEP_COUNT": "14", "KEEP_DAYS": "0", "VERIFY": "yes"}
        done = script("backup", self.scratch, PATIENCE="0", **settings)
        self.assertEqual(done.returncode, 1)
        self.assertIn("no member of a cluster answers", done.stderr)
        with open(f"{self.scratch}/a.later", "w") as file:
            file.write(member("c1", 1))
        done = script("backup", self.scratch, **settings)
        self.assertEqual(done.returncode, 0, done.stderr)
        with open(f"{self.scratch}/calls") as file:
            self.assertIn("backup create /backups", file.read())

    def test_it_restores_one_mailbox(self):
        _, calls = self.backup(RESTORE="20260102T021700Z", ACCOUNT="a@example.org", MAILBOX="Old mail", KEY_FILES="/key")
        self.assertEqual(calls, ["restore /backups/20260102T021700Z --account=a@example.org --mailbox=Old mail --key-file /key --endpoint b"])

    def test_it_restores_an_account_unencrypted_on_request(self):
        _, calls = self.backup(RESTORE="monday", ACCOUNT="a@example.org", KEY_FILES="/key", UNENCRYPTED="yes")
        self.assertEqual(calls, ["restore /backups/monday --account=a@example.org --key-file /key --unencrypted --endpoint b"])

    def test_an_incomplete_restore_request_does_nothing(self):
        for given, says in (({"RESTORE": "20260102T021700Z"}, "ACCOUNT: must name"), ({"ACCOUNT": "a@example.org"}, "RESTORE: must name")):
            done, calls = self.backup(**given)
            self.assertEqual((done.returncode, calls), (1, []))
            self.assertIn(says, done.stderr)

    def test_the_cron_script_of_the_manual_takes_a_series(self):
        with open(f"{chart.TOP}/deploy/docs/backup.md") as file:
            text = re.search(r"(?s)```bash\n(.*?)```", file.read())[1]
        subprocess.run([f"{self.scratch}/bash", "-c", text], check=True, timeout=60, env={"PATH": self.scratch, "PLAY": self.scratch})
        with open(f"{self.scratch}/calls") as file:
            self.assertRegex(file.read(), "^backup create /backup --series --keep ")
