"""Database numbers above 15, and those that are given to other keyspaces."""

import concurrent.futures
import unittest

from harness.backups import BackupTestCase
from harness.security import SecurityTestCase
from harness.server import BROKEN_CONNECTION, Redis, RedisError


class Databases(BackupTestCase, SecurityTestCase):
    def selected(self, node, database):
        client = self.enterContext(Redis(node.resp_port))
        client("SELECT", database)
        return client

    def test_a_high_number_works_on_every_node_once_its_keyspace_exists(self):
        nodes = self.cluster(3, "--resp-notify-keyspace-events", "KA", "--cores", "2")
        subscriber = self.selected(nodes[2], 0)
        subscriber("PSUBSCRIBE", "__keyspace@*__:*")
        self.assertRaisesRegex(RedisError, "^ERR DB index is out of range$", self.selected, nodes[1], 20)

        self.cli(nodes[0], "keyspace", "create", "redis/20")

        client = self.selected(nodes[1], 20)
        client("RPUSH", "jobs", "a")
        self.assertEqual(client("COPY", "jobs", "copy", "DB", 0), 1)
        self.assertEqual(self.selected(nodes[1], 0)("MOVE", "copy", 20), 1)
        self.eventually(lambda: b"db20:keys=2" in client("INFO", "keyspace"))
        self.eventually(lambda: client("SET", "k", 1) and subscriber.read()[2] == b"__keyspace@20__:k")
        client("FLUSHALL")
        self.assertEqual(client("DBSIZE"), 0)

    def test_any_keyspace_can_have_a_number(self):
        nodes = self.cluster(3, "--resp-notify-keyspace-events", "KA", "--cores", "2")
        subscriber = self.selected(nodes[2], 0)
        subscriber("SUBSCRIBE", "__keyspace@3__:new")
        self.cli(nodes[0], "keyspace", "create", "shop", "--split-at", "m")
        self.cli(nodes[0], "put", "greeting", "hello", "--keyspace", "shop")

        self.assertIn("database 3", self.cli(nodes[0], "keyspace", "change", "shop", "--database", "3"))
        self.cli(nodes[0], "keyspace", "create", "carts", "--replication", "quorum", "--database", "500")

        client = self.selected(nodes[1], 3)
        self.assertEqual(client("GET", "greeting"), b"hello")
        self.selected(nodes[2], 500)("SET", "cart", "full")
        self.assertEqual(self.cli(nodes[0], "get", "cart", "--keyspace", "carts").strip(), "full")
        self.selected(nodes[2], 3)("PING")
        self.enterContext(Redis(nodes[2].resp_port))("SUBSCRIBE", "__keyspace@3__:new")  # the feed has begun
        client("SET", "new", 1)
        self.assertEqual(subscriber.read(), [b"message", b"__keyspace@3__:new", b"set"])
        self.selected(nodes[0], 0)("FLUSHALL")
        self.assertEqual(client("DBSIZE"), 0)

    def test_a_number_has_one_keyspace(self):
        node = self.node("n1").start()
        self.selected(node, 1)
        self.cli(node, "keyspace", "create", "shop", "--database", "2")
        self.cli(node, "keyspace", "create", "other")

        for words, reason in (
            ("change other --database 1", "keyspace drop redis/1"),
            ("change other --database 2", "keyspace change shop --no-database"),
            ("create redis/2", "keyspace change shop --no-database"),
            ("change default --database 4", "always Redis database 0"),
            ("change other --database 0", "--no-database"),
        ):
            with self.subTest(words):
                self.assertIn(reason, self.cli(node, "keyspace", *words.split(), expect=1))
        self.cli(node, "keyspace", "drop", "shop")
        self.cli(node, "keyspace", "change", "other", "--database", "2")

    def test_no_connection_stays_on_a_keyspace_that_has_lost_its_number(self):
        node = self.node("n1", "--cores", "2", "--connection-placement", "spread").start()
        self.cli(node, "keyspace", "create", "shop", "--database", "2")
        clients, bystander = [self.selected(node, 2) for _ in range(2)], self.selected(node, 1)
        clients[0]("SET", "a", 1)

        self.cli(node, "keyspace", "change", "shop", "--no-database")

        for client in clients:
            self.assertRaises(BROKEN_CONNECTION, client.read)
        self.assertIsNone(self.selected(node, 2)("GET", "a"))
        self.assertEqual(bystander("PING"), "PONG")

        self.cli(node, "keyspace", "change", "shop", "--database", "5")
        client = self.selected(node, 5)
        self.cli(node, "keyspace", "drop", "shop")
        self.assertRaises(BROKEN_CONNECTION, client.read)

    def test_concurrent_changes_leave_one_number(self):
        nodes = self.cluster(3)
        self.create(nodes, "shop")

        with concurrent.futures.ThreadPoolExecutor() as pool:
            for round_start in range(100, 115, 3):
                for number, node in enumerate(nodes, round_start):
                    pool.submit(node.http, "PATCH", "/v1/keyspaces/shop", {"database": number})

        replies = self.selected(nodes[0], 0).pipeline([("SELECT", number) for number in range(100, 115)])
        self.assertEqual(replies.count("OK"), 1)

    def test_an_import_names_the_keyspace_to_create_for_a_high_number(self):
        source, target = self.node("source").start(), self.node("target").start()
        self.cli(source, "keyspace", "create", "redis/20")
        self.selected(source, 20)("SET", "a", 1)
        words = ("import-redis", "--from", f"redis://127.0.0.1:{source.resp_port}",
                 "--resp-addr", f"127.0.0.1:{target.resp_port}")  # fmt: skip

        self.assertRaisesRegex(RedisError, "Go back to Redis", self.selected(source, 0), "SYNC")
        self.assertIn("kvstore keyspace create redis/20", self.command(*words, expect=1))
        self.cli(target, "keyspace", "create", "redis/20")
        self.command(*words)

        self.assertEqual(self.selected(target, 20)("GET", "a"), b"1")

    def test_a_restore_brings_the_number_back(self):
        node = self.node("n1").start()
        self.cli(node, "keyspace", "create", "shop", "--database", "2")
        self.selected(node, 2)("SET", "a", 1)
        self.save(node)
        self.cli(node, "keyspace", "drop", "shop")

        self.cli(node, "backup", "restore", "saved", "--keyspace", "shop", "--as", "copy")
        self.cli(node, "backup", "restore", "saved", "--keyspace", "shop")

        self.assertEqual(node.http("GET", "/v1/keyspaces/shop").json()["database"], 2)
        self.assertEqual(self.selected(node, 2)("GET", "a"), b"1")
        hidden = self.cli(node, "backup", "restore", "saved", "--keyspace", "shop", "--as", "redis/2")
        self.assertIn("keyspace change shop --no-database", hidden)


if __name__ == "__main__":
    unittest.main()
