"""kvstore-kafka between real nodes and a real broker. All tests share the broker, each with its own topic."""

import collections
import contextlib
import itertools
import json
import random
import re
import signal
import tempfile
import threading
import unittest
import uuid
from collections.abc import Iterator
from typing import Any

from harness.cluster import TRANSIENT, leader_of, wait_settled
from harness.kafka_broker import PARTITIONS, PASSWORD, Broker, Connector, Record, output_of
from harness.security import SecurityTestCase, grant
from harness.server import Http, Server

ERROR, USAGE, NOT_FOUND, DENIED, FENCED = 1, 2, 3, 5, 6
LARGE = b"x" * 1_048_576


def histories(records: list[Record]) -> dict[bytes, list[bytes | None]]:
    values = collections.defaultdict(list)
    for record in records:
        values[record.key].append(record.value)
    return values


class Kafka(SecurityTestCase):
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

    def feed(self, method: str, action: str = "", **fields: str) -> Any:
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

    def secret_file(self, secret: str) -> str:
        """As Notepad saves it."""
        path = self.folder / f"secret-{next(self.numbers)}"
        path.write_bytes(f"\ufeff{secret}\r\n".encode())
        return str(path)

    @contextlib.contextmanager
    def counting(self, keys: list[bytes]) -> Iterator[None]:
        """Increments the keys through every node. Their final values reveal each write, acknowledged or not."""
        done = threading.Event()

        def increment(node: Server) -> None:
            while not done.wait(0.05):
                with contextlib.suppress(*TRANSIENT), node.redis() as client:
                    while not done.wait(0.02):
                        client.pipeline([("INCR", key) for key in keys])

        threads = [threading.Thread(target=increment, args=[node]) for node in self.nodes]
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

    def test_each_write_arrives_once_and_in_order_although_every_process_is_killed(self) -> None:
        self.nodes = self.cluster(3, keeps_ports=True)
        self.feed("PUT", start="now")
        keys = [b"key%d" % number for number in range(12)]

        with self.counting(keys):
            self.reach(self.kill_a_connector_in_a_transaction, "an aborted transaction")
            connector = self.running()
            self.broker.kill()
            try:
                connector.await_readiness(503)
            finally:
                self.broker.start()
            connector.await_progress(500)
            self.kill_and_restart(self.reach(lambda: leader_of(self.nodes), "a leader"), connector)
            port = int(re.findall(r"msg=delivering endpoint=\S+:(\d+)", connector.log())[-1])
            self.kill_and_restart(next(node for node in self.nodes if node.grpc_port == port), connector)

        self.assert_topic(self.final_counts(keys))

    def test_at_least_once_loses_no_write_when_the_connector_is_killed(self) -> None:
        self.start_feed(start="now")
        keys = [b"key%d" % number for number in range(12)]

        with self.counting(keys):
            for _ in range(3):
                connector = self.running("--at-least-once")
                connector.await_progress(200)
                connector.kill()
        expected = self.final_counts(keys)
        self.running("--at-least-once")

        def first_arrivals() -> dict[bytes, list[bytes | None]]:
            return {key: [*dict.fromkeys(values)] for key, values in histories(self.broker.records(self.topic)).items()}

        self.eventually(lambda: first_arrivals() == expected)

    def test_the_first_copy_precedes_the_changes_and_is_partitioned_like_java(self) -> None:
        self.start_node()
        values = {b"order:%d" % number: b"%d" % number * 100 for number in range(5000)}
        self.redis.pipeline([("SET", *pair) for pair in [*values.items(), ("other", "1")]])
        self.feed("PUT", prefix="order:")
        connector = self.running()
        self.broker.await_records(self.topic, 1)
        self.redis("SET", "order:7", "")

        records = self.assert_topic({key: [value] for key, value in values.items()} | {b"order:7": [b"7" * 100, b""]})
        self.assertEqual(collections.Counter(record.type for record in records), {"copy": 5000, "put": 1})
        self.eventually(lambda: connector.metric("records_total") == 5001)
        self.eventually(lambda: self.feed("GET")["held_bytes"] == 0)

        output_of("kcat", "-b", self.broker.address, "-P", "-t", self.topic, "-K=", "-X", "partitioner=murmur2",
                  given=b"".join(key + b"=again\n" for key in values))  # fmt: skip
        places = {(record.key, record.partition) for record in self.broker.await_records(self.topic, 10_001)}
        self.assertEqual((len(places), len({partition for _, partition in places})), (5000, PARTITIONS))

    def test_deletes_expiry_and_flushdb_are_null_values(self) -> None:
        self.start_feed(start="now")
        self.running()
        flushed = [b"key%d" % number for number in range(3000)]

        self.redis.pipeline([("SET", "deleted", 1), ("DEL", "deleted"), ("SET", "expired", 1, "PX", 50)])
        early = self.assert_topic({b"deleted": [b"1", None], b"expired": [b"1", None]})
        self.redis.pipeline([*(("SET", key, 1) for key in flushed), ("FLUSHDB",)])

        self.assert_topic({key: [b"1", None] for key in [b"deleted", b"expired", *flushed]})
        self.assertCountEqual([(record.key, record.type, "kvstore-expires-at" in record.headers) for record in early], [
            (b"deleted", "put", False), (b"deleted", "delete", False),
            (b"expired", "put", True), (b"expired", "expire", False),
        ])  # fmt: skip

    def test_an_envelope_is_the_event_of_a_watch(self) -> None:
        self.start_feed(start="now")
        self.running("--format", "envelope")
        lease = self.nodes[0].http("POST", "/v1/leases", {"ttl_seconds": 600}).json()["lease"]
        watch = self.enterContext(contextlib.closing(Http(self.nodes[0].http_port))).connection
        watch.request("GET", "/v1/watch/")
        lines = watch.getresponse()
        lines.readline()

        self.nodes[0].http("PUT", "/v1/keys/leased", {"value": "v", "lease": lease})
        self.redis.pipeline([
            ("SET", "text", "<é\n>"), ("SET", b"\xff", b"\xfe"), ("SET", "empty", ""), ("SET", "ttl", 1, "EX", 600),
            ("HSET", "hash", "field", "value"), ("DEL", "text"),
        ])  # fmt: skip

        watched: list[Any] = []
        while len(watched) < 7:
            if (line := lines.readline()).startswith(b"data: "):
                watched += json.loads(line[6:]).get("events", [])
        records = self.broker.await_records(self.topic, 7)
        envelopes = [json.loads(record.value) for record in records]
        for event in (event for event in [*watched, *envelopes] if "expires_at_ms" in event):
            self.assertLessEqual(event.pop("ttl_seconds"), 600)
        self.assertCountEqual(envelopes, watched)
        self.assertEqual([each.headers["kvstore-version"] for each in records], [each["version"] for each in envelopes])

    def test_a_whole_collection_is_json(self) -> None:
        self.start_feed(start="now", collections="whole")
        self.running()

        self.redis("RPUSH", "list", "a", "b")

        [record] = self.broker.await_records(self.topic, 1)
        content = json.loads(record.value)
        self.assertEqual((content["value_type"], content["length"], len(content["items"])), ("list", 2, 2))
        self.assertEqual(record.headers["kvstore-value-type"], "list")

    def test_an_oversize_record_stops_the_connector_unless_it_may_send_a_reference(self) -> None:
        self.start_feed(start="now")
        connector = self.running()
        fitting = random.randbytes(len(LARGE) - 200)
        self.redis("SET", "fitting", fitting)
        self.assert_topic({b"fitting": [fitting]})

        self.redis.pipeline([("SET", "large", LARGE), ("SET", "later", 1)])
        self.assert_exits(connector, ERROR, 'key "large"', "max.message.bytes", "--oversize reference")
        self.assertEqual(len(self.broker.records(self.topic)), 1)
        connector = self.running("--oversize", "reference")

        records = {record.key: record for record in self.broker.await_records(self.topic, 3)}
        self.assertEqual(records[b"large"].headers["kvstore-oversize"], str(len(LARGE)))
        self.assertTrue(json.loads(records[b"large"].value)["value_omitted"])
        self.eventually(lambda: connector.metric("references_total") == 1)

    def test_a_reset_needs_a_new_topic_or_an_accepted_gap(self) -> None:
        self.start_feed(start="now")
        connector = self.running()
        self.redis("SET", "key", 1)
        self.assert_topic({b"key": [b"1"]})

        self.feed("POST", "/reset")
        self.assert_exits(connector, ERROR, "was reset", "--topic", "--accept-gap")
        self.assert_exits(self.connector(), ERROR, "was reset")
        connector = self.running("--accept-gap")
        self.assert_topic({b"key": [b"1", b"1"]})
        self.assertEqual(connector.metric("gaps_total"), 1)
        self.stop(connector)
        self.stop(self.running())

        self.topic += "-new"
        self.assert_exits(self.connector(), ERROR, "earlier changes went to", "kvstore feed reset")
        self.feed("POST", "/reset")
        self.running()
        self.assert_topic({b"key": [b"1"]})

    def test_a_recreated_feed_counts_as_a_reset(self) -> None:
        self.start_feed(start="now")
        connector = self.running()
        self.redis("SET", "key", 1)
        self.assert_topic({b"key": [b"1"]})
        self.stop(connector)

        self.nodes[0].http("DELETE", "/v1/feeds/orders")
        self.assert_exits(self.connector(), NOT_FOUND, "kvstore feed create orders")
        self.feed("PUT", start="now")

        self.assert_exits(self.connector(), ERROR, "reset or recreated")

    def test_a_second_instance_fences_the_first(self) -> None:
        self.start_feed(start="now")
        keys = [b"key%d" % number for number in range(12)]

        with self.counting(keys):
            first = self.running()
            first.await_progress(100)
            second = self.running()
            self.assert_exits(first, FENCED, "fenced")
            second.await_progress(100)
            # A frozen instance wakes up with an open transaction and buffered events.
            second.process.send_signal(signal.SIGSTOP)
            third = self.running()
            third.await_progress(100)
            second.process.send_signal(signal.SIGCONT)
            self.assert_exits(second, FENCED, "fenced")
            third.await_progress(100)

        self.assert_topic(self.final_counts(keys))

    def test_it_exits_when_another_program_reads_its_feed(self) -> None:
        self.start_feed(start="now")
        connector = self.running()

        reader = self.enterContext(contextlib.closing(Http(self.nodes[0].http_port))).connection
        reader.request("GET", "/v1/feeds/orders/events")

        self.assert_exits(connector, FENCED, "another reader")

    def test_it_waits_while_the_feed_is_paused(self) -> None:
        self.start_feed(start="now")
        connector = self.running()

        self.feed("POST", "/pause")
        self.eventually(lambda: b"paused" in connector.ask("/readyz").data)
        self.assertEqual(connector.metric("ready"), 0)
        self.redis("SET", "key", 1)
        self.feed("POST", "/resume")

        self.assert_topic({b"key": [b"1"]})

    def test_it_logs_in_to_kafka_by_sasl_over_tls(self) -> None:
        self.start_feed(start="now")
        secure = ["--brokers", self.broker.secure_address, "--sasl", "scram-sha-512", "--sasl-user", "ada",
                  "--sasl-password-file", self.secret_file(PASSWORD), "--kafka-tls"]  # fmt: skip
        trusting = [*secure, "--kafka-cacert", self.broker.certificate]

        self.assert_exits(self.connector(*secure), DENIED, "--kafka-cacert")
        wrong = self.connector(*trusting, "--sasl-password-file", self.secret_file("wrong"))
        self.assert_exits(wrong, DENIED, "--sasl-password-file")
        self.assert_exits(self.connector(*trusting, "--sasl-user", "guest"), DENIED, "grant Write")
        plain = self.connector("--brokers", self.broker.secure_address)
        self.eventually(lambda: b"TLS" in plain.ask("/readyz").data)
        self.stop(plain)

        for count, mechanism in enumerate(("scram-sha-512", "scram-sha-256", "plain"), 1):
            connector = self.running(*trusting, "--sasl", mechanism)
            self.redis("SET", "key", 1)
            self.assert_topic({b"key": [b"1"] * count})
            self.stop(connector)

    def test_it_logs_in_to_a_secured_kvstore_over_tls(self) -> None:
        node = self.secured()
        self.nodes = [node]
        self.add_user(node, "reader", grant("read", "order:"))
        self.add_user(node, "stranger", grant("read", "other:"))
        self.feed("PUT", prefix="order:", start="now", reader="reader")
        key = self.admin(node, "POST", "/v1/security/keys", {"name": "kafka", "roles": [{"role": "of-reader"}]})["key"]
        authority = self.folder / "ca.crt"
        authority.write_text(self.admin(node, "GET", "/v1/certificates")["ca"])
        tls = ["--cacert", authority]

        self.assert_exits(self.connector(*tls), DENIED, "--api-key-file")
        self.assert_exits(self.connector(*tls, KVSTORE_USER="stranger", KVSTORE_PASSWORD="stranger"), DENIED, "reader")
        self.assert_exits(self.connector("--cacert", self.broker.certificate), DENIED, "--cacert")
        self.assert_exits(self.connector("--api-key-file", self.folder / "absent"), USAGE, "absent")

        logins = {
            "reader": ["--user", "reader", "--password-file", self.secret_file("reader")],
            "key:kafka": ["--api-key-file", self.secret_file(key)],
        }
        for count, (reader, login) in enumerate(logins.items(), 1):
            self.feed("POST", "/resume", reader=reader)
            connector = self.running(*tls, *login)
            self.admin(node, "PUT", "/v1/keys/order:1", {"value": "1"}, 201 if count == 1 else 200)
            self.assert_topic({b"order:1": [b"1"] * count})
            self.stop(connector)
            self.assertNotIn(key, connector.log())


if __name__ == "__main__":
    unittest.main()
