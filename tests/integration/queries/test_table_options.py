"""Generated schemas, inference over all keys, tables without deeper keys, booleans in hashes, and quoted fields."""

import base64
import json
import re
import shlex
import subprocess
import unittest

from harness.cluster import wait_settled
from harness.server import BINARY, RedisError
from harness.tables import AUTO_SPLIT, TableTestCase

USER = {
    "type": "object",
    "properties": {"name": {"type": "string", "pattern": r"^(?!root$)\p{L}+$"}, "admin": {"type": "boolean"}},
    "required": ["name"],
}
ADMINS = "select key from user where admin = true"


class OneNode(TableTestCase):
    def setUp(self):
        super().setUp()
        self.store = self.node("one", "--durability", "memory", *AUTO_SPLIT).start()
        self.redis = self.enterContext(self.store.redis())
        self.create_orders(self.store)

    def test_the_inferred_schema_fits_all_keys_of_all_shards(self):
        self.put_orders(self.store, 1500)
        self.change_shards(self.store, "split", "order:01200")
        self.redis("SET", "order:last", '{"total":1.5}')
        path = self.folder / "order.json"

        path.write_text(self.cli(self.store, "table", "infer", "orders"))

        self.cli(self.store, "table", "change", "orders", "--schema", path)
        self.assertEqual(json.loads(path.read_text())["required"], ["total"])
        self.cli(self.store, "table", "change", "orders", "--no-schema")
        self.redis("SET", "order:text", "no JSON")
        self.assertIn("fit no schema: 1, such as 'order:text'", self.cli(self.store, "table", "infer", "orders"))

    def test_an_inference_continues_from_its_cursor(self):
        def text(value):
            return bytes([len(value)]) + value

        self.put_orders(self.store, 10)
        earlier = b'{"type":"object","properties":{"total":{"type":"null"}},"required":["total"]}'
        cursor = base64.urlsafe_b64encode(text(b"order:00008") + text(earlier) + bytes([0, 8, 0, 0, 0])).decode()

        page = self.call(self.store, "POST", "/v1/tables/orders/infer", {"cursor": cursor})

        schema = json.loads(page["schema_text"])
        self.assertEqual((page["samples"], schema["required"]), (10, ["total"]))
        self.assertEqual(schema["properties"]["total"]["type"], ["null", "integer"])
        for wrong in ("!", "AAAA", cursor[:20]):
            self.call(self.store, "POST", "/v1/tables/orders/infer", {"cursor": wrong}, 400)

    def test_an_index_takes_any_name_and_lists_it_as_it_is_typed(self):
        def expect_use(query):
            self.redis("SET", "order:1", json.dumps({"Major Genre": 1, "a.b": {"c": 1}, "it's, (so)": 1}))
            self.assertEqual(self.rows(self.store, query, require_index=True), [["order:1"]])

        for typed, sql in (
            ("Major Genre", '"Major Genre"'), ('"Major Genre"', '"Major Genre"'), ('["Major Genre"]', '"Major Genre"'),
            ('"a.b".c', '"a.b".c'), ('[["a.b", "c"]]', '"a.b".c'), ('"it\'s, (so)", Major Genre', '"it\'s, (so)"'),
        ):  # fmt: skip
            with self.subTest(typed):
                query = f"select key from orders where {sql} = 1"
                self.cli(self.store, "index", "create", "orders", "i", typed, "--wait")
                expect_use(query)
                # Another list of fields under the same name would be refused.
                listed = shlex.split(self.cli(self.store, "index", "list").splitlines()[1])[2]
                self.assertNotIn("warning", self.cli(self.store, "index", "create", "orders", "i", listed))
                fields = self.call(self.store, "GET", "/v1/tables/orders/indexes/i")["fields"]
                self.call(self.store, "PUT", "/v1/tables/orders/indexes/i", {"fields": fields})
                self.redis("DEL", "order:1")  # an index of no rows is ready at once
                self.cli(self.store, "index", "drop", "orders", "i")
                advised = re.search("`kvstore (index create .*)`", self.cli(self.store, "query", "--explain", query))
                self.cli(self.store, *shlex.split(advised[1]), "--wait")
                expect_use(query)
                self.redis("DEL", "order:1")
                self.cli(self.store, "index", "drop", "orders", "NAME")
        refusal = self.call(self.store, "PUT", "/v1/tables/orders/indexes/i", {"fields": ["total desc"]}, 400)
        self.assertIn("double quotes", refusal["detail"])

    def test_a_hash_has_booleans_where_the_schema_says_so(self):
        self.call(self.store, "PUT", "/v1/tables/user", {"schema": {"properties": {"admin": {}}}})
        self.cli(self.store, "index", "create", "user", "by_admin", "admin", "--wait")
        for number, text in enumerate(("true", "1", "false", "0")):
            self.redis("HSET", f"user:{number}", "name", "Ada", "admin", text)

        self.call(self.store, "PATCH", "/v1/tables/user", {"schema": {"properties": {"admin": {"type": "boolean"}}}})

        self.cli(self.store, "index", "create", "user", "by_admin", "admin", "--wait")
        self.assertEqual(self.rows(self.store, ADMINS, require_index=True), [["user:0"], ["user:1"]])
        self.assertEqual(self.rows(self.store, "select admin from user"), [[True], [True], [False], [False]])
        with self.assertRaisesRegex(RedisError, "must be of type boolean.*true, false, 1 and 0"):
            self.redis("HSET", "user:0", "admin", "yes")


