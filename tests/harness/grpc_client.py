"""The official Python client of gRPC, with messages made from api/ for this run."""

import functools
import pathlib
import subprocess
import tempfile
import types
from typing import Any

import grpc  # type: ignore[import-untyped]
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory  # type: ignore[import-untyped]

from harness.login import Login

API = pathlib.Path(__file__).resolve().parents[2] / "api"
STANDARD = ("grpc/health/v1/health.proto", "grpc/reflection/v1/reflection.proto")
# Where Debian 12 and 13 have those.
STANDARD_FOLDERS = (
    "/usr/share/grpc-proto",
    "/usr/share/gocode/src/google.golang.org/grpc/debian/missing-sources/grpc/grpc-proto/master",
)


@functools.cache
def load() -> tuple[Any, Any]:
    """Returns: all message classes by their short names, and the pool of descriptors."""
    own = [str(path) for path in API.glob("kvstore/v1/*.proto")]
    standard = ":".join(folder for folder in STANDARD_FOLDERS if pathlib.Path(folder).exists())
    with tempfile.NamedTemporaryFile() as made:
        command = ["protoc", f"-I{API}", f"-I{standard}", f"-o{made.name}", "--include_imports"]
        subprocess.run([*command, *own, *STANDARD], check=True)
        files = descriptor_pb2.FileDescriptorSet.FromString(made.read()).file
    pool = descriptor_pool.DescriptorPool()
    for file in files:
        pool.Add(file)
    classes = message_factory.GetMessageClassesForFiles([file.name for file in files], pool)
    return types.SimpleNamespace(**{name.rsplit(".", 1)[1]: kind for name, kind in classes.items()}), pool


def open_channel(address: str, settings: list[tuple[str, int]], login: Login | None, **options: Any) -> Any:
    if login is None:
        return grpc.insecure_channel(address, settings, **options)
    return grpc.secure_channel(address, grpc.ssl_channel_credentials(login.ca.read_bytes()), settings, **options)


class Grpc:
    """`client.Get(key=b"a")` calls a method of any service. Streams of requests are iterables of dicts."""

    def __init__(self, port: int, host: str = "127.0.0.1", login: Login | None = None, **options: Any) -> None:
        limits = [("grpc.max_receive_message_length", 32 << 20), ("grpc.enable_http_proxy", 0)]
        self.channel = open_channel(f"{host}:{port}", [*limits, ("grpc.use_local_subchannel_pool", 1)], login,
                                    **options)  # fmt: skip
        self.metadata = login.metadata if login else []

    def method(self, name: str) -> Any:
        """Returns: the method as grpcio calls it, and the class of its requests."""
        messages, pool = load()
        services = ("kvstore.v1.KvService", "kvstore.v1.TransactionService", "kvstore.v1.WatchService",
                    "kvstore.v1.LeaseService", "kvstore.v1.KeyspaceService", "kvstore.v1.ClusterService",
                    "kvstore.v1.AdminService", "kvstore.v1.FeedService", "kvstore.v1.QueryService",
                    "grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection")  # fmt: skip
        # Health has a Watch too: there `name` is "Health.Watch".
        found = next(m for s in services for m in pool.FindServiceByName(s).methods if m.full_name.endswith(f".{name}"))
        proto = descriptor_pb2.MethodDescriptorProto()
        found.CopyToProto(proto)
        shape = "_".join("stream" if side else "unary" for side in (proto.client_streaming, proto.server_streaming))
        asked, told = getattr(messages, found.input_type.name), getattr(messages, found.output_type.name)
        path = f"/{found.containing_service.full_name}/{found.name}"
        return getattr(self.channel, shape)(path, asked.SerializeToString, told.FromString), asked

    def __getattr__(self, name: str) -> Any:
        method, asked = self.method(name)

        def call(requests: Any = None, timeout: float = 60, **fields: Any) -> Any:
            sent = asked(**fields) if requests is None else (asked(**request) for request in requests)
            return method(sent, timeout=timeout, metadata=self.metadata)

        return call


def error_of(failure: Any) -> Any:
    """The kvstore.v1.Error in the details of a failed call."""
    messages, _ = load()
    status = dict(failure.trailing_metadata())["grpc-status-details-bin"]
    name = b"type.googleapis.com/kvstore.v1.Error"
    # Behind the name stands the second field of an Any, as in a Record.
    return messages.Error.FromString(messages.Record.FromString(status[status.index(name) + len(name):]).value)


def name_of(message: Any, field: str) -> str:
    """The name of an enum's value."""
    return str(message.DESCRIPTOR.fields_by_name[field].enum_type.values_by_number[getattr(message, field)].name)
