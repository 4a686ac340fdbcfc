"""The test suites: the tier, packages and inputs of each, and their jobs."""

import dataclasses
import enum
import functools
from collections.abc import Callable, Sequence

from building.cmake_build import build_jobs, server_job_name
from ci.scheduler import Job
from client_libraries import all_clients
from common.core import fresh_seed
from external_suites import (
    datasets, etcd, graphql, grpc, kafka, kubernetes, ldap, proxies, raft, redis, scan, schemas, spark,
)  # fmt: skip
from installing.system_packages import DEVELOPMENT_PACKAGES, PROCESS_PACKAGES, SERVER_PACKAGES, TEST_PACKAGES
from linting import clang_tidy, header_proofs, linters
from releasing import artifacts, container_images
from testing import (
    chaos, fuzzing, instruction_counts, manual_examples, platforms, runner, simulator, sites, web_console,
)  # fmt: skip
from testing.runner import SIMULATED_CLUSTERS, Run, binary_jobs, script_jobs, script_named, target_of


class Tier(enum.Enum):
    """The smallest command that runs a suite."""

    TEST = "./dev test"
    ALL = "./dev test --all"
    GATE = "./dev ci"
    FULL = "./dev ci --full"
    ON_DEMAND = "a suite that needs it"


TIER_PACKAGES = {
    Tier.TEST: SERVER_PACKAGES + TEST_PACKAGES,
    Tier.ALL: SERVER_PACKAGES + TEST_PACKAGES + PROCESS_PACKAGES,
    Tier.GATE: DEVELOPMENT_PACKAGES,
    Tier.FULL: DEVELOPMENT_PACKAGES,
    Tier.ON_DEMAND: SERVER_PACKAGES,
}


@dataclasses.dataclass
class Suite:
    tier: Tier
    # In addition to those of its tier.
    packages: Callable[[], Sequence[str]] = list
    # For Tier.FULL: git pathspecs of all files that its result depends on.
    inputs: Sequence[str] = ()


BUILD_INPUTS = (
    "CMakeLists.txt", "CMakePresets.json", "cmake", "dev", "tools", "LICENSE", ":!tools/tests", ":!src/*.md",
)  # fmt: skip
# The console includes the runbooks.
SOURCES = (*BUILD_INPUTS, "api", "cmd", "src", "web", "docs/reference/runbooks.md")
SERVER = (*SOURCES, ":!src/*_test.cc")
SIMULATOR = ("tests/CMakeLists.txt", "tests/sim")
NOT_STORED_SEEDS = ":!tests/sim/seeds.txt"
# The pages that unit and process tests compare with the program are no inputs, because the gate runs the same tests.
UNIT_TESTS = (*SOURCES, *SIMULATOR, "tests/conformance/quorum", NOT_STORED_SEEDS)
PROCESS_TESTS = ("tests/harness", "tests/integration", "tests/compat")
RAFT = (*BUILD_INPUTS, "src/base", "src/raft", "tests/conformance/raft")
KUBERNETES = ("k8s", "terraform", "monitoring", "deploy", "clients", "connectors", "tests/kubernetes", "docs/operate")


def on_server(*inputs: str, packages: Callable[[], Sequence[str]] = list) -> Suite:
    """A suite of Tier.FULL that tests real servers."""
    return Suite(Tier.FULL, lambda: [*all_clients.packages(), *packages()], [*SERVER, *PROCESS_TESTS, *inputs])


