"""Transactions beside busy neighbours: what they show, when they fail, and the memory that they keep."""

import concurrent.futures
import contextlib
import time
import unittest
from collections.abc import Callable

import grpc

from harness.grpc_case import Code, GrpcTestCase, put, read
from harness.grpc_streams import PARTS, Stream
from harness.grpc_transactions import Native, add

RACE_SECONDS = 3


def race(*steps: Callable[[], object]) -> None:
    """Repeats each step on a thread of its own."""
    end = time.monotonic() + RACE_SECONDS

    def repeat(step: Callable[[], object]) -> None:
        while time.monotonic() < end:
            step()

    with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
        list(pool.map(repeat, steps))


class Neighbours(Native):
    def come_and_go(self) -> None:
        self.execute(put(b"a5"), put(b"b"))
        self.execute({"key": b"a5", "remove": {}}, {"key": b"b", "remove": {}})

    def test_a_key_that_came_and_went_in_a_scanned_range_shows_no_second_moment(self) -> None:
        seen = set()

        def look() -> None:
            for second in ({"read": {"keys": [b"b"]}}, {"scan": {"range": {"prefix": b"b"}}}):
                with contextlib.closing(self.interaction()) as stream:
                    try:
                        first = stream.ask(scan={"range": {"prefix": b"a"}})
                        seen.add((len(first.records), len(stream.ask(**second).records)))
                    except grpc.RpcError as error:
                        self.assertEqual(error.code(), Code.ABORTED)

        race(*[self.come_and_go, look] * 3)
        look()
        self.assertEqual(seen - {(1, 1)}, {(0, 0)})

    def test_deletions_beside_a_scanned_range_abort_nothing(self) -> None:
        stream = self.interaction()
        stream.ask(scan={"range": {"prefix": b"c"}})
        race(self.come_and_go, self.come_and_go, lambda: stream.ask(read={"keys": [b"z"]}))
        self.assertTrue(stream.ask(commit={}).committed)

    def test_nor_does_the_sweep_of_keys_that_had_run_out_before_the_scan(self) -> None:
        for _ in range(5):
            self.client.Put(call=PARTS, key=b"c1", ttl_ms=1)
            self.eventually(lambda: self.values(b"c1") == [None])
            stream = self.interaction()
            self.assertFalse(stream.ask(scan={"range": {"prefix": b"c"}}).records)
            for _ in range(500):
                stream.send(read={"keys": [b"z"]})
            stream.send(commit={})
            self.assertTrue(list(stream.replies)[-1].committed)

    def test_readers_of_a_key_with_a_lifetime_do_not_fail_each_other(self) -> None:
        self.client.Put(call=PARTS, key=b"z", ttl_ms=3_600_000)
        stream = self.interaction()
        stream.ask(read={"keys": [b"z"]})
        race(
            lambda: self.execute(add(b"a"), read(b"z")),
            lambda: self.execute(add(b"y"), read(b"z")),
            lambda: stream.ask(read={"keys": [b"k"]}),
        )
        self.assertTrue(stream.ask(commit={}).committed)


class Memory(GrpcTestCase):
    def test_small_steps_stay_within_the_budget(self) -> None:
        client = self.connect(self.started("--cores", "1", "--limits-client-bytes-max", "16MiB"))
        stream = self.enterContext(contextlib.closing(Stream(client, "Interact")))
        with self.assertRaisesRegex(grpc.RpcError, "client_bytes_max"):
            for number in range(2000):
                stream.send(write={"operations": [put(b"%d" % number, bytes(12_000))]})
            stream.ask(read={"keys": [b"z"]})
        self.assertTrue(client.Put(key=b"a", value=bytes(300_000)).created)

    def test_a_step_that_is_done_is_not_kept(self) -> None:
        node = self.started("--cores", "1", "--limits-client-bytes-max", "64MiB")
        client, before = self.connect(node), node.memory_bytes()
        for _ in range(30):
            self.enterContext(contextlib.closing(Stream(client, "Interact"))).ask(read={"keys": [b"k" * 1000] * 9000})
        self.eventually(lambda: node.memory_bytes() - before < 180 << 20)


if __name__ == "__main__":
    unittest.main()
