"""No message is published, and no channel pattern is stored, until an upgrade is finalized."""

import unittest

from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_2_0
from harness.security import basic
from harness.server import BINARY, RedisError


class MixedMessages(MixedClusterTestCase):
    release = V0_2_0

    def connect(self, node):
        redis = node.redis()
        self.addCleanup(redis.close)
        return redis

    def test_publish_is_refused_until_the_upgrade_is_finalized(self):
        old, ours, other = self.mixed_cluster(self.released, BINARY, BINARY)
        redis = self.connect(ours)
        for node in (ours, other):
            self.connect(node)("SUBSCRIBE", "a")

        self.assertRaisesRegex(RedisError, "kvstore cluster upgrade", redis, "PUBLISH", "a", "x")
        replies = redis.pipeline([["MULTI"], ["SET", "k", "v"], ["PUBLISH", "a", "x"], ["EXEC"], ["GET", "k"]])
        self.assertRegex(str(replies[3]), "^EXECABORT")
        self.assertIsNone(replies[4])
        self.assertEqual(redis("PUBSUB", "NUMSUB", "a"), [b"a", 1])

        self.restart_with(old, BINARY)
        self.eventually(lambda: self.upgrade(ours)["can_end"])
        self.cli(ours, "cluster", "upgrade")

        self.connect(old)("SUBSCRIBE", "a")
        self.eventually(lambda: redis("PUBLISH", "a", "x") == 3)

    def test_older_nodes_can_read_all_access_rules(self):
        old, ours, _ = self.mixed_cluster(self.released, BINARY, BINARY)
        password = ours.http("POST", "/v1/security/enable").json()["password"]
        root = self.connect(ours)
        self.eventually(lambda: root("AUTH", "admin", password))

        self.assertRaisesRegex(RedisError, "kvstore cluster upgrade", root, "ACL", "SETUSER", "bob", "&news.*")
        body = {"grants": [{"verbs": ["publish"]}]}
        answer = ours.http("PUT", "/v1/security/roles/news", body, basic("admin", password))
        self.assertIn(b"kvstore cluster upgrade", answer.data)
        body = {"name": "shop", "spiffe_id": "spiffe://example.org/shop"}
        answer = ours.http("POST", "/v1/security/users", body, basic("admin", password))
        self.assertIn(b"SPIFFE ids need cluster version 3", answer.data)
        root("ACL", "SETUSER", "bob", "on", ">bob", "~*", "allchannels", "+@read")

        self.assertIn(b"user bob on ~* &* -@all +@read", root("ACL", "LIST"))
        self.eventually(lambda: self.connect(old)("AUTH", "bob", "bob"))


if __name__ == "__main__":
    unittest.main()