class Cluster(TableTestCase):
    def expect_users(self, node, keyspace="default"):
        self.assertEqual(self.rows(node, "select key from user", keyspace), [["user:1"], ["user:7"]])
        self.eventually(lambda: "building" not in self.cli(node, "index", "list", "--keyspace", keyspace))
        self.assertEqual(self.rows(node, ADMINS, keyspace, require_index=True), [["user:1"]])
        self.assertEqual(self.rows(node, 'select count(*) from "user:*" where admin is not null', keyspace), [[4]])
        self.call(node, "PUT", f"/v1/keys/user:8?keyspace={keyspace}", {"value": '{"name":"root"}'}, 422)
        self.call(node, "PUT", f"/v1/keys/user:7:note?keyspace={keyspace}", {"value": "any text"})

    def test_a_table_leaves_out_deeper_keys_everywhere_and_keeps_its_options(self):
        nodes = self.cluster(3, *AUTO_SPLIT)
        node = nodes[-1]
        self.create_orders(node)
        redis = self.enterContext(node.redis())
        redis("HSET", "user:1", "name", "Åsa", "admin", 1)
        redis("HSET", "user:1:old", "admin", "true", "text", "v" * 300_000)
        redis("SADD", "user:1:roles", "editor")
        path = self.folder / "user.json"
        path.write_text(json.dumps(USER))

        told = self.cli(node, "table", "create", "user", "--delimiter", ":", "--schema", path)
        self.cli(node, "index", "create", "user", "by_admin", "admin", "--wait")

        self.assertIn("keys checked: 1; with a problem: 0", told)
        redis("SET", "user:7", '{"name":"Bo","admin":false}')
        redis("SET", "user:7:note", "text")
        redis("SADD", "user:7:roles", "editor")
        redis("HSET", "user:7:prefs", "admin", 1, "text", "v" * 300_000)
        redis("HEXPIRE", "user:7:prefs", 1000, "FIELDS", 1, "text")
        self.assertEqual(self.rows(node, "select count(*) from user", at=self.moment()), [[2]])
        self.assertEqual(self.rows(node, "select admin from \"user:*\" where key = 'user:7:prefs'"), [["1"]])
        inferred = self.call(node, "GET", "/v1/tables/user/infer")
        self.assertEqual((inferred["samples"], inferred["not_json"]), (2, 0))
        self.assertEqual(len(self.call(node, "GET", "/v1/splits?table=user&bytes=1048576")["ranges"]), 1)
        self.assertIn("another delimiter", self.call(node, "PUT", "/v1/tables/user", {"schema": USER}, 409)["detail"])
        self.change_shards(node, "split", "user:5")
        wait_settled(*nodes)
        for each in nodes:
            self.expect_users(each)
        self.change_shards(node, "merge", "user:5")
        self.expect_users(node)
        self.save(node)
        self.cli(node, "backup", "restore", "saved", "--keyspace", "default", "--as", "restored")
        self.expect_users(node, "restored")
        self.call(node, "POST", "/v1/admin/save")
        node.terminate()
        subprocess.run([BINARY, "verify-data", node.data_dir], check=True, capture_output=True)
        self.expect_users(node.start())


if __name__ == "__main__":
    unittest.main()
