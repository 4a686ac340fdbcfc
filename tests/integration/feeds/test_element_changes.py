"""Feeds with `--collections changes` deliver every element, and a reader rebuilds each collection from them."""

import json
import os
import unittest

from harness.feed_replica import FeedReplica, stored_keys
from harness.feeds import Site, SitesTestCase, acknowledge
from harness.grpc_client import Grpc
from harness.random_commands import RandomCommands
from harness.waiting import TIMEOUT_SECONDS

SEED = int(os.environ.get("KVSTORE_TEST_SEED", "1"))
ROUNDS = int(os.environ.get("KVSTORE_TEST_ROUNDS", "150"))


def changes_of(events, op):
    return [change for event in events for change in event.get("changes", ()) if change["op"] == op]


def items_of(events, op):
    return [item for change in changes_of(events, op) for item in change["items"]]


class ElementChanges(SitesTestCase):
    """Each test has a feed and a prefix or keyspace of its own."""

    @classmethod
    def setUpClass(cls):
        cls.eu = cls.shared_site("eu", "--default-split", "auto")

    def follow(self, name, **options):
        keys = {} if "keyspace" in options else {"prefix": name}
        self.eu.call("PUT", f"/v1/feeds/{name}", {"collections": "changes", **keys, **options})
        return self.read(self.eu, name)

    def drain(self, stream, prefix):
        """The events of all writes so far. Requires: the prefix is in one shard."""
        self.eu.redis("SET", f"{prefix}-end", mark := os.urandom(8).hex())
        return stream.until(value=mark)

    def assert_rebuilt(self, events, prefix="", keyspace="default", site=None):
        replica = FeedReplica()
        replica.apply_all(events)
        stored = stored_keys(lambda path: (site or self.eu).call("GET", path), prefix, keyspace)
        self.assertEqual(sorted(replica.keys), sorted(stored))
        self.assertEqual([key for key in stored if stored[key] != replica.keys[key]], [])
        return replica

    def test_merged_writes_deliver_every_element_at_a_cost_that_follows_the_change(self):
        self.eu.redis("RPUSH", "a-jobs", *(f"{n:0200}" for n in range(2000)))
        stream = self.follow("a", start="now")
        self.eu.pipeline([("XADD", "a-x", "MAXLEN", 10, "*", "n", n) for n in range(100)])
        self.eu.pipeline([("HSET", "a-h", "state", n) for n in range(100)])
        events = self.drain(stream, "a")
        self.eu.redis("RPUSH", "a-jobs", "new")
        (pushed,) = stream.batch()

        values = [item.get("fields", [item])[0]["value"] for item in items_of(events, "put")]
        self.assertEqual(values, [str(n) for n in range(100)] * 2)
        self.assertEqual(pushed["changes"], [{"op": "insert", "index": 2000, "items": [{"value": "new"}]}])

    def test_a_reader_rebuilds_the_store_from_random_commands_through_a_follower(self):
        site = Site(*self.cluster(3))
        site.call("POST", "/v1/keyspaces", {"name": "redis/1", "split_at": ["m"]})
        commands, leader = RandomCommands(SEED), site.leader("redis/1")
        follower = next(node for node in site.nodes if node is not leader)
        with follower.redis(timeout=TIMEOUT_SECONDS) as client:
            client("SELECT", 1)
            for done in range(ROUNDS):
                if done == ROUNDS // 5:
                    site.call("PUT", "/v1/feeds/all", {"keyspace": "redis/1", "collections": "changes"})
                client.pipeline(commands.pipeline())
            client("MSET", "a-end", "end", "z-end", "end")

        events = self.read(site, "all").until(key="z-end")
        self.assertEqual(self.assert_rebuilt(events, keyspace="redis/1", site=site).repeats, 0)
        half = [event for event in events if "key" in event][: len(events) // 2]
        again = self.read(site, "all").until(key="z-end")
        self.assertEqual(self.assert_rebuilt(half + again, keyspace="redis/1", site=site).repeats, len(half))

    def test_large_collections_come_in_pieces_that_a_new_reader_continues(self):
        texts = [f"{n:0400}" for n in range(4000)]
        self.eu.redis("RPUSH", "b-list", *texts)
        self.eu.redis("SADD", "b-set", *texts)
        self.eu.redis("ZADD", "b-zset", *(word for text in texts for word in (1, text)))
        self.eu.redis("HSETEX", "b-hash", "EX", 9000, "FIELDS", 4000, *(word for text in texts for word in (text, 1)))
        self.eu.pipeline([("XADD", "b-stream", "*", "n", text) for text in texts])
        stream = self.follow("b")
        self.eu.pipeline([("LPOP", "b-list"), ("RENAME", "b-list", "b-moved"), ("COPY", "b-set", "b-copy")])
        self.eu.pipeline([("MULTI",), ("RENAME", "b-zset", "b-z"), ("ZPOPMIN", "b-z"), ("EXEC",), ("SET", "b-end", 1)])

        events = stream.batch()
        while events[-1].get("key") != "b-end":
            acknowledge(self.eu, "b", stream)
            stream = self.read(self.eu, "b")
            events += stream.batch()

        self.assertEqual(self.assert_rebuilt(events, "b").repeats, 0)
        self.assertLess(max(len(json.dumps(event)) for event in events), 300_000)

    def test_elements_that_exist_only_within_a_large_script_are_delivered(self):
        stream = self.follow("c")
        script = "for i = 1, 6000 do redis.call('RPUSH', KEYS[1], i) redis.call('LPOP', KEYS[1]) end"
        self.eu.redis("EVAL", script, 1, "c-queue")

        events = self.drain(stream, "c")

        self.assertEqual([item["value"] for item in items_of(events, "insert")], [str(n + 1) for n in range(6000)])
        self.assert_rebuilt(events, "c")

    def test_expired_fields_blocking_pops_and_the_http_api_have_changes(self):
        stream = self.follow("d", start="now")
        self.eu.call("PUT", "/v1/elements/d-h", {"type": "hash", "items": [{"name": "stays", "value": "1"}]})
        self.eu.redis("HSETEX", "d-h", "PX", 50, "FIELDS", 1, "goes", 1)
        events = stream.take(3)
        with self.eu.node.redis(timeout=TIMEOUT_SECONDS) as waiter:
            self.eu.call("PUT", "/v1/elements/d-l", {"type": "list", "items": [{"value": "a"}, {"value": "b"}]})
            waiter("BLMOVE", "d-l", "d-m", "LEFT", "LEFT", 0)
        self.eu.redis("EXPIRE", "d-l", 9000)
        events += self.drain(stream, "d")

        self.assertIn("expires_at_ms", events[1]["changes"][0]["items"][0])
        self.assertEqual(events[2]["changes"], [{"op": "remove", "items": [{"name": "goes"}]}])
        self.assertEqual(changes_of(events, "remove_range"), [{"op": "remove_range", "index": 0, "count": 1}])
        self.assertEqual(events[-2]["changes"], [])
        self.assert_rebuilt(events, "d")

    def test_recording_outlasts_a_split_and_a_restart_and_disturbs_no_other_reader(self):
        site = self.site("own", "--default-split", "auto")
        site.redis("RPUSH", "z", *range(1000))
        site.call("PUT", "/v1/feeds/all", {"collections": "changes", "start": "now"})
        site.call("PUT", "/v1/feeds/plain", {"start": "now"})
        site.cli("shard", "split", "m")
        site.node.kill()
        site.nodes[0].start()
        site.settle()
        watch = self.stream(site, "/v1/watch/")
        site.redis("LPOP", "z")

        (event,) = self.read(site, "all").batch()
        self.assertEqual(event["changes"], [{"op": "remove_range", "index": 0, "count": 1}])
        for other in (watch, self.read(site, "plain")):
            self.assertEqual([(each["length"], "part" in each) for each in other.batch()], [(999, False)])

    def test_a_write_that_is_too_large_to_record_delivers_the_collection(self):
        stream = self.follow("e")
        self.eu.redis("RPUSH", "e-l", "first")
        self.eu.redis("RPUSH", "e-l", *["x" * 1_000_000] * 13)

        self.assert_rebuilt(self.drain(stream, "e"), "e")

    def test_a_command_with_very_many_elements_comes_in_small_batches_that_a_new_reader_continues(self):
        stream = self.follow("m")
        push = "local t = {} for i = 1, 5000 do t[i] = 'x' end"
        push += " for _, key in ipairs(KEYS) do for i = 1, 26 do redis.call('LPUSH', key, unpack(t)) end end"
        self.eu.redis("EVAL", push, 2, "m-a", "m-b")

        events = []
        while not any(event.get("key") == "m-b" for event in events[-1:]):
            events += (batch := stream.batch())
            self.assertLess(len(batch), 100)
        acknowledge(self.eu, "m", stream)

        self.assert_rebuilt(events + self.drain(self.read(self.eu, "m"), "m"), "m")

    def test_a_flush_and_a_script_that_rewrites_much_leave_the_reader_right(self):
        select, keyspace = ("SELECT", 2), "redis/2"
        self.eu.pipeline([select, ("RPUSH", "old", *range(1000)), ("HSET", "h", "large", "x" * 1900)])
        streams = [self.follow(f"h{n}", keyspace=keyspace, expand_clear=bool(n)) for n in range(2)]
        flush = [("MULTI",), ("LPOP", "old"), ("SADD", "s", 1), ("FLUSHDB",), ("RPUSH", "old", *range(999)), ("EXEC",)]
        rewrite = "for i = 1, 4000 do redis.call('HSET', KEYS[1], 'n', i) redis.call('EXPIRE', KEYS[1], 9000) end"
        self.eu.pipeline([select, ("EVAL", rewrite, 1, "h"), *flush, ("SET", "z-end", "end")])

        for stream in streams:
            events = stream.until(key="z-end")
            self.assertEqual(sum(item.get("name") == "n" for item in items_of(events, "put")), 4000)
            self.assert_rebuilt(events, keyspace=keyspace)

    def test_grpc_and_the_command_line_have_the_changes(self):
        self.eu.cli("feed", "create", "f", "--prefix", "f", "--collections", "changes", "--start", "now")
        self.eu.pipeline([("MULTI",), ("SET", "f0", 1), ("SADD", "f1", "a"), ("EXEC",)])
        client = Grpc(self.eu.node.grpc_port)
        self.addCleanup(client.channel.close)

        event = next(each for each in client.Read(name="f") if each.events).events[1]
        printed = json.loads(self.eu.cli("feed", "read", "f", "--count", 2).splitlines()[1])

        expected = [{"op": "reset"}, {"op": "put", "items": [{"name": "a"}]}]
        self.assertEqual([(json.loads(event.changes_json), event.part), (printed["changes"], 1)], [(expected, 1)] * 2)
        self.assertEqual(self.eu.call("GET", "/v1/feeds/f")["collections"], "changes")

    def test_whole_collections_are_limited_by_their_json_and_have_field_ttls(self):
        stream = self.follow("g", start="now", collections="whole")
        self.eu.redis("SADD", "g-s", *range(100_000, 165_000))
        self.eu.redis("HSETEX", "g-h", "EX", 500, "FIELDS", 1, "f", "v")

        large, expiring = stream.take(2)

        self.assertEqual(("items" in large, large.get("items_omitted")), (False, True))
        self.assertIn(expiring["items"][0].get("ttl_seconds"), range(1, 502))


if __name__ == "__main__":
    unittest.main()
