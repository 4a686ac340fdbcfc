"""./dev chaos --soak: most features at once, under load and faults."""

import os
import time
import unittest

import soak_resources
from soak_case import SoakCase


class Soak(SoakCase):
    sabotage = os.environ.get("KVSTORE_SOAK_SABOTAGE")

    def test_no_write_is_lost_and_no_result_is_wrong(self):
        seed = int(os.environ.get("KVSTORE_SEED", time.time_ns() % 1_000_000))
        self.storm(float(os.environ.get("KVSTORE_SOAK_SECONDS", "120")), seed)


class Sabotage(SoakCase):
    def assert_fails(self, sabotage, message):
        self.sabotage, self.begin, self.nodes, self.missing = sabotage, time.monotonic(), [], {}
        with self.assertRaisesRegex(AssertionError, message):
            self.storm_or_fail(seconds=10, seed=1)

    def test_a_lost_write_is_found(self):
        self.assert_fails("write", "row:030000 has version 0")

    def test_a_standby_that_differs_is_found(self):
        self.assert_fails("standby", "row:030000.*the standby differs")


class Growth(unittest.TestCase):
    def growing(self, files):
        steady = dict.fromkeys(soak_resources.SLACK, 100)
        return list(soak_resources.still_growing([steady | {"files": files(minute)} for minute in range(120)]))

    def test_a_steady_leak_is_found(self):
        self.assertEqual(self.growing(lambda minute: 200 + 3 * minute), ["files"])

    def test_warming_up_and_short_peaks_are_no_leak(self):
        self.assertEqual(self.growing(lambda minute: 5000 if minute > 115 else min(10 * minute, 500)), [])


if __name__ == "__main__":
    unittest.main()
