"""What ./dev bench report measures. Each section yields the name of a load and the figures of its rounds."""

# mypy: allow-untyped-calls
import contextlib
import dataclasses
import json
import os
import random
import subprocess
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import cluster as generator
import grpc_native
import quorum
from clusters import Etcd
from default_nodes import Node, move_leader, started, wait_leader, wait_newest_level
from installed import running, settle
from peer_programs import ETCD_VERSION, build_etcd
from peers import PEERS, Load, Store, all_servers, drive, store_of, store_of_nodes
from redis_tables import CLIENTS, KEYS
from sections import REST_SECONDS, load_keys
from servers import Installed
from shards import create as create_database, wait_idle

KB = 1024
MEMORY_KEYS = 1_000_000
STORE_NAMES = ("kvstore", *PEERS)
WARM_UP_SHARE = 0.2  # of a round

Figures = dict[str, float]
Round = Callable[[], Figures]
Loads = Iterator[tuple[str, list[Figures]]]


def in_turn(options: Namespace, loads: Mapping[str, Round]) -> Loads:
    """The loads take turns, so that a slow period of the machine affects all of them."""
    rounds = [{name: play() for name, play in loads.items()} for _ in range(options.rounds)]
    return ((name, [each[name] for each in rounds]) for name in loads)


def redis_round(options: Namespace, store: Store, load: Load, clients: int = CLIENTS, **how: int) -> Round:
    """redis-benchmark sends a number of commands, so a warm-up and then each round set the number for the next."""
    count = in_flight = clients * how.get("pipeline", 1)
    warm_up = dataclasses.replace(store, counts_background_work=False)
    while count / (rate := drive(warm_up, load, count, clients, **how).rate) < options.seconds * WARM_UP_SHARE:
        count = max(2 * count, int(1.5 * rate * options.seconds * WARM_UP_SHARE))
    if store.counts_background_work:
        settle(store)

    def play() -> Figures:
        nonlocal rate
        sample = drive(store, load, max(in_flight, int(rate * options.seconds)), clients, **how)
        rate = sample.rate
        return {"rate": rate, "cpu": sample.cpu, "p95": sample.p95, "p99": sample.p99}

    return play


@contextlib.contextmanager
def new_nodes(options: Namespace, folder: Path, count: int, *flags: str) -> Iterator[list[Node]]:
    folder.mkdir(exist_ok=True)
    nodes = [Node(folder, f"n{at + 1}", [options.binary], *flags) for at in range(count)]
    with started(nodes):
        yield nodes


@dataclasses.dataclass
class DefaultCluster:
    """Nodes in the form that the load generators of cluster.py and quorum.py expect."""

    nodes: Sequence[Node]
    keyspace: str = "default"
    protocol = "etcd"

    def leader(self) -> Node:
        return wait_leader(self.nodes, self.keyspace)

    def endpoints(self) -> str:
        return f"127.0.0.1:{self.leader().grpc_port}"

    def cpu_seconds(self) -> float:
        return store_of_nodes(self.nodes).cpu_seconds()


def beside_redis(options: Namespace, folder: Path) -> Loads:
    workloads = {
        100: [("get", "get", 1), ("get-16", "get", 16), ("set", "set", 1), ("set-16", "set", 16)],
        KB: [("set-16-1kb", "set", 16)],
    }
    for size, rows in workloads.items():
        with running(*all_servers(options, folder)) as servers:
            for server in servers:
                load_keys(server, KEYS, size)
            for workload, command, pipeline in rows:
                yield from in_turn(options, {
                    f"{workload}/{name}": redis_round(options, store_of(server), command, pipeline=pipeline, size=size)
                    for name, server in zip(STORE_NAMES, servers)
                })  # fmt: skip


def memory(options: Namespace, folder: Path) -> Loads:
    with running(*all_servers(options, folder)) as servers:
        empty = [server.rss_bytes() for server in servers]
        for server in servers:
            load_keys(server, MEMORY_KEYS)
            settle(store_of(server))
        time.sleep(REST_SECONDS)
        for name, server, before in zip(STORE_NAMES, servers, empty):
            yield f"memory/{name}", [{"bytes": (server.rss_bytes() - before) / MEMORY_KEYS}]


def etcd_round(options: Namespace, store: Any, *flags: object) -> Figures:
    seen = generator.measure(store, flags, options.seconds)
    if seen["errors"]:
        raise RuntimeError(f"{seen['errors']} requests failed, the last with: {seen['last_error']}")
    return {"rate": seen["rate"], "cpu": seen["cpu"], "p99": max(seen["read_p99_ms"], seen["write_p99_ms"])}


@contextlib.contextmanager
def serving_etcd_api(options: Namespace, folder: Path, *flags: str) -> Iterator[DefaultCluster]:
    with new_nodes(options, folder, 3, *flags) as nodes:
        etcd_round(options, DefaultCluster(nodes), "-fill", "-clients", 64)  # also creates the keyspace
        wait_newest_level(nodes)
        yield DefaultCluster(nodes, "etcd")


def beside_etcd(options: Namespace, folder: Path) -> Loads:
    os.environ["PATH"] = f"{build_etcd()}:{os.environ['PATH']}"
    with serving_etcd_api(options, folder / "kvstore") as ours, Etcd(None, folder / "etcd") as theirs:
        etcd_round(options, theirs, "-fill", "-clients", 64)
        for call, clients in (("get", 1), ("get", 64), ("put", 1), ("put", 64)):
            flags = [*generator.OPERATIONS[call], "-clients", clients]
            yield from in_turn(options, {
                f"etcd-{call}-{clients}/{name}": partial(etcd_round, options, store, *flags)
                for name, store in (("kvstore", ours), (f"etcd {ETCD_VERSION}", theirs))
            })  # fmt: skip
    with serving_etcd_api(options, folder / "leases", "--cluster-leader-leases") as ours:
        yield from in_turn(options, {"leased-get": partial(etcd_round, options, ours, *generator.OPERATIONS["get"])})


