"""./dev bench queries: what tables cost a write, how fast queries scan and look up, and how long an index takes.

SQLite runs the same filter over the same JSON, in memory and in this process.
"""

# mypy: allow-untyped-calls, no-warn-return-any
import argparse
import concurrent.futures
import contextlib
import json
import random
import sqlite3
import statistics
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from feeds import PIPELINE, Meter, memory, sites
from harness.feeds import Site
from harness.server import Http

SCHEMA = {
    "type": "object",
    "properties": {
        "status": {"enum": ["open", "paid", "sent"]},
        "customer": {"type": "integer"},
        "total": {"type": "number", "minimum": 0},
        "created_at": {"type": "string"},
        "items": {"type": "array", "items": {"type": "string"}},
    },
    "required": ["status", "customer", "total"],
}
INDEXES = {"by_customer": ["customer"], "by_status": ["status", "created_at"]}
FILTER = "select count(*), sum(total) from orders where status = 'paid' and total > 900"
SQLITE_FILTER = """select count(*), sum(value ->> 'total') from orders
                   where value ->> 'status' = 'paid' and value ->> 'total' > 900"""
LOOKUP = "select key, total from orders where customer = ?"
# With the index on `customer`, which has ten rows for each value.
PLANS = {
    "ten rows by index": "select key, total from orders where customer = 7",
    "a thousand rows by index": "select key, total from orders where customer < 100",
    "20 rows that most entries match": "select key, total from orders where customer > 100 limit 20",
    "the last ten keys": "select key, total from orders order by key desc limit 10",
}


def order_of(customer_count: int) -> str:
    """About 300 bytes."""
    return json.dumps({
        "status": random.choice(("open", "paid", "sent")), "customer": random.randrange(customer_count),
        "total": random.randrange(100_000) / 100, "created_at": f"2026-{random.randrange(10**12):012}",
        "items": [random.randbytes(4).hex() for _ in range(4)], "note": random.randbytes(66).hex(),
    })  # fmt: skip


def key_of(number: int) -> str:
    return f"order:{number:08}"


def put_all(site: Site, values: list[str]) -> None:
    for first in range(0, len(values), PIPELINE):
        site.pipeline([("SET", key_of(n), values[n]) for n in range(first, min(first + PIPELINE, len(values)))])


def create_index(site: Site, name: str) -> None:
    site.cli("index", "create", "orders", name, ",".join(INDEXES[name]), "--wait", "--command-timeout", "5m")


def milliseconds_of(call: Callable[[], Any]) -> float:
    began = time.perf_counter()
    call()
    return 1000 * (time.perf_counter() - began)


@contextlib.contextmanager
def repeated(step: Callable[[], Any]) -> Iterator[list[float]]:
    """Calls `step` in a thread until the block ends. Gives its times in ms."""
    stop, times = threading.Event(), []

    def repeat() -> None:
        while not stop.is_set():
            times.append(milliseconds_of(step))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(repeat)
        try:
            yield times
        finally:
            stop.set()
        running.result()


def puts(options: argparse.Namespace) -> Iterator[str]:
    """Writes 100,000 keys, replaces them with values that differ in both indexes, and then changes another field."""
    rounds = [[order_of(10_000) for _ in range(100_000)] for _ in range(2)]
    rounds.append([value.replace('"note": "', '"note": "+') for value in rounds[-1]])
    costs: dict[str, list[list[float]]] = {"no table": [], "a schema": [], "a schema and two indexes": []}
    for _ in range(options.rounds):
        for kind, runs in costs.items():
            with sites() as test:
                site = test.site("puts")
                if kind != "no table":
                    site.call("PUT", "/v1/tables/orders", {"prefix": "order:", "schema": SCHEMA})
                for name in INDEXES if "indexes" in kind else ():
                    create_index(site, name)
                runs.append([])
                for values in rounds:
                    with Meter(site) as meter:
                        put_all(site, values)
                    runs[-1].append(1e6 * meter.cpu[0] / len(values))
    for kind, runs in costs.items():
        new, moved, kept = (statistics.median(run[i] for run in runs) for i in range(len(rounds)))
        yield (f"{kind}: server CPU for a new key {new:.1f} µs, to change the indexed fields {moved:.1f} µs, "
               f"and another field {kept:.1f} µs (target: 3 µs more than without a table)")  # fmt: skip


