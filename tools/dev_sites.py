"""The suite `sites`: links and webhooks through faults that take long."""

from dev_common import ROOT
from dev_test import Run, script_jobs
from job_graph import Job


def graph() -> list[Job]:
    return script_jobs("sites", sorted((ROOT / "tests/sites").glob("test_*.py")), Run("dev"))
