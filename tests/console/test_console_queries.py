"""The page of queries, and the report."""

import json
import re
import unittest

from console_support import ConsoleTestCase, expect
from harness.security import PLAIN, grant

MARKUP = "<img src=x onerror=alert(1)>"


class QueriesTestCase(ConsoleTestCase):
    def setUp(self):
        super().setUp()
        self.first = self.node("one", *PLAIN).start()
        if self.is_secured:
            self.secure(self.first)

    def create_orders(self, count):
        items = [{"key": f"order:{n:03}", "value": json.dumps({"total": n})} for n in range(count)]
        self.api("POST", "/v1/batch/put", {"items": items})
        self.api("PUT", "/v1/tables/orders", {"prefix": "order:"})
        index = "/v1/tables/orders/indexes/by_total"
        self.api("PUT", index, {"fields": ["total"]})
        self.eventually(lambda: self.api("GET", index)["state"] == "ready")

    def run_query(self, console, sql, button="Run"):
        console.field("SQL").fill(sql)
        console.click(button)


class OpenCluster(QueriesTestCase):
    def test_a_table_is_listed_queried_in_pages_and_explained(self):
        console = self.open("queries")
        console.sees("kvstore table create orders")
        expect(console.button("Run")).to_be_disabled()
        self.check_view(console, "queries-empty")
        self.create_orders(150)

        expect(console.row("Indexes", "by_total")).to_contain_text("ready")
        console.click_in_row("Tables", "orders", "Query")
        console.page.keyboard.press("Control+Enter")
        console.sees("100 rows in", "without an index", "Page 1")
        console.click("Next")
        console.sees("50 rows in", "Page 2", '{"total":149}')
        expect(console.button("Next")).to_be_disabled()
        console.click("Previous")
        console.sees("Page 1", "order:000")

        self.run_query(console, "select key, total from orders where total > 147")
        console.sees("2 rows in", "with the index by_total")
        expect(console.page.get_by_role("note")).to_have_count(0)
        self.check_view(console, "queries")
        console.click("Explain")
        expect(console.page.locator("pre")).to_contain_text("by_total")
        self.check_view(console, "queries-plan")
        console.page.reload()
        expect(console.field("SQL")).to_have_value("select key, total from orders where total > 147")

    def test_an_index_shows_how_far_it_is_built(self):
        index = {"table": "t", "fields": ["a", "b.c"], "shards": 3, "shards_ready": 1, "keys_built": 1500}
        indexes = [index | {"name": "new", "state": "building"}, index | {"name": "old", "state": "unknown"}]
        tables = json.dumps({"tables": [{"name": "t", "prefix": "", "indexes": indexes}]})
        console = self.open("keys")
        console.page.route("**/v1/tables?*", lambda route: route.fulfill(body=tables))

        console.go("queries")

        console.sees("all keys", "a, b.c", "building: 1 of 3 shards ready, 1,500 keys", "a shard did not respond")
        self.check_view(console, "queries-building")

    def test_keys_and_values_stay_text_and_keep_their_digits(self):
        value = f'{{"n": 18446744073709551615, "text": "{MARKUP}\\u202e\\",:]", "list": [9007199254740993, {{}}]}}'
        self.api("PUT", "/v1/keys/a%FF", {"value": value})
        console = self.open("queries")

        self.run_query(console, 'select key, n, text, list, "<b>absent" from "*"')

        cells = ["a\\xff", "18446744073709551615", MARKUP + '\\u{202e}",:]', "[9007199254740993,{}]", "null"]
        expect(console.group("Rows").get_by_role("cell")).to_have_text(cells)
        expect(console.page.get_by_role("note")).to_contain_text(re.compile("Warning: no row .*<b>absent"))
        console.group("Rows").get_by_role("link").click()
        expect(console.page).to_have_title(re.compile("^Keys"))
        console.sees("18446744073709551615")

    def test_plain_strings_are_shown_in_the_column_value(self):
        values = {"a": MARKUP, "b": '{"n":1}', "c": "007", "d": "null"}
        self.api("POST", "/v1/batch/put", {"items": [{"key": key, "value": text} for key, text in values.items()]})
        self.api("PUT", "/v1/keys/e", {"value_base64": "/w=="})
        console = self.open("queries")
        cells = console.group("Rows").get_by_role("cell")

        for sql, shown in (
            ('select * from "*"', [text for pair in values.items() for text in pair] + ["e", "\\xff"]),
            ('-- value, *\nSELECT coalesce(n, 2) * 3, value FROM "*" limit 2', ["6", MARKUP, "3", '{"n":1}']),
            ('select t.* from "*" t where value is null limit 1 offset 1', ["c", "007"]),
            ("select ', value,' as value from \"*\" limit 1", [", value,"]),
        ):
            self.run_query(console, sql)
            expect(cells).to_have_text(shown)

        self.assertIsNone(self.api("POST", "/v1/query", {"sql": 'select * from "*"'})["rows"][0]["value"])
        self.run_query(console, 'select * from "*" limit x')
        expect(console.page.locator("mark")).to_have_text("x")

    def test_a_mistake_is_marked_at_its_position(self):
        console = self.open("queries")

        self.run_query(console, 'select key,\n"é😀" frm orders')

        expect(console.page.get_by_role("alert")).to_contain_text("Line 2, column 6: expected 'from'")
        expect(console.page.locator("mark")).to_have_text("frm")
        self.check_view(console, "queries-error")
        self.run_query(console, "select key from absent")
        expect(console.page.get_by_role("alert")).to_contain_text("no table 'absent'")
        expect(console.page.locator("mark")).to_have_count(0)

    def test_the_report_is_made_on_request(self):
        self.create_orders(3)
        self.api("PUT", "/v1/keys/cart:1", {"value": "x" * 2000, "ttl_seconds": 3000})
        self.api("PUT", "/v1/elements/tags", {"type": "set", "items": [{"name": "a"}, {"name": "b"}]})
        self.api("POST", "/v1/query", {"sql": "select key from orders where status = 'paid'"})
        console = self.open("queries")

        console.click("Report", "Make report")

        expect(console.row("Prefixes", "order:").get_by_role("cell").nth(1)).to_have_text("3")
        expect(console.group("Largest strings").get_by_role("row").nth(1)).to_contain_text("cart:1")
        expect(console.row("Longest collections", "tags")).to_contain_text("set2")
        expect(console.group("TTLs")).to_contain_text("1h")
        expect(console.group("Unused indexes")).to_contain_text("by_total")
        expect(console.group("Queries that took the most time")).to_contain_text("status = ?")
        self.check_view(console, "report")
        console.field("Prefix").fill("cart:")
        console.click("Make report")
        expect(console.group("Largest strings").get_by_role("link")).to_have_text(["cart:1"])


class SecuredCluster(QueriesTestCase):
    is_secured = True

    def test_a_user_queries_only_the_prefix_that_it_may_read(self):
        self.create_orders(3)
        self.add_user(self.first, "ada", grant("list read", prefix="order:"))
        console = self.open("queries", logs_in=False)
        console.log_in("ada", "ada")

        self.run_query(console, "select count(*) as orders from orders")
        expect(console.group("Rows").get_by_role("cell")).to_have_text("3")
        self.run_query(console, 'select key from "*"')
        expect(console.page.get_by_role("alert")).to_contain_text("'read'")
        console.click("Report")
        console.field("Prefix").fill("order:")
        console.click("Make report")
        expect(console.group("Largest strings")).to_contain_text("order:002")
        expect(console.top).not_to_contain_text("Unused indexes")


if __name__ == "__main__":
    unittest.main()