def get_p99_ms(site: Site) -> str:
    command = f"redis-benchmark -p {site.node.resp_port} -c 1 -n 20000 --csv GET {key_of(1)}"
    header, row = subprocess.run(command.split(), capture_output=True, text=True, check=True).stdout.splitlines()
    return dict(zip(header.split(","), row.split(","), strict=True))['"p99_latency_ms"'].strip('"')


def scans(site: Site, values: list[str], rounds: int) -> Iterator[str]:
    peer = sqlite3.connect(":memory:")
    peer.execute("create table orders (value)")
    peer.executemany("insert into orders values (?)", ((value,) for value in values))
    own, other = [], []
    for _ in range(rounds):
        with Meter(site) as meter:
            site.call("POST", "/v1/query", {"sql": FILTER})
        own.append(meter.cpu[0])
        other.append(milliseconds_of(lambda: peer.execute(SQLITE_FILTER).fetchall()) / 1000)
    rate, peer_rate = (len(values) / statistics.median(each) for each in (own, other))
    yield f"filter: {rate:,.0f} rows a second of CPU (target 1,000,000); x{rate / peer_rate:.2f} of SQLite"
    alone = get_p99_ms(site)
    with repeated(lambda: site.call("POST", "/v1/query", {"sql": FILTER})):
        yield f"p99 of GET: {get_p99_ms(site)} ms beside filters (target 1 ms), {alone} ms alone"


def plans(site: Site) -> Iterator[str]:
    """Repeats each query for two seconds."""
    with contextlib.closing(Http(site.node.http_port)) as http:
        for name, sql in PLANS.items():
            count, end = 0, time.monotonic() + 2
            with Meter(site) as meter:
                while time.monotonic() < end:
                    answer = http.request("POST", "/v1/query", {"sql": sql})
                    count += 1
            read = answer.json()["stats"]["rows_read"]
            yield f"{name}: {1e6 * meter.cpu[0] / count:,.0f} µs of server CPU, {read:,} keys read"


def reads(options: argparse.Namespace) -> Iterator[str]:
    values = [order_of(options.rows // 10) for _ in range(options.rows)]
    for shards in options.shards:
        with sites() as test:
            site = test.site("reads", "--default-split", "auto")
            for number in range(1, shards):
                site.call("POST", "/v1/keyspaces/default/split", {"key": key_of(number * options.rows // shards)})
            put_all(site, values)
            site.call("PUT", "/v1/tables/orders", {"prefix": "order:"})
            yield from (f"{shards} shards, {line}" for line in scans(site, values, options.rounds))
            with site.node.redis() as writer, Meter(site) as build:
                with repeated(lambda: writer("SET", key_of(random.randrange(options.rows)), values[0])) as times:
                    create_index(site, "by_customer")
            yield (f"{shards} shards, index build: {build} (target 30 s); "
                   f"p99 of {len(times):,} SETs {statistics.quantiles(times, n=100)[-1]:.1f} ms")  # fmt: skip
            with contextlib.closing(Http(site.node.http_port)) as http:
                bodies = [{"sql": LOOKUP, "parameters": [random.randrange(options.rows // 10)]} for _ in range(1000)]
                times = [milliseconds_of(partial(http.request, "POST", "/v1/query", body)) for body in bodies]
            yield (f"{shards} shards, ten rows by index: median {statistics.median(times):.2f} ms over HTTP "
                   f"(target 1 ms on 4 shards); memory {memory(site)}")  # fmt: skip
            yield from (f"{shards} shards, {line}" for line in plans(site))


def main() -> None:
    parts = {part.__name__: part for part in (puts, reads)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", help=f"some of {', '.join(parts)} [all]")
    parser.add_argument("--rows", type=int, default=1_000_000, help="rows for `reads` [1000000]")
    parser.add_argument("--rounds", type=int, default=3, help="runs of which the median counts [3]")
    parser.add_argument("--shards", type=int, nargs="+", default=[4, 256], help="for `reads` [4 256]")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(parts):
        parser.error(f"no part is called '{min(unknown)}'; there are {', '.join(parts)}")
    for name in options.parts or parts:
        for line in parts[name](options):
            print(f"{name}: {line}", flush=True)


if __name__ == "__main__":
    main()
