"""Follows "Restore with feeds and links" in docs/operate/backup.md, step by step."""

import json
import time
import unittest

from harness.feeds import SitesTestCase
from harness.waiting import wait_until
from harness.webhooks import SECRET, Receiver

HOOKS = ("--feeds-allowed-hosts", "127.0.0.1")
# The links of eu, and then those that the edge site owns. Each has its name as its prefix.
OWN_LINKS = {"push": "push", "pull": "pull", "both": "both"}
EDGE_LINKS = {"edge-pull": "pull", "edge-both": "both"}
PREFIXES = [f"{name}:" for name in OWN_LINKS | EDGE_LINKS]
GOOD = {"changed": "good", "deleted": "good", "session": "good"}
BAD = {"changed": "bad", "added": "bad", "session": "good"}


def replay(events):
    """The keys of a reader that skips every event with a lower version, and never forgets one."""
    keys, versions = {}, {}
    for event in (each for each in events if each["type"] != "copied"):
        version = int(event["version"])
        for key in list(versions) if event["type"] == "clear" else [event["key"]]:
            if version >= versions.get(key, 0):
                versions[key], keys[key] = version, event.get("value")
    return {key: value for key, value in keys.items() if value is not None}


class RestoreRunbook(SitesTestCase):
    def setUp(self):
        """Backs up good keys on eu, and lets a mistake reach every reader and site."""
        super().setUp()
        self.eu, self.us, self.edge = self.site("eu", *HOOKS), self.site("us"), self.site("edge")
        self.eu.cli("keyspace", "create", "shop", "--split-at", "edge-both:d")
        for site in (self.us, self.edge):
            site.cli("keyspace", "create", "shop")
        for site in (self.eu, self.us, self.edge):
            site.cli("keyspace", "change", "shop", "--database", "1")
        self.receiver = Receiver(None)
        self.addCleanup(self.receiver.stop)
        self.events = []
        self.create_feeds()
        self.create_links()
        self.edge.link("behind", self.us.url, "both", "both:", keyspace="shop")

        self.write(lambda prefix: [("SET", prefix + "changed", "good"), ("SET", prefix + "deleted", "good"),
                                   ("SET", prefix + "session", "good", "EX", 3600)])  # fmt: skip
        self.eu.cli("backup", "init", self.folder / "backups")
        self.eu.cli("backup", "create", "good")
        moves_dates_at = time.monotonic() + 2  # More than the tolerance of `link verify`.
        self.write(lambda prefix: [("MSET", prefix + "changed", "bad", prefix + "added", "bad"),
                                   ("DEL", prefix + "deleted")])  # fmt: skip
        self.assert_readers_agree()
        wait_until(lambda: time.monotonic() > moves_dates_at, "the backup to age")

    def links(self):
        return [*((self.edge, name) for name in EDGE_LINKS), *((self.eu, name) for name in OWN_LINKS),
                (self.edge, "behind")]  # fmt: skip

    def write(self, commands):
        for prefix in PREFIXES:
            (self.us if prefix == "pull:" else self.eu).pipeline([("SELECT", 1), *commands(prefix)])
        for owner, name in self.links():
            owner.sync(name)

    def create_feeds(self):
        self.eu.cli("feed", "create", "reader", "--keyspace", "shop")
        self.eu.call("PUT", "/v1/feeds/hook", {"keyspace": "shop", "webhook": self.receiver.url, "secret": SECRET})

    def create_links(self, one_way=(), own_two_way=(), edge_two_way=()):
        for owner, remote, links, two_way in ((self.eu, self.us, OWN_LINKS, own_two_way),
                                              (self.edge, self.eu, EDGE_LINKS, edge_two_way)):  # fmt: skip
            for name, direction in links.items():
                owner.cli("link", "create", name, "--to", remote.url, "--direction", direction, "--keyspace", "shop",
                          "--prefix", f"{name}:", *(two_way if direction == "both" else one_way))  # fmt: skip

    def hooked_events(self):
        bodies = [json.loads(request.body) for request in list(self.receiver.requests)]
        return [event for body in bodies for batch in body["batches"] for event in batch["events"]]

    def assert_readers_agree(self):
        """Both readers have the keys of eu, including a write that follows all others."""
        mark = str(len(self.events))
        self.eu.put("mark", mark, "shop")
        stream = self.read(self.eu, "reader")
        expected = self.eu.values(keyspace="shop")
        while replay(self.events) != expected:
            self.events += stream.batch()
        self.eventually(lambda: replay(self.hooked_events()) == expected)

    def assert_restored_everywhere(self):
        for owner, name in self.links():
            owner.sync(name)
            self.assertRegex(owner.cli("link", "verify", name), "^both sites are equal")
        for prefix in PREFIXES:
            # The source of a pull link was not restored, so its keys count.
            expected = {prefix + key: value for key, value in (BAD if prefix == "pull:" else GOOD).items()}
            others = {"both:": [self.us, self.edge]}.get(prefix, [self.edge if "edge" in prefix else self.us])
            dates = []
            for site in (self.eu, *others):
                self.assertEqual(site.values(prefix, "shop"), expected, site.node.name)
                dates.append(site.pipeline([("SELECT", 1), ("PEXPIRETIME", prefix + "session")])[1])
            self.assertLess(max(dates) - min(dates), 1000, prefix)
        self.assert_readers_agree()

    def test_after_a_restore_with_replace(self):
        self.eu.cli("backup", "restore", "good", "--keyspace", "shop", "--replace", "--keep-time-left")

        for name in ("reader", "hook"):
            self.eu.await_state(f"feeds/{name}", "lost")
            self.eu.cli("feed", "reset", name)
        for name in OWN_LINKS:
            self.eu.await_state(f"links/{name}", "needs-rejoin")
        self.eu.cli("link", "rejoin", "push")
        self.eu.cli("link", "rejoin", "pull")
        self.eu.cli("link", "rejoin", "both", "--take-local")
        self.edge.cli("link", "rejoin", "edge-pull")
        self.edge.cli("link", "rejoin", "edge-both", "--take-remote")

        self.assert_restored_everywhere()

    def test_after_a_restore_into_a_new_cluster(self):
        self.eu.node.kill()
        self.eu = self.site("eu2", *HOOKS)

        self.eu.cli("backup", "restore", "good", "--from", self.folder / "backups", "--keep-time-left")
        self.eu.cli("site", "set", "eu")
        self.create_feeds()
        for name in ("reader", "hook"):
            self.eu.cli("feed", "reset", name)
        for name in OWN_LINKS:
            self.us.cli("link", "drop", f"{name}@eu")
        for name in EDGE_LINKS:
            self.edge.cli("link", "drop", name)
        self.create_links(["--replace"], ["--take-local"], ["--take-remote"])

        self.assert_restored_everywhere()


class CopyVersions(SitesTestCase):
    def test_versions_rise_through_a_restore_and_a_reset(self):
        eu = self.site("eu")
        eu.cli("keyspace", "create", "shop", "--split-at", "m")
        eu.put("z", "good", "shop")
        eu.cli("backup", "init", self.folder / "backups")
        eu.cli("backup", "create", "good")
        eu.cli("feed", "create", "f", "--keyspace", "shop", "--start", "now")
        eu.put("z", "bad", "shop")
        events = self.read(eu, "f").take(1)

        eu.cli("backup", "restore", "good", "--keyspace", "shop", "--replace")
        eu.cli("feed", "reset", "f")
        written = eu.call("PUT", "/v1/keys/a?keyspace=shop", {"value": "later"})
        events += [event for event in self.read(eu, "f").until(key="a") if event["type"] != "copied"]

        self.assertEqual([event["type"] for event in events], ["put", "clear", "copy", "put"])
        versions = [int(event["version"]) for event in events]
        self.assertEqual(versions, sorted(set(versions)))
        self.assertEqual(events[-1]["version"], written["version"])


if __name__ == "__main__":
    unittest.main()
