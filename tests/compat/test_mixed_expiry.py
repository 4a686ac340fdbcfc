"""Ends of keys in a cluster whose leader runs 0.1.0, and another node today's."""

import time
import unittest

from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_1_0
from harness.server import BINARY


class MixedExpiry(MixedClusterTestCase):
    release = V0_1_0

    def setUp(self):
        super().setUp()
        self.mixed_cluster(self.released, self.released, BINARY)
        self.lead(self.nodes[0])

    def test_a_span_that_a_released_leader_takes_from_ours_lasts(self):
        """The replica here has no stamp at first, and after the restart only one that is old."""
        ours = self.nodes[2]
        with ours.redis() as redis:
            self.assertEqual(redis("SET", "first", "v", "EX", 100), "OK")
            self.assertEqual(redis("GET", "first"), b"v")
        time.sleep(6)  # duration: the stored stamp must be older than the TTL of 4 s below
        ours.terminate()
        ours.start()
        with ours.redis() as redis:
            began = time.monotonic()
            self.assertEqual(redis("SET", "second", "v", "EX", 4), "OK")
            found = redis("GET", "second")
            if time.monotonic() - began < 4:  # On a stalled machine the key may really have expired.
                self.assertEqual(found, b"v")

    def test_an_end_that_a_released_leader_gives_replaces_a_date(self):
        released, _, ours = self.nodes
        with ours.redis() as redis:
            self.assertEqual(redis("SET", "k", "v", "EXAT", int(time.time()) + 1000), "OK")
        with released.redis() as redis:
            self.assertEqual(redis("EXPIRE", "k", 100_000), 1)
        with ours.redis() as redis:
            self.assertGreater(redis("TTL", "k"), 90_000)


if __name__ == "__main__":
    unittest.main()
