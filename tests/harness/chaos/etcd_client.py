"""A client of the faults' histories that speaks the etcd API, and a watch that checks each of its events."""

# mypy: allow-untyped-calls
import collections
import contextlib
import itertools
import threading
from collections.abc import Sequence
from typing import Any

import grpc  # type: ignore[import-untyped]

from harness.chaos.clients import ANSWER_SECONDS, REST_SECONDS, Client, Refused, Unknown
from harness.etcd_client import ALL, Etcd, WatchStream, methods, put

Answer = dict[str, Any]
WITHOUT_EFFECT = ("etcdserver: no leader", "etcdserver: too many requests", "etcdserver: mvcc: database space exceeded")
DELETE = 1


class EtcdClient(Client):
    connection: Any

    def connect(self, node: Any) -> Etcd:
        connection = Etcd(node.grpc_port, node.host, node.login)
        try:
            connection.AuthStatus(timeout=ANSWER_SECONDS)  # A call on no connection would count as unknown.
        except grpc.RpcError as error:
            connection.close()
            raise ConnectionError from error
        return connection

    def do(self, operation: str, key: str, **asked: Any) -> bool:
        """etcd has no increment."""
        return bool(super().do("read", key) if operation == "increment" else super().do(operation, key, **asked))

    def own_operation(self, key: str) -> None:
        self.do("compare-and-set", key, value=self.fresh_value(), expected=self.last_seen.get(key))

    def call(self, method: str, **fields: Any) -> Any:
        try:
            return getattr(self.connection, method)(timeout=ANSWER_SECONDS, **fields)
        except grpc.RpcError as error:
            raise (Refused if error.details() in WITHOUT_EFFECT else Unknown)(error.details()) from error

    def write(self, key: str, value: str) -> Answer:
        return {"revision": self.call("Put", key=key.encode(), value=value.encode()).header.revision}

    def read(self, key: str) -> Answer:
        found = self.call("Range", key=key.encode()).kvs
        return {"observed": found[0].value.decode(), "revision": found[0].mod_revision} if found else {"observed": None}

    def delete(self, key: str) -> Answer:
        return {"number": self.call("DeleteRange", key=key.encode()).deleted}

    def compare_and_set(self, key: str, value: str, expected: str | None) -> Answer:
        """The front end decides a nested transaction, and the shard a plain one."""
        compare: Answer = {"target": "CREATE"} if expected is None else {"target": "VALUE", "value": expected.encode()}
        write = put(key.encode(), value.encode())
        reply = self.call("Txn", compare=[{"key": key.encode(), **compare}],
                          success=[self.random.choice((write, {"request_txn": {"success": [write]}}))])  # fmt: skip
        return {"matched": True, "revision": reply.header.revision} if reply.succeeded else {"matched": False}


class EtcdWatcher:
    """Follows all keys through one node after another. Every revision must come once, and in order."""

    def __init__(self, nodes: Sequence[Any]) -> None:
        methods()  # before any thread, since two calls at once would make classes that never compare equal
        self.nodes = nodes
        self.records: dict[bytes, Any] = {}
        self.revision = 0  # 0: the keys must be listed first
        self.counts: collections.Counter[str] = collections.Counter()
        self.failure: Exception | None = None
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self) -> "EtcdWatcher":
        self.thread.start()
        return self

    def __exit__(self, *_: Any) -> None:
        self.stopping.set()
        self.thread.join()

    def has_seen(self, values: dict[str, str | None]) -> bool:
        if self.failure:
            raise self.failure
        seen = {key.decode(): record.value.decode() for key, record in self.records.copy().items()}
        return self.counts["events"] > 0 and all(seen.get(key) == value for key, value in values.items())

    def run(self) -> None:
        try:
            for node in itertools.cycle(self.nodes):
                if self.stopping.wait(REST_SECONDS):
                    return
                client = Etcd(node.grpc_port, node.host, node.login)
                with contextlib.closing(client), contextlib.suppress(grpc.RpcError):
                    self.follow(client)
        except Exception as error:  # The test's own thread reports it.
            self.failure = error

    def follow(self, client: Etcd) -> None:
        if not self.revision:
            listed = client.Range(**ALL, timeout=ANSWER_SECONDS)
            self.records, self.revision = {record.key: record for record in listed.kvs}, listed.header.revision
            self.counts["lists"] += 1
        with contextlib.closing(WatchStream(client, ANSWER_SECONDS)) as stream:
            stream.create(**ALL, start_revision=self.revision + 1, prev_kv=True)
            stream.send(progress_request={})
            while not (response := stream.receive()).canceled:
                if response.events:
                    self.apply(response.events)
                else:
                    assert response.header.revision == self.revision, f"progress behind {self.revision}: {response}"
                    self.counts["progress"] += 1
                    stream.send(progress_request={})
            # Replicas that got a copy of the state have no history before it.
            assert response.compact_revision > self.revision + 1, response
            self.revision = 0

    def apply(self, events: Sequence[Any]) -> None:
        """Each revision of these histories changes one key."""
        for event in events:
            previous = self.records.pop(event.kv.key, None)
            assert event.kv.mod_revision == self.revision + 1, f"behind revision {self.revision}: {event}"
            assert (event.prev_kv if event.HasField("prev_kv") else None) == previous, f"after {previous}: {event}"
            if event.type != DELETE:
                self.records[event.kv.key] = event.kv
            self.revision += 1
            self.counts["events"] += 1
