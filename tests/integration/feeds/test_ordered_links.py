"""A one-way link keeps its copy consistent, and a change costs about its size."""

import unittest

from harness.standby import StandbyTestCase, noise
from harness.waiting import assert_eventually

MOVE = ("LMOVE", "a-wait", "z-active", "LEFT", "RIGHT")
COUNT = [("MULTI",), ("LLEN", "a-wait"), ("LLEN", "z-active"), ("EXEC",)]


class OrderedLinks(StandbyTestCase):
    def test_a_failover_in_a_backlog_loses_no_job_that_had_arrived(self):
        source, copy = self.pair(rate="100KiB")
        source.redis("RPUSH", "a-wait", *(noise(100) for _ in range(100)))
        source.sync("l")
        source.cli("link", "pause", "l")
        source.pipeline([("RPUSH", "a-wait", "x"), *(("SET", f"s{n}", noise(2000)) for n in range(1000))])
        source.pipeline([MOVE] * 50)

        source.cli("link", "resume", "l")
        assert_eventually(lambda: copy.redis("EXISTS", "s0"), "the first SET")
        source.node.kill()
        dropped = copy.call("DELETE", "/v1/links/l@source")

        self.assertEqual(sum(copy.pipeline(COUNT)[-1]), 101)
        self.assertTrue(dropped["consistent"])

    def test_moves_between_shards_arrive_whole_in_a_copy_with_other_bounds(self):
        source, copy = self.site("source"), self.site("copy")
        source.call("POST", "/v1/keyspaces", {"name": "redis/1", "split_at": ["b", "y"]})
        copy.call("POST", "/v1/keyspaces", {"name": "redis/1", "split_at": ["a", "m"]})
        select = ("SELECT", 1)
        source.pipeline([select, ("RPUSH", "a-wait", *(noise(200) for _ in range(300)))])
        self.connect(source, copy, "pull", keyspace="redis/1")
        copy.sync("l")

        for _ in range(100):
            source.pipeline([select, MOVE, MOVE])
            self.assertEqual(sum(copy.pipeline([select, *COUNT])[-1]), 300)

        self.assert_equal_without_rejoin()

    def test_a_write_does_not_overtake_the_backlog_of_another_shard(self):
        source, copy = self.site("source", "--default-split", "auto"), self.site("copy")
        source.cli("shard", "split", "m")
        self.connect(source, copy, rate="200KiB")
        source.sync("l")
        source.cli("link", "pause", "l")
        source.put("a")
        source.cli("shard", "split", "d")
        source.pipeline([*(("SET", f"cache:{n}", noise(2000)) for n in range(400)), ("HSET", "job:1", "data", "x")])
        source.redis("LPUSH", "queue", "job:1")

        source.cli("link", "resume", "l")

        assert_eventually(lambda: copy.redis("EXISTS", "queue"), "the queue")
        self.assertEqual(copy.redis("EXISTS", "job:1"), 1)

    def test_a_push_costs_its_size_and_a_large_list_stops_nothing(self):
        source, copy = self.pair()
        source.pipeline([("RPUSH", "jobs", *(noise(2000) for _ in range(500))) for _ in range(18)])
        source.put("after")
        source.sync("l")
        before = self.wire.bytes_sent

        for count in range(9001, 9021):
            source.redis("RPUSH", "jobs", noise(200))
            assert_eventually(lambda count=count: copy.redis("LLEN", "jobs") == count, "the job")

        self.assertLess((self.wire.bytes_sent - before) / 20, 4096)
        self.assertEqual(copy.redis("GET", "after"), b"v")

    def test_large_collections_are_staged_through_a_chain(self):
        source, copy = self.site("source"), self.site("copy")
        source.pipeline([("HSET", "first", n, noise(1000)) for n in range(1500)])
        self.connect(source, copy)
        end = self.site("end")
        end.link("next", copy.url, "pull", "")

        source.pipeline([
            ("HSET", "first", "a", "1"), ("COPY", "first", "second"), ("HDEL", "second", 7), ("RENAME", "first", "x"),
            ("HSET", "x", "b", "2"), ("RENAME", "x", "first"), ("HSET", "first", "c", "3"),
        ])  # fmt: skip

        self.assert_equal_without_rejoin()
        end.sync("next")
        self.assertEqual(end.differences("next"), {})
        self.assertEqual(end.pipeline([("HLEN", "first"), ("HLEN", "second"), ("EXISTS", "x")]), [1503, 1500, 0])
        self.assertNotIn("does not fit the copy", end.node.log())

    def test_a_collection_that_was_renewed_in_time_outlasts_its_old_date(self):
        source, copy = self.pair()
        source.pipeline([("RPUSH", "jobs", *(noise(100) for _ in range(100))), ("PEXPIRE", "jobs", 100_000)])
        source.sync("l")
        source.redis("PEXPIRE", "jobs", 3000)
        assert_eventually(lambda: copy.redis("PTTL", "jobs") < 3000, "the short date")
        self.wire.cut()
        if not source.redis("PERSIST", "jobs"):
            self.skipTest("the machine is too slow to renew the list in time")
        source.redis("RPUSH", "jobs", "last")
        assert_eventually(lambda: not copy.redis("EXISTS", "jobs"), "the copy to hide the list")

        self.wire.heal()

        self.assert_equal_without_rejoin()
        self.assertEqual(copy.redis("LLEN", "jobs"), 101)

    def test_the_copy_reports_the_age_of_its_data(self):
        source, copy = self.pair("pull")
        self.assertEqual((self.link_on_copy()["ordered"], self.link_on_copy()["consistent"]), (True, True))

        source.node.kill()

        assert_eventually(lambda: self.link_on_copy()["lag_seconds"] > 2, "the age to rise")
        assert_eventually(lambda: copy.metric('kvstore_link_lag_seconds{link="l"}') > 2, "the metric to rise")
        self.assertGreater(copy.call("DELETE", "/v1/links/l")["lag_seconds"], 2)

    def test_a_drop_during_the_first_copy_says_that_keys_are_missing(self):
        source, copy = self.site("source"), self.site("copy")
        source.pipeline([("SET", f"s{n}", noise(2000)) for n in range(3000)])
        self.connect(source, copy, rate="50KiB")
        assert_eventually(lambda: copy.redis("DBSIZE"), "the first keys")
        self.assertEqual(self.link_on_copy()["state"], "copying")

        dropped = copy.call("DELETE", "/v1/links/l@source")

        self.assertFalse(dropped["consistent"])
        self.assertIn("incomplete", dropped["warning"])

    def test_the_end_of_a_chain_is_only_as_complete_and_fresh_as_its_middle(self):
        source, copy, end = self.site("source"), self.site("copy"), self.site("end")
        source.pipeline([("SET", f"s{n}", noise(2000)) for n in range(3000)])
        self.connect(source, copy, rate="50KiB")
        assert_eventually(lambda: copy.redis("DBSIZE"), "the first keys")
        end.link("next", copy.url, "pull", "")
        end.sync("next")
        self.assertFalse(end.call("GET", "/v1/links/next")["consistent"])

        source.cli("link", "resume", "l", "--rate", "0")
        assert_eventually(lambda: end.call("GET", "/v1/links/next")["consistent"], "the end to be consistent")
        self.assertEqual(end.redis("DBSIZE"), 3000)

        source.node.kill()
        assert_eventually(lambda: end.call("GET", "/v1/links/next")["lag_seconds"] > 13, "the age to rise")

    def test_a_feed_of_element_changes_cannot_be_on_a_copy(self):
        source, copy = self.pair(prefix="c:")
        changes = {"collections": "changes"}

        self.assertIn("site 'source'", copy.call("PUT", "/v1/feeds/all", changes, 400)["detail"])
        copy.call("PUT", "/v1/feeds/own", changes | {"prefix": "own:"})
        create = ("link", "create", "second", "--to", copy.url, "--direction", "push", "--prefix", "own:")
        self.assertIn("feed 'own'", source.cli(*create, expect=1))

    def test_local_fields_expire_beside_a_copy_whose_source_is_down(self):
        source, copy = self.pair(prefix="c:")
        source.pipeline([("HSET", f"c:{n}", "kept", 1, "f", 1) for n in range(1500)])
        source.pipeline([("HPEXPIRE", f"c:{n}", 3000, "FIELDS", 1, "f") for n in range(1500)])
        source.sync("l")
        source.node.kill()
        assert_eventually(lambda: copy.redis("HLEN", "c:1499") == 1, "the copy to hide the fields")

        copy.redis("HSETEX", "local", "PX", 200, "FIELDS", 1, "f", 1)

        assert_eventually(lambda: not copy.redis("EXISTS", "local"), "the local field to expire")


if __name__ == "__main__":
    unittest.main()
