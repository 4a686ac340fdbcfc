"""The GraphQL gateway: the suite `graphql` lints it, and tests its installed tarball against a real server."""

import pathlib
import re
import shutil
import tempfile

from building.cmake_build import server_for_jobs
from ci.scheduler import Job
from client_libraries import js_client
from common.core import ROOT, Counts, locked, run, run_captured, say, show
from releasing import changelog

SOURCES = ROOT / "connectors/graphql"
BUILD_JOB = "build graphql gateway"


def packages() -> list[str]:
    return [*js_client.packages(), "openssl"]


def build() -> None:
    """Checks the types of the sources and the tests, and compiles the tests."""
    with locked("graphql"):
        js_client.install_locked(SOURCES)
        run([SOURCES / "node_modules/.bin/tsc", "-p", SOURCES / "test"])


def lint() -> Counts:
    js_client.npm("run", "lint", cwd=SOURCES)
    return Counts(passed=1)


def package(folder: pathlib.Path) -> pathlib.Path:
    with locked("graphql"):
        js_client.install_locked(SOURCES)
        shutil.rmtree(SOURCES / "dist", ignore_errors=True)
        js_client.npm("pack", "--ignore-scripts=false", "--pack-destination", folder.resolve(), cwd=SOURCES)
    return folder / f"kvstore-graphql-{changelog.version()}.tgz"


def test() -> Counts:
    """Requires: build(), and the server in KVSTORE_BIN."""
    files = [SOURCES / f"build/test/{path.stem}.js" for path in sorted(SOURCES.glob("test/*.test.ts"))]
    command = ["node", "--test", "--test-concurrency=1", "--test-reporter=tap", *files]
    with tempfile.TemporaryDirectory(prefix="kvstore-graphql-") as name:
        project = pathlib.Path(name)
        (project / "package.json").write_text("{}\n")
        js_client.npm("install", "--ignore-scripts", "--prefer-offline", package(project), cwd=project)
        show(command)
        code, output = run_captured(command, 600, {"KVSTORE_GRAPHQL_PROJECT": name, "TMPDIR": name}, cwd=SOURCES)
    counts = Counts(passed=len(re.findall(r"^ok \d", output, re.MULTILINE)))
    if code != 0:
        say(output)
        names = re.findall(r"^not ok \d+ - (.*)", output, re.MULTILINE) or ["tests"]
        counts.failures += [(f"graphql: {name}", "./dev ci graphql") for name in names]
    return counts


def graph() -> list[Job]:
    needs, env = server_for_jobs()
    return [
        Job(BUILD_JOB, "graphql", build),
        Job("lint graphql gateway", "graphql", lint, [BUILD_JOB]),
        Job("graphql gateway", "graphql", test, [BUILD_JOB, *needs], waits=True, env=env),
    ]
