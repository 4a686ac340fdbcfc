"""A server with a keyspace of three shards, whose answers are held to api/openapi.yaml."""

# mypy: disable-error-code="no-untyped-call"

from typing import Any

from harness.contract import Contract
from harness.server import ServerTestCase

SPACE = "keyspace=parts"


class ShardsTestCase(ServerTestCase):
    """Keys that begin with a, m and z are in different shards."""

    def setUp(self) -> None:
        super().setUp()
        self.contract = Contract()
        self.node = self.started()
        made = self.node.http("POST", "/v1/keyspaces", {"name": "parts", "split_at": ["h", "t"]})
        self.assertEqual(made.status, 201, made.data)

    def call(self, method: str, target: str, body: Any = None, status: int = 200, once: str = "") -> Any:
        """A request in the keyspace, with `once` as its Idempotency-Key. Returns: its JSON."""
        target += ("&" if "?" in target else "?") + SPACE
        answer = self.node.http(method, target, body, {"Idempotency-Key": once} if once else {})
        self.assertEqual(answer.status, status, answer.data[:500])
        self.contract.check(method, target, answer)
        return answer.json() if answer.data else None

    def put_all(self, values: dict[str, str], **more: Any) -> None:
        """In one transaction."""
        operations = [{"op": "put", "key": key, "value": value, **more} for key, value in values.items()]
        self.call("POST", "/v1/transaction", {"operations": operations})

    def values(self, query: str = "") -> dict[str, str]:
        return {row["key"]: row["value"] for row in self.call("GET", "/v1/keys" + query)["keys"]}
