"""Python programs that Debian 12 has no package of, each in a folder of its own."""

import pathlib
import site
import sys

from common.core import BUILD, locked, run

PIP_INSTALL = ("-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile")


def python_packages(name: str, wanted: tuple[str, ...]) -> pathlib.Path:
    """Installs them at the first call. Returns: their environment."""
    folder = pathlib.Path(BUILD) / name
    stamp, text = folder / "installed", f"{folder} {wanted}"
    with locked("venv-" + name.replace("/", "-")):
        if not stamp.exists() or stamp.read_text() != text:
            run([sys.executable, "-m", "venv", folder])
            run([folder / "bin/python", *PIP_INSTALL, *wanted])
            stamp.write_text(text)
    return folder


def make_importable(name: str, wanted: tuple[str, ...]) -> None:
    """Like python_packages(), for libraries that this process imports. The system's packages take precedence."""
    site.addsitedir(str(next(python_packages(name, wanted).glob("lib/python*/site-packages"))))
