"""./dev bench redis: hashes, scripts and cache mode without tuning flags, beside Redis with `appendfsync always`."""

# mypy: allow-untyped-calls
import argparse
import hashlib
import pathlib
import sys
import time
from collections.abc import Iterable, Iterator
from typing import Any

import run
from installed import running, settle, verdict
from peer_programs import install
from peers import PEERS, cell, in_turn, store_of
from redis_cache import cache
from redis_tables import CLIENTS, KEYS
from sections import REST_SECONDS
from servers import Installed, Redis
from tables import caption, head

# peers has put tests/integration on the path.
from support import Redis as Client, RedisError

PEER = "Redis 8.8"
# The least throughput, and the most memory, as ratios to the peer.
SMALL_TARGET = 1.0
LARGE_TARGET = 0.7
MEMORY_TARGET = 0.8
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
FIELDS_PER_COMMAND = 100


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


def large_hash(count: int) -> Iterator[list[str]]:
    for begin in range(0, count, FIELDS_PER_COMMAND):
        numbers = range(begin, min(begin + FIELDS_PER_COMMAND, count))
        yield ["HSET", "large", *(word for number in numbers for word in (f"field:{number:012}", "1000"))]


def large(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    count, rest = options.fields, min(REST_SECONDS, options.seconds)
    with running(*both_servers(options, folder)) as servers:
        empty = [server.rss_bytes() for server in servers]
        for server in servers:
            send(server, large_hash(count), pipeline=10)
        time.sleep(rest)
        ours, peer = ((server.rss_bytes() - before) / count for server, before in zip(servers, empty))
        yield caption("Bytes per field", f"Growth of resident memory, {rest:g} s after loading {count:,} fields.")
        yield head("kvstore", PEER, "ratio", "target")
        ratio = ours / peer
        yield f"| {ours:.0f} | {peer:.0f} | **{ratio:.2f}** | ≤ {MEMORY_TARGET}: {verdict(ratio <= MEMORY_TARGET)} |\n"
        yield from speed_head(options, f"One hash of {count:,} fields")
        command = "HINCRBY large field:__rand_int__ 1"
        yield speed_row(options, servers, "HINCRBY", command, LARGE_TARGET, pipeline=16, keys=count)


SECTIONS = {"small": small, "large": large, "cache": cache}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("only", nargs="*", metavar="TABLE", help="only these, of " + ", ".join(SECTIONS))
    parser.add_argument("--seconds", type=float, default=10, help="least length of a round")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--keys", type=int, default=KEYS, help="small hashes and locks")
    parser.add_argument("--fields", type=int, default=1_000_000, help="of the large hash")
    options = parser.parse_args()
    if unknown := set(options.only) - set(SECTIONS):
        parser.error(f"unknown table '{min(unknown)}'; available tables: {', '.join(SECTIONS)}")
    options.only = options.only or list(SECTIONS)
    options.binary = str(pathlib.Path(run.BINARY).absolute())
    run.report(options, SECTIONS)
    return 0


if __name__ == "__main__":
    sys.exit(main())
