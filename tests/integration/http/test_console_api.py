"""The routes and commands that the web console brought, without a browser. tests/console tests the pages."""

import gzip
import json
import unittest

from harness.security import PLAIN, SecurityTestCase, basic, bearer, grant

BROWSER = {"Accept": "text/html,application/xhtml+xml,*/*;q=0.8"}
OLD_JAVA = {"Accept": "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"}
SLOW_SCRIPT = "redis.call('SET', KEYS[1], ARGV[1]) for i = 1, 3e7 do end"


class Files(SecurityTestCase):
    def test_probes_of_the_root_get_the_readiness_check_and_browsers_its_status(self):
        nodes = self.cluster(3)
        node = nodes[0]

        def check(status):
            self.reach(lambda: node.http("GET", "/readyz").status == status, f"status {status}")
            for headers in (None, {"Accept": "*/*"}, {"Accept": "application/json"}, OLD_JAVA):
                answer = node.http("GET", "/", None, headers)
                self.assertEqual((answer.status, answer.type), (status, node.http("GET", "/readyz").type))
                self.assertNotIn(b"<", answer.data)
            page = node.http("GET", "/", None, BROWSER)
            self.assertEqual((page.status, page.headers["vary"]), (status, "Accept"))
            self.assertIn(b"console/app.js", page.data)
            self.assertIn("default-src 'none'", page.headers["content-security-policy"])

        check(200)
        self.assertEqual(node.http("GET", "/").data, node.http("GET", "/readyz").data)
        for other in nodes[1:]:
            other.kill()
        check(503)

    def test_the_files_need_no_login_and_stay_under_200_kb(self):
        node = self.secured()

        script, style = (
            node.http("GET", f"/console/{name}", None, {"Accept-Encoding": "gzip"}) for name in ("app.js", "app.css")
        )

        self.assertEqual(gzip.decompress(script.data), node.http("GET", "/console/app.js").data)
        self.assertIn(b"@license React", gzip.decompress(script.data))
        self.assertLess(len(script.data) + len(style.data), 200_000)


class Logins(SecurityTestCase):
    def test_a_token_works_on_every_node_buys_no_other_and_ends_with_the_password(self):
        nodes = self.cluster(3, *PLAIN)
        self.secure(*nodes)
        ada = self.add_user(nodes[0], "ada", grant("read"))
        token = bearer(nodes[0].http("POST", "/v1/security/login", None, ada).json()["token"])

        def statuses():
            return {node.http("GET", "/v1/keys/k", None, token).status for node in nodes}

        self.assertEqual(statuses(), {404})
        for header in (token, basic("ada", "wrong"), None):
            self.assertIn(nodes[1].http("POST", "/v1/security/login", None, header).status, (400, 401, 403))
        self.admin(nodes[0], "PATCH", "/v1/security/users/ada", {"password": True})
        self.assertEqual(statuses(), {401})

    def test_a_command_is_judged_as_on_the_redis_port(self):
        node = self.secured()
        ada = self.add_user(node, "ada", grant("list read write", "mine:"))
        self.redis_as(node, self.admins[node])("MSET", "other", "secret", "mine:1", "v")

        def run(*words):
            return node.http("POST", "/v1/command", {"arguments": words}, ada)

        self.assertEqual(run("GET", "mine:1").json()["reply"], {"value": "v"})
        for words in (
            ("GET", "other"), ("COPY", "other", "mine:2"), ("EVAL", "return redis.call('GET', 'other')", "0"),
            ("FLUSHALL",),
        ):  # fmt: skip
            self.assertRegex(run(*words).data, b"NOPERM|can't access", words)
        for words in (("BLPOP", "mine:q", "0"), ("SUBSCRIBE", "c"), ("MULTI",), ("AUTH", "x"), ("SHUTDOWN",)):
            self.assertEqual(run(*words).status, 400, words)
        self.assertEqual(run("KEYS", "*").json()["reply"], [{"value": "mine:1"}])


class Commands(SecurityTestCase):
    def test_a_command_with_an_idempotency_key_runs_once(self):
        node = self.cluster(3)[0]

        replies = [
            node.http("POST", "/v1/command", {"arguments": ["INCR", "n"]}, {"Idempotency-Key": key}).json()["reply"]
            for key in ("first", "first", "second")
        ]

        self.assertEqual([reply["integer"] for reply in replies], ["1", "1", "2"])

    def test_a_page_of_large_values_that_are_not_in_memory_has_the_first_sizes(self):
        node = self.started()
        node.http("POST", "/v1/keyspaces", {"name": "ring", "replication": "quorum"})
        for number in range(12):
            target = f"/v1/keys/{number}?keyspace=ring"
            self.reach(lambda target=target: node.http("PUT", target, {"value": "v" * 10**6}).status < 300, "a write")

        sizes = [key.get("size") for key in node.http("GET", "/v1/browse?keyspace=ring").json()["keys"]]

        self.assertEqual((len(sizes), sizes.count(10**6)), (12, 9))


