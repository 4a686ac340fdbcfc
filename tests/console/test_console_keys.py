"""The Keys page: browsing, editing, history and live changes."""

import re
import unittest

from console_support import ConsoleTestCase, expect, key_route
from harness.security import grant

ALL_BYTES = bytes(range(256))
MARKUP = '<img src=x onerror="console.error(1)"><script>console.error(2)</script>'


def tree_row(console, text):
    return console.page.get_by_role("treeitem").filter(has_text=text)


def save(console):
    console.click("Review…")
    console.submit("Save")


def start_collection(console, kind, key, rows):
    console.click("New key", kind)
    console.field("Key").fill(key)
    for number, row in enumerate(rows, 1):
        if number > 1:
            console.click("Add a row")
        for label, text in row.items():
            console.field(f"{label} {number}").fill(text)


class KeysOfOpenCluster(ConsoleTestCase):
    def setUp(self):
        super().setUp()
        self.start_cluster()
        self.client = self.redis()

    def test_folders_searches_and_the_scan_for_big_keys_find_keys(self):
        console = self.open("keys")
        console.sees("There are no keys here yet", "kvstore put greeting hello")
        self.client.pipeline([("SET", f"user:{number:03}", f"name {number}") for number in range(450)])
        self.client("MSET", "cart:eu:7", '{"id":12345678901234567890,"qty":1}', "cart:big", "x" * 5000)

        console.click("Refresh")
        for name in ("cart:", "cart:eu:", "cart:eu:7"):
            tree_row(console, name).last.click()
        expect(console.group("Value")).to_contain_text('"id": 12345678901234567890')
        self.check_view(console, "keys")
        console.click("Hex")
        expect(console.group("Value")).to_contain_text("7b 22 69 64")

        tree_row(console, "user:").click()
        expect(tree_row(console, "user:000")).to_be_visible()
        console.page.keyboard.press("End")
        expect(tree_row(console, "Show more")).to_be_visible()
        console.page.keyboard.press("Enter")
        expect(tree_row(console, "user:200")).to_be_visible()
        console.page.keyboard.press("PageDown")
        expect(tree_row(console, "user:205")).to_be_attached()
        console.click("Scan for big keys")
        console.sees("450 keys")

        for mode, text, found in (("Key contains", "u:7", "cart:eu:7"), ("Value contains", "name 449", "user:449")):
            console.choose("Search mode", mode)
            console.page.get_by_role("searchbox").fill(text)
            expect(console.page.get_by_role("treeitem")).to_have_text([re.compile(found)])
        console.go("keys?search=big")
        console.click("Search inside the names")
        expect(tree_row(console, "cart:big")).to_be_visible()
        console.go("keys?search=cart")
        console.choose("Delimiter", "No folders")
        expect(console.page.get_by_role("treeitem")).to_have_text([re.compile("cart:big"), re.compile("cart:eu:7")])

    def test_a_star_is_a_wildcard_unless_it_is_escaped(self):
        self.client.pipeline([("SET", key, "a*b") for key in ("user:1", "user:1:roles", "user:*", "roles:user:2")])
        self.client.pipeline([("SET", f"many:{number:04}:x", "v") for number in range(1000)])
        self.client("SET", "many:x:z", "")
        console = self.open("keys?delimiter=none")

        for mode, text, found in (
            ("Key starts with", "user:*", ["user:*", "user:1", "user:1:roles"]),
            ("Key starts with", "user:\\*", ["user:*"]),
            ("Key starts with", "user:*:roles", ["user:1:roles"]),
            ("Key starts with", "*roles", ["roles:user:2", "user:1:roles"]),
            ("Key starts with", "m*:x*z", ["many:x:z"]),
            ("Key contains", "roles*user", ["roles:user:2"]),
            ("Key contains", "\\*", ["user:*"]),
            ("Value contains", "a*b", ["roles:user:2", "user:*", "user:1", "user:1:roles"]),
        ):
            console.choose("Search mode", mode)
            console.page.get_by_role("searchbox").fill(text)
            expect(console.page.get_by_role("treeitem").locator(".name")).to_have_text(found)

        console.go("keys?search=user:*:roles")
        expect(console.page.get_by_role("treeitem")).to_have_count(1)
        expect(console.button("Delete keys…")).to_have_count(0)
        self.check_view(console, "search")
        console.page.keyboard.press("Control+k")
        console.page.keyboard.type("roles:*")
        expect(console.top.get_by_role("option")).to_have_text([re.compile("roles:user:2")])

    def test_a_key_of_every_type_is_created(self):
        console = self.open("keys")
        for kind, key, rows, read, expected in (
            ("Hash", "..", [{"Field": "f", "Value": MARKUP}], ("HGETALL",), [b"f", MARKUP.encode()]),
            ("List", "list", [{"Value": "a\\n"}, {"Value": ""}], ("LRANGE", 0, -1), [b"a\\n", b""]),
            ("Set", "set", [{"Member": "é"}], ("SMEMBERS",), ["é".encode()]),
            ("Sorted set", "zset", [{"Score": "2", "Member": "a"}, {"Score": "-inf", "Member": "b"}],
             ("ZRANGE", 0, -1), [b"b", b"a"]),
            ("Stream", "stream", [{"Field": "f", "Value": "1"}, {"Field": "g", "Value": "2"}], ("XLEN",), 1),
        ):  # fmt: skip
            start_collection(console, kind, key, rows)
            console.choose("Expiry", "Expires after")
            if kind == "Sorted set":
                self.check_view(console, "new-collection")
            save(console)
            expect(console.page.get_by_role("heading", name=key, exact=True)).to_be_visible()
            expect(console.group("Elements")).to_be_visible()
            self.assertEqual(self.client(read[0], key, *read[1:]), expected)
            self.assertGreater(self.client("TTL", key), 3000)
        self.client("XADD", "stream", "*", "f", "3")
        self.assertEqual(self.client("XRANGE", "stream", "-", "+")[0][1], [b"f", b"1", b"g", b"2"])

    def test_a_new_collection_replaces_a_key_only_when_asked(self):
        self.api("POST", "/v1/keyspaces", {"name": "other"})
        self.api("PUT", "/v1/keys/k?keyspace=other", {"value": "theirs"})
        console = self.open("keys?keyspace=other")
        start_collection(console, "Sorted set", "k", [{"Score": "x", "Member": "a"}, {"Score": "1", "Member": "a"}])
        console.click("Review…")
        console.sees('"a" is there twice')
        console.page.get_by_label("Escapes").check()
        console.field("Member 2").fill("\\xff")
        console.click("Review…", "Save")
        console.sees("is not a number")
        console.click("Close")
        console.field("Score 1").fill("0")

        console.click("Review…", "Save")

        console.sees("This key exists", "+ theirs")
        self.assertEqual(self.api("GET", "/v1/keys/k?keyspace=other")["value"], "theirs")
        self.check_view(console, "new-collection-conflict")
        console.submit("Overwrite their version")
        items = self.api("GET", "/v1/elements/k?keyspace=other")["items"]
        self.assertEqual(items, [{"name": "a", "score": "0"}, {"name_base64": "/w==", "score": "1"}])

    def test_a_prefix_is_counted_deleted_and_restored(self):
        self.client.pipeline([("SET", f"a:{number}", "v") for number in range(2500)])
        self.client.pipeline([("HSET", "a:hash", "f", "v"), ("SET", "a", "stays"), ("SET", "b:1", "stays")])
        console = self.open("keys")
        expect(tree_row(console, "b:")).to_be_visible()
        expect(console.button("Delete keys…")).to_have_count(0)
        tree_row(console, "a:").click()

        console.click("Delete keys…")
        console.sees("This would delete 2,501 keys", "kvstore delete --keyspace default --prefix a:")
        self.assertEqual(self.client("DBSIZE"), 2503)
        self.check_view(console, "delete-prefix")
        console.confirm("a:", "Delete")
        console.sees("Deleted 2,501 keys under “a:”")
        expect(console.page.get_by_role("treeitem").locator(".name")).to_have_text(["a", "b:"])
        self.check_view(console, "deleted-prefix")

        self.client("SET", "a:1", "newer")
        console.click("Undo the delete…")
        console.sees("This would restore 2,500 keys")
        self.check_view(console, "undo-delete")
        console.click("Restore")
        console.sees("Restored 2,500 keys")
        self.assertEqual(self.client("MGET", "a:0", "a:1"), [b"v", b"newer"])
        self.assertEqual(self.client("HGET", "a:hash", "f"), b"v")

    def test_a_key_is_created_edited_with_its_ttl_deleted_and_restored(self):
        console = self.open("keys")
        console.click("New key")
        console.field("Key").fill("session:1")
        console.field("Value").fill("first")
        console.choose("Expiry", "Expires after")
        self.check_view(console, "editor")
        save(console)
        console.sees(re.compile("Expires ?in (59|1 ?h)"))

        console.click("Edit")
        console.field("Value").fill("second")
        save(console)
        self.assertEqual(self.client("GET", "session:1"), b"second")
        self.assertGreater(self.client("TTL", "session:1"), 3000)

        console.click("History")
        expect(console.page.get_by_role("list", name="Versions").get_by_role("listitem")).to_have_count(2)
        self.check_view(console, "history")
        console.click("Restore this version…")
        console.submit("Restore")
        console.sees("Restored.")
        self.assertEqual(self.client("GET", "session:1"), b"first")

        expect(console.page.get_by_role("list", name="Versions").get_by_role("listitem")).to_have_count(3)
        console.click("Delete…")
        console.submit("Delete")
        self.assertIsNone(self.client("GET", "session:1"))
        console.sees("This key does not exist")
        console.click("Restore this version…")
        console.submit("Restore")
        self.assertIsNotNone(self.client("GET", "session:1"))

    def test_a_concurrent_change_is_shown_and_not_overwritten_unasked(self):
        self.client("SET", "k", "base")
        console = self.open(key_route("k"))
        console.click("Edit")
        console.field("Value").fill("mine")
        self.client("SET", "k", "theirs")

        console.click("Review…", "Save")

        expect(console.group("Their change")).to_contain_text("+ theirs")
        expect(console.group("Your change")).to_contain_text("+ mine")
        self.assertEqual(self.client("GET", "k"), b"theirs")
        self.check_view(console, "conflict")
        console.submit("Overwrite their version")
        self.assertEqual(self.client("GET", "k"), b"mine")

        expect(console.group("Value")).to_have_text("mine")
        console.click("Delete…")
        self.client("SET", "k", "newer")
        console.click("Delete")
        console.sees("was not deleted")
        self.assertEqual(self.client("GET", "k"), b"newer")

    def test_the_past_is_browsed_and_a_prefix_is_returned_to_it(self):
        self.client("MSET", "a:1", "good", "a:2", "good", "b", "good")
        written_ms = self.api("GET", "/v1/key?key=b")["modified_ms"]
        # The form has whole seconds.
        before_ms = (written_ms // 1000 + 1) * 1000
        self.reach(lambda: self.api("GET", "/v1/time")["now_ms"] > before_ms + 10, "the next second")
        self.client.pipeline([("DEL", "a:1"), ("MSET", "a:2", "bad", "a:3", "bad", "b", "later")])

        console = self.open(key_route("a:2", at=str(before_ms)))
        expect(console.group("Value")).to_have_text("good")
        expect(tree_row(console, "a:1")).to_be_visible()
        self.check_view(console, "past")
        tree_row(console, "a:").first.click()
        console.click("Undo changes…", "Preview")
        console.sees("This would restore 2 keys, and delete 1 key")
        self.assertEqual(self.client("GET", "a:2"), b"bad")
        console.click("Undo")
        console.sees("Restored 2 keys")
        self.assertEqual(self.client("MGET", "a:1", "a:2", "a:3", "b"), [b"good", b"good", None, b"later"])

        console.click("Close", "Back to now")
        console.page.get_by_role("slider").press("ArrowLeft")
        console.sees("You see the keys as they were")

    def test_live_shows_changes_and_says_how_many_it_skipped(self):
        self.client("SET", "k", "0")
        console = self.open(key_route("k"))
        console.page.get_by_label("Live").check()
        self.eventually(lambda: self.client("INCR", "k") and console.row("Live changes", "put").count())

        self.client.pipeline([("SET", f"many:{number}", "v") for number in range(3000)] + [("SET", "k", "last")])

        expect(console.group("Value")).to_have_text("last")
        expect(tree_row(console, "many:")).to_be_visible()
        console.sees(re.compile(r"older changes skipped"))
        self.check_view(console, "live")

    def test_collections_are_paged_and_changed(self):
        self.client("HSET", "hash", *(word for number in range(1000) for word in (f"f{number:03}", number)))
        self.client.pipeline([
            ("SADD", "set", "old"), ("ZADD", "zset", 1, "old"), ("RPUSH", "list", "old"),
            ("XADD", "stream", "1-1", "field", "old"),
        ])  # fmt: skip
        console = self.open(key_route("hash"))
        first = console.group("Elements").get_by_role("cell").first.inner_text()
        console.click("Next")
        console.sees("Page 2")
        expect(console.row("Elements", first)).to_have_count(0)
        field = console.group("Elements").get_by_role("cell").first.inner_text()
        console.click_in_row("Elements", field, "Change…")
        console.field("Value").fill("new\\x00")
        console.submit("Change")
        self.assertEqual(self.client("HGET", "hash", field), b"new\0")
        self.check_view(console, "collection")
        console.click("Expiry…")
        console.field("Time to live").fill("2h")
        console.submit("Set")
        self.assertGreater(self.client("TTL", "hash"), 7000)

        for key, fields, read, expected in (
            ("set", {"Member": "new"}, ("SMEMBERS", "set"), [b"new"]),
            ("zset", {"Score": "2.5", "Member": "new"}, ("ZRANGE", "zset", 0, -1, "WITHSCORES"), [b"new", b"2.5"]),
            ("list", {"Value": "new"}, ("LRANGE", "list", 0, -1), [b"new"]),
            ("stream", {"Field": "f", "Value": "new"}, ("XRANGE", "stream", "-", "1-1"), []),
        ):
            console.go(key_route(key))
            expect(console.row("Elements", "old")).to_be_visible()
            console.click("Add an element…")
            for label, text in fields.items():
                console.field(label).fill(text)
            console.submit("Add")
            expect(console.row("Elements", "new")).to_be_visible()
            console.click_in_row("Elements", "old", "Remove…")
            console.submit("Remove")
            self.assertEqual(self.client(*read), expected)
            expect(console.row("Elements", "old")).to_have_count(0)

    def test_a_change_of_an_element_affects_only_what_was_shown(self):
        self.client.pipeline([("HSET", "hash", "f", "old"), ("RPUSH", "list", "a", "b", "a", "c")])
        console = self.open(key_route("hash"))
        console.click_in_row("Elements", "old", "Change…")
        console.field("Value").fill("mine")
        self.client("HSET", "hash", "f", "theirs")

        console.click("Change")
        console.sees("Somebody has changed this element meanwhile")
        console.click("Close", "Add an element…")
        console.field("Field").fill("f")
        console.click("Add")
        console.sees("This element exists already")
        self.assertEqual(self.client("HGET", "hash", "f"), b"theirs")

        console.click("Close")
        console.go(key_route("list"))
        expect(console.button("Remove…")).to_have_count(4)
        console.button("Remove…").nth(2).click()
        console.submit("Remove")
        self.assertEqual(self.client("LRANGE", "list", 0, -1), [b"a", b"b", b"c"])

    def test_a_draft_outlasts_another_page_and_the_expiry_of_its_key(self):
        self.client("SET", "k", "old", "EX", 1000)
        console = self.open(key_route("k"))
        console.click("Edit")
        console.field("Value").fill("draft")
        console.go("charts")
        console.sees("Latency")
        self.client("DEL", "k")

        console.go(key_route("k"))
        console.sees("This is your unsaved draft")
        console.click("Review…", "Save")
        console.sees("has expired or was deleted", "It expires after 1000 seconds")
        console.submit("Create it again")

        self.assertEqual(self.client("GET", "k"), b"draft")
        self.assertGreater(self.client("TTL", "k"), 0)


class KeysOfSecuredCluster(KeysOfOpenCluster):
    is_secured = True

    def test_a_user_deletes_only_a_prefix_that_it_may_write(self):
        self.client("MSET", "a:own:1", "v", "a:other", "v")
        self.add_user(self.first, "ada", grant("list read", prefix="a:"), grant("write", prefix="a:own:"))
        console = self.open("keys?search=a:*", logs_in=False)
        console.log_in("ada", "ada")
        expect(console.button("Delete keys… · needs write")).to_be_disabled()

        tree_row(console, "a:own:").click()
        console.click("Delete keys…")
        console.sees("This would delete 1 key.")
        console.confirm("a:own:", "Delete")

        console.sees("Deleted 1 key under")
        self.assertEqual(self.client("KEYS", "*"), [b"a:other"])


class UnusualKeys(ConsoleTestCase):
    def setUp(self):
        super().setUp()
        self.start_cluster()
        self.client = self.redis()

    def append_in_editor(self, console):
        console.click("Edit")
        console.field("Value").press("Control+End")
        console.page.keyboard.type("!")
        save(console)

    def test_any_bytes_stay_text_and_an_edit_changes_no_other_byte(self):
        records = {
            MARKUP.encode(): MARKUP.encode(),
            b"all" + ALL_BYTES.replace(b":", b""): ALL_BYTES,
            b".": b"line\r\nends\rstay\n",
            b"..": "\ufeffbom \u202eright to left \u200b \\x41 \\".encode(),
            b"javascript%2F#?&=+ ": b'\n {"a" : 1.0, "a": "\\ud800"} ',
            b"half \xe2\x82": b"\xed\xa0\x80 \xf0\x9f\x98\x80 \xc0\xaf",
        }
        self.client.pipeline([("SET", key, value) for key, value in records.items()])
        console = self.open("keys?delimiter=none")
        rows = console.page.get_by_role("treeitem")
        expect(rows).to_have_count(len(records))

        for at, key in enumerate(sorted(records)):
            rows.nth(at).click()
            console.page.reload()
            self.append_in_editor(console)
            self.assertEqual(self.client("GET", key), records[key] + b"!")

        self.assertEqual(self.client("DBSIZE"), len(records))
        tree_row(console, MARKUP).click()
        expect(console.group("Value")).to_have_text(MARKUP + "!")
        expect(console.page.locator("main img, main script")).to_have_count(0)
        rows.nth(1).click()
        expect(console.group("Value")).to_contain_text("\\u{202e}right to left")
        self.check_view(console, "bytes")

    def test_a_value_of_16_mib_is_previewed_downloaded_and_edited_in_parts(self):
        value = b"0123456789abcde\n" * (2**20 - 1) + b"last \xff line 15b"
        self.client("SET", "large", value)
        console = self.open(key_route("large"))
        console.sees("These are the first 64")

        console.top.get_by_role("button", name="Load all").click()
        console.page.get_by_role("spinbutton").fill("64")
        expect(console.group("Value")).to_contain_text("last \\xff line")
        with console.page.expect_download() as download:
            console.click("Download")
        self.append_in_editor(console)

        self.assertTrue(download.value.path().read_bytes() == value)
        self.assertTrue(self.client("GET", "large") == value + b"!")
        self.client("SET", "large", "short")
        console.click("Refresh")
        expect(console.group("Value")).to_have_text("short")

    def test_a_quorum_keyspace_has_a_flat_list_and_a_ring(self):
        self.api("POST", "/v1/keyspaces", {"name": "carts", "replication": "quorum"})
        target = "/v1/keys/cart:1?keyspace=carts"
        self.reach(lambda: self.first.http("PUT", target, {"value": "one"}).status < 300, "the ring")
        console = self.open("keys")
        console.choose("Keyspace", "carts")

        tree_row(console, "cart:1").click()
        self.append_in_editor(console)

        self.assertEqual(self.api("GET", "/v1/key?keyspace=carts&key=cart:1")["value"], "one!")
        console.click("New key")
        expect(console.group("Type")).to_have_count(0)
        console.field("Key").fill("cart:1")
        console.click("Review…", "Save")
        console.sees("This key exists", "+ one!")
        console.click("Close", "Cancel")
        console.click("Delete…")
        console.confirm("cart:1", "Delete")
        console.sees("does not exist")
        self.api("PUT", "/v1/keys/old:1?keyspace=carts", {"value": "v"})
        console.go("keys?keyspace=carts&search=old:*")
        console.click("Delete keys…")
        console.sees("This cannot be undone", "This would delete 1 key.")
        console.confirm("old:", "Delete")
        console.sees("Deleted 1 key under", "No key starts with this")
        expect(console.button("Undo the delete…")).to_have_count(0)
        console.go("shards")
        expect(console.group("Ring of carts").get_by_role("row")).to_have_count(4)
        self.check_view(console, "ring")
        console.click("Repair…", "Repair")
        console.sees("Repaired")


if __name__ == "__main__":
    unittest.main()
