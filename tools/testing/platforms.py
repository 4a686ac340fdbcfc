"""The suites `debian-12` and `debian-13`, which run the README's commands on a new system, `gcc` and `rocksdb`.

The new system has only git and a clone of HEAD. Its compiler cache is empty, unless DEV_ROOT_CCACHE names a folder.
"""

# mypy: allow-untyped-calls
import contextlib
import dataclasses
import functools
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator

from building import tour
from building.cmake_build import build_jobs
from ci.scheduler import Job
from common.core import ROOT, Counts, Failure, git_lines, jobs, run, say
from external_suites import rocksdb
from installing.debian_root import bootstrap, can_make_roots
from installing.system_packages import query
from installing.toolchains import version_in
from testing.runner import Run, smoke_jobs

PACKAGES = ["mmdebstrap", "debian-archive-keyring"]
CODENAMES = {"debian-12": "bookworm", "debian-13": "trixie"}
CLONE = "root/kvstore"
EXIT_SECONDS = 120
GCC_NEEDED = 16

# The mounts and all processes end with the namespaces. Tests that mount need / to be a mount point.
ENTER = f"""
mount --bind "$0" "$0"
mount -t proc proc "$0/proc"
mount --rbind /dev "$0/dev"
mount --rbind /sys "$0/sys"
if [ -n "$DEV_ROOT_CCACHE" ]; then
    mkdir -p "$DEV_ROOT_CCACHE" "$0/root/.cache/ccache"
    mount --bind "$DEV_ROOT_CCACHE" "$0/root/.cache/ccache"
fi
exec chroot "$0" env -i -C /{CLONE} PATH=/usr/sbin:/usr/bin HOME=/root TERM=dumb sh -c '"$@"; exit' sh "$@"
"""


def inside(root: pathlib.Path, *command: str) -> list[str]:
    return ["unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", ENTER, str(root), *command]


@contextlib.contextmanager
def timed(name: str) -> Iterator[None]:
    before, begin = os.times(), time.monotonic()
    yield
    after = os.times()
    cpu = after.children_user + after.children_system - before.children_user - before.children_system
    say(f"{name}: {time.monotonic() - begin:.0f} s, {cpu:.0f} CPU seconds, including the installation of packages")


def read_until(lines: Iterator[str], pattern: str) -> str:
    text = ""
    with contextlib.suppress(OSError):  # how a terminal reports that its program has ended
        for line in lines:
            say(line.rstrip())
            text += line
            if re.search(pattern, line):
                return text
    raise Failure("./dev run ended before three nodes were serving at its prompt")


def check_run(root: pathlib.Path) -> None:
    """Runs ./dev run in a terminal. At its prompt, reads the sample data through each node."""
    ours, theirs = os.openpty()
    command = inside(root, "./dev", "run")
    with (
        open(ours, encoding="utf-8", errors="replace") as screen,
        subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs) as process,
    ):
        os.close(theirs)
        try:
            read_until(screen, r"^\./dev run: three nodes")
            for http, resp in zip(*tour.ports(read_until(screen, tour.READY)), strict=True):
                tour.read_through_http(http)
                tour.read_through_redis(resp)
            os.write(ours, b"EXIT\n")
            if process.wait(EXIT_SECONDS) != 0:
                raise Failure(f"./dev run ended with exit code {process.returncode}")
        finally:
            process.kill()


def check_commands(root: pathlib.Path) -> None:
    sources = sorted(root.glob("etc/apt/sources.list.d/*"))
    with timed("./dev run"):
        check_run(root)
    with timed("./dev test"):
        code = subprocess.run(inside(root, "./dev", "test"), stdin=subprocess.DEVNULL, check=False).returncode
    if code != 0:
        raise Failure(f"./dev test ended with exit code {code}")
    if sorted(root.glob("etc/apt/sources.list.d/*")) != sources:
        raise Failure("./dev run or ./dev test added a package source")


def check_debian(suite: str) -> Counts:
    if not can_make_roots():
        return Counts(skips=[(suite, "a new system needs root and namespaces")])
    if git_lines("status", "--porcelain"):
        return Counts(skips=[(suite, "it tests a clone, so commit your changes first")])
    with tempfile.TemporaryDirectory(prefix="kvstore-debian-", dir="/var/tmp") as work:  # /tmp may be in memory
        root = pathlib.Path(work, "root")
        bootstrap(CODENAMES[suite], root, "--include=git")
        run(["git", "clone", "--quiet", "--no-local", "--single-branch", ROOT, root / CLONE])
        check_commands(root)
    return Counts(passed=2)


def gcc_jobs() -> list[Job]:
    if not shutil.which("g++") or version_in(query("g++", "-dumpversion")) < (GCC_NEEDED,):
        return [Job("gcc", "gcc", lambda: Counts(skips=[("gcc", f"it needs GCC {GCC_NEEDED} as g++")]))]
    tests = [dataclasses.replace(job, name=f"{job.name} [gcc]", suite="gcc") for job in smoke_jobs(Run("gcc"))]
    return [*build_jobs("gcc", "gcc"), *tests]


def graph() -> list[Job]:
    debian = [Job(name, name, functools.partial(check_debian, name), slots=jobs(), seconds=1500) for name in CODENAMES]
    return [*debian, *gcc_jobs(), *rocksdb.graph()]
