"""FLUSHDB and the sweep of history cost the event loop little.

The tests measure processor time, which other load on the machine does not change.
"""

import time
import unittest

from harness.cluster import ClusterTestCase
from harness.server import Redis, Server, cpu_seconds
from harness.waiting import wait_until

KEYS = 60_000


def loop_seconds(node: Server) -> float:
    """Processor time of the main thread, which runs the event loop."""
    return cpu_seconds(node, str(node.process.pid))


def load(client: Redis) -> None:
    for first in range(0, KEYS, 1000):
        client("MSET", *(word for i in range(first, first + 1000) for word in (f"key{i}", "old")))


class LargeDeletes(ClusterTestCase):
    def flush_cheaply(self, node: Server, client: Redis, *commands: tuple[str, ...]) -> None:
        """The sweep of the flushed records may begin before the answer is read, so the best try counts."""
        shares: list[float] = []
        while len(shares) < 5 and min(shares, default=1) >= 1 / 4:
            began = loop_seconds(node)
            load(client)
            loaded = loop_seconds(node)
            client.pipeline(commands)
            shares.append((loop_seconds(node) - loaded) / (loaded - began))
        self.assertLess(min(shares), 1 / 4, shares)

    def test_a_flush_is_cheap_keeps_the_past_and_survives_a_crash(self) -> None:
        for engine in ("lsm", "memory"):
            node = self.started("--default-engine", engine, data_dir=self.folder / engine)
            with node.redis() as client:
                self.flush_cheaply(node, client, ("MULTI",), ("SET", "a", "1"), ("FLUSHDB",), ("EXEC",))
                client("SET", "key9", "new")
                client("SAVE")
            node.restart_after_kill()
            with node.redis() as client:
                self.assertEqual(client("MGET", "a", "key9", "key9999"), [None, b"new", None])
                self.assertEqual(client("KEYS", "*"), [b"key9"])
            past = node.http("GET", f"/v1/keys/key9999?revision={KEYS // 1000}")
            self.assertEqual(past.json()["value"], "old")
            node.terminate()

    def test_a_flush_of_several_shards_is_cheap_on_a_cluster(self) -> None:
        nodes = self.cluster(3, "--cores", "1")
        self.cli(nodes[0], "keyspace", "create", "redis/1", "--split-at", "g,n")
        with nodes[0].redis() as client:
            client("SELECT", "1")
            self.flush_cheaply(nodes[0], client, ("FLUSHALL",))
        for node in nodes:
            with node.redis() as client:
                client("SELECT", "1")
                self.assertEqual(client("MGET", "key1", "key9999"), [None, None])
                self.assertEqual(client("DBSIZE"), 0)

    def test_old_history_goes_for_less_than_it_cost_to_write(self) -> None:
        node = self.started()
        wait_until(lambda: node.http("GET", "/v1/cluster/upgrade").json()["done"], "the upgrade of new shards")
        began = cpu_seconds(node)
        with node.redis() as client:
            for _ in range(15):  # far more than the node spends on waiting
                load(client)
            client("SAVE")
        loaded = cpu_seconds(node)
        self.assertEqual(node.http("PATCH", "/v1/keyspaces/default", {"history": "1s"}).status, 200)
        # Not by reading the past, which costs more than the removal that is measured.
        self.eventually(lambda: node.http("GET", "/v1/status").json()["shards"][-1]["compacted_revision"] > 1)
        time.sleep(2)  # duration: the window in which the cost of the removal is measured
        self.assertLess(cpu_seconds(node) - loaded, (loaded - began) / 2)
        self.assertEqual(node.http("GET", "/v1/keys/key1?revision=1").status, 410)


if __name__ == "__main__":
    unittest.main()
