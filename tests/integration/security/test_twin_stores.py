"""Two stores are equal within a user's rights and differ outside them. That user gets equal answers.

KVSTORE_TWIN_REQUESTS=1000000 makes it the long trial.
"""

import collections
import contextlib
import itertools
import json
import os
import random
import re
import sys
import unittest
from http.client import HTTPConnection
from typing import Any

import grpc

from harness.security import SecurityTestCase, grant
from harness.server import Http, Server

REQUESTS = int(os.environ.get("KVSTORE_TWIN_REQUESTS", "8000"))
GRANTS = [grant("list", "l"), grant("read", "r"), grant("write", "w"), grant("read write", "b")]
COMMANDS = """
GET K; MGET K K; GETRANGE K 0 N; STRLEN K; LCS K K; DUMP K; TYPE K; EXISTS K K; OBJECT ENCODING K;
MEMORY USAGE K; TOUCH K; SET K N; SET K N NX; SET K N XX GET; GETSET K N; GETDEL K; GETEX K PERSIST;
GETEX K EX 0; SETNX K N; MSET K N K N; MSETNX K N K N; DEL K K; INCR K; INCRBYFLOAT K N; SETRANGE K N N;
RENAME K K; RENAMENX K K; COPY K K; COPY K K REPLACE; COPY K K DB 1; PERSIST K; RESTORE K 0 N; KEYS *;
KEYS K*; KEYS *N; DBSIZE; FLUSHDB; SCAN 0 COUNT 999; WATCH K; MULTI; EXEC; EXEC; EXEC; EXEC; INFO
""".split(";")