SUITES = {
    "dev-build": Suite(Tier.ON_DEMAND),
    "checked-build": Suite(Tier.ON_DEMAND),
    "optimized-build": Suite(Tier.ON_DEMAND),

    "unit": Suite(Tier.TEST),
    "smoke": Suite(Tier.TEST),

    "simulator": Suite(Tier.ALL),
    "proofs": Suite(Tier.ALL),
    "tools": Suite(Tier.ALL),
    "process": Suite(Tier.ALL),
    "clients": Suite(Tier.ALL, all_clients.packages),
    "examples": Suite(Tier.ALL, all_clients.packages),

    "lint": Suite(Tier.GATE),
    "client-lint": Suite(Tier.GATE, all_clients.packages),
    "tidy": Suite(Tier.GATE),
    "counts": Suite(Tier.GATE, lambda: instruction_counts.PACKAGES),
    "seeds": Suite(Tier.GATE),
    "core-asan": Suite(Tier.GATE),

    "release-build": Suite(Tier.FULL, inputs=SERVER),
    "gcc": on_server("tests/smoke.toml"),
    "all-tidy": Suite(Tier.FULL, inputs=[*UNIT_TESTS, "tests/conformance/raft", ".clang-tidy"]),
    "all-headers": Suite(Tier.FULL, inputs=SERVER),
    "checked-unit": Suite(Tier.FULL, inputs=UNIT_TESTS),
    "checked-process": on_server(
        "deploy", "monitoring", "docker-compose.yml", packages=lambda: container_images.PACKAGES,
    ),
    "asan": Suite(Tier.FULL, inputs=UNIT_TESTS),
    "tsan": Suite(Tier.FULL, inputs=[*UNIT_TESTS, *PROCESS_TESTS]),
    "fuzz": Suite(Tier.FULL, inputs=SERVER),
    "checked-seeds": Suite(Tier.FULL, inputs=[*SERVER, *SIMULATOR]),
    "fresh-seeds": Suite(Tier.FULL, inputs=[*SERVER, *SIMULATOR, NOT_STORED_SEEDS]),
    "faults": on_server(),
    "soak": on_server("tests/soak"),
    "raft": Suite(Tier.FULL, inputs=RAFT),
    "raft-etcd": Suite(Tier.FULL, all_clients.packages, RAFT),
    "grpc": on_server("tests/conformance/grpc", packages=grpc.packages),
    "redis": on_server("tests/conformance/redis", "tests/clients", "examples", packages=redis.packages),
    "schemas": on_server("tests/conformance/schemas", packages=schemas.packages),
    "etcd": on_server("tests/conformance/etcd", packages=etcd.packages),
    "datasets": on_server("tests/conformance/datasets", packages=datasets.packages),
    "kafka": on_server("connectors/kafka", "clients/go", "tests/kafka", packages=kafka.packages),
    "graphql": on_server("connectors/graphql", "clients/js", packages=graphql.packages),
    "spark": on_server("connectors/spark", "clients/python", "tests/spark", packages=spark.packages),
    "sites": on_server("deploy/edge.yaml", "tests/sites"),
    "ldap": on_server("tests/ldap", packages=lambda: ldap.PACKAGES),
    "proxies": on_server("deploy/proxies", "tests/proxies", packages=lambda: proxies.PACKAGES),
    "packages": on_server(
        "clients", "lib", "connectors", "deploy", "tests/clients", "tests/packages", "docs/start/install.md",
        packages=artifacts.packages,
    ),
    "image": on_server(
        "deploy", "docker-compose.yml", "monitoring", "connectors", "docs/reference/deployment.md",
        packages=lambda: container_images.PACKAGES,
    ),
    "operator": Suite(Tier.FULL, all_clients.packages, [*BUILD_INPUTS, "api", *KUBERNETES]),
    "charts": on_server(*KUBERNETES),
    "kubernetes": on_server(*KUBERNETES),
    "scan": on_server(packages=lambda: scan.PACKAGES),
    "console": on_server("tests/console", packages=lambda: web_console.PACKAGES),
    **dict.fromkeys(["debian-12", "debian-13", "rocksdb"], Suite(
        Tier.FULL, lambda: platforms.PACKAGES, [*SOURCES, "tests", NOT_STORED_SEEDS],
    )),
    "workflows": Suite(Tier.FULL, inputs=[".github", "tools/linting/linters.py"]),
}  # fmt: skip

# The suite `faults` runs these for longer than `process` does, and against the release build.
FAULT_TESTS = (
    "test_kill9", "test_cluster_faults", "test_cluster_disk", "test_cluster_misuse", "test_cluster_growth",
    "test_cluster_debian",
)  # fmt: skip
FAULT_SETTINGS = {"KVSTORE_CHAOS_SECONDS": "300", "KVSTORE_LONG": "1"}
# Those that the suite `process` skips or runs at a small size, because they need KVSTORE_LONG.
LONG_TESTS = {
    "test_redis_suite": "on_a_cluster_through_the_leader",
    "test_costly_requests": "LargestRequests",
    "test_redis_long_commands": "LargestCollections",
}
# The modules whose unit tests start threads, with a pattern where only some do. All other tests run on the
# simulator's one thread, so the thread sanitizer sees their code through real servers on several cores.
TSAN_MODULES = {"async": None, "metrics": None, "posix": None, "storage": "RowReader.*"}
TSAN_SCRIPTS = ("test_cores", "test_redis_reads", "test_concurrent_gets", "test_security", "test_backup_restore")
# As many modules as fit into the gate's time, with a pattern where not all tests do.
CORE_ASAN_MODULES: dict[str, str | None] = {
    **dict.fromkeys(["base", "async", "raft", "quorum", "txn", "wire", "rpc", "mvcc"]),
    "storage": "*-EngineMemory.*:MemoryTuning.*",
}


