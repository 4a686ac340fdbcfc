"""The web console: its linters, and its tests in Chromium."""

from ci.scheduler import Job
from client_libraries import js_client
from common.core import ROOT, Counts
from testing import runner

SOURCES = ROOT / "web"
AXE = SOURCES / "node_modules/axe-core/axe.min.js"
PACKAGES = ["chromium", "fonts-dejavu-core"]
# It uses Debian's Chromium, and downloads no browser.
PLAYWRIGHT = ("playwright==1.66.1",)
INSTALL_JOB = "install console tools"


def install() -> Counts:
    js_client.install_locked(SOURCES)
    return Counts()


def lint() -> Counts:
    js_client.npm("run", "lint", cwd=SOURCES)
    return Counts(passed=1)


def graph() -> list[Job]:
    tests = runner.script_jobs("console", sorted((ROOT / "tests/console").glob("test_*.py")), runner.Run("dev"))
    for job in tests:
        job.needs = [*job.needs, INSTALL_JOB]
    return [Job(INSTALL_JOB, "client-lint", install), Job("lint console", "client-lint", lint, [INSTALL_JOB]), *tests]
