"""A quorum keyspace through Redis, HTTP, gRPC and the command line: what it does and what it refuses."""

import json
import secrets
import shutil
import subprocess
import unittest
from typing import Any

from harness.contract import Contract
from harness.grpc_case import Code, GrpcTestCase, outcomes_of, put, read, scanned
from harness.grpc_client import name_of
from harness.quorum import CALL, KEYSPACE, LEVELS, RING, SPACE, QuorumTestCase, numbered
from harness.security import PLAIN, SecurityTestCase, grant
from harness.server import BINARY, OK, RedisError, clean_environment

IN_SPACE = ("--keyspace", SPACE)


class OneNode(QuorumTestCase):
    def setUp(self) -> None:
        super().setUp()
        (self.one,) = self.quorum_cluster(1)


class OverRedis(OneNode):
    def test_commands_answer_as_in_a_strong_keyspace(self) -> None:
        script = """SET a 1; GET a; EXISTS a b a; TTL a; TTL b; EXPIRE a 900; PERSIST a; PERSIST a; EXPIRE b 9; TYPE a;
            MSET b 2 c x b 3; MGET a b no c; INCR a; DECRBY a 5; INCR c; DECR new; STRLEN a; GETRANGE a 0 0; DBSIZE;
            EXPIREAT a 9999999999; INCR a; EXPIRETIME a; SET a 7; TTL a; INCR a; DEL a a no; INCR a; SETEX e 900 v;
            EXPIRE e -1; GET e; SET e v EXAT 1; EXISTS e; INCR e; TTL e; SET e v EX 0; KEYS n*; TOUCH a no;
            UNLINK a b c e; RANDOMKEY; FLUSHDB; DBSIZE; RANDOMKEY; INCR new; GET new; FLUSHALL; GET new"""
        commands = [line.split() for line in script.split(";")]
        with self.one.redis() as strong:
            expected = list(zip(commands, map(repr, strong.pipeline(commands))))
        for level in LEVELS:
            with self.subTest(level):
                redis = self.session(self.one, level)
                self.assertEqual(redis("CLIENT", "CONSISTENCY"), level.encode())
                self.assertEqual(list(zip(commands, map(repr, redis.pipeline(commands)))), expected)

    def test_what_needs_a_leader_is_refused_without_effect(self) -> None:
        redis = self.session(self.one)
        redis("SET", "k", 1)
        script = """SET n v NX; SET k v XX; SET k v GET; SET k v KEEPTTL; SETNX n v; GETSET k v; GETDEL k; APPEND k v;
            SETRANGE k 0 v; INCRBYFLOAT k 1.5; RENAME k n; RENAMENX k n; COPY k n; MSETNX n v m v; WATCH k;
            EXPIRE k 9 NX; GETEX k EX 9; WAIT 1 1"""
        for line in script.split(";"):
            with self.subTest(line):
                self.assertRaisesRegex(RedisError, "strong keyspace", redis, *line.split())
        replies = redis.pipeline([("MULTI",), ("SET", "n", "v"), ("EXEC",)])
        self.assertIn("pipeline(transaction=False)", str(replies))
        self.assertIsInstance(replies[-1], RedisError)
        with self.one.redis() as strong:
            replies = strong.pipeline([("MULTI",), ("SET", "n", "v"), ("SELECT", 1), ("SET", "n", "v"), ("EXEC",)])
            self.assertIsInstance(replies[-1], RedisError)
        self.assertEqual((self.contents(self.one), redis("TTL", "k")), ({"k": "1"}, -1))

    def test_large_values_behind_small_ones_are_read_within_the_bounds_and_whole(self) -> None:
        large = "x" * 1_000_000
        self.write(self.one, {"small": "v", "large": large})
        found = self.session(self.one)("MGET", *["small"] * 20, *["large"] * 40)
        self.assertEqual(list(map(len, found)), [1] * 20 + [len(large)] * 40)

    def test_info_and_status_count_the_keys_also_after_a_restart(self) -> None:
        self.write(self.one, numbered(50))
        self.session(self.one).pipeline([("DEL", "k0", "k1", "absent"), ("INCR", "k0"), ("EXPIRE", "k2", 900)])
        for cores in ("1", "3"):
            self.cli(self.one, "save")
            self.one.kill()
            self.one.start("--cores", cores)
            self.eventually(lambda: b"db1:keys=49,expires=1," in self.session(self.one)("INFO", "keyspace"))
            self.assertRegex(self.cli(self.one, "status"), r"redis/1 +quorum, \d+ parts, 49 keys, memory .* health ok")
        self.write(self.one, numbered(60))
        self.assertIn(b"db1:keys=60,expires=0,", self.session(self.one)("INFO", "keyspace"))

    def test_writes_are_durable_after_a_run_with_durability_memory(self) -> None:
        values: dict[str, str] = {}
        for number, durability in enumerate(("always", "memory", "always")):
            self.assertEqual(self.one.terminate(), 0)
            self.one.start("--durability", durability)
            new = numbered(20, prefix=f"{number}:")
            self.write(self.one, new)
            values |= new
        self.assertEqual(self.contents(self.one.restart_after_kill()), values)


