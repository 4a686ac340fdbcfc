"""Two nodes: what either of them holds when the other is lost, and how the cluster goes on."""

import shutil
import time
import unittest

from harness.cluster import HEAL_SECONDS, ClusterTestCase, shard_records, status
from harness.server import encode_command, key_path

KEYS = [f"key-{number}" for number in range(20)]


def copies(node):
    """How many voters each keyspace's shard has, as `node` knows them."""
    return {shard["keyspace"]: len(shard["voters"]) for shard in status(node)["shards"]}


class TwoNodes(ClusterTestCase):
    def fill(self, node):
        for key in KEYS:
            self.assertEqual(node.http("PUT", key_path(key), {"value": key}).status, 201)

    def expect_two_copies(self, *nodes):
        for node in nodes:
            self.eventually(lambda node=node: set(copies(node).values()) == {2})
        # The system shard may get its second voter later than the others.
        self.eventually(lambda: {len(shard["voters"]) for shard in shard_records(nodes[0])} == {2})

    def expect_data(self, node):
        for key in KEYS:
            answer = node.http("GET", key_path(key) + "?consistency=eventual")
            self.assertEqual((answer.status, answer.json().get("value")), (200, key))

    def lose(self, node):
        node.kill()
        shutil.rmtree(node.data_dir)

    def test_a_pipeline_keeps_its_order_while_the_second_node_joins(self):
        one = self.node("n1", "--default-engine", "memory").start()
        clients = [self.enterContext(one.redis()) for _ in range(8)]
        for database, client in enumerate(clients):
            client("SELECT", database)
            self.eventually(lambda client=client: client("SET", "a", "first"))
        commands = [("SET", "a", "before"), ("GET", "a"), ("SET", "a", "after")]
        request = b"".join(encode_command(*words) for words in commands)

        def asks_until_two_copies():
            for _ in range(100):
                for client in clients:
                    client.send_raw(request)
                for client in clients:
                    self.assertEqual([client.read() for _ in commands], ["OK", b"before", "OK"])
            return set(copies(one).values()) == {2}

        self.node("n2", "--join", one.peer_address).spawn()
        end = time.monotonic() + HEAL_SECONDS
        while not asks_until_two_copies():
            self.assertLess(time.monotonic(), end)

    def test_either_disk_may_be_lost_and_no_key_is(self):
        one, two = self.cluster(2)
        self.expect_two_copies(one, two)
        self.fill(one)
        # Eventual reads show only the writes that this node knows to be committed.
        self.assertEqual(two.http("GET", key_path(KEYS[-1])).status, 200)

        self.lose(one)

        self.expect_data(two)
        exported = self.cli(two, "export", "--consistency", "eventual")
        self.assertEqual(exported.count('"key"'), len(KEYS))

    def test_the_first_node_keeps_everything_when_a_second_one_was_only_tried(self):
        first = self.node("n1").start()
        self.fill(first)
        second = self.node("n2", "--join", first.peer_address).start()
        self.expect_two_copies(first, second)

        self.lose(second)
        first.restart_after_kill()

        self.expect_data(first)
        self.assertEqual(first.http("GET", "/readyz").status, 503)
        self.eventually(lambda: b"unreachable: n2" in first.http("GET", "/readyz").data)
        listed = self.cli(first, "shard", "list")
        self.assertIn("the system shard cannot be read", listed)
        self.assertIn("default", listed)
        metrics = first.http("GET", "/metrics").data.decode()
        self.assertIn("\nkvstore_shards_without_leader 2\n", metrics)

    def test_a_second_node_that_leaves_in_order_takes_nothing_along(self):
        first = self.node("n1").start()
        self.fill(first)
        second = self.node("n2", "--join", first.peer_address).start()
        self.expect_two_copies(first, second)

        self.cli(first, "node", "decommission", "n2", "--wait", "60s")
        self.lose(second)

        self.assertEqual(first.http("PUT", key_path("new"), {"value": "1"}).status, 201)
        self.assertEqual(first.http("GET", key_path(KEYS[0])).json()["value"], KEYS[0])


if __name__ == "__main__":
    unittest.main()
