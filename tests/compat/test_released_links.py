"""Stored links resume, also while one site runs the released program. make_archives.py shows what is stored."""

import unittest

from harness.feeds import Site, SitesTestCase
from harness.mixed_cluster import released_program
from harness.released import PASSWORD, V0_3_0, since
from harness.security import PLAIN, basic
from harness.server import RedisError


class ReleasedLinks(SitesTestCase):
    def test_both_sites_are_upgraded(self):
        self.check_releases(still_released=None)

    def test_only_the_owner_is_upgraded(self):
        self.check_releases(still_released="us")

    def test_only_the_remote_site_is_upgraded(self):
        self.check_releases(still_released="eu")

    def check_releases(self, still_released):
        for release in since(V0_3_0):
            release.unpack("linked-sites", self.folder / release.commit)
            eu, us = (self.open_site(release, name, name == still_released) for name in ("eu", "us"))
            us.login = basic("admin", PASSWORD)
            self.check_links(eu, us)

    def open_site(self, release, name, is_released):
        node = self.node(name, *PLAIN)
        node.data_dir = self.folder / release.commit / name
        node.is_released = is_released
        if is_released:
            node.program = released_program(release, node.data_dir.parent)
        self.wait_healthy(node.start())
        return Site(node)

    def check_links(self, eu, us):
        self.assertEqual(eu.conflicts("both")["both:conflict"]["winner"], "remote")
        self.assertRaisesRegex(RedisError, "^READONLY", eu.redis, "SET", "pull:new", "eu")
        us.call("PUT", "/v1/keys/push:new", {"value": "us"}, 409)
        self.assertEqual(us.values("push:"), {"push:kept": "eu"})

        # Only the port is new. The API key, the CA and the positions are the stored ones.
        for name in ("both", "pull", "push"):
            eu.call("POST", f"/v1/links/{name}/resume", {"to": us.url.replace("http", "https")})
        both = {"kept": "eu", "conflict": "us", "raced": "us", "from-eu": "eu", "from-us": "us"}
        self.assert_converged(eu, us, "both", "both:", both)
        self.assert_converged(eu, us, "push", "push:", {"kept": "eu", "unsent": "eu"})
        eu.sync("pull")
        self.assertEqual(eu.redis("HMGET", "pull:hash", "kept", "unsent"), [b"us", b"us"])

        for site in (eu, us):
            site.call("POST", "/v1/cluster/upgrade")
        eu.put("both:conflict", "new")
        us.put("both:kept", "new")
        self.assert_converged(eu, us, "both", "both:", both | {"conflict": "new", "kept": "new"})
        self.check_collections(eu, us, is_ordered=not (eu.node.is_released or us.node.is_released))
        for site in (eu, us):
            site.node.kill()

    def check_collections(self, eu, us, is_ordered):
        """One-way links become ordered by themselves once both sites have cluster version 4."""
        us.api_key = us.call("POST", "/v1/security/keys", {"name": "redis", "roles": [{"role": "admin"}]})["key"]
        for name, source, copy in (("push", eu, us), ("pull", us, eu)):
            small, large = f"{name}:small", f"{name}:large"
            source.pipeline([("SADD", small, "a"), ("SREM", small, "a"), ("SADD", small, "b"),
                             ("RPUSH", large, *range(1000)), ("LPOP", large)])  # fmt: skip
            eu.sync(name)
            self.assertEqual(copy.pipeline([("SMEMBERS", small), ("LLEN", large)]), [[b"b"], 999])
            self.assertEqual(eu.call("GET", f"/v1/links/{name}").get("ordered", False), is_ordered)
            self.assertEqual(eu.differences(name), {})
            # So large a trim drops pages, which a released site could not read.
            ranks, pairs = f"{name}:ranks", [word for number in range(1500) for word in (number, number)]
            source.pipeline([("ZADD", ranks, *pairs), ("ZREMRANGEBYRANK", ranks, 0, 1399)])
            reads = [("ZCARD", ranks), ("ZSCORE", ranks, 1300), ("ZSCORE", ranks, 1400)]
            self.eventually(lambda copy=copy, reads=reads: copy.pipeline(reads) == [100, None, b"1400"])


if __name__ == "__main__":
    unittest.main()
