"""Jobs per second of the manual's recipes, for `./dev bench redis jobs`."""

# mypy: allow-untyped-calls
import argparse
import itertools
import pathlib
import statistics
import sys
import time
from collections.abc import Iterator, Sequence

import clusters
from default_nodes import Node, started, wait_newest_level
from harness.conda import install
from harness.redis_frameworks import QUEUES, RunningQueue
from installed import running, verdict
from peers import PEERS
from servers import Redis
from tables import caption, head

PEER = "Redis 8.8"
TARGET = 0.7
PRODUCERS = 6
UNFINISHED_JOBS_MAX = 200
WARM_UP_JOBS = 500
# A framework, and the bounds of its 16 shards. Sidekiq's keys have no common prefix, but BullMQ's have.
CASES = (
    ("Sidekiq", "by first letter", list("acdefghijlmnprs")),
    ("BullMQ", "by first letter", list("acdefghijlmnprs")),
    ("BullMQ", "between the keys of the queue", [f"bull:mail:{letter}" for letter in "2468abcdefimnsw"]),
)


def jobs_per_second(options: argparse.Namespace, name: str, ports: Sequence[int], database: int = 0) -> float:
    """The worker uses the first port, and the producers all of them."""
    urls = [f"redis://127.0.0.1:{ports[index % len(ports)]}/{database}" for index in range(PRODUCERS)]
    rates = []
    with RunningQueue(QUEUES[name], urls[0], urls) as queue:
        queue.run(WARM_UP_JOBS, UNFINISHED_JOBS_MAX)
        for _ in range(options.rounds):
            before, began = queue.count, time.monotonic()
            for _ in queue.submit(sys.maxsize, UNFINISHED_JOBS_MAX):
                if time.monotonic() - began >= options.seconds:
                    break
            queue.run(0, UNFINISHED_JOBS_MAX)
            rates.append((queue.count - before) / (time.monotonic() - began))
    return statistics.median(rates)


def jobs(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption(
        "Jobs per second",
        f"Three nodes with one core each, and one Redis. {PRODUCERS} producers use all nodes, and one worker uses a "
        f"follower. They share the machine with the servers. Medians of {options.rounds} rounds of "
        f"{options.seconds:g} s.",
    )
    yield head("framework", "kvstore", PEER, "ratio", "target")
    for name in ("BullMQ", "Celery"):
        with clusters.Ours(options.binary, folder / "kvstore", "lsm", history="10m") as cluster:
            leader = cluster.leader()
            followers = [node.port for node in cluster.nodes if node is not leader]
            ours = jobs_per_second(options, name, [*followers, leader.port])
        with running(Redis(folder / "redis", "always", install(*PEERS[PEER]))) as (redis,):
            peer = jobs_per_second(options, name, [redis.port])
        ratio = ours / peer
        yield f"| {name} | {ours:,.0f} | {peer:,.0f} | **{ratio:.2f}** | ≥ {TARGET}: {verdict(ratio >= TARGET)} |"


def jobs_on_shards(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption(
        "Jobs per second on 16 shards",
        f"Three nodes with one core each. {PRODUCERS} producers use all nodes, and there is one worker. They share "
        f"the machine with the servers. Medians of {options.rounds} rounds of {options.seconds:g} s.",
    )
    yield head("framework", "shard bounds", "one shard", "16 shards", "ratio", "target")
    nodes = [Node(folder, f"n{number + 1}", [options.binary], "--cores", "1") for number in range(3)]
    databases = itertools.count(1)

    def rate_with(name: str, bounds: list[str]) -> float:
        database = next(databases)
        nodes[0].call("POST", "/v1/keyspaces", {"name": f"redis/{database}", "split_at": bounds})
        wait_newest_level(nodes)
        return jobs_per_second(options, name, [node.port for node in nodes], database)

    with started(nodes):
        for name, where, bounds in CASES:
            one, many = rate_with(name, []), rate_with(name, bounds)
            yield (
                f"| {name} | {where} | {one:,.0f} | {many:,.0f} | **{many / one:.2f}** "
                f"| ≥ {TARGET}: {verdict(many / one >= TARGET)} |"
            )
