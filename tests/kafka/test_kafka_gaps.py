"""kvstore-kafka never continues a topic that would miss changes."""

import contextlib
import json
import unittest
from typing import Any

from harness.kafka_broker import Connector
from harness.server import Http
from kafka_case import ERROR, FENCED, NOT_FOUND, POSITIONS, KafkaTestCase, histories


class KafkaGaps(KafkaTestCase):
    def deliver_across_a_backup(self) -> Connector:
        """Leaves a topic with a key and a value that the backup `good` lacks."""
        self.start_feed()
        connector = self.running()
        self.redis("SET", "kept", "good")
        self.cli(self.nodes[0], "backup", "init", str(self.folder / "backups"))
        self.cli(self.nodes[0], "backup", "create", "good")
        self.redis("MSET", "kept", "bad", "later", "bad")
        self.await_contents({b"kept": b"bad", b"later": b"bad"})
        return connector

    def test_after_a_restore_in_place_the_old_topic_is_refused_and_a_new_one_is_right(self) -> None:
        connector = self.deliver_across_a_backup()

        self.cli(self.nodes[0], "backup", "restore", "good", "--replace")
        self.assert_exits(connector, ERROR, "reset")
        self.feed("POST", "/reset")

        self.assert_exits(self.connector(), ERROR, "was reset", "new, empty --topic")
        self.topic += "-new"
        self.running()
        self.redis("SET", "new", 1)
        self.await_contents({b"kept": b"good", b"new": b"1"})

    def test_after_a_restore_into_a_new_cluster_the_old_topic_is_refused_and_a_new_one_is_right(self) -> None:
        self.stop(self.deliver_across_a_backup())

        self.nodes = [self.node("restored").start()]
        self.cli(self.nodes[0], "backup", "restore", "good", "--from", str(self.folder / "backups"))
        self.feed("PUT", keyspace="default")

        self.assert_exits(self.connector(), ERROR, "another cluster", "new, empty --topic", "--accept-gap")
        self.topic += "-new"
        self.running()
        self.await_contents({b"kept": b"good"})

    def test_a_cluster_that_takes_a_topic_over_fences_the_earlier_one(self) -> None:
        self.start_feed()
        old_nodes, old = self.nodes, self.running()
        self.redis("SET", "old", 1)
        self.assert_topic({b"old": [b"1"]})
        self.nodes = [self.node("other").start()]
        self.feed("PUT", keyspace="default")

        self.stop(self.running("--accept-gap"))
        self.redis("SET", "old", 2)

        self.assert_exits(old, FENCED, "has taken over the topic")
        self.running()
        self.nodes = old_nodes
        self.assert_exits(self.connector(), ERROR, "another cluster")
        self.assert_topic({b"old": [b"1"]})

    def test_without_a_checkpoint_it_needs_an_empty_topic_and_a_feed_at_its_start(self) -> None:
        self.start_feed()
        connector = self.running()
        self.redis("SET", "key", 1)
        self.assert_topic({b"key": [b"1"]})
        self.stop(connector)
        moved = ["--positions-topic", f"{self.topic}-positions"]  # as in another Kafka cluster

        self.assert_exits(self.connector(*moved), ERROR, "has records", "kvstore feed reset", "--accept-gap")
        self.topic += "-new"
        self.assert_exits(self.connector(*moved), ERROR, "already delivered", "kvstore feed reset", "--accept-gap")

        self.feed("POST", "/reset")
        self.running(*moved)
        self.assert_topic({b"key": [b"1"]})

    def test_a_feed_in_the_middle_of_its_copy_is_not_at_its_start(self) -> None:
        self.start_node()
        self.redis.pipeline([("SET", f"order:{number}", "x" * 1000) for number in range(3000)])
        self.feed("PUT", prefix="order:")
        with contextlib.closing(Http(self.nodes[0].http_port)) as reader:
            reader.connection.request("GET", "/v1/feeds/orders/events")
            messages = (json.loads(line[6:]) for line in reader.connection.getresponse() if line.startswith(b"data: "))
            self.feed("POST", "/ack", epoch=next(messages)["epoch"], position=next(messages)["position"])
        self.assertEqual(self.feed("GET")["state"], "copying")

        self.assert_exits(self.connector(), ERROR, "already delivered")

    def test_it_continues_from_a_checkpoint_of_version_0_3_0(self) -> None:
        self.start_feed()
        connector = self.running()
        self.redis("SET", "key", 1)
        self.assert_topic({b"key": [b"1"]})
        self.stop(connector)
        of_topic = f"{self.topic}/orders".encode()

        def checkpoint() -> Any:
            return json.loads(histories(self.broker.records(POSITIONS))[of_topic][-1])

        released = checkpoint()
        of_feed = f"kvstore-{released.pop('cluster')}-orders".encode()
        self.broker.write(POSITIONS, of_feed, json.dumps(released).encode())
        self.broker.write(POSITIONS, of_topic, b"")
        self.redis("SET", "key", 2)
        self.running()

        self.assert_topic({b"key": [b"1", b"2"]})
        self.assertTrue(checkpoint()["migrated"])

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


if __name__ == "__main__":
    unittest.main()
