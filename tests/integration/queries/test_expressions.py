"""Everyday SQL on real nodes: over shards and pages, in the past, and on plain strings."""

import json
import sqlite3
import unittest

from harness.tables import AUTO_SPLIT, TableTestCase, order_of

STATEMENTS = (
    "select distinct status, total % 3 as r from orders order by r desc, status limit 7 offset 1",
    "select total % 7, count(1), count(distinct status) from orders o group by 1 having sum(o.total) > 650 order by 1",
    "select key, upper(status) || '-' || total from orders where key like '%1_' order by -total limit 9 offset 2",
    "select distinct count(*) n from orders group by total % 9 order by n",
)


class TwoShards(TableTestCase):
    def setUp(self):
        super().setUp()
        self.store = self.node("one", "--durability", "memory", *AUTO_SPLIT).start()
        self.change_shards(self.store, "split", "order:00050")
        self.create_orders(self.store)

    def test_pages_agree_with_sqlite_now_and_in_the_past(self):
        self.put_orders(self.store, 100)
        database = sqlite3.connect(":memory:")
        self.addCleanup(database.close)
        database.execute("create table orders(key, status, total)")
        for i in range(100):
            database.execute("insert into orders values(:key, :status, :total)", order_of(i) | {"key": f"order:{i:05}"})

        for options in ({}, {"at": self.moment()}):
            for sql in STATEMENTS:
                expected = [list(row) for row in database.execute(sql)]
                self.assertEqual(self.rows(self.store, sql, page_size=2, **options), expected, sql)
            times = self.rows(self.store, "select now() from orders limit 5", page_size=2, **options)
            self.assertEqual(times, times[:1] * 5)

    def test_the_first_page_after_a_large_offset_has_rows(self):
        self.put_orders(self.store, 10_010)
        sql = "select total from orders order by total desc limit 2 offset 10005"

        for options in ({}, {"at": self.moment()}):
            page = self.call(self.store, "POST", "/v1/query", {"sql": sql, **options})
            self.assertEqual((page["rows"], page["has_more"]), ([{"total": 4}, {"total": 3}], False))

    def test_plain_strings_are_read_by_a_cast_and_shown_in_a_table(self):
        with self.store.redis() as redis:
            redis("MSET", "order:0", "hello", "order:1", '{"b":1,"a":2}', "order:z", "41")
            redis("INCR", "order:z")

        self.assertEqual(self.rows(self.store, "select max(cast(value as int)) from orders"), [[42]])
        page = self.call(self.store, "POST", "/v1/query", {"sql": "select cast(value as text) t from orders limit 1"})
        self.assertEqual((page["rows"], page.get("warnings"), page["stats"]["not_json"]), ([{"t": "hello"}], None, 0))
        table = self.cli(self.store, "query", "select * from orders", "-o", "table")
        self.assertEqual(table.split()[2:], ["order:0", "hello", "order:1", '{"b":1,"a":2}', "order:z", "42"])
        first = self.cli(self.store, "query", "select * from orders", "-o", "json").splitlines()[0]
        self.assertEqual(json.loads(first), {"key": "order:0", "value": None})
        self.assertIn("column 22", self.cli(self.store, "query", "select * from orders join", "-o", "table", expect=1))

    def test_a_hash_warns_of_text_in_arithmetic(self):
        with self.store.redis() as redis:
            redis("HSET", "order:z", "total", "12")

        page = self.call(self.store, "POST", "/v1/query", {"sql": "select total * 2 from orders"})
        self.assertEqual(page["rows"], [{"total * 2": None}])
        self.assertIn("'total * 2' counts as null in 1 row (key 'order:z')", page["warnings"][0])
        self.assertEqual(self.rows(self.store, "select total::int * 2 from orders"), [[24]])


if __name__ == "__main__":
    unittest.main()
