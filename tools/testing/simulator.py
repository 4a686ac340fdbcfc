"""./dev sim, and the suites of seeds: the simulator on stored seeds and on new ones."""

import collections
import functools
import math
import re
from collections.abc import Sequence

from building.cmake_build import build, manifest, server_job_name, tests_job_name
from ci.scheduler import Job
from common.core import BUILD, ROOT, Counts, Failure, fresh_seed, jobs, run_captured, say, show
from testing import reports
from testing.runner import BUILD_REST_JOB, KEEP_MEMORY, test_settings

FOLDER = ROOT / "tests/sim"
STORED_SEEDS = FOLDER / "seeds.txt"
# The workloads of the program sim_storm, with their flags. The others are files in FOLDER.
STORMS = {"one-node": [], "linked-sites": ["--sites"], "linked-collections": ["--sites", "--collections"]}
# One fault can fail hundreds of seeds.
FAILED_SEEDS_STORED_MAX = 10
# A run of so many seeds must reach every rare state. A shorter one may miss some by chance.
ALL_STATES_SEEDS_MIN = 10_000
# Too rare for any affordable run; src/replication/catch_up_test.cc reaches it on purpose.
# The others come only in workloads with `splits yes`.
DIRECTED_STATES = ("log-not-continued", "shard-split", "shards-merged", "parent-removed", "shard-replaced")
DIRECTED_SEEDS = 2
CI_MINUTES = 40
SEEDS_OF_WORKLOAD = {
    "ci": 500, "full-disks": 1, "cores": 40, "transactions": 90, "quorum": 300, "backup": 20, "leader-leases": 20,
    "programs": 20, "etcd": 40, "tables": 20, "reads": 100, "reads-upgrade": 30, "reads-partitions": 100,
    "one-node": 300, "linked-sites": 1000, "linked-collections": 500,
}  # fmt: skip


def workloads() -> list[str]:
    return [*STORMS, *sorted(path.stem for path in FOLDER.glob("*.workload"))]


def stored_seeds() -> dict[str, list[range]]:
    found, known = collections.defaultdict(list), workloads()
    for number, line in enumerate(STORED_SEEDS.read_text(encoding="utf-8-sig").splitlines(), 1):
        if text := line.partition("#")[0].strip():
            row = re.fullmatch(r"(\S+)\s+(\d+)\s+([1-9]\d*)", text)
            if not row or row[1] not in known:
                raise Failure(f"{STORED_SEEDS}:{number}: expected a workload, a first seed and a count, as in `ci 7 1`")
            found[row[1]].append(range(int(row[2]), int(row[2]) + int(row[3])))
    return found


def store_failed_seeds(workload: str, output: str) -> None:
    stored = stored_seeds().get(workload, [])
    for first, last in re.findall(r"(?m)^seed (\d+)(?: to (\d+))?: ", output)[:FAILED_SEEDS_STORED_MAX]:
        failed = range(int(first), int(last or first) + 1)
        if set(failed).difference(*stored):
            row = f"{workload} {first} {len(failed)}"
            start = "" if STORED_SEEDS.read_bytes().endswith(b"\n") else "\n"
            with STORED_SEEDS.open("a") as file:
                file.write(f"{start}{row}\n")
            say(f"added `{row}` to {STORED_SEEDS}; commit it with the fix")


def simulate(preset: str, count: int, first: int | None = None) -> Counts:
    """Runs one node and whole clusters, from `first` or from a fresh seed."""
    build(preset, ["sim_storm", "kvstore"])
    first = fresh_seed() if first is None else first
    counts = Counts()
    for workload in ("one-node", "ci"):
        counts.add(run_seeds(preset, workload, range(first, first + count)))
    return counts


def graph() -> list[Job]:
    first = fresh_seed()
    found = []
    for name, ranges in stored_seeds().items():
        needs = [BUILD_REST_JOB if name in STORMS else server_job_name("dev")]
        found.append(Job(f"seeds of {name}", "seeds", functools.partial(run_stored, "dev", name, ranges), needs))
        run = functools.partial(run_stored, "checked", name, ranges)
        found.append(Job(f"seeds of {name} [checked]", "checked-seeds", run, [tests_job_name("checked")]))
    for name in workloads():
        count = SEEDS_OF_WORKLOAD.get(name, DIRECTED_SEEDS)
        run = functools.partial(run_seeds, "checked", name, range(first, first + count))
        needs = [tests_job_name("checked") if name in STORMS else server_job_name("checked")]
        found.append(Job(f"fresh seeds of {name}", "fresh-seeds", run, needs, slots=min(count, jobs())))
    return found


def run_stored(preset: str, workload: str, ranges: Sequence[range]) -> Counts:
    counts = Counts()
    for seeds in ranges:
        counts.add(run_seeds(preset, workload, seeds))
    return counts


def run_seeds(preset: str, workload: str, seeds: range) -> Counts:
    settings = test_settings(preset)
    if workload in STORMS:
        command = [manifest(preset, "storm")[0][1], *STORMS[workload], "--start"]
    else:
        command = [str(BUILD / preset / "kvstore"), "simulate", "--workload", f"tests/sim/{workload}.workload", "--seed"]
        settings |= KEEP_MEMORY
    command += [str(seeds.start), "--seeds", str(len(seeds))]
    show(command)
    code, output = run_captured(command, seconds_for(len(seeds), CI_MINUTES), settings)
    say("\n".join(output.rstrip().split("\n")[-60:]))
    counts: Counts = reports.from_counted_line(" ".join(command).removeprefix(f"{ROOT}/"), code, output)
    if counts.failures:
        store_failed_seeds(workload, output)
    if len(seeds) >= ALL_STATES_SEEDS_MIN:
        counts.add(Counts(failures=[(f"no seed reached the state {state}", "") for state in missed_states(output)]))
    say(f"simulator ({preset}, {workload}): {counts.line()}")
    return counts


def missed_states(output: str) -> list[str]:
    never = re.search(r"^never +(.+)$", output, re.MULTILINE)
    return [state for state in never[1].split(", ") if state not in DIRECTED_STATES] if never else []


def seconds_for(seeds: int, minutes: int) -> int:
    """The time limit of a run: `minutes` for every 500 seeds."""
    return 60 * minutes * math.ceil(seeds / 500)
