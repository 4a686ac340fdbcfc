"""The GraphQL gateway: the suite `graphql` lints it, and tests its installed tarball against a real server."""

import pathlib
import re
import shutil
import tempfile

import clients_js
import dev_release
from dev_build import server_for_jobs
from dev_common import ROOT, Counts, locked, run, run_captured, say, show
from job_graph import Job

SOURCES = ROOT / "connectors/graphql"
BUILD_JOB = "build graphql gateway"


def packages() -> list[str]:
    return [*clients_js.packages(), "openssl"]


def build() -> None:
    """Checks the types of the sources and the tests, and compiles the tests."""
    with locked("graphql"):
        clients_js.install_locked(SOURCES)
        run([SOURCES / "node_modules/.bin/tsc", "-p", SOURCES / "test"])


def lint() -> Counts:
    clients_js.npm("run", "lint", cwd=SOURCES)
    return Counts(passed=1)


def package(folder: pathlib.Path) -> pathlib.Path:
    with locked("graphql"):
        clients_js.install_locked(SOURCES)
        shutil.rmtree(SOURCES / "dist", ignore_errors=True)
        clients_js.npm("pack", "--ignore-scripts=false", "--pack-destination", folder.resolve(), cwd=SOURCES)
    return folder / f"kvstore-graphql-{dev_release.version()}.tgz"


def test() -> Counts:
    """Requires: build(), and the server in KVSTORE_BIN."""
    files = [SOURCES / f"build/test/{path.stem}.js" for path in sorted(SOURCES.glob("test/*.test.ts"))]
    command = ["node", "--test", "--test-concurrency=1", "--test-reporter=tap", *files]
    with tempfile.TemporaryDirectory(prefix="kvstore-graphql-") as name:
        project = pathlib.Path(name)
        (project / "package.json").write_text("{}\n")
        clients_js.npm("install", "--ignore-scripts", "--prefer-offline", package(project), cwd=project)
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
