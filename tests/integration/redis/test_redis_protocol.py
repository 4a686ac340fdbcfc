"""Redis commands that operators, dashboards and browsers send: each does what it says, or is refused."""

import time
import unittest

from harness.cluster import ClusterTestCase
from harness.server import Redis, RedisError, Server, raw_exchange


class RedisProtocol(ClusterTestCase):
    def in_memory(self) -> Server:
        return self.started("--default-engine", "memory")

    def test_the_body_of_an_http_request_is_not_run(self) -> None:
        node = self.in_memory()
        raw_exchange(node.resp_port, b"POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET k v\r\nQUIT\r\n")
        with node.redis() as redis:
            self.assertIsNone(redis("GET", "k"))

    def test_a_cursor_from_before_a_restart_continues_no_other_scan(self) -> None:
        node = self.in_memory()
        with node.redis() as redis:
            redis.pipeline([("SET", f"k{number:03}", "v") for number in range(100)])
            cursor, _ = redis("SCAN", 0, "COUNT", 10)
        node.restart_after_kill()
        with node.redis() as redis, self.assertRaisesRegex(RedisError, "invalid cursor"):
            redis("SCAN", 0, "COUNT", 90)
            redis("SCAN", cursor, "COUNT", 1000)

    def test_a_pause_of_writes_lets_reads_go_on(self) -> None:
        node = self.in_memory()
        with node.redis() as operator, node.redis() as writer, node.redis() as reader:
            operator("CLIENT", "PAUSE", 3_600_000, "WRITE")
            writer.send_raw(b"SET k v\r\n")
            self.assertEqual(reader.pipeline([("PING",), ("GET", "k")]), ["PONG", None])
            operator("CLIENT", "UNPAUSE")
            self.assertEqual(writer.read(), "OK")

    def test_a_setting_has_its_effect_or_is_refused(self) -> None:
        with self.in_memory().redis() as redis:
            for name, value in (("maxmemory-policy", "lru-please"), ("notify-keyspace-events", "KEQ")):
                self.assertIsInstance(redis.pipeline([("CONFIG", "SET", name, value)])[0], RedisError, name)
            redis("CONFIG", "SET", "maxmemory", "1mb")
            self.eventually(lambda: "OOM" in str(redis.pipeline([("APPEND", "k", bytes(200_000))])))

    def flush_finds_room(self, redis: Redis, flush: str) -> bool:
        """Returns: false if the attempt was too slow. The server waits for the memory for one second at most."""
        redis("CONFIG", "SET", "maxmemory", "0")
        for database in range(10):
            redis("SELECT", database)
            redis("SET", "small", "v")
        for number in range(80):
            redis("SET", number, bytes(1 << 20))
        redis("CONFIG", "SET", "maxmemory", "64mb")
        self.eventually(lambda: "OOM" in str(redis.pipeline([("SET", "k", "v")])))
        began = time.monotonic()
        self.assertEqual(redis(flush), "OK")
        seconds = time.monotonic() - began
        (reply,) = redis.pipeline([("SET", "k", "v")])
        if seconds >= 1 and "OOM" in str(reply):
            return False
        self.assertEqual(reply, "OK")
        return seconds < 8  # A wait for each database takes 9 s every time.

    def test_a_write_right_after_a_flush_finds_the_room(self) -> None:
        with self.started("--default-engine", "memory", "--default-history", "0").redis() as redis:
            for flush in ("FLUSHALL", "FLUSHDB"):
                attempts = (self.flush_finds_room(redis, flush) for _ in range(3))
                self.assertTrue(any(attempts), f"{flush} made no room in time, or waited for each database")

    def test_select_finds_a_database_that_was_dropped_and_made_anew(self) -> None:
        node = self.in_memory()
        with node.redis() as redis:
            redis("SELECT", 9)
            self.assertEqual(node.http("DELETE", "/v1/keyspaces/redis%2F9").status, 204)
            self.assertEqual(node.http("POST", "/v1/keyspaces", {"name": "redis/9"}).status, 201)
            self.assertEqual(redis.pipeline([("SELECT", 9), ("SET", "k", "v")]), ["OK", "OK"])

    def test_info_has_the_fields_that_dashboards_read(self) -> None:
        with self.in_memory().redis() as redis:
            names = {line.split(":")[0] for line in redis("INFO").decode().splitlines()}
            wanted = {"expired_keys", "evicted_keys", "used_memory_rss", "instantaneous_ops_per_sec", "used_cpu_sys"}
            self.assertEqual(wanted - names, set())
            self.assertIn("GET", str(redis("CONFIG", "HELP")))

    def test_info_counts_the_other_nodes_as_replicas(self) -> None:
        for node in self.cluster(3, "--default-engine", "memory"):
            redis = self.enterContext(node.redis())
            self.eventually(lambda redis=redis: b"connected_slaves:2" in redis("INFO", "replication"))

    def test_a_key_that_is_read_is_not_idle(self) -> None:
        with self.in_memory().redis() as redis:
            redis("SET", "k", "v")
            self.eventually(lambda: redis("OBJECT", "IDLETIME", "k") >= 1)
            self.eventually(lambda: redis.pipeline([("GET", "k"), ("OBJECT", "IDLETIME", "k")])[1] == 0)


if __name__ == "__main__":
    unittest.main()
