"""Every kind of call on a real node. It also runs on the oldest grpcio and on each major protobuf."""

import asyncio
import pickle
import time
import unittest
from typing import Any

from servers import PATIENCE, real_node

import kvstore
from kvstore import aio


class Basics(unittest.TestCase):
    address: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.address = real_node(cls)

    def setUp(self) -> None:
        self.client = kvstore.KVStoreClient(self.address, timeout=PATIENCE)
        self.addCleanup(self.client.close)

    def test_keys_and_values_of_each_encoded_length_arrive_with_their_options(self) -> None:
        with kvstore.KVStoreClient(self.address, timeout=PATIENCE) as client:
            for size in (1, 0, 127, 128, 255, 256, 16381, 16382, 16383, 16384):
                for key, value in ((b"%", b"v" * size), (b"%" * (size + 1), b"")):
                    client.put(key, value)
                    self.assertEqual(client.get(key), value)
                    self.assertRaises(kvstore.ConflictError, client.put, key, value, if_absent=True)
                    self.assertTrue(client.delete(key))

    def test_a_record_tells_its_expiry_in_seconds(self) -> None:
        self.assertTrue(self.client.put(bytearray(b"brief"), memoryview(b""), ttl_seconds=3600).created)

        record = self.client.get_record("brief")
        assert record and record.expires_at
        self.assertAlmostEqual(record.expires_at, time.time() + 3600, delta=PATIENCE)
        self.assertEqual(self.client.get("brief"), b"")

    def test_an_error_keeps_its_details_between_processes(self) -> None:
        revision = self.client.put("taken", "1").revision
        with self.assertRaises(kvstore.ConflictError) as caught:
            self.client.put("taken", "2", if_absent=True, request_id="mine")

        copy = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual(
            (copy.revision, copy.attempts, copy.node, copy.request_id), (revision, 1, self.address, "mine")
        )

    def test_wrong_arguments_are_named(self) -> None:
        wrong: list[tuple[str, dict[str, Any]]] = [
            ("json.dumps", {"value": 5}),
            ("surrogate", {"key": "\ud800"}),
            ("ttl_seconds", {"ttl_seconds": float("nan")}),
            ("timeout", {"timeout": 0}),
            ("if_revision", {"if_revision": -1}),
            ("not both", {"if_revision": 1, "if_absent": True}),
            ("linearizable", {"consistency": "strong"}),
            ("request_id", {"request_id": ""}),
            ("lease", {"lease": "7"}),
        ]
        for words, given in wrong:
            with self.subTest(words), self.assertRaisesRegex(kvstore.InvalidArgumentError, words):
                self.client.put(**{"key": "a", "value": "v", **given})
        self.assertRaisesRegex(kvstore.InvalidArgumentError, "kvstore.put", self.client.batch, [("a", "v")])
        self.assertRaises(kvstore.TooLargeError, self.client.put, "a", bytes(32 << 20))

    def test_scans_go_over_pages_and_keep_their_limit(self) -> None:
        keys = [b"row/%04d" % i for i in range(2500)]
        self.client.batch(kvstore.put(key, "v") for key in keys)

        self.assertEqual([each.key for each in self.client.scan("row/", reverse=True, limit=2100)], keys[::-1][:2100])
        self.assertEqual([each.key for each in self.client.transact(lambda tx: tx.scan("row/"))], keys)
        self.assertEqual(list(self.client.scan(limit=0)), [])

    def test_a_poll_that_runs_out_loses_no_event(self) -> None:
        with self.client.watch("polled") as watch:
            self.assertIsNone(watch.poll(0.05))
            self.client.put("polled", "1")
            self.assertEqual(next(watch).value, b"1")

    def test_a_lock_that_is_held_is_not_acquired(self) -> None:
        with self.client.lock("job", 60):
            self.assertRaises(kvstore.DeadlineExceededError, self.client.lock, "job", timeout=0.3)

    def test_a_lock_is_lost_when_its_key_is_deleted(self) -> None:
        with self.assertRaisesRegex(kvstore.LeaseLostError, "deleted"), self.client.lock("freed", 5) as lock:
            self.client.delete("freed")
            lock.wait_lost(PATIENCE)

    def test_a_transaction_cannot_outlive_its_function(self) -> None:
        async def later(tx: kvstore.Transaction) -> None:
            tx.put("a", "v")

        self.assertRaises(kvstore.ClosedError, self.client.transact(lambda tx: tx).put, "a", "v")
        self.assertRaisesRegex(TypeError, "kvstore.aio", self.client.transact, later)

    def test_asyncio_goes_on_after_a_cancelled_wait(self) -> None:
        async def main() -> None:
            async with aio.KVStoreClient(self.address, timeout=PATIENCE) as client, client.watch("n") as watch:

                @client.transactional
                async def add(tx: aio.Transaction, by: int) -> None:
                    await tx.put("n", str(int(await tx.get("n") or 0) + by))

                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(anext(watch), 0.05)
                await add(2)
                self.assertEqual((await anext(watch)).value, b"2")
                self.assertEqual(await asyncio.gather(*map(client.get, "nnxn")), [b"2", b"2", None, b"2"])

        asyncio.run(main())
