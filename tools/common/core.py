"""What every part of ./dev shares: paths, running commands, counting results."""

import contextlib
import dataclasses
import fcntl
import os
import pathlib
import random
import shlex
import signal
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = ROOT / "build"
BIN = ROOT / "bin"
# Where tests and tools find the package `harness` and the modules of ./dev.
PYTHONPATH = f"{ROOT}/tests:{ROOT}/tools"

CLANG_FORMAT = "clang-format-19"
CLANG_TIDY = "clang-tidy-22"
# Clang and clang-tidy are faster behind this.
WITH_JEMALLOC = str(ROOT / "tools/with_jemalloc")
# The name of an environment variable; see timeout_factor().
TIMEOUT_FACTOR = "DEV_TIMEOUT_FACTOR"


def jobs() -> int:
    """How many processes a build may use: two, unless KVSTORE_JOBS says otherwise."""
    return int(os.environ.get("KVSTORE_JOBS", min(2, os.cpu_count() or 1)))


class Failure(Exception):
    """Something that ends ./dev with a message and exit code 1, without a traceback."""


@dataclasses.dataclass
class Counts:
    """Passed, failed and skipped, with the names of what was not passed."""

    passed: int = 0
    failures: list = dataclasses.field(default_factory=list)
    skips: list = dataclasses.field(default_factory=list)
    # Of the failures, those that only timed out: the failure's name, and the id of its test.
    timeouts: dict[str, str] = dataclasses.field(default_factory=dict)
    # Tests that timed out, and passed when they ran again.
    flaky: list[str] = dataclasses.field(default_factory=list)

    def add(self, other: "Counts") -> None:
        self.passed += other.passed
        self.failures += other.failures
        self.skips += other.skips
        self.timeouts |= other.timeouts
        self.flaky += other.flaky

    def line(self) -> str:
        return f"{self.passed} passed, {len(self.failures)} failed, {len(self.skips)} skipped"

    def report(self) -> None:
        """Prints what was skipped and what failed by name, and the summing line last."""
        for name, reason in self.skips:
            print(f"skipped: {name}: {reason}")
        for name in self.flaky:
            print(f"flaky: {name}: it timed out, and passed when it ran alone; fix it next")
        for name, hint in self.failures:
            print(f"failed: {name}" + (f"  (again: {hint})" if hint else ""))
        print(self.line(), flush=True)


def say(text: str) -> None:
    print(text, flush=True)


def show(command, env=None) -> None:
    """Prints a command the way a person would type it, with those settings that are ours."""
    ours = {key: value for key, value in (env or {}).items() if key.startswith("KVSTORE_")}
    settings = [f"{key}={shlex.quote(value)}" for key, value in ours.items()]
    words = [os.path.relpath(w, ROOT) if str(w).startswith(f"{ROOT}/") else str(w) for w in command]
    say("$ " + " ".join([*settings, shlex.join(words)]))


def environment(extra: dict[str, str] | None = None) -> dict[str, str]:
    """The environment of every child: ours, the import path, a home for ccache, and git that trusts the clone."""
    env = dict(os.environ)
    env.setdefault("HOME", str(BUILD))
    env["PYTHONPATH"] = PYTHONPATH
    # Hundreds of Python processes import the same modules, and each would compile them again.
    env.pop("PYTHONDONTWRITEBYTECODE", None)
    # A clone that another user owns is still only read here.
    env.update(GIT_CONFIG_COUNT="1", GIT_CONFIG_KEY_0="safe.directory", GIT_CONFIG_VALUE_0="*")
    env.update(extra or {})
    return env


