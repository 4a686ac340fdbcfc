"""Schemas and indexes on real nodes: in every protocol, and through kills, restores and erasure."""

import concurrent.futures
import json
import subprocess
import time
import unittest

import grpc

from harness.cluster import wait_settled
from harness.erasure import FLAGS, PRIVATE, files_with
from harness.etcd_client import Etcd
from harness.feeds import SitesTestCase
from harness.grpc_client import Grpc
from harness.server import BINARY, RedisError
from harness.tables import AUTO_SPLIT, SCHEMA, TableTestCase

GOOD, BAD = '{"status":"paid"}', '{"status":"lost"}'
PAID = "select count(*), sum(total) from orders where status = 'paid'"


class Schemas(TableTestCase):
    def setUp(self):
        super().setUp()
        self.store = self.node("one", "--durability", "memory", *AUTO_SPLIT).start()
        self.redis = self.enterContext(self.store.redis())

    def test_no_protocol_and_no_command_gets_around_a_schema(self):
        self.create_orders(self.store, schema=SCHEMA)
        self.change_shards(self.store, "split", "p")
        self.redis("MSET", "order:1", GOOD, "bad", BAD, "zbad", BAD)
        self.redis("HSET", "order:h", "status", "open", "total", 1)
        before = self.rows(self.store, 'select key, _revision from "*"')
        script = "redis.call('SET', KEYS[1], 1); redis.call('SET', KEYS[2], ARGV[1])"

        for command in (
            ("SET", "order:2", BAD), ("SET", "order:2", "text"), ("APPEND", "order:1", "x"), ("INCR", "order:2"),
            ("SETRANGE", "order:1", 11, "x"), ("SETBIT", "order:1", 0, 1), ("RENAME", "bad", "order:2"),
            ("RENAME", "zbad", "order:2"), ("COPY", "bad", "order:2"), ("MSET", "a", 1, "order:2", BAD),
            ("MSET", "z", 1, "order:2", BAD), ("HSET", "order:h", "total", "many"), ("HDEL", "order:h", "status"),
            ("HINCRBY", "order:h", "total", -5), ("RPUSH", "order:2", 1), ("PFADD", "order:2", 1),
            ("RESTORE", "order:2", 0, self.redis("DUMP", "bad")), ("EVAL", script, 2, "a", "order:2", BAD),
            ("EVAL", script, 2, "z", "order:2", BAD), ("SET", "order:2", '{"status":"paid","status":"lost"}'),
        ):  # fmt: skip
            with self.subTest(command), self.assertRaisesRegex(RedisError, "schema"):
                self.redis(*command)
        for other in ("a", "z"):
            replies = self.redis.pipeline([["MULTI"], ["SET", other, 1], ["SET", "order:2", BAD], ["EXEC"]])
            self.assertIn("schema", str(replies[-1]))
        self.assertIn("value.status", self.call(self.store, "PUT", "/v1/keys/order:2", {"value": BAD}, 422)["detail"])
        own, etcd = Grpc(self.store.grpc_port), Etcd(self.store.grpc_port)
        self.addCleanup(own.channel.close)
        with self.assertRaisesRegex(grpc.RpcError, "INVALID_ARGUMENT(?s:.*)schema"):
            own.Put(key=b"order:2", value=BAD.encode())
        self.assertEqual(self.rows(self.store, 'select key, _revision from "*"'), before)
        self.addCleanup(etcd.close)
        etcd.Put(key=b"a", value=b"1")
        self.call(self.store, "PUT", "/v1/tables/orders?keyspace=etcd", {"prefix": "order:", "schema": SCHEMA})
        with self.assertRaisesRegex(grpc.RpcError, "INVALID_ARGUMENT(?s:.*)schema"):
            etcd.Put(key=b"order:2", value=BAD.encode())

    def test_a_bad_write_fails_alone_in_a_pipeline_and_in_a_batch(self):
        self.create_orders(self.store, schema=SCHEMA)
        commands = [["SET", f"order:{i}", BAD if i % 2 else GOOD] for i in range(20)]
        commands += [["HSET", f"order:h{i}", "status", "lost" if i % 2 else "paid"] for i in range(20)]
        items = [{"key": f"order:b{i}", "value": BAD if i % 2 else GOOD} for i in range(20)]

        replies = self.redis.pipeline(commands)
        self.store.http("POST", "/v1/batch/put", {"items": items})

        self.assertEqual([isinstance(reply, RedisError) for reply in replies], [False, True] * 20)
        self.assertEqual(self.rows(self.store, "select status, count(*) from orders group by status"), [["paid", 30]])

    def test_a_key_that_cannot_move_into_a_table_stays_where_it_is(self):
        self.redis("SELECT", 1)
        self.redis("MSET", "order:bad", BAD, "order:good", GOOD)
        self.create_orders(self.store, schema=SCHEMA)

        with self.assertRaisesRegex(RedisError, "schema"):
            self.redis("MOVE", "order:bad", 0)
        self.redis("MOVE", "order:good", 0)

        self.assertEqual(self.redis("KEYS", "*"), [b"order:bad"])
        self.assertEqual(self.rows(self.store, "select key from orders"), [["order:good"]])

    def test_a_refusal_tells_nothing_of_the_old_value(self):
        self.create_orders(self.store, schema={"properties": {"card": {}}, "additionalProperties": False})
        self.redis("SET", "order:1", '{"card":"secret"}')
        blank = ["SETRANGE", "order:1", 1, " " * 7]

        for commands in ([blank], [["MULTI"], blank, ["HLEN", "a"], ["EXEC"]], [["APPEND", "order:1", " "]]):
            self.assertIn("allows no APPEND or SETRANGE", str(self.redis.pipeline(commands)[-1]))

    def test_the_fields_of_an_older_hash_still_expire(self):
        self.redis("HSET", "order:old", "status", "lost", "soon", 1, "later", 1)
        self.redis("HEXPIRE", "order:old", 1000, "FIELDS", 2, "soon", "later")
        self.create_orders(self.store, schema=SCHEMA)
        size_sql = "select _length from orders"

        self.redis("HPEXPIRE", "order:old", 1, "FIELDS", 1, "soon")

        self.eventually(lambda: self.rows(self.store, size_sql) == [[2]])
        self.redis("HSET", "other", "status", "lost")
        for command in (("HPERSIST", "order:old", "FIELDS", 1, "later"), ("RENAME", "other", "order:old")):
            with self.assertRaisesRegex(RedisError, "schema"):
                self.redis(*command)
        self.redis("HPEXPIRE", "order:old", 1, "FIELDS", 1, "later")
        self.eventually(lambda: self.rows(self.store, size_sql) == [[1]])
        with self.assertRaisesRegex(RedisError, "schema"):
            self.redis("HSET", "order:old", "total", 1)

    def test_an_undo_skips_what_breaks_the_schema_and_repacks_hashes(self):
        fields = [word for i in range(200) for word in (f"f{i}", "v" * 100)]
        self.put_orders(self.store, 600)
        self.redis("SET", "order:00001", BAD)
        self.redis("HSET", "order:00002h", "status", "lost")
        self.redis("HSET", "order:paged", "status", "paid", *fields)
        self.redis("HSET", "free:paged", "status", "paid", *fields)
        moment = self.moment()
        self.redis("FLUSHDB")
        self.create_orders(self.store, schema=SCHEMA)
        self.call(self.store, "PUT", "/v1/tables/free", {})

        foretold = self.call(self.store, "POST", "/v1/undo", {"all": True, "to": moment, "dry_run": True})
        self.assertEqual(self.redis("DBSIZE"), 0)
        told = self.cli(self.store, "undo", "--all", "--to", moment)

        self.assertEqual(foretold["refused"], 2)
        self.assertRegex(told, "601 keys back(?s:.*)2 not restored, because they do not match the schema")
        self.assertEqual(self.rows(self.store, "select f199 from orders where key = 'order:paged'"), [["v" * 100]])
        self.assertEqual(self.rows(self.store, "select status from free"), [["paid"]])

    def test_a_schema_that_relates_fields_takes_no_hash(self):
        """The verdict on one field would tell a user without `read` of the others."""
        self.create_orders(self.store, schema={"anyOf": [{"required": ["a"]}, {"required": ["b"]}]})

        self.redis("SET", "order:1", '{"a": 1}')
        with self.assertRaisesRegex(RedisError, "takes no hashes"):
            self.redis("HSET", "order:2", "a", 1)

    def test_a_schema_file_with_mistakes_gets_their_places_and_fixes(self):
        path = self.folder / "order.json"
        for text, expected in (
            ('{\n  "type": "object",\n}', "line 3, column 1"),
            ('{"propertes": {}, "items": {"nullable": true}}', "write .type(?s:.*)did you mean 'properties'"),
            ('{"status": "paid"}', "table infer"),
        ):
            path.write_text(text)
            self.assertRegex(self.cli(self.store, "table", "create", "orders", "--schema", path, expect=2), expected)
        refusal = self.call(self.store, "PUT", "/v1/tables/a", {"schema": {"type": "array"}}, 400)
        self.assertIn("no object", refusal["detail"])
        impossible = {"schema": {"required": ["id"], "additionalProperties": False}}
        refusal = self.call(self.store, "PUT", "/v1/tables/a", impossible, 400)
        self.assertIn("requires the member 'id'", refusal["detail"])
        self.assertIn("star", self.cli(self.store, "table", "create", "a", "--prefix", "a:*", expect=2))

    def test_infer_check_and_change_name_the_keys_that_do_not_match(self):
        self.put_orders(self.store, 5)
        self.create_orders(self.store)
        path = self.folder / "order.json"
        path.write_text(self.cli(self.store, "table", "infer", "orders"))
        self.redis("SET", "order:odd", '{"status":1,"total":1}')

        told = self.cli(self.store, "table", "change", "orders", "--schema", path, expect=6)
        self.assertIn("order:odd: value.status", told)
        self.cli(self.store, "table", "change", "orders", "--schema", path, "--no-check")
        self.assertIn("order:odd", self.cli(self.store, "table", "check", "orders", expect=6))
        self.redis("DEL", "order:odd")
        self.cli(self.store, "table", "check", "orders")
        path.write_bytes(b"\xef\xbb\xbf" + b'{\r\n"pattern": "(?i)a"}')
        self.assertIn("pattern", self.cli(self.store, "table", "change", "orders", "--schema", path, expect=2))
        self.cli(self.store, "table", "drop", "orders")
        self.assertEqual(self.redis("DBSIZE"), 5)

    def test_large_hashes_are_queried_and_limited(self):
        fields = [word for i in range(200) for word in (f"f{i}", "v" * 100)]
        self.redis("HSET", "order:old", "status", "paid", "total", 2, *fields)
        self.redis("HSET", "order:huge", "status", "paid", "text", "v" * 300_000)
        told = self.cli(self.store, "table", "create", "orders", "--prefix", "order:")
        self.call(self.store, "PATCH", "/v1/tables/orders", {"schema": SCHEMA, "no_check": True})
        self.create_index(self.store)
        self.redis("HSET", "order:new", "status", "paid", "total", 3, *fields)

        self.assertIn("order:huge", told)
        self.assertEqual(self.rows(self.store, PAID, require_index=True), [[3, 5]])
        self.assertEqual(self.redis("HLEN", "order:old"), 202)
        with self.assertRaisesRegex(RedisError, "256 KiB"):
            self.redis("HSET", "order:new", "text", "v" * 300_000)
        with self.assertRaisesRegex(RedisError, "table"):
            self.redis("HEXPIRE", "order:new", 100, "FIELDS", 1, "total")


