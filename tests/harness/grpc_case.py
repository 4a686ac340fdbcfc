"""A test case with gRPC clients, and builders of requests."""

# mypy: allow-untyped-calls, no-warn-return-any
import contextlib
from collections.abc import Iterator
from typing import Any

import grpc  # type: ignore[import-untyped]
from harness.cluster import ClusterTestCase
from harness.grpc_client import Grpc, error_of, name_of
from harness.server import Server

Code = grpc.StatusCode


def put(key: bytes, value: bytes = b"v", **more: Any) -> dict[str, Any]:
    return {"key": key, "put": {"value": value}, **more}


def read(key: bytes) -> dict[str, Any]:
    return {"key": key, "read": {}}


def outcomes_of(client: Grpc, operations: list[dict[str, Any]], **call: Any) -> list[Any]:
    replies = list(client.Batch([{"operations": operations, "call": call}]))
    assert [reply.more for reply in replies] == [True] * (len(replies) - 1) + [False]
    return sorted((outcome for reply in replies for outcome in reply.outcomes), key=lambda outcome: outcome.index)


def scanned(client: Grpc, **request: Any) -> list[bytes]:
    return [record.key for page in client.Scan(**request) for record in page.records]


class GrpcTestCase(ClusterTestCase):
    def connect(self, node: Server, **options: Any) -> Grpc:
        assert node.grpc_port
        client = Grpc(node.grpc_port, **options)
        self.addCleanup(client.channel.close)
        return client

    @contextlib.contextmanager
    def fails(self, code: Any, reason: str, words: str = "") -> Iterator[None]:
        with self.assertRaises(grpc.RpcError) as caught:
            yield
        self.assertEqual(caught.exception.code(), code, caught.exception.details())
        self.error = error_of(caught.exception)
        self.assertEqual(name_of(self.error, "reason"), f"REASON_{reason}")
        self.assertEqual(name_of(self.error, "effect"), "EFFECT_NONE")
        self.assertIn(words, caught.exception.details())