class OverHttp(OneNode):
    @classmethod
    def setUpClass(cls) -> None:
        cls.contract = Contract()

    def call(self, method: str, target: str, body: Any = None, status: int = 200, **headers: str) -> Any:
        if not target.startswith(("/v1/keyspaces", "/v1/rings")):
            target += f"{'&' if '?' in target else '?'}keyspace={SPACE}"
        answer = self.one.http(method, target, body, headers)
        self.assertEqual(answer.status, status, answer.data)
        self.assertNotIn("etag", answer.headers)
        # The checker knows no optional headers. A scan leaves an empty session empty.
        answer.headers |= {"etag": ""} | ({"kvstore-session": ""} if target.startswith("/v1/keys?") else {})
        self.contract.check(method, target, answer)
        return answer.json() if answer.data else None

    def test_keys_and_batches_at_each_level(self) -> None:
        for level in LEVELS:
            at = f"?consistency={level}"
            done = self.call("PUT", f"/v1/keys/k{at}&prev=true", {"value": "1", "ttl_seconds": 900}, 201)
            self.assertEqual((done["level"], done["stand_in"], done["old_value"]), (level, False, None))
            self.assertGreater(self.call("GET", f"/v1/keys/k{at}")["ttl_seconds"], 800)
            self.assertEqual(self.call("POST", f"/v1/keys/k/increment{at}", {"by": 4})["value"], 5)
            done = self.call("DELETE", f"/v1/keys/k{at}&prev=true")
            self.assertEqual((done["level"], done["deleted"], done["old_value"]), (level, 1, "5"))
            self.call("POST", f"/v1/batch/put{at}", {"items": [{"key": key, "value": level} for key in "ab"]})
            self.call("POST", f"/v1/batch/delete{at}", {"keys": ["a"]})
            found = self.call("POST", f"/v1/batch/get{at}", {"keys": ["a", "b"]})["results"]
            self.assertEqual([row.get("value") for row in found], [None, level])
            self.assertEqual(self.call("GET", f"/v1/keys{at}&count_only=true")["count"], 1)

    def test_what_needs_a_leader_is_refused_without_effect(self) -> None:
        value = {"value": "v"}
        for method, target, body, headers in (
            ("PUT", "keys/k", value | {"expected": None}, {}),
            ("PUT", "keys/k", value, {"If-None-Match": "*"}),
            ("PUT", "keys/k", value, {"Idempotency-Key": "once"}),
            ("DELETE", "keys/k", None, {"If-Match": '"1"'}),
            ("GET", "keys/k?revision=1", None, {}),
            ("GET", "keys/k?consistency=bounded", None, {}),
            ("GET", "keys?reverse=true", None, {}),
            ("GET", "watch/k", None, {}),
            ("POST", "snapshot", None, {}),
            ("POST", "leases", {"ttl_seconds": 60}, {}),
            ("POST", "transaction", {"operations": [{"op": "put", "key": "k"} | value]}, {}),
            ("POST", "batch/put", {"items": [value | {"key": "a"}, value | {"key": "b", "expected": None}]}, {}),
        ):
            with self.subTest(target, headers=headers):
                problem = self.call(method, f"/v1/{target}", body, 501, **headers)
                self.assertEqual(problem["effect"], "none")
                self.assertIn("strong keyspace", problem["detail"])
        self.call("PUT", "/v1/keys/k?consistency=two", value, 400)
        self.call("GET", "/v1/keys?cursor=YWJj", status=400)
        self.assertEqual(self.contents(self.one), {})

    def test_settings_and_rings(self) -> None:
        for bad in ({"r": 0}, {"w": 4}, {"r": "two"}, {"slices": 3}, {"virtual_nodes": 513}, {"grace": "1ms"},
                    {"replication_factor": 8}, {"history": "1m"}, {"split_at": ["m"]},
                    {"replication": "strong", "r": 2}):  # fmt: skip
            with self.subTest(bad):
                self.call("POST", "/v1/keyspaces", {"name": "bad", "replication": "quorum"} | bad, 400)
        self.assertIn("r must be 1 to 3", self.call("PATCH", KEYSPACE, {"r": 4}, 400)["detail"])  # riak_kv#398
        self.call("PATCH", KEYSPACE, {"slices": 8}, 400)
        self.call("PATCH", "/v1/keyspaces/default", {"r": 1}, 400)
        self.assertIn("R + W", self.call("PATCH", KEYSPACE, {"r": 1, "w": 2})["warning"])
        self.assertIn("R + W", self.call("PUT", "/v1/keys/k", {"value": "v"}, 201)["warning"])
        self.call("PATCH", KEYSPACE, {"replication_factor": 1}, 400)
        self.assertEqual(self.call("GET", RING)["nodes"][0]["rows"], 1)
        self.assertEqual(self.call("POST", RING + "/repair"), {"repaired_rows": 0})
        self.call("GET", "/v1/rings/default", status=400)
        self.call("POST", "/v1/rings/bad/repair", status=404)


