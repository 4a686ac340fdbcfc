"""Two-way links between this version and a site that runs 0.3.0."""

import unittest

from harness.feeds import Site, SitesTestCase
from harness.mixed_cluster import released_program
from harness.released import V0_3_0


class MixedTwoWayLinks(SitesTestCase):
    def setUp(self):
        super().setUp()
        node = self.node("old")
        node.is_released, node.program = True, released_program(V0_3_0, self.folder)
        self.wait_healthy(node.start())
        self.old, self.eu = Site(node), self.site("eu")
        self.old.call("PUT", "/v1/site/old")
        self.eu.link("old", self.old.url, "both", "")

    def test_take_local_sets_back_the_released_site(self):
        eu, old = self.eu, self.old
        eu.redis("MSET", "changed", "good", "deleted", "good")
        eu.sync("old")
        eu.cli("backup", "init", self.folder / "backups")
        eu.cli("backup", "create", "good")
        old.pipeline([("MSET", "changed", "bad", "added", "bad"), ("DEL", "deleted")])
        eu.cli("backup", "restore", "good", "--replace")

        eu.cli("link", "rejoin", "old", "--take-local")

        self.assert_converged(eu, old, "old", "", {"changed": "good", "deleted": "good"})
        self.assertRegex(eu.cli("link", "verify", "old"), "^the linked keys are equal.*\n.*were not compared")

    def test_three_sites_agree_after_concurrent_writes_and_ttls(self):
        eu, us, old = self.eu, self.site("us"), self.old
        eu.link("us", us.url, "both", "")
        old.link("us", us.url, "both", "")
        sites, links = (eu, us, old), ((eu, "old"), (eu, "us"), (old, "us"))
        # The key `ab` is written by the site a, and then gets a TTL from the site b.
        pairs = {f"{a}{b}": (sites[a], sites[b]) for a in range(3) for b in range(3)}
        eu.pipeline([("SET", key, "first") for key in pairs])
        for owner, name in links:
            owner.sync(name)
        for owner, name in links:
            owner.call("POST", f"/v1/links/{name}/pause")

        for key, (writer, renewer) in pairs.items():
            writer.put(key, "second")
            renewer.redis("EXPIRE", key, 1000)
        for owner, name in links:
            owner.call("POST", f"/v1/links/{name}/resume")

        def agree():
            reads = [(word, key) for key in pairs for word in ("GET", "PEXPIRETIME")]
            states = [site.pipeline(reads) for site in sites]
            return states[0] == states[1] == states[2]

        for owner, name in links:
            owner.sync(name)
        self.eventually(agree)


if __name__ == "__main__":
    unittest.main()
