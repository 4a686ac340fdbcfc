"""Overview, Shards, Charts, Activity and Backups, and their actions."""

import os
import re
import unittest

from console_support import ConsoleTestCase, expect


class PagesOfOpenCluster(ConsoleTestCase):
    def setUp(self):
        super().setUp()
        self.start_cluster()
        self.client = self.redis()

    def member(self, name):
        return next(each for each in self.api("GET", "/v1/cluster/members")["members"] if each["name"] == name)

    def shard(self):
        return next(each for each in self.api("GET", "/v1/cluster/shards")["shards"] if each["keyspace"] == "default")

    def test_the_overview_shows_nodes_with_their_logs_and_drains_one(self):
        console = self.open()
        expect(console.page.get_by_role("heading", level=1)).to_contain_text("3 nodes")
        expect(console.page.locator(".tile")).to_have_count(3)
        self.check_view(console, "overview")

        console.page.locator(".tile", has_text="n2").click()
        console.click("Show the log")
        expect(console.group("Log, the newest line first")).to_contain_text("n2")
        self.check_view(console, "node")
        console.click("Drain…")
        console.sees("n2 can stop safely", "kvstore node drain n2")
        console.click("Drain")
        self.eventually(lambda: self.member("n2")["state"] == "draining")
        console.page.reload()
        console.click("Undrain…", "Undrain")
        self.eventually(lambda: self.member("n2")["state"] == "active")
        console.go("overview")
        expect(console.page.locator(".events")).to_contain_text("n2")

    def test_shards_are_filtered_and_get_another_leader(self):
        self.api("POST", "/v1/keyspaces", {"name": "orders", "split_at": ["g", "p"]})
        console = self.open("shards")
        expect(console.row("Shards", "orders").filter(has_text="Healthy")).to_have_count(3)
        for measure in ("Load", "Size", "Leader"):
            console.click(measure)
        self.check_view(console, "shards")

        console.page.get_by_role("img", name="The shards of default").click()
        expect(console.row("Shards", "orders")).to_have_count(0)
        wanted = next(name for name in ("n1", "n2") if self.member(name)["id"] != self.shard()["leader"])
        console.click_in_row("Shards", "default", "Leader…")
        console.choose("Leader", wanted)
        console.click("Set the leader")
        expect(console.page.get_by_role("row").filter(has_text="default")).to_contain_text(f"{wanted} leads")

    def test_charts_and_activity_show_the_load_and_its_hot_key(self):
        console = self.open("activity")
        mix = [("GET", "the-hot-key" if number % 20 == 0 else f"cold:{number}") for number in range(2000)]
        first_row = console.group("Hot keys").get_by_role("row").nth(1)
        self.eventually(lambda: self.client.pipeline(mix) and first_row.filter(has_text="the-hot-key").count())
        hottest = console.page.get_by_role("link", name="the-hot-key")
        heat_map = console.page.get_by_role("img", name="Heat map")
        expect(heat_map).to_be_visible()
        self.client("EVAL", "redis.call('SET', KEYS[1], 1) for i = 1, 3e7 do end", 1, "slow-key")
        expect(console.row("Slow requests", "slow-key")).to_be_visible()
        console.click("Scan for big keys")
        expect(console.row("Largest strings", "slow-key")).to_be_visible()
        self.check_view(console, "activity")

        console.go("overview")
        self.eventually(lambda: self.client.pipeline([*mix, *[("GET", "the-hot-key")] * 200]) and hottest.count())
        console.page.get_by_role("link", name="See the activity").click()
        heat_map.click()
        console.sees("The lists show")
        console.click("Show all")
        console.page.get_by_label("As table").check()
        console.group("Key ranges").get_by_role("button", name="Select").last.click()
        expect(console.row("Hot keys", "the-hot-key")).to_be_visible()

        console.go("charts?window=5m")
        expect(console.page.locator(".chart")).to_have_count(6)
        self.check_view(console, "charts")
        for topic, title in (("Resources", "Disk used"), ("Replication", "Shards led"), ("Traffic", "Client errors")):
            console.click(topic)
            console.sees(title)
        console.choose("Nodes", "n1")
        console.page.get_by_label("Maxima").check()
        console.page.get_by_label("As tables").check()
        expect(console.group("Requests")).to_contain_text(re.compile(r"[1-9][0-9.]* ?k?/s"))
        self.check_view(console, "chart-tables")

    def test_a_backup_is_made_verified_restored_and_deleted(self):
        self.client("SET", "k", "saved")
        console = self.open("backups")
        console.sees("This cluster has no backups")
        self.check_view(console, "no-backups")
        console.click("Choose a repository…")
        console.field("A directory").fill(str(self.folder / "backups"))
        console.submit("Choose")
        console.click("Back up now…")
        console.field("Name").fill("monday")
        console.submit("Create")
        expect(console.row("Jobs", "monday")).to_contain_text("done")
        console.click("Verify…")
        console.submit("Verify")
        expect(console.row("Jobs", "verify")).to_contain_text("done")
        self.client("SET", "k", "changed")

        console.click_in_row("Named backups", "monday", "Restore…")
        console.submit("Restore")
        expect(console.row("Jobs", "as default-restored")).to_contain_text("done")
        self.assertEqual(self.api("GET", "/v1/key?keyspace=default-restored&key=k")["value"], "saved")

        console.click("Schedule…")
        console.submit("Schedule")
        console.sees("a full one every", re.compile(r"Newest restore point ?\d"))
        self.reach(lambda: console.click("Refresh") or console.row("Restorable times", "any second").count(), "a span")
        self.check_view(console, "backups")
        console.page.get_by_role("button", name="Restore default to a time").last.press("Enter")
        console.field("Name of the new keyspace").fill("newest")
        console.submit("Restore")
        expect(console.row("Jobs", "as newest")).to_contain_text("done")
        self.assertEqual(self.api("GET", "/v1/key?keyspace=newest&key=k")["value"], "changed")

        console.click_in_row("Named backups", "monday", "Delete…")
        console.confirm("monday", "Delete")
        expect(console.group("Named backups")).to_have_count(0)
        console.click("Stop…")
        console.confirm("stop", "Stop")
        console.sees(re.compile("Continuous backups ?off"))

    def test_the_prompt_runs_commands_and_the_palette_jumps(self):
        console = self.open("keys")
        console.sees("All keys in default")
        keyboard, replies = console.page.keyboard, console.page.get_by_role("log")
        keyboard.press("`")
        for line, reply in (
            ('SET "a b" "\\xff<b>"', "OK"), ("GET 'a b'", '"\\xff<b>"'), ("BLPOP x 0", "can block"),
            ("INCRBY n 9007199254740993", "(integer) 9007199254740993"), ('GET "open', "A quote is not closed"),
        ):  # fmt: skip
            console.field("Command").fill(line)
            keyboard.press("Enter")
            expect(replies.locator("> div").last).to_contain_text(reply)
        self.assertEqual(self.client("GET", "a b"), b"\xff<b>")
        keyboard.type("flushd")
        console.sees("FLUSHDB")
        self.check_view(console, "prompt")

        keyboard.press("Control+k")
        keyboard.type("a ")
        expect(console.page.get_by_role("option").filter(has_text="a b")).to_be_visible()
        self.check_view(console, "palette")
        console.page.get_by_role("option").filter(has_text="a b").click()
        expect(console.group("Value")).to_have_text("\\xff<b>")

        console.field("Command").press("Tab")
        keyboard.press("Enter")
        console.sees("Delete all keys of database 0")
        self.assertEqual(self.client("DBSIZE"), 2)
        console.confirm("FLUSHDB", "Delete all")
        self.eventually(lambda: self.client("DBSIZE") == 0)
        console.click("Close", "Dark theme", "Use UTC")
        console.page.reload()
        expect(console.page.locator("html")).to_have_attribute("data-theme", "dark")
        console.sees("Use local time")


