"""Ordered links with very large collections, commands and backlogs."""

import os
import unittest

from harness.feeds import Site
from harness.standby import StandbyTestCase, noise
from harness.waiting import wait_until

# Of the largest collection.
MEGABYTES = int(os.environ.get("KVSTORE_LINK_MEGABYTES", "100"))
PATIENCE_SECONDS = 900


class LargeLinks(StandbyTestCase):
    def catch_up(self):
        wait_until(lambda: self.owner.cli("link", "wait", "l", "--timeout", "100s") is not None, "the link",
                   PATIENCE_SECONDS, (AssertionError,))  # fmt: skip

    def test_the_first_copy_of_a_large_list_continues_after_either_site_is_killed(self):
        source, copy = self.site("source"), self.site("copy")
        for _ in range(MEGABYTES):
            source.redis("RPUSH", "jobs", *(noise(10_000) for _ in range(100)))
        size = MEGABYTES * 1_000_000
        self.connect(source, copy)

        for share, site in ((0.3, copy), (0.6, source)):
            wait_until(lambda share=share: self.wire.bytes_sent > share * size, "progress", PATIENCE_SECONDS)
            site.nodes[0].kill()
            site.nodes[0].start()
        source.pipeline([("RPUSH", "jobs", "last"), ("LPOP", "jobs")])
        self.catch_up()

        self.assertLess(self.wire.bytes_sent, 1.05 * size + 20_000_000)
        reads = [("LLEN", "jobs"), ("LINDEX", "jobs", 0), ("LINDEX", "jobs", MEGABYTES * 50), ("LINDEX", "jobs", -1)]
        self.assertEqual(copy.pipeline(reads), source.pipeline(reads))
        self.assert_equal_without_rejoin()

    def test_commands_that_are_too_large_for_the_history_cross(self):
        source, copy = self.pair("pull")
        for first in range(0, 600_000, 20_000):
            source.redis("ZADD", "scores", *(word for n in range(first, first + 20_000) for word in (n, noise(40))))
        for first in range(0, 120_000, 20_000):
            source.redis("MSET", *(word for n in range(first, first + 20_000) for word in (f"k{n}", "v")))
        self.catch_up()

        source.redis("ZREMRANGEBYSCORE", "scores", 100_000, 250_000)
        source.redis("DEL", *(f"k{n}" for n in range(110_000)))
        source.redis("ZADD", "scores", -1, "after")
        self.catch_up()

        self.assertEqual(copy.pipeline([("ZCARD", "scores"), ("DBSIZE",)]), [450_000, 10_001])
        self.assertTrue(self.link_on_copy()["consistent"])
        self.assert_equal_without_rejoin()

    def test_a_link_that_restarts_within_a_very_large_transaction_does_not_rejoin(self):
        source, copy = self.pair(rate="2MiB")
        source.redis("RPUSH", "a-list", *(noise(100) for _ in range(500)))
        self.catch_up()
        values = [word for n in range(42_000) for word in (f"b{n}", noise(520))]
        source.pipeline([("MULTI",), ("LPOP", "a-list", 100), ("MSET", *values), ("EXEC",), ("RPUSH", "a-list", 1)])
        wait_until(lambda: copy.redis("EXISTS", "b0"), "the first part", PATIENCE_SECONDS)
        if self.link_on_copy()["consistent"]:
            self.skipTest("the machine is too slow to restart the link in time")

        self.assert_equal_without_rejoin()

        self.assertNotIn("a link has stopped", source.node.log())
        self.assertTrue(self.link_on_copy()["consistent"])

    def paused_end_of_chain(self):
        end = self.site("end")
        end.link("next", self.copy.url, "pull", "")
        end.sync("next")
        end.cli("link", "pause", "next")
        return end

    def assert_consistent_only_with(self, end, count):
        def is_consistent():
            if end.redis("DBSIZE") == 0 or not end.call("GET", "/v1/links/next")["consistent"]:
                return False
            self.assertEqual(end.redis("DBSIZE"), count)
            return True

        wait_until(is_consistent, "the end of the chain", PATIENCE_SECONDS)

    def test_the_end_of_a_chain_knows_that_the_middle_had_part_of_a_transaction(self):
        source, _ = self.pair()
        end = self.paused_end_of_chain()
        source.redis("MSET", *(word for n in range(42_000) for word in (f"b{n}", noise(520))))
        self.catch_up()

        end.cli("link", "resume", "next", "--rate", "4MiB")

        self.assert_consistent_only_with(end, 42_000)

    def test_the_end_of_a_chain_stays_incomplete_when_the_middle_drops_its_link(self):
        source, copy = self.site("source"), self.site("copy")
        source.pipeline([("SET", f"s{n}", noise(2000)) for n in range(2000)])
        self.connect(source, copy, rate="50KiB")
        wait_until(lambda: copy.redis("DBSIZE"), "the first keys")
        end = self.paused_end_of_chain()
        source.cli("link", "resume", "l", "--rate", "0")
        self.catch_up()
        copy.call("DELETE", "/v1/links/l@source")

        end.cli("link", "resume", "next", "--rate", "1MiB")

        self.assert_consistent_only_with(end, 2000)

    def test_a_link_that_is_a_million_changes_behind_catches_up(self):
        source, copy = self.pair()
        source.cli("link", "pause", "l")
        for _ in range(100):
            source.pipeline([("INCR", f"n{n}") for n in range(9000)] + [("RPUSH", f"q{n}", n) for n in range(1000)])

        source.cli("link", "resume", "l")
        self.catch_up()

        self.assertEqual(copy.pipeline([("GET", "n8999"), ("LLEN", "q999")]), [b"100", 100])
        self.assert_equal_without_rejoin()

    def test_small_hashes_cost_no_messages_between_the_nodes_of_the_source(self):
        source = Site(*self.cluster(3, "--cores", "1"))
        source.call("PUT", "/v1/site/source")
        self.connect(source, self.site("copy"))
        source.sync("l")
        source.cli("link", "pause", "l")
        source.pipeline([("HSET", f"h{n}", "f", "v") for n in range(6000)])

        def frames():
            return sum(Site(node).metric("kvstore_rpc_frames_sent_total") for node in source.nodes)

        before = frames()
        source.cli("link", "resume", "l")
        self.catch_up()

        self.assertLess(frames() - before, 6000)
        self.assertEqual(self.copy.redis("DBSIZE"), 6000)


if __name__ == "__main__":
    unittest.main()
