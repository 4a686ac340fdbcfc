"""What jobs are expected to cost (ci/costs.toml), and what they did cost."""

import collections
import dataclasses
import functools
import tomllib
from collections.abc import Sequence
from typing import Any

from ci.scheduler import Job, OnResult, Result, ignore, run_jobs
from common.core import BUILD, ROOT, Counts, jobs, say

FOLDER = BUILD / "jobs"
LARGEST_SHOWN = 20
# Machines differ in speed by a factor of two, so a suite fails only far above its budget.
BUDGET_FACTOR_MAX = 3


@functools.cache
def table() -> dict[str, Any]:
    return tomllib.loads((ROOT / "tools/ci/costs.toml").read_text())


def row_of(name: str) -> dict[str, Any]:
    """A test costs about the same in the presets `checked`, `coverage` and `dev`."""
    rows: dict[str, dict[str, Any]] = table()["jobs"]
    checked = name.replace(" [coverage]", " [checked]")
    return rows.get(checked, rows.get(checked.removesuffix(" [checked]"), {}))


def parts_of(name: str) -> list[tuple[str, int, int]]:
    """The parts into which a job is split: name, index and count."""
    count = row_of(name).get("parts", 1)
    return [(name if count == 1 else f"{name} #{index + 1}", index, count) for index in range(count)]


def with_estimates(job: Job) -> Job:
    row = row_of(job.name.partition(" #")[0])
    return dataclasses.replace(job, seconds=row.get("seconds", job.seconds), slots=row.get("slots", job.slots))


def run_graph(graph: Sequence[Job], with_budgets: bool = True, on_result: OnResult = ignore) -> Counts:
    """Runs the jobs, and reports their times. Budgets hold only for suites that run as CI runs them."""
    results = run_jobs([with_estimates(job) for job in graph], FOLDER, jobs(), on_result)
    largest = sorted(results, key=lambda result: -result.cpu_seconds)
    rows = [f"{r.cpu_seconds:7.0f} {r.wall_seconds:7.0f}  {r.job.suite:15} {r.job.name}" for r in largest]
    heading = f"{'CPU s':>7} {'wall s':>7}  {'suite':15} job"
    (FOLDER / "times.txt").write_text("\n".join([heading, *rows, ""]))
    total = Counts()
    for result in results:
        total.add(result.counts)
    if with_budgets:
        say("\n".join(["\nThe largest jobs (all are in build/jobs/times.txt):", heading, *rows[:LARGEST_SHOWN]]))
        total.add(check_budgets(results, table()["budgets"]))
    return total


def check_budgets(results: Sequence[Result], budgets: dict[str, int]) -> Counts:
    used: dict[str, float] = collections.defaultdict(float)
    for result in results:
        used[result.job.suite] += result.cpu_seconds
    counts = Counts()
    say(f"\n{'CPU s':>7} {'budget':>7}  suite")
    for suite, seconds in sorted(used.items(), key=lambda item: -item[1]):
        say(f"{seconds:7.0f} {budgets[suite]:7}  {suite}" + ("  (over its budget)" if seconds > budgets[suite] else ""))
        if seconds > BUDGET_FACTOR_MAX * budgets[suite]:
            problem = f"{suite} took {seconds:.0f} CPU seconds, and tools/ci/costs.toml allows {budgets[suite]}"
            counts.failures.append((problem, f"./dev ci {suite}"))
    say(f"{sum(used.values()):7.0f} {sum(budgets[suite] for suite in used):7}  in all\n")
    return counts