class Indexes(TableTestCase):
    def expect_paid(self, node, count, keyspace="default"):
        body = {"sql": PAID, "require_index": True}
        answer = self.eventually(lambda: node.http("POST", f"/v1/query?keyspace={keyspace}", body).json().get("rows"))
        self.assertEqual(list(answer[0].values()), [len(range(0, count, 3)), sum(range(0, count, 3))])

    def test_a_build_goes_on_after_a_split_and_a_kill(self):
        for engine in ("lsm", "memory"):
            with self.subTest(engine):
                node = self.node(engine, *(AUTO_SPLIT if engine == "lsm" else ("--default-engine", engine))).start()
                self.put_orders(node, 20_000)
                self.create_orders(node)
                self.call(node, "PUT", "/v1/tables/orders/indexes/by_status", {"fields": ["status"]})
                if engine == "lsm":
                    self.change_shards(node, "split", "order:10000")
                self.call(node, "POST", "/v1/admin/save")
                node.restart_after_kill()

                self.expect_paid(node, 20_000)
                node.terminate()
                subprocess.run([BINARY, "verify-data", node.data_dir], check=True, capture_output=True)

    def test_a_node_that_is_far_behind_gets_the_index_in_a_snapshot(self):
        nodes = self.cluster(3)
        nodes[2].kill()
        self.create_orders(nodes[0], schema=SCHEMA)
        self.create_index(nodes[0])
        self.put_orders(nodes[0], 3000)
        # A leader forgets the log before its snapshot when it restarts.
        for node in nodes[:2]:
            self.call(node, "POST", "/v1/admin/save")
            node.terminate()
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_ready()
        wait_settled(*nodes)
        self.expect_paid(nodes[2], 3000)
        for node in nodes[:2]:
            node.kill()

        self.expect_paid(nodes[2], 3000, "default&consistency=eventual")

    def test_a_restore_brings_back_schemas_and_indexes(self):
        node = self.node("one").start()
        self.create_orders(node, schema=SCHEMA)
        self.create_index(node)
        self.put_orders(node, 900)
        self.save(node)
        self.cli(node, "table", "drop", "orders")

        self.cli(node, "backup", "restore", "saved", "--keyspace", "default", "--as", "restored")

        self.expect_paid(node, 900, "restored")
        self.call(node, "PUT", "/v1/keys/order:1?keyspace=restored", {"value": BAD}, expect=422)

    def test_a_restore_to_just_before_a_drop_has_the_table(self):
        node = self.node("one", "--backup-interval", "4s").start()
        self.create_orders(node)
        self.create_index(node)
        self.put_orders(node, 90)
        self.follow(node)
        archived_ms = self.status(node)["archived_ms"]
        with node.redis() as client:
            client("FUNCTION", "LOAD", "#!lua name=one\nredis.register_function('one', function() return 1 end)")
        # Several restore points of the next upload are then older than the drop.
        self.reach(lambda: time.time() * 1000 > archived_ms + 2500, "further restore points")
        moment = self.moment()
        self.cli(node, "table", "drop", "orders")
        self.wait_archived(node)

        self.cli(node, "backup", "restore", "--to-time", moment, "--keyspace", "default", "--as", "restored")

        self.expect_paid(node, 90, "restored")
        with node.redis() as client:
            client("FUNCTION", "FLUSH")
            self.cli(node, "backup", "restore", "--to-time", moment, "--replace")
            self.assertEqual(client("FCALL", "one", 0), 1)

    def test_an_index_follows_leases_and_a_long_delete(self):
        node = self.node("one", "--durability", "memory").start()
        self.create_orders(node)
        self.create_index(node)
        self.put_orders(node, 30_000)
        lease = self.call(node, "POST", "/v1/leases", {"ttl_seconds": 3600}, expect=201)["lease"]
        self.cli(node, "put", "order:leased", '{"status":"paid","total":1}', "--lease", str(lease))
        self.cli(node, "lease", "revoke", str(lease))
        self.expect_paid(node, 30_000)

        client = Grpc(node.grpc_port)
        self.addCleanup(client.channel.close)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            deleting = pool.submit(client.DeleteRange, range={"prefix": b"order:"})
            counts = set()
            while not deleting.done():
                counts.add(self.rows(node, PAID, require_index=True)[0][0])
            deleting.result()

        self.assertLessEqual(counts, {10_000, 0})
        self.assertEqual(self.rows(node, PAID, require_index=True), [[0, None]])

    def test_dropping_an_index_makes_room_for_a_build(self):
        node = self.node("one", "--default-engine", "memory", "--limits-memory-bytes-max", "12MiB").start()
        self.create_orders(node)
        self.create_index(node, "tags")
        with node.redis() as client:
            orders = (json.dumps({"tags": list(range(200)), "status": "paid", "total": 0}) for _ in range(5000))
            with self.assertRaisesRegex(RedisError, "OOM"):
                for number, order in enumerate(orders):
                    client("SET", f"order:{number}", order)
        self.call(node, "PUT", "/v1/tables/orders/indexes/by_status", {"fields": ["status"]})

        self.cli(node, "index", "drop", "orders", "by_tags")

        self.eventually(lambda: self.call(node, "GET", "/v1/tables/orders/indexes/by_status")["state"] == "ready")

    def test_an_erasure_leaves_no_value_in_an_index(self):
        node = self.node("one", *FLAGS, *AUTO_SPLIT).start()
        self.create_orders(node)
        self.put_orders(node, 100)
        for fields in ("status", "note"):
            self.create_index(node, fields)
        with node.redis() as client:
            client("SET", "order:private", json.dumps({"status": PRIVATE.decode(), "note": PRIVATE.decode()}))
        self.call(node, "POST", "/v1/admin/save")
        pin = self.call(node, "POST", "/v1/pins", {"table": "orders"})
        self.change_shards(node, "split", "order:00050")
        self.cli(node, "index", "drop", "orders", "by_note")

        self.cli(node, "erase", "--prefix", "order:private")

        self.assertEqual(self.cli(node, "pin", "list"), "there are no pins\n")
        self.refusal(node, "select * from orders", position=pin["position"])
        self.assertEqual([name for name in files_with(node, PRIVATE[4:]) if "MANIFEST" not in name], [])
        node.restart_after_kill()
        self.assertEqual(files_with(node, PRIVATE[4:]), [])
        self.expect_paid(node, 100)


class Links(SitesTestCase):
    def test_an_index_follows_the_writes_of_another_site_which_no_schema_checks(self):
        hub, edge = self.site("hub"), self.site("edge")
        edge.call("PUT", "/v1/tables/orders", {"prefix": "order:", "schema": SCHEMA})
        edge.call("PUT", "/v1/tables/orders/indexes/by_status", {"fields": ["status"]})
        edge.link("orders", hub.url, "both", "order:")
        hub.pipeline([("MSET", "order:1", GOOD, "order:2", BAD, "order:3", BAD), ("DEL", "order:3")])
        edge.sync("orders")

        body = {"sql": "select key from orders where status in ('paid', 'lost')", "require_index": True}
        self.assertEqual(edge.call("POST", "/v1/query", body)["rows"], [{"key": "order:1"}, {"key": "order:2"}])


if __name__ == "__main__":
    unittest.main()
