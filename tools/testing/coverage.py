"""./dev coverage: which lines of the source the tests reach."""

import collections
import dataclasses
import functools
import itertools
import pathlib
import shutil
import subprocess
from collections.abc import Iterable, Sequence

from building.cmake_build import build, manifest
from ci.costs import run_graph
from ci.scheduler import Job
from common.core import BUILD, ROOT, Counts, Failure, say
from external_suites import ldap
from installing.system_packages import PROCESS_PACKAGES, SANITIZER_PACKAGES, install
from testing import runner, simulator

PRESET = "coverage"
PROFILES = BUILD / PRESET / "profiles"
MISSED_LINES = BUILD / PRESET / "missed.txt"
# The modules that store, replicate or authorize. All tests together must reach so many percent of each.
CRITICAL_MODULES = (
    "storage", "mvcc", "collection", "txn", "kv", "backup",
    "raft", "quorum", "replication", "cluster", "metadata", "feeds",
    "access", "security", "crypto", "ldap",
)  # fmt: skip
CRITICAL_PERCENT = 95

# For each file, by its path from the root: whether each line with code was reached.
Lines = dict[str, dict[int, bool]]


@dataclasses.dataclass
class Share:
    reached: int = 0
    count: int = 0

    @property
    def percent(self) -> float:
        """Rounded down, so that a figure just below a limit does not look as if it met it."""
        return 1000 * self.reached // max(self.count, 1) / 10


def coverage(module: str | None, minimum: float, only_unit: bool) -> int:
    """Returns: the exit code, which is 1 if a test failed or a share is too low."""
    modules = [name for name in runner.test_modules() if name != runner.SIMULATED_CLUSTERS]
    if module is not None and module not in modules:
        raise Failure(f"no module '{module}' has tests; there are {', '.join(modules)}")
    graphs = {"unit": runner.binary_jobs("unit", [module] if module else modules, run_for("unit"))}
    if not module and not only_unit:
        graphs["all"] = other_jobs()
    install(SANITIZER_PACKAGES + ([*PROCESS_PACKAGES, *ldap.PACKAGES] if "all" in graphs else []))
    build(PRESET, [runner.target_of(module)] if module else [])
    shutil.rmtree(PROFILES, ignore_errors=True)
    jobs = [dataclasses.replace(job, needs=()) for graph in graphs.values() for job in graph]
    counts: Counts = run_graph(jobs, with_budgets=False)
    problems = [f"failed: {name}" for name, _ in counts.failures] + report(list(graphs), module, minimum)
    say("\n".join([counts.line(), *problems]))
    return 1 if problems else 0


def run_for(group: str) -> runner.Run:
    """%c keeps the counts of a killed process. Programs of one kind share their files, and %4m gives them four."""
    return runner.Run(PRESET, None, {"LLVM_PROFILE_FILE": str(PROFILES / group / "%c%4m.profraw")})


def other_jobs() -> list[Job]:
    run = run_for("all")
    return [
        *runner.binary_jobs("simulator", [runner.SIMULATED_CLUSTERS], run),
        *runner.script_jobs("process", [*runner.test_scripts(), ldap.TEST], run),
        *(
            Job(f"seeds of {name} [{PRESET}]", "seeds", functools.partial(simulator.run_stored, PRESET, name, seeds),
                env=run.settings)
            for name, seeds in simulator.stored_seeds().items()
        ),
    ]  # fmt: skip


def report(groups: Sequence[str], module: str | None, minimum: float) -> list[str]:
    """Prints a column for each group, which includes the groups before it. Returns: the shares that are too low."""
    measured = [measure(groups[:end], module) for end in range(1, len(groups) + 1)]
    columns = [shares_of(lines, by_file=module is not None) for lines in measured]
    say(f"{'':56}{'lines':>7}" + "".join(f"{group:>9}" for group in groups))
    for name, share in columns[-1].items():
        say(f"{name:56}{share.count:7}" + "".join(f"{column[name].percent:7.1f} %" for column in columns))
    MISSED_LINES.write_text(missed_lines(measured[-1]))
    say(f"{MISSED_LINES} lists the lines that no test reached")
    limits = {"total": minimum} | dict.fromkeys(CRITICAL_MODULES if "all" in groups else (), CRITICAL_PERCENT)
    return [f"{name} is below {limit:g} %" for name, limit in limits.items() if columns[-1][name].percent < limit]


def measure(groups: Sequence[str], module: str | None) -> Lines:
    merged = PROFILES / "merged.profdata"
    profiles = [path for group in groups for path in (PROFILES / group).glob("*.profraw")]
    subprocess.run([tool("llvm-profdata"), "merge", "--sparse", "-o", merged, *profiles], check=True)
    tests = dict(manifest(PRESET, "test"))
    # The server has the files that no test links.
    first, *others = [tests[module]] if module else [BUILD / PRESET / "kvstore", *tests.values()]
    sources = [path for path in (ROOT / "src" / (module or "").replace(".", "/")).rglob("*") if is_measured(path)]
    exported = subprocess.run(
        [tool("llvm-cov"), "export", "--format=lcov", "--skip-functions", "--skip-branches", f"--instr-profile={merged}",
         f"--compilation-dir={ROOT}", first, *(f"--object={path}" for path in others), *sources],
        check=True, capture_output=True, text=True,
    )  # fmt: skip
    return parse_lcov(exported.stdout.splitlines())


def tool(name):
    """LLVM's tools carry its version in their names."""
    for candidate in (f"{name}-19", name):
        if shutil.which(candidate):
            return candidate
    raise Failure(f"{name}-19 is missing: ./dev setup installs it with clang-19")


def is_measured(path):
    """The code of a module, and not what tests it."""
    is_source = path.suffix in {".cc", ".h"}
    return is_source and "testing" not in path.parts and not path.stem.endswith(("_test", "_bench", "_fuzz"))


def parse_lcov(records: Iterable[str]) -> Lines:
    lines: Lines = {}
    file: dict[int, bool] = {}
    for kind, _, value in (record.partition(":") for record in records):
        if kind == "SF":
            file = lines.setdefault(value.removeprefix(f"{ROOT}/"), {})
        elif kind == "DA":
            number, count = map(int, value.split(",")[:2])
            # Some counts are differences of others. After a kill or a fiber's end, they can wrap below zero.
            file[number] = 0 < count < 1 << 63
    return lines


def shares_of(lines: Lines, by_file: bool) -> dict[str, Share]:
    """By file or by module, and then the total."""
    shares: dict[str, Share] = collections.defaultdict(Share)
    total = Share()
    for path, reached in sorted(lines.items()):
        for share in (shares[path if by_file else pathlib.PurePath(path).parts[1]], total):
            share.reached += sum(reached.values())
            share.count += len(reached)
    return {**shares, "total": total}


def missed_lines(lines: Lines) -> str:
    """One row for each stretch of code that was not reached."""
    rows = []
    for path, reached in sorted(lines.items()):
        for is_reached, stretch in itertools.groupby(sorted(reached), key=reached.__getitem__):
            numbers = list(stretch)
            rows += [] if is_reached else [f"{path}:{numbers[0]}-{numbers[-1]}\n"]
    return "".join(rows)
