"""Programs from conda-forge, each group in a folder of its own."""

import pathlib
import shutil
from collections.abc import Sequence

from common.core import Failure, locked, run


class Unavailable(Failure):
    """This machine cannot run a check."""


def conda_packages(prefix: pathlib.Path, packages: Sequence[str]) -> pathlib.Path:
    """Installs them in `prefix`, unless they are there already. Returns: the folder of their programs."""
    stamp, wanted = prefix / "installed", " ".join(packages)
    with locked("conda"):
        if not stamp.exists() or stamp.read_text() != wanted:
            if not shutil.which("micromamba"):
                raise Unavailable(
                    f"micromamba is needed to get {wanted} from conda-forge. Debian has no package of it: "
                    "install it as the Mamba project's manual describes, in a folder of PATH"
                )
            shutil.rmtree(prefix, ignore_errors=True)
            channel = ["--override-channels", "-c", "conda-forge"]
            run(["micromamba", "create", "-y", "-p", prefix, *channel, *packages], quiet=True)
            stamp.write_text(wanted)
    return prefix / "bin"
