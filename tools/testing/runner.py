"""./dev test: runs unit tests and test scripts, and counts test cases."""

import dataclasses
import functools
import os
import pathlib
import re
import shutil
import sys
import tempfile
import time
import tomllib
from collections.abc import Sequence

from building.cmake_build import build, manifest, server_job_name, tests_job_name
from ci.costs import parts_of, run_graph
from ci.scheduler import Job
from common.core import BUILD, ROOT, Counts, Failure, jobs, run_captured, say, show
from installing.system_packages import PROCESS_PACKAGES, install
from testing import reports

BINARY_SECONDS = 1800
SCRIPT_SECONDS = 1200
SIMULATED_CLUSTERS = "sim_cluster"
BUILD_REST_JOB = "build dev simulators and proofs"
# Their unit tests use real time and threads, so they must not run at a low priority.
REAL_TIME_MODULES = {"async", "cli", "posix", "server"}
# These scripts test what reaches a real disk. The others keep their data in memory.
ON_DISK = {
    "test_beyond_memory", "test_cluster_disk", "test_cluster_faults", "test_cluster_interruptions", "test_damage",
    "test_full_disks", "test_kill9", "test_machine",
}  # fmt: skip
MEMORY_FOLDER = "/dev/shm"
MEMORY_BYTES_MIN = 6 << 30
SCRIPT_FOLDERS = ("tests/integration/*", "tests/conformance", "tests/compat")

# For the simulator. Its runs are short, so memory is kept for the next: that saves a quarter of their time.
KEEP_MEMORY = {"MALLOC_CONF": "dirty_decay_ms:-1,muzzy_decay_ms:-1,thp:always"}
SANITIZER_OPTIONS = {
    # The last two save a sixth of the time. For longer allocation stacks, run the test binary directly.
    "ASAN_OPTIONS": "detect_stack_use_after_return=1:strict_init_order=1:detect_leaks=1"
    ":malloc_context_size=6:allocator_release_to_os_interval_ms=-1",
    "UBSAN_OPTIONS": "print_stacktrace=1:halt_on_error=1",
    "TSAN_OPTIONS": f"halt_on_error=1:second_deadlock_stack=1:suppressions={ROOT}/tools/tsan.supp",
    "LSAN_OPTIONS": f"suppressions={ROOT}/tools/lsan.supp:print_suppressions=0",
}


class Plan:
    """Which of the project's tests a run is about.

    A name that is exactly a module, a script or `tools` means that one alone; any
    other name means everything whose name contains it.
    """

    def __init__(self, name: str | None = None) -> None:
        modules = test_modules()
        scripts = test_scripts()
        everything = [*modules, *(p.stem for p in scripts), "tools"]
        if name is None:
            chosen = set(everything)
        elif name in everything:
            chosen = {name}
        else:
            chosen = {entry for entry in everything if name in entry}
        if not chosen:
            raise Failure(f"unknown test '{name}'; available tests: {', '.join(everything)}")
        self.whole = name is None
        self.modules = [module for module in modules if module in chosen]
        self.scripts = [path for path in scripts if path.stem in chosen]
        self.tools = "tools" in chosen


def test_modules() -> list[str]:
    """Modules that have a *_test.cc, by the folders of src/, and the cluster simulations."""
    found = []
    for cmake in sorted((ROOT / "src").rglob("CMakeLists.txt")):
        nested = [p.parent for p in cmake.parent.rglob("CMakeLists.txt") if p != cmake]
        tests = [t for t in cmake.parent.rglob("*_test.cc") if not any(n in t.parents for n in nested)]
        if tests:
            found.append(".".join(cmake.parent.relative_to(ROOT / "src").parts))
    if any((ROOT / "tests" / "sim").rglob("*_test.cc")):
        found.append(SIMULATED_CLUSTERS)
    return found


def test_scripts() -> list[pathlib.Path]:
    return [path for folder in SCRIPT_FOLDERS for path in sorted(ROOT.glob(f"{folder}/test_*.py"))]


def script_named(name: str) -> pathlib.Path:
    [path] = (path for path in test_scripts() if path.stem == name)
    return path


def target_of(module: str) -> str:
    """The CMake target of a module's test binary."""
    return "kvstore_tests_sim_test" if module == SIMULATED_CLUSTERS else f"kvstore_{module.replace('.', '_')}_test"


