"""Store pods can import mail, and a command names a temporary directory that it cannot write to."""

import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

import binary
import chart
import test_scripts

LARGE = b"From: a@example.org\nSubject: Large\n\n" + (b"x" * 63 + b"\n") * 32768


class StorePods(unittest.TestCase):
    def tmp(self, values: dict[str, object]) -> dict[str, object]:
        """The volume at /tmp."""
        pod = dict(chart.tiers(chart.rendered(values)))["store"]
        (mount,) = (one for one in pod["containers"][0]["volumeMounts"] if one["mountPath"].rstrip("/") == "/tmp")
        self.assertNotIn("readOnly", mount)
        (volume,) = (one for one in pod["volumes"] if one["name"] == mount["name"])
        return dict(volume)

    def test_tmp_is_writable_and_filling_it_exceeds_no_limit(self) -> None:
        self.assertEqual(self.tmp({})["emptyDir"], {})

    def test_the_operator_s_volume_wins(self) -> None:
        volume = {"name": "tmp", "persistentVolumeClaim": {"claimName": "imports"}}
        for section, path in (("store", "/tmp"), ("podDefaults", "/tmp/")):
            values = {"extraVolumes": [volume], "extraVolumeMounts": [{"name": "tmp", "mountPath": path}]}
            self.assertEqual(self.tmp({section: values}), volume)

    def test_the_image_has_tar_for_kubectl_cp(self) -> None:
        self.assertIn("tar", test_scripts.tools())


@unittest.skipUnless(binary.PATH, binary.MISSING)
class TemporaryDirectory(unittest.TestCase):
    def test_an_import_names_it_when_it_is_unusable(self) -> None:
        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for part in ("cur", "new", "tmp"):
            (top / "Maildir" / part).mkdir(parents=True)
        (top / "Maildir/cur/1.a:2,S").write_bytes(LARGE)
        (top / "large.eml").write_bytes(LARGE)
        (top / "large.mbox").write_bytes(b"From a@example.org Thu Jan  1 00:00:00 2026\n" + LARGE)
        with tarfile.open(top / "mail.tar.gz", "w:gz") as archive:
            archive.add(top / "Maildir", "Maildir")
        for source in ("large.mbox", "large.eml", "Maildir", "mail.tar.gz"):
            with self.subTest(source):
                command = ["import", "alice@example.org", str(top / source), "--dry-run"]
                binary.run(*command, environment={"TMPDIR": str(top)})
                # A missing directory fails as a read-only one does, even for root.
                environment = {"TMPDIR": f"{top}/missing"}
                done = subprocess.run([binary.PATH, *command], env=environment, capture_output=True, text=True)
                self.assertNotEqual(done.returncode, 0)
                said = done.stdout + done.stderr
                self.assertIn(f"cannot write to the temporary directory {top}/missing: ", said)
                self.assertIn("set TMPDIR", said)
