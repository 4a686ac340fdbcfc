"""The page of feeds and links."""

import json
import re
import unittest

from console_support import ConsoleTestCase, expect
from harness.security import PLAIN, grant


def named(name):
    """Matches the row that begins with this name and a state."""
    return re.compile(f"^{name}(active|copying|paused|failing|lost|retrying|needs-rejoin|silent)")


class FeedsTestCase(ConsoleTestCase):
    def setUp(self):
        super().setUp()
        self.first = self.node("eu", *PLAIN, "--feeds-allowed-hosts", "127.0.0.1").start()
        if self.is_secured:
            self.secure(self.first)

    def start_other_site(self):
        self.other = self.node("us").start()
        self.assertEqual(self.other.http("PUT", "/v1/site/us").status, 200)
        self.api("PUT", "/v1/site/eu")

    def create_link(self, name, direction, prefix):
        link = {"to": f"http://127.0.0.1:{self.other.http_port}", "direction": direction, "prefix": prefix}
        self.api("PUT", f"/v1/links/{name}", link)
        self.wait_for_link(name)

    def wait_for_link(self, name):
        self.reach(lambda: self.first.http("POST", f"/v1/links/{name}/wait", {"timeout": "5s"},
                                           self.admins.get(self.first)).status == 200, "the link")  # fmt: skip


class OpenCluster(FeedsTestCase):
    def test_feeds_are_shown_paused_skipped_reset_and_dropped(self):
        console = self.open("feeds")
        console.sees("kvstore feed create", "kvstore site set eu && kvstore link create")
        self.check_view(console, "feeds-empty")
        # The node itself is the webhook's receiver, and has no such route.
        hook = {"webhook": f"http://127.0.0.1:{self.first.http_port}/hook", "secret": "whsec_" + "A" * 32}
        self.api("PUT", "/v1/feeds/hook", hook | {"prefix": "order:"})
        self.api("PUT", "/v1/feeds/orders", {"prefix": "order:", "start": "now", "collections": "changes"})
        self.api("PUT", "/v1/feeds/search", {"hold": "1s"})
        self.api("PUT", "/v1/keys/order:1", {"value": "paid"})

        expect(console.row("Feeds", named("hook"))).to_contain_text("failing")
        expect(console.group("Feeds").get_by_role("row").nth(1)).to_contain_text("searchlost")
        console.sees("older than its hold", "404", "element changes", "requests up to 1")
        self.check_view(console, "feeds")

        for button, state in (("Pause", "paused"), ("Resume", "active")):
            console.click_in_row("Feeds", named("orders"), f"{button}…")
            console.sees(f"kvstore feed {button.lower()} orders")
            console.submit(button)
            expect(console.row("Feeds", named("orders"))).to_contain_text(state)
        console.click_in_row("Feeds", named("orders"), "Skip…")
        self.check_view(console, "feed-skip")
        console.confirm("orders", "Skip")
        console.sees("Skipped 1 event, starting with the key order:1.")
        console.click("Close")
        generation = self.api("GET", "/v1/feeds/search")["generation"]
        for name, button in (("search", "Reset"), ("hook", "Drop")):
            console.click_in_row("Feeds", named(name), f"{button}…")
            console.confirm(name, button)
            expect(console.page.locator("dialog")).to_have_count(0)
        self.assertNotEqual(self.api("GET", "/v1/feeds/search")["generation"], generation)
        expect(console.row("Feeds", named("hook"))).to_have_count(0)

    def test_a_link_is_paused_shows_its_conflicts_and_is_dropped(self):
        self.start_other_site()
        self.create_link("us", "both", "cart:")
        self.create_link("config", "pull", "config/")
        console = self.open("feeds")
        expect(console.row("Links", named("config"))).to_contain_text("from site us")
        expect(console.row("Links", named("config"))).to_contain_text("in order, consistent")
        expect(console.row("Links", named("us"))).to_contain_text("key by key")

        console.click_in_row("Links", named("us"), "Pause…")
        console.submit("Pause")
        self.first.http("PUT", "/v1/keys/cart:7", {"value": "a book"})
        self.other.http("PUT", "/v1/keys/cart:7", {"value": "a pen"})
        console.click_in_row("Links", named("us"), "Resume…")
        console.submit("Resume")
        self.wait_for_link("us")
        console.click_in_row("Links", named("us"), "Conflicts")
        console.click_in_row("Conflicts", "cart:7", "Show")
        expect(console.row("Conflicts", "cart:7")).to_contain_text(re.compile("put on site us.*put on site eu.*a book"))
        self.check_view(console, "link-conflicts")
        console.click("Close")

        there = self.open("feeds", base=f"http://127.0.0.1:{self.other.http_port}/")
        expect(there.row("Links", named("us@eu"))).to_contain_text("eu, which owns the link")
        expect(there.button("Pause…")).to_have_count(0)
        there.page.close()
        self.other.kill()
        expect(console.row("Links", named("config"))).to_contain_text("retrying")
        self.check_view(console, "links")
        console.click_in_row("Links", named("us"), "Drop…")
        console.confirm("us", "Drop")
        console.sees("Dropped only here", "kvstore link drop us@eu")

    def test_a_link_to_a_site_that_has_lost_its_data_rejoins(self):
        self.other = self.node("us", "--durability", "memory")
        self.other.keep_ports()
        self.other.start().http("PUT", "/v1/site/us")
        self.api("PUT", "/v1/site/eu")
        self.api("PUT", "/v1/keys/cart:1", {"value": "v"})
        self.create_link("us", "both", "cart:")
        self.other.kill()
        self.other.start().http("PUT", "/v1/site/us")
        console = self.open("feeds")

        console.click_in_row("Links", "needs-rejoin", "Rejoin…")
        console.choose("Cause", "Site us was set back: keep the newest of both")
        console.sees("kvstore link rejoin us --send-all")
        self.check_view(console, "link-rejoin")
        console.confirm("us", "Rejoin")

        self.eventually(lambda: self.other.http("GET", "/v1/keys/cart:1").status == 200)

    def test_a_long_list_begins_with_those_in_trouble_and_can_be_searched(self):
        self.start_other_site()
        self.create_link("us", "push", "sales/")
        listed = self.api("GET", "/v1/links")
        listed["links"] = [listed["links"][0] | {"name": f"shop{number}"} for number in range(3000)]
        listed["links"][2000]["state"] = "retrying"
        console = self.open()
        console.page.route("**/v1/links", lambda route: route.fulfill(body=json.dumps(listed)))

        console.go("feeds")

        console.sees("Showing 50 of 3,000 links")
        expect(console.group("Links").get_by_role("row").nth(1)).to_contain_text("shop2000")
        console.field("Find a link").fill("shop2999")
        expect(console.group("Links").get_by_role("row")).to_have_count(2)


