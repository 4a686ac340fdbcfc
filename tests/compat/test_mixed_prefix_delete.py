"""An older node refuses a prefix delete and its dry run, and applies the steps that a newer one sends."""

import subprocess
import unittest

import grpc

from harness.grpc_client import Grpc
from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_2_0, V0_3_0
from harness.server import BINARY, clean_environment


class MixedPrefixDelete:
    def test_only_a_new_node_accepts_it(self):
        old, ours, _ = self.mixed_cluster(self.released, BINARY, self.released)
        self.lead(old)
        redis = self.enterContext(old.redis())
        redis("MSET", "b", "v", *(word for i in range(4500) for word in (f"a:{i}", "v")))
        for more in ([], ["--dry-run"]):
            words = [BINARY, "delete", "--prefix", "a:", *more, "--endpoints", f"127.0.0.1:{old.http_port}"]
            ended = subprocess.run(words, env=clean_environment(), capture_output=True, text=True, check=False)
            self.assertIn("version 0.4.0", ended.stderr)
            self.assertNotEqual(ended.returncode, 0)
        client = Grpc(old.grpc_port)
        self.addCleanup(client.channel.close)
        with self.assertRaises(grpc.RpcError) as caught:
            client.DeleteRange(range={"prefix": b"a:"}, in_steps=True)
        self.assertEqual(caught.exception.code(), grpc.StatusCode.UNIMPLEMENTED)
        self.assertEqual(ours.http("DELETE", "/v1/keys?prefix=a:&dry_run").json()["deleted"], 4500)

        request = ("DELETE", "/v1/keys?prefix=a:", None, {"Idempotency-Key": "once"})
        first = ours.http(*request).json()
        redis("SET", "a:new", "v")

        self.assertEqual((first["deleted"], ours.http(*request).json()), (4500, first))
        self.assertEqual(redis("KEYS", "*"), [b"a:new", b"b"])
        self.assertEqual(old.http("POST", "/v1/undo", {"prefix": "a:", "to": first["undo_to"]}).json()["back"], 4500)


class From020(MixedPrefixDelete, MixedClusterTestCase):
    release = V0_2_0


class From030(MixedPrefixDelete, MixedClusterTestCase):
    release = V0_3_0


if __name__ == "__main__":
    unittest.main()
