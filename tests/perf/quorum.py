"""./dev bench quorum: a quorum keyspace on three nodes, beside a strong one and Redis with two replicas."""

# mypy: allow-untyped-calls
import argparse
import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import random
import re
import select
import socket
import statistics
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Iterator
from typing import Any

import run
from clusters import Ours, Redis, eventually
from installed import verdict

KEYS = 2000
RUNS = 5  # of each figure that has a target; single runs differ by a third
METRICS_SECONDS = 1.2  # until /metrics shows what all cores have counted
RING = "/v1/rings/redis%2F1"
OK = b"+OK\r\n"
HOT_KEYS, HOT_SHARE = KEYS // 10, 0.9


def bulk(word: object) -> bytes:
    return f"${len(str(word))}\r\n{word}\r\n".encode()


def command(*words: object) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(map(bulk, words))


def receive(link: socket.socket, expected: bytes) -> bytes:
    """Reads once. Returns: what is still to come. Raises RuntimeError on any other reply."""
    data = link.recv(1 << 16).replace(b":2", b":1")  # WAIT 1 may count both replicas
    if not data or not expected.startswith(data):
        raise RuntimeError(f"a request failed: {data.replace(OK, b'')[:300]!r}")
    return expected[len(data):]


def exchange(link: socket.socket, request: bytes, expected: bytes) -> None:
    link.sendall(request)
    while expected:
        expected = receive(link, expected)


def http(node: Any, target: str, body: Any = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    url = f"http://127.0.0.1:{node.http_port}{target}"
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=30) as answer:
        return json.load(answer)


@dataclasses.dataclass
class Load:
    reads: float = 0
    clients: int = 1
    pipeline: int = 1
    size: int = 100
    level: str = "quorum"
    is_hot: bool = False


