"""./dev bench grpc: calls, transactions, watches and leases as installed, beside etcd and grpc++."""

import argparse
import contextlib
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

import grpc_native
import run
from clusters import Etcd, Ours
from installed import running
from servers import Installed, Measured, free_ports

KEY, VALUE = b"key:000000000001", b"v" * 100
CONNECTIONS, STREAMS = 10, 10
CALLS = 100_000
ETCD_SHARE = 0.2  # it is slower, and gets fewer


def request(key_field: int, *parts: bytes) -> bytes:
    """A framed message of short fields whose numbers follow each other."""
    message = b"".join(bytes([(key_field + i) << 3 | 2, len(part)]) + part for i, part in enumerate(parts))
    return b"\0" + len(message).to_bytes(4, "big") + message


def measure(server: Any, url: str, body: pathlib.Path, calls: int) -> tuple[float, float]:
    """Returns: calls a second, and CPU µs a call."""
    headers = ["-H", "content-type: application/grpc", "-H", "te: trailers"]
    # h2load counts a failed call as done, since its HTTP status is 200.
    probe = subprocess.run(["nghttp", "-v", "-n", "-d", str(body), *headers, url], capture_output=True, check=True)
    if b"grpc-status: 0" not in probe.stdout:
        raise RuntimeError(f"{url} fails: {probe.stdout[-500:]!r}")
    before = server.cpu_seconds()
    command = ["h2load", "-n", str(calls), "-c", str(CONNECTIONS), "-m", str(STREAMS), "-d", str(body), *headers, url]
    report = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    rate = re.search(r"([\d.]+) req/s", report)
    if rate is None or f"{calls} succeeded" not in report:
        raise RuntimeError(report)
    return float(rate[1]), (server.cpu_seconds() - before) / calls * 1e6


def row(name: str, sides: list[tuple[Any, str, bytes, int]], folder: pathlib.Path, rounds: int) -> str:
    samples: list[list[tuple[float, float]]] = [[] for _ in sides]
    for _ in range(rounds):
        for (server, url, body, calls), into in zip(sides, samples, strict=True):
            (folder / "body").write_bytes(body)
            into.append(measure(server, url, folder / "body", calls))
    rates = [statistics.median(sample[0] for sample in taken) / 1000 for taken in samples]
    cpus = [statistics.median(sample[1] for sample in taken) for taken in samples]
    return f"| {name} | " + " | ".join(f"{figure:.1f}" for figure in (*rates, *cpus)) + " |"


class Peer(Measured):
    """tests/perf/grpc_peer.cc."""

    def __init__(self, folder: pathlib.Path) -> None:
        (port,) = free_ports(1)
        super().__init__([os.environ["KVSTORE_PEER"], f"127.0.0.1:{port}"], folder)  # type: ignore[no-untyped-call]
        self.port = port

    def start(self) -> None:
        self.spawn()  # type: ignore[no-untyped-call]


def unary(ours: Any, etcd: Any, folder: pathlib.Path, rounds: int) -> Iterator[str]:
    yield grpc_native.head("call", "k/s", "grpc++ k/s", "etcd k/s", "CPU µs", "grpc++ CPU µs", "etcd CPU µs")
    with running(Peer(folder / "peer")) as (peer,):
        for call, theirs, parts in (("Put", "Put", (KEY, VALUE)), ("Get", "Range", (KEY,))):
            sides = [
                (server, f"http://127.0.0.1:{port}/kvstore.v1.KvService/{call}", request(2, *parts), CALLS)
                for server, port in ((ours, ours.http_port), (peer, peer.port))
            ]
            other = f"http://127.0.0.1:{etcd.port}/etcdserverpb.KV/{theirs}"
            yield row(call, [*sides, (etcd, other, request(1, *parts), int(CALLS * ETCD_SHARE))], folder, rounds)


@contextlib.contextmanager
def stores(binary: str, folder: pathlib.Path, count: int) -> Iterator[list[grpc_native.Side]]:
    """kvstore, with a keyspace `parts` of three shards, and etcd. Each is reached through its leader."""
    with contextlib.ExitStack() as stack:
        etcd = stack.enter_context(Etcd(None, folder / "etcd", count=count))  # type: ignore[no-untyped-call]
        if count == 1:
            nodes = stack.enter_context(running(Installed(binary, folder / "ours")))
            address = f"127.0.0.1:{nodes[0].http_port}"
        else:
            cluster = Ours(binary, folder / "ours", "lsm", count, "10m")  # type: ignore[no-untyped-call]
            ours = stack.enter_context(cluster)
            nodes, address = ours.nodes, f"127.0.0.1:{ours.leader().http_port}"
        create = [binary, "keyspace", "create", "parts", "--split-at", "h,p", "--endpoints", address]
        subprocess.run(create, check=True, capture_output=True)
        yield [grpc_native.Side(nodes, ["-address", address]),
               grpc_native.Side(etcd.nodes, ["-etcd", "-address", f"127.0.0.1:{etcd.leader().port}"])]  # fmt: skip


def tables(binary: str, folder: pathlib.Path, rounds: int) -> Iterator[str]:
    with stores(binary, folder, 1) as sides:
        yield from unary(sides[0].nodes[0], sides[1].nodes[0], folder, rounds)
        yield from grpc_native.calls(sides, rounds)
        yield from grpc_native.watches(sides, rounds)
    yield grpc_native.head("watches", "extra MiB", "etcd extra MiB", "put p50 ms", "etcd put p50 ms")
    for call in ("idle", "deaf"):
        with stores(binary, folder, 1) as sides:
            yield grpc_native.bystanders(sides, call)
    with stores(binary, folder, 3) as sides:
        yield "\nThree nodes:"
        yield from grpc_native.calls(sides, rounds)
        yield grpc_native.leases(sides[0])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    print(f"Machine: {run.machine()}. Load average before the run: {run.load()}.")
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as name:
        for line in tables(os.path.abspath(options.binary), pathlib.Path(name), options.rounds):
            print(line, flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
