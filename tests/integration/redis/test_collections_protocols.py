"""Hashes and sets as HTTP, gRPC, watches and the command line show them, and in exports."""

import json
import subprocess
import unittest
import urllib.parse
from typing import Any

from harness.contract import Contract
from harness.grpc_case import Code, GrpcTestCase, outcomes_of, put, read
from harness.grpc_client import name_of
from harness.grpc_streams import Stream, Watcher
from harness.server import BINARY, Redis, RedisError, clean_environment
from harness.waiting import wait_until

PAGE_KEY = bytes.fromhex("ff9d41e62b87c35ad01f74b90e63a835") + b"x"
LARGE = 3000  # elements, which need pages
MEBIBYTE = 1 << 20


def summary_of(record: Any) -> tuple[bytes, bytes, str, int]:
    return record.key, record.value, record.value_type, record.length


class Collections(GrpcTestCase):
    """`default` has the large hash h, the small set s and the string t."""

    def setUp(self) -> None:
        super().setUp()
        self.contract = Contract()
        self.one = self.started("--cores", "2", "--resp-notify-keyspace-events", "KEA")
        self.client = self.connect(self.one)
        self.redis = self.session(0)
        self.fill(self.redis, "h")
        self.redis("SADD", "s", "a", "b")
        self.redis("SET", "t", "text")

    def session(self, database: int) -> Redis:
        redis = self.one.redis(timeout=120)
        self.addCleanup(redis.close)
        redis("SELECT", database)
        return redis

    @staticmethod
    def fill(redis: Redis, key: Any) -> None:
        redis("HSET", key, *(word for i in range(LARGE) for word in (f"field{i}", i)))

    def request(self, method: str, target: str, body: Any = None, status: int = 200) -> Any:
        answer = self.one.http(method, target, body)
        self.assertEqual(answer.status, status, answer.data[:500])
        self.contract.check(method, target, answer)
        return answer.json()

    def command(self, *words: str, stdin: bytes = b"", succeeds: bool = True) -> bytes:
        """Returns: the output, or the messages of a command that fails."""
        done = subprocess.run(
            [BINARY, *words, "--endpoints", f"127.0.0.1:{self.one.http_port}"], input=stdin,
            capture_output=True, env=clean_environment(), timeout=120, check=False,
        )  # fmt: skip
        self.assertEqual(done.returncode == 0, succeeds, done.stderr[-2000:])
        return done.stdout if succeeds else done.stderr

    def watcher(self) -> Watcher:
        watcher = Watcher(self.client)
        self.addCleanup(watcher.close)
        return watcher

    # ---- watches ----

    def test_a_watch_shows_summaries_and_goes_on_after_pages_are_dropped(self) -> None:
        watcher = self.watcher()
        self.redis("HSET", "h", "new", 1)
        deleted = self.request("DELETE", "/v1/keys/h")["revision"]
        wait_until(lambda: self.request("GET", "/v1/keys")["revision"] > deleted, "the pages to be dropped")
        self.redis("SADD", "s", "c")
        events = [(name_of(event, "kind"), *summary_of(event.record)) for each in watcher.so_far() for event in each]
        self.assertEqual(events, [("KIND_PUT", b"h", b"", "hash", LARGE + 1), ("KIND_DELETE", b"h", b"", "", 0),
                                  ("KIND_PUT", b"s", b"", "set", 3)])  # fmt: skip

    def test_pages_do_not_count_towards_the_size_limit_of_a_watch(self) -> None:
        for field in range(50):
            self.redis("HSET", "wide", field, b"a" * MEBIBYTE)
        watcher = self.watcher()
        # The log holds only the changed bytes, but the history holds each page whole.
        script = "local v = string.rep('a', 1048575) .. 'b' for i = 0, 49 do redis.call('HSET', KEYS[1], i, v) end"
        self.redis("EVAL", script, 1, "wide")
        records = [summary_of(event.record) for each in watcher.so_far() for event in each]
        self.assertEqual(records, [(b"wide", b"", "hash", 50)])

    def test_keyspace_events_name_the_commands(self) -> None:
        subscriber = self.session(0)
        subscriber("PSUBSCRIBE", "__keyspace@0__:*")
        for words in ("HSET h new 1", "HINCRBY h new 1", "HDEL h new", "SADD s c", "SREM s a b c", "SET t end"):
            self.redis(*words.split())
        events = [subscriber.read()[3] for _ in range(7)]
        self.assertEqual(events, [b"hset", b"hincrby", b"hdel", b"sadd", b"srem", b"del", b"set"])

    # ---- HTTP ----

    def test_listings_show_summaries_now_and_in_the_past(self) -> None:
        def listed(query: str) -> list[Any]:
            rows = self.request("GET", "/v1/keys" + query)["keys"]
            return [(row["key"], row.get("value"), row.get("value_type"), row.get("length")) for row in rows]

        expected = [("h", "", "hash", LARGE), ("s", "", "set", 2), ("t", "text", None, None)]
        revision = self.request("GET", "/v1/keys")["revision"]
        self.assertEqual(listed(""), expected)
        self.assertEqual(listed("?keys_only=true")[0], ("h", None, "hash", None))
        self.redis("DEL", "h")
        self.assertEqual(listed(f"?revision={revision}"), expected)
        self.assertEqual(listed(f"?revision={revision}&reverse=true"), expected[::-1])
        self.request("GET", f"/v1/keys/h?revision={revision}", status=409)

    def test_http_reads_say_what_the_key_holds(self) -> None:
        self.assertIn("SMEMBERS", self.request("GET", "/v1/keys/s", status=409)["detail"])
        batch = self.request("POST", "/v1/batch/get", {"keys": ["h", "t"]})
        reads = [{"op": "get", "key": key} for key in "ht"]
        for answer in (batch, self.request("POST", "/v1/transaction", {"operations": reads})):
            first, second = answer["results"]
            self.assertEqual((first["error"], first.get("value"), second["value"]), ("wrong type", None, "text"))
            self.assertIn("HGETALL", first["detail"])

    def test_a_condition_on_the_value_stops_a_transaction_over_shards(self) -> None:
        self.request("POST", "/v1/keyspaces", {"name": "parts", "split_at": ["m"]}, 201)
        self.request("PUT", "/v1/elements/z?keyspace=parts", {"type": "set", "items": [{"name": "a"}]})
        write = [{"op": "put", "key": "a", "value": "1"}]
        body = {"conditions": [{"key": "z", "value": ""}], "operations": write, "otherwise": write}
        self.assertIn("holds a set", self.request("POST", "/v1/transaction?keyspace=parts", body, 409)["detail"])
        self.request("GET", "/v1/keys/a?keyspace=parts", status=404)

    def test_only_redis_refuses_to_replace_a_collection_with_its_previous_value(self) -> None:
        for words in ("GETSET h 1", "SET h 1 GET", "GETDEL h"):
            with self.assertRaisesRegex(RedisError, "WRONGTYPE"):
                self.redis(*words.split())
        with self.assertRaisesRegex(RedisError, "WRONGTYPE"):
            self.redis("EVAL", "return redis.call('GETSET', KEYS[1], 1)", 1, "h")
        deleted = self.request("DELETE", "/v1/keys/h?prev=true")
        self.assertEqual((deleted["old_value"], deleted["old_value_type"], deleted["old_length"]), ("", "hash", LARGE))
        self.assertEqual(summary_of(self.client.Put(key=b"s", previous=True).previous), (b"s", b"", "set", 2))
        self.assertEqual((self.redis("EXISTS", "h"), self.redis("GET", "s")), (0, b""))

    # ---- gRPC and the command line ----

    def test_grpc_scans_summaries_and_refuses_reads(self) -> None:
        records = [summary_of(record) for page in self.client.Scan() for record in page.records]
        self.assertEqual(records, [(b"h", b"", "hash", LARGE), (b"s", b"", "set", 2), (b"t", b"text", "", 0)])
        with self.fails(Code.FAILED_PRECONDITION, "WRONG_TYPE", "HGETALL"):
            self.client.Get(key=b"h")
        writes = [{"key": b"h", "increment": 1}, put(b"h", only_if={"value": b""})]
        for operations in ([read(b"h")], [read(b"h"), *writes]):
            for outcome in outcomes_of(self.client, operations):
                self.assertEqual(name_of(outcome.error, "reason"), "REASON_WRONG_TYPE")
        interaction = Stream(self.client, "Interact")
        self.addCleanup(interaction.close)
        with self.fails(Code.FAILED_PRECONDITION, "WRONG_TYPE", "SMEMBERS"):
            interaction.ask(read={"keys": [b"s"]})

    def test_the_command_line_prints_summaries(self) -> None:
        lines = self.command("scan").decode().splitlines()
        self.assertEqual(lines, [f"h\t(hash, length {LARGE})", "s\t(set, length 2)", "t\ttext"])
        self.assertIn(b"holds a hash", self.command("get", "h", succeeds=False))
        self.redis("EXPIRE", "h", 100_000)
        self.assertGreater(int(self.command("ttl", "h")), 90_000)
        self.assertEqual(self.command("put", "s", "1", "--prev"), b"(set, length 2)\n")

    # ---- what is refused ----

    def test_no_protocol_can_name_a_page(self) -> None:
        for words in (("GET",), ("MGET", "t"), ("EXISTS",), ("TYPE",), ("WATCH",), ("DEL",), ("RENAME", "t")):
            with self.assertRaisesRegex(RedisError, "reserved", msg=words):
                self.redis(*words, PAGE_KEY)
        path = urllib.parse.quote(PAGE_KEY, safe="")
        for method, route in (("GET", "keys"), ("DELETE", "keys"), ("GET", "elements")):
            self.assertIn("reserved", self.request(method, f"/v1/{route}/{path}", status=400)["detail"])
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", "reserved"):
            self.client.Get(key=PAGE_KEY, revision=1)
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", "reserved"):
            self.client.Execute(conditions=[{"key": PAGE_KEY, "test": {"present": True}}])
        self.assertEqual(self.client.DeleteRange(range={"start": b"\xff"}).deleted, 0)
        self.assertEqual(len(self.redis("HKEYS", "h")), LARGE)

    def test_a_quorum_keyspace_refuses_collections_scripts_and_conditions(self) -> None:
        self.request("POST", "/v1/keyspaces", {"name": "redis/5", "replication": "quorum"}, 201)
        quorum = self.session(5)
        for words in ("HSET h f 1", "HGET h f", "SADD s a", "SCARD s", "EVAL return(1) 0", "SET k 1 IFEQ 0",
                      "SET k 1 IFNE 0", "DELEX k IFEQ 1", "DELEX k IFNE 1", "DELIFEQ k 1"):  # fmt: skip
            with self.assertRaisesRegex(RedisError, "quorum keyspace", msg=words):
                quorum(*words.split())
        members = {"type": "set", "items": [{"name": "a"}]}
        self.assertIn("quorum keyspace", self.request("PUT", "/v1/elements/s?keyspace=redis/5", members, 501)["detail"])

    # ---- export and import ----

    def content(self, redis: Redis) -> dict[bytes, Any]:
        def value_of(key: bytes) -> Any:
            kind = redis("TYPE", key)
            if kind == "hash":
                words = redis("HGETALL", key)
                return dict(zip(words[::2], words[1::2], strict=True))
            if kind == "stream":
                return redis("XINFO", "STREAM", key, "FULL", "COUNT", 0)
            if kind in ("list", "zset"):
                return redis("LRANGE", key, 0, -1) if kind == "list" else redis("ZRANGE", key, 0, -1, "WITHSCORES")
            return set(redis("SMEMBERS", key)) if kind == "set" else redis("GET", key)

        return {key: (value_of(key), redis("TTL", key) > 0) for key in redis.scan_all("*")}

    def test_an_export_carries_collections_with_their_expiry(self) -> None:
        self.redis("SADD", b"\xff/ set", "", *(b"\xfe\0%d" % i for i in range(LARGE)))
        self.redis("HSET", "wide", "", "", *(word for i in range(3) for word in (i, bytes([i]) * MEBIBYTE)))
        self.redis("RPUSH", "list", "", b"\xff", *range(2500))
        self.redis("ZADD", "zset", "-inf", b"\xff", *(word for i in range(2500) for word in (repr(i / 7), i)))
        self.redis.pipeline([("XADD", "stream", "*", b"\xff", i) for i in range(1200)])
        for key in ("stream", "empty stream"):
            self.redis("XGROUP", "CREATE", key, b"\xfe", 0, "MKSTREAM")
            self.redis("XREADGROUP", "GROUP", b"\xfe", "ada", "COUNT", 900, "STREAMS", key, ">")
        self.redis("EXPIRE", "h", 100_000)
        self.redis("EXPIRE", "s", 100_000)
        self.redis("HEXPIRE", "h", 50_000, "FIELDS", 1, "field7")
        target = self.session(1)
        self.fill(target, "s")
        target("HSET", "h", "stale", 1)
        target("SET", "wide", "stale", "EX", 100_000)

        export = self.command("export")
        self.assertGreater(sum(json.loads(line).get("key") == "h" for line in export.splitlines()), 1)
        for _ in range(2):
            self.command("import", "-", "--keyspace", "redis/1", stdin=export)
            self.assertTrue(self.content(target) == self.content(self.redis))
        self.assertGreater(target("TTL", "h"), 90_000)
        self.assertEqual([round(ttl, -3) for ttl in target("HTTL", "h", "FIELDS", 2, "field7", "field8")], [50_000, 0])

    def test_import_rejects_summaries_and_parts_without_their_start(self) -> None:
        summaries = self.command("scan", "--output", "json")
        self.assertIn(b"only a summary", self.command("import", "-", stdin=summaries, succeeds=False))
        part = b'{"key":"gone","value_type":"set","continues":true,"items":[{"name":"a"}]}'
        self.assertIn(b"does not exist", self.command("import", "-", stdin=part, succeeds=False))
        self.assertEqual((self.redis("HLEN", "h"), self.redis("EXISTS", "gone")), (LARGE, 0))


if __name__ == "__main__":
    unittest.main()
