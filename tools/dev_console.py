"""The web console: its linters, and its tests in Chromium."""

import clients_js
import dev_test
from dev_common import ROOT, Counts
from job_graph import Job

SOURCES = ROOT / "web"
AXE = SOURCES / "node_modules/axe-core/axe.min.js"
PACKAGES = ["chromium", "fonts-dejavu-core"]
# It uses Debian's Chromium, and downloads no browser.
PLAYWRIGHT = ("playwright==1.66.1",)
INSTALL_JOB = "install console tools"


def install() -> Counts:
    clients_js.install_locked(SOURCES)
    return Counts()


def lint() -> Counts:
    clients_js.npm("run", "lint", cwd=SOURCES)
    return Counts(passed=1)


def graph() -> list[Job]:
    tests = dev_test.script_jobs("console", sorted((ROOT / "tests/console").glob("test_*.py")), dev_test.Run("dev"))
    for job in tests:
        job.needs = [*job.needs, INSTALL_JOB]
    return [Job(INSTALL_JOB, "client-lint", install), Job("lint console", "client-lint", lint, [INSTALL_JOB]), *tests]
