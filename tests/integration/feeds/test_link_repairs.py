"""What decides between two sites that differ, and what `link verify` says about them."""

import time
import unittest

from harness.feeds import SitesTestCase
from harness.waiting import wait_until

CONFLICT = 6  # the exit code of `link verify` if keys differ
LIBRARY = "#!lua name=jobs\nredis.register_function('next', function() return {} end)"


class TwoWayLinks(SitesTestCase):
    def setUp(self):
        super().setUp()
        self.eu, self.us = self.site("eu"), self.site("us")
        self.eu.link("all", self.us.url, "both", "")

    def restore_with_later_dates(self, site):
        site.cli("backup", "init", self.folder / "backups")
        site.cli("backup", "create", "saved")
        moves_dates_at = time.monotonic() + 2  # More than the tolerance of `link verify`.
        wait_until(lambda: time.monotonic() > moves_dates_at, "the backup to age")
        site.cli("backup", "restore", "saved", "--replace", "--keep-time-left")

    def test_a_new_ttl_loses_against_a_concurrent_write_or_delete(self):
        eu, us, end = self.eu, self.us, self.site("end")
        end.link("next", us.url, "both", "")
        keys = ("login", "cart", "script", "transaction", "renewed")
        eu.pipeline([("SET", key, "old", "EX", 500) for key in keys])
        eu.sync("all")
        end.sync("next")
        eu.cli("link", "pause", "all")

        eu.pipeline([("DEL", "login", "script"), ("MSET", "cart", "new", "transaction", "new"),
                     ("EXPIRE", "cart", 2000), ("EXPIRE", "renewed", 600)])  # fmt: skip
        us.pipeline([("EXPIRE", "login", 1000), ("GETEX", "cart", "EX", 1000),
                     ("EVAL", "return redis.call('persist', KEYS[1])", 1, "script"),
                     ("MULTI",), ("PEXPIRE", "transaction", 1_000_000), ("EXEC",)])  # fmt: skip
        end.redis("EXPIRE", "login", 1000)
        end.sync("next")
        us.redis("EXPIRE", "renewed", 3000)  # After the wait, so that it is not in the millisecond of eu's.
        eu.cli("link", "resume", "all")

        expected = {"cart": "new", "transaction": "new", "renewed": "old"}
        eu.sync("all")
        self.assert_converged(eu, us, "all", "", expected)
        self.assert_converged(end, us, "next", "", expected)
        end.sync("next")
        ttls = end.pipeline([("TTL", key) for key in expected])
        self.assertEqual([round(ttl, -3) for ttl in ttls], [2000, 0, 3000])
        self.assertEqual(us.conflicts("all@eu")["cart"]["winner"], "remote")

    def test_verify_finds_a_moved_date_and_send_all_keeps_the_later_one(self):
        eu, us = self.eu, self.us
        eu.redis("SET", "session", "v", "EX", 3600)
        eu.sync("all")
        self.restore_with_later_dates(us)
        later = us.redis("PEXPIRETIME", "session")

        self.assertRegex(eu.cli("link", "verify", "all", expect=CONFLICT), "session +other-expiry")
        eu.cli("link", "rejoin", "all", "--send-all")

        self.assert_converged(eu, us, "all", "", {"session": "v"})
        self.assertEqual(eu.redis("PEXPIRETIME", "session"), later)

    def test_take_local_is_refused_where_it_cannot_hold(self):
        self.assertIn("not both", self.eu.cli("link", "rejoin", "all", "--take-local", "--send-all", expect=1))
        self.eu.cli("link", "drop", "all")
        self.assertIn("two-way", self.eu.link("in", self.us.url, "pull", "", 400, take_local=True)["detail"])
        self.eu.link("in", self.us.url, "pull", "")
        self.assertIn("opposite", self.eu.cli("link", "rejoin", "in", "--take-local", expect=1))


class Standby(SitesTestCase):
    def setUp(self):
        super().setUp()
        self.eu, self.us = self.site("eu"), self.site("us")

    def test_verify_names_what_the_standby_lacks_and_still_succeeds(self):
        eu, us = self.eu, self.us
        eu.pipeline([("FUNCTION", "LOAD", LIBRARY), ("HSET", "u:1", "city", "Oslo"), ("SELECT", 1), ("SET", "k", "v")])
        eu.cli("keyspace", "create", "empty")
        eu.cli("table", "create", "u", "--prefix", "u:")
        eu.cli("index", "create", "u", "by_city", "city")
        us.redis("FUNCTION", "LOAD", LIBRARY.replace("{}", "1"))
        us.cli("table", "create", "reports", "--prefix", "r:")
        for owner, remote, direction in ((us, eu, "pull"), (eu, us, "push")):
            owner.link("all", remote.url, direction, "", replace=True)
            owner.sync("all")

            self.assertEqual(owner.cli("link", "verify", "all").splitlines(), [
                "the linked keys are equal; keys compared: 1",
                "site us has another definition of the function library 'jobs'",
                "site us lacks the table 'u'",
                "site us lacks the index 'u.by_city'",
                "site us lacks the keys of the keyspace 'redis/1', which has no link",
            ])  # fmt: skip
            if owner is us:
                us.cli("link", "drop", "all")

        us.pipeline([("FUNCTION", "LOAD", "REPLACE", LIBRARY), ("SELECT", 1), ("SET", "k", "stale")])
        us.cli("table", "create", "u", "--prefix", "u:")
        us.cli("index", "create", "u", "by_city", "city")
        eu.link("one", us.url, "push", "", keyspace="redis/1", replace=True)
        self.assertEqual(eu.cli("link", "verify", "all"), "both sites are equal; keys compared: 1\n")

    def test_verify_compares_a_collection_that_takes_several_requests(self):
        eu, us = self.eu, self.us
        eu.pipeline([("MSET", "a", "v", "z", "v"), *[("RPUSH", "jobs", *["j" * 1000] * 1000)] * 36])
        eu.link("all", us.url, "push", "")
        eu.sync("all")
        self.assertEqual(eu.cli("link", "verify", "all"), "both sites are equal; keys compared: 3\n")

        eu.cli("link", "pause", "all")
        eu.pipeline([("LSET", "jobs", -2000, "changed"), ("SET", "z", "changed")])

        found = eu.pages("POST", "/v1/links/all/verify", "differences")
        self.assertEqual([each["key"] for each in found], ["jobs", "z"])


if __name__ == "__main__":
    unittest.main()
