"""Transactions and watches on three real nodes, one of which is killed every few seconds.

KVSTORE_TRIAL_SECONDS=300 makes it the long trial.
"""

import collections
import concurrent.futures
import contextlib
import graphlib
import itertools
import math
import os
import random
import sys
import time
import unittest
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import grpc

from harness.cluster import ClusterTestCase
from harness.grpc_client import Grpc
from harness.grpc_streams import PARTS, SPLITS, Watcher, request_id
from harness.waiting import WaitTimeout, wait_until

SECONDS = float(os.environ.get("KVSTORE_TRIAL_SECONDS", "12"))
SHARDS = (b"a", b"k", b"z")
ACCOUNTS = [b"%s/account%d" % (shard, number) for shard in SHARDS for number in range(60)]
TRANSFER_KEYS = 90


@dataclass
class Appending:
    """A transaction that read some lists and then appended its name to each."""

    name: bytes
    called: float
    returned: float
    before: dict[bytes, list[bytes]]


def find_cycle(transactions: list[Appending]) -> list[bytes] | None:
    """Each follows the last name that it saw in each list, and all that had returned when it was called."""
    order: graphlib.TopologicalSorter[Any] = graphlib.TopologicalSorter()
    for each in transactions:
        order.add(each.name, *(names[-1] for names in each.before.values() if names))
    moments = sorted([(t.called, 0, t.name) for t in transactions] + [(t.returned, 1, t.name) for t in transactions])
    for number, (_, is_return, name) in enumerate(moments):
        order.add(number, number - 1)
        order.add(*((number, name) if is_return else (name, number)))
    try:
        order.prepare()
    except graphlib.CycleError as cycle:
        return [name for name in cycle.args[1] if isinstance(name, bytes)]
    return None