class PagesOfSecuredCluster(PagesOfOpenCluster):
    is_secured = True


class PromptKeyspace(ConsoleTestCase):
    def test_the_prompt_uses_the_keyspace_on_the_screen_or_refuses(self):
        self.start_cluster()
        client = self.redis()
        client.pipeline([["SELECT", 1], ["MSET", "k", 1, "other", "one"], ["SELECT", 0], ["SET", "k", "zero"]])
        self.api("POST", "/v1/keyspaces", {"name": "shop"})
        console = self.open("keys?keyspace=redis/1")
        console.sees("All keys in redis/1")
        console.page.keyboard.press("`")

        def run(line, reply):
            console.field("Command").fill(line)
            console.page.keyboard.press("Enter")
            expect(console.page.get_by_role("log").locator("> div").last).to_contain_text(reply)

        run("DEL k", "(integer) 1")
        self.assertEqual(client("GET", "k"), b"zero")

        console.page.evaluate("location.hash = '#/keys?keyspace=shop'")
        console.sees("shop >")
        run("DEL k", "is not a Redis database")
        self.api("PATCH", "/v1/keyspaces/shop", {"database": 5})
        run("SET numbered 'in the shop'", "OK")
        run("SELECT 0", "OK")
        run("GET k", '"zero"')
        run("SELECT 5", "OK")
        console.sees("shop >")
        run("GET numbered", '"in the shop"')

        console.page.evaluate("location.hash = '#/queries?keyspace=redis/1'")
        console.sees("db 1 >")
        run("GET other", '"one"')


