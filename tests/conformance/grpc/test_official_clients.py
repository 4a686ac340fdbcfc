"""The official clients of gRPC on a real node. `./dev conformance grpc` builds them and runs this."""

import json
import pathlib
import subprocess
import unittest

from harness.server import ServerTestCase

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUILT = ROOT / "build" / "grpc"


class OfficialClients(ServerTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.address = f"127.0.0.1:{self.started().grpc_port}"

    def output_of(self, *command: str | pathlib.Path) -> str:
        ended = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(ended.returncode, 0, ended.stderr)
        return ended.stdout

    def test_grpc_go(self) -> None:
        self.output_of(BUILT / "go" / "check", self.address, "go")

    def test_grpc_js(self) -> None:
        self.output_of("node", BUILT / "js" / "check.mjs", self.address, "js", ROOT / "api")

    def test_grpc_cpp(self) -> None:
        self.output_of(BUILT / "cpp" / "check", self.address, "cpp")

    def test_grpcurl_finds_everything_by_reflection(self) -> None:
        grpcurl = (BUILT / "go" / "grpcurl", "-plaintext")
        own = {name for name in self.output_of(*grpcurl, self.address, "list").split() if name.startswith("kvstore")}
        self.assertEqual(len(own), len(list((ROOT / "api/kvstore/v1").glob("*.proto"))) - 1)
        self.assertIn("rpc ListNodes", self.output_of(*grpcurl, self.address, "describe"))
        self.output_of(*grpcurl, "-d", '{"key": "YQ==", "value": "Yg=="}', self.address, "kvstore.v1.KvService/Put")
        found = self.output_of(*grpcurl, "-d", '{"key": "YQ=="}', self.address, "kvstore.v1.KvService/Get")
        self.assertEqual(json.loads(found)["record"]["value"], "Yg==")


if __name__ == "__main__":
    unittest.main()
