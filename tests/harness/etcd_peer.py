"""etcd 3.7 and the other programs that `./dev conformance etcd` installs."""

# mypy: allow-untyped-calls
import contextlib
import pathlib
import subprocess
from collections.abc import Iterator, Sequence
from typing import Any

from harness.cluster import free_ports
from harness.server import BROKEN_CONNECTION, ROOT, STOP_SECONDS, Http
from harness.waiting import wait_until

INSTALLED = ROOT / "build/etcd"


class Member:
    """One process of etcd at a time. Its methods are named as those of Server."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.grpc_port, peer_port = free_ports(2)
        self.name = f"etcd-{self.grpc_port}"
        self.url, self.peer_url = f"http://127.0.0.1:{self.grpc_port}", f"http://127.0.0.1:{peer_port}"
        self.data_dir, self.log_path = folder / self.name, folder / f"{self.name}.log"
        self.command: list[Any] = []
        self.process: Any = None

    def is_healthy(self) -> bool:
        with contextlib.closing(Http(self.grpc_port)) as client:
            return bool(client.request("GET", "/health").status == 200)

    def spawn(self) -> None:
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log)

    def wait_ready(self) -> None:
        def is_ready() -> bool:
            assert self.process.poll() is None, self.log_path.read_text()[-4000:]
            return self.is_healthy()

        wait_until(is_ready, "etcd", ignore=BROKEN_CONNECTION)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def terminate(self) -> None:
        self.process.terminate()
        self.process.wait(STOP_SECONDS)


@contextlib.contextmanager
def running(log: pathlib.Path, *command: Any, **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    words = [*map(str, command)]
    with log.open("ab") as output, subprocess.Popen(words, stdout=output, stderr=output, **options) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def etcd_cluster(
    folder: pathlib.Path,
    size: int,
    *flags: str,
    restore: Sequence[Any] = (),
    program: pathlib.Path = INSTALLED / "etcd",
) -> Iterator[list[Member]]:
    """`restore` is a command that makes each data directory from a snapshot, without the flags of the member."""
    members = [Member(folder) for _ in range(size)]
    listed = ",".join(f"{member.name}={member.peer_url}" for member in members)
    with contextlib.ExitStack() as stack:
        for member in members:
            place = ["--name", member.name, "--initial-cluster", listed, "--data-dir", member.data_dir,
                     "--initial-advertise-peer-urls", member.peer_url]  # fmt: skip
            if restore:
                output_of(*restore, *place)
            member.command = [program, *place, "--log-level", "error", *flags, "--listen-peer-urls", member.peer_url,
                              "--listen-client-urls", member.url, "--advertise-client-urls", member.url]  # fmt: skip
            member.spawn()
            stack.callback(member.kill)
        for member in members:
            member.wait_ready()
        yield members


def etcdctl(nodes: Sequence[Any], *words: Any, **options: Any) -> str:
    return output_of(INSTALLED / "etcdctl", "--endpoints", addresses(nodes), "--command-timeout=60s", *words, **options)


def restore_command(snapshot: pathlib.Path, *flags: str) -> list[Any]:
    return [INSTALLED / "etcdutl", "snapshot", "restore", snapshot, *flags]


def addresses(nodes: Sequence[Any], scheme: str = "") -> str:
    return ",".join(f"{scheme}127.0.0.1:{node.grpc_port}" for node in nodes)


def output_of(*command: Any, seconds: float = 1200, **options: Any) -> str:
    """Fails with what it printed unless its exit code is 0."""
    ended = subprocess.run([*map(str, command)], capture_output=True, text=True, timeout=seconds, **options)
    assert ended.returncode == 0, (ended.stdout + ended.stderr)[-8000:]
    return str(ended.stdout)
