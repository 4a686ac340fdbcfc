"""HTTP requests as forms, proxies and balancers send them: each works or is refused, and none is misread."""

import gzip
import unittest

from support import Server, ServerTestCase


class HttpInput(ServerTestCase):
    node: Server

    def setUp(self) -> None:
        super().setUp()
        self.node = self.started("--default-engine", "memory")

    def put(self, target: str, value: str = "old") -> str:
        """Creates a key. Returns: its entity tag."""
        answer = self.node.http("PUT", f"/v1/keys/{target}", {"value": value})
        self.assertEqual(answer.status, 201, answer.data)
        return self.node.http("GET", f"/v1/keys/{target}").headers["etag"]

    def test_a_name_that_is_nearly_right_changes_nothing(self) -> None:
        self.put("k")
        for wrong, value, right in (("Expected", "other", "expected"), ("ttl", 60, "ttl_seconds")):
            answer = self.node.http("PUT", "/v1/keys/k", {"value": "new", wrong: value})
            self.assertEqual(answer.status, 400, wrong)
            self.assertIn(right, answer.json()["detail"])
        self.assertEqual(self.node.http("GET", "/v1/keys/k").json()["value"], "old")
        self.assertEqual(self.node.http("PUT", "/v1/keys/k", {"value": "new", "comment": "ignored"}).status, 200)

    def test_a_lifetime_and_a_step_may_stand_in_the_query(self) -> None:
        self.put("k?ttl_seconds=3600", "1")
        self.assertEqual(self.node.http("POST", "/v1/keys/k/increment?by=5").status, 200)
        with self.node.redis() as redis:
            self.assertEqual((redis("GET", "k"), redis("TTL", "k") > 0), (b"6", True))

    def test_a_compressed_body_is_not_stored(self) -> None:
        headers = {"Content-Type": "application/octet-stream", "Content-Encoding": "gzip"}
        self.assertEqual(self.node.http("PUT", "/v1/keys/k", gzip.compress(b"text"), headers).status, 415)
        self.assertEqual(self.node.http("GET", "/v1/keys/k").status, 404)

    def test_a_cursor_can_be_pasted_into_a_url(self) -> None:
        # Standard base64 spells these keys with plus signs and slashes.
        for key in ("~~~~~~a", "~~~~~~b", "%3F%3F%3F%3F%3F%3F"):
            self.put(key)
        page = self.node.http("GET", "/v1/keys?limit=1").json()
        for key in ("~~~~~~a", "~~~~~~b"):
            self.assertRegex(page["cursor"], r"^[\w=.~-]+$")
            page = self.node.http("GET", f"/v1/keys?limit=1&cursor={page['cursor']}").json()
            self.assertEqual([item["key"] for item in page["keys"]], [key])

    def test_a_tag_that_a_proxy_made_weak_is_a_condition(self) -> None:
        weak = {"If-Match": "W/" + self.put("k")}
        self.assertEqual([self.node.http("PUT", "/v1/keys/k", {"value": v}, weak).status for v in "ab"], [200, 412])

    def test_a_balancer_may_ask_for_health_with_options(self) -> None:
        self.assertEqual([self.node.http("OPTIONS", path).status for path in ("/livez", "/readyz")], [200, 200])

    def test_an_empty_bound_leaves_the_prefix_in_force(self) -> None:
        self.put("a1")
        self.put("b1")
        page = self.node.http("GET", "/v1/keys?prefix=a&from=&to=").json()
        self.assertEqual([item["key"] for item in page["keys"]], ["a1"])

    def test_a_tag_of_a_dropped_keyspace_matches_nothing_in_its_successor(self) -> None:
        self.node.http("POST", "/v1/keyspaces", {"name": "t"})
        tag = self.put("k?keyspace=t")
        self.assertEqual(self.node.http("DELETE", "/v1/keyspaces/t").status, 204)
        self.node.http("POST", "/v1/keyspaces", {"name": "t"})
        self.put("k?keyspace=t", "new")

        self.assertEqual(self.node.http("GET", "/v1/keys/k?keyspace=t", headers={"If-None-Match": tag}).status, 200)
        self.assertEqual(self.node.http("PUT", "/v1/keys/k?keyspace=t", {"value": "x"}, {"If-Match": tag}).status, 412)


if __name__ == "__main__":
    unittest.main()
