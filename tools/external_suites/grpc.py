"""./dev conformance grpc: buf judges the API, and the official clients of Go, JavaScript and C++ use it."""

import dataclasses
import pathlib
import shutil

from building.cmake_build import server_job_name
from ci.scheduler import Job
from common.core import BUILD, CLANG_TIDY, ROOT, WITH_JEMALLOC, git_lines, run
from external_suites.raft_go import new_enough_go
from installing import toolchains
from installing.system_packages import install
from testing.runner import Run, script_jobs

SOURCES = ROOT / "tests/conformance/grpc"
FOLDER = BUILD / "grpc"
API = ROOT / "api"
PROTOS = sorted(str(path.relative_to(API)) for path in API.glob("kvstore/v1/*.proto"))
# The API is fixed from the commit on that added this file.
LAST_SERVICE = "api/kvstore/v1/cluster.proto"
CPP_PACKAGES = ["libgrpc++-dev", "protobuf-compiler-grpc"]
CPP_FLAGS = ("-std=c++23", "-isystem", str(FOLDER / "cpp"))


def packages() -> list[str]:
    return [*CPP_PACKAGES, toolchains.NODE]


def graph() -> list[Job]:
    built = Job("build gRPC clients", "grpc", build_clients, slots=2)
    [script] = script_jobs("grpc", [SOURCES / "test_official_clients.py"], Run("dev"))
    return [built, dataclasses.replace(script, needs=[built.name, server_job_name("dev")])]


def build_clients() -> None:
    judge_api(build_js())
    build_go()
    build_cpp(SOURCES / "cpp/check.cc", ("keyspace", "kv", "transaction", "watch"))


def copy_of(language: str) -> pathlib.Path:
    return pathlib.Path(shutil.copytree(SOURCES / language, FOLDER / language, dirs_exist_ok=True))


def build_js() -> pathlib.Path:
    """Returns: buf, which comes by npm too."""
    install(packages())
    folder = copy_of("js")
    run(["npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts"], cwd=folder)
    run([folder / "node_modules/.bin/eslint", "."], cwd=folder)
    return folder / "node_modules/.bin/buf"


def judge_api(buf: pathlib.Path) -> None:
    run([buf, "lint", API])
    commits = git_lines("log", "--format=%H", "--", "api/kvstore")
    for first in git_lines("log", "--format=%H", "--diff-filter=A", "--", LAST_SERVICE)[-1:]:
        for commit in commits[:commits.index(first) + 1]:
            archive = FOLDER / "api.tar"
            run(["git", "archive", "-o", archive, f"{commit}:api"])
            run([buf, "breaking", API, "--against", archive])


def build_go() -> None:
    go, folder, module = new_enough_go(), copy_of("go"), "kvstore/check/generated/kvstore/v1"
    local = {"GOTOOLCHAIN": "local", "CGO_ENABLED": "0"}
    programs = ("google.golang.org/protobuf/cmd/protoc-gen-go", "google.golang.org/grpc/cmd/protoc-gen-go-grpc",
                "github.com/fullstorydev/grpcurl/cmd/grpcurl")  # fmt: skip
    run([go, "build", "-o", folder, *programs], cwd=folder, env=local)
    (folder / "generated").mkdir(exist_ok=True)
    options = ",".join(["paths=source_relative", *(f"M{name}={module}" for name in PROTOS)])
    for plugin in ("go", "go-grpc"):
        output = f"--{plugin}_out={options}:{folder}/generated"
        run(["protoc", f"-I{API}", f"--plugin={folder}/protoc-gen-{plugin}", output, *PROTOS], quiet=True)
    run([go, "vet", "."], cwd=folder, env=local)
    run([go, "build", "-o", "check", "."], cwd=folder, env=local)


def build_cpp(source: pathlib.Path, services: tuple[str, ...], level: str = "-O0") -> pathlib.Path:
    """Builds a program on the packaged grpc++, and lints it."""
    install(CPP_PACKAGES)
    folder = FOLDER / "cpp"
    folder.mkdir(parents=True, exist_ok=True)
    plugin = "--plugin=protoc-gen-grpc=/usr/bin/grpc_cpp_plugin"
    run(["protoc", f"-I{API}", plugin, f"--cpp_out={folder}", f"--grpc_out={folder}", *PROTOS], quiet=True)
    parts = ["types.pb.cc", *(f"{name}{kind}.pb.cc" for name in services for kind in ("", ".grpc"))]
    objects = [folder / f"{part}.o" for part in parts]
    for part, made in zip(parts, objects, strict=True):
        compiler = [WITH_JEMALLOC, "ccache", "clang++-19"]
        run([*compiler, *CPP_FLAGS, level, "-w", "-c", folder / "kvstore/v1" / part, "-o", made])
    run([CLANG_TIDY, "--quiet", "--checks=-clang-analyzer-*", source, "--", *CPP_FLAGS])
    program = folder / source.stem
    libraries = ("-lgrpc++", "-lgrpc", "-lgpr", "-lprotobuf", "-labsl_synchronization")
    run(["clang++-19", *CPP_FLAGS, level, source, *objects, *libraries, "-o", program])
    return program
