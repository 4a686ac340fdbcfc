"""./dev sim and ./dev fuzz: seeds and inputs that nobody chose."""

import concurrent.futures
import math
import pathlib
import random
import re

import dev_results
from dev_build import build, configure, manifest
from dev_common import BUILD, IN_IDLE_TIME, ROOT, Counts, Failure, jobs, locked, run, run_captured, say, show
from dev_test import test_settings

CLUSTER_WORKLOAD = ROOT / "tests" / "sim" / "ci.workload"
SIM_MAIN = ROOT / "tests" / "sim" / "main.cc"
# Runs are short, so memory is kept for the next: that saves a quarter of their time.
KEEP_MEMORY = {"MALLOC_CONF": "dirty_decay_ms:-1,muzzy_decay_ms:-1"}
# A run of so many seeds must reach every rare state. A shorter one may miss some by chance.
ALL_STATES_SEEDS_MIN = 10_000
# Too rare for any affordable run; src/replication/catch_up_test.cc reaches it on purpose.
DIRECTED_STATES = ("log-not-continued",)
# Half of CI's 500 clusters have transactions, watches and leases; with those here they are over 300.
DIRECTED_SEEDS = 2
SEEDS_OF_WORKLOAD = {"full-disks": 1, "cores": 40, "transactions": 90, "quorum": 300, "backup": 20}


def storm(preset="dev", seeds=100, start=None, minutes=10):
    """Runs the simulator over fresh seeds, or over one that is given. Returns Counts."""
    if not SIM_MAIN.exists():
        return Counts(skips=[("sim_storm", "tests/sim has no main.cc yet")])
    build(preset, ["sim_storm"])
    path = manifest(preset, "storm")[0][1]
    first = random.SystemRandom().randrange(1, 2**48) if start is None else start
    command = [path, "--seeds", seeds, "--start", first]
    show(command)
    code, output = run_captured(command, seconds_for(seeds, minutes), test_settings(preset))
    say("\n".join(output.rstrip().split("\n")[-60:]))
    counts = dev_results.from_counted_line(f"sim_storm --start {first} --seeds {seeds}", code, output)
    say(f"sim_storm ({preset}): {counts.line()}")
    return counts


def clusters(preset="dev", seeds=500, start=None, minutes=10):
    """Whole clusters under faults, as CI's workload says. Returns Counts."""
    build(preset, ["kvstore"])
    first = random.SystemRandom().randrange(1, 2**40) if start is None else start
    return run_workload(preset, CLUSTER_WORKLOAD, first, seeds, minutes)


def directed_workloads(preset: str, first: int, minutes: int = 10) -> Counts:
    """Runs a few seeds of every other workload in tests/sim."""
    build(preset, ["kvstore"])
    counts = Counts()
    for path in sorted(CLUSTER_WORKLOAD.parent.glob("*.workload")):
        if path != CLUSTER_WORKLOAD:
            seeds = SEEDS_OF_WORKLOAD.get(path.stem, DIRECTED_SEEDS)
            counts.add(run_workload(preset, path, first, seeds, minutes))
    return counts


def run_workload(
    preset: str, path: pathlib.Path, first: int, seeds: int, minutes: int, in_idle_time: bool = False
) -> Counts:
    arguments = ["simulate", "--seed", str(first), "--seeds", str(seeds), "--workload", str(path.relative_to(ROOT))]
    command = [BUILD / preset / "kvstore", *arguments]
    show(command)
    if in_idle_time:
        command = [*IN_IDLE_TIME, *command]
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


def fuzz(target, seconds=60):
    """Runs one fuzz target, or all of them in turn. Returns Counts."""
    with locked("fuzz"):
        configure("fuzz")
    known = {path.rsplit("/", 1)[1]: (module, path) for module, path in manifest("fuzz", "fuzz")}
    if target == "list" or (target != "all" and not any(target in name for name in known)):
        say("fuzz targets: " + (", ".join(sorted(known)) or "none yet"))
        if target == "list":
            return Counts()
        raise Failure(f"no fuzz target is called '{target}'")
    chosen = sorted(name for name in known if target == "all" or target in name)
    counts = Counts()
    if not chosen:
        return Counts(skips=[("fuzz", "no *_fuzz.cc yet")])
    build("fuzz", chosen)
    with concurrent.futures.ThreadPoolExecutor(jobs()) as pool:
        tasks = [pool.submit(fuzz_one, name, *known[name], seconds) for name in chosen]
        for task in tasks:
            counts.add(task.result())
    return counts


def fuzz_one(name, module, path, seconds):
    """New inputs go to build/fuzz/corpus; testdata/<file>_fuzz/ of the module seeds them."""
    corpus = BUILD / "fuzz" / "corpus" / name
    crashes = BUILD / "fuzz" / "crashes"
    corpus.mkdir(parents=True, exist_ok=True)
    crashes.mkdir(parents=True, exist_ok=True)
    file_name = name[len(module.replace(".", "_")) + 1 :]
    seeds = sorted((ROOT / "src" / module.replace(".", "/")).rglob(f"testdata/{file_name}"))
    command = [
        path, corpus, *seeds, f"-max_total_time={seconds}", f"-artifact_prefix={crashes}/{name}-",
        "-timeout=10", "-rss_limit_mb=2048", "-print_final_stats=1", "-print_funcs=0", "-verbosity=0",
    ]  # fmt: skip
    code = run(command, env=test_settings("fuzz"), check=False)
    if code == 0:
        return Counts(passed=1)
    return Counts(failures=[(f"{name}: see build/fuzz/crashes", f"./dev fuzz {name}")])
