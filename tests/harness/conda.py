"""Other servers from conda-forge, installed in build/peers on first use."""

import contextlib
import sys

from common.core import BUILD, Failure
from installing.conda import conda_packages

FOLDER = BUILD / "peers"


def install(package: str, version: str) -> str:
    """Returns: the path of a program from conda-forge that has the name of its package."""
    try:
        with contextlib.redirect_stdout(sys.stderr):  # stdout is for the results
            return str(conda_packages(FOLDER / f"{package}-{version}", [f"{package}={version}"]) / package)
    except Failure as failure:
        raise SystemExit(f"cannot install {package} {version}: {failure}") from failure


def redis_server() -> str:
    """Returns: the path of the one version of Redis that all tests compare kvstore with."""
    return install("redis-server", "8.8")
