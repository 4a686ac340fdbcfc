"""Change feeds on scripted nodes. The vectors test them on real ones."""

import json
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from servers import BREAK, HANG, PATIENCE, FakeTestCase, refusal, until

import kvstore
from kvstore import aio


class Feeds(FakeTestCase):
    def test_a_feed_drops_a_partial_batch_and_leaves_a_silent_node(self) -> None:
        half = {"events": [{"kind": "KIND_COPY"}]}
        rest = {"events": [{"version": 7, "site": "eu", "items_json": '["x"]'}], "position": "2"}
        node = self.fake(ReadFeed=[({"epoch": 1}, {"position": "idle"}, half, HANG), ({"epoch": 1}, half, rest, HANG)])

        with mock.patch.object(aio.FeedReader, "_silence_max", 0.5), self.client(node).read_feed("f") as feed:
            batch = next(feed)

        seen = [(each.kind, each.version, each.site, each.items) for each in batch.events]
        self.assertEqual(seen, [("copy", 0, "", None), ("unknown", 7, "eu", ["x"])])
        self.assertEqual((node.requests["ReadFeed"][1].position, batch.position), ("idle", "2"))

    def test_a_feed_delivers_element_changes(self) -> None:
        events = [{"changes_json": '[{"op":"reset"}]', "part": 2, "incomplete": True}, {"changes_json": "[]"}, {}]
        node = self.fake(ReadFeed=[({"epoch": 1}, {"events": events, "position": "1"}, HANG)])

        with self.client(node).read_feed("f") as feed:
            seen = [(each.changes, each.part, each.incomplete) for each in next(feed).events]

        self.assertEqual(seen, [([{"op": "reset"}], 2, True), ([], 0, False), (None, 0, False)])

    def test_a_reader_that_was_taken_over_does_not_take_the_feed_back(self) -> None:
        node = self.fake(ReadFeed=[({"epoch": 1}, refusal("CONFLICT"))])
        feed = self.client(node).read_feed("f")

        for _ in range(2):
            self.assertRaises(kvstore.ConflictError, next, feed)

        self.assertEqual(len(node.requests["ReadFeed"]), 1)

    def test_a_reconnect_and_an_acknowledgement_use_the_epoch_of_the_first_stream(self) -> None:
        batch = {"events": [{}], "position": "1"}
        streams = [({"epoch": 7}, batch, BREAK), ({"epoch": 7}, batch, HANG)]
        node = self.fake(ReadFeed=streams, AcknowledgeFeed=[BREAK, {}])

        with self.client(node).read_feed("f") as feed:
            first, _ = next(feed), next(feed)
            feed.acknowledge(first)

        self.assertEqual([each.epoch for each in node.requests["ReadFeed"]], [0, 7])
        self.assertEqual([each.epoch for each in node.requests["AcknowledgeFeed"]], [7, 7])

    def test_a_reader_that_is_closed_during_a_reconnect_ends_without_an_error(self) -> None:
        node = self.fake(ReadFeed=[({"epoch": 1}, BREAK), BREAK])

        with ThreadPoolExecutor() as threads, self.client(node).read_feed("f") as feed:
            polled = threads.submit(feed.poll)
            until(lambda: len(node.requests["ReadFeed"]) > 1)
            feed.close()

            self.assertIsNone(polled.result(PATIENCE / 2))

    def test_a_feed_is_created_with_all_its_fields(self) -> None:
        node = self.fake(Invoke=[{}])

        self.client(node).create_feed(
            "f",
            b"\xff",
            start="now",
            hold_seconds=1,
            hold_bytes=5,
            reader="ada",
            expand_clear=True,
            collections="whole",
        )

        wanted = {"name": "f", "prefix_base64": "/w==", "start": "now", "hold": "1000ms", "hold_bytes": "5"}
        more = {"reader": "ada", "expand_clear": True, "collections": "whole"}
        self.assertEqual(json.loads(node.requests["Invoke"][0].fields_json), wanted | more)

    def test_a_write_to_a_read_only_copy_is_not_retried(self) -> None:
        node = self.fake(Put=[refusal("READ_ONLY")])

        self.assertRaises(kvstore.ReadOnlyError, self.client(node).put, "k", "v")

        self.assertEqual(len(node.requests["Put"]), 1)