def test_settings(preset: str, seed: int | None = None, rewrite: bool = False) -> dict[str, str]:
    settings = dict(SANITIZER_OPTIONS) if preset in {"asan", "tsan", "fuzz"} else {}
    if seed is not None:
        settings["KVSTORE_SEED"] = str(seed)
    if rewrite:
        settings["KVSTORE_REWRITE"] = "1"
    return settings


def cores_settings(cores: int) -> dict[str, str]:
    """The scripts hand these on to their servers."""
    return {"KVSTORE_CORES": str(cores), "KVSTORE_CONNECTION_PLACEMENT": "shuffle"}


@dataclasses.dataclass
class Run:
    """How tests are run."""

    preset: str
    pattern: str | None = None
    settings: dict[str, str] = dataclasses.field(default_factory=dict)

    def job_name(self, name: str) -> str:
        return name if self.preset == "dev" else f"{name} [{self.preset}]"


def test(name: str | None, run: Run, repeat: int = 1) -> Counts:
    """Builds and runs the tests with this name. Nothing here raises because a test failed."""
    plan = Plan(name)
    targets = [target_of(module) for module in plan.modules]
    if targets and run.preset == "release":
        raise Failure("the preset release has no unit tests; name a test script, or choose another preset")
    targets += ["kvstore"] if plan.scripts else []
    if plan.scripts or plan.tools:
        install(PROCESS_PACKAGES)
    if targets:
        build(run.preset, targets)
    counts = Counts()
    for _ in range(repeat):
        counts.add(run_graph([dataclasses.replace(job, needs=()) for job in plan_jobs(plan, run)], with_budgets=False))
    if counts == Counts():
        raise Failure(f"no test of '{name}' matches '{run.pattern}'")
    return counts


def plan_jobs(plan: Plan, run: Run) -> list[Job]:
    return [
        *binary_jobs("unit", plan.modules, run),
        *script_jobs("process", plan.scripts, run),
        *(tools_jobs(run.pattern) if plan.tools else []),
    ]


def tools_jobs(pattern: str | None = None) -> list[Job]:
    scripts = sorted((ROOT / "tools/tests").glob("test_*.py"))
    return [dataclasses.replace(job, needs=()) for job in script_jobs("tools", scripts, Run("dev", pattern))]


def smoke_jobs(run: Run) -> list[Job]:
    graph, needs = [], [server_job_name(run.preset)]
    for name, tests in tomllib.loads((ROOT / "tests/smoke.toml").read_text())["tests"].items():
        script = functools.partial(run_script, script_named(name), run, (0, 1))
        chosen = functools.partial(script, [f"{name}.{test}" for test in tests])
        graph.append(Job(f"smoke {name}", "smoke", chosen, needs, waits=True, slots=2, retry=script))
    return graph


def build_rest_job(needs: Sequence[str]) -> Job:
    """Builds the targets of the preset `dev` that ./dev test does not need."""
    return Job(BUILD_REST_JOB, "dev-build", functools.partial(build, "dev"), needs, slots=jobs(), seconds=60)


def binary_jobs(suite: str, modules: Sequence[str], run: Run) -> list[Job]:
    return [
        Job(
            name, suite, functools.partial(run_binary, module, run, (index, count)),
            [tests_job_name(run.preset)], waits=module in REAL_TIME_MODULES,
        )
        for module in modules
        for name, index, count in parts_of(run.job_name(module))
    ]  # fmt: skip


def script_jobs(suite: str, scripts: Sequence[pathlib.Path], run: Run) -> list[Job]:
    graph = []
    for path in scripts:
        for name, index, count in parts_of(run.job_name(path.stem)):
            script = functools.partial(run_script, path, run, (index, count))
            graph.append(Job(name, suite, script, [server_job_name(run.preset)], waits=True, retry=script))
    return graph


def run_proofs(preset):
    """Each module's link proof: that it linked is the proof; that it starts is a bonus."""
    counts = Counts()
    for module, path in manifest(preset, "proof"):
        code, _ = run_captured([path], 30)
        if code == 0:
            counts.passed += 1
        else:
            counts.failures.append((f"{module} link proof: {reports.how_it_ended(code)}", ""))
    say(f"link proofs: {counts.line()}")
    return counts


def report_folder(preset):
    folder = BUILD / preset / "reports"
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def report_of(name: str, run: Run, part: tuple[int, int]) -> pathlib.Path:
    report: pathlib.Path = report_folder(run.preset) / (f"{name}.json" if part[1] == 1 else f"{name}-{part[0] + 1}.json")
    report.unlink(missing_ok=True)
    return report


