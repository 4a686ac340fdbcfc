"""A test case for transactions, watches and leases over gRPC."""

# mypy: allow-untyped-calls
from typing import Any

from harness.grpc_case import GrpcTestCase, outcomes_of, read
from harness.grpc_client import name_of
from harness.grpc_streams import PARTS, SPLITS, Stream, Watcher


def add(key: bytes, by: int = 1) -> dict[str, Any]:
    return {"key": key, "increment": by}


def told(transactions: list[list[Any]]) -> list[list[str]]:
    return [sorted(f"{name_of(e, 'kind')[5:].lower()} {e.record.key.decode()}" for e in each) for each in transactions]


class Native(GrpcTestCase):
    """A node with two cores, and a keyspace of three shards."""

    def setUp(self) -> None:
        super().setUp()
        self.one = self.started("--cores", "2")
        self.cli(self.one, "keyspace", "create", "parts", *SPLITS)
        self.client = self.connect(self.one)

    def restart(self) -> None:
        self.one.restart_after_kill()
        self.client = self.connect(self.one)

    def execute(self, *operations: dict[str, Any], **more: Any) -> Any:
        return self.client.Execute(**{"call": PARTS, "then": operations, **more})

    def values(self, *keys: bytes) -> list[bytes | None]:
        found = outcomes_of(self.client, [read(key) for key in keys], **PARTS)
        return [each.record.value if each.HasField("record") else None for each in found]

    def watcher(self, **start: Any) -> Watcher:
        start.setdefault("call", PARTS)
        watcher = Watcher(self.client, **start)
        self.addCleanup(watcher.close)
        return watcher

    def interaction(self, **call: Any) -> Stream:
        stream = Stream(self.client, "Interact")
        self.addCleanup(stream.close)
        stream.send(begin={**PARTS, **call})
        return stream
