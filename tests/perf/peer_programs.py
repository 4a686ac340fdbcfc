"""The other servers of ./dev bench report and peers. They are installed in build/peers on first use."""

# mypy: allow-untyped-calls
import os
import pathlib
import subprocess
import sys

from harness.conda import FOLDER
from servers import Measured, free_ports

ETCD_VERSION = "3.7.4"


def build_etcd() -> pathlib.Path:
    """Returns: the folder of the program. Its module cannot be built by `go install`, so another one requires it."""
    folder = FOLDER / f"etcd-{ETCD_VERSION}"
    if not (folder / "etcd").exists():
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "go.mod").write_text("module peer\n")
        module = "go.etcd.io/etcd/server/v3"
        for words in (["get", f"{module}@v{ETCD_VERSION}"], ["build", "-o", "etcd", module]):
            command = [os.environ.get("KVSTORE_GO", "go"), *words]
            if subprocess.run(command, cwd=folder, stdout=sys.stderr, check=False).returncode != 0:
                raise SystemExit(f"could not build etcd {ETCD_VERSION}: `{' '.join(command)}` failed")
    return pathlib.Path(folder)


class EmptyServer(Measured):
    """See empty_server.c."""

    def __init__(self, folder: pathlib.Path) -> None:
        port = free_ports(1)[0]
        super().__init__([folder / "empty_server", port], folder)
        self.port = port

    def start(self) -> None:
        source = pathlib.Path(__file__).with_name("empty_server.c")
        subprocess.run(["clang-19", "-O2", "-o", self.command[0], source], check=True)
        self.spawn()
        self.wait(lambda: "ready" in self.log_path.read_text())
