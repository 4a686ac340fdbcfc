#!/usr/bin/env python3
"""./dev bench etcd: the etcd API of three nodes beside three of etcd 3.7, with its Go client and default settings."""

# mypy: allow-untyped-calls
import argparse
import contextlib
import os
import pathlib
import statistics
import tempfile
import time
from collections.abc import Iterator, Sequence
from typing import Any

from default_nodes import Node, started
from harness.etcd_peer import INSTALLED, addresses, etcd_cluster, output_of
from tables import head

RATIO_TARGETS = {"put": 4.5, "get": 3.5, "txn": 4.0}
LISTED_KEYS = 200_000


def cpu_seconds(nodes: Sequence[Any]) -> float:
    threads = (path for node in nodes for path in pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/schedstat"))
    return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e9


def client_seconds() -> float:
    return os.times().children_user + os.times().children_system


def measure(nodes: Sequence[Any], load: str, *flags: Any) -> tuple[float, float, float]:
    """Returns: requests, keys or events per second, and the CPU seconds of the nodes and of the client."""
    before, client_before = cpu_seconds(nodes), client_seconds()
    rate = float(output_of(INSTALLED / "check", *flags, "bench", load, addresses(nodes), seconds=7200))
    return rate, cpu_seconds(nodes) - before, client_seconds() - client_before


@contextlib.contextmanager
def kvstore(options: argparse.Namespace, size: int = 3) -> Iterator[list[Node]]:
    with tempfile.TemporaryDirectory() as folder:
        nodes = [Node(pathlib.Path(folder), f"n{number + 1}", [options.binary]) for number in range(size)]
        with started(nodes):
            measure(nodes, "get", "-seconds", 1)
            yield nodes


@contextlib.contextmanager
def etcd(size: int = 3) -> Iterator[list[Any]]:
    with tempfile.TemporaryDirectory() as folder, etcd_cluster(pathlib.Path(folder), size) as members:
        yield members


def cell_of(figures: Sequence[float], seconds: float) -> str:
    rate, nodes, client = figures
    millions = rate * seconds / 1e6
    return f"{rate:,.0f}/s, nodes {nodes / millions:.0f} µs, client {client / millions:.0f} µs"


def calls(options: argparse.Namespace) -> Iterator[str]:
    with kvstore(options) as ours, etcd() as theirs:
        for load, target in RATIO_TARGETS.items():
            runs = [[measure(nodes, load, "-seconds", options.seconds) for nodes in (ours, theirs)] for _ in range(3)]
            medians = [[statistics.median(run[side][at] for run in runs) for at in range(3)] for side in (0, 1)]
            cells = " | ".join(cell_of(figures, options.seconds) for figures in medians)
            yield f"{load}, 100 clients | {cells} | {medians[0][0] / medians[1][0]:.1f} | {target}"


def lists(options: argparse.Namespace) -> Iterator[str]:
    with kvstore(options) as ours, etcd() as theirs:
        for nodes in (ours, theirs):
            measure(nodes, "fill", "-requests", LISTED_KEYS)
        used = [measure(nodes, "list", "-requests", LISTED_KEYS)[1] for nodes in (ours, theirs)]
        yield f"list {LISTED_KEYS:,} keys, CPU | {used[0]:.2f} s | {used[1]:.2f} s | | under 2 s"
        for nodes in (ours, theirs):
            measure(nodes, "fill", "-requests", LISTED_KEYS // 2)
        for load in ("watch", "watch-previous"):
            rates = [measure(nodes, load, "-requests", LISTED_KEYS // 2)[0] for nodes in (ours, theirs)]
            yield f"{load}, catching up | {rates[0]:,.0f}/s | {rates[1]:,.0f}/s | {rates[0] / rates[1]:.1f} | "


def migration(options: argparse.Namespace) -> Iterator[str]:
    with etcd(1) as theirs:
        measure(theirs, "fill", "-requests", (1 << 30) // 10_000, "-value-bytes", 10_000)
        for size, name in ((1, "one node"), (3, "three nodes")):
            with kvstore(options, size) as ours:
                begin, target = time.monotonic(), f"127.0.0.1:{ours[0].http_port}"
                output_of(options.binary, "import-etcd", "--from", theirs[0].url, "--endpoints", target)
                yield f"import 1 GiB, {name} | {time.monotonic() - begin:.0f} s | | | under 60 s"


def large(options: argparse.Namespace) -> Iterator[str]:
    size = ("-value-bytes", 20_000)
    count = (12 << 30) // size[1]
    with kvstore(options, 1) as ours:
        measure(ours, "fill", "-requests", count, *size)
        yield f"list 12 GiB, one node | {count / measure(ours, 'list', '-requests', count, *size)[0]:.0f} s | | | "
        yield f"watch-previous there | {measure(ours, 'watch-previous', '-requests', 5000)[0]:,.0f}/s | | | "


def main() -> None:
    parts = {part.__name__: part for part in (calls, lists, migration, large)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--seconds", default=10, type=float, help="of one run")
    parser.add_argument("--only", choices=parts)
    options = parser.parse_args()
    options.binary = os.path.abspath(options.binary)
    print(head("measurement", "kvstore", "etcd", "ratio", "target"))
    for name in [options.only] if options.only else parts:
        for row in parts[name](options):
            print(f"| {row} |", flush=True)


if __name__ == "__main__":
    main()
