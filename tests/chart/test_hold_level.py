"""Settings that 0.4.0 refuses reach only the stores, and change together with their image."""

import unittest
from typing import Any

import binary
import chart

VALUES = {"cluster": {"holdLevel": 11}, "config": {"store_bodies": {"erase_within": "7d", "rewrite_rate": "64 MiB"}}}
VARIABLES = {
    "POSTINO__UPGRADE__HOLD_LEVEL": "11",
    "POSTINO__STORE_BODIES__ERASE_WITHIN": "7d",
    "POSTINO__STORE_BODIES__REWRITE_RATE": "64 MiB",
}


class HoldLevel(unittest.TestCase):
    def test_only_the_environment_of_the_stores_changes(self) -> None:
        clusters: list[dict[str, Any]] = [{}, {"archive": {"existingClaim": "archive", "standby": True}}]
        for cluster in clusters:
            with self.subTest(cluster):
                objects = chart.rendered(cluster | VALUES)
                (store,) = dict(chart.tiers(objects))["store"]["containers"]
                for name, value in VARIABLES.items():
                    store["env"].remove({"name": name, "value": value})
                self.assertEqual(objects, chart.rendered(cluster))

    @unittest.skipUnless(binary.PATH, binary.MISSING)
    def test_the_binary_accepts_the_variables(self) -> None:
        binary.run("config", "check", environment=VARIABLES)
