"""Queries and reports on real nodes: over HTTP, gRPC and the command line, and on several shards."""

import json
import unittest

from harness.cluster import shard_records
from harness.grpc_client import Grpc
from harness.security import SecurityTestCase, grant
from harness.tables import AUTO_SPLIT, SCHEMA, TableTestCase

PAID = "select total from orders where status = 'paid' order by total desc"


class OneNode(TableTestCase):
    def start(self, *flags):
        node = self.node("one", "--durability", "memory", *flags).start()
        self.create_orders(node)
        return node

    def test_http_grpc_and_the_command_line_agree(self):
        node = self.start()
        self.put_orders(node, 10)
        sql = "select key, total from orders where status = ? and total > ? order by total desc"
        expected = [{"key": f"order:{i:05}", "total": i} for i in (9, 6, 3)]
        client = Grpc(node.grpc_port)
        self.addCleanup(client.channel.close)

        body = {"sql": sql, "parameters": ["paid", 0]}
        self.assertEqual(self.call(node, "POST", "/v1/query", body)["rows"], expected)
        self.assertEqual([json.loads(row) for row in client.Query(query_json=json.dumps(body)).rows_json], expected)
        words = ("query", sql, "--param", "paid", "--param", "0")
        self.assertEqual([json.loads(row) for row in self.cli(node, *words, "-o", "json").splitlines()], expected)
        lines = self.cli(node, *words, "-o", "csv").splitlines()
        self.assertEqual(lines, ["key,total", "order:00009,9", "order:00006,6", "order:00003,3"])
        self.assertEqual(self.rows(node, sql, parameters=["paid' or 'a' = 'a", 0]), [])
        self.assertIn("column 17", self.cli(node, "query", "select key from where", expect=1))

    def test_odd_values_count_alike_with_and_without_an_index(self):
        node = self.start()
        odd = ["plain", "[" * 5000, '{"total":1e999}', '{"total":' + "9" * 30 + "}", b'{"total":"\xff"}', ""]
        with node.redis() as client:
            client("MSET", "order:twice", '{"total":1,"total":2}', b"order:\xff", '{"total":3}')
            client("MSET", *(word for i, value in enumerate(odd) for word in (f"order:{i}", value)))
            client("RPUSH", "order:list", "a")

        for is_indexed in (False, True):
            page = self.call(node, "POST", "/v1/query", {"sql": "select count(*), sum(total) from orders"})
            self.assertEqual((list(page["rows"][0].values()), page["stats"]["not_json"]), ([9, 1e30], 5))
            self.assertEqual(self.rows(node, "select key from orders where total between 2 and 9"), [["b3JkZXI6/w=="]])
            sql = "select count(*) from orders where total is null"
            self.assertEqual(self.rows(node, sql, require_index=is_indexed), [[6]])
            self.create_index(node, "total")

    def test_a_query_that_reads_too_much_names_an_index_that_helps(self):
        node = self.start("--query-rows-max", "500")
        self.put_orders(node, 900)

        self.assertIn("status,total", self.refusal(node, PAID))
        self.assertIn("status,total", self.refusal(node, PAID, require_index=True))
        self.assertTrue(self.call(node, "GET", "/v1/report")["sampled"])
        self.create_index(node)
        self.assertEqual(len(self.rows(node, PAID)), 300)
        self.assertIn("read index by_status", self.cli(node, "query", "--explain", PAID))

    def test_likely_mistakes_get_a_warning(self):
        node = self.start()
        self.put_orders(node, 10)

        def expect(sql, *warnings):
            found = self.call(node, "POST", "/v1/query", {"sql": sql}).get("warnings", [])
            self.assertEqual(len(found), len(warnings), found)
            for text, pattern in zip(found, warnings, strict=True):
                self.assertRegex(text, pattern)

        expect("select orders.key, total from orders where orders.status = 'paid' order by total")
        self.call(node, "PUT", "/v1/keys/order:x", {"value": '{"status":"open","paid_at":null}'}, expect=201)
        expect("select key from orders where paid_at > '2026' or paid_at is null")
        expect("select key from orders where deleted_at is null", "has the field 'deleted_at'")
        expect("select KEY from orders", "has the field 'KEY'; did you mean 'key'")
        expect("select total as t from orders where t > 1", "only in `group by`")
        expect("select key from orders where total > '1' or contains(status, 'a')", "as a string", "as an array")
        expect("select Sepal.Length, Unit Price, total-due from orders", *["needs double quotes"] * 3)
        expect("select sum(2020), sum(1), 2021 as y from orders", 'write "2020"')
        expect('select key from "order:*:x*"', "only a star at the end")
        self.assertIn("has the field 'statsu'", self.cli(node, "index", "create", "orders", "a", "statsu"))
        self.assertIn("`desc`", self.cli(node, "index", "create", "orders", "b", "total desc", expect=1))
        self.call(node, "PATCH", "/v1/tables/orders", {"schema": SCHEMA})
        self.create_index(node, "total")
        expect("select key from orders where total > '1'", "the schema gives it another type")
        self.assertIn("did you mean 'total'", self.cli(node, "query", "select sum(totl) from orders"))

    def test_the_numbers_of_a_hash_do_not_depend_on_how_its_table_is_named(self):
        node = self.start()
        self.call(node, "PATCH", "/v1/tables/orders", {"schema": SCHEMA})
        with node.redis() as client:
            client("HSET", "order:1", "status", "paid", "total", 5)

        for source in ("orders", '"order:1*"', '"or*"', '"*"'):
            self.assertEqual(self.rows(node, f"select sum(total) from {source}"), [[5]])

    def test_the_work_of_a_query_is_bounded_and_counted(self):
        node = self.start()
        self.put_orders(node, 3000)
        self.create_index(node, "status")
        paid = {"sql": "select count(*) from orders where status = 'paid'"}

        for end, expected in (("order:00010", ("by_status", 4)), ("order:00900", ("by_status", 300))):
            stats = self.call(node, "POST", "/v1/query", paid | {"to": end})["stats"]
            self.assertEqual((stats["index"], stats["rows_read"]), expected)
        with node.redis() as client:
            client("SET", "order:wide", json.dumps({"a": [0] * 500_000}))
        sql = "select status, sum(total), avg(total), min(total), max(total) from orders group by status"
        self.assertEqual(len(self.rows(node, sql)), 3)
        many = " or ".join(f"contains(a, {i})" for i in range(1, 1000))
        self.assertIn("'order:wide' is too large", self.refusal(node, f"select key from orders where {many}"))
        self.call(node, "PUT", "/v1/keys/order:long", {"value": json.dumps({"b": "b" * 600_000})}, expect=201)
        self.assertIn("left(field", self.refusal(node, "select key from orders order by b desc", page_size=1))

    def test_the_past_and_a_pin_show_older_values(self):
        node = self.start()
        self.put_orders(node, 30)
        self.create_index(node)
        pin = self.call(node, "POST", "/v1/pins", {"table": "orders"})
        moment = self.moment()
        with node.redis() as client:
            client("FLUSHDB")

        self.assertEqual(self.rows(node, PAID), [])
        for past in ({"position": pin["position"]}, {"at": moment}):
            self.assertEqual(self.rows(node, PAID, page_size=3, **past), [[i] for i in range(27, -1, -3)])
        self.assertEqual(node.http("DELETE", f"/v1/pins/{pin['id']}").status, 204)

    def test_a_report_finds_large_and_hot_keys_slow_queries_and_unused_indexes(self):
        node = self.start()
        self.put_orders(node, 200)
        self.create_index(node, "customer")
        self.rows(node, PAID)
        with node.redis() as client:
            client("SET", "<b>large:1", "x" * 100_000, "EX", 1000)

            def report_with_hot_key():
                client.pipeline([["GET", "order:00007"]] * 2000)
                report = self.call(node, "GET", "/v1/report")
                return report if report["hot_keys"] and report["hot_keys"][0]["key"] == "order:00007" else None

            report = self.eventually(report_with_hot_key)

        prefixes = [(each["prefix"], each["keys"]) for each in report["prefixes"]]
        self.assertEqual(prefixes, [("<b>large:", 1), ("order:", 200)])
        self.assertEqual((report["largest"][0]["key"], report["keys_without_ttl"]), ("<b>large:1", 200))
        self.assertEqual([each["name"] for each in report["unused_indexes"]], ["by_customer"])
        (query,) = (each for each in report["queries"] if "where" in each["query"])
        self.assertEqual((query["suggested_index"], "paid" in query["query"]), ("status,total", False))
        self.assertGreater(query["total_us"], 0)
        self.assertNotIn("<b>", self.cli(node, "report", "-o", "html"))

    def test_a_quorum_keyspace_refuses_tables_and_queries(self):
        node = self.start()
        self.call(node, "POST", "/v1/keyspaces", {"name": "ring", "replication": "quorum"}, expect=201)

        for method, path, body in (("PUT", "tables/orders", {}), ("POST", "query", {"prefix": ""})):
            self.assertIn("quorum", self.call(node, method, f"/v1/{path}?keyspace=ring", body, expect=501)["detail"])


