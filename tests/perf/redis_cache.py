"""The hit rate of cache mode beside Redis', for `./dev bench redis cache`."""

# mypy: allow-untyped-calls
import argparse
import itertools
import pathlib
import random
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from harness.conda import install
from harness.server import Redis as Client, RedisError
from installed import running, verdict
from peers import PEERS
from servers import Installed, Redis
from tables import caption, head

PEER = "Redis 8.8"
POINTS_BELOW_MAX = 3
LIMIT_BYTES = 20 << 20
VALUE = "v" * 1000
KEY_COUNT = 200_000  # about ten times as many as fit
REQUEST_COUNT = 600_000
PIPELINE = 200
EXPONENT = 0.99
# Redis' LRU clock counts seconds, so a faster load would turn its LRU into random eviction.
REQUESTS_PER_SECOND_MAX = 10_000


def skewed_keys() -> list[str]:
    weights = itertools.accumulate(rank**-EXPONENT for rank in range(1, KEY_COUNT + 1))
    ranks = random.Random(1).choices(range(KEY_COUNT), cum_weights=list(weights), k=REQUEST_COUNT)
    return [f"key:{rank:07}" for rank in ranks]


def used_memory(client: Client) -> int:
    return int(client("INFO", "memory").partition(b"used_memory:")[2].split()[0])


def serve(client: Client, keys: list[str]) -> int:
    """Reads the keys, and writes those that are missing. Returns the number of hits."""
    values = client.pipeline([["GET", key] for key in keys])
    missing = [key for key, value in zip(keys, values, strict=True) if value is None]
    for reply in values + client.pipeline([["SET", key, VALUE] for key in missing]):
        if isinstance(reply, RedisError):
            raise reply
    return len(keys) - len(missing)


def measure(servers: list[Any], keys: list[str]) -> tuple[list[float], int]:
    """Returns each server's hit rate in the second half, in per cent, and the peak size of the first server."""
    hits, peak, began = [0, 0], 0, time.monotonic()
    with Client(servers[0].port) as ours, Client(servers[1].port) as peer:
        for at in range(0, len(keys), PIPELINE):
            time.sleep(max(0, began + at / REQUESTS_PER_SECOND_MAX - time.monotonic()))
            for number, client in enumerate((ours, peer)):
                count = serve(client, keys[at:at + PIPELINE])
                hits[number] += count if at >= len(keys) // 2 else 0
            peak = max(peak, used_memory(ours))
    return [200 * count / len(keys) for count in hits], peak


def cache(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption(
        "Hit rate of a cache",
        f"{KEY_COUNT:,} keys with values of {len(VALUE):,} bytes, and a limit of {LIMIT_BYTES >> 20} MiB. A client "
        f"reads keys by Zipf's law with exponent {EXPONENT}, and writes each miss. Rates are of the last "
        f"{REQUEST_COUNT // 2:,} reads.",
    )
    yield head("policy", "kvstore", PEER, "difference", "kvstore's peak size / limit", "target")
    keys = skewed_keys()
    for policy in ("allkeys-lru", "allkeys-lfu"):
        place = folder / policy
        both = Installed(options.binary, place / "kvstore"), Redis(place / "redis", "memory", install(*PEERS[PEER]))
        with running(*both) as servers:
            subprocess.run(
                [options.binary, "keyspace", "change", "default", "--max-memory", str(LIMIT_BYTES),
                 "--eviction", policy, "--endpoints", f"127.0.0.1:{servers[0].http_port}"],
                check=True, capture_output=True,
            )  # fmt: skip
            with Client(servers[1].port) as peer:
                # Redis' limit also covers the empty server.
                peer("CONFIG", "SET", "maxmemory", LIMIT_BYTES + used_memory(peer), "maxmemory-policy", policy)
            (ours, theirs), peak = measure(list(servers), keys)
        is_met = ours >= theirs - POINTS_BELOW_MAX and peak <= 1.1 * LIMIT_BYTES
        yield (
            f"| {policy} | {ours:.1f} % | {theirs:.1f} % | **{ours - theirs:+.1f}** | {peak / LIMIT_BYTES:.2f} "
            f"| ≥ -{POINTS_BELOW_MAX}, ≤ 1.1: {verdict(is_met)} |"
        )