class LongLists(ConsoleTestCase):
    def test_shards_and_versions_are_paged_and_a_command_line_is_copied(self):
        self.start_cluster()
        self.api("POST", "/v1/keyspaces", {"name": "wide", "split_at": list("abcdefghijklmnopqrstuvwxyz")})
        self.redis().pipeline([("SET", "k", f"version {number}") for number in range(12)])
        console = self.open("shards?keyspace=wide")
        console.choose("Order", "By key")
        console.choose("Node", "n2")

        console.click("Next")
        console.sees("Shards 26 to 27 of 27", "z – last")
        console.click("Previous")
        console.sees("Shards 1 to 25 of 27", "first – a")

        console.go("keys?key=k&tab=history")
        console.click("Show older versions")
        console.sees("+ version 0")
        console.page.context.grant_permissions(["clipboard-read", "clipboard-write"])
        console.click("Delete…", "Copy the command")
        console.sees("Copied")
        copied = console.page.evaluate("navigator.clipboard.readText()")
        self.assertEqual(copied, "kvstore delete --keyspace default -- k")

    def test_a_running_backup_is_cancelled(self):
        self.start_cluster("--backup-rate", "1KiB")
        self.redis().pipeline([("SET", number, os.urandom(2**20)) for number in range(20)])
        self.api("POST", "/v1/admin/backup/init", {"url": str(self.folder / "backups")})
        self.api("POST", "/v1/admin/backup/create", {"name": "slow"})
        console = self.open("backups")

        console.click_in_row("Jobs", "slow", "Cancel…")
        console.submit("Cancel the job")

        expect(console.row("Jobs", "slow")).to_contain_text("cancelled")


class Membership(ConsoleTestCase):
    def state_of(self, name):
        members = self.api("GET", "/v1/cluster/members")["members"]
        return next((each["state"] for each in members if each["name"] == name), "removed")

    def test_a_learner_is_promoted_gets_a_replica_and_is_decommissioned(self):
        self.start_cluster()
        self.node("n4", "--join", self.first.peer_address, "--learner").start()
        console = self.open("overview?node=n4")
        console.click("Promote…", "Promote")
        expect(console.page.locator(".tile", has_text="n4")).not_to_contain_text("learner")

        console.go("shards?keyspace=default")
        console.page.reload()
        console.click_in_row("Shards", "default", "Move…")
        leaving = console.top.get_by_role("combobox", name="From").input_value()
        console.click("Move")
        expect(console.page.locator("tr .replicas")).not_to_contain_text(leaving)

        console.go("overview?node=n4")
        console.page.reload()
        console.click("Decommission…")
        console.confirm("n4", "Decommission")
        self.eventually(lambda: self.state_of("n4") in ("removed", "decommissioned"))

    def test_a_lost_node_is_removed(self):
        self.start_cluster()
        fourth = self.node("n4", "--join", self.first.peer_address, "--learner").start()
        self.reach(lambda: self.state_of("n4") == "active", "n4 to be active")
        fourth.kill()
        for node in self.nodes:
            self.reach(lambda node=node: b'"dead"' in node.http("GET", "/v1/cluster/members").data, "n4 to be dead")
        console = self.open("overview?node=n4")

        console.click("Remove…")
        console.confirm("n4", "Remove")

        expect(console.page.locator("dialog")).to_have_text([])
        self.assertEqual(self.state_of("n4"), "removed")

    def test_a_decommissioning_that_cannot_finish_is_cancelled(self):
        self.start_cluster()
        fourth = self.node("n4", "--join", self.first.peer_address).start()

        def begins_while_its_target_is_paused():
            fourth.resume()
            self.wait_connected(*self.nodes)
            fourth.pause()
            return self.first.http("POST", "/v1/cluster/members/n3/decommission?wait=0s").status < 300

        self.reach(begins_while_its_target_is_paused, "the decommissioning to begin")
        console = self.open("overview?node=n3")

        console.click("Recommission…", "Recommission")

        self.eventually(lambda: self.state_of("n3") == "active")


if __name__ == "__main__":
    unittest.main()
