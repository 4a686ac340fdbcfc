"""Sentinel and database numbers store nothing new until the upgrade is finalized."""

import unittest

from harness.cluster import free_ports
from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_3_0
from harness.server import BINARY, Redis, RedisError

MASTER = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")


class MixedFailover(MixedClusterTestCase):
    release = V0_3_0

    def test_they_begin_to_work_when_the_upgrade_is_finalized(self):
        old, ours, _ = self.mixed_cluster(self.released, BINARY, BINARY)
        self.cli(ours, "keyspace", "create", "shop")
        [port] = free_ports(1)
        ours.flags += ["--sentinel-addr", f"127.0.0.1:{port}"]
        self.restart_with(ours, BINARY)
        sentinel = self.enterContext(Redis(port))

        self.eventually(lambda: "kvstore cluster upgrade" in str(sentinel.pipeline([MASTER])[0]))
        refusal = ours.http("PATCH", "/v1/keyspaces/shop", {"database": 9})
        self.assertIn(b"kvstore cluster upgrade", refusal.data)

        self.restart_with(old, BINARY)
        self.eventually(lambda: self.upgrade(ours)["can_end"])
        self.cli(ours, "cluster", "upgrade")

        self.eventually(lambda: not isinstance(sentinel.pipeline([MASTER])[0], RedisError))
        self.assertEqual(int(sentinel(*MASTER)[1]), ours.resp_port)
        self.cli(ours, "keyspace", "change", "shop", "--database", "9")


if __name__ == "__main__":
    unittest.main()
