"""Build tools that must be newer than Debian's. If PATH has none that is new enough, one is installed in build/."""

import os
import pathlib
import re
import subprocess

from common.core import BUILD, locked
from installing.conda import conda_packages
from installing.virtualenvs import python_packages

CMAKE = "cmake>=4.4"
JAVA = "openjdk>=25"
MAVEN = "maven>=3.10"
NODE = "nodejs>=26"
PYTHON = "python>=3.15"
PYTHON_PROGRAM = "python3.15"

# The programs of each. The first one tells the version.
PROGRAMS = {
    CMAKE: ("cmake", "cpack", "ctest"),
    JAVA: ("javac", "jar", "java"),
    MAVEN: ("mvn",),
    NODE: ("node", "npm", "npx"),
    PYTHON: (PYTHON_PROGRAM,),
}
FOLDER = BUILD / "toolchains"


def version_in(text: str) -> tuple[int, ...]:
    """The first version number in `text`. Empty if there is none."""
    found = re.search(r"\d+(\.\d+)*", text)
    return tuple(map(int, found[0].split("."))) if found else ()


def version_of(program: str) -> tuple[int, ...]:
    """Empty if it is missing or does not run."""
    try:
        done = subprocess.run([program, "--version"], capture_output=True, text=True, check=True)
    except (OSError, subprocess.CalledProcessError):
        return ()
    return version_in(done.stdout)


def is_provided(toolchain: str) -> bool:
    return version_of(PROGRAMS[toolchain][0]) >= version_in(toolchain)


def download(toolchain: str) -> pathlib.Path:
    """Returns: the folder of its programs. CMake comes from PyPI, because ./dev run must not need micromamba."""
    name, _, version = toolchain.partition(">=")
    if toolchain == CMAKE:
        return python_packages(f"{FOLDER.name}/{name}", (f"{name}=={version}.*",)) / "bin"
    return conda_packages(FOLDER / name, [f"{name}={version}"])


def provide(toolchain: str) -> None:
    """Changes PATH of this process, if necessary."""
    if is_provided(toolchain):
        return
    source = download(toolchain)
    # Only these programs are linked, because the others would hide the system's.
    links = source.with_name("links")
    with locked("toolchains"):
        links.mkdir(exist_ok=True)
        for name in PROGRAMS[toolchain]:
            if not (links / name).is_symlink():
                (links / name).symlink_to(source / name)
    os.environ["PATH"] = f"{links}:{os.environ['PATH']}"
