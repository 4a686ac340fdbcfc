"""The suite `counts` of ./dev ci: the instructions per command of the preset `dev` must not rise."""

import pathlib
import sys

from building.cmake_build import server_for_jobs
from ci.scheduler import Job
from common.core import ROOT, Counts, run

PACKAGES = ["valgrind"]


def graph() -> list[Job]:
    # It runs among the jobs that wait, because at a low priority the start of its servers could time out.
    needs, env = server_for_jobs()
    return [Job("counts", "counts", check, needs, waits=True, env=env)]


def check() -> Counts:
    if "avx2" not in pathlib.Path("/proc/cpuinfo").read_text().split():
        return Counts(skips=[("counts", "the stored counts are for x86-64 with AVX2")])
    if run([sys.executable, ROOT / "tests/perf/counts.py"], check=False) != 0:
        return Counts(failures=[("instruction counts", "./dev bench counts")])
    return Counts(passed=1)
