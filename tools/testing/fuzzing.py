"""./dev fuzz: libFuzzer on the targets *_fuzz.cc, from the seed inputs in testdata/ beside each."""

import concurrent.futures
import dataclasses
import functools
import pathlib
import re
import shutil
import sys

from building.cmake_build import build, manifest, tests_job_name
from ci.scheduler import Job
from common.core import BUILD, ROOT, Counts, Failure, fresh_seed, jobs, run_captured, say, show
from testing.runner import test_settings

CI_SECONDS = 15
# Beyond the time to fuzz: for the seed inputs and the report of a crash.
OVERTIME_SECONDS = 300


@dataclasses.dataclass
class Target:
    # The name of its program: the module, then the file.
    name: str
    seeds: pathlib.Path


def targets() -> list[Target]:
    found = []
    for path in sorted((ROOT / "src").rglob("*_fuzz.cc")):
        folder = next(parent for parent in path.parents if (parent / "CMakeLists.txt").exists())
        name = "_".join([*folder.relative_to(ROOT / "src").parts, path.stem])
        found.append(Target(name, path.parent / "testdata" / path.stem))
    return found


def fuzz(wanted: str, seconds: int) -> Counts:
    """Runs the targets whose name contains `wanted`, or all."""
    chosen = [target for target in targets() if wanted == "all" or wanted in target.name]
    if wanted == "list" or not chosen:
        say("fuzz targets: " + ", ".join(target.name for target in targets()))
        if wanted == "list":
            return Counts()
        raise Failure(f"no fuzz target is called '{wanted}'")
    build("fuzz", [target.name for target in chosen])
    counts = Counts()
    with concurrent.futures.ThreadPoolExecutor(jobs()) as pool:
        for outcome in pool.map(functools.partial(fuzz_one, seconds=seconds), chosen):
            counts.add(outcome)
    return counts


def fuzz_one(target: Target, seconds: int, seed: int | None = None) -> Counts:
    """Replays the seed inputs, then fuzzes for `seconds`. New inputs go to build/fuzz/corpus.

    With `seed`, earlier inputs are left out and every run tries the same inputs in the same order.
    """
    if not any(target.seeds.glob("*")):
        return Counts(failures=[(f"{target.name} has no seed input in {target.seeds.relative_to(ROOT)}/", "")])
    program = next(path for _, path in manifest("fuzz", "fuzz") if path.endswith(f"/{target.name}"))
    corpus = BUILD / ("fuzz/corpus" if seed is None else "fuzz/ci-corpus") / target.name
    crashes = BUILD / "fuzz/crashes"
    if seed is not None:
        shutil.rmtree(corpus, ignore_errors=True)
    corpus.mkdir(parents=True, exist_ok=True)
    crashes.mkdir(parents=True, exist_ok=True)
    command = [
        program, corpus, target.seeds, f"-max_total_time={seconds}" if seconds else "-runs=0",
        f"-artifact_prefix={crashes}/{target.name}-", "-timeout=10", "-rss_limit_mb=2048", "-print_final_stats=1",
        "-print_funcs=0", "-verbosity=0",
    ]  # fmt: skip
    if seed is not None:
        command = [*fixed_addresses(), *command, f"-seed={seed % (2**31 - 1) + 1}", "-reload=0"]
    show(command, test_settings("fuzz"))
    code, output = run_captured(command, seconds + OVERTIME_SECONDS, env=test_settings("fuzz"))
    sys.stdout.write(output)
    if code == 0:
        return Counts(passed=1)
    return Counts(failures=[(f"{target.name}: {finding(output)}", f"./dev fuzz {target.name}")])


def fixed_addresses() -> list[str]:
    """The command prefix that turns address randomization off, if that is allowed. libFuzzer mutates with addresses."""
    prefix = ["setarch", "--addr-no-randomize"]
    return prefix if run_captured([*prefix, "true"], OVERTIME_SECONDS)[0] == 0 else []


def finding(output: str) -> str:
    """What failed and the input, since the report of a CI run may be all that is left of it."""
    lines = re.findall(r'(?m)^(?:.*"assertion failed".*|SUMMARY: .*|Base64: .*)$', output)
    return "; ".join([*lines, "see build/fuzz/crashes"])


def graph() -> list[Job]:
    # libFuzzer's limits are in wall time, so it runs at the priority of the jobs that wait.
    needs, seed = [tests_job_name("fuzz")], fresh_seed()
    return [
        Job(each.name, "fuzz", functools.partial(fuzz_one, each, CI_SECONDS, seed), needs, waits=True, slots=4)
        for each in targets()
    ]
