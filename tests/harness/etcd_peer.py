"""etcd 3.7 and the other programs that `./dev conformance etcd` installs."""

# mypy: allow-untyped-calls
import contextlib
import pathlib
import subprocess
from collections.abc import Iterator, Sequence
from typing import Any

from harness.cluster import free_ports
from harness.server import BROKEN_CONNECTION, ROOT, Http
from harness.waiting import wait_until

INSTALLED = ROOT / "build/etcd"


class Member:
    """One process of etcd."""

    def __init__(self) -> None:
        self.grpc_port, peer_port = free_ports(2)
        self.name = f"etcd-{self.grpc_port}"
        self.url, self.peer_url = f"http://127.0.0.1:{self.grpc_port}", f"http://127.0.0.1:{peer_port}"
        self.process: Any = None

    def is_healthy(self) -> bool:
        with contextlib.closing(Http(self.grpc_port)) as client:
            return bool(client.request("GET", "/health").status == 200)


@contextlib.contextmanager
def running(log: pathlib.Path, *command: Any, **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    words = [*map(str, command)]
    with log.open("ab") as output, subprocess.Popen(words, stdout=output, stderr=output, **options) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def etcd_cluster(folder: pathlib.Path, size: int, *flags: str) -> Iterator[list[Member]]:
    members = [Member() for _ in range(size)]
    listed = ",".join(f"{member.name}={member.peer_url}" for member in members)
    with contextlib.ExitStack() as stack:
        for member in members:
            member.process = stack.enter_context(running(
                folder / f"{member.name}.log", INSTALLED / "etcd", "--name", member.name, "--initial-cluster", listed,
                "--data-dir", folder / member.name, "--log-level", "error", *flags,
                "--listen-client-urls", member.url, "--advertise-client-urls", member.url,
                "--listen-peer-urls", member.peer_url, "--initial-advertise-peer-urls", member.peer_url,
            ))  # fmt: skip
        for member in members:
            wait_until(member.is_healthy, "etcd", ignore=BROKEN_CONNECTION)
        yield members


def addresses(nodes: Sequence[Any], scheme: str = "") -> str:
    return ",".join(f"{scheme}127.0.0.1:{node.grpc_port}" for node in nodes)


def output_of(*command: Any, seconds: float = 1200, **options: Any) -> str:
    """Fails with what it printed unless its exit code is 0."""
    ended = subprocess.run([*map(str, command)], capture_output=True, text=True, timeout=seconds, **options)
    assert ended.returncode == 0, (ended.stdout + ended.stderr)[-8000:]
    return str(ended.stdout)
