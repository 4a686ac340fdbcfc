"""Links that must stop or rejoin: long outages, restored and copied sites, and wrong clocks."""

import unittest

from harness.chaos.clock import Clock, build as build_clock
from harness.chaos.disks import NotHere
from harness.feeds import Site, TwoSitesTestCase
from harness.server import clean_environment

HOUR = 3600


class Rejoins(TwoSitesTestCase):
    def test_an_outage_longer_than_keep_deletes_ends_in_a_rejoin(self) -> None:
        eu, us = self.connect(keep_deletes="10s")
        eu.redis("MSET", "kept", "v", "deleted-in-eu", "v", "deleted-in-us", "v")
        eu.sync("all")
        self.wire.cut()
        for site in (eu, us):
            site.pipeline([("DEL", f"deleted-in-{site.node.name}"), ("SET", f"new-in-{site.node.name}", "v")])
        self.eventually(lambda: us.call("GET", "/v1/links/all@eu")["lag_seconds"] > 12)

        self.wire.heal()

        self.expect({"kept": "v", "new-in-eu": "v", "new-in-us": "v"})
        self.assertRegex(eu.node.log(), "no longer held|is lost")

    def test_a_remote_site_with_an_old_data_directory_gets_all_keys_again(self) -> None:
        eu, us = self.connect()
        copy = self.copy_data(us)
        eu.put("of-eu")
        us.put("of-us")
        eu.sync("all")

        self.set_back(us, copy)
        us.put("after-the-restore")

        eu.await_state("links/all", "needs-rejoin", "restored")
        eu.cli("link", "rejoin", "all", "--send-all")
        self.expect({"of-eu": "v", "of-us": "v", "after-the-restore": "v"})

    def test_a_restored_backup_stops_the_link(self) -> None:
        eu, us = self.connect("push")
        eu.put("saved")
        eu.cli("backup", "init", self.folder / "backups")
        eu.cli("backup", "create", "saved")
        eu.put("later")
        eu.sync("all")

        eu.cli("backup", "restore", "saved", "--replace")

        eu.await_state("links/all", "needs-rejoin", "restored")
        self.assertEqual(us.values(), {"saved": "v", "later": "v"})
        eu.cli("link", "rejoin", "all")
        self.expect({"saved": "v"})

    def test_a_copy_of_the_owner_stops_and_can_become_a_site_of_its_own(self) -> None:
        eu, us = self.connect()
        (self.folder / "twin").mkdir()
        node = self.node("twin", "--id", "eu")
        node.data_dir = self.copy_data(eu)
        eu.put("of-eu")
        eu.sync("all")

        twin = Site(node.start())
        twin.put("of-twin")

        twin.await_state("links/all", "needs-rejoin", "a copy of it")
        self.expect({"of-eu": "v"})
        twin.cli("link", "drop", "all")
        twin.cli("site", "set", "twin")
        twin.link("all", us.url, "both", "")
        twin.sync("all")
        self.expect({"of-eu": "v", "of-twin": "v"})

    def test_changes_from_a_clock_that_is_hours_ahead_wait_and_never_beat_a_later_write(self) -> None:
        try:
            clock = Clock(build_clock(self.folder), self.folder, "us")
        except NotHere as why:
            self.skipTest(str(why))
        clock.set_ahead(3 * HOUR)
        node = self.node("us")
        node.environment = lambda: clean_environment() | clock.environment()
        self.eu, self.us = eu, us = self.site("eu"), Site(node.start())
        us.cli("site", "set", "us")
        eu.redis("SET", "ttl", "v", "EX", HOUR)
        eu.link("all", us.url, "both", "a")
        eu.sync("all")

        us.put("a", "us")
        eu.await_state("links/all", "clock-ahead")
        eu.put("a-eu")
        self.eventually(lambda: us.values("a-eu"))
        self.assertEqual(eu.values("a"), {"a-eu": "v"})
        eu.cli("link", "resume", "all", "--clock-skew-max", "4h")
        self.assert_converged(eu, us, "all", "a", {"": "us", "-eu": "v"})
        eu.put("a", "eu")

        self.assert_converged(eu, us, "all", "a", {"": "eu", "-eu": "v"})
        self.assertGreater(eu.redis("TTL", "ttl"), HOUR / 2)


if __name__ == "__main__":
    unittest.main()
