"""Plays a container engine: the image's files, user and variables, in namespaces of their own."""

# mypy: allow-untyped-calls, no-warn-return-any
import json
import os
import pathlib
import re
import signal
import subprocess
from typing import Any

from harness.chaos.network import Network
from harness.server import BINARY, CORES, ROOT, STOP_SECONDS, assert_no_crash

DATA = "/var/lib/kvstore"
# $0 is the image's root, and $1 the volume. The mounts end with the namespace.
ENTER = f"""set -e
mount --bind "$0" "$0"; mount -o remount,bind,ro "$0"; mount -t proc proc "$0/proc"; mount --bind "$1" "$0{DATA}"
shift; exec "$@"
"""


def read_last_stage() -> dict[str, Any]:
    """The Dockerfile's settings, under the names that an image has for them."""
    text = (ROOT / "deploy/docker/Dockerfile").read_text().replace("\\\n", "")
    said = dict(re.findall(r"^([A-Z]+) (.*)", text[text.rindex("\nFROM "):], re.MULTILINE))
    return {
        "User": said["USER"], "Env": said["ENV"].split(), "Cmd": json.loads(said["CMD"]),
        "Entrypoint": json.loads(said["ENTRYPOINT"]),
        "Healthcheck": {"Test": ["CMD", *json.loads(said["HEALTHCHECK"].split("CMD")[1])]},
    }  # fmt: skip


class Image:
    """The one that `./dev image` has built, or else its files in `folder`."""

    def __init__(self, folder: str) -> None:
        built = os.environ.get("KVSTORE_IMAGE_ROOT")
        self.root = pathlib.Path(built or f"{folder}/root")
        if built:
            self.config = json.loads(os.environ["KVSTORE_IMAGE_FACTS"])["Docker"]["config"]
        else:
            subprocess.run([ROOT / "deploy/docker/rootfs.sh", BINARY, self.root], check=True, umask=0o022)
            self.config = read_last_stage()
        (self.root / "proc").mkdir(exist_ok=True)

    def make_volume(self, path: pathlib.Path) -> pathlib.Path:
        """A new volume takes its owner from the image."""
        subprocess.run(["cp", "-a", f"{self.root}{DATA}", path], check=True)
        return path


class Container:
    """A server as process 1, on a read-only root."""

    def __init__(self, image: Image, network: Network, place: int, volume: pathlib.Path, env: dict[str, str]) -> None:
        self.host = network.host(place)
        self._config = image.config
        self._env = dict(pair.split("=", 1) for pair in image.config["Env"]) | CORES | env
        self._env["PATH"] = os.environ["PATH"]
        self._enter = [
            *network.words(place), "unshare", "--mount", "--pid", "--fork", "sh", "-c", ENTER, image.root, volume,
            "chroot", f"--userspec={image.config['User']}", image.root,
        ]  # fmt: skip
        self._log = volume.parent / f"log-{place}"
        with open(self._log, "wb") as log:
            command = [*self._enter, *image.config["Entrypoint"], *image.config["Cmd"]]
            self.process = subprocess.Popen(command, env=self._env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def log(self) -> str:
        return self._log.read_text()

    def execute(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self._enter, *words], env=self._env, capture_output=True, text=True, timeout=150)

    def is_healthy(self) -> bool:
        assert self.process.poll() is None, self.log()
        return self.execute(*self._config["Healthcheck"]["Test"][1:]).returncode == 0

    def send(self, number: int) -> None:
        """Signals the server, which is the child of `unshare`."""
        children = subprocess.run(["ps", "-o", "pid=", "--ppid", str(self.process.pid)], capture_output=True)
        for child in children.stdout.split():
            os.kill(int(child), number)

    def stop(self, number: int = signal.SIGTERM) -> int:
        if self.process.poll() is None:
            self.send(number)
        code = self.process.wait(STOP_SECONDS)
        assert_no_crash(code, self.log())
        return code
