"""Remembers which jobs of ./dev ci --full have passed on which inputs, in a folder outside the tree."""

import hashlib
import os
import pathlib
import platform
from collections.abc import Sequence

from common.core import ROOT, git_paths
from installing.system_packages import codename

# All other KVSTORE_ variables can change what a job tests.
NEUTRAL_VARIABLES = {"KVSTORE_JOBS", "KVSTORE_NO_SETUP", "KVSTORE_RELEASED"}


def folder() -> pathlib.Path:
    return pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "kvstore/passes")


def key_of(inputs: Sequence[str]) -> str | None:
    """A digest of the system, the settings, and the files that these git pathspecs name, committed or not.

    Returns: None if the inputs are unknown: without git, or with a server that was built elsewhere.
    """
    names = git_paths("--cached", "--others", "--exclude-standard", "--", *inputs)
    if not names or "KVSTORE_BIN" in os.environ:
        return None
    variables = sorted(name for name in os.environ.keys() - NEUTRAL_VARIABLES if name.startswith("KVSTORE_"))
    digest = hashlib.sha256(repr([codename(), platform.machine(), {n: os.environ[n] for n in variables}]).encode())
    for name in sorted(set(names)):
        if (path := ROOT / name).is_file():
            content = path.read_bytes()
            digest.update(repr([name, os.access(path, os.X_OK), len(content)]).encode() + content)
    return digest.hexdigest()


def entry_of(key: str, job: str) -> pathlib.Path:
    return folder() / key / hashlib.sha256(job.encode()).hexdigest()


def has_passed(key: str | None, job: str) -> bool:
    return key is not None and entry_of(key, job).exists()


def store(key: str, job: str, passed: bool) -> None:
    """The last result counts, so a failure removes an earlier pass."""
    entry = entry_of(key, job)
    if passed:
        entry.parent.mkdir(parents=True, exist_ok=True)
        entry.touch()
    else:
        entry.unlink(missing_ok=True)