class SecuredCluster(FeedsTestCase):
    is_secured = True

    def test_buttons_follow_the_permissions_of_the_user(self):
        self.start_other_site()
        self.create_link("us", "both", "cart:")
        self.api("POST", "/v1/keyspaces", {"name": "gone"})
        for name, feed in (("own", {"prefix": "a:"}), ("foreign", {"prefix": "b:"}), ("orphan", {"keyspace": "gone"})):
            self.api("PUT", f"/v1/feeds/{name}", feed)
        self.api("DELETE", "/v1/keyspaces/gone")
        self.add_user(self.first, "olga", grant("observe operate", keyspace="*"), grant("read", "a:"))
        self.add_user(self.first, "ada", grant("observe", keyspace="*"), grant("read"))
        olga, ada = self.open("feeds", logs_in=False), self.open("feeds", logs_in=False)
        olga.log_in("olga", "olga")
        ada.log_in("ada", "ada")

        for console, table, row, button, is_enabled in (
            (olga, "Feeds", "own", "Drop…", True), (olga, "Feeds", "foreign", "Drop… needs read", False),
            (olga, "Links", "us", "Pause…", True), (olga, "Links", "us", "Conflicts needs read", False),
            (ada, "Feeds", "own", "Drop… needs operate", False), (ada, "Links", "us", "Conflicts", True),
            (ada, "Links", "us", "Pause… needs operate", False),
        ):  # fmt: skip
            found = console.row(table, named(row)).get_by_role("button").filter(has_text=re.compile(f"^{button}$"))
            expect(found).to_be_enabled(enabled=is_enabled)
        expect(olga.row("Feeds", named("foreign"))).to_contain_text("hidden in default")
        self.check_view(olga, "feeds-of-an-operator")

        admin = self.open("feeds")
        admin.click_in_row("Feeds", named("orphan"), "Drop…")
        admin.confirm("orphan", "Drop")
        expect(admin.page.locator("dialog")).to_have_count(0)
        admin.go("access?tab=roles")
        admin.click("Add a role…")
        admin.field("Name").fill("site")
        admin.field("Permissions").fill("read, link")
        admin.field("prefix").fill("cart:")
        admin.submit("Add")
        expect(admin.row("Roles", re.compile("^site"))).to_contain_text("read, link on cart:*")


if __name__ == "__main__":
    unittest.main()
