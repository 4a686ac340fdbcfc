"""Collections that 0.3.0 wrote have a size and can be trimmed, and it reads what this version writes."""

import json
import unittest

from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_3_0
from harness.server import BINARY

SIZE = 3_000_000


class MixedCollectionSizes(MixedClusterTestCase):
    release = V0_3_0

    def assert_size(self, node, size):
        with node.redis() as redis:
            usage = ("MEMORY", "USAGE", "old")
            sizes = [*redis.pipeline([usage, (*usage, "SAMPLES", 0)]), *redis.pipeline([["MULTI"], usage, ["EXEC"]])[2]]
        longest = json.loads(self.cli(node, "report", "-o", "json"))["longest"]
        for found in (*sizes, next(item["bytes"] for item in longest if item["key"] == "old")):
            self.assertAlmostEqual(found, size, delta=size / 5)

    def test_before_and_after_the_upgrade(self):
        old, ours, third = self.mixed_cluster(self.released, self.released, self.released)
        with old.redis() as redis:
            redis("RPUSH", "old", *[b"v" * 500] * (SIZE // 500))
        self.restart_with(ours, BINARY)
        self.restart_with(third, BINARY)
        with ours.redis() as redis:
            self.eventually(lambda: redis("RPUSH", "mixed", *[b"v" * 500] * 6000))
            redis("LTRIM", "mixed", -10, -1)
        with old.redis() as redis:
            self.assertEqual(len(redis("LRANGE", "mixed", 0, -1)), 10)

        self.restart_with(old, BINARY)
        self.eventually(lambda: self.upgrade(ours)["can_end"])
        self.cli(ours, "cluster", "upgrade")

        for node in (old, ours):
            self.assert_size(node, SIZE)
        with ours.redis() as redis:
            redis("LTRIM", "old", -600, -1)
            self.assertEqual(redis("LLEN", "old"), 600)
        self.assert_size(old, SIZE // 10)


if __name__ == "__main__":
    unittest.main()
