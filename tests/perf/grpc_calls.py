"""./dev bench grpc: unary calls on one node as installed, beside etcd, driven by h2load."""

import argparse
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
from typing import Any

import run
from clusters import Etcd
from installed import running
from servers import Installed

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
    rate, their_rate = (statistics.median(sample[0] for sample in taken) for taken in samples)
    cpu, their_cpu = (statistics.median(sample[1] for sample in taken) for taken in samples)
    return (
        f"| {name} | {rate / 1000:.1f} | {their_rate / 1000:.1f} | {rate / their_rate:.1f} "
        f"| {cpu:.1f} | {their_cpu:.1f} | {their_cpu / cpu:.1f} |"
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    print(f"Machine: {run.machine()}. Load average before the run: {run.load()}.\n")
    print("| call | k/s | etcd k/s | ratio | CPU µs | etcd CPU µs | ratio |\n" + "|---" * 7 + "|")
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as name:
        folder = pathlib.Path(name)
        peers = Etcd(None, folder / "etcd", count=1)  # type: ignore[no-untyped-call]
        with peers as etcd, running(Installed(os.path.abspath(options.binary), folder / "ours")) as (ours,):
            own = f"http://127.0.0.1:{ours.http_port}/kvstore.v1.KvService"
            other = f"http://127.0.0.1:{etcd.nodes[0].port}/etcdserverpb.KV"
            for call, theirs, parts in (("Put", "Put", (KEY, VALUE)), ("Get", "Range", (KEY,))):
                sides = [
                    (ours, f"{own}/{call}", request(2, *parts), CALLS),
                    (etcd.nodes[0], f"{other}/{theirs}", request(1, *parts), int(CALLS * ETCD_SHARE)),
                ]
                print(row(call, sides, folder, options.rounds), flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
