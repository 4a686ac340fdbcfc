"""The Go tool and the real etcd/raft, which the consensus core is judged by.

Any Go from 1.23 on will do. Debian's own is older: it can fetch modules, and a newer
toolchain is one (golang.org/toolchain, checked against Go's checksum database), which is then
kept in build/go-VERSION.
"""

import json
import os
import pathlib
import re
import shutil

from common.core import BUILD, ROOT, Failure, locked, run_captured, say, show
from installing.system_packages import install
from installing.toolchains import version_in

MODULE = "go.etcd.io/raft/v3"
VERSION = "v3.6.0"
TOOLCHAIN = "golang.org/toolchain"
# The standard library is linked into the operator, so its patch level counts. Raise it when ./dev audit names stdlib.
GO_NEEDED = "1.27.5"
TOOLCHAIN_VERSION = f"v0.0.1-go{GO_NEEDED}.linux-amd64"
# Where Debian's golang-etcd-server-dev puts an older corpus.
PACKAGED = pathlib.Path("/usr/share/gocode/src/go.etcd.io/etcd/raft/v3")
ORACLE = ROOT / "tests" / "conformance" / "raft" / "oracle"
PLACES = "/usr/local/go/bin:/usr/lib/go/bin"


class Unavailable(Failure):
    """What judges the core is not here and cannot be fetched. CI names it as a skip."""


def installed_go() -> str | None:
    return shutil.which("go") or shutil.which("go", path=PLACES)


def any_go() -> str:
    """Some Go: the one on the path, or Debian's, installed if need be."""
    found = installed_go()
    if found is None:
        try:
            install(["golang-go"])
        except Failure as failure:
            raise Unavailable(f"Go is not here and apt cannot install it: {failure}") from failure
        found = shutil.which("go")
    if found is None:
        raise Unavailable("Go is not installed (Debian: golang-go)")
    return found


def is_new_enough(go_version: str) -> bool:
    """Takes the output of `go env GOVERSION`."""
    return version_in(go_version) >= version_in(GO_NEEDED)


def new_enough_go() -> str:
    tool = any_go()
    if is_new_enough(run_captured([tool, "env", "GOVERSION"], 30)[1]):
        return tool
    kept = BUILD / f"go-{TOOLCHAIN_VERSION}"
    if not kept.exists():
        fetched = download(tool, TOOLCHAIN, TOOLCHAIN_VERSION)
        say(f"{tool} is older than Go {GO_NEEDED}: copying a newer one to build/{kept.name}")
        keep_toolchain(fetched, kept)
    return str(kept / "bin" / "go")


def keep_toolchain(fetched: pathlib.Path, kept: pathlib.Path) -> None:
    """Copies a toolchain out of the module cache, where nothing is writable or executable. Jobs may do so at once."""
    with locked("go-toolchain"):
        if kept.exists():
            return
        fresh = kept.with_name(".go.new")
        shutil.rmtree(fresh, ignore_errors=True)
        shutil.copytree(fetched, fresh, copy_function=shutil.copyfile)
        for folder, _, files in os.walk(fresh):
            os.chmod(folder, 0o755)
            program = "/bin" in folder or "/pkg/tool" in folder
            for file in files:
                os.chmod(pathlib.Path(folder) / file, 0o755 if program else 0o644)
        fresh.rename(kept)


def download(tool: str, module: str, version: str) -> pathlib.Path:
    """The folder of a module, fetched by Go's own client into its own cache."""
    command = [tool, "mod", "download", "-json", f"{module}@{version}"]
    show(command)
    code, output = run_captured(command, 300, {"GOFLAGS": "-mod=mod"}, cwd=ORACLE)
    if code != 0:
        raise Unavailable(f"cannot fetch {module} {version}: {reason_of(output)}")
    return pathlib.Path(json.loads(output[output.index("{") :])["Dir"])


def reason_of(output):
    """The error that `go` reports, in one line."""
    found = re.search(r'"Error": "((?:[^"\\]|\\.)*)"', output)
    if found:
        return found[1]
    lines = [line for line in output.strip().split("\n") if not line.startswith("go: downloading")]
    return lines[-1].strip() if lines and lines[-1] else "no reason given"


def corpus():
    """The folder of etcd/raft with its scripts."""
    try:
        return download(any_go(), MODULE, VERSION)
    except Unavailable as unavailable:
        if PACKAGED.is_dir():
            say(f"{unavailable}; taking the older corpus of golang-etcd-server-dev")
            return PACKAGED
        raise


def oracle():
    """The program around the real etcd/raft, built if it is not up to date."""
    tool = new_enough_go()
    download(tool, MODULE, VERSION)
    program = BUILD / "raft_oracle"
    command = [tool, "build", "-o", program, "."]
    show(command)
    settings = {"GOFLAGS": "-mod=readonly", "GOTOOLCHAIN": "local"}
    code, output = run_captured(command, 600, settings, cwd=ORACLE)
    if code != 0:
        kind = Unavailable if "dial tcp" in output or "proxy" in output else Failure
        raise kind(f"the oracle does not build: {reason_of(output)}")
    return program
