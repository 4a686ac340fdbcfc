"""Links whose sites are restored, replaced, dropped and linked again."""

import random
import time
import unittest

from harness.feeds import Site, SitesTestCase
from harness.relay import Relay
from harness.security import grant
from harness.waiting import assert_eventually, wait_until


def fill(site: Site, prefix: str) -> None:
    """Adds keys that take a few seconds to copy at 100 KiB/s."""
    noise = random.Random(1)
    site.pipeline([("SET", f"{prefix}{number}", noise.randbytes(1000).hex()) for number in range(400)])


class LinkChanges(SitesTestCase):
    def pair(self, direction: str, **options: object) -> tuple[Site, Site]:
        eu, us = self.site("eu"), self.site("us")
        eu.link("all", us.url, direction, "", **options)
        eu.sync("all")
        return eu, us

    def test_a_restored_source_also_sets_back_the_end_of_a_chain(self) -> None:
        source, middle = self.pair("push")
        end = self.site("end")
        end.link("next", middle.url, "pull", "")
        source.put("a", "old")
        source.cli("backup", "init", self.folder / "backups")
        source.cli("backup", "create", "saved")
        source.redis("MSET", "a", "bad", "b", "bad")
        source.sync("all")
        self.assert_converged(end, middle, "next", "", {"a": "bad", "b": "bad"})

        source.cli("backup", "restore", "saved", "--replace")
        source.await_state("links/all", "needs-rejoin")
        source.cli("link", "rejoin", "all")
        source.sync("all")

        self.assert_converged(end, middle, "next", "", {"a": "old"})

    def test_take_remote_reaches_a_third_site_and_outlasts_a_plain_rejoin(self) -> None:
        eu, us = self.pair("both")
        end = self.site("end")
        end.link("next", eu.url, "both", "z")
        fill(us, "a")
        us.put("z", "good")
        eu.sync("all")
        eu.cli("link", "resume", "all", "--rate", "100KiB")
        eu.cli("link", "pause", "all")
        eu.redis("MSET", "z", "bad", "z-extra", "bad")
        end.sync("next")

        eu.cli("link", "rejoin", "all", "--take-remote")
        self.eventually(lambda: us.call("GET", "/v1/links/all@eu")["state"] == "copying")
        eu.cli("link", "rejoin", "all")

        self.assert_converged(eu, us, "all", "z", {"": "good"})
        self.assert_converged(end, eu, "next", "z", {"": "good"})

    def test_replace_copies_a_key_that_expires_at_the_target_meanwhile(self) -> None:
        eu, us = self.site("eu"), self.site("us")
        fill(us, "a")
        us.put("z", "source")
        eu.redis("SET", "z", "target", "PX", 1500)

        eu.link("all", us.url, "pull", "", replace=True, rate="100KiB")

        self.assert_converged(eu, us, "all", "z", {"": "source"})

    def test_a_delete_between_a_restore_and_the_rejoin_counts(self) -> None:
        eu, us = self.pair("both")
        eu.redis("MSET", "kept", "v", "deleted", "v")
        eu.sync("all")
        eu.cli("backup", "init", self.folder / "backups")
        eu.cli("backup", "create", "saved")
        eu.cli("backup", "restore", "saved", "--replace")
        eu.await_state("links/all", "needs-rejoin")

        eu.redis("DEL", "deleted")
        eu.cli("link", "rejoin", "all", "--send-all")

        self.assert_converged(eu, us, "all", "", {"kept": "v"})

    def test_the_newer_write_wins_when_a_link_is_created_again(self) -> None:
        eu, us = self.pair("both")
        eu.redis("MSET", "changed", "1", "deleted", "1")
        eu.sync("all")
        eu.cli("link", "pause", "all")
        eu.pipeline([("SET", "changed", "2"), ("DEL", "deleted")])

        eu.cli("link", "drop", "all")
        eu.link("all", us.url, "both", "")

        self.assert_converged(eu, us, "all", "", {"changed": "2"})
        self.assertEqual(us.conflicts("all@eu"), {})

    def test_a_source_that_returns_cannot_overwrite_the_new_writer(self) -> None:
        eu, us = self.pair("push")
        eu.put("a", "eu")
        eu.sync("all")
        us.cli("link", "drop", "all@eu")
        us.put("a", "us")
        eu.put("b", "eu")
        eu.await_state("links/all", "needs-rejoin")

        eu.cli("link", "rejoin", "all")

        eu.await_state("links/all", "retrying", "link create --replace")
        self.assertEqual(us.values(), {"a": "us"})
        us.put("a", "still writable")

    def test_take_remote_discards_a_delete_that_a_third_site_has_renewed(self) -> None:
        eu, us = self.pair("both")
        end = self.site("end")
        end.link("next", eu.url, "both", "z")
        fill(us, "a")
        us.put("z", "good")
        eu.sync("all")
        end.sync("next")
        eu.cli("link", "resume", "all", "--rate", "100KiB")
        eu.cli("link", "pause", "all")
        end.cli("link", "pause", "next")
        end.put("z", "loses")
        eu.redis("DEL", "z")

        eu.cli("link", "rejoin", "all", "--take-remote")
        end.cli("link", "resume", "next")

        self.assert_converged(eu, us, "all", "z", {"": "good"})
        self.assert_converged(end, eu, "next", "z", {"": "good"})

    def test_the_sweep_of_an_earlier_link_keeps_the_deletes_of_a_later_one(self) -> None:
        eu, us = self.pair("both", keep_deletes="10s")
        eu.cli("link", "drop", "all")
        swept_at = time.monotonic() + 10 + 3  # The sweeper looks every 2 s, and no response shows its work.
        eu.link("all", us.url, "both", "")
        eu.put("a")
        eu.sync("all")
        eu.cli("link", "pause", "all")
        eu.redis("DEL", "a")
        eu.cli("link", "drop", "all")
        wait_until(lambda: time.monotonic() > swept_at, "the first link's stamps to expire")

        eu.link("all", us.url, "both", "")

        self.assert_converged(eu, us, "all", "", {})

    def test_wait_names_its_own_flag_and_a_paused_link_as_a_conflict(self) -> None:
        eu, us = self.pair("both")
        us.node.kill()

        self.assertIn("--timeout allows", eu.cli("link", "wait", "all", "--timeout", "100ms", expect=4))
        eu.cli("link", "pause", "all")
        self.assertIn("conflict: link 'all' is paused", eu.cli("link", "wait", "all", expect=6))

    def test_both_sites_show_a_pause(self) -> None:
        eu, us = self.pair("both")

        def pause_is_shown() -> bool:
            eu.cli("link", "pause", "all")  # A request that was under way may undo the first notice.
            return bool(us.call("GET", "/v1/links/all@eu")["state"] == "paused")

        assert_eventually(pause_is_shown, "the other site to show the pause")
        eu.cli("link", "resume", "all")

        us.await_state("links/all@eu", "active")

    def test_a_push_over_a_slow_line_does_not_start_more_than_it_can_finish(self) -> None:
        eu, us = self.site("eu"), self.site("us")
        noise = random.Random(1)
        eu.pipeline([("SET", f"{number}", noise.randbytes(2000)) for number in range(4000)])
        line = Relay(us.address, bytes_per_second=30_000)
        self.addCleanup(line.close)

        eu.link("all", f"http://{line.address}", "push", "")

        assert_eventually(lambda: us.redis("DBSIZE") >= 30, "the first keys")
        self.assertLess(line.bytes_sent, 500_000)

    def test_a_linked_keyspace_cannot_be_dropped(self) -> None:
        eu, us = self.site("eu"), self.site("us")
        for site in (eu, us):
            site.cli("keyspace", "create", "shop")
        eu.link("shop", us.url, "push", "", keyspace="shop")
        eu.sync("shop")

        for site in (eu, us):
            self.assertIn("link", site.call("DELETE", "/v1/keyspaces/shop", status=400)["detail"])
        eu.cli("link", "drop", "shop")
        us.call("DELETE", "/v1/keyspaces/shop")

    def test_a_read_only_copy_erases_its_history_after_its_source(self) -> None:
        eu, us = self.pair("push")
        eu.put("person:1", "secret")
        eu.sync("all")
        revision = us.call("GET", "/v1/keys/person:1")["mod_revision"]
        self.assertIn("read-only", us.cli("erase", "--prefix", "person:", expect=1))

        eu.cli("erase", "--prefix", "person:")
        eu.sync("all")
        us.cli("erase", "--prefix", "person:")

        us.call("GET", f"/v1/keys/person:1?revision={revision}", status=410)

    def test_a_key_that_may_pull_a_prefix_cannot_change_it(self) -> None:
        eu, us = self.site("eu"), self.site("us", secured=True)
        url = us.url.replace("http", "https")
        key = us.add_key("edge", grant("read", "config"), grant("read link", "own"))
        login = {"remote_api_key": key, "remote_cacert": us.ca}
        us.put("config")

        for direction in ("push", "both"):
            eu.link("config", url, direction, "config", 400, **login)
        eu.link("config", url, "pull", "config", **login)

        self.assert_converged(eu, us, "config", "config", {"": "v"})

    def test_a_link_uses_the_next_url_if_one_does_not_respond(self) -> None:
        eu, us = self.site("eu"), self.site("us")
        first, second = self.relay(us), self.relay(us)
        eu.link("all", f"http://{first.address},http://{second.address}", "both", "")
        eu.sync("all")

        for number, (broken, working) in enumerate(((first, second), (second, first))):
            working.heal()
            broken.cut()
            us.put("a", str(number))
            self.assert_converged(eu, us, "all", "", {"a": str(number)})


if __name__ == "__main__":
    unittest.main()
