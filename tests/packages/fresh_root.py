"""A minimal Debian 12 in a folder, and shell scripts that run in it."""

import functools
import pathlib
import shlex
import shutil
import subprocess
import tempfile

from common.core import BUILD
from installing.debian_root import bootstrap

PACKAGES = BUILD / "packages"
WORK = tempfile.TemporaryDirectory(prefix="kvstore-roots-")
SECONDS_MAX = 600

# The mounts and all processes end with the script's namespaces.
ENTER = 'mount -t proc proc "$0/proc" && exec chroot "$0" env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root "$@"'
PRELUDE = """
export LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive
cd
# Repeats a command until it succeeds.
await() { for _ in $(seq 600); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; "$@"; }
"""


def call(*command: str | pathlib.Path, cwd: pathlib.Path | None = None) -> str:
    done = subprocess.run(
        command, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True,
        errors="replace", timeout=SECONDS_MAX, check=False,
    )  # fmt: skip
    if done.returncode != 0:
        raise AssertionError(f"{command[-1]}\nexit code {done.returncode}\n{done.stdout[-3000:]}{done.stderr[-5000:]}")
    return done.stdout


@functools.cache
def minimal_debian() -> pathlib.Path:
    root = pathlib.Path(WORK.name, "minimal")
    bootstrap("bookworm", root, "--skip=cleanup/apt/lists")
    shutil.copytree(PACKAGES, root / "packages")
    return root


class Root:
    """A new copy of the minimal system. The packages lie in /packages."""

    def __init__(self) -> None:
        self.path = pathlib.Path(tempfile.mkdtemp(dir=WORK.name))
        self.home = self.path / "root"
        call("cp", "-aT", minimal_debian(), self.path)
        self._mounts = ""

    def lend(self, *folders: str | pathlib.Path) -> None:
        """Later scripts see these folders of this machine, at the same paths."""
        for folder in (shlex.quote(str(each)) for each in folders):
            self._mounts += f'mkdir -p "$0"{folder} && mount --bind {folder} "$0"{folder} && '

    def apt_install(self, names: str) -> None:
        """The only step that has this machine's network."""
        self._enter([], ENTER, f"apt-get install -qy --no-install-recommends {names}")

    def run(self, script: str) -> str:
        """Runs a script whose only network is a loopback of its own. Returns: its output."""
        return self._enter(["--net"], f"ip link set lo up && {self._mounts}{ENTER}", script)

    def run_with_server(self, script: str) -> str:
        """The server is the tarball's, which adds nothing to the system."""
        return self.run(f"""
            tar -C /opt --strip-components=1 -xf /packages/kvstore-linux-*.tar.gz
            /opt/kvstore server --data-dir "$(mktemp -d)" >&2 &
            await /opt/kvstore endpoint health
            {script}""")

    def _enter(self, network: list[str], enter: str, script: str) -> str:
        unshare = ["unshare", "--mount", "--pid", "--kill-child", *network]
        return call(*unshare, "sh", "-c", enter, self.path, "bash", "-euo", "pipefail", "-c", PRELUDE + script)