def names_of(*tiers: Tier) -> list[str]:
    return [name for name, suite in SUITES.items() if suite.tier in tiers]


def packages_of(name: str) -> list[str]:
    return [*TIER_PACKAGES[SUITES[name].tier], *SUITES[name].packages()]


def dev_jobs(run: Run) -> list[Job]:
    """The tests of the server that ./dev run builds."""
    modules = [name for name in runner.test_modules() if name != SIMULATED_CLUSTERS]
    server, tests = build_jobs("dev", "dev-build", [target_of(name) for name in modules])
    rest = runner.build_rest_job([tests.name])
    return [
        server, tests, rest,
        *binary_jobs("unit", modules, run),
        *runner.smoke_jobs(run),
        *(dataclasses.replace(job, needs=[rest.name]) for job in binary_jobs("simulator", [SIMULATED_CLUSTERS], run)),
        Job("link proofs", "proofs", functools.partial(runner.run_proofs, "dev"), [rest.name]),
        Job("header proofs", "proofs", functools.partial(header_proofs.check, False), [server.name], slots=2),
        Job("all header proofs", "all-headers", functools.partial(header_proofs.check, True), [server.name], slots=2),
        *runner.tools_jobs(),
        *script_jobs("process", runner.test_scripts(), run),
    ]  # fmt: skip


def chosen_unit_jobs(suite: str, preset: str, patterns: dict[str, str | None], with_server: bool) -> list[Job]:
    return [
        *build_jobs(preset, suite, [target_of(module) for module in patterns], with_server),
        *(job for module, pattern in patterns.items() for job in binary_jobs(suite, [module], Run(preset, pattern))),
    ]


def instrumented_jobs() -> list[Job]:
    """The tests of the builds that have debug assertions and planted bugs."""
    modules = runner.test_modules()
    return [
        *chosen_unit_jobs("core-asan", "asan", CORE_ASAN_MODULES, with_server=False),
        *build_jobs("checked", "checked-build", ["all"]),
        *binary_jobs("checked-unit", modules, Run("checked")),
        *script_jobs("checked-process", runner.test_scripts(), Run("checked")),
        # One build serves these unit tests and the fuzz targets.
        *build_jobs("fuzz", "asan", ["all"], with_server=False),
        *binary_jobs("asan", modules, Run("fuzz")),
        *chosen_unit_jobs("tsan", "tsan", TSAN_MODULES, with_server=True),
        *script_jobs("tsan", [script_named(name) for name in TSAN_SCRIPTS], Run("tsan")),
    ]


def fault_jobs() -> list[Job]:
    settings = FAULT_SETTINGS | {"KVSTORE_SEED": str(fresh_seed())}
    return [
        job
        for name, pattern in (dict.fromkeys(FAULT_TESTS) | LONG_TESTS).items()
        for job in script_jobs("faults", [script_named(name)], Run("release", pattern, settings))
    ]


def all_jobs(settings: dict[str, str] | None = None) -> list[Job]:
    """`settings` are for the tests of the preset `dev`."""
    with_graph = (
        all_clients, web_console, instruction_counts, datasets, etcd, manual_examples, fuzzing, graphql, grpc,
        container_images, kafka, kubernetes, ldap, artifacts, platforms, proxies, raft, redis,
        scan, schemas, simulator, sites, spark, chaos,
    )  # fmt: skip
    return [
        *dev_jobs(Run("dev", None, settings or {})),
        *build_jobs("release", "release-build", ["all"]),
        # After the release build, so that ccache has the modules that get no profile.
        dataclasses.replace(build_jobs("optimized", "optimized-build")[0], needs=[server_job_name("release")]),
        Job("lint", "lint", linters.lint, seconds=3600),  # first, because it fails most often
        Job("actionlint", "workflows", linters.check_workflows),
        Job("clang-tidy", "tidy", functools.partial(clang_tidy.check, False), slots=2, locks=["tidy"]),
        Job("clang-tidy on all files", "all-tidy", functools.partial(clang_tidy.check, True), slots=2, locks=["tidy"]),
        *instrumented_jobs(),
        *fault_jobs(),
        *(job for module in with_graph for job in module.graph()),
    ]
