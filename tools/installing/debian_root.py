"""Makes a minimal Debian system in a folder."""

import pathlib
import shutil
import subprocess

from common.core import run
from installing.system_packages import query

LOCAL_AUTHORITIES = pathlib.Path("/usr/local/share/ca-certificates")


def can_make_roots() -> bool:
    command = ["unshare", "--mount-proc", "--net", "--pid", "--fork", "true"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def bootstrap(codename: str, root: pathlib.Path, *options: str) -> None:
    """The essential packages and apt, from this machine's mirror. `options` are for mmdebstrap."""
    mirror = query("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
    settings = query("apt-config", "dump", "Acquire").splitlines()
    inherited = [f"--aptopt={line}" for line in settings if line.startswith(("Acquire::Check-", "Acquire::http"))]
    run([
        "unshare", "--mount", "mmdebstrap", "--variant=apt", "--dpkgopt=force-unsafe-io", *inherited, *options,
        codename, root, *mirror[:1],
    ], quiet=True)  # fmt: skip
    shutil.copy("/etc/hosts", root / "etc")
    # A mirror of PyPI may have a certificate from one of this machine's own authorities.
    if LOCAL_AUTHORITIES.is_dir():
        shutil.copytree(LOCAL_AUTHORITIES, root / LOCAL_AUTHORITIES.relative_to("/"), dirs_exist_ok=True)
