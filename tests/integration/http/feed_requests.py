"""A request for each route of feeds and links. `test` is the case of test_http_api.py, which checks the responses."""

# mypy: allow-untyped-calls
import contextlib
import http.client
import json
from typing import Any

from harness.server import Http

BINARY_KEY = b"\xff\x00\xfe"


def read_feed(test: Any, name: str, last_type: str) -> list[Any]:
    """Returns: the feed's messages up to an event of that type, each checked against the contract."""
    responses = test.contract.document["paths"]["/v1/feeds/{name}/events"]["get"]["responses"]
    schema = responses["200"]["content"]["text/event-stream"]["schema"]
    messages: list[Any] = []
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", test.shared.http_port, timeout=60)) as stream:
        stream.request("GET", f"/v1/feeds/{name}/events")
        for line in stream.getresponse():
            if line.startswith(b"data: "):
                messages.append(json.loads(line.removeprefix(b"data: ")))
                test.contract.check_value(schema, messages[-1], str(line))
                if any(event["type"] == last_type for event in messages[-1].get("events", [])):
                    return messages
    raise AssertionError(f"the stream ended early: {messages}")


def serve_feed_operations(test: Any) -> None:
    test.call("GET", "/v1/impact?action=drop-keyspace&target=default")
    test.call("POST", "/v1/erase/check", {"prefix": "a"})
    feed = "/v1/feeds/orders"
    test.put(BINARY_KEY, "1", ttl_seconds=600)
    hash_of_one = {"type": "hash", "items": [{"name": "f", "value": "1"}]}
    test.call("PUT", f"/v1/elements/h?keyspace={test.space}", hash_of_one)
    test.call("PUT", feed, {"keyspace": test.space, "collections": "whole", "hold": "1h"})
    test.call("PUT", feed, {"keyspace": test.space}, status=409)
    ready, *_, copied = read_feed(test, "orders", "copied")
    place = {"epoch": ready["epoch"], "position": copied["position"]}
    test.call("POST", feed + "/ack", place)
    test.call("DELETE", test.at(BINARY_KEY))
    read_feed(test, "orders", "delete")
    for method, target, body, status in (
        ("POST", feed + "/ack", place, 409), ("POST", feed + "/skip", None, 200),
        ("POST", feed + "/skip", None, 409),
        ("POST", feed + "/pause", None, 200), ("GET", feed + "/events", None, 409),
        ("POST", feed + "/resume", {"reader": "ada"}, 200), ("GET", "/v1/feeds", None, 200),
        ("GET", feed, None, 200), ("POST", feed + "/reset", None, 200),
    ):  # fmt: skip
        with test.subTest(f"{method} {target} {status}"):
            test.call(method, target, body, status=status)
    read_feed(test, "orders", "clear")
    test.call("DELETE", feed, status=204)


def serve_link_operations(test: Any) -> None:
    """Between two nodes of their own, since a keyspace with a link refuses FLUSHDB."""
    eu, us = (test.started(data_dir=test.folder / name) for name in ("eu", "us"))
    for name, node in (("us", us), ("eu", eu)):
        test.client = test.enterContext(contextlib.closing(Http(node.http_port)))
        test.call("PUT", f"/v1/site/{name}")
        test.call("PUT", "/v1/keys/cart:1", {"value": name}, status=201)
    link, remote = "/v1/links/us", {"to": f"http://127.0.0.1:{us.http_port}"}
    test.call("PUT", link, remote | {"direction": "both", "prefix": "cart:", "rate": "1MiB"})
    test.call("POST", link + "/wait", {"timeout": "25s"})
    test.call("POST", link + "/pause")
    for node in (eu, us):
        node.http("PUT", "/v1/keys/cart:1", {"value": str(node.http_port)})
    test.assertEqual(len(test.call("POST", link + "/verify").json()["differences"]), 1)
    test.call("POST", link + "/resume", {"clock_skew_max": "10s"})
    test.call("POST", link + "/wait", {"timeout": "25s"})
    test.assertEqual(len(test.call("GET", link + "/conflicts?limit=10").json()["conflicts"]), 1)
    test.contract.check("GET", "/v1/links", us.http("GET", "/v1/links"))
    test.call("PUT", "/v1/links/config", remote | {"direction": "pull", "prefix": "config:"})
    for method, target, body, status in (
        ("GET", "/v1/site", None, 200), ("PUT", "/v1/site/other", None, 409), ("GET", "/v1/links", None, 200),
        ("GET", link, None, 200), ("POST", link + "/rejoin", {"send_all": True}, 200),
        ("POST", "/v1/merge", None, 400), ("POST", "/v1/links/config/wait", {"timeout": "25s"}, 200),
    ):  # fmt: skip
        with test.subTest(f"{method} {target}"):
            test.call(method, target, body, status=status)
    refused = test.call("PUT", "/v1/keys/config:a", {"value": "1"}, status=409).json()
    test.assertEqual(refused["type"], "urn:kvstore:error:read-only")
    erased = test.call("POST", "/v1/erase", {"prefix": "cart:none"}).json()
    test.assertEqual((erased["feeds"], erased["links"]), ([], ["us"]))
    us.kill()
    test.assertIn("kvstore link drop us@eu", test.call("DELETE", link).json()["warning"])
