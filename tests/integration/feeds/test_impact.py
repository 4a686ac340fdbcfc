"""A command that would break a feed or a link says so first, and still succeeds."""

import concurrent.futures
import json
import re
import subprocess
import threading
import unittest

from harness.feeds import Site, SitesTestCase, acknowledge, brief
from harness.security import bearer, grant
from harness.server import BINARY, clean_environment


def run(site: Site, *words: str) -> subprocess.CompletedProcess[str]:
    """Succeeds without any input."""
    variables = {"XDG_CONFIG_HOME": str(site.node.folder)}
    if site.api_key:
        variables |= {"KVSTORE_API_KEY": site.api_key, "KVSTORE_CACERT": str(site.node.folder / "ca.crt")}
    ended = subprocess.run(
        [BINARY, *words, "--endpoints", "{}:{}".format(*site.address)], env=clean_environment() | variables,
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=150, check=False,
    )  # fmt: skip
    assert ended.returncode == 0, (words, ended.stdout + ended.stderr)
    return ended


def names(result: str) -> list[str]:
    return [f"{each['kind']} {each['name']}" for each in json.loads(result)["breaks"]]


def dry_run(site: Site, *words: str) -> list[str]:
    return names(site.cli(*words, "--dry-run", "-o", "json"))


def add_feed(site: Site, name: str, keyspace: str = "default", **options: object) -> None:
    site.call("PUT", f"/v1/feeds/{name}", {"keyspace": keyspace, "start": "now", **options})


class Erasures(SitesTestCase):
    def test_a_feed_with_unread_changes_is_named_and_lost_unless_feeds_are_kept(self) -> None:
        site = self.site("eu")
        site.cli("keyspace", "create", "shop", "--split-at", "c")
        for keyspace in ("default", "shop"):
            site.put("user:42:name", keyspace=keyspace)
            add_feed(site, f"orders-{keyspace}", keyspace, prefix="order:")
            site.put("order:1", keyspace=keyspace)
        add_feed(site, "idle", "shop", prefix="idle:")
        add_feed(site, "other-shard", "shop", prefix="a:")
        site.put("a:1", keyspace="shop")
        erase = ("erase", "--prefix", "user:42:")

        self.assertEqual(dry_run(site, *erase, "--keyspace", "shop"), ["feed orders-shop"])
        self.assertIn("user:42:name", site.values(keyspace="shop"))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            kept = pool.submit(site.cli, *erase, "--keep-feeds", expect=6)
            erased = run(site, *erase, "--keyspace", "shop")

        self.assertRegex(erased.stderr, "may break feed 'orders-shop'.*\n.*kvstore feed reset orders-shop")
        self.assertEqual(re.findall("broken +(.*) lost", erased.stdout), ["feed 'orders-shop'"])
        site.await_state("feeds/orders-shop", "lost")
        site.put("idle:1", keyspace="shop")
        self.assertEqual(brief(self.read(site, "idle").batch()), ["put idle:1=v"])
        self.assertEqual(brief(self.read(site, "other-shard").batch()), ["put a:1=v"])

        self.assertIn("feed 'orders-default'; erase again", kept.result())
        stream = self.read(site, "orders-default")
        self.assertEqual(brief(stream.batch()), ["put order:1=v"])
        acknowledge(site, "orders-default", stream)
        self.assertEqual(names(site.cli(*erase, "--keep-feeds", "-o", "json")), [])

    def test_keep_feeds_also_keeps_a_change_that_follows_the_deletes(self) -> None:
        site = self.site("eu")
        site.put("user:1")
        add_feed(site, "orders", prefix="order:")
        erased = site.call("POST", "/v1/erase", {"prefix": "user:", "keep_feeds": True})
        site.put("order:1")

        site.call("POST", "/v1/erase/files", {"position": erased["position"], "keep_feeds": True}, 409)

        self.assertEqual(brief(self.read(site, "orders").batch()), ["put order:1=v"])

    def test_a_feed_without_unread_changes_survives_in_a_busy_shard(self) -> None:
        site = self.site("eu")
        site.put("user:42:name")
        add_feed(site, "orders", prefix="order:")
        is_done = threading.Event()

        def write() -> None:
            while not is_done.wait(0.05):
                site.put("busy")

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writing = pool.submit(write)
            try:
                site.cli("erase", "--prefix", "user:42:")
            finally:
                is_done.set()
            writing.result()

        site.put("order:1")
        self.assertEqual(brief(self.read(site, "orders").batch()), ["put order:1=v"])

    def test_a_feed_survives_the_removal_of_a_closed_shard_elsewhere(self) -> None:
        site = self.site("eu")
        site.cli("keyspace", "create", "shop", "--split-at", "p", "--split", "auto")
        site.put("user:42:name", keyspace="shop")
        add_feed(site, "orders", "shop", prefix="order:")
        site.put("cart:1", keyspace="shop")
        site.call("POST", "/v1/keyspaces/shop/split", {"key": "f"})

        site.cli("erase", "--prefix", "user:42:", "--keyspace", "shop")

        site.put("order:1", keyspace="shop")
        self.assertEqual(brief(self.read(site, "orders").batch()), ["put order:1=v"])

    def test_a_one_way_link_goes_on_after_both_sites_have_erased_its_prefix(self) -> None:
        eu, us = self.site("eu"), self.site("us")
        eu.put("user:1")
        eu.link("users", us.url, "push", "user:")
        eu.sync("users")

        eu.cli("link", "pause", "users")
        self.assertEqual(dry_run(eu, "erase", "--prefix", "user:"), ["link users"])
        eu.cli("link", "resume", "users")
        self.assertEqual(names(eu.cli("erase", "--prefix", "user:", "-o", "json")), [])
        eu.sync("users")
        self.assertEqual(names(us.cli("erase", "--prefix", "user:", "-o", "json")), [])

        eu.put("user:2")
        self.assert_converged(eu, us, "users", "user:", {"2": "v"})