class TwinStores(SecurityTestCase):
    def key(self) -> str:
        return self.random.choice("abbbblrrwwx") + self.random.choice(("", "1", "2", "3"))

    def fill(self, root: Any, twin: int) -> None:
        """A writer may learn which keys exist, and their lengths; a lister which keys exist."""
        own = random.Random(twin)
        words: list[Any] = []
        for i in range(1, 4):
            words += [f"r{i}", i, f"b{i}", i, f"w{i}", own.randrange(10, 99), f"l{i}", "1" * own.randrange(1, 60)]
            words += [own.choice("ax") + own.choice(("", "1", "2", "3")), own.random()]
        root("MSET", *words)

    def redis_requests(self) -> list[list[str]]:
        words = {"K": self.key, "K*": lambda: self.key() + "*", "N": lambda: str(self.random.randrange(4))}
        lines = self.random.choices(COMMANDS, k=90)
        return [[words[word]() if word in words else word for word in line.split()] for line in lines]

    def http_request(self) -> tuple[str, str, Any]:
        key, pick = self.key, self.random.choice
        operation = {"op": pick(("get", "delete", "increment")), "key": key()}
        return pick(
            [
                ("GET", f"/v1/keys/{key()}{pick(('', '?revision=1', '?consistency=eventual'))}", None),
                (
                    "GET",
                    f"/v1/keys?{pick(('', 'prefix=', 'from=', 'to='))}{key()}&limit={pick((1, 3, 99))}"
                    f"&{pick(('reverse', 'keys_only', 'count_only'))}={pick((0, 1))}",
                    None,
                ),
                (
                    "PUT",
                    f"/v1/keys/{key()}?prev={pick((0, 1))}",
                    {"value": "5"} | pick(({}, {"expected": None}, {"expected": "1"})),
                ),
                ("DELETE", f"/Delete?key={key()}", None),
                ("POST", "/v1/batch/put", {"items": [{"key": key(), "value": "6", "expected": None}]}),
                (
                    "POST",
                    "/v1/transaction",
                    {
                        "conditions": [{"key": key()} | pick(({"present": True}, {"value": "1"}))],
                        "operations": [operation],
                        "otherwise": [{"op": "get", "key": key()}],
                    },
                ),
            ]
        )

    def grpc_request(self) -> tuple[str, Any]:
        pick = self.random.choice
        key, other = self.key().encode(), self.key().encode()
        test = pick(({"present": False}, {"value": b"1"}, {"version_count": 1}))
        operation = {"key": key} | pick(({"read": {}}, {"increment": 1}, {"put": {}, "only_if": test}))
        return pick(
            [
                ("Get", {"key": key}),
                ("Put", {"key": key, "value": b"7", "only_if": test, "previous": pick((False, True))}),
                ("DeleteRange", {"range": pick(({"prefix": key}, {"start": key, "end": other}))}),
                (
                    "Scan",
                    {
                        "range": pick(({}, {"start": key}, {"end": key})),
                        "reverse": pick((False, True)),
                        "limit": pick((0, 2)),
                    },
                ),
                ("Execute", {"conditions": [{"key": other, "test": test}], "then": [operation]}),
                ("Batch", [{"operations": [operation]}]),
                ("Interact", [{"read": {"keys": [key]}}, {"scan": {"range": {"prefix": other}}}, {"commit": {}}]),
            ]
        )

    @staticmethod
    def ask_grpc(method: Any, request: Any) -> str:
        try:
            reply = method(request) if isinstance(request, list) else method(**request)
            return str(list(reply) if hasattr(reply, "__next__") else reply)
        except grpc.RpcError as error:
            return f"{error.code()} {error.details()} {error.trailing_metadata()}"

    def test_a_user_cannot_tell_them_apart(self) -> None:
        self.random = random.Random(seed := random.randrange(1 << 32))
        nodes = [self.secured("--durability", "memory") for _ in range(2)]
        login = [self.add_user(node, "ada", *GRANTS) for node in nodes][0]
        roots = [self.redis_as(node, self.admins[node]) for node in nodes]
        redises = [self.redis_as(node, login) for node in nodes]
        https = [self.enterContext(contextlib.closing(Http(node.http_port))) for node in nodes]
        names = ("Get", "Put", "DeleteRange", "Scan", "Execute", "Batch", "Interact")
        grpcs = [
            {name: getattr(client, name) for name in names} for client in (self.grpc_as(node, login) for node in nodes)
        ]
        counts: collections.Counter[str] = collections.Counter()

        def compare(request: Any, one: str, other: str) -> None:
            self.assertEqual(one, other, f"seed {seed}: {request}")
            counts["refused" if re.search("NOPERM|PERMISSION_DENIED|permission denied", one) else "answered"] += 1

        for turn in range(REQUESTS // 100):
            if turn % 10 == 0:
                for twin, root in enumerate(roots):
                    self.fill(root, 2 * turn + twin)
                closed = [root("MGET", *(p + i for p in "alrx" for i in ("", "1", "2", "3"))) for root in roots]
            commands = self.redis_requests()
            for command, one, other in zip(commands, *(redis.pipeline(commands) for redis in redises), strict=True):
                compare(command, repr(one), repr(other))
            for request in (self.http_request() for _ in range(7)):
                texts = [http.request(*request, login).data.decode() for http in https]
                compare(request, *(re.sub(r'"version":"\d+"', "", text) for text in texts))
            for name, asked in (self.grpc_request() for _ in range(3)):
                compare(asked, *(self.ask_grpc(methods[name], asked) for methods in grpcs))
            self.assertEqual(
                [root("MGET", *(p + i for p in "alrx" for i in ("", "1", "2", "3"))) for root in roots], closed
            )
        self.assertGreater(min(counts["refused"], counts["answered"]), REQUESTS // 5)
        if "KVSTORE_TWIN_REQUESTS" in os.environ:
            print(dict(counts), file=sys.stderr)

    @staticmethod
    def read_feed(node: Server, name: str, login: dict[str, str]) -> list[Any]:
        """Returns: the events up to the key `end`, without their times; or the refusal."""
        events: list[Any] = []
        with contextlib.closing(HTTPConnection("127.0.0.1", node.http_port, timeout=60)) as stream:
            stream.request("GET", f"/v1/feeds/{name}/events", headers=login)
            response = stream.getresponse()
            if response.status != 200:
                return [response.read()]
            for line in response:
                if line.startswith(b"data: "):
                    events += [event | {"version": ""} for event in json.loads(line[6:]).get("events", [])]
                if events and events[-1].get("key") == f"{name}end":
                    break
        return events

    def test_the_reader_of_feeds_cannot_tell_them_apart(self) -> None:
        seen = []
        for twin in range(2):
            node = self.secured("--durability", "memory")
            login, root = self.add_user(node, "ada", *GRANTS), self.redis_as(node, self.admins[node])
            self.fill(root, twin)
            for prefix in "lrwbx":
                self.admin(node, "PUT", f"/v1/feeds/{prefix}", {"prefix": prefix, "reader": "ada"})
            self.fill(root, 2 + twin)
            root("MSET", "rend", 1, "bend", 1)
            seen.append({prefix: self.read_feed(node, prefix, login) for prefix in "lrwbx"})

        self.assertEqual(seen[0], seen[1])
        self.assertEqual([prefix for prefix, events in seen[0].items() if len(events) > 1], ["r", "b"])

    def fill_tables(self, node: Server, twin: int) -> None:
        """The table `both` has keys that the user may read, and others whose number and values differ."""
        own, root = random.Random(twin), self.redis_as(node, self.admins[node])
        for prefix in ("r:", "t:r"):
            root("MSET", *(word for i in range(9) for word in (f"{prefix}{i}", json.dumps({"n": i % 3}))))
        for prefix in ("t:a", "t:x", "l:", "w:", "x:"):
            for i in range(own.randrange(20, 90)):
                root("SET", f"{prefix}{i}", json.dumps({"n": own.randrange(3), f"m{twin}": "v" * own.randrange(99)}))
        for name, prefix in (("readable", "r:"), ("both", "t:"), ("written", "w:"), (f"hidden{twin}", "x:")):
            self.admin(node, "PUT", f"/v1/tables/{name}", {"prefix": prefix})
            index = f"/v1/tables/{name}/indexes/by_n"
            self.admin(node, "PUT", index, {"fields": ["n"]})
            self.reach(lambda index=index: self.admin(node, "GET", index)["state"] == "ready", "the index")
        self.admin(node, "POST", "/v1/query", {"sql": f"select m{twin} from both where n = 1"})

    @staticmethod
    def table_requests() -> list[tuple[str, str, Any]]:
        tables = ("readable", "both", "written", "hidden0", "hidden1", "none")
        prefixes = ("", "r", "r:", "t:", "t:r", "l:", "w:", "x:")
        requests: list[tuple[str, str, Any]] = [("GET", "/v1/tables?states=true", None)]
        for source, select, rest, options in itertools.product(
            (*tables, *(f'"{prefix}*"' for prefix in prefixes)),
            ("*", "count(*), sum(_size)"),
            ("", "where n = 1 limit 2", "where n = 1 and key like 't:r%'", "where key = 't:r1' or key = 't:x1'"),
            ({}, {"from": "t:r", "to": "t:s"}, {"explain": True}, {"require_index": True}, {"page_size": 1}),
        ):
            requests.append(("POST", "/v1/query", {"sql": f"select {select} from {source} {rest}", **options}))
        for table in tables:
            requests += [("GET", f"/v1/tables/{table}{part}", None) for part in ("", "/infer", "/indexes/by_n")]
            requests += [("POST", f"/v1/tables/{table}/check", {"schema": {"required": ["none"]}})]
            requests += [("GET", f"/v1/splits?table={table}&bytes=1", None)]
        for prefix in prefixes:
            requests += [("GET", f"/v1/{what}?prefix={prefix}", None) for what in ("report", "splits")]
        return requests

    def test_queries_and_reports_do_not_tell_them_apart(self) -> None:
        seen = []
        for twin in range(2):
            node = self.secured("--durability", "memory")
            login = self.add_user(node, "ada", *GRANTS, grant("read", "t:r"))
            self.fill_tables(node, twin)
            with contextlib.closing(Http(node.http_port)) as http:
                answers = [http.request(*request, login) for request in self.table_requests()]
            seen.append([(each.status, re.sub(rb'"(elapsed_us|at_ms)":\d+', b"", each.data)) for each in answers])

        for request, one, other in zip(self.table_requests(), *seen, strict=True):
            self.assertEqual(one, other, request)
        counts = collections.Counter(status for status, _ in seen[0])
        self.assertGreater(min(counts[200], counts[403], counts[404]), 50, counts)


if __name__ == "__main__":
    unittest.main()
