"""Hashes, sets and scripts are refused until an upgrade is finalized."""

import unittest

from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_2_0
from harness.server import BINARY, RedisError

SCRIPT = "return redis.call('incr', KEYS[1])"
NEW_WRITES = (("HSET", "hash", "a", 1), ("SADD", "set", "a"), ("EVAL", SCRIPT, 1, "counter"))


class MixedPrograms(MixedClusterTestCase):
    release = V0_2_0

    def connect(self, node):
        redis = node.redis()
        self.addCleanup(redis.close)
        return redis

    def assert_refused(self, redis):
        for words in (*NEW_WRITES, ("SCRIPT", "LOAD", SCRIPT)):
            self.assertRaisesRegex(RedisError, "kvstore cluster upgrade", redis, *words)
        for words in NEW_WRITES:
            reply = redis.pipeline([["MULTI"], ["SET", "plain", 1], words, ["EXEC"]])[-1]
            self.assertRegex(str(reply), "^EXECABORT")
        self.assertEqual(self.eventually(lambda: [redis("EXISTS", "hash", "set", "counter", "plain")]), [0])

    def test_they_are_refused_until_the_upgrade_is_finalized(self):
        old, ours, _ = self.mixed_cluster(self.released, BINARY, BINARY)
        redis = self.connect(ours)

        self.assert_refused(redis)
        # These become programs only after the upgrade.
        self.assertEqual(redis.pipeline([("SET", "a", 1), ("RENAME", "a", "b"), ("COPY", "b", "c")]), ["OK", "OK", 1])
        self.assertEqual(self.connect(old)("MGET", "a", "b", "c"), [None, b"1", b"1"])

        self.restart_with(old, BINARY)
        self.eventually(lambda: self.upgrade(ours)["can_end"])
        self.assert_refused(redis)

        self.cli(ours, "cluster", "upgrade")
        for words in NEW_WRITES:
            self.assertEqual(self.eventually(lambda words=words: redis(*words)), 1)
        upgraded = self.connect(old)
        self.eventually(lambda: upgraded("HGET", "hash", "a") == b"1")

    def test_older_nodes_agree_on_writes_that_compare_the_value(self):
        old, ours, _ = self.mixed_cluster(self.released, BINARY, BINARY)
        redis, reader = self.connect(ours), self.connect(old)
        reader("READONLY")
        steps = {"SET k b IFEQ a": b"b", "SET k b IFNE x": b"b", "DELIFEQ k a": None, "DELEX k IFNE x": None}

        for number, (text, changed) in enumerate(steps.items()):
            _, reply, _ = redis.pipeline([("SET", "k", "a"), text.split(), ("SET", "step", number)])
            is_refused = isinstance(reply, RedisError)
            if is_refused:
                self.assertIn("kvstore cluster upgrade", str(reply))
            self.eventually(lambda number=number: reader("GET", "step") == b"%d" % number)
            self.assertEqual([redis("GET", "k"), reader("GET", "k")], [b"a" if is_refused else changed] * 2, text)


if __name__ == "__main__":
    unittest.main()
