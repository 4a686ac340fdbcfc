"""A client of the etcd API, with messages made from api/etcd for this run."""

# mypy: allow-untyped-calls
import contextlib
import functools
import queue
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

import grpc  # type: ignore[import-untyped]
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory  # type: ignore[import-untyped]

from harness.grpc_client import API, open_channel
from harness.login import Login
from harness.security import SecurityTestCase

ALL = {"key": b"\0", "range_end": b"\0"}
CALL_SECONDS = 60


def write_descriptors(path: str) -> None:
    subprocess.run(["protoc", f"-I{API}", f"-o{path}", "--include_imports", *API.glob("etcd/*.proto")], check=True)


@functools.cache
def methods() -> dict[str, tuple[str, str, Any, Any]]:
    """By name: the path, the kind of call, and the classes of its requests and responses."""
    with tempfile.NamedTemporaryFile() as made:
        write_descriptors(made.name)
        files = descriptor_pb2.FileDescriptorSet.FromString(made.read()).file
    pool = descriptor_pool.DescriptorPool()
    for file in files:
        pool.Add(file)
    classes = message_factory.GetMessageClassesForFiles([file.name for file in files], pool)
    return {
        method.name: (
            f"/{file.package}.{service.name}/{method.name}",
            "_".join("stream" if side else "unary" for side in (method.client_streaming, method.server_streaming)),
            classes[method.input_type[1:]],
            classes[method.output_type[1:]],
        )
        for file in files
        for service in file.service
        for method in service.method
    }


class Etcd:
    """`client.Put(key=b"a")` calls a method of any service. Streams of requests are iterables of dicts."""

    def __init__(self, port: int, host: str = "127.0.0.1", login: Login | None = None) -> None:
        options = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0),
                   ("grpc.use_local_subchannel_pool", 1), ("grpc.max_reconnect_backoff_ms", 200)]  # fmt: skip
        self.channel = open_channel(f"{host}:{port}", options, login)
        self.metadata = login.metadata if login else []

    def close(self) -> None:
        self.channel.close()

    def __getattr__(self, name: str) -> Any:
        path, shape, asked, told = methods()[name]
        method = getattr(self.channel, shape)(path, asked.SerializeToString, told.FromString)

        def call(requests: Any = None, timeout: float | None = CALL_SECONDS, waits: bool = True, **fields: Any) -> Any:
            sent = asked(**fields) if requests is None else (asked(**request) for request in requests)
            return (method if waits else method.future)(sent, timeout=timeout, metadata=self.metadata)

        return call

    def revision(self) -> int:
        return int(self.Range(key=b"\0").header.revision)

    def voters(self) -> set[str]:
        return {member.name for member in self.MemberList(linearizable=True).members if not member.isLearner}

    def values(self, **fields: Any) -> dict[bytes, bytes]:
        return {record.key: record.value for record in self.Range(**(ALL | fields)).kvs}


class WatchStream:
    def __init__(self, client: Etcd, timeout: float | None = CALL_SECONDS) -> None:
        self.requests: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self.responses = client.Watch(iter(self.requests.get, None), timeout=timeout)

    def close(self) -> None:
        self.requests.put(None)
        self.responses.cancel()

    def send(self, **request: Any) -> None:
        self.requests.put(request)

    def receive(self) -> Any:
        return next(self.responses)

    def create(self, **fields: Any) -> Any:
        self.send(create_request=fields)
        return self.receive()

    def events(self, count: int) -> list[Any]:
        events: list[Any] = []
        while len(events) < count:
            response = self.receive()
            assert not response.canceled, response
            events += response.events
        return events


def put(key: bytes, value: bytes = b"", **fields: Any) -> dict[str, Any]:
    return {"request_put": {"key": key, "value": value, **fields}}


class EtcdTestCase(SecurityTestCase):
    def etcd(self, node: Any) -> Etcd:
        return self.enterContext(contextlib.closing(Etcd(node.grpc_port)))

    def stream(self, client: Etcd) -> WatchStream:
        return self.enterContext(contextlib.closing(WatchStream(client)))

    def watch(self, client: Etcd, **fields: Any) -> WatchStream:
        stream = self.stream(client)
        created = stream.create(**(fields if "key" in fields else ALL | fields))
        self.assertTrue(created.created and not created.canceled, created)
        return stream

    @contextlib.contextmanager
    def fails(self, code: str, text: str) -> Iterator[None]:
        with self.assertRaises(grpc.RpcError) as caught:
            yield
        self.assertIn(text, caught.exception.details())
        self.assertEqual(caught.exception.code().name, code)
