"""No node runs an all-or-nothing transaction as a plain one, before or during an upgrade."""

import unittest

import grpc

from harness.grpc_client import Grpc
from harness.mixed_cluster import MixedClusterTestCase
from harness.released import NEWEST_LEVEL, V0_1_0, V0_2_0
from harness.server import BINARY

BODY = {"all_or_nothing": True, "operations": [{"op": "put", "key": "k", "value": "v"}]}


class MixedAllOrNothing:
    def test_it_is_refused_until_the_upgrade_is_finalized(self):
        old, ours, _ = self.mixed_cluster(self.released, BINARY, BINARY)
        for node, status, words in ((old, *self.refusal), (ours, 501, "kvstore cluster upgrade")):
            answer = node.http("POST", "/v1/transaction", BODY)
            self.assertEqual(answer.status, status, answer.data)
            self.assertIn(words, answer.json()["detail"])
        for node in (old, ours) if self.release == V0_2_0 else (ours,):
            client = Grpc(node.grpc_port)
            self.addCleanup(client.channel.close)
            with self.assertRaises(grpc.RpcError) as caught:
                client.ExecuteAtomic(then=[{"key": b"k", "put": {"value": b"v"}}])
            self.assertEqual(caught.exception.code(), grpc.StatusCode.UNIMPLEMENTED)
        self.assertEqual(ours.http("GET", "/v1/keys/k").status, 404)

        self.restart_with(old, BINARY)
        self.eventually(lambda: self.upgrade(ours)["can_end"])
        self.cli(ours, "cluster", "upgrade")

        self.assertEqual(self.upgrade(ours)["level"], NEWEST_LEVEL)
        self.eventually(lambda: old.http("POST", "/v1/transaction", BODY).status == 200)


class From010(MixedAllOrNothing, MixedClusterTestCase):
    release = V0_1_0
    refusal = (404, "")


class From020(MixedAllOrNothing, MixedClusterTestCase):
    release = V0_2_0
    refusal = (400, "all_or_nothing")


if __name__ == "__main__":
    unittest.main()
