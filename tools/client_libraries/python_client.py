"""The Python client's part of ./dev; client_libraries/interface.py describes the functions."""

import os
import pathlib
import shutil
import tempfile

from client_libraries.interface import PROTOS
from common.core import BUILD, ROOT, Counts, Failure, run, run_captured
from external_suites.grpc import API
from installing import toolchains
from installing.virtualenvs import PIP_INSTALL
from testing.runner import run_reporting

SOURCES = ROOT / "clients/python"
FOLDER = BUILD / "clients/python"
PYTHON = str(FOLDER / "venv/bin/python")
GENERATED = "clients/python/src/kvstore/_pb"
STYLES = {"python": "blocking", "python-aio": "aio"}


def packages() -> list[str]:
    return [toolchains.PYTHON]


def setup() -> None:
    wanted, stamp = SOURCES / "requirements-dev.txt", FOLDER / "installed"
    text = f"{SOURCES}\n{toolchains.PYTHON}\n{wanted.read_text()}"
    if stamp.exists() and stamp.read_text() == text:
        return
    shutil.rmtree(FOLDER, ignore_errors=True)
    run([toolchains.PYTHON_PROGRAM, "-m", "venv", FOLDER / "venv"])
    run([PYTHON, *PIP_INSTALL, "-r", wanted])
    (next(FOLDER.glob("venv/lib/*/site-packages")) / "kvstore.pth").write_text(f"{SOURCES / 'src'}\n")
    stamp.write_text(text)


def generate(root: pathlib.Path) -> list[str]:
    if not run_captured(["protoc", "--version"], 30)[1].startswith("libprotoc 3.21."):
        raise Failure("the Python messages need protoc 3.21, that of Debian 12: others generate different files")
    folder = root / GENERATED
    folder.mkdir(parents=True)
    (folder / "__init__.py").touch()
    with tempfile.TemporaryDirectory() as made:
        run(["protoc", f"-I{API}", f"--python_out={made}", f"--pyi_out={made}", *PROTOS])
        for path in pathlib.Path(made).glob("kvstore/v1/*"):
            (folder / path.name).write_text(path.read_text().replace("from kvstore.v1 import", "from . import"))
    return [GENERATED]


def lint() -> None:
    run([PYTHON, "-m", "ruff", "check", "--no-cache"], cwd=SOURCES)
    run([PYTHON, "-m", "ruff", "format", "--no-cache", "--diff"], cwd=SOURCES)
    run([PYTHON, "-m", "mypy", "--cache-dir", FOLDER / "mypy"], cwd=SOURCES)


def build_ahead() -> None:
    """There is nothing to build."""


def test() -> Counts:
    counts = Counts()
    for path in sorted(SOURCES.glob("tests/test_*.py")):
        command = [PYTHON, str(ROOT / "tools/py_test_runner.py"), str(path)]
        env = {"HYPOTHESIS_STORAGE_DIRECTORY": str(FOLDER / "hypothesis")}
        counts.add(run_reporting(f"python {path.stem}", command, env, "./dev clients unit python"))
    return counts


def runners() -> dict[str, list[str]]:
    return {name: [PYTHON, str(SOURCES / "tests/runner.py"), style] for name, style in STYLES.items()}


def benches() -> dict[str, list[str]]:
    return {name: [PYTHON, str(SOURCES / "tests/bench.py"), style] for name, style in STYLES.items()}


def package(folder: pathlib.Path) -> list[pathlib.Path]:
    run([PYTHON, "-m", "hatchling", "build", "--target", "wheel", "--directory", folder.resolve()], cwd=SOURCES)
    return sorted(folder.glob("kvstore_client-*.whl"))


def readme_environment(folder: pathlib.Path) -> dict[str, str]:
    package(folder)
    run([toolchains.PYTHON_PROGRAM, "-m", "venv", folder / "venv"])
    return {"PATH": f"{folder}/venv/bin:{os.environ['PATH']}"}


def readme_programs(folder: pathlib.Path, blocks: list[tuple[str, str]]) -> list[list[str]]:
    """Also shows that the installed package gives its users types."""
    program, python = folder / "readme.py", str(folder / "venv/bin/python")
    program.write_text("\n".join(code for _, code in blocks))
    run([PYTHON, "-m", "mypy", "--strict", "--python-executable", python, program], cwd=folder)
    return [[python, str(program)]]
