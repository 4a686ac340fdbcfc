"""The suite `schemas`: tables with the schemas that zod and pydantic generate."""

import dataclasses
import shutil

from ci.scheduler import Job
from common.core import BUILD, ROOT, run
from installing import toolchains
from installing.virtualenvs import DEBIAN_PYTHON, python_packages
from testing.runner import Run, script_jobs

SOURCES = ROOT / "tests/conformance/schemas"
ZOD = BUILD / "zod"
# Only the older one gives Decimal a pattern.
PYDANTIC_VERSIONS = ("2.12.5", "2.14.4")


def packages() -> list[str]:
    return [toolchains.NODE]


def install_generators() -> None:
    for version in PYDANTIC_VERSIONS:
        python_packages(f"pydantic-{version}", (f"pydantic=={version}", "email-validator==2.4.0"), DEBIAN_PYTHON)
    shutil.copytree(SOURCES / "js", ZOD, dirs_exist_ok=True)
    run(["npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts"], cwd=ZOD)


def graph() -> list[Job]:
    install = Job("install zod and pydantic", "schemas", install_generators)
    jobs = script_jobs("schemas", [SOURCES / "test_generated_schemas.py"], Run("release"))
    return [install, *(dataclasses.replace(job, needs=[install.name, *job.needs]) for job in jobs)]
