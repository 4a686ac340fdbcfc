"""The Kafka connector: ./dev connector builds it, and the suite `kafka` tests it against a real broker."""

import dataclasses
import pathlib
import re
import shutil
import sys
import tempfile

from ci.scheduler import Job
from client_libraries import all_clients, go_client
from common.core import BUILD, ROOT, Counts, Failure, locked, run, run_captured, say
from external_suites import redis
from external_suites.grpc import API
from installing import toolchains
from installing.system_packages import SERVER_PACKAGES, install
from releasing.contents import output_of
from testing.runner import Run, script_jobs

SOURCES = ROOT / "connectors/kafka"
TESTS = ROOT / "tests/kafka"
FOLDER = BUILD / "kafka"
PROGRAM = FOLDER / "kvstore-kafka"
NOTICE = FOLDER / "NOTICE"
BROKER = FOLDER / "broker"
MODULE = "kvstore.example/kvstore/connectors/kafka"
PROTOS = [f"kvstore/v1/{name}.proto" for name in ("admin", "feed", "types")]
BUILD_JOB = "build kafka connector"
# It leaves out gRPC's debugging pages, whose templates keep the linker from dropping unused methods.
BUILD_FLAGS = ("-trimpath", "-buildvcs=false", "-tags=grpcnotrace")


def packages() -> list[str]:
    """For the tests."""
    return [*go_client.packages(), "kcat", toolchains.JAVA, toolchains.MAVEN]


def go(*words: str | pathlib.Path) -> None:
    go_client.go(*words, cwd=SOURCES)


def version() -> str:
    return str(re.findall(r"project\(kvstore VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[0])


def generate() -> None:
    """Writes internal/kvpb, which git ignores. Requires: the lock `kafka`."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    go("build", "-o", FOLDER, "google.golang.org/protobuf/cmd/protoc-gen-go")
    shutil.rmtree(SOURCES / "internal/kvpb", ignore_errors=True)
    options = ",".join([f"module={MODULE}", *(f"M{name}={MODULE}/internal/kvpb" for name in PROTOS)])
    run(["protoc", f"-I{API}", f"--plugin={FOLDER}/protoc-gen-go", f"--go_out={options}:{SOURCES}", *PROTOS])


def lint() -> Counts:
    with locked("kafka"):
        generate()
        if unformatted := run_captured([go_client.toolchain() / "gofmt", "-l", SOURCES], 60)[1]:
            raise Failure(f"run gofmt -w on these:\n{unformatted}")
        go("vet", ".")
    return Counts(passed=1)


def notices() -> str:
    """Our licence, then those of Go and of each module that is linked into the program."""
    tool = go_client.toolchain() / "go"
    template = "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\t{{.Dir}}\t{{$.Dir}}{{end}}{{end}}"
    listing = output_of(tool, "list", *BUILD_FLAGS, "-deps", "-f", template, ".", cwd=SOURCES)
    root = output_of(tool, "env", "GOROOT").strip()
    found: dict[pathlib.Path, str] = {}
    for line in [f"Go's standard library\t{root}\t{root}", *sorted(filter(None, listing.splitlines()))]:
        name, module, package = line.split("\t")
        # A package may have a licence of its own, in addition to that of its module.
        folders = [each for each in pathlib.Path(package, "file").parents if each.is_relative_to(module)]
        files = [file for each in folders for stem in ("LICENSE", "NOTICE") for file in sorted(each.glob(f"{stem}*"))]
        if not files:
            raise Failure(f"{name} has no licence file in {module}")
        found |= {file: f"{name} ({file.relative_to(module)})" for file in files}
    parts = (f"==== Includes code of {name} ====\n\n{file.read_text()}" for file, name in found.items())
    return "\n".join([(ROOT / "LICENSE").read_text(), *parts])


def build() -> None:
    """Writes PROGRAM, which is static, and NOTICE."""
    install([*SERVER_PACKAGES, *go_client.packages()])
    with locked("kafka"):
        generate()
        go("build", *BUILD_FLAGS, f"-ldflags=-s -X main.version={version()}", "-o", PROGRAM, ".")
        # Other jobs may be copying the file.
        fresh = NOTICE.with_suffix(".new")
        fresh.write_text(notices())
        fresh.replace(NOTICE)
    say(f"built {PROGRAM.relative_to(ROOT)}")


def unit_tests() -> Counts:
    with locked("kafka"):
        go("mod", "tidy", "-diff")
        command = ["go", "test", *BUILD_FLAGS, "-vet=off", "-v", "."]
        code, output = run_captured(command, 600, go_client.settings(), cwd=SOURCES)
    if code != 0:
        say(output)
        raise Failure("the unit tests of the connector failed")
    return Counts(passed=len(re.findall(r"^--- PASS", output, re.MULTILINE)))


def install_broker() -> None:
    """Puts the jars of tests/kafka/pom.xml into BROKER."""
    wanted, installed = (TESTS / "pom.xml").read_text(), BROKER / "pom.xml"
    if installed.exists() and installed.read_text() == wanted:
        return
    shutil.rmtree(BROKER, ignore_errors=True)
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(TESTS / "pom.xml", folder)
        redis.copy_jars(pathlib.Path(folder), BROKER)
    installed.write_text(wanted)


def graph() -> list[Job]:
    broker = Job("install kafka broker", "kafka", install_broker)
    tests = script_jobs("kafka", sorted(TESTS.glob("test_*.py")), Run("release"))
    return [
        # After the Go client's linters, so that Go's cache has gRPC.
        Job("lint kafka connector", "client-lint", lint, ["lint go client"]),
        Job(BUILD_JOB, "kafka", build, slots=2),
        Job("kafka connector", "kafka", unit_tests, [BUILD_JOB]),
        broker,
        *(dataclasses.replace(job, needs=[BUILD_JOB, broker.name, *job.needs]) for job in tests),
    ]


def bench(arguments: list[str]) -> int:
    install(packages())
    all_clients.provide_server("release")
    build()
    install_broker()
    return run([sys.executable, ROOT / "tests/perf/kafka.py", *arguments], check=False)
