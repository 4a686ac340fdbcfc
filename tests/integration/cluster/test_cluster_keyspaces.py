"""Keyspaces on several nodes: dropped and made anew, and Redis commands over more than one."""

import json
import unittest

from harness.cluster import ClusterTestCase

JSON = {"content-type": "application/json"}
SPLIT = ["g", "n", "t"]


def make(node, name, **options):
    return node.http("POST", "/v1/keyspaces", json.dumps({"name": name, **options}).encode(), JSON)


def put(node, key, keyspace):
    body = json.dumps({"value": node.name}).encode()
    return node.http("PUT", f"/v1/keys/{key}?keyspace={keyspace}", body, JSON)


class DroppedAndMadeAnew(ClusterTestCase):
    def test_every_node_goes_on_with_the_new_keyspace_at_once(self):
        nodes = self.cluster(3)
        self.assertEqual(make(nodes[0], "t").status, 201)
        for number in range(12):
            asked, other = nodes[number % 3], nodes[(number + 1) % 3]
            self.assertLess(put(other, "old", "t").status, 300)
            self.assertEqual(asked.http("DELETE", "/v1/keyspaces/t").status, 204)
            gone = other.http("GET", "/v1/keys/old?keyspace=t")
            self.assertEqual(gone.status, 404, gone.data)
            self.assertEqual(make(asked, "t").status, 201)
            taken = put(other, "k", "t")
            self.assertEqual(taken.status, 201, taken.data)
            for node in nodes:
                found = node.http("GET", "/v1/keys/k?keyspace=t")
                self.assertEqual(found.status, 200, (number, node.name, found.data))
                self.assertEqual(node.http("GET", "/v1/keys/old?keyspace=t").status, 404)

    def test_commands_on_a_dropped_database_say_so(self) -> None:
        node = self.started()
        with node.redis() as client:
            client("SELECT", "9")
            self.assertEqual(node.http("DELETE", "/v1/keyspaces/redis%2F9").status, 204)
            for command in (("DEL", *range(100_001)), ("DBSIZE",), ("OBJECT", "IDLETIME", "k"), ("FLUSHDB",)):
                self.assertIn("dropped", str(client.pipeline([command])), command[0])

    def test_a_redis_connection_goes_on_with_its_database(self):
        nodes = self.cluster(3)
        with nodes[1].redis() as client:
            client("SELECT", "9")
            client("SET", "a", "1")
            self.assertEqual(nodes[0].http("DELETE", "/v1/keyspaces/redis%2F9").status, 204)
            self.assertEqual(make(nodes[0], "redis/9").status, 201)
            self.assertIsNone(client("GET", "a"))
            self.assertEqual(client("SELECT", "9"), "OK")
            self.eventually(lambda: client("SET", "a", "2"))
            self.assertEqual(client("GET", "a"), b"2")
            with nodes[2].redis() as other:
                other("SELECT", "9")
                self.assertEqual(other("GET", "a"), b"2")


class SeveralDatabases(ClusterTestCase):
    def test_a_pipeline_over_shards_is_answered_in_order(self):
        alone = self.started("--default-engine", "memory")
        self.assertEqual(make(alone, "redis/5", split_at=SPLIT).status, 201)
        nodes = self.cluster(3)
        self.assertEqual(make(nodes[0], "redis/5", split_at=SPLIT).status, 201)
        for node in [alone, *nodes]:
            with node.redis() as client:
                self.assertEqual(client("SELECT", "5"), "OK")
                for number in range(20):
                    old, new = f"old{number}".encode(), f"new{number}".encode()
                    answers = client.pipeline(
                        [("SET", "h", old), ("SET", "p", "1"), ("GET", "h"), ("SET", "h", new),
                         ("GET", "h"), ("RESET",), ("GET", "h"), ("SELECT", "5")]
                    )  # fmt: skip
                    self.assertEqual(answers[2], old)
                    self.assertEqual(answers[4], new)
                    self.assertIsNone(answers[6], "database 0 has no such key")

    def test_keys_watched_in_another_database_hold_a_transaction_back_only_when_changed(self):
        nodes = self.cluster(3)
        for node in nodes:
            with node.redis() as client, node.redis() as other:
                for is_changed in (False, True):
                    client("SELECT", "1")
                    client("SET", "watched", "1")
                    client("WATCH", "watched")
                    client("SELECT", "2")
                    client("MULTI")
                    client("SET", "b", node.name)
                    if is_changed:
                        other("SELECT", "1")
                        other("SET", "watched", "2")
                    self.assertEqual(client("EXEC"), None if is_changed else ["OK"], node.name)


if __name__ == "__main__":
    unittest.main()
