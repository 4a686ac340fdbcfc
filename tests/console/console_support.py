"""The console in headless Chromium, against real nodes.

A test fails on any script error, violation of the content security policy, or request to another host.
With KVSTORE_SCREENSHOTS=FOLDER, each view that a test checks is also saved in both themes and two widths.
"""

# mypy: allow-untyped-calls, no-warn-return-any
import atexit
import base64
import functools
import json
import os
import pathlib
import shutil
import urllib.parse
from collections.abc import Callable
from typing import Any

from harness.security import PLAIN, SecurityTestCase
from harness.server import Redis, Server
from harness.waiting import TIMEOUT_SECONDS
from installing.virtualenvs import make_importable
from testing import web_console

make_importable("playwright", web_console.PLAYWRIGHT)
from playwright.sync_api import expect as expect, sync_playwright  # type: ignore[import-not-found]  # noqa: E402

WIDE, NARROW = {"width": 1440, "height": 900}, {"width": 390, "height": 844}
# Debian's Chromium would look for updates and extensions.
NO_OTHER_HOSTS = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
REPORT_VIOLATIONS = "addEventListener('securitypolicyviolation', (event) => console.error(event.violatedDirective))"
RUN_AXE = """async () => (await axe.run({resultTypes: ['violations']})).violations.flatMap(
    (rule) => rule.nodes.map((node) => `${rule.id}: ${node.html} ${node.failureSummary}`))"""
WAIT_MS = 1000 * int(os.environ.get("KVSTORE_CONSOLE_SECONDS", TIMEOUT_SECONDS))

expect.set_options(timeout=WAIT_MS)


@functools.cache
def browser() -> Any:
    playwright = sync_playwright().start()
    atexit.register(playwright.stop)
    started = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=[NO_OTHER_HOSTS])
    atexit.register(started.close)
    return started


class Console:
    """One tab. Buttons and fields are looked for in the topmost dialog, if there is one."""

    def __init__(self, page: Any, base: str) -> None:
        self.page = page
        self.base = base

    def go(self, route: str) -> None:
        self.page.goto(f"{self.base}#/{route}")

    @property
    def top(self) -> Any:
        return self.page.locator("body, dialog[open]").last

    def button(self, name: str) -> Any:
        return self.top.get_by_role("button", name=name, exact=True)

    def click(self, *names: str) -> None:
        for name in names:
            self.button(name).first.click()

    def field(self, label: str) -> Any:
        return self.top.get_by_role("textbox", name=label).first

    def choose(self, label: str, option: str) -> None:
        self.top.get_by_role("combobox", name=label).first.select_option(label=option)

    def group(self, label: str) -> Any:
        return self.top.get_by_role("group", name=label, exact=True)

    def row(self, table: str, text: Any) -> Any:
        return self.group(table).get_by_role("row").filter(has_text=text)

    def click_in_row(self, table: str, text: Any, name: str) -> None:
        self.row(table, text).first.get_by_role("button", name=name, exact=True).click()

    def sees(self, *texts: Any) -> None:
        for text in texts:
            expect(self.top).to_contain_text(text)

    def confirm(self, name: str, button: str) -> None:
        """The button must be disabled until the name is typed."""
        expect(self.button(button)).to_be_disabled()
        self.field("to confirm").fill(name)
        self.click(button)

    def submit(self, name: str) -> None:
        """Clicks the button of a dialog, and waits until the dialog has closed."""
        expect(self.page.locator("dialog[open]").last.get_by_role("button", name=name, exact=True)).to_be_enabled()
        count = self.page.locator("dialog[open]").count()
        self.click(name)
        expect(self.page.locator("dialog[open]")).to_have_count(count - 1)

    def log_in(self, user: str, password: str) -> None:
        self.field("User").fill(user)
        self.page.get_by_label("Password").fill(password)
        self.click("Log in")

    def secret(self) -> str:
        """Closes the dialog that shows a new password or key. Returns: that."""
        self.sees("shown only once")
        text = self.top.locator("code").inner_text()
        self.click("Close")
        return text


