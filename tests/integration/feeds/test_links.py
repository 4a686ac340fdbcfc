"""Links between real processes. tests/sites has the cases that take long."""

import unittest

import grpc  # type: ignore[import]
from harness.feeds import SitesTestCase, TwoSitesTestCase, brief
from harness.grpc_client import Grpc
from harness.security import bearer, grant
from harness.server import ROOT, RedisError

CONFLICT = 6  # the exit code of `link verify` if keys differ


class Links(SitesTestCase):
    """eu owns the links. Each test has a prefix of its own, which is also the name of its link."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.eu, cls.us = cls.shared_site("eu"), cls.shared_site("us")

    def link(self, name: str, direction: str, to: str = "", **options: object) -> None:
        self.eu.link(name, to or self.us.url, direction, name, **options)
        self.eu.sync(name)

    def expect(self, name: str, expected: dict[str, str]) -> None:
        self.assert_converged(self.eu, self.us, name, name, expected)

    def test_a_two_way_link_joins_the_keys_and_passes_each_change_once(self) -> None:
        self.eu.redis("MSET", "a1", "eu", "outside", "eu")
        self.us.redis("MSET", "a2", "us", "a3", "us")
        self.eu.cli("link", "create", "a", "--to", self.us.url, "--direction", "both", "--prefix", "a")
        self.expect("a", {"1": "eu", "2": "us", "3": "us"})
        self.eu.call("PUT", "/v1/feeds/a", {"prefix": "a", "start": "now"})

        self.eu.redis("DEL", "a2")
        self.us.put("a1", "us")
        self.expect("a", {"1": "us", "3": "us"})
        self.eu.put("a4", "eu")

        events = self.read(self.eu, "a").take(3)
        self.assertEqual(brief(events), ["delete a2", "put a1=us", "put a4=eu"])
        self.assertEqual([event["site"] for event in events], ["eu", "us", "eu"])
        self.assertEqual((self.us.values("outside"), self.eu.conflicts("a")), ({}, {}))
        self.us.await_state("links/a@eu", "active")
        self.assertRegex(self.us.cli("link", "list"), r"\na@eu +active +eu +both +default +a ")

    def test_the_target_of_a_one_way_link_is_read_only_on_every_protocol_until_the_drop(self) -> None:
        for direction, source, target in (("pull", self.us, self.eu), ("push", self.eu, self.us)):
            with self.subTest(direction):
                key, named = f"{direction}1", f"site '{source.node.name}'"
                source.put(key)
                self.link(direction, direction)
                client = Grpc(target.node.grpc_port)
                self.addCleanup(client.channel.close)

                self.assertIn(named, target.call("PUT", f"/v1/keys/{key}", {"value": "x"}, 409)["detail"])
                target.call("DELETE", f"/v1/keys/{key}", status=409)
                operations = [{"op": "put", "key": each, "value": "x"} for each in ("untouched", key)]
                target.call("POST", "/v1/transaction", {"operations": operations}, 409)
                for words in (
                    ("SET", key, "x"), ("DEL", key), ("APPEND", key, "x"), ("EXPIRE", key, 10), ("RENAME", key, "out"),
                    ("HSET", f"{key}h", "f", "v"), ("MSET", "untouched", "x", key, "x"), ("SETBIT", key, 0, 1),
                    ("EVAL", "return redis.call('SET', KEYS[1], 'x')", 1, key),
                ):  # fmt: skip
                    with self.assertRaisesRegex(RedisError, f"^READONLY .*{named}", msg=words):
                        target.redis(*words)
                with self.assertRaises(grpc.RpcError) as caught:
                    client.Put(key=key.encode(), value=b"x")
                self.assertEqual(caught.exception.code(), grpc.StatusCode.FAILED_PRECONDITION)
                self.assertIn(named, target.cli("put", key, "x", expect=1))
                self.assertEqual(target.values("untouched"), {})
                self.expect(direction, {"1": "v"})

                self.eu.cli("link", "drop", direction)
                self.us.call("GET", f"/v1/links/{direction}@eu", status=404)
                self.assertEqual(target.redis("SET", key, "own", "GET"), b"v")

    def test_a_one_way_link_replaces_keys_only_on_request(self) -> None:
        self.eu.put("b-stale")
        self.us.put("b-fresh")

        self.assertIn("--replace", self.eu.link("b", self.us.url, "pull", "b", 409)["detail"])
        self.link("b", "pull", replace=True)

        self.expect("b", {"-fresh": "v"})

    def test_collections_cross_a_one_way_link_and_a_two_way_link_refuses_them(self) -> None:
        reads = [("HGETALL", "c-hash"), ("LRANGE", "c-list", 0, -1), ("SMEMBERS", "c-set"), ("EXISTS", "c-gone"),
                 ("ZRANGE", "c-ranks", 0, -1, "WITHSCORES"), ("XRANGE", "c-stream", "-", "+")]  # fmt: skip
        fields = [word for number in range(3000) for word in (f"field{number}", "v" * 50)]
        self.us.pipeline([("HSET", "c-hash", *fields), ("RPUSH", "c-list", "a", "b"), ("HSET", "c-gone", *fields)])
        self.link("c", "pull")
        self.link("d", "both")

        self.us.pipeline([
            ("HDEL", "c-hash", "field7"), ("LPOP", "c-list"), ("SADD", "c-set", "x"), ("DEL", "c-gone"),
            ("ZADD", "c-ranks", 1.5, "x", 1, "y"), ("XADD", "c-stream", "*", "f", "v"),
        ])  # fmt: skip
        self.eu.sync("c")

        self.assertEqual(self.eu.pipeline(reads), self.us.pipeline(reads))
        self.assertEqual(self.eu.differences("c"), {})
        for site in (self.eu, self.us):
            with self.assertRaisesRegex(RedisError, "two-way link"):
                site.redis("HSET", "d", "f", "v")

    def test_a_ttl_crosses_as_a_date_and_each_site_expires_the_key(self) -> None:
        self.link("e", "both")
        self.eu.pipeline([("SET", "e-long", "v", "EX", 1000), ("SET", "e-kept", "v", "EX", 1000)])
        self.eu.sync("e")
        self.us.redis("PERSIST", "e-kept")
        self.eu.redis("SET", "e-short", "v", "EX", 2)
        self.eu.sync("e")
        self.eu.cli("link", "pause", "e")

        self.assertEqual(self.us.redis("PEXPIRETIME", "e-long"), self.eu.redis("PEXPIRETIME", "e-long"))
        self.assertEqual(self.eu.redis("TTL", "e-kept"), -1)
        self.eventually(lambda: not self.us.redis("EXISTS", "e-short"))
        self.eu.cli("link", "resume", "e")
        self.expect("e", {"-long": "v", "-kept": "v"})

    def test_a_key_with_a_lease_stays_local_or_is_refused(self) -> None:
        self.link("f", "push")
        self.link("g", "both")
        leased = {"value": "v", "lease": self.eu.call("POST", "/v1/leases", {"ttl_seconds": 600})["lease"]}

        self.assertIn("two-way link", self.eu.call("PUT", "/v1/keys/g", leased, 400)["detail"])
        self.eu.call("PUT", "/v1/keys/f-leased", leased)
        self.eu.put("f-plain")
        self.eu.sync("f")

        self.assertEqual((self.us.values("f"), self.eu.differences("f")), ({"f-plain": "v"}, {}))

    def test_flushdb_is_refused_and_a_delete_of_a_prefix_crosses(self) -> None:
        self.eu.redis("MSET", "h-x1", "v", "h-x2", "v", "h-y", "v")
        self.link("h", "both")
        client = Grpc(self.us.node.grpc_port)
        self.addCleanup(client.channel.close)

        for site in (self.eu, self.us):
            for command in ("FLUSHDB", "FLUSHALL"):
                with self.assertRaisesRegex(RedisError, "linked"):
                    site.redis(command)
        client.DeleteRange(range={"prefix": b"h-x"})

        self.expect("h", {"-y": "v"})

    def test_after_a_cut_the_later_write_wins_and_each_site_lists_its_conflicts(self) -> None:
        relay = self.relay(self.us)
        self.eu.redis("MSET", "i1", "old", "i2", "old", "i3", "old")
        self.link("i", "both", f"http://{relay.address}")
        relay.cut()
        self.eu.redis("MSET", "i1", "eu", "i3", "eu", "i-eu", "eu")
        self.us.redis("MSET", "i2", "us", "i-us", "us")
        self.eu.await_state("links/i", "retrying")
        self.assertIn("has not caught up", self.eu.cli("link", "wait", "i", "--timeout", "100ms", expect=4))
        self.us.pipeline([("SET", "i1", "us"), ("DEL", "i3")])
        self.eu.put("i2", "eu")
        self.eventually(lambda: self.eu.metric('kvstore_link_lag_seconds{link="i"}'))

        relay.heal()

        self.expect("i", {"1": "us", "2": "eu", "-eu": "eu", "-us": "us"})
        here, there = self.eu.conflicts("i"), self.us.conflicts("i@eu")
        self.assertEqual({key: here[key]["winner"] for key in here}, {"i1": "remote", "i2": "local", "i3": "remote"})
        self.assertEqual([key for key in there if there[key]["winner"] == "remote"], ["i2"])
        self.assertEqual(self.eu.call("GET", f"/v1/keys/i1?revision={here['i1']['local_revision']}")["value"], "eu")
        self.assertRegex(self.eu.cli("link", "conflicts", "i"), r"\ni3 +remote +put by eu .* delete by us ")
        self.assertGreaterEqual(self.eu.metric('kvstore_link_conflicts_total{link="i"}'), 3)  # Repeats count too.

    def test_verify_names_the_keys_that_differ(self) -> None:
        self.eu.redis("MSET", "j-same", "v", "j-changed", "v", "j-ttl", "v")
        self.link("j", "both")
        self.assertEqual(self.eu.cli("link", "verify", "j"), "both sites are equal; keys compared: 3\n")
        self.eu.cli("link", "pause", "j")

        self.eu.put("j-here")
        self.eu.redis("EXPIRE", "j-ttl", 3600)
        self.us.redis("MSET", "j-there", "v", "j-changed", "w")

        expected = {"j-changed": "other-value", "j-here": "only-here", "j-there": "only-remote"}
        self.assertEqual(self.eu.differences("j"), expected | {"j-ttl": "other-value"})
        self.assertIn("keys that differ: 4", self.eu.cli("link", "verify", "j", expect=CONFLICT))

    def test_sites_with_equal_names_are_refused(self) -> None:
        self.link("k", "both")
        twin = self.site("eu")

        self.assertIn("both sites are named 'eu'", twin.link("l", self.eu.url, "both", "l", 400)["detail"])
        self.assertIn("also named 'eu'", twin.link("l", self.us.url, "both", "l", 400)["detail"])
        self.assertIn("both sites are named 'eu'", self.eu.link("l", self.eu.url, "both", "l", 400)["detail"])
        self.assertIn("has links", self.eu.call("PUT", "/v1/site/asia", status=409)["detail"])


class LinkFaults(TwoSitesTestCase):
    def test_kill_9_of_both_sites_loses_no_write(self) -> None:
        eu, us = self.connect()
        expected = {}
        for turn, killed in enumerate(([eu], [us], [eu, us])):
            for site in (eu, us):
                written = {f"{site.node.name}{number}": str(turn) for number in range(turn * 200, turn * 200 + 300)}
                site.pipeline([("SET", key, value) for key, value in written.items()])
                expected |= written
            for node in [site.node for site in killed]:
                node.restart_after_kill()

        self.expect(expected)
        self.assertEqual((eu.conflicts("all"), us.conflicts("all@eu")), ({}, {}))

    def test_an_owner_with_an_old_data_directory_stops_until_it_takes_the_remote_keys(self) -> None:
        eu, us = self.connect()
        eu.put("deleted")
        copy = self.copy_data(eu)
        eu.pipeline([("DEL", "deleted"), ("SET", "later", "v")])
        eu.sync("all")

        self.set_back(eu, copy)
        eu.put("after-the-restore")

        eu.await_state("links/all", "needs-rejoin", "set back")
        self.assertEqual(us.values(), {"later": "v"})
        self.assertIn("--take-remote", eu.cli("link", "rejoin", "all", expect=1))
        eu.cli("link", "rejoin", "all", "--take-remote")
        self.expect({"later": "v"})

    def test_a_revoked_key_stops_the_link_until_it_gets_a_new_one(self) -> None:
        self.eu, self.us = eu, us = self.site("eu"), self.site("us", secured=True)
        url, key = us.url.replace("http", "https"), us.add_key("old", grant("read link", "a"))
        for wrong in (us.add_key("writer", grant("read write")), us.add_key("narrow", grant("read link", "ab")), "x"):
            eu.link("a", url, "both", "a", 400, remote_api_key=wrong, remote_cacert=us.ca)
        eu.link("a", url, "both", "a", remote_api_key=key, remote_cacert=us.ca)
        eu.sync("a")
        us.call("PUT", "/v1/keys/a", {"value": "v"}, 403, bearer(key))

        us.call("DELETE", "/v1/security/keys/old")
        us.put("a-us")
        eu.put("a-eu")

        eu.await_state("links/a", "retrying")
        self.assertEqual((eu.values(), us.values()), ({"a-eu": "v"}, {"a-us": "v"}))
        eu.call("POST", "/v1/links/a/resume", {"remote_api_key": us.add_key("new", grant("read link", "a"))})
        self.assert_converged(eu, us, "a", "a", {"-eu": "v", "-us": "v"})


class EdgeTutorial(unittest.TestCase):
    def test_it_shows_the_settings_that_ship(self) -> None:
        settings = (ROOT / "deploy/edge.yaml").read_text()
        self.assertIn(f"```yaml\n{settings}```", (ROOT / "examples/edge/README.md").read_text())


if __name__ == "__main__":
    unittest.main()
