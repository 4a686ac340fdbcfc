"""Requests to a shard whose only replica is on a node of the other version."""

import time
import unittest

from harness.cluster import shard_records, wait_settled
from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_3_0
from harness.server import BINARY
from harness.waiting import wait_until


class MixedRequests(MixedClusterTestCase):
    release = V0_3_0

    def ok(self, node, method, path, body=None):
        response = node.http(method, f"/v1/{path}{'&' if '?' in path else '?'}keyspace=single", body)
        self.assertLess(response.status, 300, response.data)
        return response.json() if response.data else None

    def check_requests(self, node, keys):
        lease = self.ok(node, "POST", "leases", {"ttl_seconds": 600})["lease"]
        for key in keys:
            self.ok(node, "PUT", f"keys/{key}", {"value": "old"})
            self.ok(node, "PUT", f"keys/{key}-leased", {"value": "v", "lease": lease})
        self.assertIn(lease, str(self.ok(node, "GET", "leases")))
        self.assertEqual(self.ok(node, "GET", f"leases/{lease}")["lease"], lease)
        self.ok(node, "DELETE", f"leases/{lease}")
        self.assertEqual(self.ok(node, "GET", "keys")["count"], len(keys))

        moment = int(time.time() * 1000) + 50
        wait_until(lambda: time.time() * 1000 > moment + 50, "a later time")
        for key in keys:
            self.ok(node, "DELETE", f"keys/{key}")
            self.assertEqual(self.ok(node, "GET", f"keys/{key}?at={moment}")["value"], "old")
        undone = self.ok(node, "POST", "undo", {"all": True, "to": str(moment), "until": "now"})
        self.assertEqual(undone["back"], len(keys))
        counted = self.ok(node, "POST", "query", {"sql": 'SELECT count(*) FROM "*"'})
        self.assertEqual(counted["rows"], [{"count(*)": len(keys)}])

    def test_the_command_line_names_an_option_that_an_older_node_ignores(self):
        node = self.mixed_node("n1", self.released).start()
        self.wait_healthy(node)

        self.assertNotIn("warning", self.cli(node, "keyspace", "create", "plain", "--history", "1h"))
        self.assertIn("(ignored: database)", self.cli(node, "keyspace", "create", "shop", "--database", "20"))

    def test_leases_history_and_queries_work_in_both_directions(self):
        nodes = self.mixed_cluster(self.released, BINARY)
        self.cli(nodes[0], "keyspace", "create", "single", "--rf", "1", "--split-at", "b,c,d")
        wait_settled(*nodes)
        owners = {str(shard["voters"]) for shard in shard_records(nodes[0]) if shard["keyspace"] == "single"}
        self.assertEqual(len(owners), 2)

        for node in nodes:
            with self.subTest(node.name):
                self.check_requests(node, "abcd")


if __name__ == "__main__":
    unittest.main()
