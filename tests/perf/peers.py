"""./dev bench peers: kvstore without tuning flags, beside Redis and Valkey with `appendfsync always`."""

# mypy: allow-untyped-calls
import argparse
import concurrent.futures
import contextlib
import dataclasses
import pathlib
import sys
import time
from collections.abc import Iterator, Sequence
from typing import Any

import run
from default_nodes import Node, move_leader, started
from harness.conda import install
from installed import running, settle, verdict
from peer_programs import EmptyServer
from redis_tables import CLIENTS, KEYS, Sample, benchmark, median
from sections import load_keys
from servers import TICKS, Installed, Redis
from tables import caption, head

# Each package of conda-forge has a program of its own name.
PEERS = {"Redis 8.8": ("redis-server", "8.8"), "Valkey 9.1": ("valkey-server", "9.1")}
# The least operations per CPU second, as a ratio to the better peer, by command and pipeline.
TARGETS = {"set": {1: 1.25, 16: 1.3, 64: 1.8}, "get": {1: 1.2, 16: 3.2, 64: 4.5}}
LARGE_TARGET = 1.0
# The most CPU time, as a multiple of that of one node.
CLUSTER_TARGETS = {"get": 2.0, "set": 3.0}
# redis-benchmark runs for a number of commands, so a round is planned from the rate of the previous one.
FIRST_PIPELINES = 20
ROUND_MARGIN = 1.1


def tree_cpu_seconds(pid: int) -> float:
    """Includes threads that have ended, and child processes, such as the one that rewrites a peer's file."""
    process = pathlib.Path(f"/proc/{pid}")
    fields = (process / "stat").read_text().rsplit(")", 1)[1].split()
    own_clock = ~pid << 3 | 2  # as clock_getcpuclockid() computes it
    seconds = time.clock_gettime(own_clock) + (int(fields[13]) + int(fields[14])) / TICKS
    with contextlib.suppress(OSError):  # A child may end meanwhile.
        for child in (process / f"task/{pid}/children").read_text().split():
            seconds += tree_cpu_seconds(int(child))
    return float(seconds)


@dataclasses.dataclass
class Store:
    """The processes whose CPU time counts, and the ports over which the clients are spread."""

    pids: Sequence[int]
    ports: Sequence[int]
    database: int = 0
    counts_background_work: bool = True  # that remains after the last reply

    def cpu_seconds(self) -> float:
        return sum(map(tree_cpu_seconds, self.pids))


# The name of a test of redis-benchmark, or the words of a command.
Load = str | list[str]


