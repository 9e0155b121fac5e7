"""The hold reaches the stores, and never a pod of 0.4.0, which refuses it."""

import unittest

import chart


class HoldLevel(unittest.TestCase):
    def test_only_new_stores_get_it(self):
        for cluster in [{}, {"archive": {"existingClaim": "archive", "standby": True}}]:
            with self.subTest(cluster):
                free, held = chart.rendered(cluster), chart.rendered(cluster | {"cluster": {"holdLevel": 11}})
                (store,) = dict(chart.tiers(held))["store"]["containers"]
                self.assertIn({"name": "POSTINO__UPGRADE__HOLD_LEVEL", "value": "11"}, store["env"])
                self.assertEqual(
                    [role for role, pod in chart.tiers(held) if pod != dict(chart.tiers(free))[role]], ["store"]
                )
                self.assertEqual(*(chart.named(one, "ConfigMap", "-config") for one in (free, held)))
