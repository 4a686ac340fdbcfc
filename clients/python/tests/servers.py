"""A real node, and scripted ones for what a real node does too rarely."""

import os
import re
import subprocess
import tempfile
import threading
import time
import unittest
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc
from google.protobuf.any_pb2 import Any as AnyMessage

import kvstore
from kvstore._pb import (
    admin_pb2,
    cluster_pb2,
    feed_pb2,
    kv_pb2,
    lease_pb2,
    query_pb2,
    transaction_pb2,
    types_pb2,
    watch_pb2,
)

PATIENCE = 30
MESSAGES = {
    k: v
    for each in (admin_pb2, cluster_pb2, feed_pb2, kv_pb2, lease_pb2, query_pb2, transaction_pb2, watch_pb2)
    for k, v in vars(each).items()
}
HANG, BREAK = "hang", "break"


def until(check: Callable[[], Any]) -> Any:
    end = time.monotonic() + PATIENCE
    while not (result := check()):
        assert time.monotonic() < end, "it never came true"
        time.sleep(0.01)
    return result


def real_node(test: type[unittest.TestCase]) -> str:
    """Returns: its address. It ends with the class of tests."""
    folder = tempfile.TemporaryDirectory(prefix="kvstore-python-")
    test.addClassCleanup(folder.cleanup)
    flags = [word for name in ("http", "grpc", "resp", "peer") for word in (f"--{name}-addr", "127.0.0.1:0")]
    log = Path(folder.name, "log")
    with log.open("w") as output:
        command = [os.environ["KVSTORE_BIN"], "server", "--cores", "1", *flags]
        process = subprocess.Popen(command, cwd=folder.name, env={}, stdout=output, stderr=output)
    test.addClassCleanup(process.wait)
    test.addClassCleanup(process.kill)
    return str(until(lambda: re.search(r"^  grpc +(127.0.0.1:\d+)\s", log.read_text(), re.MULTILINE))[1])


def refusal(reason: str, effect: str = "NONE", **more: Any) -> types_pb2.Error:
    return types_pb2.Error(reason=f"REASON_{reason}", effect=f"EFFECT_{effect}", **more)


def status_of(error: types_pb2.Error) -> bytes:
    detail = AnyMessage()
    detail.Pack(error)
    return types_pb2.Range(end=detail.SerializeToString()).SerializeToString()  # `end` has the number of `details`


class Fake(grpc.GenericRpcHandler):
    """Answers a method's requests from its script, whose last entry repeats.

    An entry is the fields of a reply, an Error, HANG, BREAK, or a tuple of these.
    """

    def __init__(self, address: str, scripts: dict[str, list[Any]], streams_max: int = 1000) -> None:
        self.scripts = scripts
        self.requests: dict[str, list[Any]] = defaultdict(list)
        self.methods: list[str] = []
        self.logins: list[str] = []
        self.peers: set[str] = set()
        self.peer_of_calls: list[str] = []
        self.hanging: set[threading.Event] = set()
        options = [("grpc.max_concurrent_streams", streams_max)]
        self.server = grpc.server(ThreadPoolExecutor(256), [self], options=options)
        self.port = self.server.add_insecure_port(address)
        self.address = f"{address.split(':')[0]}:{self.port}"
        self.server.start()

    def ids(self, method: str) -> list[str]:
        return [request.call.request_id for request in self.requests[method]]

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> Any:
        method = handler_call_details.method.rpartition("/")[2]
        method += "Feed" if "FeedService" in handler_call_details.method else ""  # as in the names of its messages
        self.methods.append(method)

        def answer(requests: Iterator[bytes], context: Any) -> Iterator[bytes]:
            self.logins.append(dict(context.invocation_metadata()).get("authorization", ""))
            self.peers.add(context.peer())
            self.peer_of_calls.append(context.peer())
            for request in map(MESSAGES[f"{method}Request"].FromString, requests):
                self.requests[method].append(request)
                if method != "Interact" or request.WhichOneof("step") not in ("begin", "write"):
                    script = self.scripts[method]
                    entry = script.pop(0) if len(script) > 1 else script[0]
                    for part in entry if isinstance(entry, tuple) else [entry]:
                        yield self._reply(method, part, context)

        return grpc.stream_stream_rpc_method_handler(answer) if method in self.scripts else None

    def _reply(self, method: str, part: Any, context: Any) -> bytes:
        if isinstance(part, types_pb2.Error):
            context.set_trailing_metadata([("grpc-status-details-bin", status_of(part))])
        elif part == HANG and context.add_callback((ended := threading.Event()).set):
            self.hanging.add(ended)
            ended.wait()
            self.hanging.remove(ended)
        if not isinstance(part, dict):
            context.abort(grpc.StatusCode.UNAVAILABLE, "broken")
        return bytes(MESSAGES[f"{method}Response"](**part).SerializeToString())


class FakeTestCase(unittest.TestCase):
    def fake(self, address: str = "127.0.0.1:0", **scripts: list[Any]) -> Fake:
        fake = Fake(address, scripts)
        self.addCleanup(lambda: fake.server.stop(0).wait())
        return fake

    def client(self, *fakes: Fake, **options: Any) -> kvstore.KVStoreClient:
        client = kvstore.KVStoreClient([each.address for each in fakes], **{"timeout": PATIENCE, **options})
        self.addCleanup(client.close)
        return client
