"""The Go client's part of ./dev; client_libraries/interface.py describes the functions."""

import functools
import io
import os
import pathlib
import re
import tarfile

from client_libraries.interface import PROTOS
from common.core import BUILD, ROOT, Counts, Failure, run, run_captured, say, show
from external_suites import raft_go
from external_suites.grpc import API

SOURCES = ROOT / "clients/go"
FOLDER = BUILD / "clients/go"
MODULE = "kvstore.example/kvstore/clients/go"
GENERATED = "clients/go/internal/kvpb"
STATICCHECK = "honnef.co/go/tools/cmd/staticcheck@v0.8.2"


def packages() -> list[str]:
    """GCC is for the race detector. Debian's Go is too old to build the client, but can fetch a newer one."""
    return ["gcc", *([] if raft_go.installed_go() else ["golang-go"])]


@functools.cache
def toolchain() -> pathlib.Path:
    """Returns: the folder with go and gofmt."""
    return pathlib.Path(run_captured([raft_go.new_enough_go(), "env", "GOROOT"], 30)[1].strip(), "bin")


def settings() -> dict[str, str]:
    path = f"{toolchain()}:{os.environ['PATH']}"
    return {"PATH": path, "GOTOOLCHAIN": "local", "GOBIN": str(FOLDER), "CGO_ENABLED": "0"}


def go(*words: str | pathlib.Path, cwd: pathlib.Path = SOURCES) -> None:
    """Only the race detector needs cgo. All other builds share their cache with roots that have no C compiler."""
    run(["go", *words], env=settings() | ({"CGO_ENABLED": "1"} if "-race" in words else {}), cwd=cwd, quiet=True)


def version() -> str:
    return str(re.findall(r'const Version = "(.+)"', (SOURCES / "client.go").read_text())[0])


def setup() -> None:
    FOLDER.mkdir(parents=True, exist_ok=True)
    go("mod", "download")


def generate(root: pathlib.Path) -> list[str]:
    go("install", "google.golang.org/protobuf/cmd/protoc-gen-go")
    options = ",".join([f"module={MODULE}", *(f"M{name}={MODULE}/internal/kvpb" for name in PROTOS)])
    (root / GENERATED).mkdir(parents=True)
    run(["protoc", f"-I{API}", f"--plugin={FOLDER}/protoc-gen-go", f"--go_out={options}:{root}/clients/go", *PROTOS])
    return [GENERATED]


def lint() -> None:
    if unformatted := run_captured([toolchain() / "gofmt", "-l", SOURCES], 60)[1]:
        raise Failure(f"gofmt -w mends these:\n{unformatted}")
    go("mod", "tidy", "-diff")
    go("vet", "./...")
    go("run", STATICCHECK, "./...")


def build_tests() -> pathlib.Path:
    go("test", "-race", "-vet=off", "-c", "-o", FOLDER / "unit", ".")
    return FOLDER / "unit"


def build_ahead() -> None:
    build_tests()
    runners()


def test() -> Counts:
    program = build_tests()
    command = [ROOT / "lib/with_server.sh", program, "-test.v", "-test.parallel=4", "-test.timeout=4m"]
    show(command)
    code, output = run_captured(command, 300, cwd=SOURCES)
    counts = Counts(passed=len(re.findall(r"^--- PASS", output, re.MULTILINE)))
    if code != 0:
        say(output)
        names = re.findall(r"^--- FAIL: (\w+)", output, re.MULTILINE) or ["unit tests"]
        counts.failures += [(f"go {name}", "./dev clients unit go") for name in names]
    # Without guidance by coverage, for which `go test -fuzz` would compile gRPC a third time.
    for target in re.findall(r"^--- PASS: (Fuzz\w+)", output, re.MULTILINE):
        flags = [f"-test.fuzz={target}", "-test.fuzztime=5000x", f"-test.fuzzcachedir={FOLDER}/fuzz"]
        run([program, "-test.run=^$", *flags], cwd=SOURCES, quiet=True)
    return counts


def runners() -> dict[str, list[str]]:
    go("install", "-race", "./internal/runner")
    return {"go": [str(FOLDER / "runner")]}


def benches() -> dict[str, list[str]]:
    go("install", "./internal/bench")
    return {"go": [str(FOLDER / "bench")]}


def packaged_module() -> str:
    """The module path in the archive. The sources always have MODULE."""
    module = os.environ.get("KVSTORE_GO_MODULE") or MODULE
    if not re.fullmatch(r"[a-z0-9-]+(\.[a-z0-9-]+)+(/[\w~-]+(\.[\w~-]+)*)*", module, re.ASCII):
        raise Failure(f"KVSTORE_GO_MODULE is {module!r}; write a module path such as git.example.org/team/kvstore")
    return module


def write_archive(folder: pathlib.Path, module: str) -> pathlib.Path:
    path = folder / f"kvstore-client-go-{version()}.tar.gz"
    with tarfile.open(path, "w:gz") as archive:
        for source in [SOURCES, *sorted(SOURCES.rglob("*"))]:
            entry = archive.gettarinfo(source, str("kvstore-client-go" / source.relative_to(SOURCES)))
            entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
            content = source.read_bytes().replace(MODULE.encode(), module.encode()) if entry.isfile() else b""
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return path


def package(folder: pathlib.Path) -> list[pathlib.Path]:
    return [write_archive(folder, packaged_module())]


def readme_environment(folder: pathlib.Path) -> dict[str, str]:
    write_archive(folder, MODULE)
    go("mod", "init", "example", cwd=folder)
    return settings()


def readme_programs(folder: pathlib.Path, blocks: list[tuple[str, str]]) -> list[list[str]]:
    """A block without a package clause continues the `main` before it."""
    sources: list[str] = []
    for _, code in blocks:
        if code.startswith("package "):
            sources.append(code)
        else:
            sources[-1] = sources[-1].rstrip().removesuffix("}") + code + "\n}\n"
    for number, source in enumerate(sources):
        (folder / f"program{number}").mkdir()
        complete = source.replace("import (", 'import (\n"errors"') if "errors." in source else source
        (folder / f"program{number}/main.go").write_text(complete)
    go("mod", "tidy", cwd=folder)
    go("build", "-o", "bin/", "./...", cwd=folder)
    return [[str(folder / f"bin/program{number}")] for number in range(len(sources))]
