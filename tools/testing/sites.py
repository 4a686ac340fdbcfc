"""The suite `sites`: links and webhooks through faults that take long."""

from ci.scheduler import Job
from common.core import ROOT
from testing.runner import Run, script_jobs


def graph() -> list[Job]:
    return script_jobs("sites", sorted((ROOT / "tests/sites").glob("test_*.py")), Run("dev"))
