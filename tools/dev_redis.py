"""./dev ci redis: applications on unmodified Redis libraries, and the long tests of scripts, hashes and sets."""

import dataclasses
import shutil

from dev_common import ROOT, run
from dev_test import Run, script_jobs
from dev_venv import python_packages
from job_graph import Job

SOURCES = ROOT / "tests/conformance/redis"
WANTED = ("django==5.2.20", "django-redis==7.0.0", "redis==8.2.1")


def packages() -> list[str]:
    return [] if shutil.which("npm") else ["nodejs", "npm"]


def graph() -> list[Job]:
    installed = Job("install Redis libraries", "redis", install)
    [applications] = script_jobs("redis", [SOURCES / "test_applications.py"], Run("release"))
    return [
        installed,
        dataclasses.replace(applications, needs=[installed.name, *applications.needs]),
        *script_jobs("redis", [SOURCES / "test_long_runs.py"], Run("release")),
    ]


def install() -> None:
    folder = python_packages("redis-applications", WANTED) / "js"
    shutil.copytree(SOURCES / "js", folder, dirs_exist_ok=True)
    run(["npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts"], cwd=folder)
