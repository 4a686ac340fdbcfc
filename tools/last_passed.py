"""Chooses what CI checks again: all that changed since a suite last passed, and a rotating share of the rest."""

import re
import tomllib
from collections.abc import Iterable, Sequence

from dev_common import ROOT, Failure, git_lines

RECORD = ROOT / "tools/last_passed.toml"


def commit_of(suite: str) -> str | None:
    """The last commit on which the suite passed. None if there is none, or this clone does not have it."""
    commit = tomllib.loads(RECORD.read_text()).get(suite, "none")
    return commit if git_lines("rev-parse", "--verify", "--quiet", f"{commit}^{{commit}}") else None


def changed(suite: str, paths: Sequence[str]) -> list[str] | None:
    """The files under `paths` that changed since then, committed or not. None means that all must be checked."""
    commit = commit_of(suite)
    return None if commit is None else git_lines("diff", "--name-only", "--no-renames", commit, "--", *paths)


def rotation() -> int:
    """Rises by one with each commit of code, and stays when only a document changes."""
    return int(next(iter(git_lines("rev-list", "--count", "HEAD", "--", "src", "tests")), 0))


def share(names: Iterable[str], shares: int) -> list[str]:
    """One of `shares` consecutive parts of the sorted names. Neighbouring files are cheaper to check together."""
    ordered, index = sorted(names), rotation() % shares
    return ordered[len(ordered) * index // shares:len(ordered) * (index + 1) // shares]


def clean_commit() -> str:
    head = git_lines("rev-parse", "--short=12", "HEAD")
    if not head or git_lines("status", "--porcelain"):
        raise Failure("--record needs a tree without uncommitted changes; commit them first")
    return head[0]


def record(suites: Iterable[str], commit: str) -> None:
    text = RECORD.read_text()
    for suite in suites:
        line = f'{suite} = "{commit}"\n'
        text, count = re.subn(rf"(?m)^{suite} = .*\n", line, text)
        text += "" if count else line
    RECORD.write_text(text)
