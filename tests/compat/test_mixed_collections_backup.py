"""A backup that holds a hash is refused by the released program, and until an upgrade is finalized."""

import unittest

from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_2_0, V0_3_0
from harness.server import BINARY


class MixedCollectionsBackup(MixedClusterTestCase):
    release, version, value = V0_2_0, 3, b"value"

    def test_a_restore_needs_the_cluster_version(self):
        source, place = self.mixed_node("source", BINARY).start(), str(self.folder / "backups")
        with source.redis() as client:
            client("HSET", "h", "field", self.value, "other", "")
        self.cli(source, "backup", "init", place)
        self.cli(source, "backup", "create", "saved")
        nodes = self.mixed_cluster(self.released, self.released, self.released)

        def restore():
            """Returns: the job, once it has ended."""
            self.assertLess(nodes[0].http("POST", "/v1/admin/backup/restore", {"from": place}).status, 300)
            self.eventually(lambda: nodes[0].http("GET", "/v1/admin/backup").json()["jobs"][0]["state"] != "running")
            return nodes[0].http("GET", "/v1/admin/backup").json()["jobs"][0]

        self.assertIn("a newer kvstore has written this backup", str(restore()))
        for node in nodes:
            self.restart_with(node, BINARY)
        self.assertIn(f"needs cluster version {self.version}", str(restore()))

        self.eventually(lambda: self.upgrade(nodes[0])["can_end"])
        self.cli(nodes[0], "cluster", "upgrade")
        self.eventually(lambda: self.upgrade(nodes[0])["done"])
        self.assertEqual(restore()["state"], "done")
        with nodes[0].redis() as client:
            self.assertEqual(self.eventually(lambda: client("HGET", "h", "field")), self.value)


class MixedPagesBackup(MixedCollectionsBackup):
    """A hash with pages counts their bytes."""

    release, version, value = V0_3_0, 4, b"v" * 5000


if __name__ == "__main__":
    unittest.main()
