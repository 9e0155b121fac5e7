"""How the tests adapt to the machine: its size and its distribution."""
import os
import subprocess
import tempfile
import tomllib
import unittest
from pathlib import Path

import chart
from test_build import script


def run(command, **variables):
    return subprocess.run(command.split(), cwd=chart.TOP, env=os.environ | variables, capture_output=True, text=True,
                          check=False)


class Machine(unittest.TestCase):
    def test_parallelism_follows_the_usable_cores(self):
        for cores, wanted in [("1", [4, 2, 1, 1]), ("2", [9, 4, 1, 1]), ("8", [36, 16, 4, 4]), ("64", [72, 32, 8, 8])]:
            pool = tomllib.loads(run("tests/machine.sh pool", CARGO_BUILD_JOBS=cores).stdout)
            groups = [group["max-threads"] for group in pool["test-groups"].values()]
            browsers = int(run("tests/machine.sh browsers", CARGO_BUILD_JOBS=cores).stdout)
            self.assertEqual([pool["profile"]["default"]["test-threads"], *groups, browsers], wanted)

    def test_another_distribution_gets_no_server_installed(self):
        home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (home / "os-release").write_text("ID=ubuntu\nVERSION_CODENAME=noble\n")
        for program in ["apt-get", "sudo"]:
            script(home / program, f"#!/bin/sh\ntouch '{home}/installed'\n")
        script(home / "micromamba", "#!/bin/sh\nexit 1\n")
        script(home / "cargo", "#!/bin/sh\necho cargo-nextest 9.0.0\n")
        other = {"POSTINO_OS_RELEASE": f"{home}/os-release", "PATH": f"{home}:{os.environ['PATH']}"}
        refused = run("deploy/packages.sh test", **other)
        self.assertEqual(refused.returncode, 3)
        self.assertIn("not Debian 12", refused.stderr)
        self.assertFalse((home / "installed").exists())
        missing = run("deploy/packages.sh --missing test", **other).stdout.split()
        self.assertIn("postfix", missing)
        self.assertNotIn("python3", missing)

    def with_versions(self, python, node, gcc):
        """The variables of a machine that has every Debian package, and these versions."""
        home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (home / "os-release").write_text("VERSION_CODENAME=bookworm\n")
        outputs = {"python3": f"Python {python}", "node": f"v{node}", "cc": gcc, "dpkg-query": "installed"}
        for program, output in (outputs | {"apt-get": ""}).items():
            script(home / program, f"#!/bin/sh\necho {output}\n")
        return {"POSTINO_OS_RELEASE": f"{home}/os-release", "PATH": f"{home}:{os.environ['PATH']}"}

    def test_old_tools_stop_the_tests_but_not_the_build(self):
        old = self.with_versions("3.9.2", "18.20.4", "12")
        both = "python-3.14 node-26"
        for group, wanted in [("lint", both), ("browser", both), ("chart", "python-3.14")]:
            self.assertEqual(run(f"deploy/packages.sh --missing {group}", **old).stdout.split(), wanted.split())
            refused = run(f"deploy/packages.sh {group}", **old)
            self.assertEqual(refused.returncode, 3)
            self.assertIn(f"too old: {wanted}\n", refused.stderr)
        self.assertIn("python-3.14\ngcc-16\n", run("deploy/packages.sh --missing test", **old).stdout)
        for group in ["build", "compile", "release", "install"]:
            self.assertEqual(run(f"deploy/packages.sh {group}", **old).returncode, 0)

    def test_the_required_versions_and_later_ones_are_accepted(self):
        for versions in [("3.14.0", "26.0.0", "16"), ("3.20.1", "30.1.0", "17.1.0")]:
            recent = self.with_versions(*versions)
            self.assertEqual(run("deploy/packages.sh lint", **recent).returncode, 0)
            self.assertNotIn("gcc-16", run("deploy/packages.sh --missing test", **recent).stdout)
