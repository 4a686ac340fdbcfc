"""The clusters of ./dev bench scale, and their CPU time under a load."""

# mypy: allow-untyped-calls
import contextlib
import itertools
import json
import os
import pathlib
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import redis

from cores import thread_seconds
from default_nodes import Node, key_of, started, wait_newest_level
from harness.cluster import shard_records
from harness.waiting import wait_until
from scale_rows import Layout, Load, Scope

KEYS = [key_of(number).decode() for number in range(10_000)]
# Random moves in both directions never empty a list of this length.
LIST_LENGTH = 5000
# Release 0.3.0 may leave the leaders uneven. Its balancing has ended if none has moved for this long.
STABLE_SECONDS = 6

# CPU microseconds per operation.
Cost = dict[Scope, float]


class Cluster:
    def __init__(self, nodes: list[Node], layout: Layout) -> None:
        self.nodes = nodes
        self.layout = layout
        self.values = [key.ljust(layout.value_bytes, "v") for key in KEYS]

    def fill(self) -> None:
        layout = self.layout
        if layout.database:
            splits = [KEYS[len(KEYS) * part // layout.shards] for part in range(1, layout.shards)]
            self.nodes[0].call("POST", "/v1/keyspaces", {"name": layout.keyspace, "split_at": splits})
            wait_newest_level(self.nodes)
        self.wait_balanced()
        with redis.Redis("127.0.0.1", self.nodes[0].port, layout.database) as client:
            if layout.has_lists:
                for key in (KEYS[0], KEYS[-1]):
                    client.rpush(key, *[self.values[0]] * LIST_LENGTH)
                return
            pipeline = client.pipeline(transaction=False)
            for key, value in zip(KEYS, self.values, strict=True):
                if layout.has_hashes:
                    pipeline.hset(key, "f", value)
                else:
                    pipeline.set(key, value)
            pipeline.execute()

    def wait_balanced(self) -> None:
        last, changed_at = self.led_ranges(), time.monotonic()

        def is_balanced() -> bool:
            nonlocal last, changed_at
            if (led := self.led_ranges()) != last:
                last, changed_at = led, time.monotonic()
            counts = [len(ranges) for ranges in led]
            is_even = sum(counts) == self.layout.shards and max(counts) - min(counts) <= 1
            return is_even or time.monotonic() - changed_at > STABLE_SECONDS

        wait_until(is_balanced, "leader balancing to end")

    def led_ranges(self) -> list[list[range]]:
        """Returns: for each node, the key numbers of each shard that it leads."""
        shards = [shard for shard in shard_records(self.nodes[0]) if shard["keyspace"] == self.layout.keyspace]
        ids = [node.call("GET", "/v1/status")["node_number"] for node in self.nodes]
        return [[key_numbers(shard) for shard in shards if shard["leader"] == each] for each in ids]

    def plan(self, load: Load) -> dict[str, Any]:
        """Returns: the `plan` of scaleload/main.go."""
        used = self.led_ranges() if load.is_routed else [[range(len(KEYS))]] * len(self.nodes)
        # A node that leads more shards gets more of a routed load.
        connections_per_range = load.connections / statistics.mean(map(len, used))
        nodes = [
            {
                "redis": f"127.0.0.1:{node.port}",
                "http": f"127.0.0.1:{node.http_port}",
                "grpc": f"127.0.0.1:{node.grpc_port}",
                "keys": [number for numbers in ranges for number in numbers],
                "connections": round(connections_per_range * len(ranges)),
            }
            for node, ranges in zip(self.nodes, used, strict=True)
        ]
        return {
            "call": load.call, "depth": load.depth, "nodes": nodes,
            "keyspace": self.layout.keyspace, "database": self.layout.database, "keys": KEYS, "values": self.values,
        }  # fmt: skip

    @contextlib.contextmanager
    def clients(self, load: Load) -> Iterator[Callable[[float], Cost]]:
        """Connects the load generator. Yields a function that runs one round of so many seconds."""
        program = os.environ["KVSTORE_SCALE_LOAD"]
        with subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as generator:
            print(json.dumps(self.plan(load)), file=generator.stdin, flush=True)
            yield lambda seconds: self.run_round(generator, seconds)

    def run_round(self, generator: subprocess.Popen[str], seconds: float) -> Cost:
        assert generator.stdout is not None
        before = [thread_seconds(node) for node in self.nodes]
        print(seconds, file=generator.stdin, flush=True)
        operations = int(generator.stdout.readline() or 0)
        if not operations:
            logs = "\n".join(f"{node.name}: {node.log()[-1000:]}" for node in self.nodes)
            raise RuntimeError(f"the load generator failed, as it reports above. The nodes' logs end with:\n{logs}")
        threads = [
            [(now - earlier.get(thread, 0)) / operations * 1e6 for thread, now in thread_seconds(node).items()]
            for node, earlier in zip(self.nodes, before, strict=True)
        ]
        nodes = [sum(each) for each in threads]
        return {Scope.CLUSTER: sum(nodes), Scope.NODE: max(nodes), Scope.THREAD: max(max(each) for each in threads)}


def key_numbers(shard: dict[str, Any]) -> range:
    start, end = shard.get("start"), shard.get("end")
    return range(KEYS.index(start) if start else 0, KEYS.index(end) if end else len(KEYS))


def has_setting(program: str, name: str) -> bool:
    return name in subprocess.check_output([program, "server", "--print-config"], text=True)


@contextlib.contextmanager
def filled_clusters(programs: dict[str, str], layouts: set[Layout]) -> Iterator[dict[Layout, dict[str, Cluster]]]:
    """Yields a cluster for each layout and program, under the program's name."""
    with contextlib.ExitStack() as stack:
        clusters: dict[Layout, dict[str, Cluster]] = {layout: {} for layout in layouts}
        for layout, (name, program) in itertools.product(layouts, programs.items()):
            flags = ["--cores", str(layout.cores), "--connection-placement", layout.placement]
            if layout.has_weak_order and has_setting(program, "pipeline_order"):
                flags += ["--resp-pipeline-order", "shard"]
            folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="kvstore-perf-")))
            nodes = [Node(folder, f"n{i + 1}", [program], *flags) for i in range(layout.nodes)]
            stack.enter_context(started(nodes))
            clusters[layout][name] = Cluster(nodes, layout)
        with ThreadPoolExecutor() as pool:
            list(pool.map(Cluster.fill, [cluster for each in clusters.values() for cluster in each.values()]))
        yield clusters
