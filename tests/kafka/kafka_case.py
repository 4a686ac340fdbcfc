"""The base of the tests of kvstore-kafka between real nodes and a real broker."""

# mypy: allow-untyped-calls
import collections
import contextlib
import itertools
import tempfile
import threading
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from harness.cluster import TRANSIENT, wait_settled
from harness.kafka_broker import Broker, Connector, Record
from harness.security import SecurityTestCase
from harness.server import Server

ERROR, USAGE, NOT_FOUND, DENIED, FENCED = 1, 2, 3, 5, 6
POSITIONS = "kvstore-positions"
LARGE = b"x" * 1_048_576


def histories(records: list[Record]) -> dict[bytes, list[bytes | None]]:
    values = collections.defaultdict(list)
    for record in records:
        values[record.key].append(record.value)
    return values


class KafkaTestCase(SecurityTestCase):
    """The tests of a class share one broker, each with its own topic."""

    broker: Broker

    @classmethod
    def setUpClass(cls) -> None:
        cls.broker = Broker(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.addClassCleanup(cls.broker.kill)
        cls.broker.start()

    def setUp(self) -> None:
        super().setUp()
        self.topic = uuid.uuid4().hex
        self.numbers = itertools.count(1)

    def start_node(self) -> None:
        self.nodes = [self.node("n1").start()]
        self.redis = self.enterContext(self.nodes[0].redis())

    def feed(self, method: str, action: str = "", **fields: Any) -> Any:
        node = self.nodes[0]
        answer = node.http(method, f"/v1/feeds/orders{action}", fields or None, self.admins.get(node))
        self.assertIn(answer.status, (200, 201), answer.data)
        return answer.json()

    def start_feed(self, **fields: str) -> None:
        self.start_node()
        self.feed("PUT", keyspace="default", **fields)

    def connector(self, *flags: Any, **variables: str) -> Connector:
        """Later flags override the defaults."""
        endpoints = ",".join(f"127.0.0.1:{node.grpc_port}" for node in self.nodes)
        words = ["--feed", "orders", "--endpoints", endpoints, "--brokers", self.broker.address, "--topic", self.topic]
        connector = Connector(self.folder / f"log-kafka-{next(self.numbers)}", [*words, *map(str, flags)], variables)
        self.addCleanup(connector.kill)
        return connector

    def running(self, *flags: Any, **variables: str) -> Connector:
        return self.connector(*flags, **variables).await_readiness()

    def assert_exits(self, connector: Connector, code: int, *words: str) -> None:
        self.assertEqual(connector.await_exit(), code, connector.log())
        for word in words:
            self.assertIn(word, connector.log().splitlines()[-1])

    def stop(self, connector: Connector) -> None:
        connector.process.terminate()
        self.assert_exits(connector, 0)

    def assert_topic(self, expected: dict[bytes, list[bytes | None]]) -> list[Record]:
        records = self.broker.await_records(self.topic, sum(map(len, expected.values())))
        self.assertEqual(dict(histories(records)), expected)
        return records

    def await_contents(self, expected: dict[bytes, bytes]) -> None:
        """Waits until compaction would leave exactly these keys."""

        def contents() -> dict[bytes, bytes]:
            last = {record.key: record.value for record in self.broker.records(self.topic)}
            return {key: value for key, value in last.items() if value is not None}

        self.eventually(lambda: contents() == expected)

    def secret_file(self, secret: str) -> str:
        """As Notepad saves it."""
        path = self.folder / f"secret-{next(self.numbers)}"
        path.write_bytes(f"\ufeff{secret}\r\n".encode())
        return str(path)

    def counting(self, keys: list[bytes]) -> contextlib.AbstractContextManager[None]:
        """Increments the keys. Their final values reveal each write, acknowledged or not."""
        return self.writing(lambda: [("INCR", key) for key in keys])

    @contextlib.contextmanager
    def writing(self, commands: Callable[[], list[tuple[Any, ...]]]) -> Iterator[None]:
        """Sends pipelines through every node."""
        done = threading.Event()

        def write(node: Server) -> None:
            while not done.wait(0.05):
                with contextlib.suppress(*TRANSIENT), node.redis() as client:
                    while not done.wait(0.02):
                        client.pipeline(commands())

        threads = [threading.Thread(target=write, args=[node]) for node in self.nodes]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            done.set()
            for thread in threads:
                thread.join()

    def final_counts(self, keys: list[bytes]) -> dict[bytes, list[bytes | None]]:
        """Returns: every value that each key has had."""
        with self.nodes[0].redis() as client:
            return {key: [b"%d" % n for n in range(1, client("INCR", key) + 1)] for key in keys}

    def kill_a_connector_in_a_transaction(self) -> bool:
        """Returns: whether the kill has left records that are not committed."""
        killed = self.running()
        killed.await_progress(300)
        killed.kill()
        self.stop(self.running())
        return len(self.broker.records(self.topic, "read_uncommitted")) > len(self.broker.records(self.topic))

    def kill_and_restart(self, node: Server, connector: Connector) -> None:
        node.kill()
        connector.await_progress(500)
        node.start()
        wait_settled(*self.nodes)
