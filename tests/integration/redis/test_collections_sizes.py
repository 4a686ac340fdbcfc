"""Trims and scripts of any size, the deletion of replaced collections, and sizes in bytes."""

# mypy: allow-untyped-calls
import json
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.cluster import ClusterTestCase, leader_of, metric

COUNT = 105_000  # a command of a cluster otherwise has at most 100,000 operations
FILL_STREAM = "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'f', ARGV[2]) end"
FILL_RANKS = "for i = ARGV[1], ARGV[2] do redis.call('ZADD', KEYS[1], i, 'member' .. i) end"
CLEAR_QUEUE = """
for _, key in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do redis.call('DEL', key) end
return redis.call('DEL', KEYS[1])"""


class InACluster(ClusterTestCase):
    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(3)
        leader = self.eventually(lambda: leader_of(self.nodes))
        follower = next(node for node in self.nodes if node is not leader)
        self.redis = self.enterContext(follower.redis(timeout=120))

    def test_a_long_stream_is_capped_and_its_pages_go(self):
        for _ in range(COUNT // 5000):
            self.redis("EVAL", FILL_STREAM, 1, "events", 5000, "v" * 300)

        last = self.redis("XADD", "events", "MAXLEN", 1000, "*", "f", "v")

        entries = self.redis("XRANGE", "events", "-", "+")
        self.assertEqual((len(entries), entries[-1][0]), (1000, last))
        self.eventually(lambda: self.redis("MEMORY", "USAGE", "events") < 400_000, seconds=120)
        self.assertEqual(self.redis("XRANGE", "events", "-", "+"), entries)

    def test_a_script_writes_more_than_100_000_keys(self):
        for first in range(0, COUNT, 5000):
            keys = [f"job:{number}" for number in range(first, first + 5000)]
            self.redis("MSET", *(word for key in keys for word in (key, "v")))
            self.redis("RPUSH", "queue", *keys)

        self.assertEqual(self.redis("EVAL", CLEAR_QUEUE, 1, "queue"), 1)

        self.assertEqual(self.redis("DBSIZE"), 0)


class OnOneNode(ClusterTestCase):
    def setUp(self):
        super().setUp()
        self.one = self.node("n1").start()
        self.redis = self.enterContext(self.one.redis(timeout=120))

    def test_members_of_a_large_trim_are_gone_at_once_and_can_come_back(self):
        self.redis("SELECT", 1)
        self.redis("EVAL", FILL_RANKS, 1, "z", 1, 20_000)
        full = self.redis("MEMORY", "USAGE", "z")

        replies = self.redis.pipeline([
            ("ZREMRANGEBYSCORE", "z", 2001, 18_000), ("ZSCORE", "z", "member9000"), ("ZREM", "z", "member9001"),
            ("ZADD", "z", 9002, "member9002"), ("COPY", "z", "copy"), ("ZSCAN", "z", 0, "COUNT", 100_000),
        ])  # fmt: skip

        self.assertEqual(replies[:5], [16_000, None, 0, 1, 1])
        self.assertEqual(len(replies[5][1]), 2 * 4001)
        for key in ("z", "copy"):
            self.eventually(lambda key=key: self.redis("MEMORY", "USAGE", key) < full / 3)
            self.assertEqual(self.redis("ZMSCORE", key, "member9000", "member9002"), [None, b"9002"])

    def assert_bounded(self, client_count, round_count, *words):
        """Each client repeats a command that replaces its own key, which stands in the place of None."""

        def repeat(client):
            with self.one.redis(timeout=120) as redis:
                for _ in range(round_count):
                    redis(*(f"t{client}" if word is None else word for word in words))
                    yield metric(self.one, "kvstore_storage_memory_bytes")

        with ThreadPoolExecutor(client_count) as pool:
            samples = list(pool.map(lambda client: list(repeat(client)), range(client_count)))
        # Without deletion, memory grows to the end. With it, memory falls again after each rise.
        lowest = min(max(one[turn] for one in samples) for turn in range(round_count * 2 // 3, round_count))
        self.assertLess(lowest, 56 << 20)

    def test_the_results_of_slow_commands_do_not_pile_up(self):
        self.redis("EVAL", FILL_RANKS, 1, "z", 1, 30_000)
        self.assert_bounded(2, 30, "ZUNIONSTORE", None, 1, "z")

    def test_the_results_of_fast_commands_do_not_pile_up(self):
        self.redis("RPUSH", "list", *[b"v" * 600] * 1000)
        self.assert_bounded(8, 30, "COPY", "list", None, "REPLACE")

    def test_copies_from_another_database_do_not_pile_up(self):
        self.redis("RPUSH", "list", *[b"v" * 600] * 1000)
        self.assert_bounded(8, 30, "COPY", "list", None, "DB", 1, "REPLACE")

    def test_memory_usage_and_the_report_count_the_elements(self):
        self.redis("RPUSH", "jobs:small", *[b"v" * 500] * 20_000)
        self.redis("RPUSH", "jobs:large", *[b"v" * 5000] * 1000)

        report = json.loads(self.cli(self.one, "report", "-o", "json"))

        reported = {item["key"]: item["bytes"] for item in report["longest"]}
        for key, size in (("jobs:small", 10_000_000), ("jobs:large", 5_000_000)):
            self.assertAlmostEqual(self.redis("MEMORY", "USAGE", key), size, delta=size / 10)
            self.assertAlmostEqual(reported[key], size, delta=size / 10)
        self.assertEqual(report["bytes"], sum(reported.values()))


if __name__ == "__main__":
    unittest.main()
