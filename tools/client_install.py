"""What the Go and the JavaScript client share in ./dev."""

import pathlib
import shutil
from collections.abc import Callable

import dev_readme
from dev_common import ROOT, Counts, run

PROTOS = [f"kvstore/v1/{name}.proto" for name in ("cluster", "kv", "lease", "transaction", "types", "watch")]

Builder = Callable[[pathlib.Path, list[tuple[str, str]]], list[list[str]]]


def repository_of(language: str, folder: pathlib.Path) -> pathlib.Path:
    """Makes a git repository of a client's files, committed or not."""
    repository, built = folder / "repository", shutil.ignore_patterns("node_modules", "build", "dist")
    shutil.copytree(ROOT / "clients" / language, repository / "clients" / language, ignore=built)
    for words in (["init"], ["add", "."], ["commit", "-m", "test"]):
        run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words], cwd=repository, quiet=True)
    return repository


def check_first_program(language: str, project: pathlib.Path, build: Builder) -> Counts:
    """Runs the first program of the client's README in a project that has the client installed."""
    page = f"clients/{language}/README.md"
    code = next(code for kind, code in dev_readme.blocks_of(page) if kind == language)
    programs = build(project, [(language, code)])
    if skipped := dev_readme.missing_namespaces(f"{language} from git"):
        return skipped
    [output] = dev_readme.outputs_of("server", programs, project, {})
    dev_readme.compare(page, dev_readme.PRINTS.findall(code), output)
    return Counts(passed=1)
