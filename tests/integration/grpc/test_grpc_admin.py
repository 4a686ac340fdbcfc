"""Keyspaces and the cluster, administered over gRPC."""

import unittest

import grpc

from harness.grpc_case import GrpcTestCase
from harness.released import NEWEST_LEVEL

Code = grpc.StatusCode


class Administration(GrpcTestCase):
    def test_keyspaces_are_those_of_the_http_api_from_any_core(self) -> None:
        node = self.started("--cores", "3")
        first, second, third = (self.connect(node) for _ in range(3))
        made = first.CreateKeyspace(name="a/b", engine="ENGINE_MEMORY", history_ms=0, split_at=[b"\xff"]).keyspace
        shown = node.http("GET", "/v1/keyspaces/a/b").json()
        self.assertEqual((shown["engine"], shown["shards"], made.history_ms), ("memory", list(made.shards), 0))
        self.assertEqual(second.GetKeyspace(name="a/b").keyspace, made)
        changed = third.ChangeKeyspace(name="a/b", history_ms=90_000).keyspace
        self.assertEqual((changed.history_ms, changed.replication_factor), (90_000, made.replication_factor))
        self.assertEqual([each.name for each in second.ListKeyspaces().keyspaces], ["a/b", "default"])
        with self.fails(Code.ALREADY_EXISTS, "ALREADY_EXISTS"):
            third.CreateKeyspace(name="a/b")
        for wrong in ({"name": "a b"}, {"history_ms": 2**64 - 1}, {"replication_factor": 0},
                      {"replication_factor": 8}, {"split_at": [b"b", b"a"]}):  # fmt: skip
            with self.subTest(wrong), self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT"):
                first.CreateKeyspace(**{"name": "c", **wrong})
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT"):
            first.ChangeKeyspace(name="a/b", replication_factor=0)
        second.DropKeyspace(name="a/b")
        with self.fails(Code.NOT_FOUND, "NOT_FOUND"):
            third.GetKeyspace(name="a/b")

    def test_shards_split_and_merge(self) -> None:
        node = self.started("--cores", "2")
        client = self.connect(node)
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", "--split auto"):
            client.SplitShard(name="default", key=b"m")
        made = client.CreateKeyspace(name="events", split="SPLIT_AUTO").keyspace
        self.assertEqual(node.http("GET", "/v1/keyspaces/events").json()["split"], "auto")
        self.assertEqual(client.ChangeKeyspace(name="default", split="SPLIT_AUTO").keyspace.split, made.split)

        self.assertEqual(len(client.SplitShard(name="events", key=b"\xff\x00").keyspace.shards), 2)
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", "no shard begins"):
            client.MergeShards(name="events", key=b"\xff")
        self.assertEqual(len(client.MergeShards(name="events", key=b"\xff\x00").keyspace.shards), 1)

        self.assertNotIn(client.ChangeKeyspace(name="events", split="SPLIT_OFF").keyspace.split, (0, made.split))
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT"):
            client.SplitShard(name="default")
        with self.fails(Code.UNIMPLEMENTED, "UNIMPLEMENTED", "split"):
            client.CreateKeyspace(name="later", split=3)

    def test_a_put_finds_a_keyspace_that_another_node_has_made_anew(self) -> None:
        one, other, _ = (self.connect(node) for node in self.cluster(3))
        for _ in range(5):
            one.CreateKeyspace(name="again")
            self.assertTrue(other.Put(call={"keyspace": "again"}, key=b"a").created)
            one.DropKeyspace(name="again")

    def test_changes_that_queue_without_a_majority_fail_together(self) -> None:
        nodes = self.cluster(3)
        create, request = self.connect(nodes[0]).method("CreateKeyspace")
        for node in nodes[1:]:
            node.kill()
        calls = [create.future(request(name=f"k{number}"), timeout=40) for number in range(30)]
        self.assertNotIn(Code.DEADLINE_EXCEEDED, [call.code() for call in calls])

    def test_nodes_and_shards_are_listed_and_moved(self) -> None:
        nodes = self.cluster(3)
        client = self.connect(nodes[1])
        listed = client.ListNodes(versions=True).nodes
        shown = nodes[0].http("GET", "/v1/cluster/members").json()["members"]
        self.assertEqual([(each.name, each.grpc_address, each.state, each.liveness) for each in listed],
                         [(each["name"], each["addresses"]["grpc"], "active", "alive") for each in shown])  # fmt: skip
        self.assertTrue(all(each.version for each in listed))

        shard = next(each for each in client.ListShards().shards if each.keyspace == "default")
        chosen = next(each for each in listed if each.id != shard.leader)
        self.assertTrue(client.MoveLeader(shard=shard.id, node=chosen.name, wait_ms=30_000).progress.done)
        self.assertIn(chosen.id, [each.preferred_leader for each in client.ListShards().shards])
        client.MoveLeader(shard=shard.id, automatic=True)
        drained = client.ChangeNode(node=str(chosen.id), change="CHANGE_DRAIN", wait_ms=30_000).progress
        self.assertEqual((drained.done, drained.node), (True, chosen.id))
        with self.fails(Code.FAILED_PRECONDITION, "CONFLICT"):
            client.MoveShard(shard=shard.id, to=nodes[1].name, **{"from": nodes[0].name})
        for wrong in ({}, {"automatic": True, "to": "n1"}, {"automatic": True, "wait_ms": 30_001}):
            with self.subTest(wrong), self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT"):
                client.MoveShard(shard=shard.id, **wrong)

        self.assertEqual(set(client.AddNode(name="n4", learner=True).join),
                         {each.peer_address for each in listed if each.id != chosen.id})  # fmt: skip
        self.assertEqual(client.ListNodes().nodes[-1].liveness, "unknown")
        self.assertTrue(client.EndUpgrade(wait_ms=30_000).upgrade.progress.done)
        self.assertEqual(client.GetUpgrade().upgrade.level, NEWEST_LEVEL)


if __name__ == "__main__":
    unittest.main()
