"""Replicas of a quorum keyspace that are away, come and go. Docstrings name reports about Scylla and Riak."""

import concurrent.futures
import functools
import shutil
import time
import unittest
from typing import Any

from harness.chaos.clients import running
from harness.cluster import ClusterNode
from harness.grpc_client import Grpc
from harness.quorum import KEYSPACE, LEVELS, RING, SPACE, QuorumTestCase, RegisterClient, numbered


class Away(QuorumTestCase):
    def check_level(self, node: ClusterNode, level: str, is_served: bool) -> Any:
        """Writes and reads `k`. Returns: the answer to the write."""
        put = self.ask(node, "PUT", "/v1/keys/k", {"value": "v"}, level)
        get = functools.partial(self.ask, node, "GET", "/v1/keys/k", level=level)
        if is_served:
            self.assertIn(put.status, (200, 201), put.data)
            # At `one` the read may ask another replica than the write waited for.
            self.eventually(lambda: get().json().get("version") == put.json()["version"], 30 if level == "one" else 0)
        else:
            self.assertEqual((put.status, get().status, put.json().get("effect")), (503, 503, "none"), put.data)
        return put.json()

    def check_levels(self, node: ClusterNode, *served: str) -> dict[str, Any]:
        return {level: self.check_level(node, level, level in served) for level in LEVELS}

    def test_one_two_and_three_replicas_away_at_each_level(self) -> None:
        nodes = self.quorum_cluster(4)
        self.check_levels(nodes[0], *LEVELS)
        rows = dict(zip(nodes, self.told(nodes[0], "rows"), strict=True))
        other, a, b, c = sorted(nodes, key=rows.get)
        a.kill()
        self.assertIn("2 of 3 replicas responded, 3 are", self.check_levels(other, "one", "quorum")["all"]["detail"])
        b.kill()
        said = self.check_levels(other, "one")
        reason = "1 of 3 replicas responded, 2 are needed; consistency level `one` is still available"
        self.assertIn(reason, said["quorum"]["detail"])
        self.assertFalse(said["one"]["stand_in"])
        with self.away(a, b, c):
            self.assertEqual(self.ask(other, "GET", "/v1/keys/k", level="one").status, 503)
            for kind, body in (("put", {"items": [{"key": "k", "value": "v"}]}), ("delete", {"keys": ["k"]})):
                done = self.ask(other, "POST", f"/v1/batch/{kind}", body, "one").json()
                self.assertEqual((done["level"], done["results"][0]["stand_in"]), ("one", True))
            client = Grpc(other.http_port)
            with client.channel:
                call = {"keyspace": SPACE, "consistency": "CONSISTENCY_ONE"}
                (reply,) = client.Batch([{"call": call, "operations": [{"key": b"k", "put": {"value": b"v"}}]}])
            self.assertTrue(reply.outcomes[0].stand_in, reply)
            last = self.check_levels(other, "one")["one"]
            self.assertTrue(last["stand_in"])
            self.assertIn("(hinted handoff)", self.cli(other, "hints", SPACE))
            other.restart_after_kill()
        self.wait_equal(*nodes)
        self.assertEqual(self.ask(a, "GET", "/v1/keys/k").json()["version"], last["version"])

    def test_a_node_serves_alone_after_all_were_killed_and_a_session_sees_no_less_than_before(self) -> None:
        a, b, c = self.quorum_cluster(3)
        self.write(a, {"k": "old"}, "all")
        with self.away(c):
            token = {"Kvstore-Session": self.ask(a, "PUT", "/v1/keys/k", {"value": "new"}).headers["kvstore-session"]}
            a.kill()
            b.kill()
        self.write(c, {"alone": "v"}, "one")
        self.assertEqual(self.session(c, "one")("GET", "k"), b"old")
        target = f"/v1/keys/k?keyspace={SPACE}&consistency=causal"
        self.assertEqual(c.http("GET", target, None, token).status, 503)
        a.start()
        self.assertEqual(self.eventually(lambda: c.http("GET", target, None, token).json().get("value")), "new")


