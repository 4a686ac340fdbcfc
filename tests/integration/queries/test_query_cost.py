"""Issue 71: how many keys a query reads, with and without indexes."""

import json
import shlex
import unittest

from harness.tables import AUTO_SPLIT, TableTestCase

ROWS = 6000
FIRST, LAST = "order:00000", f"order:{ROWS - 1:05}"


class CostTestCase(TableTestCase):
    def fill(self, node):
        """`n` follows the keys, and `mixed` has the same values in another order."""
        self.create_orders(node)
        values = {f"order:{i:05}": json.dumps({"n": i, "mixed": i * 2741 % ROWS}) for i in range(ROWS)}
        with node.redis() as client:
            client("MSET", *(word for pair in values.items() for word in pair))

    def cost(self, node, rest, **options):
        """Returns: the keys of all pages, and the sum of their `rows_read`."""
        keys, read = [], 0
        while True:
            page = self.call(node, "POST", "/v1/query", {"sql": f"select key from orders {rest}", **options})
            keys += [row["key"] for row in page["rows"]]
            read += page["stats"]["rows_read"]
            if not page["has_more"]:
                return keys, read
            options["cursor"] = page["cursor"]

    def check_costs(self, node, cases, **options):
        """Each case is the rest of a query, its number of rows, and the most keys that it may read."""
        for rest, count, read_max in cases:
            with self.subTest(rest):
                keys, read = self.cost(node, rest, **options)
                self.assertEqual((len(keys), len(set(keys))), (count, count))
                self.assertLessEqual(read, read_max)


BY_KEY = (
    ("order by key desc limit 10", 10, 11),
    (f"where key in ('{FIRST}', '{LAST}')", 2, 2),
    (f"where key = '{FIRST}' or key = '{LAST}' order by key desc", 2, 2),
    ("where key < 'order:00002' or key > 'order:05997'", 4, 4),
)
BY_OR = (
    ("where n = 1 or n = 5000", 2, 2),
    ("where n < 2 or n > 5997", 4, 4),
    ("where n = 0 or mixed = 0 or mixed = 7", 2, 6),
)


class OneNode(CostTestCase):
    def start(self, *flags):
        node = self.node("one", "--durability", "memory", *flags).start()
        self.fill(node)
        return node

    def test_an_index_that_matches_most_rows_costs_little(self):
        node = self.start("--query-rows-max", "2000")
        cases = (
            ("where mixed > 100 limit 20", 20, 70),
            ("where mixed > 100", ROWS - 101, 1.3 * ROWS),
            ("where mixed >= 3000", 3000, 1.5 * ROWS),
            ("where mixed >= 4800 order by key desc", 1200, 1.7 * ROWS),
            ("where key > 'order:05989' order by n limit 1", 1, 30),
        )
        self.check_costs(node, cases, page_size=200)

        self.create_index(node, "mixed")
        self.create_index(node, "n")

        self.check_costs(node, cases, page_size=200)
        sql = "select key from orders where mixed > 100 limit 20"
        self.assertIn("scans its keys instead", self.cli(node, "query", "--explain", sql))
        self.assertIn("query.rows_max", self.refusal(node, sql, require_index=True))
        self.assertNotIn("is built", self.refusal(node, "select count(*) from orders where mixed > 100"))

    def test_keys_and_or_read_about_as_many_keys_as_rows(self):
        node = self.start()
        self.create_index(node, "mixed")
        self.create_index(node, "n")
        pin = self.call(node, "POST", "/v1/pins", {"table": "orders"})

        self.check_costs(node, BY_KEY + BY_OR)
        self.check_costs(node, BY_OR, require_index=True)
        self.assertEqual(self.call(node, "GET", "/v1/report")["unused_indexes"], [])
        for past in ({"position": pin["position"]}, {"at": self.moment()}):
            self.check_costs(node, BY_KEY, **past)
            keys, _ = self.cost(node, "where n >= 2000 order by key desc", page_size=1500, **past)
            self.assertEqual(keys, [f"order:{i:05}" for i in range(ROWS - 1, 1999, -1)])

    def test_the_commands_that_explain_prints_work_in_a_shell(self):
        node = self.node("one", "--durability", "memory").start()
        self.create_orders(node)
        sql = """select key from orders where "Major Genre" = 'Drama' or "it's, a.b" = 2"""

        for command in self.cli(node, "query", "--explain", sql).split("`")[1::2]:
            self.cli(node, *shlex.split(command)[1:], "--wait")

        plan = self.cli(node, "query", "--explain", sql)
        self.assertIn('read index NAME1 ("Major Genre") and index NAME2', plan)
        self.assertNotIn("would help", plan)


class Cluster(CostTestCase):
    def test_many_shards_are_not_each_read_for_a_whole_page(self):
        nodes = self.cluster(3, *AUTO_SPLIT, "--cores", "2")
        self.fill(nodes[0])
        for number in range(1000, ROWS, 1000):
            self.change_shards(nodes[0], "split", f"order:{number:05}")
        self.create_index(nodes[0], "mixed")
        self.create_index(nodes[0], "n")
        paged = (
            ("where mixed > 100 limit 20", 20, 130),
            ("where mixed > 100 order by key desc", ROWS - 101, 1.7 * ROWS),
            ("order by mixed", ROWS, 1.6 * ROWS),
            ("order by n desc", ROWS, 2.5 * ROWS),
        )

        self.check_costs(nodes[1], BY_KEY + BY_OR + paged, page_size=400)


if __name__ == "__main__":
    unittest.main()