def run(command, env=None, check=True, quiet=False, cwd=ROOT, stdin=subprocess.DEVNULL) -> int:
    """Runs a command after printing it. With quiet, its output is shown only if it fails."""
    show(command, env)
    words = [str(word) for word in command]
    output = subprocess.PIPE if quiet else None
    try:
        done = subprocess.run(
            words, cwd=cwd, env=environment(env), stdin=stdin, stdout=output,
            stderr=subprocess.STDOUT if quiet else None, text=True, errors="replace", check=False,
        )  # fmt: skip
    except FileNotFoundError as missing:
        raise Failure(f"{words[0]} is not installed; ./dev setup installs it") from missing
    if done.returncode != 0:
        if quiet:
            sys.stdout.write(done.stdout)
        if check:
            raise Failure(f"{words[0]} ended with exit code {done.returncode}")
    return done.returncode


def timeout_factor() -> int:
    """What multiplies the time limits of a job and of its commands."""
    text = os.environ.get(TIMEOUT_FACTOR) or "1"
    if not (text.isdecimal() and 1 <= int(text) <= 100):
        raise Failure(f"{TIMEOUT_FACTOR} is {text!r}; set it to a whole number from 1 to 100")
    return int(text)


def run_captured(command, seconds, env=None, cwd=ROOT, exact=False) -> tuple[int | None, str]:
    """Runs a command and returns (exit code, output); None as the code means out of time.

    timeout_factor() multiplies `seconds`, unless they are `exact`.
    The command gets a process group of its own, so that nothing it started outlives it.
    """
    process = subprocess.Popen(
        [str(word) for word in command], cwd=cwd, env=environment(env), stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
        process_group=0,
    )  # fmt: skip
    try:
        output, _ = process.communicate(timeout=seconds if exact else seconds * timeout_factor())
        return process.returncode, output
    except subprocess.TimeoutExpired:
        kill_group(process.pid)
        output, _ = process.communicate()
        return None, output
    except BaseException:
        kill_group(process.pid)
        raise


def kill_group(pid):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(pid, signal.SIGKILL)


@contextlib.contextmanager
def locked(name):
    """Keeps two jobs or two ./dev from building or installing in one folder at the same time."""
    BUILD.mkdir(exist_ok=True)
    with open(BUILD / f".{name}.lock", "w", encoding="utf-8") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say(f"waiting for another job or ./dev that uses {name}")
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def source_files(*suffixes: str) -> list[str]:
    """Paths, relative to the root, of the project's own files with these suffixes."""
    paths = git_paths()
    if not paths:
        # A release archive has no git; what is built or stored does not count.
        found = (p.relative_to(ROOT) for p in ROOT.rglob("*") if p.is_file())
        paths = [str(p) for p in found if p.parts[0] not in {"build", "bin", "data", ".git"}]
    return sorted(p for p in paths if p.endswith(suffixes) and (ROOT / p).is_file())


def added_since(base: str, suffix: str) -> list[str]:
    """Files of ours that the commit `base` did not have; none where history does not reach it."""
    names = git_lines("diff", "--name-only", "--find-renames", "-l0", "--diff-filter=A", base)
    # A file that was edited and then moved may no longer resemble its first version, so follow each move.
    old = set(git_lines("ls-tree", "-r", "--name-only", base))
    moves = git_lines(
        "log", "--reverse", "--format=", "--name-status", "--find-renames", "--diff-filter=R", f"{base}..", "--", f"*{suffix}"
    )
    for source, target in zip(moves[1::3], moves[2::3]):
        if source in old:
            old.add(target)
    return [name for name in names if name.endswith(suffix) and name not in old]


def fresh_seed() -> int:
    return random.SystemRandom().randrange(1, 2**40)


def git_paths(*options: str) -> list[str]:
    """What `git ls-files` lists with these options; nothing where there is no git."""
    return git_lines("ls-files", "-z", *options, separator="\0")[:-1]


def git_lines(*words: str, separator: str | None = None) -> list[str]:
    """What git prints; nothing where there is no git, as in a release archive."""
    try:
        listing = subprocess.run(
            ["git", *words], cwd=ROOT, env=environment(), capture_output=True, text=True, check=False
        )
    except FileNotFoundError:
        return []
    return listing.stdout.split(separator) if listing.returncode == 0 else []
