"""What the console shows while something is wrong, behind a proxy, and for a very large cluster."""

import http.client
import http.server
import re
import subprocess
import threading
import unittest

from console_support import ConsoleTestCase, expect, generate_large_cluster, key_route
from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_2_0
from harness.server import BINARY, BROKEN_CONNECTION

MIB = 2**20


class SubpathProxy(http.server.BaseHTTPRequestHandler):
    """Serves a node under /tools/kv/. While `loses_replies` is set, writes get no response from the node."""

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        connection = http.client.HTTPConnection("127.0.0.1", self.server.node_port)
        try:
            connection.request(self.command, self.path.removeprefix("/tools/kv"), body, dict(self.headers))
            response = connection.getresponse()
            if self.server.loses_replies and self.command == "PUT":
                self.send_error(504)
                return
            self.send_response_only(response.status)
            for name, value in response.getheaders():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(response.read())
        except BROKEN_CONNECTION:
            pass
        finally:
            connection.close()

    do_GET = do_PUT = do_POST = forward

    def log_message(self, *_):
        pass


class Faults(ConsoleTestCase):
    def heading(self, console):
        return console.page.get_by_role("heading", level=1)

    def test_a_dead_node_a_lost_majority_and_the_loss_of_the_serving_node(self):
        self.start_cluster(keeps_ports=True)
        self.redis()("SET", "k", "kept")
        console = self.open()
        expect(console.page.locator(".tile")).to_have_count(3)
        series = "/v1/cluster/series?names=memory&node=n3"
        self.eventually(lambda: sum(map(bool, self.api("GET", series)["series"][0]["cluster"])) >= 3)

        self.nodes[2].kill()
        tile = console.page.locator(".tile", has_text="n3")
        expect(tile).to_contain_text("Not responding")
        expect(tile).to_contain_text("no data")
        expect(tile).not_to_contain_text("full")
        expect(self.heading(console)).to_contain_text("n3")
        console.sees("fewer working replicas")
        expect(console.page.locator(".tile.warning, .tile.problem")).to_have_count(1)
        self.check_view(console, "dead-overview")
        console.click("Runbook")
        console.sees("Runbook: Kvstore")
        expect(console.top).not_to_contain_text("no such runbook")
        self.check_view(console, "runbook")
        console.click("Close")
        console.go("shards")
        expect(console.row("Shards", "default")).to_contain_text("n3 down")
        self.check_view(console, "dead-shards")
        console.go("charts?group=resources")
        console.sees("No data from n3")
        self.check_view(console, "dead-charts")
        console.go("charts?group=resources&node=n3&table=1")
        expect(console.row("Memory", "MiB").first).to_be_visible()
        console.go("shards")

        self.nodes[1].kill()
        expect(console.row("Shards", "default")).to_contain_text("No majority")
        console.page.reload()
        for route, text in (
            ("overview", "majority"), ("shards", "No majority"), ("charts", "No data from n2, n3"),
            ("activity", "No data from n2, n3"), (key_route("k"), "kept"), ("backups", "Backups"),
            ("feeds", "Feeds and links"),
        ):  # fmt: skip
            console.go(route)
            console.sees(text)
            self.check_view(console, f"minority-{route.split('?')[0]}")
        console.go(key_route("k"))
        console.sees("Possibly out of date")

        console.go("overview")
        self.first.kill()
        console.sees("cannot be reached", "The data below is", "Last known state")
        self.check_view(console, "unreachable")
        for node in self.nodes:
            node.spawn()
        expect(self.heading(console)).to_contain_text("3 nodes")
        expect(console.page.get_by_role("alert")).to_have_count(0)

    def test_a_secured_node_without_a_majority_says_why_it_takes_no_login(self):
        self.is_secured = True
        self.start_cluster(keeps_ports=True)
        console = self.open()
        expect(console.page.locator(".tile")).to_have_count(3)

        for node in self.nodes[1:]:
            node.kill()

        readiness = console.page.get_by_role("list", name="Failed readiness checks")
        expect(readiness).to_be_visible()
        console.sees("Last known state")
        self.check_view(console, "minority-secured")
        console.page.reload()
        expect(readiness).to_be_visible()
        self.check_view(console, "minority-login")

    def test_a_nearly_full_disk_is_named(self):
        disk = self.folder / "disk"
        disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g", "tmpfs", disk], check=False).returncode != 0:
            self.skipTest("may not mount a small file system")
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=False)
        subprocess.run(["fallocate", "--length", str(700 * MIB), disk / "other"], check=True)
        self.start_cluster(place=lambda name: (disk if name == "n2" else self.folder / name) / "data")

        console = self.open()

        expect(console.page.locator(".tile", has_text="n2")).to_contain_text("Disk nearly full")
        console.sees("n2: its disk has less than 1 GiB free", "Fullest disk: n2")
        subprocess.run(["fallocate", "--length", str(830 * MIB), disk / "other"], check=True)
        console.sees("n2: its disk is more than 80% full")
        self.check_view(console, "full-disk")

    def test_it_works_under_a_subpath_and_a_lost_response_is_an_unknown_outcome(self):
        self.start_cluster()
        self.redis()("SET", "k", "old")
        proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), SubpathProxy)
        proxy.node_port, proxy.loses_replies = self.first.http_port, True
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)
        console = self.open(base=f"http://127.0.0.1:{proxy.server_port}/tools/kv/")
        expect(console.page.locator(".tile")).to_have_count(3)
        console.go(key_route("k"))
        console.click("Edit")
        console.field("Value").fill("new")

        console.click("Review…", "Save")
        console.sees("Outcome unknown")
        proxy.loses_replies = False
        console.submit("Try again")

        record = self.api("GET", "/v1/key?key=k")
        self.assertEqual((record["value"], record["version_count"]), ("new", 2))

    def test_a_hundred_nodes_and_ten_thousand_shards_stay_readable(self):
        self.start_cluster()
        console = self.open("access")
        generate_large_cluster(console, self.api("GET", "/v1/cluster/health"))

        console.go("overview")
        expect(console.page.locator(".tile")).to_have_count(100)
        expect(console.page.locator(".tile.problem")).to_have_text(re.compile("n42"))
        self.check_view(console, "large-overview")
        console.go("shards")
        console.sees("1 with a problem")
        self.check_view(console, "large-shards")
        red_pixels = """(canvas) => canvas.getContext('2d').getImageData(0, 4, canvas.width, 1).data
            .filter((value, at) => at % 4 === 0 && value > 150).length"""
        self.eventually(lambda: 0 < console.page.locator("canvas").evaluate(red_pixels) < 10)


class Upgrade(ConsoleTestCase, MixedClusterTestCase):
    release = V0_2_0

    def test_older_nodes_have_no_data_and_are_not_down(self):
        self.first, _, _ = self.mixed_cluster(BINARY, self.released, self.released)
        self.redis()("SET", "k", "from today's node")

        console = self.open()

        expect(console.page.locator(".tile", has_text="No data")).to_have_count(2)
        console.sees("kvstore cluster upgrade")
        expect(console.top).not_to_contain_text("Not responding")
        self.check_view(console, "upgrade")
        for route, text in (
            ("shards", "default"), ("charts", "No data from n2, n3"), ("activity", "Slow requests"),
            (key_route("k"), "from today's node"),
        ):  # fmt: skip
            console.go(route)
            console.sees(text)
            expect(console.page.locator(".loading")).to_have_count(0)
            expect(console.page.get_by_role("alert")).to_have_count(0)


if __name__ == "__main__":
    unittest.main()