def drive(store: Store, load: Load, operations: int, clients: int = CLIENTS, **how: int) -> Sample:
    """With several ports, p99 is that of the worst."""
    count = len(store.ports)
    words = ["--dbnum", str(store.database), *(["-t", load] if isinstance(load, str) else load)]

    def through(at: int) -> Sample:
        return benchmark(store.ports[at], words, operations // count, (clients + at) // count, **how)

    before, began = store.cpu_seconds(), time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        parts = list(pool.map(through, range(count)))
    rate = operations / (time.monotonic() - began)
    if store.counts_background_work:
        settle(store)
    cpu = (store.cpu_seconds() - before) / operations * 1e6
    return Sample(rate, cpu, 0, *(max(getattr(part, at) for part in parts) for at in ("p50", "p95", "p99")))


def in_turn(options: argparse.Namespace, stores: Sequence[Store], load: Load, **how: int) -> list[Sample]:
    """Returns: the medians of each store. A round that is too short is repeated, so the first ones only warm up."""
    samples: list[list[Sample]] = [[] for _ in stores]
    planned = [FIRST_PIPELINES * CLIENTS * how["pipeline"]] * len(stores)
    for _ in range(options.rounds):
        for at, store in enumerate(stores):
            is_long_enough = False
            while not is_long_enough:
                sample = drive(store, load, planned[at], **how)
                is_long_enough = planned[at] / sample.rate >= options.seconds
                planned[at] = max(planned[at], int(sample.rate * options.seconds * ROUND_MARGIN))
            samples[at].append(sample)
    return [median(taken) for taken in samples]


def cell(sample: Sample) -> str:
    return f"{1e3 / sample.cpu:,.0f} / {sample.rate / 1e3:,.0f} / {sample.p99:.1f}"


def store_of(server: Any) -> Store:
    return Store([server.process.pid], [server.port])


def all_servers(options: argparse.Namespace, folder: pathlib.Path) -> list[Any]:
    peers = [Redis(folder / peer[0], "always", install(*peer)) for peer in PEERS.values()]
    return [Installed(options.binary, folder / "kvstore"), *peers]


def beside_peers(
    options: argparse.Namespace, folder: pathlib.Path, targets: dict[str, dict[int, float]], keys: int, size: int = 100
) -> Iterator[str]:
    yield caption(
        f"{' and '.join(targets).upper()}, {keys:,} keys, {size}-byte values",
        f"{CLIENTS} connections, medians of {options.rounds} rounds of at least {options.seconds:g} s. Cells are "
        "thousands of operations per CPU second / thousands per second / p99 ms. The ratio and the p99 are compared "
        "with the peer that needs less CPU time.",
    )
    yield head("command", "pipeline", "kvstore", *PEERS, "ratio", "target", "p99 no worse")
    with running(*all_servers(options, folder)) as servers:
        stores = [store_of(server) for server in servers]
        for server, store in zip(servers, stores):
            load_keys(server, keys, size)
            settle(store)
        for verb, by_pipeline in targets.items():
            for pipeline in (depth for depth in by_pipeline if depth in options.pipelines):
                ours, *peers = in_turn(options, stores, verb, pipeline=pipeline, keys=keys, size=size)
                best = min(peers, key=lambda peer: peer.cpu)
                ratio, least = best.cpu / ours.cpu, by_pipeline[pipeline]
                yield (
                    f"| {verb.upper()} | {pipeline} | {' | '.join(map(cell, (ours, *peers)))} | **{ratio:.2f}** "
                    f"| ≥ {least}: {verdict(ratio >= least)} | {verdict(ours.p99 <= best.p99)} |"
                )


def floor(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption("GET on a server that does nothing", "No server with ordinary sockets can reach a higher ratio.")
    yield head("pipeline", "kvstore", "Redis 8.8", "empty server", "ratio of the empty server to Redis")
    with running(*all_servers(options, folder)[:2], EmptyServer(folder / "empty")) as servers:
        for server in servers[:2]:
            load_keys(server, options.keys)
        for pipeline in options.pipelines:
            samples = in_turn(options, list(map(store_of, servers)), "get", pipeline=pipeline, keys=options.keys)
            yield f"| {pipeline} | {' | '.join(map(cell, samples))} | **{samples[1].cpu / samples[2].cpu:.2f}** |"


@contextlib.contextmanager
def filled_nodes(options: argparse.Namespace, folder: pathlib.Path, count: int) -> Iterator[list[Node]]:
    """The first node leads `default`."""
    folder.mkdir(parents=True)
    nodes = [Node(folder, f"n{at + 1}", [options.binary]) for at in range(count)]
    with started(nodes):
        if count > 1:
            move_leader(nodes, nodes[0])
        load_keys(nodes[0], options.keys)
        yield nodes


def store_of_nodes(nodes: Sequence[Node], entries: int = 1, database: int = 0) -> Store:
    return Store([node.process.pid for node in nodes], [node.port for node in nodes[:entries]], database)


def cost_row(name: str, base: Sample, other: Sample, most: float) -> str:
    ratio = other.cpu / base.cpu
    return f"| {name} | {cell(base)} | {cell(other)} | **{ratio:.2f}** | ≤ {most}: {verdict(ratio <= most)} |"


def cluster(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption("Three nodes against one", "Clients use the leader. CPU time is summed over the nodes.")
    yield head("load", "one node", "three nodes", "CPU time, as a multiple", "target")
    with filled_nodes(options, folder / "one", 1) as one, filled_nodes(options, folder / "three", 3) as three:
        for verb, most in CLUSTER_TARGETS.items():
            stores = [store_of_nodes(one), store_of_nodes(three)]
            base, other = in_turn(options, stores, verb, pipeline=16, keys=options.keys)
            yield cost_row(f"{verb.upper()}, pipeline 16", base, other, most)


SECTIONS = {
    "set": lambda options, folder: beside_peers(options, folder, {"set": TARGETS["set"]}, options.keys),
    "get": lambda options, folder: beside_peers(options, folder, {"get": TARGETS["get"]}, options.keys),
    "many-keys": lambda options, folder: beside_peers(options, folder, {"set": {16: LARGE_TARGET}}, options.many_keys),
    "1kb": lambda options, folder: beside_peers(options, folder, {"set": {16: LARGE_TARGET}}, options.keys, 1024),
    "floor": floor,
    "cluster": cluster,
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("only", nargs="*", metavar="TABLE", help="only these, of " + ", ".join(SECTIONS))
    parser.add_argument("--pipelines", type=int, nargs="+", choices=(1, 16, 64), default=(1, 16, 64),
                        help="only these rows of the tables with peers")  # fmt: skip
    parser.add_argument("--seconds", type=float, default=10, help="least length of a round")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--keys", type=int, default=KEYS)
    parser.add_argument("--many-keys", type=int, default=3_000_000)
    options = parser.parse_args()
    if unknown := set(options.only) - set(SECTIONS):
        parser.error(f"unknown table '{min(unknown)}'; available tables: {', '.join(SECTIONS)}")
    options.only = options.only or list(SECTIONS)
    options.binary = str(pathlib.Path(run.BINARY).absolute())
    run.report(options, SECTIONS)
    return 0


if __name__ == "__main__":
    sys.exit(main())