@dataclasses.dataclass
class Store:
    """A database of a cluster. redis-benchmark can neither mix commands nor set a level, so this drives it."""

    cluster: Any
    database: int
    seconds: float

    def connect(self, node: Any, level: str = "quorum") -> socket.socket:
        link = socket.create_connection(("127.0.0.1", node.port))
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if not isinstance(self.cluster, Redis):
            exchange(link, command("SELECT", self.database) + command("CLIENT", "CONSISTENCY", level), 2 * OK)
        return link

    def puts(self, keys: list[int], size: int) -> tuple[bytes, bytes]:
        """Returns: a request and its reply."""
        request = b"".join(command("SET", f"{size}:{key:012}", "x" * size) for key in keys)
        if isinstance(self.cluster, Redis):
            return request + command("WAIT", 1, 0), OK * len(keys) + b":1\r\n"
        return request, OK * len(keys)

    def fill(self, count: int, size: int = 100) -> None:
        with self.connect(self.cluster.leader()) as link:
            for first in range(0, count, 500):
                exchange(link, *self.puts(list(range(first, min(count, first + 500))), size))

    def script(self, load: Load) -> Iterator[tuple[bytes, bytes]]:
        chance = random.Random(1)
        for _ in range(4 * KEYS // load.pipeline):
            among = HOT_KEYS if load.is_hot and chance.random() < HOT_SHARE else KEYS
            keys = chance.choices(range(among), k=load.pipeline)
            if chance.random() < load.reads:
                request = b"".join(command("GET", f"{load.size}:{key:012}") for key in keys)
                yield request, bulk("x" * load.size) * len(keys)
            else:
                yield self.puts(keys, load.size)

    def drive(self, load: Load, script: list[tuple[bytes, bytes]], node: Any) -> list[float]:
        """Returns: the milliseconds of each request."""
        steps, waits, pending = itertools.cycle(script), [], {}

        def send(link: socket.socket) -> None:
            request, expected = next(steps)
            pending[link.fileno()] = (link, time.perf_counter(), expected)
            link.sendall(request)

        with select.epoll() as poll, contextlib.ExitStack() as closer:
            for link in [closer.enter_context(self.connect(node, load.level)) for _ in range(load.clients)]:
                poll.register(link, select.EPOLLIN)
                send(link)
            end = time.perf_counter() + self.seconds
            while pending:
                if not (ready := poll.poll(30)):
                    raise TimeoutError("no reply within 30 s")
                for number, _ in ready:
                    link, began, expected = pending.pop(number)
                    if rest := receive(link, expected):
                        pending[number] = (link, began, rest)
                        continue
                    now = time.perf_counter()
                    waits.append(1e3 * (now - began))
                    if now < end:
                        send(link)
        return waits

    def measure(self, load: Load) -> dict[str, float]:
        """Returns: figures by their units."""
        script, node = list(self.script(load)), self.cluster.leader()
        cpu, began = self.cluster.cpu_seconds(), time.monotonic()
        waits = self.drive(load, script, node)
        count = len(waits) * load.pipeline
        return {
            "k/s": count / (time.monotonic() - began) / 1e3,
            "CPU µs": (self.cluster.cpu_seconds() - cpu) / count * 1e6,
            "median ms": statistics.median(waits),
            "mean ms": statistics.mean(waits),
        }

    def replication_ms(self, keys: list[int]) -> float:
        """From sending a put until another node's own replica shows it."""
        leader, waits = self.cluster.leader(), []
        with self.connect(leader) as here, self.connect(follower(self.cluster), "one") as there:
            end = time.perf_counter() + self.seconds / 2
            for key in keys:
                began = time.perf_counter()
                exchange(here, command("SET", key, began), OK)
                while there.send(command("GET", key)) and there.recv(1000) != bulk(began):
                    if time.perf_counter() > end + 30:
                        raise TimeoutError("a put did not arrive within 30 s")
                waits.append(1e3 * (time.perf_counter() - began))
                if began > end:
                    break
        return statistics.mean(waits)


def follower(cluster: Any) -> Any:
    leader = cluster.leader()
    return next(node for node in cluster.nodes if node is not leader)


def bound(figure: float, target: str) -> str:
    sign, limit = target.split()
    return f"{target}: {verdict(figure <= float(limit) if sign == '≤' else figure >= float(limit))}"


def row(name: str, figures: list[float], last: object) -> str:
    cells = " | ".join(f"{figure:.3g}" if abs(figure) < 100 else f"{figure:.0f}" for figure in figures)
    return f"| {name} | {cells} | {last} |"


def targets(stores: list[Store]) -> Iterator[str]:
    yield "| measurement | quorum | strong | Redis, WAIT 1 | target |\n" + "|---" * 5 + "|"
    for name, load, unit, target in (
        ("pipelined put", Load(clients=16, pipeline=64), "k/s", "≥ 100"),
        ("pipelined get", Load(reads=1, clients=16, pipeline=64), "k/s", "≥ 70"),
        ("one client: put", Load(), "median ms", "≤ 0.45"),
        ("one client: get", Load(reads=1), "median ms", "≤ 0.12"),
        ("one client: get at `one`", Load(reads=1, level="one"), "median ms", "≤ 0.07"),
        ("64 clients: put, all nodes", Load(clients=64), "CPU µs", "≤ 24"),
        ("16 clients: get of 10 KB", Load(reads=1, clients=16, size=10240), "k/s", ""),
    ):
        figures = [statistics.median(store.measure(load)[unit] for _ in range(RUNS)) for store in stores]
        yield row(f"{name}, {unit}", figures, target and bound(figures[0], target))


def settled_parts(cluster: Any) -> list[int]:
    """Waits until all replicas are equal. Returns: how many parts each node holds."""

    def parts() -> list[int]:
        ring = http(cluster.nodes[0], RING)
        held = [node["parts"] for node in ring["nodes"] if node["state"] == "up" and node["parts"]]
        return held if len(held) == len(cluster.nodes) and ring["moving_parts"] == ring["differing_parts"] == 0 else []

    return list(eventually(parts, "equal replicas"))


def bytes_a_key(store: Store, count: int) -> float:
    node = follower(store.cluster)
    before = node.rss_bytes()
    store.fill(count)
    return float(node.rss_bytes() - before) / (count - KEYS)


def metric(node: Any, name: str) -> float:
    with urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}/metrics", timeout=30) as answer:
        (figure,) = re.findall(rf"^kvstore_{name} (\S+)", answer.read().decode(), re.MULTILINE)
    return float(figure)


def saving_of_large_gets(store: Store) -> float:
    """A full read at R = 2 fetches the value from one other node. Returns: how many times less a get sends."""
    def sent() -> float:
        time.sleep(METRICS_SECONDS)
        return sum(metric(node, "rpc_sent_bytes_total") for node in store.cluster.nodes)

    load, before = Load(reads=1, clients=16, size=10240), sent()
    count = len(store.drive(load, list(store.script(load)), store.cluster.leader()))
    return load.size * count / (sent() - before)


