"""Measures the console's speed targets. Run it as tests/README.md shows, on an idle machine with a release build."""

# mypy: allow-untyped-calls
import json
import pathlib
import statistics
import time
import unittest
from collections.abc import Callable
from typing import Any

from console_support import ConsoleTestCase, expect, generate_large_cluster

KEY_COUNT = 10_000_000
# From a change of the address to the frame after `selector` matches, in milliseconds since the last response.
DRAW_TIME = """async ([route, selector]) => {
    location.hash = route;
    const frame = () => new Promise(requestAnimationFrame);
    while (!document.querySelector(selector)) await frame();
    const since = performance.getEntriesByType('resource').at(-1).responseEnd;
    await frame();
    return performance.now() - Math.max(since, window.began);
}"""


def seconds_of(step: Callable[[], Any]) -> float:
    began = time.monotonic()
    step()
    return time.monotonic() - began


def cpu_seconds(pid: int) -> float:
    tasks = pathlib.Path(f"/proc/{pid}/task").iterdir()
    return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e9


class Speed(ConsoleTestCase):
    def test_first_view_hot_key_and_killed_node(self) -> None:
        self.start_cluster()
        console = self.open("access")
        tiles = console.page.locator(".tile")

        def load() -> None:
            console.page.goto("about:blank")
            console.page.goto(console.base)
            tiles.nth(2).wait_for()

        console.page.route("**/nothing", lambda route: route.abort())  # Routing turns the browser's cache off.
        print(f"first view: {statistics.median(seconds_of(load) for _ in range(5)):.2f} s")
        console.go("activity")
        client = self.redis()
        mix = [("GET", "the-hot-key" if number % 20 == 0 else f"cold:{number}") for number in range(2000)]
        first = console.group("Hot keys").get_by_role("row").nth(1).filter(has_text="the-hot-key")
        print(f"hot key: {seconds_of(lambda: self.eventually(lambda: client.pipeline(mix) and first.count())):.1f} s")
        console.go("overview")
        self.nodes[2].kill()
        print(f"killed node: {seconds_of(tiles.filter(has_text='Not responding').wait_for):.1f} s")

    def test_cpu_time_of_an_open_console(self) -> None:
        self.start_cluster()

        def share() -> float:
            before = sum(cpu_seconds(node.process.pid) for node in self.nodes)
            time.sleep(20)  # duration: the span that is measured
            return (sum(cpu_seconds(node.process.pid) for node in self.nodes) - before) / 20

        idle = share()
        self.open().sees("3 nodes")
        print(f"three idle nodes: {idle:.2%} of a core; with the Overview open: {share():.2%}")

    def test_large_cluster(self) -> None:
        self.start_cluster()
        console = self.open("access")
        generate_large_cluster(console, self.api("GET", "/v1/cluster/health"))
        console.page.reload()
        expect(console.page.locator(".health-line")).to_contain_text("nodes")
        for route, selector in (("#/overview", ".tile.problem"), ("#/shards", "canvas")) * 3:
            console.page.evaluate("window.began = performance.now()")
            print(f"drawing {route}: {console.page.evaluate(DRAW_TIME, [route, selector]):.0f} ms")

    def test_folder_among_ten_million_keys(self) -> None:
        self.first = self.started("--durability", "memory")
        client = self.redis()
        for start in range(0, KEY_COUNT, 1000):
            prefix = f"app{start // 100_000:02}:part{start // 1000 % 100:02}:"
            client("MSET", *(word for number in range(1000) for word in (f"{prefix}{number}", "value")))
        for prefix in ("", "app42:", "app42:part17:"):
            target = f"/v1/browse?delimiter=:&limit=200&prefix={prefix}"
            times = [1000 * seconds_of(lambda: self.api("GET", target)) for _ in range(9)]  # noqa: B023
            page = self.api("GET", target)
            counts = json.dumps({name: len(page[name]) for name in ("folders", "keys")})
            print(f"folder '{prefix}' {counts}: first {times[0]:.1f} ms, median {statistics.median(times):.1f} ms")


if __name__ == "__main__":
    unittest.main()
