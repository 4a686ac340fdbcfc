"""./dev build: configures and builds a preset; a release build also fills bin/."""

import functools
import json
import os
import pathlib
import shutil
from collections.abc import Sequence

from building import profiling
from ci.scheduler import Job
from common.core import BIN, BUILD, ROOT, Failure, jobs, locked, run, say
from installing.system_packages import PROFILE_PACKAGES, SANITIZER_PACKAGES, SERVER_PACKAGES, TEST_PACKAGES, install

# Ninja stops after so many files have failed.
KEEP_GOING = 5
LINKS = ("kvstore-cli", "kv_store")
# For jobs that need a fast server, or the one that ships. KVSTORE_BIN may name another that is built already.
RELEASE_SERVER = {"KVSTORE_BIN": os.path.abspath(os.environ.get("KVSTORE_BIN", BUILD / "release/kvstore"))}
OPTIMIZED_SERVER = {"KVSTORE_BIN": os.path.abspath(os.environ.get("KVSTORE_BIN", BUILD / "optimized/kvstore"))}


def preset_names():
    presets = json.loads((ROOT / "CMakePresets.json").read_text())["configurePresets"]
    return [preset["name"] for preset in presets if not preset.get("hidden")]


def packages_for(preset: str) -> list[str]:
    """What all targets of a preset need."""
    own = {
        "dev": TEST_PACKAGES, "checked": TEST_PACKAGES, "gcc": [], "release": [],
        "instrumented": PROFILE_PACKAGES, "optimized": PROFILE_PACKAGES,
    }  # fmt: skip
    return SERVER_PACKAGES + own.get(preset, TEST_PACKAGES + SANITIZER_PACKAGES)


def build(preset: str = "release", targets: Sequence[str] = ()) -> None:
    if preset not in preset_names():
        raise Failure(f"unknown preset '{preset}'; available presets: {', '.join(preset_names())}")
    with locked(preset):
        configure(preset, *([f"-DKVSTORE_PROFILE={provide_profile()}"] if preset == "optimized" else []))
        command = ["cmake", "--build", BUILD / preset, "-j", jobs()]
        run([*command, *(["--target", *targets] if targets else []), "--", "-k", KEEP_GOING])
        if preset == "release":
            fill_bin(preset)


def provide_profile() -> pathlib.Path:
    """Records one, unless the current sources have one already."""
    profile = profiling.path_for_sources()
    if not profile.exists():
        install(PROFILE_PACKAGES)
        build("instrumented", ["kvstore"])
        profiling.record(BUILD / "instrumented/kvstore", profile)
    return profile


def provide_optimized_server() -> pathlib.Path:
    if "KVSTORE_BIN" not in os.environ:
        build("optimized", ["kvstore"])
    os.environ.update(OPTIMIZED_SERVER)
    return pathlib.Path(OPTIMIZED_SERVER["KVSTORE_BIN"])


def server_job_name(preset: str) -> str:
    return f"build {preset} server"


def server_for_jobs() -> tuple[list[str], dict[str, str]]:
    """What a job needs, and its environment, to use the server that KVSTORE_BIN names or else the dev build."""
    needs = [] if "KVSTORE_BIN" in os.environ else [server_job_name("dev")]
    return needs, {"KVSTORE_BIN": os.path.abspath(os.environ.get("KVSTORE_BIN", BUILD / "dev/kvstore"))}


def tests_job_name(preset: str) -> str:
    return f"build {preset} tests"


def build_jobs(preset: str, suite: str, test_targets: Sequence[str] = (), with_server: bool = True) -> list[Job]:
    """The server comes first, so that process tests run while unit tests compile."""
    steps = {server_job_name(preset): ["kvstore"] if with_server else [], tests_job_name(preset): test_targets}
    graph: list[Job] = []
    for name, targets in steps.items():
        if targets:
            needs = [job.name for job in graph]
            graph.append(Job(name, suite, functools.partial(build, preset, targets), needs, slots=jobs(), seconds=60))
    return graph


def configure(preset: str, *settings: str) -> None:
    run(["cmake", "--preset", preset, *settings], quiet=True)


def fill_bin(preset: str) -> None:
    """Copies the executable to bin/ and makes its other names.

    Copied beside and renamed over, so that a server that runs keeps the file it has.
    """
    built = BUILD / preset / "kvstore"
    if not built.exists():
        say("no executable yet: src/cli has no main.h")
        return
    BIN.mkdir(exist_ok=True)
    fresh = BIN / ".kvstore.new"
    shutil.copy2(built, fresh)
    os.replace(fresh, BIN / "kvstore")
    for name in LINKS:
        link = BIN / name
        if not link.is_symlink() or os.readlink(link) != "kvstore":
            link.unlink(missing_ok=True)
            link.symlink_to("kvstore")
    say(f"built bin/kvstore, also as {' and '.join('bin/' + name for name in LINKS)}")


def manifest(preset: str, kind: str) -> list[tuple[str, str]]:
    """What the build of this preset made of one kind: a list of (module, path)."""
    path = BUILD / preset / "manifest.txt"
    if not path.exists():
        return []
    rows = [line.split(" ", 2) for line in path.read_text().splitlines() if line]
    return [(module, file) for row_kind, module, file in rows if row_kind == kind]