def filled_database(nodes: Sequence[Node], database: int, size: int) -> Store:
    """Clients use all nodes. Rounds do not wait for background work, because heartbeats continue for seconds."""
    load_keys(nodes[0], KEYS, size, database)
    wait_idle(nodes)
    return dataclasses.replace(store_of_nodes(nodes, len(nodes), database), counts_background_work=False)


def many_shards(options: Namespace, folder: Path) -> Loads:
    """Fewer shards come first, so that they do not pay for the heartbeats of the others."""
    workloads: list[tuple[str, Load, int]] = [
        ("get", "get", 16), ("mget", ["MGET", *["key:__rand_int__"] * 10], 1), ("set", "set", 16), ("mset", "mset", 1),
    ]  # fmt: skip
    with new_nodes(options, folder, 3) as nodes:
        move_leader(nodes, nodes[0])
        for database, shards in enumerate((1, 16, 256)):
            if database:
                create_database(nodes, database, shards)
            store = filled_database(nodes, database, 100)
            for name, load, pipeline in workloads:
                play = redis_round(options, store, load, pipeline=pipeline)
                yield from in_turn(options, {f"shards-{name}/{shards}": play})


def one_node(options: Namespace, folder: Path) -> Loads:
    with running(Installed(options.binary, folder)) as (server,):
        store = store_of(server)
        load_keys(server, KEYS)
        for command in ("get", "set"):
            yield from in_turn(options, {f"latency-{command}": redis_round(options, store, command, 16)})
        load_keys(server, KEYS, KB)
        for command, clients, pipeline in (("get", 8, 16), ("set", 8, 16), ("mset", CLIENTS, 1)):
            play = redis_round(options, store, command, clients, pipeline=pipeline, size=KB)
            yield from in_turn(options, {f"1kb-{command}": play})
        flags = ["-address", f"127.0.0.1:{server.http_port}", "-bytes", str(KB), "-span", f"{options.seconds}s"]
        side = grpc_native.Side([server], flags)
        for call, clients in (("scan", 8), ("txn", CLIENTS)):
            yield from in_turn(options, {f"1kb-{call}": partial(grpc_native.measure, side, call, clients)})


def more_nodes(options: Namespace, folder: Path) -> Loads:
    for count in (3, 5, 7):
        with new_nodes(options, folder / str(count), count) as nodes:
            create_database(nodes, 1, shards=count)
            store = filled_database(nodes, 1, KB)
            for command in ("get", "set"):
                play = redis_round(options, store, command, pipeline=16, size=KB)
                yield from in_turn(options, {f"nodes-{count}-{command}": play})


def quorum_keyspace(options: Namespace, folder: Path) -> Loads:
    loads = {}
    for percent in (90, 50, 10):
        loads[f"uniform-{percent}"] = quorum.Load(percent / 100)
        loads[f"hot-{percent}"] = quorum.Load(percent / 100, is_hot=True)
        loads[f"ten-{percent}"] = quorum.Load(percent / 100, clients=10)
    loads |= {"1kb": quorum.Load(size=KB), "10kb": quorum.Load(size=10 * KB)}
    with new_nodes(options, folder, 3) as nodes:
        store = quorum.Store(DefaultCluster(nodes), 1, options.seconds)
        quorum.create_keyspace(store.cluster)
        store.fill(quorum.KEYS)

        def play(load: quorum.Load) -> Figures:
            seen = store.measure(load)
            return {"rate": seen["k/s"] * 1e3, "mean": seen["mean ms"]}

        shuffled = random.Random(1).sample(range(quorum.KEYS), quorum.KEYS)
        yield from in_turn(options, {
            "replication-sequential": lambda: {"mean": store.replication_ms(sorted(shuffled))},
            "replication-random": lambda: {"mean": store.replication_ms(shuffled)},
        })  # fmt: skip
        for name, load in loads.items():
            yield from in_turn(options, {f"quorum-{name}": partial(play, load)})


def embedded(options: Namespace, _folder: Path) -> Loads:
    """The targets fix the length of these two runs."""

    def stress(*length: str) -> Any:
        return json.loads(subprocess.check_output([options.binary, "stress", "--embedded", "-o", "json", *length]))

    seen = stress("--operations", "5000000")
    yield "embedded", [{"rate": seen["operations_per_second"]}]
    for kind in ("reads", "writes"):
        yield f"embedded-{kind}", [{at: seen[kind][f"{at}_ns"] / 1e6 for at in ("p50", "p95", "p99")}]
    seen = stress("--seconds", "25")
    kinds = seen["reads"], seen["writes"]
    yield "embedded-long", [{
        "rate": seen["operations_per_second"],
        "mean": sum(kind["mean_ns"] * kind["count"] for kind in kinds) / seen["operations"] / 1e6,
        "max": max(kind["max_ns"] for kind in kinds) / 1e6,
    }]  # fmt: skip


SECTIONS: dict[str, Callable[[Namespace, Path], Loads]] = {
    "redis": beside_redis,
    "memory": memory,
    "etcd": beside_etcd,
    "shards": many_shards,
    "one-node": one_node,
    "nodes": more_nodes,
    "quorum": quorum_keyspace,
    "embedded": embedded,
}
