"""A transaction that rewrites one key many times leaves the same data on 0.3.0 and on the current program."""

import unittest

from harness.cluster import status
from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_3_0
from harness.server import BINARY

MEMORY = 400 << 20


def digest(node):
    return next(shard["digest"] for shard in status(node)["shards"] if shard["keyspace"] == "default")


class MixedRewrites(MixedClusterTestCase):
    release = V0_3_0

    def test_an_entry_of_the_release_is_applied_and_replayed_in_bounded_memory(self):
        old, *ours = self.mixed_cluster(self.released, BINARY, BINARY)
        self.lead(old)
        empty = digest(old)
        commands = [["APPEND", "log", "x" * 100]] * 3000
        commands += [["EXPIRE", "log", 9999], ["SETRANGE", "log", 5, "y"], ["INCR", "n"], ["DEL", "n"], ["INCR", "n"]]
        with old.redis(timeout=120) as redis:
            redis.pipeline([["MULTI"], *commands, ["EXEC"]])
        # Indexes are not compared: 0.3.0 applies no further entry until it has flushed this one's history.
        self.eventually(lambda: len({digest(node) for node in self.nodes}) == 1 and digest(old) != empty)

        bounded = list(ours)
        for node in (old, ours[0]):
            node.kill()
            # A node that 0.3.0 had time to flush replays nothing: it loads the history that 0.3.0 stored as rows.
            if node is old and not any(old.data_dir.glob("shards/*/engine/*.sst")):
                bounded.append(old)
            node.program = BINARY
            node.start()
        self.check_digests(self.nodes)

        with old.redis() as redis:
            self.assertEqual(redis("STRLEN", "log"), 300_000)
        for node in bounded:
            self.assertLess(node.peak_memory_bytes(), MEMORY, node.name)


if __name__ == "__main__":
    unittest.main()
