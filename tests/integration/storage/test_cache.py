"""Cache mode: its settings in every protocol, reads through other nodes and cores, and backups."""

# mypy: allow-untyped-calls
import unittest
from typing import Any

from harness.backups import BackupTestCase
from harness.cluster import metric
from harness.contract import Contract
from harness.grpc_case import Code, GrpcTestCase
from harness.redis_scripts import ProgramTestCase
from harness.server import Redis, RedisError, Server

LIMIT = 200_000  # about 1,000 keys
VALUE = "v" * 110


def info(client: Redis, name: str) -> str:
    lines = client("INFO").decode().splitlines()
    return str(next(line.partition(":")[2] for line in lines if line.startswith(name + ":")))


class Cache(BackupTestCase, GrpcTestCase, ProgramTestCase):
    def settings(self, node: Server, name: str = "redis/1") -> tuple[Any, Any]:
        answer = node.http("GET", f"/v1/keyspaces/{name}")
        Contract().check("GET", f"/v1/keyspaces/{name}", answer)
        return answer.json().get("max_memory_bytes"), answer.json().get("eviction")

    def fill(self, client: Redis, prefix: str, count: int) -> None:
        replies = client.pipeline([["SET", f"{prefix}{number}", VALUE] for number in range(count)])
        self.assertEqual(set(replies), {"OK"})

    def wait_within_limit(self, client: Redis) -> None:
        self.eventually(lambda: LIMIT * 0.9 < int(info(client, "used_memory")) <= LIMIT)

    def test_every_protocol_changes_and_shows_the_settings(self) -> None:
        node = self.node("one", "--cores", "2").start()
        rpc = self.connect(node)
        printed = self.cli(node, "keyspace", "create", "redis/1", "--max-memory", "4GiB", "--eviction", "allkeys-lru")
        self.assertIn("cache 4 GiB, allkeys-lru", printed)
        self.assertEqual(self.settings(node), (4 << 30, "allkeys-lru"))

        changed = rpc.ChangeKeyspace(name="redis/1", cache={"eviction": "volatile-ttl"}).keyspace.cache
        self.assertEqual((changed.max_memory_bytes, changed.eviction), (4 << 30, "volatile-ttl"))
        cache, other = self.client(node, 1), self.client(node)
        cache("CONFIG", "SET", "maxmemory", "2mb", "maxmemory-policy", "ALLKEYS-LFU", "timeout", "900")
        self.assertEqual(self.settings(node), (2 << 20, "allkeys-lfu"))
        self.assertEqual(cache("CONFIG", "GET", "maxmemory"), [b"maxmemory", b"2097152"])
        self.assertEqual(other("CONFIG", "GET", "maxmemory", "timeout"), [b"maxmemory", b"0", b"timeout", b"900"])
        self.assertEqual(info(other, "maxmemory_policy"), "noeviction")

        with self.assertRaisesRegex(RedisError, "keyspace change"):
            other("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        with self.assertRaisesRegex(RedisError, "must be one of"):
            cache("CONFIG", "SET", "maxmemory", "1", "maxmemory-policy", "oldest")
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", "allkeys-lru"):
            rpc.CreateKeyspace(name="wrong", cache={"eviction": "oldest"})
        with self.fails(Code.UNIMPLEMENTED, "UNIMPLEMENTED", "quorum keyspace"):
            rpc.CreateKeyspace(name="wrong", replication="REPLICATION_QUORUM", cache={"max_memory_bytes": 1})
        self.assertIn("such as 4GiB", self.cli(node, "keyspace", "change", "redis/1", "--max-memory", "big", expect=1))
        self.assertEqual(self.settings(node), (2 << 20, "allkeys-lfu"))

        node.http("PATCH", "/v1/keyspaces/redis/1", {"max_memory_bytes": 0, "eviction": "noeviction"})
        self.assertEqual(self.settings(node), (None, None))

    def test_reads_in_every_protocol_and_on_every_node_keep_their_keys(self) -> None:
        nodes = self.cluster(3, "--cores", "2")
        self.create(nodes, "redis/1", max_memory_bytes=LIMIT, eviction="allkeys-lru")
        clients = [self.client(node, 1) for node in nodes]
        rpc = self.connect(nodes[1])
        self.fill(clients[0], "old", 6)
        for node in nodes:
            self.reach(lambda node=node: metric(node, "kvstore_cache_bytes") > 0, "the cache to be counted")

        for step in range(60):
            for number, client in enumerate(clients):
                self.assertIsNotNone(client("GET", f"old{number}"))
            self.assertEqual(nodes[2].http("GET", "/v1/keys/old3?keyspace=redis/1").status, 200)
            self.assertTrue(rpc.Get(call={"keyspace": "redis/1"}, key=b"old4").HasField("record"))
            self.fill(clients[step % 3], f"new{step}-", 40)

        self.assertEqual(clients[0]("EXISTS", "old5"), 0)
        for node, client in zip(nodes, clients, strict=True):
            self.wait_within_limit(client)
            self.assertGreater(metric(node, "kvstore_cache_evicted_keys_total"), 900)
        self.assertIn(", cache ", self.cli(nodes[0], "status"))

    def test_a_cache_is_still_one_after_a_restore_and_a_restart(self) -> None:
        node = self.node("one").start()
        self.create([node], "redis/1", max_memory_bytes=LIMIT, eviction="allkeys-random")
        self.fill(self.client(node, 1), "before", 900)
        self.save(node)

        self.cli(node, "backup", "restore", "--from", self.place, "--keyspace", "redis/1", "--as", "redis/2")
        node.kill()
        node.start()

        self.assertEqual(self.settings(node, "redis/2"), (LIMIT, "allkeys-random"))
        restored = self.client(node, 2)
        self.assertEqual(restored("DBSIZE"), 900)
        self.fill(restored, "after", 900)
        self.wait_within_limit(restored)


if __name__ == "__main__":
    unittest.main()
