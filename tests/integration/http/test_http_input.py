"""HTTP requests as forms, proxies and balancers send them: each works or is refused, and none is misread."""

import gzip
import re
import unittest

from harness.contract import openapi
from harness.server import Server, ServerTestCase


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

    def test_a_name_that_would_have_no_effect_is_refused(self) -> None:
        self.put("a")
        self.assertEqual(self.node.http("POST", "/v1/keyspaces", {"name": "shop"}).status, 201)
        item, stale = {"key": "a", "value": "new"}, {"If-Match": '"999"'}
        for request in (
            ("POST", "/Set", item, stale),
            ("POST", "/v1/batch/put", {"items": [item]}, stale),
            ("POST", "/v1/batch/delete", {"keys": [{"key": "a", "keyspace": "shop"}]}),
            ("DELETE", "/v1/keyspaces/shop?dry_run=true"),
            ("PUT", "/v1/keys/a", {"value": "new", "ifValue": "9"}),
            ("GET", "/v1/keys/a", None, stale),
        ):
            with self.subTest(request):
                self.assertEqual(self.node.http(*request).status, 400)
        self.assertEqual(self.node.http("GET", "/v1/keys/a").json()["value"], "old")
        self.assertEqual(self.node.http("GET", "/v1/keyspaces/shop").status, 200)

    def test_a_read_of_the_past_never_returns_the_present(self) -> None:
        self.put("p")
        for target in ("/v1/batch/get?revision=1", "/v1/batch/get?at=2s"):
            self.assertEqual(self.node.http("POST", target, {"keys": ["p"]}).status, 400, target)
        for target in ("/Get?key=p&at=2s", "/kvstore?key=p&at=2s", "/Get?key=p&position=x"):
            self.assertEqual(self.node.http("GET", target).status, 400, target)

    def test_other_names_cause_a_warning_unless_the_request_is_strict(self) -> None:
        body = {"value": "1", "a\r\nb": 1}
        answer = self.node.http("PUT", "/v1/keys/k?pretty", body)
        self.assertEqual((answer.status, answer.headers["kvstore-warning"]), (201, "ignored: pretty a%0D%0Ab"))
        self.assertEqual(self.node.http("PUT", "/v1/keys/k?strict=true", body).status, 400)
        self.assertNotIn("kvstore-warning", self.node.http("PUT", "/v1/keys/k?strict=true", {"value": "1"}).headers)

    def test_every_route_checks_names_and_knows_those_of_the_contract(self) -> None:
        contract = openapi()

        def resolved(part):
            while "$ref" in part:
                _, _, kind, name = part["$ref"].split("/")
                part = contract["components"][kind][name]
            return part

        def known(method, target, body=None):
            answer = self.node.http(method.upper(), target, body)
            self.assertEqual(answer.status, 400, (method, target))
            self.assertIn("'zzz' is not known", answer.json()["detail"])
            return set(answer.json()["detail"].partition("valid names:")[2].split())

        for path, operations in contract["paths"].items():
            target = re.sub(r"{\w+}", "x", path) + "?strict=true"
            for method in operations.keys() - {"parameters"} if path not in ("/livez", "/readyz") else ():
                listed = map(resolved, operations.get("parameters", []) + operations[method].get("parameters", []))
                query = {each["name"] for each in listed if each["in"] == "query"}
                self.assertLessEqual(query, known(method, target + "&zzz"), (method, path))
                content = resolved(operations[method].get("requestBody", {})).get("content", {})
                members = resolved(content.get("application/json", {}).get("schema", {})).get("properties", {})
                self.assertLessEqual(set(members), known(method, target, {"zzz": 1}), (method, path))

    def test_harmless_extras_that_the_first_release_accepted_are_accepted(self) -> None:
        self.put("k")
        for query, more, headers in (("", {}, {"Content-Encoding": "UTF-8"}), ("", {"least": 1}, {}),
                                     ("?please=1", {}, {}), ("", {}, {"Idempotency-Key": ""})):  # fmt: skip
            with self.subTest((query, more, headers)):
                answer = self.node.http("PUT", f"/v1/keys/k{query}", {"value": "1", **more}, headers)
                self.assertEqual(answer.status, 200)

    def test_labels_and_unused_members_of_released_programs_are_accepted(self) -> None:
        scanned = {"keys": [{"key": "k", "value": "1"}]}
        for method, target, body, headers in (
            ("GET", "/v1/keys/k?r=0.123&id=7&user=bob&key=k", None, {"If-Match": "*"}),
            ("GET", "/Get?key=k&type=json", {"key": "k"}, {}),
            ("GET", "/v1/status?keyspace=default&consistency=eventual", None, {}),
            ("GET", "/metrics?name=x", None, {}),
            ("PUT", "/v1/keys/k", {"value": "1", "role": "a"}, {"If-Modified-Since": "0"}),
            ("POST", "/v1/batch/get", scanned, {}),
            ("POST", "/v1/batch/delete", scanned, {}),
            ("DELETE", "/Delete", {"key": "k", "value": "1"}, {}),
        ):
            with self.subTest(target):
                self.node.http("PUT", "/v1/keys/k", {"value": "1"})
                self.assertEqual(self.node.http(method, target, body, headers).status, 200)

    def test_a_second_key_and_a_read_quorum_are_refused(self) -> None:
        self.put("a")
        self.put("b")
        self.assertEqual(self.node.http("DELETE", "/Delete?key=b", {"key": "a"}).status, 400)
        self.assertEqual(self.node.http("GET", "/v1/keys/b?r=2").status, 400)
        self.assertEqual([self.node.http("GET", f"/v1/keys/{key}").status for key in "ab"], [200, 200])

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