class WithoutHints(Ours):
    def make(self, at: int, *how: str) -> Any:
        return super().make(at, *how, "--quorum-hints-max", "0")


def create_keyspace(cluster: Any) -> None:
    http(cluster.leader(), "/v1/keyspaces", {"name": "redis/1", "replication": "quorum"})
    settled_parts(cluster)


def one_differing_row(cluster: WithoutHints, count: int) -> Iterator[str]:
    create_keyspace(cluster)
    store, victim = Store(cluster, 1, 0), follower(cluster)
    store.fill(count)
    settled_parts(cluster)
    victim.stop()
    store.fill(1)
    victim.spawn()
    victim.wait(victim.is_ready)
    settled_parts(cluster)
    time.sleep(METRICS_SECONDS)
    calls = 1 + metric(victim, "quorum_pull_calls_total")  # the first asks for the sums of the parts
    size = metric(victim, "quorum_pull_bytes_total") / 1024
    yield row(f"repair of one row out of {count:,}: calls", [calls], bound(calls, "≤ 4"))
    yield row("hashes and rows sent for that repair, KB", [size], bound(size, "≤ 64"))


def faults(store: Store, count: int) -> Iterator[tuple[str, float, str]]:
    cluster, load = store.cluster, Load(clients=16)
    script, leader, victim = list(store.script(load)), cluster.leader(), follower(cluster)
    calm = statistics.quantiles(store.drive(load, script, leader), n=100)[-1]
    death = threading.Timer(store.seconds / 3, victim.stop)
    death.start()
    rough = statistics.quantiles(store.drive(load, script, leader), n=100)[-1]
    death.join()
    yield "a node is killed and no put fails: p99, relative to before", rough / calm, "≤ 2"

    store.fill(count)
    victim.spawn()
    victim.wait(victim.is_ready)
    began = time.monotonic()
    settled_parts(cluster)
    yield f"time to catch up on {count:,} missed keys, s", time.monotonic() - began, "≤ 5"

    new = cluster.make(3, "--join", f"127.0.0.1:{cluster.ports[0]}")
    cluster.nodes.append(new)
    new.spawn()
    parts = settled_parts(cluster)
    yield "a fourth node joins: its share of the replicas", parts[-1] / sum(parts), "≤ 0.255"
    yield "the fullest node, % over the mean", 100 * (max(parts) / statistics.mean(parts) - 1), "≤ 2"


def report(stores: list[Store], count: int) -> Iterator[str]:
    for store in stores:
        store.fill(KEYS)
    more_bytes = bytes_a_key(stores[0], count) - bytes_a_key(stores[1], count)
    for store in stores:
        store.fill(KEYS, 10240)
    yield from targets(stores)
    yield "\n| measurement | quorum | target |\n" + "|---" * 3 + "|"
    yield row("extra resident bytes per key, compared with strong", [more_bytes], bound(more_bytes, "≤ 10"))
    saving = saving_of_large_gets(stores[0])
    yield row("get of 10 KB: traffic between nodes, factor saved over a full read", [saving], bound(saving, "≥ 2"))
    for name, figure, target in faults(stores[0], count):
        yield row(name, [figure], bound(figure, target))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--engine", choices=("memory", "lsm"), default="memory")
    parser.add_argument("--seconds", type=float, default=0.7, help="for each figure")
    parser.add_argument("--keys", type=int, default=100_000, help=f"for memory and catching up; over {KEYS}")
    parser.add_argument("--rows", type=int, default=100_000, help="among which one differs; target: 10 million")
    options = parser.parse_args()
    options.binary = os.path.abspath(options.binary)
    print(f"Machine: {run.machine()}. Load average before the run: {run.load()}.\n")
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as name, contextlib.ExitStack() as closer:
        stores = []
        for folder, kind, database in (("quorum", Ours, 1), ("strong", Ours, 0), ("redis", Redis, 0)):
            cluster = closer.enter_context(kind(options.binary, pathlib.Path(name) / folder, options.engine))
            stores.append(Store(cluster, database, options.seconds))
        create_keyspace(stores[0].cluster)
        for line in report(stores, options.keys):
            print(line, flush=True)
        closer.close()
        with WithoutHints(options.binary, pathlib.Path(name) / "trees", options.engine) as cluster:
            print(*one_differing_row(cluster, options.rows), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
