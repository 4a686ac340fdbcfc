"""Each way in which a value can be seen or changed (docs/reference/permissions.md), on each protocol."""

import contextlib
import re
import socket
import unittest
from collections.abc import Callable
from typing import Any

import grpc
import yaml

from harness.contract import openapi
from harness.grpc_client import load, name_of
from harness.grpc_streams import Stream, Watcher, request_id
from harness.security import SecurityTestCase, bearer, grant
from harness.server import RedisError, Server

# A user has these verbs on the keys that begin with them, and none on "x".
GRANTS = [grant("list", "l"), grant("read", "r"), grant("write", "w"), grant("read write", "b")]
LIST, READ, WRITE, BOTH = "lrb", "rb", "wb", "b"


def is_let_through(call: Callable[[], Any]) -> bool:
    try:
        reply = call()
    except RedisError as error:
        return not str(error).startswith("NOPERM")
    except grpc.RpcError as error:
        return bool(error.code() != grpc.StatusCode.PERMISSION_DENIED)
    return getattr(reply, "status", None) != 403 and "PERMISSION_DENIED" not in str(reply)


def url_of(node: Server) -> str:
    return f"http://127.0.0.1:{node.http_port}"


class Access(SecurityTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.store = self.secured("--durability", "memory", "--resp-notify-keyspace-events", "KEA")
        self.root = self.redis_as(self.store, self.admins[self.store])
        self.ada = self.add_user(self.store, "ada", *GRANTS)
        self.fill()

    def fill(self) -> None:
        self.root("MSET", *(word for prefix in "lrwbx" for word in (f"{prefix}1", 77)))

    def check(self, rows: list[tuple[str, Any]], call: Callable[[Any, str], Any]) -> None:
        """Each row names the prefixes on whose keys its request is let through."""
        for number, (allowed, request) in enumerate(rows):
            self.fill()
            seen = [prefix for prefix in "lrwbx" if is_let_through(lambda: call(request, f"{prefix}1"))]  # noqa: B023
            self.assertEqual("".join(seen), allowed, f"row {number}: {request}")
            self.assertEqual(self.root("MGET", "l1", "r1", "x1"), [b"77"] * 3, request)

    def test_redis(self) -> None:
        client = self.redis_as(self.store, self.ada)
        rows = {
            LIST: "EXISTS K;TYPE K;TTL K;PTTL K;EXPIRETIME K;TOUCH K;KEYS K*;SCAN 0 MATCH K*",
            READ: "GET K;MGET b1 K;GETRANGE K 0 1;STRLEN K;LCS b1 K;DUMP K;OBJECT ENCODING K;MEMORY USAGE K;"
                  "WATCH K;GETEX K;COPY K b2 REPLACE",
            WRITE: "SET K v;SET K v NX;SETEX K 99 v;MSET b1 v K v;MSETNX K v;DEL K;DEL b1 K;APPEND K v;"
                   "SETRANGE K 1 v;EXPIRE K 99;PERSIST K;RENAME b1 K;COPY r2 K REPLACE",
            BOTH: "SET K v GET;GETSET K v;GETDEL K;GETEX K EX 99;INCR K;INCRBYFLOAT K 1;RENAME K b2;EXPIRE K 9 GT",
            "": "DBSIZE;FLUSHDB;FLUSHALL;SELECT 1;COPY K b2 DB 1;INFO;CLIENT LIST;CLIENT KILL ID 1;CONFIG GET *;"
                "CONFIG SET timeout 1;SAVE;SHUTDOWN;SLOWLOG GET;PUBSUB CHANNELS;ACL LIST;ACL SETUSER ada +@all;"
                "MONITOR;ROLE;REPLICAOF NO ONE;MEMORY STATS;MEMORY MALLOC-STATS",
        }  # fmt: skip
        listed = [(allowed, line) for allowed, lines in rows.items() for line in lines.split(";")]
        self.check(listed, lambda line, key: client(*re.sub(r"\bK\b", key, line).split()))

        def in_multi(line: str, key: str) -> None:
            client.pipeline([["UNWATCH"], ["MULTI"], ["SET", "b9", "v"], re.sub(r"\bK\b", key, line).split()])
            client("EXEC")

        queued = [(LIST, "EXISTS K"), (READ, "GET K"), (WRITE, "SET K v"), (BOTH, "GETSET K v"), ("", "FLUSHDB")]
        self.check(queued, in_multi)

    def test_a_multi_needs_the_same_permissions_on_several_shards(self) -> None:
        self.admin(self.store, "POST", "/v1/keyspaces", {"name": "redis/1", "split_at": ["l2"]}, 201)
        rights = [grant("list", "l", "redis/1"), grant("read write", "b", "redis/1")]
        client = self.redis_as(self.store, self.add_user(self.store, "bob", *rights))
        self.root.pipeline([["SELECT", 1], ["MSET", "l1", "v", "l3", "v"]])
        client("SELECT", 1)

        def execute(*lines: str) -> Any:
            return client.pipeline([line.split() for line in ("MULTI", *lines, "EXEC")])[-1]

        self.assertEqual(execute("EXISTS l1", "TTL l1"), [1, -1])
        self.assertEqual(execute("EXISTS l1", "TYPE l3"), [1, "string"])
        self.assertEqual(execute("SET b1 v", "EXISTS l1 l3"), ["OK", 2])
        self.assertEqual(execute("EXISTS l3", "MGET b1 b1 b1 b1"), [1, [b"v"] * 4])
        self.assertEqual(execute("EXISTS l3", "SETRANGE b2 1 v", "OBJECT ENCODING b1"), [1, 2, b"embstr"])
        for line in ("GET b1", "GETSET b1 v"):
            client("CLIENT", "REQUEST", request_id())
            self.assertEqual(execute("EXISTS l1 l3", line), [2, b"v"])
        self.assertEqual(execute("EXISTS l1 l3", *(f"SET b{i} {'v' * 900_000}" for i in range(3, 9)))[0], 2)
        self.assertRegex(str(execute("EXISTS l1", "GET l3")), "^NOPERM")
        for refused in ("GET l3", "SET l3 w", "EXISTS x"):
            self.assertRegex(str(execute("SET b1 w", "EXISTS l1", refused)), "^NOPERM")
        self.assertEqual(client("GET", "b1"), b"v")

    def test_http(self) -> None:
        def transaction(**parts: Any) -> tuple[str, str, Any]:
            return "POST", "/v1/transaction", {"operations": [{"op": "get", "key": "b1"}]} | parts

        rows: list[tuple[str, Any]] = [
            (LIST, ("GET", "/v1/keys?prefix=K&keys_only=true")),
            (LIST, ("GET", "/v1/keys?prefix=K&count_only=true")),
            (READ, ("GET", "/v1/keys/K")),
            (READ, ("GET", "/v1/keys/K?revision=1")),
            (READ, ("GET", "/Get?key=K")),
            (READ, ("GET", "/v1/keys?prefix=K")),
            (READ, ("POST", "/v1/batch/get", {"keys": ["b1", "K"]})),
            (READ, transaction(conditions=[{"key": "K", "value": "77"}])),
            (READ, transaction(otherwise=[{"op": "get", "key": "K"}])),
            (WRITE, ("PUT", "/v1/keys/K", {"value": "v"})),
            (WRITE, ("PUT", "/v1/keys/K", {"value": "v", "expected": None})),
            (WRITE, ("DELETE", "/v1/keys/K")),
            (WRITE, ("POST", "/Set", {"key": "K", "value": "v"})),
            (WRITE, ("POST", "/v1/batch/delete", {"keys": ["b1", "K"]})),
            (WRITE, transaction(otherwise=[{"op": "delete", "key": "K"}])),
            (BOTH, ("PUT", "/v1/keys/K?prev=true", {"value": "v"})),
            (BOTH, ("PUT", "/v1/keys/K", {"value": "v", "expected": "77"})),
            (BOTH, ("POST", "/v1/keys/K/increment")),
            (BOTH, transaction(operations=[{"op": "delete", "key": "K", "previous": True}])),
            ("", ("GET", "/v1/keys?from=K&to=y")),
            ("", ("GET", "/v1/keys/K?keyspace=unknown")),
            ("", ("GET", "/v1/watch/")),
            ("", ("GET", "/v1/leases")),
        ]

        def call(request: Any, key: str) -> Any:
            method, target, *body = yaml.safe_load(re.sub(r"\bK\b", key, yaml.safe_dump(list(request))))
            return self.store.http(method, target, body[0] if body else None, self.ada)

        self.check(rows, call)
        self.fill()
        failed = self.store.http("PUT", "/v1/keys/w1", {"value": "v", "expected": None}, self.ada)
        self.assertEqual((failed.status, [name for name in failed.json() if "current" in name]), (412, []))

    def test_grpc(self) -> None:
        client = self.grpc_as(self.store, self.ada)

        def watch(key: bytes) -> Any:
            with contextlib.closing(Watcher(client, key=key)) as watcher:
                return watcher.first

        rows: list[tuple[str, Any]] = [
            (LIST, lambda key: list(client.Scan(range={"prefix": key}, keys_only=True))),
            (READ, lambda key: client.Get(key=key)),
            (READ, lambda key: list(client.Scan(range={"prefix": key}))),
            (READ, lambda key: list(client.Batch([{"operations": [{"key": key, "read": {}}]}]))),
            (READ, lambda key: client.Execute(conditions=[{"key": key, "test": {"revision": 1}}])),
            (READ, lambda key: list(client.Interact([{"read": {"keys": [key]}}]))),
            (READ, lambda key: list(client.Interact([{"scan": {"range": {"prefix": key}}}]))),
            (READ, watch),
            (WRITE, lambda key: client.Put(key=key, value=b"v")),
            (WRITE, lambda key: client.Delete(key=key)),
            (WRITE, lambda key: client.DeleteRange(range={"prefix": key})),
            (WRITE, lambda key: list(client.Batch([{"operations": [{"key": key, "append": b"v"}]}]))),
            (
                WRITE,
                lambda key: list(
                    client.Interact([{"write": {"operations": [{"key": key, "remove": {}}]}}, {"commit": {}}])
                ),
            ),
            (BOTH, lambda key: client.Put(key=key, previous=True)),
            (BOTH, lambda key: client.Execute(otherwise=[{"key": key, "increment": 1}])),
            ("", lambda key: client.DeleteRange(range={"start": key})),
        ]
        self.check(rows, lambda call, key: call(key.encode()))

    def test_every_route_and_method_needs_a_login_and_its_right(self) -> None:
        nobody = self.add_user(self.store, "nobody")
        # Some routes find the prefix to check in the feed or link that their path names.
        self.admin(self.store, "PUT", "/v1/feeds/2", {})
        link = {"to": url_of(self.other_site()), "direction": "both", "prefix": "c"}
        self.admin(self.store, "PUT", "/v1/links/2", link)
        health = {"/", "/readyz", "/livez", "/healthz", "/startupz"}
        for_all = health | {"/v1/security/whoami", "/v1/security/login", "/v1/time"}
        for path, methods in openapi()["paths"].items():
            for method in {"get", "put", "post", "patch", "delete"} & set(methods):
                target = re.sub(r"\{\w+\}", "2", path)
                self.assertEqual(self.store.http(method.upper(), target).status, 200 if path in health else 401, path)
                status = self.store.http(method.upper(), target, None, nobody).status
                if path in ("/v1/feeds/{name}/events", "/v1/links/{name}/conflicts", "/v1/pins/{id}"):
                    self.assertEqual(status, 404, path)  # The user may not know their keyspace.
                elif path not in for_all and (method, path) != ("get", "/v1/keyspaces"):
                    self.assertIn(status, (400, 403), f"{method} {path}")
        self.assertEqual(self.store.http("GET", "/v1/keyspaces", None, nobody).json(), {"keyspaces": []})
        stranger, named = self.grpc_as(self.store, {}), self.grpc_as(self.store, nobody)
        for service in ("Kv", "Transaction", "Lease", "Keyspace", "Cluster"):
            for method in load()[1].FindServiceByName(f"kvstore.v1.{service}Service").methods:
                for client, word in ((stranger, "UNAUTHENTICATED"), (named, "PERMISSION_DENIED")):
                    if (method.name, client) != ("ListKeyspaces", named):
                        self.assertIn(word, self.outcome_of(client, method.name), method.name)
        for client, word in ((stranger, "UNAUTHENTICATED"), (named, "NOT_FOUND")):
            for method in load()[1].FindServiceByName("kvstore.v1.FeedService").methods:
                fields = {"epoch": 1, "position": "none"} if method.name == "Acknowledge" else {}
                self.assertIn(word, self.outcome_of(client, method.name, name="2", **fields), method.name)

    def other_site(self) -> Server:
        """Names both sites. Returns: a node without logins."""
        other = self.node("other", "--durability", "memory").start()
        self.assertEqual(other.http("PUT", "/v1/site/other").status, 200)
        self.admin(self.store, "PUT", "/v1/site/own")
        return other

    def test_feeds_and_links_show_keys_only_with_the_permission_on_their_prefix(self) -> None:
        remote = {"to": url_of(self.other_site()), "direction": "both"}
        olga = self.add_user(self.store, "olga", *GRANTS, grant("observe operate", keyspace="*"))
        for prefix in "lrwbx":
            self.admin(self.store, "PUT", f"/v1/feeds/{prefix}1", {"prefix": prefix, "reader": "olga"})
            self.admin(self.store, "PUT", f"/v1/links/{prefix}1", remote | {"prefix": prefix})
        rows: list[tuple[str, Any]] = [
            (READ, ("GET", "/v1/feeds/K/events?position=none", None)),
            (READ, ("POST", "/v1/feeds/K/ack", {"epoch": 0, "position": "none"})),
            *((READ, ("POST", f"/v1/feeds/K/{step}", None)) for step in ("pause", "resume", "skip", "reset")),
            (READ, ("GET", "/v1/links/K/conflicts", None)),
            (READ, ("POST", "/v1/links/K/verify", None)),
            ("", ("POST", "/v1/links/K/resume", {"to": remote["to"]})),
            ("", ("PUT", "/v1/links/new-K", remote)),
        ]

        for kind in ("feeds", "links"):
            listed = self.store.http("GET", f"/v1/{kind}", None, olga).json()[kind]
            self.assertEqual({each["prefix"] for each in listed if "prefix" in each}, set(LIST))
        self.check(rows, lambda row, key: self.store.http(row[0], row[1].replace("K", key), row[2], olga))
        self.check([(READ, "PUT")], lambda how, key: self.store.http(how, f"/v1/feeds/n{key}", {"prefix": key}, olga))
        self.check([(READ, "DELETE")], lambda how, key: self.store.http(how, f"/v1/feeds/{key}", None, olga))

    def test_another_site_needs_read_and_link_which_allow_no_write(self) -> None:
        other = self.other_site()
        grants = [grant("read link", "b"), grant("read write", "r"), grant("link", "l")]
        self.admin(self.store, "PUT", "/v1/security/roles/site", {"grants": grants})
        key = self.admin(self.store, "POST", "/v1/security/keys", {"name": "site", "roles": [{"role": "site"}]})["key"]

        def create(prefix: str) -> Any:
            link = {"to": url_of(self.store), "direction": "both", "prefix": prefix, "remote_api_key": key}
            return other.http("PUT", f"/v1/links/{prefix}", link)

        self.assertEqual(create("b").status, 200)
        self.assertIn("lacks the permission 'link'", create("r").json()["detail"])
        self.assertIn("lacks the permission 'read'", create("l").json()["detail"])
        self.assertEqual(self.store.http("PUT", "/v1/keys/b1", {"value": "v"}, bearer(key)).status, 403)

    @staticmethod
    def outcome_of(client: Any, method: str, **fields: Any) -> str:
        streams = {"Batch": {"operations": [{"read": {}}]}, "Interact": {"commit": {}}, "KeepLease": {}}
        try:
            call = getattr(client, method)
            fields |= {"all": True} if method == "DeleteRange" else {}
            reply = call([streams[method]]) if method in streams else call(**fields)
            return str(list(reply) if hasattr(reply, "__next__") else reply)
        except grpc.RpcError as error:
            return str(error.code())

    def test_a_scan_without_an_end_shows_the_granted_part_in_pages(self) -> None:
        self.root("MSET", *(word for prefix in "abcrs" for i in range(3) for word in (f"{prefix}{i}", "v")))
        readable = [f"{prefix}{i}" for prefix in "br" for i in range(3)]
        for reverse, limit in ((False, 1), (False, 3), (True, 2), (True, 3), (True, 100)):
            keys, cursor = [], ""
            while cursor is not None:
                page = self.store.http(
                    "GET", f"/v1/keys?reverse={int(reverse)}&limit={limit}&cursor={cursor}", None, self.ada
                ).json()
                keys += [row["key"] for row in page["keys"]]
                cursor = page.get("cursor")
            self.assertEqual(keys, sorted(readable, reverse=reverse))
        client = self.redis_as(self.store, self.ada)
        self.assertEqual(client.scan_all("*", 2), sorted(key.encode() for key in [*readable, "l1"]))
        with self.assertRaisesRegex(RedisError, "invalid cursor"):
            client("SCAN", self.root("SCAN", 0, "COUNT", 1)[0])

    def test_a_lease_belongs_to_those_who_may_write_all_its_keys(self) -> None:
        client, root = self.grpc_as(self.store, self.ada), self.grpc_as(self.store, self.admins[self.store])
        lease = client.GrantLease(ttl_ms=600_000).lease
        calls: list[Callable[[], Any]] = [
            lambda: client.Put(key=b"b2", lease=lease),
            lambda: client.GetLease(lease=lease, keys=True),
            lambda: list(client.KeepLease([{"leases": [lease]}])),
            lambda: client.RevokeLease(lease=lease),
        ]
        for foreign in (b"a", b"c", b"x2"):
            root.Put(key=foreign, lease=lease)
            self.assertEqual([is_let_through(call) for call in calls], [False] * 4)
            root.Delete(key=foreign)
        self.assertEqual([is_let_through(call) for call in calls], [True] * 4)

    def test_what_is_open_ends_when_its_right_does(self) -> None:
        client = self.grpc_as(self.store, self.ada)
        watcher, interaction = Watcher(client, range={"prefix": b"r"}), Stream(client, "Interact")
        self.addCleanup(watcher.close)
        self.addCleanup(interaction.close)
        interaction.ask(read={"keys": [b"r1"]})
        subscriber, queued = self.redis_as(self.store, self.ada), self.redis_as(self.store, self.ada)
        subscriber("PSUBSCRIBE", "__keyevent*")
        queued.pipeline([["MULTI"], ["GET", "r1"]])
        events = socket.create_connection(("127.0.0.1", self.store.http_port), timeout=20)
        self.addCleanup(events.close)
        events.sendall(
            b"GET /v1/watch/r HTTP/1.1\r\nHost: localhost\r\n"
            + f"Authorization: {self.ada['Authorization']}\r\n\r\n".encode()
        )
        self.assertIn(b"200", events.recv(12))
        self.root.pipeline([["SET", "x1", "v"], ["SET", "w1", "v"], ["SET", "l1", "v"]])
        self.assertEqual(subscriber.read()[-1], b"l1")

        self.admin(self.store, "PATCH", "/v1/security/roles/of-ada", {"revoke": [grant("read", "r")]})
        self.assertEqual(name_of(watcher.next().error, "reason"), "REASON_PERMISSION_DENIED")
        with events.makefile("rb") as lines:
            self.assertIn(b'"status":403', lines.read())
        self.assertFalse(is_let_through(lambda: interaction.ask(commit={})))
        self.assertFalse(is_let_through(lambda: queued("EXEC")))

        self.admin(self.store, "PATCH", "/v1/security/users/ada", {"disabled": True})
        self.assertRegex(str(subscriber.read()), "NOAUTH .* is disabled")
        self.assertRaises(ConnectionError, subscriber.read)
        self.assertRaisesRegex(RedisError, "NOAUTH", queued, "GET", "b1")

    def test_an_operator_sees_no_value(self) -> None:
        olga = self.add_user(self.store, "olga", grant("observe operate", keyspace="*"))
        self.assertNotIn(b"digest", self.store.http("GET", "/v1/status", None, olga).data)
        self.assertEqual(self.store.http("GET", "/v1/keys/r1", None, olga).status, 403)
        self.assertEqual(self.store.http("POST", "/v1/keyspaces", {"name": "shop"}, olga).status, 201)
        self.redis_as(self.store, self.ada)("SUBSCRIBE", "__keyspace@0__:r1")
        self.assertEqual(self.redis_as(self.store, olga)("PUBSUB", "CHANNELS"), [])


if __name__ == "__main__":
    unittest.main()
