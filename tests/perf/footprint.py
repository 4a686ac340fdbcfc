"""./dev bench footprint: what more shards and more data cost, as far as one machine shows it."""

# mypy: allow-untyped-calls
import argparse
import contextlib
import os
import pathlib
import tempfile
import time
from collections.abc import Iterator

import redis

from clusters import Ours, ask, eventually
from installed import running, settle
from quorum import http
from redis_tables import KEYS
from sections import save
from servers import Installed

NODES = 7
KEYSPACE_SHARDS_MAX = 256
KEYSPACES_OF_100_TB = 6  # at 64 GiB a shard


@contextlib.contextmanager
def divided(binary: str, folder: pathlib.Path, count: int, keyspaces: int, shards: int) -> Iterator[Ours]:
    with Ours(binary, folder, "lsm", count, history="10m") as cluster:
        cluster.leader()
        borders = [f"key:{KEYS * i // shards:012}" for i in range(1, shards)]
        for number in range(1, keyspaces + 1):
            http(cluster.nodes[0], "/v1/keyspaces", {"name": f"redis/{number}", "split_at": borders})
        eventually(lambda: all(ask(f"http://127.0.0.1:{n.http_port}/readyz") for n in cluster.nodes), "ready")
        time.sleep(5)
        yield cluster


def shards(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    count, seconds = NODES, 10
    with divided(options.binary, folder, count, KEYSPACES_OF_100_TB, KEYSPACE_SHARDS_MAX) as cluster:
        before = cluster.cpu_seconds()
        time.sleep(seconds)
        share = (cluster.cpu_seconds() - before) / seconds / count
        memory = max(node.rss_bytes() for node in cluster.nodes) >> 20
        total = KEYSPACES_OF_100_TB * KEYSPACE_SHARDS_MAX
        yield f"{total:,} empty shards on {count} nodes | {share:.0%} of a core and {memory} MiB per node |"


def data(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    server = Installed(options.binary, folder, "--lsm-memory-bytes", "256MiB", "--default-history", "0")
    with running(server):
        client = redis.Redis(port=server.port or 0)
        for gigabyte in range(1, options.gigabytes + 1):
            for batch in range(1000):
                client.mset({f"key:{gigabyte:06}{batch:03}{i:03}": os.urandom(1000) for i in range(1000)})
            if gigabyte in (1, options.gigabytes):
                save(server)
                settle(server)
                yield f"{gigabyte} GB on a node with a budget of 256 MiB | {server.rss_bytes() >> 20} MiB resident |"


def main() -> None:
    parts = {part.__name__: part for part in (shards, data)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--gigabytes", type=int, default=8)
    parser.add_argument("--only", choices=parts)
    options = parser.parse_args()
    options.binary = os.path.abspath(options.binary)
    print("| measurement | result | target |\n|---|---|---|")
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as folder:
        for name in [options.only] if options.only else parts:
            for row in parts[name](options, pathlib.Path(folder) / name):
                print(f"| {row} |", flush=True)


if __name__ == "__main__":
    main()
