"""./dev sim: the simulator on seeds that nobody chose."""

import functools
import math
import pathlib
import random
import re

import dev_results
from dev_build import build, manifest, server_job_name, tests_job_name
from dev_common import BUILD, ROOT, Counts, jobs, run_captured, say, seed_of_tree, show
from dev_test import KEEP_MEMORY, test_settings
from job_graph import Job

CLUSTER_WORKLOAD = ROOT / "tests" / "sim" / "ci.workload"
# A run of so many seeds must reach every rare state. A shorter one may miss some by chance.
ALL_STATES_SEEDS_MIN = 10_000
# Too rare for any affordable run; src/replication/catch_up_test.cc reaches it on purpose.
# The others come only in workloads with `splits yes`.
DIRECTED_STATES = ("log-not-continued", "shard-split", "shards-merged", "parent-removed", "shard-replaced")
DIRECTED_SEEDS = 2
STORM_SEEDS = 300
SITES_SEEDS, SITES_SEEDS_FULL = 80, 1000
CI_MINUTES = 40
SEEDS_OF_WORKLOAD = {
    "ci": 500, "full-disks": 1, "cores": 40, "transactions": 90, "quorum": 300, "backup": 20, "leader-leases": 20,
    "programs": 20, "etcd": 40, "tables": 20,
}  # fmt: skip
# Without --full. Each commit has other seeds.
FEWER_SEEDS = {"ci": 200, "quorum": 150}


def storm(preset="dev", seeds=100, start=None, minutes=10):
    """Runs the simulator over fresh seeds, or over one that is given. Returns Counts."""
    build(preset, ["sim_storm"])
    return run_storm(preset, random.SystemRandom().randrange(1, 2**48) if start is None else start, seeds, minutes)


def run_storm(preset: str, first: int, seeds: int, minutes: int, *flags: str) -> Counts:
    path = manifest(preset, "storm")[0][1]
    command = [path, *flags, "--seeds", seeds, "--start", first]
    show(command)
    code, output = run_captured(command, seconds_for(seeds, minutes), test_settings(preset))
    say("\n".join(output.rstrip().split("\n")[-60:]))
    name = " ".join(["sim_storm", *flags, f"--start {first} --seeds {seeds}"])
    counts = dev_results.from_counted_line(name, code, output)
    say(f"sim_storm ({preset}): {counts.line()}")
    return counts


def clusters(preset="dev", seeds=500, start=None, minutes=10):
    """Whole clusters under faults, as CI's workload says. Returns Counts."""
    build(preset, ["kvstore"])
    first = random.SystemRandom().randrange(1, 2**40) if start is None else start
    return run_workload(preset, CLUSTER_WORKLOAD, first, seeds, minutes)


def graph(full: bool) -> list[Job]:
    """The storm of one node, linked sites, and seeds of every workload in tests/sim."""
    first = seed_of_tree()
    run = functools.partial(run_storm, "dev", first, STORM_SEEDS, CI_MINUTES)
    found = [Job("seeds of one node", "seeds", run, [tests_job_name("dev")])]
    run = functools.partial(run_storm, "dev", first, SITES_SEEDS_FULL if full else SITES_SEEDS, CI_MINUTES, "--sites")
    found.append(Job("seeds of linked sites", "seeds", run, [tests_job_name("dev")], slots=min(2, jobs())))
    for path in sorted(CLUSTER_WORKLOAD.parent.glob("*.workload")):
        seeds = (SEEDS_OF_WORKLOAD | ({} if full else FEWER_SEEDS)).get(path.stem, DIRECTED_SEEDS)
        run = functools.partial(run_workload, "dev", path, first, seeds, CI_MINUTES)
        found.append(Job(f"seeds of {path.stem}", "seeds", run, [server_job_name("dev")], slots=min(seeds, jobs())))
    return found


def run_workload(preset: str, path: pathlib.Path, first: int, seeds: int, minutes: int) -> Counts:
    arguments = ["simulate", "--seed", str(first), "--seeds", str(seeds), "--workload", str(path.relative_to(ROOT))]
    command = [BUILD / preset / "kvstore", *arguments]
    show(command)
    code, output = run_captured(command, seconds_for(seeds, minutes), test_settings(preset) | KEEP_MEMORY)
    say("\n".join(output.rstrip().split("\n")[-60:]))
    counts: Counts = dev_results.from_counted_line(" ".join(["kvstore", *arguments]), code, output)
    if seeds >= ALL_STATES_SEEDS_MIN:
        counts.add(Counts(failures=[(f"no seed reached the state {state}", "") for state in missed_states(output)]))
    say(f"simulated clusters ({preset}, {path.stem}): {counts.line()}")
    return counts


def missed_states(output: str) -> list[str]:
    never = re.search(r"^never +(.+)$", output, re.MULTILINE)
    return [state for state in never[1].split(", ") if state not in DIRECTED_STATES] if never else []


def seconds_for(seeds: int, minutes: int) -> int:
    """The time limit of a run: `minutes` for every 500 seeds."""
    return 60 * minutes * math.ceil(seeds / 500)
