"""./dev bench backup: what archiving costs a server as installed, and how fast it restores."""

# mypy: allow-untyped-calls
import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import redis

from installed import verdict
from quorum import http
from servers import Installed

BACKUP = "/v1/admin/backup"
KEYS = 1_000_000


def call(node: Installed, *words: object) -> Any:
    command = [node.command[0], *words, "-o", "json", "--endpoints", f"127.0.0.1:{node.http_port}"]
    return json.loads(subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, check=True).stdout)


@contextlib.contextmanager
def server(binary: str, shards: int) -> Iterator[Installed]:
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as folder:
        node = Installed(binary, pathlib.Path(folder))
        try:
            node.start()
            borders = [f"key:{KEYS * i // shards:012}" for i in range(1, shards)]
            http(node, "/v1/keyspaces", {"name": "redis/1", "split_at": borders})
            call(node, "backup", "init", node.folder / "backups")
            yield node
        finally:
            node.stop()


def fill(node: Installed, count: int, size: int) -> int:
    """Writes values that do not compress. Returns: the bytes of keys and values."""
    words = ["redis-cli", "-p", str(node.port), "-n", "1", "--pipe"]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as pipe:
        assert pipe.stdin
        for number in range(count):
            pipe.stdin.write(b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n$%d\r\n%s\r\n" % (number, size, os.urandom(size)))
    return count * (16 + size)


@contextlib.contextmanager
def writes(node: Installed, clients: int, pipeline: int) -> Iterator[None]:
    words = f"redis-benchmark -p {node.port} --dbnum 1 -t set -d 100 -r {KEYS} -c {clients} -P {pipeline} -n 2000000000"
    with subprocess.Popen(words.split(), stdout=subprocess.DEVNULL) as load:
        try:
            yield
        finally:
            load.kill()


def write_rate(node: Installed, seconds: float) -> float:
    client = redis.Redis(port=node.port or 0)
    before, begin = client.info("stats")["total_commands_processed"], time.monotonic()
    time.sleep(seconds)
    return float(client.info("stats")["total_commands_processed"] - before) / (time.monotonic() - begin)


def under_load(binary: str, seconds: float) -> Iterator[str]:
    with server(binary, shards=1) as node:
        fill(node, 3 * KEYS, 100)
        plain, archiving, basing, lags = [], [], [], []
        for _ in range(3):
            with writes(node, 50, 16):
                time.sleep(2)
                plain.append(write_rate(node, seconds))
            call(node, "backup", "start")
            call(node, "backup", "create", "--incremental")
            with writes(node, 50, 16):
                time.sleep(2)
                rates = []
                for _ in range(50):
                    rates.append(write_rate(node, seconds / 50))
                    lags.append(time.time() - http(node, BACKUP)["archived_ms"] / 1000)
                archiving.append(statistics.mean(rates))
                http(node, BACKUP + "/create", {})
                basing.append(write_rate(node, seconds))
                if not call(node, "backup", "cancel"):
                    raise RuntimeError("the full backup finished before the measurement did; lower --seconds")
            call(node, "backup", "stop")
    without, changes, base = (statistics.median(taken) for taken in (plain, archiving, basing))
    lag = statistics.quantiles(lags, n=100, method="inclusive")[98]
    yield f"SET/s without backups | {without / 1e3:.0f} k |"
    yield f"with the change stream | {changes / without:.2f} of that |"
    yield f"during a full backup as well | {base / without:.2f}; {base / changes:.2f} of the row above | ≥ 0.9"
    yield f"backup lag, p99 | {lag:.1f} s | ≤ 15: {verdict(lag <= 15)}"


def slowest_write(node: Installed, seconds: float) -> float:
    """Returns: the median over all seconds of the slowest SET in each, in ms. Each second has one cut."""
    client, worst = redis.Redis(port=node.port or 0, db=1), [0.0] * int(seconds)
    begin = time.monotonic()
    while (sent := time.monotonic() - begin) < len(worst):
        client.set("probe", "1")
        worst[int(sent)] = max(worst[int(sent)], time.monotonic() - begin - sent)
    return statistics.median(worst) * 1e3


def cuts(binary: str, seconds: float) -> Iterator[str]:
    with server(binary, shards=4) as node, writes(node, 8, 1):
        without = slowest_write(node, seconds)
        call(node, "backup", "start")
        beside = slowest_write(node, seconds)
    yield f"slowest SET per second, 4 busy shards | {beside:.1f} ms, {without:.1f} without backups | + 5: " + verdict(
        beside - without <= 5
    )


def restores(binary: str, _seconds: float) -> Iterator[str]:
    for count, size in ((KEYS // 2, 1000), (3 * KEYS, 100)):
        with server(binary, shards=1) as node:
            megabytes = fill(node, count, size) / 1e6
            for words in ("create", "verify", "restore --keyspace redis/1 --as copy"):
                begin = time.monotonic()
                call(node, "backup", *words.split())
                rate, name = megabytes / (time.monotonic() - begin), words.split()[0]
                goal = f"≥ 100: {verdict(rate >= 100)}" if name == "restore" else ""
                yield f"{name}, {count:,} values of {size} bytes | {rate:.0f} MB/s | {goal}"


def main() -> None:
    parts = {part.__name__: part for part in (under_load, cuts, restores)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--only", choices=parts)
    options = parser.parse_args()
    print("| measurement | result | target |\n|---|---|---|")
    for name in [options.only] if options.only else parts:
        for row in parts[name](os.path.abspath(options.binary), options.seconds):
            print(f"| {row} |", flush=True)


if __name__ == "__main__":
    main()
