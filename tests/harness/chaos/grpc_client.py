"""A client of the faults' histories that speaks gRPC."""

from typing import Any

import grpc  # type: ignore[import-untyped]

from harness.chaos.clients import ANSWER_SECONDS, Client, Refused, Unknown
from harness.grpc_client import Grpc, error_of, name_of

Answer = dict[str, Any]


class Connection(Grpc):
    def close(self) -> None:
        self.channel.close()


def failure_of(error: Any) -> Exception:
    return (Refused if name_of(error, "effect") == "EFFECT_NONE" else Unknown)(error.message)


class GrpcClient(Client):
    connection: Any

    def connect(self, node: Any) -> Connection:
        connection = Connection(node.grpc_port, host=node.host, login=node.login)
        try:
            list(connection.Batch([], timeout=ANSWER_SECONDS))  # A call on no connection would count as unknown.
        except grpc.RpcError as error:
            connection.close()
            raise ConnectionError from error
        return connection

    def own_operation(self, key: str) -> None:
        value = self.fresh_value()  # type: ignore[no-untyped-call]
        self.do("compare-and-set", key, value=value, expected=self.last_seen.get(key))  # type: ignore[no-untyped-call]

    def call(self, method: str, **fields: Any) -> Any:
        try:
            return getattr(self.connection, method)(timeout=ANSWER_SECONDS, **fields)
        except grpc.RpcError as error:
            if "grpc-status-details-bin" not in dict(error.trailing_metadata() or ()):
                raise Unknown(f"broken: {error.code().name}") from error
            raise failure_of(error_of(error)) from error

    def write(self, key: str, value: str) -> Answer:
        return {"revision": self.call("Put", key=key.encode(), value=value.encode()).revision}

    def read(self, key: str) -> Answer:
        reply = self.call("Get", key=key.encode())
        if not reply.HasField("record"):
            return {"observed": None}
        return {"observed": reply.record.value.decode(), "revision": reply.record.revision}

    def delete(self, key: str) -> Answer:
        return {"number": int(self.call("Delete", key=key.encode()).deleted)}

    def increment(self, key: str, by: int) -> Answer:
        return {"number": self.call("Execute", then=[{"key": key.encode(), "increment": by}]).outcomes[0].number}

    def compare_and_set(self, key: str, value: str, expected: str | None) -> Answer:
        test: Answer = {"present": False} if expected is None else {"value": expected.encode()}
        reply = self.call("Execute", conditions=[{"key": key.encode(), "test": test}],
                          then=[{"key": key.encode(), "put": {"value": value.encode()}}])  # fmt: skip
        return {"matched": True, "revision": reply.revision} if reply.conditions_held else {"matched": False}
