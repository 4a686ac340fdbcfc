"""Logging in, the Access page, and what a user with few permissions sees."""

import re
import unittest

from console_support import Console, ConsoleTestCase, expect, key_route
from harness.security import basic, bearer, grant

PAGES = ("overview", "shards", "charts", "activity", "keys", "queries", "feeds", "backups", "access")


class Access(ConsoleTestCase):
    is_secured = True

    def setUp(self):
        super().setUp()
        self.start_cluster()

    def status_of(self, header, key="a:1"):
        return self.first.http("GET", f"/v1/keys/{key}", None, header).status

    def test_a_login_is_shared_by_tabs_uses_no_cookie_and_ends_in_all(self):
        self.add_user(self.first, "ada", grant("list read"))
        console = self.open(logs_in=False)
        console.log_in("ada", "wrong")
        expect(console.page.get_by_role("alert")).to_be_visible()
        self.check_view(console, "login")
        console.log_in("ada", "ada")
        console.sees("All keys in default")
        expect(console.page.get_by_role("button", name="New key")).to_be_disabled()
        console.sees("needs write")

        other = Console(console.page.context.new_page(), console.base)
        other.go("shards")
        other.sees("This page needs the permission 'observe'")
        self.assertEqual(console.page.context.cookies(), [])
        self.assertNotIn("token", console.page.evaluate("JSON.stringify(localStorage)"))
        other.click("Log out")
        expect(console.field("User")).to_be_visible()

    def test_keys_are_edited_and_followed_over_tls(self):
        self.redis()("SET", "k", "old")
        console = self.open(key_route("k", live="1"), base=f"https://127.0.0.1:{self.first.http_port}/")

        console.click("Edit")
        console.field("Value").fill("new")
        console.click("Review…")
        console.submit("Save")

        client = self.redis()
        self.assertEqual(client("GET", "k"), b"new")
        self.eventually(lambda: client("SET", "other", "v") and console.row("Live changes", "other").count())

    def test_a_draft_survives_the_end_of_its_login(self):
        self.add_user(self.first, "ada", grant("list read write"))
        self.redis()("SET", "k", "old")
        console = self.open(key_route("k"), logs_in=False)
        console.log_in("ada", "ada")
        console.click("Edit")
        console.field("Value").fill("draft")

        password = self.api("PATCH", "/v1/security/users/ada", {"password": True})["password"]

        console.sees("Your login has ended")
        self.check_view(console, "login-ended")
        console.log_in("ada", password)
        console.click("Review…")
        console.submit("Save")
        self.assertEqual(self.redis()("GET", "k"), b"draft")

    def test_users_and_roles_are_managed(self):
        console = self.open("access?tab=roles")
        console.click("Add a role…")
        console.field("Name").fill("carts")
        console.field("Permissions").fill("read")
        console.field("prefix").fill("a:")
        console.submit("Add")
        console.click_in_row("Roles", "carts", "Grant…")
        console.field("Permissions").fill("observe")
        console.submit("Grant")
        expect(console.row("Roles", "carts")).to_contain_text("observe")
        self.check_view(console, "roles")

        console.click("Users", "Add a user…")
        console.field("Name").fill("ada")
        console.choose("Role", "carts")
        self.check_view(console, "add-user")
        console.click("Add")
        ada = basic("ada", console.secret())
        self.assertEqual((self.status_of(ada), self.status_of(ada, "b")), (404, 403))
        self.check_view(console, "users")
        ada_row = re.compile("^ada")
        for button, status in (("Grant", 404), ("Disable", 401), ("Enable", 404), ("Revoke", 403)):
            console.click_in_row("Users", ada_row, f"{button}…")
            if button == "Revoke":
                console.choose("Role", "reader")
            console.submit(button)
            self.assertEqual(self.status_of(ada, "b"), status, button)
        console.click_in_row("Users", ada_row, "New password…")
        console.confirm("ada", "Generate")
        renewed = basic("ada", console.secret())
        self.assertEqual((self.status_of(ada), self.status_of(renewed)), (401, 404))

        console.click("Roles")
        console.click_in_row("Roles", "carts", "Revoke…")
        console.choose("Grant", "read on a:*")
        console.submit("Revoke")
        self.assertEqual(self.status_of(renewed), 403)
        for tab, name in (("Users", "ada"), ("Roles", "carts")):
            console.click(tab)
            console.click_in_row(tab, re.compile(f"^{name}"), "Remove…")
            console.confirm(name, "Remove")
            expect(console.page.locator("dialog")).to_have_count(0)
            expect(console.row(tab, re.compile(f"^{name}"))).to_have_count(0)

    def test_api_keys_certificates_and_the_audit_log(self):
        console = self.open("access?tab=keys")
        console.click("Create an API key…")
        console.field("Name").fill("reports")
        console.field("Expires after").fill("90d")
        console.click("Create")
        key = console.secret()
        self.check_view(console, "api-keys")
        other = self.open("access", logs_in=False)
        other.click("API key or token")
        other.page.get_by_label("API key or JSON Web Token").fill(f" {key} ")
        other.click("Log in")
        expect(other.row("Your permissions on keys", "read")).to_contain_text("all")
        self.check_view(other, "own-permissions")
        console.click_in_row("API keys", "reports", "Revoke…")
        console.confirm("reports", "Revoke")
        other.sees("Your login has ended")
        self.assertEqual(self.status_of(bearer(key)), 401)

        console.click("Certificates")
        fingerprint = console.row("Certificates", "n2").locator("code").inner_text()
        self.check_view(console, "certificates")
        console.click("Replace…")
        console.submit("Replace")
        self.eventually(lambda: fingerprint not in str(self.api("GET", "/v1/certificates")))

        self.add_user(self.first, "ada")
        self.eventually(lambda: self.nodes[2].http("GET", "/v1/keys/k", None, basic("ada", "ada")).status == 403)
        console.click("Audit")
        self.eventually(lambda: console.click("Refresh") or console.row("Audit records", "ada").count() > 1)
        self.check_view(console, "audit")
        console.field("Only this user").fill("ada")
        expect(console.row("Audit records", "admin")).to_have_count(0)
        expect(console.row("Audit records", "refusal").first).to_contain_text("n3")
        console.click("Verify…", "Verify")
        console.sees(re.compile(r"n3: \d+ records?, unchanged"))

    def test_a_user_with_one_prefix_gets_no_other_key_on_any_page(self):
        self.api("POST", "/v1/keyspaces", {"name": "orders", "split_at": ["secret-bound"]})
        self.add_user(self.first, "ada", grant("list read write", "mine:", "*"), grant("observe", keyspace="*"))
        self.api("PUT", "/v1/feeds/others", {"prefix": "secret:"})
        client = self.redis()
        client("MSET", "mine:1", "v", "secret:1", "v", "a-secret", "v" * 1000)
        client("EVAL", "redis.call('SET', KEYS[1], 1) for i = 1, 3e7 do end", 1, "secret:slow")
        load = [("GET", key) for key in ("secret:1", "a-secret", "mine:1")] * 200
        console = self.open(logs_in=False)
        responses = []
        console.page.on("requestfinished", lambda request: "/v1/" in request.url and responses.append(request))
        console.log_in("ada", "ada")

        console.go("activity")
        self.eventually(lambda: client.pipeline(load) and console.row("Hot keys", "mine:1").count())
        expect(console.row("Hot keys", "hidden, in shard")).to_have_count(2)
        expect(console.row("Slow requests", "hidden").first).to_be_visible()
        expect(console.page.get_by_role("img", name="Heat map")).to_be_visible()
        console.click("Scan for big keys")
        console.sees("1 key,")
        for route in (*PAGES, "keys?mode=value&search=v", "keys?live=1"):
            console.go(route)
            console.sees(route.split("?")[0].title())
            expect(console.page.locator(".loading")).to_have_count(0)
        self.eventually(
            lambda: client("MSET", "secret:2", 1, "mine:2", 1) and console.row("Live changes", "mine:2").count()
        )

        expect(console.top).not_to_contain_text("secret")
        leaks = [request.url for request in responses if b"secret" in request.response().body()]
        self.assertGreater(len(responses), 20)
        self.assertEqual(leaks, [])


class OpenCluster(ConsoleTestCase):
    def test_the_page_says_that_it_is_not_secured_and_asks_for_a_login_once_it_is(self):
        self.start_cluster()
        console = self.open()
        console.page.get_by_role("link", name="Not secured").click()
        console.sees("kvstore security enable")
        self.check_view(console, "not-secured")

        self.secure(*self.nodes)

        console.sees("This cluster now needs a login")


if __name__ == "__main__":
    unittest.main()
