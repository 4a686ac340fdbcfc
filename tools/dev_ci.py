"""./dev ci: every gate, cheapest first; stops at the first that is red."""

import concurrent.futures
import threading
import time
from collections.abc import Callable, Iterable

import dev_clients
import dev_grpc
import dev_kubernetes
import dev_lint
import dev_package
import dev_raft
import dev_sim
import dev_tidy
from dev_build import IDLE_BUILD_SECONDS, build, build_in_idle_time
from dev_common import IN_IDLE_TIME, ROOT, Counts, Failure, run_captured, say, seed_of_tree
from dev_setup import setup
from dev_test import run_binaries, run_scripts, target_of, test, test_modules, test_settings

# Run last and against the release build, since they take longest.
FAULT_TESTS = (
    "test_kill9", "test_cluster_faults", "test_cluster_disk", "test_cluster_misuse", "test_cluster_growth",
    "test_cluster_debian",
)  # fmt: skip
FAULT_SETTINGS = {"KVSTORE_CHAOS_SECONDS": "300", "KVSTORE_LONG": "1"}
# Those that stage_dev() leaves out, for want of KVSTORE_LONG.
LONG_TESTS = {"test_redis_suite": "on_a_cluster_through_the_leader"}
# The modules whose unit tests start threads. Those of all others run on the simulator's one thread,
# so the thread sanitizer sees them through real servers on several cores.
TSAN_MODULES = ("async", "metrics", "posix")
TSAN_SCRIPT = "test_cores"
SEEDS = 300
CLUSTER_SEEDS = 500
SEEDS_MINUTES = 40
FUZZ_SECONDS = 15
TIDY_MINUTES = 75
# Held by each step that uses the clients' build folders.
CLIENT_FOLDERS = threading.Lock()


def ci():
    """Runs the stages; returns the summed Counts.

    Tests of real processes leave CPU time idle. It goes to the builds of later stages, then to clang-tidy.
    """
    begin = time.monotonic()
    total = run_stages(FIRST_STAGES)
    if not total.failures:
        stopped = threading.Event()
        new_code = dev_tidy.new_code(dev_lint.RELEASED, None)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            pool.submit(build_in_idle_time, "fuzz", ["all"], stopped)
            pool.submit(build_in_idle_time, "tsan", ["kvstore", *map(target_of, TSAN_MODULES)], stopped)
            pool.submit(build_in_idle_time, "release", ["kvstore"], stopped)
            pool.submit(build_clients_in_idle_time, stopped)
            tidy = pool.submit(dev_tidy.tidy, new_code, TIDY_MINUTES, idle_until=stopped)
            try:
                total.add(run_stages([*STAGES, ("clang-tidy", tidy.result)]))
            finally:
                stopped.set()
    say(f"\nci took {(time.monotonic() - begin) / 60:.1f} min")
    return total


def run_stages(stages: Iterable[tuple[str, Callable[[], Counts]]]) -> Counts:
    total = Counts()
    for name, stage in stages:
        say(f"\n==== {name}")
        start = time.monotonic()
        try:
            counts = stage()
        except Failure as failure:
            counts = Counts(failures=[(f"{name}: {failure}", "")])
        total.add(counts)
        minutes = (time.monotonic() - start) / 60
        say(f"==== {name}: {counts.line()} in {minutes:.1f} min")
        if counts.failures:
            say(f"stopped at the first red stage: {name}")
            break
    return total


def stage_setup():
    """Also for later stages: no header may change under the builds that run beside them."""
    setup(more=[*dev_grpc.packages(), *dev_clients.packages(), *dev_package.packages()])
    return Counts()


def stage_dev():
    return test(preset="dev", without=FAULT_TESTS)


def stage_asan():
    """One instrumented build serves the unit tests, the seeds and the fuzz targets."""
    counts = units("fuzz", None)
    if not counts.failures:
        counts.add(dev_sim.fuzz("all", FUZZ_SECONDS))
    return counts


def stage_tsan():
    counts = units("tsan", TSAN_MODULES)
    if not counts.failures:
        counts.add(test(TSAN_SCRIPT, preset="tsan"))
    return counts


def units(preset, modules):
    """The unit tests of some modules, or of all, without the scripts and the tools."""
    chosen = [m for m in test_modules() if modules is None or m in modules]
    if not chosen:
        return Counts(skips=[(f"{preset} unit tests", "no module has tests yet")])
    build(preset, [target_of(module) for module in chosen])
    return run_binaries(preset, chosen, None, test_settings(preset))


def stage_seeds():
    first = seed_of_tree()
    counts = dev_sim.storm("dev", SEEDS, first)
    if not counts.failures:
        counts.add(dev_sim.directed_workloads("dev", first))
    return counts


def cluster_seeds() -> Counts:
    """Runs the program that stage_seeds() has built."""
    workload = dev_sim.CLUSTER_WORKLOAD
    return dev_sim.run_workload("dev", workload, seed_of_tree(), CLUSTER_SEEDS, SEEDS_MINUTES, in_idle_time=True)


def stage_faults():
    """Real processes mostly wait, and the simulated clusters take the CPU time that they leave."""
    build("release")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        seeds = pool.submit(cluster_seeds)
        counts = real_faults()
        counts.add(seeds.result())
    return counts


def real_faults() -> Counts:
    scripts = [p for name in FAULT_TESTS for p in (ROOT / "tests").glob(f"*/{name}.py")]
    if not scripts:
        return Counts(skips=[("real-process faults", "tests/integration has no test_kill9.py yet")])
    settings = FAULT_SETTINGS | {"KVSTORE_SEED": str(seed_of_tree())}
    counts = run_scripts(scripts, None, "release", settings)
    for name, pattern in LONG_TESTS.items():
        path = ROOT / f"tests/integration/{name}.py"
        counts.add(run_scripts([path], pattern, "release", settings))
    return counts


def stage_client_sources() -> Counts:
    with CLIENT_FOLDERS:
        counts = dev_clients.generate(only_check=True)
        counts.add(dev_clients.lint())
    return counts


def build_clients_in_idle_time(stopped: threading.Event) -> None:
    """stage_clients() reports failures, since it repeats what failed."""
    with CLIENT_FOLDERS:
        if not stopped.is_set():
            run_captured([*IN_IDLE_TIME, ROOT / "dev", "clients", "build"], IDLE_BUILD_SECONDS)


def stage_clients() -> Counts:
    """The clients' tests mostly wait, and the fresh roots keep one CPU busy."""
    with CLIENT_FOLDERS, concurrent.futures.ThreadPoolExecutor(1) as pool:
        dev_package.package()
        roots = pool.submit(dev_package.test)
        counts = dev_clients.test()
        counts.add(roots.result())
    return counts


FIRST_STAGES = (("setup", stage_setup), ("lint", dev_lint.lint))
STAGES = (
    ("clients: generated code, linters and types", stage_client_sources),
    ("Kubernetes and Terraform: linters, chart, unit tests of the operator", dev_kubernetes.check),
    ("dev build, proofs and tests", stage_dev),
    ("gRPC: buf and the official clients", dev_grpc.check),
    ("consensus core: etcd/raft's corpus, lock-step, planted bugs, small worlds", dev_raft.gates),
    ("simulation seeds of this commit", stage_seeds),
    ("address sanitizer and fuzz smoke", stage_asan),
    ("thread sanitizer", stage_tsan),
    ("release build, real-process faults and simulated clusters", stage_faults),
    ("clients: unit tests, READMEs and vectors; packages in fresh roots", stage_clients),
)
