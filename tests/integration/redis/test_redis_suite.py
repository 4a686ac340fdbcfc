"""Redis' own tests, against `kvstore server`.

The suite is Debian's source package of redis, fetched at test time and never kept. It runs in its
external mode, against a server that is running already. Every test must pass but those that
tests/compat/redis_t0.txt lists with the reason why they cannot yet; one of those that does pass
must leave the list. tests/conformance/redis/test_long_runs.py runs all files in more configurations.

KVSTORE_REDIS_SOURCE names a folder that holds the unpacked source already.
"""

import unittest

from harness.redis_suite import FILES, LONG, PROGRAM_FILES, SuiteCase


class OneNode(SuiteCase):
    def test_passes_all_files_with_durability_memory(self):
        self.check("memory", FILES + PROGRAM_FILES)

    def test_passes_with_durability_always(self):
        self.check("always", FILES)

    def test_passes_in_a_database_of_several_shards(self):
        self.check_with_shards(FILES)


class ThreeNodes(SuiteCase):
    def test_passes_on_a_cluster_through_a_follower(self):
        self.check_on_cluster(lambda node, leader: node is not leader, FILES)

    @unittest.skipUnless(LONG, "what a follower passes its leader does: KVSTORE_LONG=1 runs it")
    def test_passes_on_a_cluster_through_the_leader(self):
        self.check_on_cluster(lambda node, leader: node is leader, FILES)


if __name__ == "__main__":
    unittest.main()
