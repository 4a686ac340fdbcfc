"""The suite `spark`: the Python client's data source, installed from its wheel, in a real Spark."""

import pathlib
import shutil
import tempfile

from building.cmake_build import server_for_jobs
from ci.scheduler import Job
from common.core import BUILD, ROOT, Counts, run
from installing import toolchains
from testing.runner import run_reporting

CLIENT = ROOT / "clients/python"
TESTS = ROOT / "tests/spark"
WHEELS = BUILD / "spark/wheels"
PIP = ("-m", "pip", "--quiet", "--disable-pip-version-check")


def packages() -> list[str]:
    return [toolchains.PYTHON, toolchains.JAVA]


def make_environment(folder: pathlib.Path) -> pathlib.Path:
    """Returns: its Python."""
    run([toolchains.PYTHON_PROGRAM, "-m", "venv", folder / "venv"])
    return folder / "venv/bin/python"


def download() -> None:
    """Keeps wheels of Spark and of the client's dependencies. PyPI has pyspark only as a large source package."""
    requirements, stamp = TESTS / "requirements.txt", WHEELS / "downloaded"
    text = requirements.read_text() + (CLIENT / "pyproject.toml").read_text()
    if stamp.exists() and stamp.read_text() == text:
        return
    shutil.rmtree(WHEELS, ignore_errors=True)
    with tempfile.TemporaryDirectory(prefix="kvstore-spark-") as name:
        python = make_environment(pathlib.Path(name))
        run([python, *PIP, "wheel", "--use-pep517", "--wheel-dir", WHEELS, "-r", requirements, CLIENT])
    for wheel in WHEELS.glob("kvstore_client-*.whl"):
        wheel.unlink()
    stamp.write_text(text)


def install(folder: pathlib.Path) -> pathlib.Path:
    """Builds the client's wheel, and installs it with the extra `spark`. Returns: the environment's Python."""
    python = make_environment(folder)
    run([python, *PIP, "wheel", "--no-deps", "--wheel-dir", folder, CLIENT])
    [wheel] = folder.glob("kvstore_client-*.whl")
    sources = ("--no-index", "--find-links", WHEELS, "--constraint", TESTS / "requirements.txt")
    run([python, *PIP, "install", "--no-compile", *sources, f"{wheel}[spark]"])
    # Spark's workers prefer this copy of pyspark, and would compile it again at each of their many starts.
    for archive in folder.glob("venv/lib/*/site-packages/pyspark/python/lib/pyspark.zip"):
        archive.unlink()
    return python


def test() -> Counts:
    with tempfile.TemporaryDirectory(prefix="kvstore-spark-", ignore_cleanup_errors=True) as name:
        python = install(pathlib.Path(name))
        command = [str(python), str(ROOT / "tools/py_test_runner.py"), str(TESTS / "test_spark.py")]
        env = {"TMPDIR": name}
        return run_reporting("test_spark", command, env, "./dev ci spark")


def graph() -> list[Job]:
    server, env = server_for_jobs()
    wheels = Job("download spark", "spark", download)
    return [wheels, Job("test_spark", "spark", test, [wheels.name, *server], waits=True, env=env)]
