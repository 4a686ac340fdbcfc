"""./dev bench redis: collections, queues, scripts and caches, untuned, beside Redis with `appendfsync always`."""

# mypy: allow-untyped-calls
import argparse
import concurrent.futures
import contextlib
import dataclasses
import functools
import hashlib
import itertools
import pathlib
import resource
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import clusters
import run
from harness.conda import install
from harness.server import Redis as Client, RedisError, encode_command
from installed import running, settle, verdict
from peers import PEERS, ROUND_MARGIN, cell, drive, in_turn, store_of
from redis_cache import cache
from redis_jobs import jobs, jobs_on_shards
from redis_tables import CLIENTS, KEYS
from sections import REST_SECONDS
from servers import Installed, Redis
from tables import caption, head

PEER = "Redis 8.8"
# The least throughput, as a ratio to the peer.
SMALL_TARGET = 1.0
PIPELINES = (1, 16)
# redis-benchmark repeats one command, and a release of a free lock writes nothing. So this also takes free locks.
LOCK_SCRIPT = (
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end "
    "return redis.call('set', KEYS[1], ARGV[1], 'px', 30000)"
)
LOCK = f"EVALSHA {hashlib.sha1(LOCK_SCRIPT.encode()).hexdigest()} 1"
SMALL_LOADS = {
    "HSET, small hashes": "HSET hash:__rand_int__ visits __rand_int__",
    "HSET, one key": "HSET hash:000000000000 visits __rand_int__",
    "lock by EVALSHA": f"{LOCK} lock:__rand_int__ token",
    "lock by EVALSHA, one key": f"{LOCK} lock token",
}
ELEMENTS_PER_COMMAND = 100
IMPORT_KEYS_PER_SECOND = 100_000
IMPORTED_KEYS: dict[str, Callable[[int], list[str]]] = {
    "strings": lambda number: ["SET", f"key:{number:012}", f"{number:032}"],
    "hashes of two fields": lambda number: ["HSET", f"key:{number:012}", "name", "ada", "visits", str(number)],
}
# A blocked pop may take two durable SETs and this much more, from the start of the push.
WAKE_MARGIN_SECONDS = 0.002
WAKE_SAMPLES = 200
# Long enough for the first attempt of a blocking command to find nothing.
BLOCK_SECONDS = 0.01
# Together with the measuring connections, the default limit of a node.
IDLE_WAITERS = 9990
PAUSE_SECONDS_MAX = 0.020
# A node that logs less than this in a second has finished deleting pages.
IDLE_LOG_BYTES_MAX = 4096


@dataclasses.dataclass(frozen=True)
class Large:
    """One collection with many elements. Its targets are ratios to the peer."""

    name: str
    fill: str  # the command that adds elements
    element: Callable[[int], tuple[str, ...]]
    memory_target: float
    load: str = ""
    load_target: float = 0


LARGE_HASH = Large(
    "hash", "HSET", lambda number: (f"field:{number:012}", "1000"), 0.8, "HINCRBY large field:__rand_int__ 1", 0.7
)
LARGE_SORTED_SET = Large(
    "sorted set",
    "ZADD",
    lambda number: (str(number), f"member:{number:012}"),
    1.0,
    "ZADD large __rand_int__ member:__rand_int__",
    0.4,
)
LARGE_LIST = Large("list", "RPUSH", lambda number: (f"job:{number:010}",), 1.3)


def both_servers(options: argparse.Namespace, folder: pathlib.Path) -> list[Any]:
    return [Installed(options.binary, folder / "kvstore"), Redis(folder / "redis", "always", install(*PEERS[PEER]))]


def send(server: Any, commands: Iterable[list[str]], pipeline: int) -> None:
    waiting = list(commands)
    with Client(server.port, timeout=120) as client:
        for at in range(0, len(waiting), pipeline):
            for reply in client.pipeline(waiting[at:at + pipeline]):
                if isinstance(reply, RedisError):
                    raise reply
    settle(store_of(server))