class Returns(QuorumTestCase):
    def test_deleted_keys_stay_gone_when_a_replica_returns_after_the_grace(self) -> None:
        """scylladb#3560, #8970, #15243: they came back. riak_kv#330: they stayed in listings."""
        a, b, c = self.quorum_cluster(3, grace="1s")
        self.write(a, numbered(100) | {"kept": "v"}, "all")
        with self.away(c):
            self.assertEqual(self.session(a)("DEL", *numbered(100)), 100)
            time.sleep(2.5)  # duration: the replica is away for longer than the grace period
            self.assertRegex(self.cli(a, "hints", SPACE), r"n[12] +n3 +\d+")
            self.assertRegex(self.cli(a, "ring", SPACE), "n3 +away")
            self.assertEqual(a.http("POST", RING + "/repair").status, 503)
        self.assertEqual(self.contents(c), {"kept": "v"})
        self.eventually(lambda: self.told(a, "rows") == [1] * 3 and not any(self.told(a, "hints")))

    def test_the_hints_of_a_stale_node_bring_nothing_back(self) -> None:
        """scylladb#23712: a hint was delivered after the tombstone had gone."""
        a, b, c = self.quorum_cluster(3, "--quorum-stale-after", "2s", grace="1s")
        with self.away(b):
            self.write(a, {"k": "v", "kept": "v"})
            a.kill()
        self.eventually(lambda: self.session(c)("DEL", "k") >= 0)
        self.eventually(lambda: self.told(c, "rows")[1:] == [1, 1])
        self.wait_equal(a.start(), b, c)
        self.assertEqual(self.contents(a, "all"), {"kept": "v"})

    def test_a_wiped_replica_is_filled_and_counts_on(self) -> None:
        """riak_kv#1094: a replica that had forgotten its own writes lost the next ones."""
        a, b, c = self.quorum_cluster(3)
        self.write(a, numbered(200))
        self.session(c)("INCRBY", "n", 5)
        with self.away(c):
            shutil.rmtree(c.data_dir)
        self.wait_equal(a, b, c)
        self.session(c, "all")("INCR", "n")
        self.assertEqual(self.contents(c, "one"), numbered(200) | {"n": "6"})

    def test_a_keyspace_is_dropped_during_repair_and_made_again(self) -> None:
        """scylladb#12373, #3729: repair broke, and nodes hung. A node that missed it all must bring no old key."""
        a, b, c = self.quorum_cluster(3)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            repair = pool.submit(b.http, "POST", RING + "/repair")
            self.assertEqual(a.http("DELETE", KEYSPACE).status, 204)
            self.assertIn(repair.result().status, (200, 404, 503))
        self.create([a, b, c])
        self.write(a, numbered(200), "all")
        with self.away(c):
            self.eventually(lambda: a.http("DELETE", KEYSPACE).status in (204, 404))
            self.cli(a, "keyspace", "create", SPACE, "--replication", "quorum")
            self.write(a, {"new": "v"})
        self.wait_equal(a, b, c)
        self.assertEqual(self.contents(c, "all"), {"new": "v"})


class Recovery(QuorumTestCase):
    def test_a_survivor_keeps_its_parts_with_or_without_the_records(self) -> None:
        nodes = self.quorum_cluster(3, replication_factor=2)
        self.write(nodes[0], numbered(100), "all")
        rows = self.told(nodes[0], "rows")
        for node in nodes:
            node.kill()
        shutil.rmtree(nodes[1].data_dir / "shards" / "1")
        for node, count in zip(nodes[:2], rows, strict=False):
            line = rf"ring +{SPACE} +{count} +- +LOST: \d+ of \d+ partitions"
            self.assertRegex(self.recover(node, expect=1), line)
            self.assertRegex(self.recover(node, "--yes"), line)
        for node in nodes[:2]:
            node.start()
        for node, count in zip(nodes[:2], rows, strict=False):
            self.wait_equal(node, seconds=60)
            self.assertEqual(len(self.contents(node)), count)


class Moves(QuorumTestCase):
    def test_a_node_joins_and_is_decommissioned_without_a_failed_request(self) -> None:
        """riak_kv#1754: writes were lost. riak#305: scans missed keys. scylladb#12220, #14823: deletes were undone."""
        nodes = self.quorum_cluster(3, grace="1s")
        kept, doomed = numbered(500), numbered(100, prefix="doomed")
        self.write(nodes[0], kept | doomed)
        history = self.new_history()
        clients = [RegisterClient(history, nodes, i, stays=True) for i in range(3)]

        def join_and_leave() -> None:
            new = self.node("n4", "--join", nodes[0].peer_address).start()
            self.eventually(lambda: self.told(nodes[0], "parts") == [192] * 4, 60)
            self.assertEqual(self.session(new)("DEL", *doomed), len(doomed))
            self.cli(nodes[0], "node", "decommission", new.name)
            new.kill()

        with running(clients), concurrent.futures.ThreadPoolExecutor() as pool:
            moves = pool.submit(join_and_leave)
            while concurrent.futures.wait([moves], timeout=0.1).not_done:
                self.assertEqual(kept.items() - self.contents(nodes[1]).items(), set())
            moves.result()
        self.assertEqual(([client.failure for client in clients], history.refusals), ([None] * 3, {}))
        nodes[0].restart_after_kill()
        self.wait_equal(*nodes)
        self.assertEqual(self.contents(nodes[0], "all").keys() - history.keys, set(kept))
        self.check_linearizable(history, nodes)

    def test_a_higher_factor_hides_no_key_and_a_cursor_is_good_on_every_node(self) -> None:
        nodes = self.quorum_cluster(3, replication_factor=1)
        self.write(nodes[0], numbered(300))
        sessions = [self.session(node) for node in nodes]
        cursor, keys = sessions[0]("SCAN", 0)
        self.cli(nodes[0], "keyspace", "change", SPACE, "--rf", "3")
        while cursor != b"0":
            cursor, page = sessions[len(keys) % 3]("SCAN", cursor)
            keys += page
        self.assertCountEqual(map(bytes.decode, keys), list(numbered(300)))
        self.eventually(lambda: self.told(nodes[0], "rows") == [300] * 3)


if __name__ == "__main__":
    unittest.main()
