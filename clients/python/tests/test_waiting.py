"""Single tries, waits without limit, and copying keys with a snapshot."""

import asyncio
import unittest
from unittest import mock

from servers import HANG, PATIENCE, FakeTestCase, real_node, refusal, until

import kvstore
from kvstore import aio

TTL_SECONDS = 3600


class OnARealNode(unittest.TestCase):
    address: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.address = real_node(cls)

    def setUp(self) -> None:
        self.client = kvstore.KVStoreClient(self.address, timeout=PATIENCE)
        self.addCleanup(self.client.close)

    def test_a_single_try_takes_a_free_lock_and_not_a_held_one(self) -> None:
        with self.client.lock("once", TTL_SECONDS, timeout=0):
            self.assertRaises(kvstore.DeadlineExceededError, self.client.lock, "once", TTL_SECONDS, timeout=0)

    def test_a_short_timeout_takes_a_free_lock(self) -> None:
        with mock.patch("kvstore._locks.FIRST_TRY_SECONDS_MIN", PATIENCE, create=True):
            self.client.lock("short", TTL_SECONDS, timeout=1e-6).release()

    def test_polling_without_waiting_delivers_events(self) -> None:
        with self.client.watch("poll") as watch:
            self.assertIsNone(watch.poll(0))
            self.client.put("poll", "1")
            self.assertEqual(until(lambda: watch.poll(0)).value, b"1")

    def test_polling_without_waiting_catches_up(self) -> None:
        with self.client.watch("queue") as watch, mock.patch("kvstore._resume.NEW_READ_SECONDS_MIN", PATIENCE):
            events = []
            for number in range(10):
                self.client.put("queue", str(number))
                events.append(watch.poll(0))
        self.assertLessEqual(events.count(None), 2)  # On a slow machine, a position may come between the events.

    def test_a_callback_that_would_not_be_awaited_is_refused(self) -> None:
        async def store(_: str) -> None: ...

        for name in ("on_state", "on_progress"):
            self.assertRaisesRegex(TypeError, "plain function", self.client.watch, "a", **{name: store})

    def test_polling_without_waiting_lets_the_event_loop_run(self) -> None:
        async def main() -> None:
            async with aio.KVStoreClient(self.address, timeout=PATIENCE) as client, client.watch("spin") as watch:
                await client.put("spin", "1")
                while not await watch.poll(0):
                    pass

        asyncio.run(asyncio.wait_for(main(), PATIENCE))

    def test_events_show_where_a_transaction_ends(self) -> None:
        with self.client.watch("pair/") as watch:
            self.client.execute([], [kvstore.put("pair/a", "1"), kvstore.put("pair/b", "2")])
            self.assertEqual([next(watch).more, next(watch).more], [True, False])

    def test_a_scan_and_a_watch_meet_at_a_snapshot(self) -> None:
        self.client.put("copy/a", "old")
        position = self.client.snapshot("copy/")
        self.client.put("copy/a", "new")

        self.assertEqual([record.value for record in self.client.scan("copy/", position=position)], [b"old"])
        with self.client.watch("copy/", position=position) as watch:
            self.assertEqual(next(watch).value, b"new")


class NoTimeout(FakeTestCase):
    def test_a_lock_outwaits_every_default_timeout(self) -> None:
        released = {"position": "1"}, {"events": [{}], "position": "2"}, HANG
        fake = self.fake(
            GrantLease=[{"lease": 1}],
            RevokeLease=[{}],
            Put=[refusal("CONFLICT"), {"revision": 7}],
            Get=[{"record": {"revision": 1}}],
            Watch=[released],
        )
        # Once the lock is found held, the clock of the retry loop jumps far ahead.
        with mock.patch("kvstore._locks.monotonic", lambda: 1e12 if fake.requests["Put"] else 0):
            self.assertEqual(self.client(fake).lock("job", TTL_SECONDS, timeout=None).token, 7)

    def test_a_transaction_gets_its_own_default(self) -> None:
        client = self.client(self.fake(Interact=[{}]), timeout=1e-6)
        self.assertIsNone(client.transact(lambda tx: tx.get("a"), timeout=None))
