"""Every page shows something on `kvstore demo`."""

import re
import subprocess
import unittest

from console_support import ConsoleTestCase, expect
from harness.server import BINARY, clean_environment
from harness.waiting import TIMEOUT_SECONDS


class DemoPages(ConsoleTestCase):
    def start_demo(self):
        """Returns: the address of its console."""
        environment = {**clean_environment(), "TMPDIR": str(self.folder)}
        demo = self.enterContext(
            subprocess.Popen(
                [BINARY, "demo"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, env=environment
            )
        )
        self.addCleanup(demo.wait, TIMEOUT_SECONDS)
        self.addCleanup(demo.terminate)
        return next(line.split()[-1] for line in demo.stdout if line.startswith("Open the web console"))

    def test_every_page_has_content_and_every_sample_query_finds_rows(self):
        console = self.open("backups", base=self.start_demo())
        expect(console.row("Jobs", "demo")).to_contain_text("done")
        for route, *texts in (
            ("backups", "shop"),
            ("feeds", "shop-orders"),
            ("keys?search=user:*", "user:3"),
            ("shards", "shop"),
            ("activity", "product:0042"),
            ("charts", "Latency"),
            ("access", "security"),
            ("overview", "n3"),
        ):
            console.go(route)
            console.sees(*texts)
            self.check_view(console, "demo-" + route.split("?")[0])

        for keyspace, index, value in (("default", "by_radius", "921402"), ("shop", "by_status", "quantity")):
            console.go(f"queries?keyspace={keyspace}")
            expect(console.row("Indexes", index)).to_contain_text("ready")
            samples = console.group("Examples").get_by_role("button")
            self.assertGreater(samples.count(), 3)
            for sample in samples.all():
                sample.click()
                with console.page.expect_response("**/v1/query?*") as answer:
                    console.click("Run")
                self.assertTrue(answer.value.json().get("rows"), answer.value.text())
                console.sees(re.compile(r"\d+ rows? in"))
            samples.first.click()
            console.click("Run")
            expect(console.group("Rows")).to_contain_text(value)
            self.check_view(console, f"demo-queries-{keyspace}")


if __name__ == "__main__":
    unittest.main()
