"""./dev ci redis: applications on unmodified Redis libraries, and the long tests of scripts and collections.

It also runs the test suites of redis-py and RQ.
"""

import dataclasses
import pathlib
import shutil

from ci.scheduler import Job
from client_libraries import go_client
from common.core import BUILD, ROOT, Failure, locked, run, run_captured
from installing import toolchains
from installing.virtualenvs import python_packages
from testing.runner import Run, script_jobs, script_named

SOURCES = ROOT / "tests/conformance/redis"
RECIPES = "examples/redis-frameworks"
INSTALLED = BUILD / "redis-applications"
WITH_SUITES = ("redis==8.2.1", "rq==3.1.0")
WANTED: tuple[str, ...] = ("django==5.2.20", "django-redis==7.0.0", "celery==5.7.0", "kombu==5.7.0", *WITH_SUITES)
WANTED += ("packaging==26.3",)  # kombu imports it without requiring it
SUITE_TOOLS = ("pytest==9.2.0", "pytest-asyncio==1.5.0", "pytest-timeout==2.4.0", "psutil==7.2.2")
SIDEKIQ_PACKAGE = "ruby-sidekiq"
COPY_JARS = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies"


def library_packages() -> list[str]:
    return [toolchains.NODE, toolchains.JAVA, toolchains.MAVEN, *go_client.packages()]


def packages() -> list[str]:
    return [*library_packages(), SIDEKIQ_PACKAGE, "prometheus-redis-exporter"]


def graph() -> list[Job]:
    libraries = Job("install Redis libraries", "redis", install_libraries)
    java = Job("install Java libraries", "redis", install_java, [libraries.name])
    suites = Job("install client suites", "redis", install_suites)
    arq = Job("install arq", "redis", install_arq)
    failover = Job("build Sentinel clients", "redis", build_failover_clients, [libraries.name])
    [splits] = script_jobs("redis", [script_named("test_split")], Run("release", "bullmq", {"KVSTORE_LONG": "1"}))
    return [
        libraries,
        java,
        *tests("test_applications", libraries),
        *tests("test_client_caches", libraries),
        *tests("test_frameworks", java),
        failover,
        *tests("test_sentinel_clients", failover),
        *tests("test_sentinel_queues", libraries),
        *tests("test_standby_queue", libraries),
        arq,
        *tests("test_arq", arq),
        *tests("test_pop_failover"),
        *tests("test_busy_queue"),
        *tests("test_exporter"),
        *tests("test_long_runs"),
        suites,
        *tests("test_client_suites", suites),
        dataclasses.replace(splits, needs=[libraries.name, *splits.needs]),
    ]


def tests(script: str, *needs: Job) -> list[Job]:
    jobs = script_jobs("redis", [SOURCES / f"{script}.py"], Run("release"))
    return [dataclasses.replace(job, needs=[*(need.name for need in needs), *job.needs]) for job in jobs]


def install_libraries() -> None:
    """Those for Python and Node.js."""
    python_packages(INSTALLED.name, WANTED)
    shutil.copytree(SOURCES / "js", INSTALLED / "js", dirs_exist_ok=True)
    run(["npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts"], cwd=INSTALLED / "js")
    copy_recipes()


def install_arq() -> None:
    """It needs an older redis-py than the other libraries."""
    python_packages("arq", ("arq==0.28.0", "redis==5.3.1"))


def copy_recipes() -> None:
    folder = INSTALLED / "recipes"
    shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(ROOT / RECIPES, folder, ignore=shutil.ignore_patterns("node_modules"))
    (folder / "node_modules").symlink_to("../js/node_modules")


def copy_jars(project: pathlib.Path, target: pathlib.Path) -> None:
    """Copies the dependencies of a Maven project. Maven 3.8 does not lock its local repository."""
    with locked("maven"):
        run(["mvn", "--batch-mode", "--quiet", COPY_JARS, f"-DoutputDirectory={target}"], cwd=project)


def install_java() -> None:
    jars, recipes = INSTALLED / "jars", INSTALLED / "recipes"
    shutil.rmtree(jars, ignore_errors=True)
    shutil.copytree(SOURCES / "java", jars)
    copy_jars(jars, jars)
    run(["javac", "-proc:none", "-cp", f"{jars}/*", "-d", recipes, *sorted(recipes.glob("*.java"))])


def build_failover_clients() -> None:
    """Those for Go and Java. tests/harness/redis_failover.py runs them."""
    sources, built = SOURCES / "failover", INSTALLED / "failover"
    if unformatted := run_captured([go_client.toolchain() / "gofmt", "-l", sources / "go"], 60)[1]:
        raise Failure(f"run gofmt -w on these:\n{unformatted}")
    shutil.rmtree(built, ignore_errors=True)
    shutil.copytree(sources / "java", built)
    copy_jars(built, built)
    run(["javac", "-proc:none", "-cp", f"{built}/*", built / "FailoverClient.java"])
    go_client.go("build", "-o", built / "go-client", ".", cwd=sources / "go")


def install_suites() -> None:
    """The tests are only in the source packages."""
    folder = python_packages("redis-client-suites", (*WITH_SUITES, *SUITE_TOOLS))
    run([folder / "bin/pip", "download", "--quiet", "--no-deps", "--no-binary", "redis,rq", "-d", folder, *WITH_SUITES])
    for wanted in WITH_SUITES:
        name, version = wanted.split("==")
        (folder / name).mkdir(exist_ok=True)
        run(["tar", "-xf", folder / f"{name}-{version}.tar.gz", "--strip-components=1", "-C", folder / name])