class ConsoleTestCase(SecurityTestCase):
    is_secured = False

    def start_cluster(self, *flags: str, **options: Any) -> None:
        self.nodes = self.cluster(3, *PLAIN, *flags, **options)
        self.first = self.nodes[0]
        if self.is_secured:
            self.secure(*self.nodes)

    def api(self, method: str, target: str, body: Any = None, node: Server | None = None) -> Any:
        answer = (node or self.first).http(method, target, body, self.admins.get(self.first))
        self.assertLess(answer.status, 300, answer.data)
        return answer.json() if answer.data else None

    def redis(self) -> Redis:
        if self.is_secured:
            return self.redis_as(self.first, self.admins[self.first])
        client = self.first.redis()
        self.addCleanup(client.close)
        return client

    def open(self, route: str = "", base: str | None = None, logs_in: bool = True) -> Console:
        """A new browser profile. In a secured cluster the administrator logs in."""
        base = base or f"http://127.0.0.1:{self.first.http_port}/"
        context = browser().new_context(
            viewport=WIDE, timezone_id="UTC", locale="en-GB", reduced_motion="reduce", ignore_https_errors=True
        )
        context.set_default_timeout(WAIT_MS)
        context.add_init_script(REPORT_VIOLATIONS)
        faults: list[str] = []
        self.addCleanup(lambda: self.assertEqual(faults, []))
        self.addCleanup(context.close)
        watch_for_faults(context, base, faults.append)
        console = Console(context.new_page(), base)
        console.go(route)
        if self.is_secured and logs_in:
            console.log_in(*base64.b64decode(self.admins[self.first]["Authorization"].split()[1]).decode().split(":"))
            console.sees("Log out")
        return console

    def check_view(self, console: Console, name: str) -> None:
        """No violation of axe-core's rules in either theme, and nothing wider than a phone."""
        page = console.page
        expect(page.locator(".loading")).to_have_count(0)
        if not page.evaluate("'axe' in window"):
            page.evaluate(web_console.AXE.read_text())
        for theme in ("dark", "light"):
            page.emulate_media(color_scheme=theme)
            expect(page.locator("html")).to_have_attribute("data-theme", theme)
            self.save_screenshots(page, f"{name}-{theme}")
            self.assertEqual(page.evaluate(RUN_AXE), [], f"{name}, {theme}")
        page.set_viewport_size(NARROW)
        fits = "document.documentElement.scrollWidth <= innerWidth"
        self.eventually(lambda: page.evaluate(fits), WAIT_MS / 1000)
        page.set_viewport_size(WIDE)

    def save_screenshots(self, page: Any, name: str) -> None:
        if folder := os.environ.get("KVSTORE_SCREENSHOTS"):
            for size in (NARROW, WIDE):
                page.set_viewport_size(size)
                page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
                page.screenshot(path=pathlib.Path(folder) / f"{name}-{size['width']}.png", full_page=True)


def watch_for_faults(context: Any, base: str, report: Callable[[str], None]) -> None:
    def check_message(message: Any) -> None:
        # The browser logs each response with an error status.
        if message.type == "error" and not message.text.startswith("Failed to load resource"):
            report(message.text)

    def check_request(request: Any) -> None:
        if not request.url.removeprefix("blob:").startswith(base):
            report(f"a request outside the console's address: {request.url}")

    context.on("console", check_message)
    context.on("request", check_request)
    context.on("weberror", lambda error: report(str(error.error)))


def generate_large_cluster(console: Console, health: Any) -> None:
    """Gives the page 100 nodes like the first of `health`, of which n42 is dead, and 10,000 shards."""
    health["nodes"] = [
        health["nodes"][0] | {"id": number, "name": f"n{number}", "zone": "abc"[number % 3], "leaders": 100}
        for number in range(1, 101)
    ]
    health["nodes"][41]["liveness"] = "dead"
    strips = {"keyspaces": [{"name": "default", "conditions": "." * 7000 + "u" + "." * 2999, "values": []}]}
    console.page.route("**/v1/cluster/health", lambda route: route.fulfill(body=json.dumps(health)))
    console.page.route("**/v1/cluster/health/map*", lambda route: route.fulfill(body=json.dumps(strips)))


def key_route(key: str, **more: str) -> str:
    return "keys?" + urllib.parse.urlencode({"key": key, **more})