def run_binary(module: str, run: Run, part: tuple[int, int] = (0, 1)) -> Counts:
    path = dict(manifest(run.preset, "test")).get(module)
    if path is None:
        return Counts(failures=[(f"{module}: has *_test.cc files and built no test binary", "")])
    report = report_of(module, run, part)
    command = [path, f"--gtest_output=json:{report}"]
    if run.pattern:
        command.append(f"--gtest_filter={run.pattern}")
    show(command[:1] + command[2:], run.settings)
    shard = {"GTEST_SHARD_INDEX": str(part[0]), "GTEST_TOTAL_SHARDS": str(part[1])} if part[1] > 1 else {}
    memory = KEEP_MEMORY if module == SIMULATED_CLUSTERS else {}
    begin = time.monotonic()
    code, output = run_captured(command, BINARY_SECONDS, test_settings(run.preset) | memory | run.settings | shard)
    report.with_suffix(".log").write_text(output)
    counts = reports.from_gtest(module, code, output, report, run.preset)
    tell(module, counts, output, time.monotonic() - begin)
    return counts


def data_folder_for(script: str) -> str | None:
    """None means the system's temporary folder."""
    if script in ON_DISK or not os.access(MEMORY_FOLDER, os.W_OK):
        return None
    can_execute = not os.statvfs(MEMORY_FOLDER).f_flag & os.ST_NOEXEC
    return MEMORY_FOLDER if can_execute and shutil.disk_usage(MEMORY_FOLDER).free >= MEMORY_BYTES_MIN else None


def run_script(path: pathlib.Path, run: Run, part: tuple[int, int] = (0, 1), only: Sequence[str] = ()) -> Counts:
    report = report_of(path.stem + ("-some" if only else ""), run, part)
    build_dir = BUILD / run.preset
    command = [sys.executable, ROOT / "tools/py_test_runner.py", path, report, run.pattern or ""]
    command += ["--part", *part, *(f"--only={name}" for name in only)]
    show([str(word) for word in command], run.settings)
    begin = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="kv", dir=data_folder_for(path.stem), ignore_cleanup_errors=True) as folder:
        os.chmod(folder, 0o1777)  # Some tests start a server as another user.
        env = test_settings(run.preset) | run.settings | {
            "KVSTORE_ROOT": str(ROOT),
            "KVSTORE_BUILD_DIR": str(build_dir),
            "KVSTORE_BIN": str(build_dir / "kvstore"),
            "TMPDIR": folder,
        }  # fmt: skip
        code, output = run_captured([*command, "--logs", folder], SCRIPT_SECONDS, env)
    report.with_suffix(".log").write_text(output)
    counts = reports.from_unittest(run.job_name(path.stem), code, output, report)
    preset = "" if run.preset == "dev" else f"--preset {run.preset} "
    counts.failures = [(name, f"./dev test {preset}{path.stem}") for name, _ in counts.failures]
    tell(path.stem, counts, output, time.monotonic() - begin)
    return counts


def run_reporting(name: str, command: list[str], env: dict[str, str], again: str) -> Counts:
    """Runs a command that writes a report like that of py_test_runner.py to its last argument, which is added."""
    report = report_folder("clients") / (re.sub(r"\W+", "-", name) + ".json")
    report.unlink(missing_ok=True)
    show(command)
    begin = time.monotonic()
    code, output = run_captured([*command, report], SCRIPT_SECONDS, env)
    report.with_suffix(".log").write_text(output)
    counts: Counts = reports.from_unittest(name, code, output, report)
    counts.failures = [(failure, again) for failure, _ in counts.failures]
    tell(name, counts, re.sub(r"^ok .*\n", "", output, flags=re.MULTILINE), time.monotonic() - begin)
    return counts


def tell(name, counts, output, seconds):
    """One line for what went well; the end of the output for what did not."""
    if counts.failures:
        say(f"---- {name}: the end of its output")
        say("\n".join(interesting(output).split("\n")[-280:]))
        say("----")
    say(f"{name}: {counts.line()} in {seconds:.0f} s")


def interesting(output):
    """Drops GoogleTest's lines about tests that passed."""
    kept = re.sub(r"^\[ RUN      \] (\S+)\n\[       OK \] \1.*\n", "", output, flags=re.MULTILINE)
    return re.sub(r"^\[-+\].*\n", "", kept, flags=re.MULTILINE)

