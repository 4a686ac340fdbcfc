"""./dev ci: the suites of ./dev test and all other gates, as one graph of jobs."""

import dataclasses
import functools
import time
from collections.abc import Callable, Sequence

import dev_clients
import dev_console
import dev_counts
import dev_etcd
import dev_examples
import dev_fuzz
import dev_graphql
import dev_grpc
import dev_image
import dev_kafka
import dev_kubernetes
import dev_ldap
import dev_lint
import dev_package
import dev_proxies
import dev_raft
import dev_redis
import dev_scan
import dev_sim
import dev_sites
import dev_spark
import dev_test
import dev_tidy
import last_passed
from dev_build import build_jobs, server_job_name
from dev_common import ROOT, TIMEOUT_FACTOR, Counts, Failure, say, seed_of_tree, timeout_factor
from dev_setup import DEVELOPMENT_PACKAGES, install
from job_costs import run_graph
from job_graph import Job, with_needs

# CI runs these for longer than ./dev test does, and against the release build.
FAULT_TESTS = (
    "test_kill9", "test_cluster_faults", "test_cluster_disk", "test_cluster_misuse", "test_cluster_growth",
    "test_cluster_debian",
)  # fmt: skip
FAULT_SETTINGS = {"KVSTORE_CHAOS_SECONDS": "300", "KVSTORE_LONG": "1"}
# Those that the suite `process` leaves out, because they need KVSTORE_LONG.
LONG_TESTS = {"test_redis_suite": "on_a_cluster_through_the_leader"}
# The modules whose unit tests start threads, with a pattern where only some do. All other tests run on the
# simulator's one thread, so the thread sanitizer sees their code through real servers on several cores.
TSAN_MODULES = {"async": None, "metrics": None, "posix": None, "storage": "RowReader.*"}
TSAN_SCRIPT = "test_cores"
# Without --full, one half of their tests runs under the address sanitizer, in rotation.
SLOW_ASAN_MODULES = ("cluster", "history", "kv", "mvcc", "replication", "sim_cluster", "simulation", "storage")
TEST_SUITES = ("proofs", "unit", "tools", "process", "clients", "examples")
# These check the files that changed since tools/last_passed.toml, and a share of the others.
INCREMENTAL_SUITES = ("tidy", "proofs", "fuzz")
# These need no outside program, and are not part of ./dev test. Their result depends only on the files listed,
# so they do not run again until one of those has changed.
SERVER_SOURCES = (
    "src", "api", ":!api/vectors", "cmd", "cmake", "CMakeLists.txt", "CMakePresets.json", "tools/batches.py",
)  # fmt: skip
PROCESS_TESTS = ("tests/integration", "tools/dev_test.py")
NOT_UNIT_TESTS = ":!src/*_test.cc"
WITHOUT_UNIT_TESTS = (*SERVER_SOURCES, NOT_UNIT_TESTS)
GATES = {
    "release-build": WITHOUT_UNIT_TESTS,
    "asan": (*SERVER_SOURCES, "tests/sim", "tests/CMakeLists.txt", "tools/dev_test.py", "tools/lsan.supp"),
    "fuzz": (*WITHOUT_UNIT_TESTS, "tools/dev_fuzz.py"),
    "tsan": (*SERVER_SOURCES, *PROCESS_TESTS, "tools/tsan.supp"),
    "faults": (*WITHOUT_UNIT_TESTS, *PROCESS_TESTS, "tests/compat/redis_t0.txt"),
    "counts": (*WITHOUT_UNIT_TESTS, "tests/perf/count*", "tools/dev_counts.py"),
    "seeds": (*WITHOUT_UNIT_TESTS, "tests/sim", "tools/dev_sim.py"),
    "raft": ("src/base", "src/raft", "cmake/KvstoreOptions.cmake", "tests/conformance/raft", "tools/dev_raft.py"),
}
# It runs only when another suite needs its server.
ON_DEMAND_SUITE = "optimized-build"
# With --full, tests of real servers take nearly all of the CPU for half an hour at a time. Other jobs wait for it.
FULL_TIMEOUT_FACTOR = 3


@dataclasses.dataclass
class OutsideSuite:
    """A suite that needs large outside programs."""

    covers: Sequence[str]
    packages: Callable[[], Sequence[str]] = list