class OverGrpc(OneNode, GrpcTestCase):
    def test_keys_batches_and_ranges(self) -> None:
        client = self.connect(self.one)
        for level in (f"CONSISTENCY_{level.upper()}" for level in LEVELS):
            call = CALL | {"consistency": level}
            self.assertEqual(name_of(client.Put(call=call, key=b"k", value=b"v").quorum, "level"), level)
            self.assertEqual(client.Delete(call=call, key=b"k", previous=True).previous.value, b"v")
        keys = [key.encode() for key in numbered(30)]
        outcomes_of(client, [put(key) for key in [*keys, b"other"]], **CALL)
        found, rest = [], {"prefix": b"k"}
        while rest is not None:
            pages = list(client.Scan(call=CALL, range=rest, limit=7))
            found += [record.key for page in pages for record in page.records]
            rest = pages[-1].rest if pages[-1].HasField("rest") else None
        self.assertCountEqual(found, keys)
        self.assertEqual(client.DeleteRange(call=CALL, range={"prefix": b"k"}).deleted, 30)
        with self.fails(Code.UNIMPLEMENTED, "UNIMPLEMENTED", "strong keyspace"):
            client.Put(call=CALL | {"request_id": "once"}, key=b"k")
        self.assertEqual(scanned(client, call=CALL), [b"other"])
        self.assertEqual(outcomes_of(client, [read(b"other")], **CALL)[0].record.value, b"v")

    def test_keyspaces(self) -> None:
        client = self.connect(self.one)
        made = client.CreateKeyspace(name="carts", replication="REPLICATION_QUORUM", quorum={"slices": 2}).keyspace
        self.assertEqual((made.quorum.r, made.quorum.w, made.quorum.slices, made.warning), (2, 2, 2, ""))
        client.Put(call={"keyspace": "carts"}, key=b"k")
        self.assertIn("R + W", client.ChangeKeyspace(name="carts", quorum={"r": 1}).keyspace.warning)
        self.assertEqual([(node.name, node.rows) for node in client.GetRing(name="carts").nodes], [("n1", 1)])
        self.assertEqual(client.Repair(name="carts").repaired_rows, 0)
        client.DropKeyspace(name="carts")
        self.assertNotIn("carts", [space.name for space in client.ListKeyspaces().keyspaces])