class NativeTrial(ClusterTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.nodes = self.cluster(3)
        self.cli(self.nodes[0], "keyspace", "create", "parts", *SPLITS)
        self.until = math.inf
        self.served: set[str] = set()  # the kinds of client that have had a response

    @contextlib.contextmanager
    def clients(self) -> Iterator[Iterator[Grpc]]:
        """A new connection to some node, each time that one is asked for."""
        made: list[Grpc] = []

        def connect() -> Iterator[Grpc]:
            while time.monotonic() < self.until + 120:
                while made:
                    made.pop().channel.close()
                    time.sleep(0.05)  # duration: backoff before reconnecting
                made.append(Grpc(random.choice(self.nodes).grpc_port))
                yield made[0]

        try:
            yield connect()
        finally:
            for client in made:
                client.channel.close()

    def transact(self, kind: str, requests: Iterator[list[dict[str, Any]]]) -> Iterator[tuple[float, Any]]:
        """Repeats each under its id until it is answered."""
        with self.clients() as clients:
            client = next(clients)
            for operations in itertools.takewhile(lambda _: time.monotonic() < self.until, requests):
                called, call = time.monotonic(), {**PARTS, "request_id": request_id()}
                while True:
                    try:
                        yield called, client.Execute(call=call, then=operations, timeout=15)
                        self.served.add(kind)
                        break
                    except grpc.RpcError:
                        client = next(clients)

    def transfer(self) -> int:
        """Returns: how many writes were acknowledged."""

        def requests() -> Iterator[list[dict[str, Any]]]:
            while True:
                amount = random.randrange(1, 100)
                keys = random.sample(ACCOUNTS, TRANSFER_KEYS)
                yield [{"key": key, "increment": amount * (-1) ** i} for i, key in enumerate(keys)]

        return sum(len(reply.outcomes) for _, reply in self.transact("transfer", requests()))

    def append(self, who: int) -> list[Appending]:
        asked: list[Any] = []

        def requests() -> Iterator[list[dict[str, Any]]]:
            for number in itertools.count():
                era = int(time.monotonic() * 2)
                keys = [b"%s/list%d.%d" % (shard, era, random.randrange(2)) for shard in random.sample(SHARDS, 2)]
                asked[:] = b"%d.%d" % (who, number), keys
                yield [{"key": key, "append": asked[0] + b" ", "previous": True} for key in keys]

        return [
            Appending(asked[0], called, time.monotonic(),
                      {key: o.record.value.split() for key, o in zip(asked[1], reply.outcomes, strict=True)})
            for called, reply in self.transact("append", requests())
        ]  # fmt: skip

    def audit(self) -> int:
        """Returns: how many sums were seen."""
        sums = 0
        with self.clients() as clients:
            for client in itertools.takewhile(lambda _: time.monotonic() < self.until, clients):
                with contextlib.suppress(grpc.RpcError):
                    for _ in range(20):
                        reads = [{"key": key, "read": {}} for key in ACCOUNTS]
                        replies = client.Batch([{"call": PARTS, "operations": reads}])
                        outcomes = [outcome for reply in replies for outcome in reply.outcomes]
                        if not any(outcome.HasField("error") for outcome in outcomes):
                            self.assertEqual(sum(int(each.record.value or b"0") for each in outcomes), 0)
                            sums += 1
                            self.served.add("audit")
                        time.sleep(0.02)  # duration: paces the load
        return sums

    def watch(self, position: str) -> tuple[int, dict[bytes, bytes]]:
        """Until the key `end` comes. Returns: how many events of accounts there were, and the last values."""
        versions: collections.Counter[bytes] = collections.Counter()
        values: dict[bytes, bytes] = {}
        with self.clients() as clients:
            for client in clients:
                with contextlib.suppress(grpc.RpcError, StopIteration):
                    with contextlib.closing(Watcher(client, SECONDS + 120, call=PARTS, position=position)) as watcher:
                        while not watcher.first.ended:
                            transactions = watcher.so_far() if b"end" in values else watcher.read()[0]
                            is_last = b"end" in values
                            for events in transactions:
                                self.take_in(events, versions, values)
                            position = watcher.position
                            if is_last:
                                return sum(versions[key] for key in ACCOUNTS), values
        self.fail("the watch did not come to the end")

    def take_in(self, events: list[Any], versions: collections.Counter[bytes], values: dict[bytes, bytes]) -> None:
        moved = 0
        for record in (event.record for event in events):
            versions[record.key] += 1
            self.assertEqual(record.version_count, versions[record.key], "lost, doubled or out of order")
            moved += int(record.value) - int(values.get(record.key, b"0")) if b"account" in record.key else 0
            values[record.key] = record.value
        self.assertEqual(moved, 0)
        sizes = (1,) if events[0].record.key == b"end" else (2, TRANSFER_KEYS)
        self.assertIn(len(events), sizes, "a transaction is not whole")

    def test_kills_lose_double_and_tear_nothing(self) -> None:
        first = Grpc(self.nodes[0].grpc_port)
        self.addCleanup(first.channel.close)
        position = first.Snapshot(call=PARTS).position
        kills = 0
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            watchers = [pool.submit(self.watch, position) for _ in range(2)]
            transfers = [pool.submit(self.transfer) for _ in range(3)]
            appends = [pool.submit(self.append, who) for who in range(3)]
            audits = pool.submit(self.audit)
            # The kills begin when every kind of client has been served. If one never is, the checks below fail.
            with contextlib.suppress(WaitTimeout):
                wait_until(lambda: len(self.served) == 3, "the first responses")
            self.until = time.monotonic() + SECONDS
            while time.monotonic() < self.until:
                time.sleep(random.uniform(1, 4))  # duration: the time between kills
                random.choice(self.nodes).restart_after_kill()
                kills += 1
            concurrent.futures.wait([*transfers, *appends, audits])
            self.wait_healthy(*self.nodes)
            last = Grpc(self.nodes[0].grpc_port)
            self.addCleanup(last.channel.close)
            self.until = time.monotonic() + 60
            next(self.transact("end", iter([[{"key": b"end", "put": {}}]])))
        writes = sum(each.result() for each in transfers)
        stored = {r.key: r.value for page in last.Scan(call=PARTS) for r in page.records}
        for watcher in watchers:
            self.assertEqual(watcher.result(), (writes, stored))
        appended = [each for who in appends for each in who.result()]
        for each in appended:
            for key, names in each.before.items():
                self.assertEqual(stored[key].split()[: len(names) + 1], [*names, each.name])
        self.assertEqual(sum(len(value.split()) for key, value in stored.items() if b"list" in key), 2 * len(appended))
        self.assertIsNone(find_cycle(appended))
        self.assertGreater(min(writes, len(appended), audits.result()), 0)
        if "KVSTORE_TRIAL_SECONDS" in os.environ:
            events = writes + 2 * len(appended)
            print(f"{kills} kills, {events} events a watcher, {audits.result()} sums", file=sys.stderr)


if __name__ == "__main__":
    unittest.main()