class OtherCommands(SitesTestCase):
    def test_turning_history_off_and_dropping_a_keyspace_name_its_feeds(self) -> None:
        site = self.site("eu")
        add_feed(site, "elsewhere")
        for keyspace, words in (("a", ("change", "a", "--history", "0")), ("b", ("drop", "b"))):
            site.cli("keyspace", "create", keyspace)
            add_feed(site, keyspace, keyspace)
            self.assertEqual(dry_run(site, "keyspace", "change", keyspace, "--history", "1h"), [])
            self.assertEqual(dry_run(site, "keyspace", *words), [f"feed {keyspace}"])
            self.assertEqual(site.call("GET", f"/v1/keyspaces/{keyspace}")["history"], "10m")

            ended = run(site, "keyspace", *words, "-o", "json")

            self.assertIn(f"this breaks feed '{keyspace}'", ended.stderr)
            if "drop" in words:
                self.assertEqual(ended.stdout, "OK\n")
            else:
                self.assertEqual(names(ended.stdout), ["feed a"])
            site.await_state(f"feeds/{keyspace}", "lost")
        site.cli("keyspace", "drop", "b", "--dry-run", expect=1)

    def test_a_restore_names_the_feeds_and_links_of_what_it_replaces(self) -> None:
        eu, us = self.site("eu"), self.site("us")
        eu.put("a", "old")
        eu.cli("backup", "init", self.folder / "backups")
        eu.cli("backup", "create", "saved")
        eu.put("a", "new")
        add_feed(eu, "all")
        eu.link("standby", us.url, "push", "")
        restore = ("backup", "restore", "saved", "--keyspace", "default")

        self.assertEqual(dry_run(eu, *restore, "--as", "old"), [])
        self.assertEqual(dry_run(eu, *restore, "--replace"), ["feed all", "link standby"])
        self.assertIn("link drop", eu.cli("keyspace", "drop", "default", "--dry-run", expect=1))
        self.assertEqual(eu.values(), {"a": "new"})
        ended = run(eu, *restore, "--replace", "-o", "json")

        self.assertRegex(ended.stderr, "breaks link 'standby'.*\n.*kvstore link rejoin standby")
        self.assertEqual(names(ended.stdout), ["feed all", "link standby"])
        eu.await_state("feeds/all", "lost")
        eu.await_state("links/standby", "needs-rejoin")

    def test_removing_a_login_names_the_feeds_that_it_reads(self) -> None:
        site = self.site("eu", secured=True)
        reader = site.add_key("reader", grant("read"))
        site.call("POST", "/v1/security/users", {"name": "ada", "roles": [{"role": "of-reader"}]})
        add_feed(site, "by-key", reader="key:reader")
        add_feed(site, "by-user", reader="ada")

        site.call("GET", "/v1/impact?action=replace", None, 403, bearer(reader))
        self.assertEqual(dry_run(site, "user", "remove", "ada"), ["feed by-user"])
        self.assertEqual(names(site.cli("user", "disable", "ada", "-o", "json")), ["feed by-user"])
        self.assertEqual(dry_run(site, "key", "revoke", "reader"), ["feed by-key"])
        self.assertIn("kvstore feed resume by-key --reader", run(site, "key", "revoke", "reader").stderr)


if __name__ == "__main__":
    unittest.main()