OUTSIDE_SUITES = {
    "raft-etcd": OutsideSuite(["src/raft", "tests/conformance/raft", "tools/dev_raft_go.py"]),
    "grpc": OutsideSuite(
        ["api/kvstore", "src/frontend/grpc", "src/http", "tests/conformance/grpc", "tools/dev_grpc.py"],
        dev_grpc.packages,
    ),
    "redis": OutsideSuite(
        ["src/collection", "src/script", "src/*/programs/*", "src/frontend/resp/commands", "tests/conformance/redis",
         "src/rdb", "tests/compat/redis_t0.txt", "tools/dev_redis.py", dev_redis.RECIPES],
        dev_redis.packages,
    ),
    "etcd": OutsideSuite(
        ["api/etcd", "src/frontend/etcd", "src/access/etcd_*", "tests/conformance/etcd", "tools/dev_etcd.py"],
        dev_etcd.packages,
    ),
    "kafka": OutsideSuite(
        ["connectors/kafka", "api/kvstore/v1/feed.proto", "src/*feed*", "tests/kafka", "tools/dev_kafka.py"],
        dev_kafka.packages,
    ),
    "graphql": OutsideSuite(
        ["connectors/graphql", "api/openapi.yaml", "src/query", "src/frontend/rest", "tools/dev_graphql.py"],
        dev_graphql.packages,
    ),
    "spark": OutsideSuite(
        ["clients/python", "api/kvstore/v1/feed.proto", "api/kvstore/v1/query.proto", "src/query", "src/access/quer*",
         "src/kv/tables", "src/admin/operations/snapshots.cc", "src/*feed*", "connectors/spark", "tests/spark",
         "tools/dev_spark.py"],
        dev_spark.packages,
    ),
    "sites": OutsideSuite([
        "src/feeds", "src/mvcc/link", "deploy/edge.yaml", "tests/sites", "tests/integration/feed_support.py",
        "tests/integration/relay.py", "tests/integration/test_links.py", "tests/integration/test_webhooks.py",
        "tools/dev_sites.py",
    ]),
    "ldap": OutsideSuite(
        ["src/ldap", "src/security/ldap", "src/*/ldap_*", "tests/ldap", "tools/dev_ldap.py"], lambda: dev_ldap.PACKAGES
    ),
    "proxies": OutsideSuite(
        ["deploy/proxies", "src/security/proxy", "src/server/node/client_resolver.cc", "src/server/node/front_door.cc",
         "tests/proxies", "tools/dev_proxies.py"],
        lambda: dev_proxies.PACKAGES,
    ),
    "packages": OutsideSuite(
        ["clients", "lib", "deploy/debian", "tests/packages", "tools/package_*", "tools/dev_package.py",
         "tools/dev_profile.py", "CMakeLists.txt", "cmake", "cmd", "docs/start/install.md", "connectors"],
        dev_package.packages,
    ),
    "image": OutsideSuite(
        ["deploy/docker", "docker-compose.yml", "tests/integration/*container*", "tools/dev_image.py", "cmake", "cmd",
         "connectors"],
        lambda: dev_image.PACKAGES,
    ),
    "operator": OutsideSuite(["k8s/operator", "k8s/manifests", "tools/dev_kubernetes.py"]),
    "charts": OutsideSuite([
        "k8s", "terraform", "monitoring", "tests/kubernetes/test_chart.py", "tests/kubernetes/test_terraform.py",
        "tools/dev_kubernetes.py", "tools/dev_conda.py",
    ]),
    "kubernetes": OutsideSuite(["k8s", "tests/kubernetes", "tools/dev_kubernetes.py", "tools/dev_conda.py"]),
    "scan": OutsideSuite(["api/openapi.yaml", "tests/integration/web_scan.py"], lambda: dev_scan.PACKAGES),
    "console": OutsideSuite(
        ["web", "api/openapi.yaml", "src/admin", "src/frontend/console", "src/frontend/rest", "tests/console",
         "tools/dev_console.py"],
        lambda: dev_console.PACKAGES,
    ),
}  # fmt: skip


def sanitizer_jobs(full: bool) -> list[Job]:
    """One instrumented build serves the unit tests and the fuzz targets."""
    scripts = [path for path in dev_test.test_scripts() if path.stem == TSAN_SCRIPT]
    modules = dev_test.test_modules()
    halved = [] if full else [name for name in modules if name in SLOW_ASAN_MODULES]
    return [
        *dev_test.binary_jobs("asan", [name for name in modules if name not in halved], dev_test.Run("fuzz")),
        *dev_test.binary_jobs("asan", halved, dev_test.Run("fuzz", share=(last_passed.rotation() % 2, 2))),
        *(
            job
            for module, pattern in TSAN_MODULES.items()
            for job in dev_test.binary_jobs("tsan", [module], dev_test.Run("tsan", pattern))
        ),
        *dev_test.script_jobs("tsan", scripts, dev_test.Run("tsan")),
    ]


