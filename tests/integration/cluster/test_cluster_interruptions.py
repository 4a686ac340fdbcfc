"""A disk that turns read-only, and nodes that stop while a shard's state is being sent."""

import concurrent.futures
import contextlib
import random
import time
import unittest

from harness.chaos.disks import Disk, NotHere, run
from harness.cluster import ClusterTestCase, metric, status, voters
from harness.server import OK, RedisError, key_path

# At this rate the state takes four minutes, four times as long as any wait of these tests.
SLOW_STATES = ("--cluster-state-rate", "32KiB", "--default-engine", "memory")
VALUE_BYTES = 64 << 10
VALUES = 128


def is_receiving(node, shard):
    with contextlib.suppress(OSError):
        return any(node.data_dir.glob(f"shards/{shard}/incoming*"))
    return False


class ReadOnlyDisk(ClusterTestCase):
    def node_on_a_failed_disk(self, name="n1"):
        try:
            disk = Disk(self.folder, name)
            self.addCleanup(disk.close)
            node = self.started(data_dir=disk.place / "data")
            self.assertEqual(node.http("PUT", key_path("before"), {"value": "1"}).status, 201)
            # As after a device error. A plain "remount,ro" is refused while files are open.
            run("mount", "-o", "remount,abort", disk.place)
        except NotHere as why:
            self.skipTest(f"no file system that can turn read-only: {why}")
        return node

    def test_http_answers_unavailable(self):
        # If a write in the background fails first, the node refuses ours without trying it. Then take a new node.
        for attempt in range(10):
            node = self.node_on_a_failed_disk(f"n{attempt}")
            first, second = (node.http("PUT", key_path("k"), {"value": "1"}) for _ in range(2))

            self.assertEqual((first.status, second.status), (503, 503), (first.data, second.data))
            self.assertEqual(second.json()["effect"], "none")
            if first.json()["effect"] == "unknown":
                self.assertIn(b"Read-only file system", first.data)
                return
        self.fail("a write that reached the failed disk must have an unknown effect")

    def test_redis_does_not_answer_with_a_denied_permission(self):
        with self.node_on_a_failed_disk().redis() as client, self.assertRaises(RedisError) as caught:
            client("SET", "k", "1")

        self.assertNotIn("NOPERM", str(caught.exception))


class KeyspaceThatIsDown(ClusterTestCase):
    def test_its_change_does_not_fail_those_that_wait_behind_it(self):
        nodes = self.cluster(3)
        self.cli(nodes[0], "keyspace", "create", "single", "--replication-factor", "1")
        holder = self.reach(lambda: next((n for n in nodes if voters(n, "single")), None), "the replica")
        holder.kill()
        node = next(one for one in nodes if one is not holder)
        self.eventually(lambda: node.http("POST", "/v1/keyspaces", {"name": "first"}).status in (201, 409))

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            stuck = [pool.submit(node.http, "PATCH", "/v1/keyspaces/single", {"history": "1m"}) for _ in range(4)]
            self.reach(
                lambda: metric(node, "kvstore_http_connections_open") > len(stuck) or all(f.done() for f in stuck),
                "the changes to arrive",
            )
            time.sleep(1)  # duration: the next request arrives this much later, so its deadline is later too
            behind = node.http("POST", "/v1/keyspaces", {"name": "second"})

        self.assertLessEqual({each.result().status for each in stuck}, {503, 504})
        self.assertTrue(any(b"keyspace cannot be reached now" in each.result().data for each in stuck))
        self.assertEqual(behind.status, 201, behind.data)


class StateUnderWay(ClusterTestCase):
    def only_copy(self, count):
        """Returns: a filled shard that has one copy, its node, and the other nodes."""
        nodes = self.cluster(count, "--replication-factor", "1", *SLOW_STATES)
        self.cli(nodes[0], "keyspace", "create", "single")
        holder = self.reach(lambda: next((n for n in nodes if voters(n, "single")), None), "the replica")
        for number in range(VALUES):
            value = {"value": random.randbytes(VALUE_BYTES // 2).hex()}
            answer = holder.http("PUT", key_path(f"k{number}") + "?keyspace=single", value)
            self.assertEqual(answer.status, 201, answer.data)
        shard = next(one["shard"] for one in status(holder)["shards"] if one["keyspace"] == "single")
        return shard, holder, [node for node in nodes if node is not holder]

    def sending_node(self):
        shard, holder, (heir, _) = self.only_copy(3)
        self.cli(holder, "shard", "move", str(shard), "--from", holder.name, "--to", heir.name, "--wait", "0")
        self.eventually(lambda: is_receiving(heir, shard))
        return shard, holder

    def test_a_stop_does_not_wait_for_the_state(self):
        _, holder = self.sending_node()

        self.assertEqual(holder.terminate(), OK)

    def test_a_drop_does_not_wait_for_the_state(self):
        shard, holder = self.sending_node()

        self.cli(holder, "keyspace", "drop", "single")

        self.eventually(lambda: not (holder.data_dir / f"shards/{shard}").exists())

    def test_the_only_copy_outlasts_an_empty_node_under_the_name_of_its_leaving_node(self):
        shard, holder, others = self.only_copy(4)
        self.cli(holder, "node", "decommission", holder.name, "--wait", "0")
        self.eventually(lambda: any(is_receiving(node, shard) for node in others))
        holder.kill()
        empty = self.node(holder.name, "--join", others[0].peer_address)
        empty.data_dir = self.folder / "empty"
        empty.spawn()
        self.eventually(lambda: "live voters" in empty.log() or "  grpc " in empty.log(), seconds=60)
        empty.kill()

        holder.start()

        def is_served():
            self.assertTrue((holder.data_dir / f"shards/{shard}").exists(), "the only copy was deleted")
            return others[0].http("GET", key_path("k0") + "?keyspace=single").status == 200

        self.eventually(is_served)


if __name__ == "__main__":
    unittest.main()
