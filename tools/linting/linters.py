"""./dev lint and ./dev format."""

import compileall
import pathlib
import subprocess
import sys

from common.core import (
    BUILD, CLANG_FORMAT, ROOT, Counts, Failure, added_since, environment, run, run_captured, say, source_files,
)  # fmt: skip
from installing.conda import Unavailable, conda_packages
from linting import clang_tidy
from releasing import changelog

FORMATTED = (".h", ".cc", ".proto")


def lint() -> Counts:
    """Every check that needs no build, each counted as one."""
    checks = {
        "layers": [sys.executable, ROOT / "tools/check_layers.py"],
        "source": [sys.executable, ROOT / "tools/check_source.py"],
        "planted bugs": [sys.executable, ROOT / "tools/check_planted_bugs.py"],
        "links": [sys.executable, ROOT / "tools/check_links.py"],
        "wording": [sys.executable, ROOT / "tools/check_wording.py"],
        "promises": [sys.executable, ROOT / "tools/check_promises.py"],
        "shell": ["sh", "-n", ROOT / "dev", ROOT / ".ci/run", ROOT / "tools/with_jemalloc"],
    }
    counts = Counts()
    for name, command in checks.items():
        add(counts, f"lint {name}", run(command, check=False) == 0)
    add(counts, "lint changelog", changelog.check())
    add(counts, "lint format", well_formatted(source_files(*FORMATTED)))
    add(counts, "lint python", bool(compileall.compile_dir(ROOT / "tools", quiet=1)))
    for name, command in python_checks(added_since(clang_tidy.RELEASED, ".py")).items():
        add(counts, f"lint {name}", run(command, check=False, env={"MYPYPATH": "tools"}) == 0)
    return counts


def python_checks(files: list[str]) -> dict[str, list[str]]:
    """Files that are older than the first release are as they are, and the Python client has its own checks."""
    files = [name for name in files if not name.startswith("clients/python/")]
    sources = [name for name in files if not pathlib.Path(name).name.startswith("test_")]
    checks = {}
    if files:
        checks["flake8"] = [sys.executable, "-m", "flake8", "--max-line-length", "120", *files]
    if sources:
        # They must also run on Debian 12's Python.
        options = ["--strict", "--python-version", "3.11", "--cache-dir", "build/mypy", "--follow-imports", "silent"]
        options.append("--untyped-calls-exclude=redis")
        checks["mypy"] = [sys.executable, "-m", "mypy", *options, *sources]
    return checks


def check_workflows() -> Counts:
    try:
        programs = conda_packages(BUILD / "actionlint", ["actionlint"])
    except Unavailable as unavailable:
        return Counts(skips=[("actionlint", str(unavailable))])
    workflows = sorted((ROOT / ".github/workflows").glob("*.yml"))
    run([programs / "actionlint", *workflows])
    return Counts(passed=len(workflows))


def well_formatted(files):
    if not files:
        return True
    say(f"$ {CLANG_FORMAT} --dry-run -Werror  # {len(files)} files")
    code, output = run_captured([CLANG_FORMAT, "--dry-run", "-Werror", *files], 1800)
    wrong = sorted({line.split(":", 1)[0] for line in output.split("\n") if ": error: " in line})
    for name in wrong:
        say(f"{name}: not formatted")
    if code != 0:
        say("./dev format mends this" if wrong else output)
    return code == 0


def add(counts, name, good):
    if good:
        counts.passed += 1
    else:
        counts.failures.append((name, "./dev lint"))


def format_sources(paths):
    files = paths or source_files(*FORMATTED)
    say(f"$ {CLANG_FORMAT} -i  # {len(files)} files")
    for start in range(0, len(files), 100):
        command = [CLANG_FORMAT, "-i", *files[start : start + 100]]
        if subprocess.run(command, cwd=ROOT, env=environment(), check=False).returncode != 0:
            raise Failure(f"{CLANG_FORMAT} failed; ./dev setup installs it")


def tidy(everything=False, base=None, paths=(), minutes=8):
    """clang-tidy on new code, on every file, or on the named files with the path analyzer too."""
    files = list(paths) or (source_files(".cc", ".h") if everything else [])
    lines = {name: [] for name in files} or clang_tidy.due_lines(full=False, base=base)
    return clang_tidy.tidy(lines, minutes, alone=bool(paths))
