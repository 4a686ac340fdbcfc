"""Changes of the cluster's metadata that arrive through different nodes."""

import itertools
import threading
import unittest

from harness.cluster import ClusterTestCase, shard_records, status, wait_settled
from harness.feeds import Site
from harness.security import PLAIN, grant
from harness.threads import in_threads


def at_once(sites, work):
    """Runs work(site, number) for all sites at the same time."""
    start = threading.Barrier(len(sites))

    def run(number):
        start.wait()
        work(sites[number], number)

    in_threads(len(sites), run)


def names(site, target, field):
    return {each["name"] for each in site.call("GET", target)[field]}


def set_history(site, history, expect=200):
    site.call("PATCH", "/v1/keyspaces/k", {"history": history}, expect)


class ConcurrentChanges(ClusterTestCase):
    def test_no_acknowledged_change_is_lost(self):
        nodes = self.cluster(3, *PLAIN)
        sites = [Site(node) for node in nodes]
        sites[0].enable_security()
        for site in sites:
            site.login = sites[0].login
        wait_settled(*nodes, headers=sites[0].login)
        sites[0].call("PUT", "/v1/tables/shared", {"prefix": "row:"})
        sites[0].call("PUT", "/v1/security/roles/shared", {"grants": []})

        def change(site, number):
            for name in (f"dropped{number}", f"kept{number}"):
                site.call("POST", "/v1/keyspaces", {"name": name})
                site.call("PUT", f"/v1/feeds/{name}", {"prefix": name})
                site.call("PUT", f"/v1/tables/shared/indexes/{name}", {"fields": [name]})
                site.call("PATCH", "/v1/security/roles/shared", {"grant": [grant("read", name)]})
            for kind in ("keyspaces", "feeds", "tables/shared/indexes"):
                site.call("DELETE", f"/v1/{kind}/dropped{number}")
            site.call("PATCH", "/v1/security/roles/shared", {"revoke": [grant("read", f"dropped{number}")]})

        def has_all_changes(site):
            (role,) = (each for each in site.call("GET", "/v1/security/roles")["roles"] if each["name"] == "shared")
            return [{"kept0", "kept1", "kept2"}] * 4 == [
                names(site, "/v1/keyspaces", "keyspaces") - {"default"},
                names(site, "/v1/feeds", "feeds"),
                names(site, "/v1/tables/shared", "indexes"),
                {each["prefix"] for each in role["grants"]},
            ]

        at_once(sites, change)
        for site in sites:
            self.eventually(lambda site=site: has_all_changes(site))


class History(ClusterTestCase):
    """A node with a replica reports the history that its shard keeps. Any other node reports the record."""

    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(3)
        self.sites = [Site(node) for node in self.nodes]

    def create(self, **options):
        self.sites[0].call("POST", "/v1/keyspaces", {"name": "k", "history": "1h", "replication_factor": 1, **options})
        wait_settled(*self.nodes)

    def reported(self):
        return [site.call("GET", "/v1/keyspaces/k")["history"] for site in self.sites]

    def refresh(self):
        """A node looks at its shards again when any metadata changes."""
        self.sites[0].call("PUT", "/v1/feeds/other", {"prefix": "other"})
        for site in self.sites:
            site.call("GET", "/v1/feeds/other")
        self.sites[0].call("DELETE", "/v1/feeds/other")

    def assert_agreement_after(self, *histories):
        self.create()
        for order in itertools.permutations(histories):
            set_history(self.sites[0], "1h")
            at_once(self.sites, lambda site, number, order=order: set_history(site, order[number]))
            self.refresh()
            self.assertIn(self.reported(), [[history] * 3 for history in histories], order)

    def test_the_shard_and_the_record_agree_after_concurrent_changes(self):
        self.assert_agreement_after("2h", "3h", "4h")

    def test_they_agree_if_a_change_repeats_the_stored_history(self):
        self.assert_agreement_after("1h", "1h", "2h")

    def test_an_interrupted_change_stays_taken_back(self):
        self.create(split_at=["m"])
        by_number = {status(site.node)["node_number"]: site for site in self.sites}
        shards = [shard for shard in shard_records(self.nodes[0]) if shard["keyspace"] == "k"]
        first, second = (by_number.pop(shard["voters"][0]) for shard in shards)
        (third,) = by_number.values()

        # The change reaches only the first shard.
        stopped = second.node
        self.assertEqual(stopped.terminate(), 0)
        set_history(third, "1m", expect=503)
        stopped.start()
        wait_settled(*self.nodes)
        self.refresh()
        self.assertEqual(first.call("GET", "/v1/keyspaces/k")["history"], "1m")

        set_history(third, "1h")
        first.call("PATCH", "/v1/keyspaces/k", {"compression": "zstd"})
        self.refresh()
        self.assertEqual(self.reported(), ["1h"] * 3)


if __name__ == "__main__":
    unittest.main()
