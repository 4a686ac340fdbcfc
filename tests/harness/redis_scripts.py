"""Steps that the tests of scripts, hashes and sets share."""

# mypy: allow-untyped-calls
import subprocess
from typing import Any

from harness.cluster import ClusterNode, ClusterTestCase, metric, shard_records, status, wait_settled
from harness.server import BINARY, Redis, RedisError, Server, clean_environment, encode_command

WRITES = "redis.call('set', 'written', 1) redis.call('hset', 'hash', 'a', 1) redis.call('publish', 'news', 'x') "
SLOW_PROGRAMS = "kvstore_programs_slow_total"

TINY_BUDGET = ("--lsm-memory-bytes", "1MiB", "--wal-segment-bytes", "1MiB")
FIELDS_PER_COMMAND = 1000
REPLY_SECONDS = 120
# The most that a reply to HGETALL can hold, with fields of the size that check_large_hash() writes.
FIELDS_IN_A_REPLY_MAX = 2_000_000


class ProgramTestCase(ClusterTestCase):
    def client(self, node: Server, database: int = 0) -> Redis:
        redis: Redis = node.redis(timeout=REPLY_SECONDS)
        self.addCleanup(redis.close)
        redis("SELECT", database)
        return redis

    def make_leader(self, nodes: list[ClusterNode], leader: ClusterNode) -> None:
        """Of `default`."""
        wait_settled(*nodes)
        shard = next(shard["id"] for shard in shard_records(leader) if shard["keyspace"] == "default")
        self.move_leader(shard, leader)
        wait_settled(*nodes)

    def move_leader(self, shard: int, leader: ClusterNode) -> None:
        """It becomes the preferred leader, so that balancing does not move it again."""

        def leads() -> bool:
            leader.http("POST", f"/v1/cluster/shards/{shard}/leader", {"node": leader.name})
            seen = status(leader)
            return any(one["shard"] == shard and one["leader"] == seen["node_number"] for one in seen["shards"])

        self.reach(leads, f"{leader.name} to lead")

    def check_large_hash(
        self, node: Server, count: int, resident_bytes_max: int | None = None, late_flags: tuple[str, ...] = ()
    ) -> None:
        """Builds a hash beyond the node's memory budget, reads it after a crash, and deletes it.

        With `late_flags`, the node restarts with those before it gets the last hundredth of the fields.
        """

        def pair(number: int) -> tuple[bytes, bytes]:
            return b"field:%010d" % number, b"%032d" % number

        redis = self.client(node)
        for begin in range(0, count, FIELDS_PER_COMMAND):
            if late_flags and begin >= count - count // 100 and node.flags != list(late_flags):
                self.assertEqual(node.terminate(), 0)
                node.flags = list(late_flags)
                redis = self.client(node.start())
            words = (word for number in range(begin, begin + FIELDS_PER_COMMAND) for word in pair(number))
            self.assertEqual(redis("HSET", "large", *words), FIELDS_PER_COMMAND)
        if resident_bytes_max:
            self.assertLess(node.memory_bytes(), resident_bytes_max)

        redis = self.client(node.restart_after_kill())
        self.assertEqual([redis("HLEN", "large"), redis("DBSIZE"), redis("KEYS", "*")], [count, 1, [b"large"]])
        fields, values = zip(*map(pair, range(0, count, count // 200)))

        def is_read_from_disk() -> bool:
            script = "return redis.call('hmget', 'large', unpack(ARGV))"
            self.assertEqual(redis("EVAL", script, 0, *fields), list(values))
            self.assertEqual(redis("HMGET", "large", *fields), list(values))
            return bool(metric(node, "kvstore_storage_cold_reads_total") > 0)

        self.eventually(is_read_from_disk)
        cursor, scanned = None, 0
        while cursor != b"0":
            cursor, page = redis("HSCAN", "large", cursor or 0, "COUNT", 5000)
            scanned += len(page) // 2
        self.assertEqual(scanned, count)
        if count > FIELDS_IN_A_REPLY_MAX:
            self.assertRaisesRegex(RedisError, "HSCAN", redis, "EVAL", "return redis.call('hgetall', 'large')", 0)

        self.assertEqual(redis.pipeline([("DEL", "large"), ("HSET", "large", "a", 1), ("HLEN", "large")]), [1, 1, 1])
        self.stop_and_verify(node)

    def stop_and_verify(self, node: Server) -> None:
        self.assertEqual(node.terminate(), 0)
        verified = subprocess.run(
            [BINARY, "verify-data", node.data_dir], env=clean_environment(), capture_output=True, text=True, check=False
        )
        self.assertEqual(verified.returncode, 0, verified.stdout + verified.stderr)


def next_text(subscriber: Redis) -> Any:
    """A message that never arrives is a wrong result, not a timeout to retry."""
    try:
        return subscriber.read()[-1]
    except TimeoutError:
        raise AssertionError("a message was lost") from None


class ScriptCase(ProgramTestCase):
    def start_slow_script(self, entry: Server, leader: Server, script: str) -> Redis:
        """Returns: the connection that waits for its reply, once it runs on `leader`."""
        before = metric(leader, SLOW_PROGRAMS)
        redis = self.client(entry)
        redis.send_raw(encode_command("EVAL", script, 0))
        self.reach(lambda: metric(leader, SLOW_PROGRAMS) > before, "the script to run")
        return redis

    def assert_stopped(self, node: Server, error: str, *scripts: str) -> None:
        """Each script fails with the error, and none of its writes or messages takes effect."""
        redis, subscriber = self.client(node), self.client(node)
        subscriber("SUBSCRIBE", "news")
        for script in scripts:
            with self.subTest(script):
                self.assertRaisesRegex(RedisError, error, redis, "EVAL", WRITES + script, 0)
                self.assertEqual(redis("DEL", "written", "hash"), 0)
                redis("EVAL", "redis.call('publish', 'news', 'next')", 0)
                self.assertEqual(next_text(subscriber), b"next")
