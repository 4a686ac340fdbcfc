"""The tables of ./dev bench grpc that tests/perf/clusterload/native drives."""

import json
import os
import statistics
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import tables

Figures = dict[str, float]


@dataclass
class Side:
    """A store: its processes, and the flags by which the generator reaches it."""

    nodes: Sequence[Any]
    flags: Sequence[str]

    def cpu_seconds(self) -> float:
        return float(sum(node.cpu_seconds() for node in self.nodes))

    def rss_bytes(self) -> int:
        return sum(node.rss_bytes() for node in self.nodes)


def measure(side: Side, call: str, clients: int, *more: str) -> Figures:
    command = [os.environ["KVSTORE_GRPC_LOAD"], *side.flags, "-call", call, "-clients", str(clients), *more]
    resident = side.rss_bytes()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as load:
        assert load.stdin is not None and load.stdout is not None
        if load.stdout.readline() != "ready\n":
            raise RuntimeError(f"{command} failed")
        before = side.cpu_seconds()
        print(file=load.stdin, flush=True)
        figures: Figures = json.loads(load.stdout.readline())
        cpu, grown = side.cpu_seconds() - before, side.rss_bytes() - resident
    count = figures["count"]
    return figures | {"rate": count / figures["seconds"], "cpu": cpu / count * 1e6, "grown": grown}


def medians(sides: Sequence[Side], rounds: int, call: str, clients: int, *more: str) -> list[Figures]:
    """The sides take turns. Only the first is given `more`."""
    samples = [[measure(side, call, clients, *(more if side is sides[0] else ())) for side in sides]
               for _ in range(rounds)]  # fmt: skip
    return [{name: statistics.median(each[name] for each in taken) for name in taken[0]} for taken in zip(*samples)]


def head(*names: str) -> str:
    return "\n" + tables.head(*names)


def calls(sides: Sequence[Side], rounds: int) -> Iterator[str]:
    yield head("call", "clients", "k/s", "etcd k/s", "ratio", "CPU µs", "etcd CPU µs", "ratio", "p50 ms", "p95 ms")
    for name, call, clients in (
        ("put", "put", 100), ("put", "put", 1000), ("get", "get", 100), ("put on a stream", "stream", 100),
        ("batch of 10", "batch", 100), ("scan of 100", "scan", 100), ("5 puts, one shard", "txn", 100),
        ("5 puts, three shards", "txn3", 256), ("5 puts, three shards", "txn3", 1),
    ):  # fmt: skip
        own, other = medians(sides, rounds, call, clients, "-keyspace", "parts" if call == "txn3" else "")
        yield (
            f"| {name} | {clients} | {own['rate'] / 1e3:.1f} | {other['rate'] / 1e3:.1f} "
            f"| {own['rate'] / other['rate']:.1f} | {own['cpu']:.0f} | {other['cpu']:.0f} "
            f"| {other['cpu'] / own['cpu']:.1f} | {own['p50']:.2f} | {own['p95']:.2f} |"
        )


def watches(sides: Sequence[Side], rounds: int) -> Iterator[str]:
    yield head("watches on one key", "p99 delay, ms", "etcd p99 delay, ms", "CPU µs per event", "etcd CPU µs per event")
    for count in (1, 100, 1000):
        own, other = medians(sides, rounds, "watch", count)
        yield f"| {count} | {own['p99']:.2f} | {other['p99']:.2f} | {own['cpu']:.1f} | {other['cpu']:.1f} |"


def bystanders(sides: Sequence[Side], call: str) -> str:
    """Memory is only told apart on stores that have done nothing else."""
    own, other = medians(sides, 1, call, 10_000)
    name = "10,000 on other keys" if call == "idle" else "10,000 whose clients do not read"
    memory = f"{own['grown'] / 2**20:.0f} | {other['grown'] / 2**20:.0f}"
    return f"| {name} | {memory} | {own['p50']:.2f} | {other['p50']:.2f} |"


def leases(ours: Side) -> str:
    late = measure(ours, "leases", 100_000, "-span", "20s")["p50"]
    return f"\nWhen 100,000 leases expire within one second, the last key is deleted {late:.0f} ms late."