class Pins(SecurityTestCase):
    def test_one_user_cannot_take_all_and_an_operator_can_release_them(self):
        node = self.secured("--durability", "memory")
        ada, bob = (self.add_user(node, name, grant("read", name)) for name in ("ada", "bob"))

        statuses = [node.http("POST", "/v1/pins", {"prefix": "ada"}, ada).status for _ in range(33)]

        self.assertEqual(statuses, [200] * 32 + [413])
        self.assertEqual(node.http("POST", "/v1/pins", {"prefix": "bob"}, bob).status, 200)
        self.assertEqual(node.http("GET", "/v1/pins", None, bob).status, 403)
        pin = next(each["id"] for each in self.admin(node, "GET", "/v1/pins")["pins"] if each["owner"] == "ada")
        self.assertEqual(node.http("DELETE", f"/v1/pins/{pin}", None, bob).status, 403)
        self.admin(node, "DELETE", f"/v1/pins/{pin}", expect=204)


class Cluster(TableTestCase):
    def test_every_node_gives_the_same_pages_across_splits_and_merges(self):
        nodes = self.cluster(3, *AUTO_SPLIT, "--cores", "2")
        self.create_orders(nodes[0], schema=SCHEMA)
        self.put_orders(nodes[1], 3000)
        self.create_index(nodes[2])
        expected = [[i] for i in range(2997, -1, -3)]
        first = self.call(nodes[0], "POST", "/v1/query", {"sql": PAID, "page_size": 100})

        for kind, key in (("split", "order:01000"), ("split", "order:02000"), ("merge", "order:01000")):
            self.change_shards(nodes[0], kind, key)
            for node in nodes:
                self.assertEqual(self.rows(node, PAID, require_index=True, page_size=400), expected)
            self.assertEqual(self.rows(nodes[1], PAID, cursor=first["cursor"]), expected[100:])
        sql = "select status, count(*), sum(total) from orders group by status"
        self.assertEqual(self.rows(nodes[2], sql), [["open", 2000, 3_000_000], ["paid", 1000, 1_498_500]])
        ranges = self.call(nodes[0], "GET", "/v1/splits?table=orders&bytes=20000")["ranges"]
        counts = [self.rows(nodes[0], "select count(*) from orders", **each)[0][0] for each in ranges]
        self.assertEqual((sum(counts), len(counts) > 4), (3000, True))

    def test_an_unreachable_shard_is_an_error_and_not_a_smaller_sum(self):
        nodes = self.cluster(3, "--query-timeout", "3s")
        self.create(nodes, "thin", replication_factor=1, split_at=[f"order:{i}" for i in range(1, 6)])
        for target in (f"/v1/keys/order:{i}?keyspace=thin" for i in range(6)):
            self.eventually(lambda target=target: nodes[0].http("PUT", target, {"value": '{"n":1}'}).status == 200)
        body = {"sql": 'select sum(n) as n from "order:*"'}

        def answer_at(node):
            return node.http("POST", "/v1/query?keyspace=thin", body)

        for node in nodes:
            self.eventually(lambda node=node: answer_at(node).json().get("rows") == [{"n": 6}])
        holders = {each["voters"][0] for each in shard_records(nodes[0]) if each["keyspace"] == "thin"}
        self.assertEqual(len(holders), 3)
        nodes[2].kill()
        self.assertIn(answer_at(nodes[0]).status, (503, 504))


if __name__ == "__main__":
    unittest.main()
