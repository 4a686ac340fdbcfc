"""Reads by time and `kvstore undo`, on real nodes."""

# mypy: allow-untyped-calls
import concurrent.futures
import datetime
import itertools
import json
import random
import threading
import time
import unittest
from typing import Any

from harness.backups import moment
from harness.security import SecurityTestCase, grant
from harness.server import Server


class Undo(SecurityTestCase):
    def ask(self, node: Server, *words: str, **options: Any) -> str:
        return self.command(*words, "--endpoints", f"127.0.0.1:{node.http_port}", **options)

    def make_keyspace(self, node: Server, **options: Any) -> None:
        self.reach(lambda: node.http("GET", "/v1/cluster/upgrade").json()["done"], "the upgrade of new shards")
        self.assertEqual(node.http("POST", "/v1/keyspaces", {"name": "redis/1", **options}).status, 201)

    def test_100_000_deleted_keys_come_back_while_clients_write(self) -> None:
        node = self.node("n1").start()
        self.make_keyspace(node, split_at=["cart:025", "cart:05", "cart:075"])
        keys = [f"cart:{number:06}" for number in range(100_000)]
        thousands = [keys[first:first + 1000] for first in range(0, len(keys), 1000)]
        client = self.enterContext(node.redis())
        client("SELECT", 1)
        for some in thousands:
            client("MSET", *itertools.chain(*zip(some, some, strict=True)))
        before = moment()
        for some in thousands:
            client("DEL", *some)
        client("MSET", keys[7], "new", "cart:added", "new")
        written, is_over = {keys[7]}, threading.Event()

        def write(chance: random.Random) -> None:
            with node.redis() as writer:
                writer("SELECT", 1)
                while not is_over.wait(0.005):
                    chosen = chance.sample(keys, 10)
                    self.assertEqual(len(set(writer.pipeline([("SET", key, "new") for key in chosen]))), 1)
                    written.update(chosen)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [pool.submit(write, random.Random(seed)) for seed in range(2)]
            try:
                told = self.ask(node, "undo", "--keyspace=redis/1", "--prefix=cart:", "--to", before, "-o", "json")
            finally:
                is_over.set()
            for each in writers:
                each.result()
        counts = json.loads(told)
        self.assertEqual((counts["back"] + counts["left"], counts["removed"]), (100_001, 0))
        self.assertEqual(client("GET", "cart:added"), b"new")
        for some in thousands:
            self.assertEqual(client("MGET", *some), [b"new" if key in written else key.encode() for key in some])

    def test_every_node_shows_whole_transactions_and_can_undo(self) -> None:
        nodes = self.cluster(3)
        self.make_keyspace(nodes[0], split_at=["h", "p"], replication_factor=1)
        client = self.enterContext(nodes[0].redis())
        client("SELECT", 1)
        self.eventually(lambda: client("MSET", "a", 0, "i", 0, "z", 0))
        before, began = moment(0.6), time.time()
        for turn in range(1, 40):
            client("MSET", "a", turn, "i", turn, "z", turn)
        span = time.time() - began
        for step in range(60):
            target = f"/v1/keys?keyspace=redis/1&limit=2&at={began + span * step / 60:.3f}"
            first = nodes[step % 3].http("GET", target).json()
            rows = first["keys"] + nodes[step % 2].http("GET", f"{target}&cursor={first['cursor']}").json()["keys"]
            self.assertEqual([row["value"] for row in rows], [rows[0]["value"]] * 3)
        told = self.ask(nodes[2], "undo", "--keyspace", "redis/1", "--all", "--to", before, "--until", moment(0.6))
        self.assertIn("3 keys back", told)
        self.assertEqual(client("MGET", "a", "i", "z"), [b"0"] * 3)

    def test_the_commands_say_what_they_did_and_what_is_wrong(self) -> None:
        node = self.node("n1").start()
        client = self.enterContext(node.redis())
        client("MSET", "c:gone", 1, "c:spoilt", 1, "c:later", 1, "other", 1)
        before = moment()
        client("DEL", "c:gone", "other")
        client("MSET", "c:spoilt", 2, "c:later", 2, "c:junk", 2)
        after = moment()
        client("SET", "c:later", 3)
        local = datetime.datetime.fromtimestamp(float(before), datetime.timezone(datetime.timedelta(hours=5.5)))
        self.assertEqual(self.ask(node, "get", "c:gone", "--at", f"{local:%F %T.%f}", TZ="IST-5:30"), "1\n")
        self.assertEqual(node.http("GET", f"/v1/keys/c:gone?at={local.isoformat()}").json()["value"], "1")
        self.assertEqual(self.ask(node, "scan", "c:", "--at", before), "c:gone\t1\nc:later\t1\nc:spoilt\t1\n")
        self.assertEqual(self.ask(node, "scan", "--count", "--at", "1h ago"), "0\n")

        undo = ("undo", "--prefix", "c:", "--to", before)
        told = self.ask(node, *undo, "--dry-run", TZ="IST-5:30")
        self.assertRegex(told, r"(?s)^1 key back, 0 removed, 3 changed meanwhile and left.*--until.*\+05:30")
        self.assertIn("2 keys back, 1 removed, 1 changed meanwhile and left", self.ask(node, *undo, "--until", after))
        self.assertIn("0 keys back, 0 removed, 1 changed", self.ask(node, *undo, "--until", after))
        self.assertEqual(self.ask(node, "scan"), "c:gone\t1\nc:later\t3\nc:spoilt\t1\n")

        self.assertIn("later than", self.ask(node, *undo, "--until", "1h", expect=2))
        self.assertIn("usage", self.ask(node, "undo", "--prefix", "", "--to", "1m", expect=2))
        self.assertIn("future", self.ask(node, "get", "a", "--at", "2999-01-01 00:00", expect=2))
        twice = self.ask(node, "get", "a", "--at", "2024-10-27 02:30", TZ="CET-1CEST,M3.5.0,M10.5.0/3", expect=2)
        self.assertIn("occurred twice", twice)
        for query in ("at=", "at=00:00:00", "at=1m&revision=1", "at=1m&cursor=YQ"):
            self.assertEqual(node.http("GET", "/v1/keys?" + query).status, 400, query)
        self.assertEqual(node.http("POST", "/v1/erase", {"prefix": "c:"}).status, 200)
        self.assertRegex(self.ask(node, *undo, expect=1), "reaches back to .* UTC.*backup restore")

    def test_undo_needs_read_and_write_on_the_prefix(self) -> None:
        node = self.secured()
        for key in ("c:1", "d:1"):
            self.admin(node, "PUT", f"/v1/keys/{key}", {"value": "1"}, expect=201)
        before = moment()
        self.admin(node, "DELETE", "/v1/keys/c:1")
        for name, granted, status in (
            ("reads", grant("read"), 403),
            ("writes", grant("write"), 403),
            ("narrow", grant("read write", "c:1"), 403),
            ("both", grant("read write", "c:"), 200),
        ):
            self.admin(node, "GET", "/v1/keys/c:1", expect=404)
            login = self.add_user(node, name, granted)
            self.assertEqual(node.http("POST", "/v1/undo", {"prefix": "c:", "to": before}, login).status, status, name)
        self.admin(node, "GET", "/v1/keys/c:1")
        self.assertEqual(node.http("GET", f"/v1/keys/d:1?at={before}", None, login).status, 403)
        self.assertEqual(node.http("GET", f"/v1/keys?at={before}", None, login).json()["count"], 1)


if __name__ == "__main__":
    unittest.main()