def speed_head(options: argparse.Namespace, title: str) -> Iterator[str]:
    yield caption(
        title,
        f"{CLIENTS} connections, medians of {options.rounds} rounds of at least {options.seconds:g} s. Cells are "
        "thousands of operations per CPU second / thousands per second / p99 ms.",
    )
    yield head("load", "pipeline", "kvstore", PEER, "CPU ratio", "throughput ratio", "target")


def speed_row(
    options: argparse.Namespace, servers: Iterable[Any], name: str, command: str, least: float, **how: int
) -> str:
    ours, peer = in_turn(options, list(map(store_of, servers)), command.split(), **how)
    ratio = ours.rate / peer.rate
    return (
        f"| {name} | {how['pipeline']} | {cell(ours)} | {cell(peer)} | {peer.cpu / ours.cpu:.2f} | **{ratio:.2f}** "
        f"| ≥ {least}: {verdict(ratio >= least)} |"
    )


def small(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield from speed_head(options, f"{options.keys:,} hashes of four fields, and locks that are taken and released")
    fields = "name ada mail ada@example.org role admin visits 000000000000".split()
    with running(*both_servers(options, folder)) as servers:
        for server in servers:
            hashes = (["HSET", f"hash:{number:012}", *fields] for number in range(options.keys))
            send(server, [["SCRIPT", "LOAD", LOCK_SCRIPT], *hashes], pipeline=1000)
        for name, command in SMALL_LOADS.items():
            for pipeline in PIPELINES:
                yield speed_row(options, servers, name, command, SMALL_TARGET, pipeline=pipeline, keys=options.keys)


def queue_row(options: argparse.Namespace, servers: Iterable[Any], name: str, key: str, pipeline: int) -> str:
    """Half of the connections push while the others pop, in rounds of equal counts, so the lists stay short."""
    loads = (["LPUSH", key, "job:__rand_int__"], ["RPOP", key])

    def rounds_of(store: Any) -> Iterator[float]:
        count = 10 * CLIENTS * pipeline
        while True:
            one = functools.partial(
                drive, store, operations=count, clients=CLIENTS // 2, pipeline=pipeline, keys=options.keys
            )
            with concurrent.futures.ThreadPoolExecutor(len(loads)) as pool:
                rate = min(sample.rate for sample in pool.map(one, loads))
            if count / rate >= options.seconds:
                settle(store)
                yield len(loads) * rate
            count = max(count, int(rate * options.seconds * ROUND_MARGIN))

    # The servers take turns, so that a slow period of the machine affects both.
    turns = itertools.islice(zip(*(rounds_of(store_of(server)) for server in servers)), options.rounds)
    rates = [statistics.median(taken) for taken in zip(*turns)]
    ratio = rates[0] / rates[1]
    return (
        f"| {name} | {pipeline} | {rates[0] / 1e3:,.0f} | {rates[1] / 1e3:,.0f} | **{ratio:.2f}** "
        f"| ≥ {SMALL_TARGET}: {verdict(ratio >= SMALL_TARGET)} |"
    )


def lists(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption(
        f"{options.keys:,} short lists",
        f"{CLIENTS} connections, medians of {options.rounds} rounds of at least {options.seconds:g} s. Cells are "
        "thousands of commands per second.",
    )
    yield head("load", "pipeline", "kvstore", PEER, "throughput ratio", "target")
    with running(*both_servers(options, folder)) as servers:
        for server in servers:
            items = [f"job:{number:012}" for number in range(8)]
            send(server, (["RPUSH", f"list:{number:012}", *items] for number in range(options.keys)), pipeline=1000)
        for name, key in ("LPUSH with RPOP", "list:__rand_int__"), ("LPUSH with RPOP, one key", "list:000000000000"):
            for pipeline in PIPELINES:
                yield queue_row(options, servers, name, key, pipeline)


def sorted_sets(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield from speed_head(options, f"{options.keys:,} sorted sets of four members")
    members = "1 ada 2 bob 3 eve 4 joe".split()
    with running(*both_servers(options, folder)) as servers:
        for server in servers:
            send(server, (["ZADD", f"zset:{number:012}", *members] for number in range(options.keys)), pipeline=1000)
        for name, key in ("ZADD", "zset:__rand_int__"), ("ZADD, one key", "zset:000000000000"):
            for pipeline in PIPELINES:
                command = f"ZADD {key} __rand_int__ ada"
                yield speed_row(options, servers, name, command, SMALL_TARGET, pipeline=pipeline, keys=options.keys)


def wake_row(name: str, producer_port: int, consumer_port: int) -> str:
    sets, wakes = [], []
    with Client(producer_port) as producer, Client(consumer_port) as consumer:
        for _ in range(WAKE_SAMPLES):
            consumer.send_raw(encode_command("BLPOP", "jobs", 0))
            time.sleep(BLOCK_SECONDS)
            began = time.perf_counter()
            producer.send_raw(encode_command("RPUSH", "jobs", "job"))
            if consumer.read() != [b"jobs", b"job"]:
                raise AssertionError("BLPOP has not returned the pushed element")
            wakes.append(time.perf_counter() - began)
            producer.read()
            # The push is a write through one node, and the pop through the other.
            for client in producer, consumer:
                began = time.perf_counter()
                client("SET", "key", "value")
                sets.append(time.perf_counter() - began)
    two_sets = statistics.median(sets[0::2]) + statistics.median(sets[1::2])
    wake, most = statistics.median(wakes), two_sets + WAKE_MARGIN_SECONDS
    return (
        f"| {name} | {two_sets * 1e3:.2f} | **{wake * 1e3:.2f}** | {max(wakes) * 1e3:.2f} "
        f"| ≤ {most * 1e3:.2f}: {verdict(wake <= most)} |"
    )


def wake_latency(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption("BLPOP woken by RPUSH", f"Three nodes with one core each. Milliseconds, of {WAKE_SAMPLES} pushes.")
    yield head("producer, consumer", "two SETs", "median", "slowest", "target")
    # A node inherits the limit of this process.
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with clusters.Ours(options.binary, folder, "lsm", history="10m") as cluster, contextlib.ExitStack() as idle:
        leader = cluster.leader()
        one, other = (node for node in cluster.nodes if node is not leader)
        yield wake_row("leader, leader", leader.port, leader.port)
        yield wake_row("follower, other follower", one.port, other.port)
        for number in range(IDLE_WAITERS):
            waiter = idle.enter_context(Client(other.port))
            waiter.send_raw(encode_command("BLPOP", f"own:{number}", "high", "low", 0))
        settle(other)
        yield wake_row(f"the same, beside {IDLE_WAITERS:,} blocked clients", one.port, other.port)


def fill_commands(kind: Large, count: int) -> Iterator[list[str]]:
    for begin in range(0, count, ELEMENTS_PER_COMMAND):
        numbers = range(begin, min(begin + ELEMENTS_PER_COMMAND, count))
        yield [kind.fill, "large", *(word for number in numbers for word in kind.element(number))]


def large(kind: Large, options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    count, rest = options.fields, min(REST_SECONDS, options.seconds)
    with running(*both_servers(options, folder)) as servers:
        empty = [server.rss_bytes() for server in servers]
        for server in servers:
            send(server, fill_commands(kind, count), pipeline=10)
        time.sleep(rest)
        ours, peer = ((server.rss_bytes() - before) / count for server, before in zip(servers, empty))
        yield caption(
            f"Bytes per element of a {kind.name}",
            f"Growth of resident memory, {rest:g} s after loading {count:,} elements.",
        )
        yield head("kvstore", PEER, "ratio", "target")
        ratio, most = ours / peer, kind.memory_target
        yield f"| {ours:.0f} | {peer:.0f} | **{ratio:.2f}** | ≤ {most}: {verdict(ratio <= most)} |\n"
        if kind.load:
            yield from speed_head(options, f"One {kind.name} of {count:,} elements")
            name = kind.load.split()[0]
            yield speed_row(options, servers, name, kind.load, kind.load_target, pipeline=16, keys=count)


def slowest_reply(client: Client, seconds: float) -> float:
    slowest, end = 0.0, time.monotonic() + seconds
    while time.monotonic() < end:
        for words in ("SET", "key", "value"), ("GET", "key"):
            began = time.perf_counter()
            client(*words)
            slowest = max(slowest, time.perf_counter() - began)
    return slowest


def is_still_deleting(server: Installed) -> bool:
    def log_bytes() -> float:
        metrics = clusters.ask(f"http://127.0.0.1:{server.http_port}/metrics")
        return float(metrics.partition(f"\n{clusters.COUNTERS['log bytes']} ")[2].split()[0])

    before = log_bytes()
    time.sleep(1)
    return log_bytes() - before > IDLE_LOG_BYTES_MAX


def delete_pause(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption(
        f"DEL of {options.fields:,} elements",
        f"One node. Another client sends SET and GET in turn. Cells are its slowest reply in {options.seconds:g} s, "
        "in milliseconds.",
    )
    yield head("type", "before DEL", "from DEL on", "target")
    for kind in LARGE_HASH, LARGE_SORTED_SET, LARGE_LIST:
        with running(Installed(options.binary, folder)) as (server,):
            send(server, fill_commands(kind, options.fields), pipeline=10)
            with Client(server.port) as deleter, Client(server.port) as other:
                before = slowest_reply(other, options.seconds)
                deleter.send_raw(encode_command("DEL", "large"))
                pause = slowest_reply(other, options.seconds)
                if deleter.read() != 1:
                    raise AssertionError("DEL has not deleted the key")
            if is_still_deleting(server):
                raise SystemExit(f"deleting the {kind.name} takes more than {options.seconds:g} s; raise --seconds")
        yield (
            f"| {kind.name} | {before * 1e3:.1f} | **{pause * 1e3:.1f}** "
            f"| ≤ {PAUSE_SECONDS_MAX * 1e3:g}: {verdict(pause <= PAUSE_SECONDS_MAX)} |"
        )


def import_rate(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption(
        f"`kvstore import-redis` of a file with {options.imported:,} small keys",
        "Thousands of keys per second. The import includes its first pass and its comparison.",
    )
    yield head("keys", "import", "`--verify` alone", "target")
    for name, command in IMPORTED_KEYS.items():
        with running(Installed(options.binary, folder / "kvstore"), Redis(folder / "redis", "memory")) as servers:
            ours, source = servers
            send(source, [*map(command, range(options.imported)), ["SAVE"]], pipeline=1000)
            words = [options.binary, "import-redis", "dump.rdb", "--resp-addr", f"127.0.0.1:{ours.port}"]
            rates = []
            for arguments in words, [*words, "--verify"]:
                began = time.monotonic()
                subprocess.run(arguments, cwd=source.folder, check=True, stderr=subprocess.DEVNULL)
                rates.append(options.imported / (time.monotonic() - began))
            yield (
                f"| {name} | **{rates[0] / 1e3:,.0f}** | {rates[1] / 1e3:,.0f} "
                f"| ≥ {IMPORT_KEYS_PER_SECOND // 1000}: {verdict(rates[0] >= IMPORT_KEYS_PER_SECOND)} |"
            )


SECTIONS = {
    "small": small,
    "lists": lists,
    "sorted-sets": sorted_sets,
    "wake": wake_latency,
    "large": functools.partial(large, LARGE_HASH),
    "large-sorted-set": functools.partial(large, LARGE_SORTED_SET),
    "large-list": functools.partial(large, LARGE_LIST),
    "delete": delete_pause,
    "jobs": jobs,
    "jobs-on-shards": jobs_on_shards,
    "cache": cache,
    "import": import_rate,
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("only", nargs="*", metavar="TABLE", help="only these, of " + ", ".join(SECTIONS))
    parser.add_argument("--seconds", type=float, default=10, help="least length of a round")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--keys", type=int, default=KEYS, help="small collections and locks")
    parser.add_argument("--fields", type=int, default=1_000_000, help="elements of each large collection")
    parser.add_argument("--imported", type=int, default=1_000_000, help="keys in the imported file")
    options = parser.parse_args()
    if unknown := set(options.only) - set(SECTIONS):
        parser.error(f"unknown table '{min(unknown)}'; available tables: {', '.join(SECTIONS)}")
    options.only = options.only or list(SECTIONS)
    options.binary = str(pathlib.Path(run.BINARY).absolute())
    run.report(options, SECTIONS)
    return 0


if __name__ == "__main__":
    sys.exit(main())
