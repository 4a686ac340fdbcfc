"""A small change of a large value writes little, and every reader of the past still gets whole values."""

import base64
import concurrent.futures
import http.client
import json
import unittest

from harness.backups import BackupTestCase, moment
from harness.cluster import leader_of, metric
from harness.encryption import EncryptionCase

SIZE = 1_000_000
MARKER_SIZE = 100_000
SPACE = "keyspace=redis%2F1"


def history_bytes(node):
    return metric(node, "kvstore_storage_history_bytes")


def log_bytes(node):
    return metric(node, "kvstore_wal_bytes_written_total")


def value_in(row):
    return row["value"].encode() if "value" in row else base64.b64decode(row["value_base64"])


class LargeValues(BackupTestCase, EncryptionCase):
    def connect(self, node):
        self.reach(lambda: node.http("GET", "/v1/cluster/upgrade").json()["done"], "the upgrade of new shards")
        client = self.enterContext(node.redis())
        client("SELECT", 1)
        return client

    def test_small_changes_through_a_follower_write_little_on_every_node(self):
        nodes = self.cluster(3)
        self.create(nodes, "redis/1", split_at=["m"])
        client = self.connect(next(node for node in nodes if node is not leader_of(nodes, "redis/1")))
        client("SET", "big", bytes(SIZE))
        self.reach(lambda: min(map(history_bytes, nodes)) >= SIZE, "the value in the history")
        changes = {
            "SETBIT": [("SETBIT", "big", 79_999 * i, 1) for i in range(100)],
            "EXPIRE": [("EXPIRE", "big", 1000 + i) for i in range(100)],
            "APPEND": [("APPEND", "big", "x")] * 100,
            "SETRANGE": [("SETRANGE", "big", 9_973 * i, "y") for i in range(100)],
            "BITFIELD": [("BITFIELD", "big", "INCRBY", "u8", 0, 1, "INCRBY", "u8", 8 * SIZE - 8, 1)] * 100,
            "MULTI": [("MULTI",), *(("SETBIT", "big", 22_777 * i + 3, 1) for i in range(350)), ("EXEC",)],
        }

        for name, commands in changes.items():
            with self.subTest(name):
                before = {node: (history_bytes(node), log_bytes(node)) for node in nodes}
                client.pipeline(commands * 2)
                # The gauge is updated now and then, and has all changes once it has this value.
                client("SET", f"after {name}", bytes(MARKER_SIZE))

                for node, (history, log) in before.items():
                    self.reach(lambda n=node, h=history: history_bytes(n) >= h + MARKER_SIZE, "the new history")
                    written = history_bytes(node) - history + log_bytes(node) - log
                    self.assertLess(written, 4 * SIZE)  # whole values would take 200 MB

        self.assertEqual(client("STRLEN", "big"), SIZE + 200)

    def test_the_past_watches_undo_and_backups_have_whole_values_after_a_kill(self):
        node = self.node("n1").start()
        node.keep_ports()
        self.create([node], "redis/1")
        client = self.connect(node)
        value = bytearray(b"v" * 50_000)
        client("SET", "big", bytes(value))
        self.follow(node)
        position = node.http("POST", f"/v1/snapshot?{SPACE}").json()["position"]
        first = node.http("GET", f"/v1/keys/big?{SPACE}").json()["mod_revision"]
        values = []
        for step in range(10):
            client("SETBIT", "big", 8 * 4999 * step + 7, 1)
            value[4999 * step] |= 1
            values.append(bytes(value))
            client("EXPIRE", "big", 5000 + step)
            values.append(bytes(value))
            client("APPEND", "big", step)
            value += b"%d" % step
            values.append(bytes(value))
        self.wait_archived(node)
        before = moment()
        client("SETRANGE", "big", 7, "mistake")
        self.wait_archived(node)

        node.restart_after_kill()

        past = [node.http("GET", f"/v1/keys/big?{SPACE}&revision={first + 1 + i}").json() for i in range(len(values))]
        self.assertEqual([value_in(row) == whole for row, whole in zip(past, values, strict=True)], [True] * 30)
        self.assertTrue(self.watched(node, position, len(values)) == values)
        self.cli(node, "backup", "restore", "--keyspace", "redis/1", "--as", "redis/2", "--to-time", before)
        self.cli(node, "undo", "--keyspace", "redis/1", "--all", "--to", before, "--until", "now")
        with node.redis() as reader:
            replies = reader.pipeline([("SELECT", 1), ("GET", "big"), ("SELECT", 2), ("GET", "big")])
        self.assertEqual([reply == values[-1] for reply in replies[1::2]], [True, True])
        self.assert_sound(node)

    def test_changes_during_a_split_leave_the_right_digests(self):
        node = self.node("n1").start()
        self.create([node], "redis/1", split="auto")
        client = self.connect(node)
        client("MSET", "a", bytes(50_000), "x", bytes(50_000), *(word for i in range(20_000) for word in (f"k{i}", i)))

        with concurrent.futures.ThreadPoolExecutor() as pool:
            split = pool.submit(node.http, "POST", "/v1/keyspaces/redis%2F1/split", {"key": "k5"})
            while not split.done():
                client.pipeline([("BITFIELD", key, "INCRBY", "u32", 0, 1) for key in "ax"])

        self.assertEqual(split.result().status, 200)
        self.assert_sound(node)

    def assert_sound(self, node):
        self.assertEqual(node.http("POST", "/v1/admin/save").status, 200)
        node.terminate()
        self.assertIn("no damage", self.run_offline("verify-data", node.data_dir))

    def watched(self, node, position, count):
        connection = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=30)
        self.addCleanup(connection.close)
        connection.request("GET", f"/v1/watch/big?{SPACE}&position={position}")
        response = connection.getresponse()
        values = []
        while len(values) < count:
            if (line := response.readline()).startswith(b"data: "):
                values += [value_in(change) for change in json.loads(line[6:]).get("events", [])]
            self.assertTrue(line, "the watch has ended")
        return values


if __name__ == "__main__":
    unittest.main()
