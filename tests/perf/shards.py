"""./dev bench shards: what many shards cost, how long a split pauses, and how data spreads over new nodes."""

# mypy: allow-untyped-calls
import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import random
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from typing import Any

from default_nodes import Node, key_of, started, wait_newest_level
from harness.waiting import wait_until
from tables import head

GIGABYTE = 10**9
KEYS = 100_000
KEYSPACE_SHARDS = 250
SLOW_STEP_SECONDS = 1800
AUTO = ("--default-split", "auto")


@contextlib.contextmanager
def cluster(options: argparse.Namespace, count: int, *flags: str) -> Iterator[list[Node]]:
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as folder:
        nodes = [Node(pathlib.Path(folder), f"n{i + 1}", [options.binary], *flags) for i in range(count)]
        with started(nodes):
            yield nodes


def cpu_seconds(nodes: Sequence[Node]) -> float:
    tasks = [task for node in nodes for task in pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/schedstat")]
    return sum(int(task.read_text().split()[0]) for task in tasks) / 1e9


def wait_idle(nodes: Sequence[Node]) -> None:
    """Waits until flushes and compactions have ended."""

    def is_idle() -> bool:
        before = cpu_seconds(nodes)
        time.sleep(2)
        return cpu_seconds(nodes) - before < 0.3 * len(nodes)

    wait_until(is_idle, "idle nodes", SLOW_STEP_SECONDS)


def wait_serving(node: Node) -> None:
    wait_until(lambda: bool(node.http("GET", "/readyz").status == 200), "/readyz")


def create(nodes: Sequence[Node], database: int, shards: int) -> None:
    bounds = [key_of(KEYS * part // shards).decode() for part in range(1, shards)]
    body = {"name": f"redis/{database}", "split_at": bounds}
    nodes[0].call("POST", "/v1/keyspaces", body, {"Kvstore-Timeout": "60s"})
    wait_newest_level(nodes)


def load(node: Node, first: int, count: int, size: int) -> None:
    """Writes consecutive keys with values that do not compress."""
    batch = max(1, min(1000, 200_000 // size))
    item = b"$16\r\n%%s\r\n$%d\r\n%%s\r\n" % size
    with node.redis(timeout=120) as client:
        for begin in range(first, first + count, batch):
            values = os.urandom(batch * size)
            items = [item % (key_of(begin + at), values[at * size:(at + 1) * size]) for at in range(batch)]
            client.send_raw(b"*%d\r\n$4\r\nMSET\r\n" % (2 * batch + 1) + b"".join(items))
            if (reply := client.read()) != "OK":
                raise RuntimeError(f"MSET answered {reply!r}")


def listed_shards(node: Node) -> dict[str, Any]:
    listed: dict[str, Any] = node.call("GET", "/v1/cluster/shards")
    return listed | {"shards": [shard for shard in listed["shards"] if shard["keyspace"] == "default"]}


def idle(options: argparse.Namespace) -> Iterator[str]:
    seconds = 20
    for count in (1, 3):
        with cluster(options, count) as nodes:
            for database in range(1, 1000 // KEYSPACE_SHARDS + 1):
                create(nodes, database, KEYSPACE_SHARDS)
            time.sleep(seconds)
            before = cpu_seconds(nodes)
            time.sleep(seconds)
            share = (cpu_seconds(nodes) - before) / seconds / count
            resident = nodes[0].memory_bytes() >> 20
            yield f"1,000 idle shards, {count} node(s) | {share:.1%} of a core, {resident} MiB | 2%"
            nodes[0].terminate()
            began = time.monotonic()
            nodes[0].start()
            wait_serving(nodes[0])
            yield f"start of one of these nodes | {time.monotonic() - began:.1f} s | 4 s"


def commands(options: argparse.Namespace) -> Iterator[str]:
    operations = 400_000
    with cluster(options, 3) as nodes:
        for database, shards in enumerate((1, 16, 256), 1):
            create(nodes, database, shards)
            words = ["redis-benchmark", "-p", str(nodes[0].resp_port), "--dbnum", str(database), "-t", "set",
                     "-P", "16", "-d", "100", "-r", str(KEYS), "-n", str(operations)]  # fmt: skip
            before = cpu_seconds(nodes)
            subprocess.run(words, capture_output=True, check=True)
            cpu = (cpu_seconds(nodes) - before) / operations * 1e6
            with nodes[0].redis() as client:
                client("SELECT", database)
                times = []
                for _ in range(21):
                    began = time.monotonic()
                    client("DBSIZE")
                    times.append((time.monotonic() - began) * 1e3)
            yield f"{shards} shard(s), 3 nodes | pipelined SET {cpu:.1f} µs, DBSIZE {statistics.median(times):.1f} ms |"


def longest_wait(node: Node, key_count: int, stop: threading.Event) -> float:
    """Writes 10,000 random keys a second until `stop`. Returns: the longest time for one round, in seconds."""
    longest, per_round, interval = 0.0, 50, 0.005
    with node.redis() as client:
        while not stop.is_set():
            began = time.monotonic()
            writes = [["SET", key_of(random.randrange(key_count)), os.urandom(100)] for _ in range(per_round)]
            if (replies := set(client.pipeline(writes))) != {"OK"}:
                raise RuntimeError(f"SET answered {replies!r}")
            longest = max(longest, time.monotonic() - began)
            stop.wait(began + interval - time.monotonic())
    return longest


def pause(options: argparse.Namespace) -> Iterator[str]:
    size = 1000
    key_count = (2 << 30) // size
    for count in (1, 3):
        with cluster(options, count, *AUTO) as nodes, concurrent.futures.ThreadPoolExecutor(1) as pool:
            load(nodes[0], 0, key_count, size)
            wait_idle(nodes)
            stop = threading.Event()
            writer = pool.submit(longest_wait, nodes[0], key_count, stop)
            try:
                time.sleep(5)
                body = {"key": key_of(key_count // 2).decode()}
                nodes[0].call("POST", "/v1/keyspaces/default/split", body, {"Kvstore-Timeout": "60s"})
                time.sleep(2)
            finally:
                stop.set()
            yield f"longest write while 2 GiB split, {count} node(s) | {writer.result() * 1e3:.0f} ms | 300 ms"


def warm(options: argparse.Namespace) -> Iterator[str]:
    key_count, operations = 2_000_000, 400_000
    with cluster(options, 1, *AUTO) as nodes:
        load(nodes[0], 0, key_count, 100)
        wait_idle(nodes)

        def get_microseconds() -> float:
            words = ["redis-benchmark", "-p", str(nodes[0].resp_port), "-t", "get", "-P", "16",
                     "-r", str(key_count), "-n", str(operations)]  # fmt: skip
            before = cpu_seconds(nodes)
            subprocess.run(words, capture_output=True, check=True)
            return (cpu_seconds(nodes) - before) / operations * 1e6

        before = get_microseconds()
        nodes[0].call("POST", "/v1/keyspaces/default/split", {"key": key_of(key_count // 2).decode()})
        time.sleep(2)
        yield f"CPU of a GET 2 s after a split of 2 million keys | {get_microseconds() / before:.1f} times | 2 times"


def growth(options: argparse.Namespace) -> Iterator[str]:
    size, threshold, quiet_seconds = 10_000, 128 << 20, 60
    flags = (*AUTO, "--sharding-split-bytes", str(threshold), "--default-history", "0", "--lsm-memory-bytes", "512MiB")
    with cluster(options, 3, *flags) as nodes, contextlib.ExitStack() as stack:
        load(nodes[0], 0, 4 * GIGABYTE // size, size)
        for name in ("n4", "n5"):
            node = Node(nodes[0].folder.parent, name, [options.binary], *flags)
            stack.callback(node.kill)
            node.start("--join", nodes[0].peer_address)
        layout, since = None, time.monotonic()

        def has_settled() -> bool:
            nonlocal layout, since
            newest = [(shard["id"], shard["voters"], shard["learners"]) for shard in listed_shards(nodes[0])["shards"]]
            if newest != layout:
                layout, since = newest, time.monotonic()
            time.sleep(1)
            return time.monotonic() - since > quiet_seconds

        wait_until(has_settled, "the last move", SLOW_STEP_SECONDS)
        shards = listed_shards(nodes[0])["shards"]
        sizes = [sum(shard["bytes"] for shard in shards if number in shard["voters"]) for number in range(1, 6)]
        distance = max(abs(held / statistics.mean(sizes) - 1) for held in sizes)
        yield f"4 GB in {len(shards)} shards, from 3 to 5 nodes | at most {distance:.0%} from the mean | 20%"


def memory(options: argparse.Namespace) -> Iterator[str]:
    size = 100
    keys_of_gigabyte = GIGABYTE // size
    with cluster(options, 1, *AUTO, "--lsm-memory-bytes", "256MiB", "--default-history", "0") as nodes:
        for gigabyte in range(1, 11):
            load(nodes[0], (gigabyte - 1) * keys_of_gigabyte, keys_of_gigabyte, size)
            if gigabyte in (1, 5, 10):
                wait_idle(nodes)
                with nodes[0].redis() as client:
                    for _ in range(200):
                        client("MGET", *(key_of(random.randrange(gigabyte * keys_of_gigabyte)) for _ in range(100)))
                target = "15% more" if gigabyte == 10 else ""
                resident = nodes[0].memory_bytes() >> 20
                yield f"{gigabyte} GB of small values, budget 256 MiB | {resident} MiB resident | {target}"


def main() -> None:
    parts = {part.__name__: part for part in (idle, commands, pause, warm, growth, memory)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--only", choices=parts)
    options = parser.parse_args()
    options.binary = os.path.abspath(options.binary)
    print(head("measurement", "result", "target"))
    for name in [options.only] if options.only else parts:
        for row in parts[name](options):
            print(f"| {row} |", flush=True)


if __name__ == "__main__":
    main()