class OnTheCommandLine(OneNode):
    def test_the_life_of_a_keyspace(self) -> None:
        for line, said in (
            ("keyspace create carts --replication quorum --rf 3 -r 2 -w 2", ""),
            ("keyspace describe carts", "quorum +N 3, R 2, W 2\n"),
            ("put k 1 --keyspace carts --consistency all", "OK"),
            ("incr k 2 --keyspace carts --consistency one", "3"),
            ("get k --keyspace carts --consistency quorum", "3"),
            ("ring carts", r"n1 +up +\d+ +1\n"),
            ("hints carts", "no reachable node"),
            ("repair carts", "0 were repaired"),
            ("delete k --keyspace carts --consistency all", "1"),
            ("keyspace change carts -r 1 --grace 2h", ""),
            ("keyspace describe carts", "R 1, W 2 +warning"),
            ("status", "n1"),
            ("compact", ""),
            ("keyspace drop carts", ""),
        ):
            with self.subTest(line):
                self.assertRegex(self.cli(self.one, *line.split()), said or ".")
        self.assertNotIn("carts", self.cli(self.one, "keyspace", "list"))

    def test_repair_accepts_the_loss_of_a_slice(self) -> None:
        self.write(self.one, numbered(100))
        with self.away(self.one):
            shutil.rmtree(max((self.one.data_dir / "shards").iterdir(), key=lambda folder: int(folder.name)))
        self.assertEqual(self.one.http("POST", RING + "/repair").status, 503)
        self.assertEqual(self.one.http("POST", RING + "/repair?accept_loss=maybe").status, 400)
        # On a busy machine the repair may outlast one request.
        words = [BINARY, "repair", SPACE, "--accept-loss", "--endpoints", f"127.0.0.1:{self.one.http_port}"]
        self.eventually(lambda: subprocess.run(words, env=clean_environment(), capture_output=True).returncode == 0, 60)
        self.assertIn(len(self.contents(self.one)), range(50, 100))

    def test_import_scan_export_and_verify_data(self) -> None:
        values = numbered(2500)
        path = self.folder / "keys.ndjson"
        path.write_text("".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in values.items()))
        self.cli(self.one, "import", path, *IN_SPACE)
        rows = map(json.loads, self.cli(self.one, "export", *IN_SPACE).splitlines())
        self.assertCountEqual([(row["key"], row["value"]) for row in rows], values.items())
        for protocol in ("auto", "rest"):
            keys = self.cli(self.one, "scan", "--keys-only", "--protocol", protocol, *IN_SPACE)
            self.assertCountEqual(keys.split(), list(values))
        self.assertEqual(self.cli(self.one, "scan", "k2499", *IN_SPACE), "k2499\tv2499\n")
        self.assertEqual(self.cli(self.one, "scan", "k1", "--count", *IN_SPACE), "1111\n")
        self.assertEqual(len(self.cli(self.one, "scan", "--limit", "7", *IN_SPACE).splitlines()), 7)
        self.assertEqual(self.one.terminate(), OK)
        self.offline("verify-data", self.one.data_dir)


class Secured(QuorumTestCase, SecurityTestCase):
    def test_an_encrypted_node_keeps_nothing_readable(self) -> None:
        path = self.folder / "data.key"
        path.touch(0o600)
        path.write_text(secrets.token_hex(32))
        key = ("--encryption-key", f"file:{path}")
        (node,) = self.quorum_cluster(1, *key)
        saved, logged = secrets.token_hex(), secrets.token_hex()
        self.write(node, {saved: saved})
        self.cli(node, "save")
        self.write(node, {logged: logged})
        with self.away(node):
            for file in node.data_dir.rglob("*"):
                content = file.read_bytes() if file.is_file() else b""
                self.assertFalse(saved.encode() in content or logged.encode() in content, file)
            self.offline("verify-data", node.data_dir, *key)
        self.assertEqual(self.contents(node), {saved: saved, logged: logged})

    def test_a_user_is_held_to_a_prefix(self) -> None:
        (node,) = self.quorum_cluster(1, *PLAIN)
        own = numbered(20, prefix="ada/")
        self.write(node, own | numbered(20))
        self.secure(node)
        ada = self.add_user(node, "ada", grant("list read write", "ada/", SPACE))
        redis = self.redis_as(node, ada)
        redis("SELECT", 1)
        self.assertEqual(redis.pipeline([("SET", "ada/1", "w"), ("GET", "ada/1")]), ["OK", b"w"])
        for line in ("GET k1", "SET k1 v", "MSET ada/new v k1 v", "MGET ada/1 k1", "DEL ada/1 k1", "INCR n", "FLUSHDB"):
            self.assertRaisesRegex(RedisError, "NOPERM", redis, *line.split())
        self.assertCountEqual(redis.scan_all("ada/*", count=3), [key.encode() for key in own])
        self.assertNotIn("b'k", str(redis.pipeline([("KEYS", "*"), ("SCAN", 0, "COUNT", 99), ("RANDOMKEY",)])))
        for method, target in (("GET", RING), ("POST", RING + "/repair"), ("DELETE", KEYSPACE)):
            self.assertEqual(node.http(method, target, None, ada).status, 403, target)


if __name__ == "__main__":
    unittest.main()
