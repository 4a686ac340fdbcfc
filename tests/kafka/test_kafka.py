"""kvstore-kafka between real nodes and a real broker."""

import base64
import collections
import contextlib
import json
import random
import re
import signal
import unittest
from collections.abc import Iterator
from typing import Any

from harness.cluster import leader_of
from harness.feed_replica import FeedReplica, stored_keys
from harness.kafka_broker import PARTITIONS, PASSWORD, Record, output_of
from harness.security import grant
from harness.server import Http
from kafka_case import DENIED, ERROR, FENCED, LARGE, USAGE, KafkaTestCase, histories


def events_of(records: list[Record]) -> Iterator[dict[str, Any]]:
    """Reads the format `value` as the README tells a consumer to."""
    pieces: dict[bytes, bytes] = {}
    for record in records:
        value = record.value
        if piece := record.headers.get("kvstore-piece"):
            number, count = piece.split("/")
            value = pieces[record.key] = (b"" if number == "1" else pieces[record.key]) + value
            if number != count:
                continue
        event = {name: record.headers[f"kvstore-{name}"] for name in ("type", "version", "part")}
        event["key_base64"] = base64.b64encode(record.key)
        if "kvstore-value-type" in record.headers:
            event |= json.loads(value)
        elif value is not None:
            event["value_base64"] = base64.b64encode(value)
        yield event


def writes_of_every_type(draw: random.Random) -> list[tuple[Any, ...]]:
    """Their keys lie on both sides of `m`."""
    side, name, value = draw.choice("az"), draw.randrange(40), draw.randbytes(draw.choice([1, 30, 300]))
    string, hash_, set_, zset, list_, stream = (f"{side}:{each}" for each in ("s", "h", "set", "z", "list", "x"))
    adding = [
        ("APPEND", string, value[:1]), ("HSET", hash_, name, value), ("SADD", set_, value, name),
        ("ZINCRBY", zset, 0.5, name), ("RPUSH", list_, value, name), ("XADD", stream, "MAXLEN", 50, "*", name, value),
    ]  # fmt: skip
    others = [
        ("HDEL", hash_, draw.randrange(40)), ("HSETEX", hash_, "EX", 3600, "FIELDS", 1, name, value), ("SPOP", set_),
        ("ZPOPMIN", zset), ("LMOVE", "a:list", "z:list", "LEFT", "RIGHT"), ("LSET", list_, 0, value),
        ("LREM", list_, 1, name), ("COPY", list_, f"{side}:copy", "REPLACE"), ("DEL", f"{side}:copy"),
    ]  # fmt: skip
    return adding + draw.sample(others, 3)