def fault_jobs() -> list[Job]:
    settings = FAULT_SETTINGS | {"KVSTORE_SEED": str(seed_of_tree())}
    return [
        job
        for name, pattern in (dict.fromkeys(FAULT_TESTS) | LONG_TESTS).items()
        for job in dev_test.script_jobs(
            "faults", [ROOT / f"tests/integration/{name}.py"], dev_test.Run("release", pattern, settings)
        )
    ]


def all_jobs(full: bool, without: Sequence[str] = FAULT_TESTS, settings: dict[str, str] | None = None) -> list[Job]:
    tsan_targets = [dev_test.target_of(module) for module in TSAN_MODULES]
    return [
        *build_jobs("dev", "dev-build", ["all"]),
        *build_jobs("release", "release-build", ["all"]),
        # After the release build, so that ccache has the modules that get no profile.
        dataclasses.replace(build_jobs("optimized", ON_DEMAND_SUITE)[0], needs=[server_job_name("release")]),
        *build_jobs("fuzz", "asan", ["all"], with_server=False),
        *build_jobs("tsan", "tsan", tsan_targets),
        Job("lint", "lint", dev_lint.lint, seconds=3600),  # first, because it fails most often
        Job("clang-tidy", "tidy", functools.partial(dev_tidy.check, full), slots=2),
        *dev_test.proof_jobs(full),
        *dev_test.plan_jobs(dev_test.Plan(without=without), dev_test.Run("dev", None, settings or {})),
        *dev_clients.graph(),
        *dev_examples.graph(),
        *dev_raft.graph(),
        *dev_sim.graph(full),
        *sanitizer_jobs(full),
        *dev_fuzz.graph(full),
        *fault_jobs(),
        *dev_counts.graph(),
        *dev_grpc.graph(),
        *dev_redis.graph(),
        *dev_etcd.graph(),
        *dev_kafka.graph(),
        *dev_graphql.graph(),
        *dev_spark.graph(),
        *dev_sites.graph(),
        *dev_ldap.graph(),
        *dev_proxies.graph(),
        *dev_package.graph(),
        *dev_image.graph(),
        *dev_kubernetes.graph(),
        *dev_scan.graph(),
        *dev_console.graph(),
    ]


def due_outside_suites() -> list[str]:
    """Those whose code changed since they last passed, and one in rotation."""
    in_rotation = last_passed.share(OUTSIDE_SUITES, len(OUTSIDE_SUITES))
    return [
        name
        for name, suite in OUTSIDE_SUITES.items()
        if name in in_rotation or last_passed.changed(name, [*suite.covers, NOT_UNIT_TESTS]) != []
    ]


def unchanged_gates() -> list[str]:
    return [name for name, covers in GATES.items() if last_passed.changed(name, covers) == []]


def run_suites(suites: Sequence[str], known: Sequence[Job]) -> Counts:
    if unknown := set(suites) - {job.suite for job in known}:
        names = ", ".join(sorted({job.suite for job in known}))
        raise Failure(f"no suite is called '{min(unknown)}'; there are {names}")
    # Packages come first: no system header may change under a build.
    outside = [name for suite in suites if suite in OUTSIDE_SUITES for name in OUTSIDE_SUITES[suite].packages()]
    counting = dev_counts.PACKAGES if "counts" in suites else []
    install([*DEVELOPMENT_PACKAGES, *dev_clients.packages(), *outside, *counting])
    return run_graph(with_needs([job for job in known if job.suite in suites], known))


def only(*suites: str) -> Counts:
    return run_suites(suites, all_jobs(full=False))


def test(settings: dict[str, str]) -> Counts:
    return run_suites(TEST_SUITES, all_jobs(full=False, without=(), settings=settings))


def ci(suites: Sequence[str], full: bool, record: bool) -> Counts:
    begin = time.monotonic()
    commit = last_passed.clean_commit() if record else ""
    known = all_jobs(full)
    if full:
        longer = {TIMEOUT_FACTOR: str(max(FULL_TIMEOUT_FACTOR, timeout_factor()))}
        known = [job if job.waits else dataclasses.replace(job, env=job.env | longer) for job in known]
    if not suites:
        left_out = [] if full else sorted(set(OUTSIDE_SUITES) - set(due_outside_suites()) | set(unchanged_gates()))
        say(f"unchanged since they last passed, and not run: {', '.join(left_out) or 'none'}")
        suites = sorted({job.suite for job in known} - {*left_out, ON_DEMAND_SUITE})
    counts = run_suites(suites, known)
    if record and not counts.failures:
        # A suite that this machine cannot run has not passed.
        passed = {*suites} - counts.suites_with_skips
        last_passed.record(sorted(passed & {*OUTSIDE_SUITES, *INCREMENTAL_SUITES, *GATES}), commit)
        say("updated tools/last_passed.toml; commit it")
    say(f"ci took {(time.monotonic() - begin) / 60:.1f} min")
    return counts