class Activity(SecurityTestCase):
    def test_a_key_is_sampled_only_in_its_own_keyspace_and_only_if_its_use_is_permitted(self):
        node = self.secured()
        admin, stranger = self.redis_as(node, self.admins[node]), node.redis()
        self.addCleanup(stranger.close)

        def hot_keys():
            admin.pipeline([("SELECT", 3), ("GET", "of-db3"), ("SELECT", 0)])
            admin.pipeline([("MULTI",), ("SELECT", 3)])
            admin.pipeline([("GET", "of-db3"), ("SELECT", 0), ("EXEC",)])
            stranger.pipeline([("GET", "refused")])
            admin("PING")
            admin("GET", "of-db0")
            return [(item["keyspace"], item["key"]) for item in self.admin(node, "GET", "/v1/activity/hot")["keys"]]

        self.assertLessEqual(set(self.eventually(hot_keys)), {("default", "of-db0"), ("redis/3", "of-db3")})

    def test_a_write_that_lacks_its_permission_is_not_sampled_over_http(self):
        node = self.secured()
        ada = self.add_user(node, "ada", grant("read"), grant("write", "mine:"))

        def hot_keys():
            for key, status in (("refused", {403}), ("refused", {403}), ("mine:1", {200, 201})):
                self.assertIn(node.http("PUT", f"/v1/keys/{key}", {"value": "v"}, ada).status, status)
            return {item["key"] for item in self.admin(node, "GET", "/v1/activity/hot")["keys"]}

        self.assertEqual(self.eventually(hot_keys), {"mine:1"})

    def test_a_slow_read_that_never_waits_is_recorded(self):
        with self.started().redis() as client:
            client("MSET", "x", "ab" * 2500, "y", "ba" * 2500)

            client("LCS", "x", "y", "LEN")

            self.assertIn([b"lcs", b"x"], [entry[3] for entry in client("SLOWLOG", "GET", -1)])

    def test_the_commands_show_hot_big_and_slow_keys_of_all_nodes(self):
        nodes = self.cluster(3)
        with nodes[1].redis() as client:
            client("EVAL", SLOW_SCRIPT, 1, "slow\x1b[2J", "the value" * 100)
            client("SADD", "members", *range(30))
            mix = [("GET", "hot" if number % 20 == 0 else f"cold:{number}") for number in range(2000)]

            def hottest():
                client.pipeline(mix)
                return [item["key"] for item in json.loads(self.cli(nodes[0], "hot-keys", "--output", "json"))["keys"]]

            self.eventually(lambda: hottest()[:1] == ["hot"])
            self.assertIn([b"eval", b"slow\x1b[2J"], [entry[3] for entry in client("SLOWLOG", "GET", -1)])

        self.assertRegex(self.cli(nodes[0], "hot-keys"), r"KEY\n *\d+\.\d .* default +hot\n")
        slow = self.cli(nodes[0], "slow-requests")
        self.assertRegex(slow, r"n2 .* eval +default +.?slow")
        self.assertNotRegex(slow, "\x1b|the value")
        self.assertRegex(self.cli(nodes[0], "big-keys"), r"(?s)string +900 bytes +.?slow.*set +30 elements +members")

    def test_erasing_a_key_removes_its_name_from_the_samples_of_all_nodes(self):
        nodes = self.cluster(3)

        def shown():
            return b"".join(nodes[0].http("GET", f"/v1/activity/{view}").data for view in ("hot", "slow", "heat"))

        with nodes[1].redis() as client:
            client("EVAL", SLOW_SCRIPT, 1, "person:ada", "v")
            self.reach(lambda: client("GET", "person:ada") and shown().count(b"person:ada") >= 2, "the samples")

        self.cli(nodes[0], "erase", "--prefix", "person:ada")

        self.assertNotIn(b"person:ada", shown())

    def test_the_consoles_own_requests_are_not_sampled(self):
        node = self.started()

        def hot_keys():
            node.http("GET", "/v1/key?key=of-the-console", None, {"Kvstore-Client": "console"})
            node.http("POST", "/v1/command", {"arguments": ["GET", "of-the-prompt"]}, {"Kvstore-Client": "console"})
            node.http("POST", "/v1/command", {"arguments": ["GET", "of-a-program"]})
            return [item["key"] for item in node.http("GET", "/v1/activity/hot").json()["keys"]]

        self.assertEqual(self.eventually(hot_keys), ["of-a-program"])


if __name__ == "__main__":
    unittest.main()