class Kafka(KafkaTestCase):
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

    def test_a_consumer_rebuilds_every_type_although_the_connector_and_a_node_are_killed(self) -> None:
        self.nodes = self.cluster(3, keeps_ports=True)
        self.cli(self.nodes[0], "keyspace", "create", "redis/1", "--split-at", "m")
        self.wait_healthy(*self.nodes)
        print("seed", seed := random.randrange(1 << 32))
        draw = random.Random(seed)

        def write(*commands: tuple[Any, ...]) -> None:
            with self.nodes[0].redis() as client:
                client("SELECT", 1)
                for command in commands:
                    client(*command)

        write(("SADD", "numbers", *range(100_000, 165_000)), ("RPUSH", "copied", 1, LARGE), *[
            command for _ in range(10) for command in writes_of_every_type(draw)[:6]
        ])  # fmt: skip
        self.feed("PUT", keyspace="redis/1", collections="changes")

        with self.writing(lambda: [("SELECT", 1), *writes_of_every_type(draw)]):
            self.reach(self.kill_a_connector_in_a_transaction, "an aborted transaction")
            connector = self.running()
            port = int(re.findall(r"msg=delivering endpoint=\S+:(\d+)", connector.log())[-1])
            self.kill_and_restart(next(node for node in self.nodes if node.grpc_port == port), connector)
        write(("HSET", "wide", "field", LARGE), ("SET", "large", LARGE), ("RENAME", "numbers", "moved"))

        stored = stored_keys(lambda target: self.nodes[0].http("GET", target).json(), keyspace="redis/1")
        self.assertEqual({kind for kind, _ in stored.values()}, {"string", "hash", "set", "zset", "list", "stream"})

        def differing_keys() -> list[bytes]:
            replica = FeedReplica()
            replica.apply_all(events_of(self.broker.records(self.topic)))
            self.assertEqual(replica.repeats, 0)
            return [key for key in stored | replica.keys if stored.get(key) != replica.keys.get(key)]

        self.eventually(lambda: differing_keys() == [])
        self.assertIn("cleanup.policy=delete ", self.broker.configure(self.topic, "--describe"))

    def test_element_changes_and_pieces_never_go_to_a_compacted_topic(self) -> None:
        self.start_feed()
        self.stop(self.running())
        self.assert_exits(self.connector("--oversize", "divide"), ERROR, "cleanup.policy", "--oversize divide")

        self.nodes[0].http("DELETE", "/v1/feeds/orders")
        self.feed("PUT", collections="changes")

        self.assert_exits(self.connector("--accept-gap"), ERROR, "cleanup.policy", "--collections changes")

    def test_an_envelope_has_the_element_changes_of_the_feed(self) -> None:
        self.start_feed(start="now", collections="changes")
        self.running("--format", "envelope")

        self.redis("RPUSH", "jobs", "a", "b")
        self.redis("LPOP", "jobs")

        replica = FeedReplica()
        replica.apply_all(json.loads(record.value) for record in self.broker.await_records(self.topic, 2))
        self.assertEqual(replica.keys, {b"jobs": ("list", [b"b"])})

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

    def test_a_skip_omits_the_value_of_an_oversize_record_and_loses_no_other(self) -> None:
        self.start_feed()
        connector = self.running()
        self.redis("SET", "first", 1)
        self.assert_topic({b"first": [b"1"]})
        self.stop(connector)
        # The batch that kvstore skips is that of "before", which arrives in the same response.
        for key, value in {"before": 1, "large": LARGE, "later": 1}.items():
            self.redis("SET", key, value)
        for _ in range(2):
            self.assert_exits(self.connector(), ERROR, 'key "large"')

        self.feed("POST", "/skip")
        connector = self.running()

        records = {record.key: record for record in self.broker.await_records(self.topic, 4)}
        self.assertCountEqual(records, [b"first", b"before", b"large", b"later"])
        self.assertTrue(json.loads(records[b"large"].value)["value_omitted"])
        self.redis("SET", "second", LARGE)
        self.assert_exits(connector, ERROR, 'key "second"', "kvstore feed skip")

    def test_a_skip_before_the_first_record_loses_no_key(self) -> None:
        self.start_node()
        self.redis("MSET", "before", 1, "large", LARGE, "later", 1)
        self.feed("PUT", keyspace="default")
        self.assert_exits(self.connector(), ERROR, 'key "large"')

        self.feed("POST", "/skip")
        self.running()

        keys = [record.key for record in self.broker.await_records(self.topic, 3)]
        self.assertCountEqual(keys, [b"before", b"large", b"later"])

    def test_a_compacted_topic_drops_erased_values_in_time(self) -> None:
        self.start_feed()
        self.stop(self.running())
        self.assertIn(f"max.compaction.lag.ms={7 * 86_400_000} ", self.broker.configure(self.topic, "--describe"))

        self.broker.configure(self.topic, "--alter", "--delete-config", "max.compaction.lag.ms")

        self.eventually(lambda: "set max.compaction.lag.ms" in self.log_of_a_start())

    def log_of_a_start(self) -> str:
        connector = self.running()
        self.stop(connector)
        return connector.log()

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
