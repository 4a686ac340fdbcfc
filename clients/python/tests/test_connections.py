"""Which nodes get calls, how many are under way, and what is left behind."""

import asyncio
import gc
import os
import threading
import time
import unittest
from typing import Any
from unittest import mock

import grpc.aio
from servers import BREAK, HANG, PATIENCE, Fake, FakeTestCase, refusal, until

import kvstore
from kvstore import aio
from kvstore._limits import BYTES_MAX, CALLS_MAX, Gate
from kvstore._tasks import Tasks
from kvstore._threads import Threads, finish


def listing(*nodes: Fake) -> list[Any]:
    return [{"nodes": [{"grpc_address": each.address, "zone": f"zone-{i}"} for i, each in enumerate(nodes)]}]


def read(client: kvstore.KVStoreClient, times: int = 60) -> None:
    for _ in range(times):
        client.get("a")


def look(client: kvstore.KVStoreClient) -> None:
    client.get("a")
    with (upkeep := client._inner._core.upkeep).busy, mock.patch("kvstore._upkeep.CALL_SECONDS", PATIENCE):
        finish(upkeep.look())


class Choice(FakeTestCase):
    def setUp(self) -> None:
        self.first, self.second = self.fake(Get=[{}]), self.fake(Get=[{}])

    def test_a_failing_node_is_spared_until_it_answers_again(self) -> None:
        self.first.scripts["Get"] = [BREAK]
        client = self.client(self.first, self.second)
        read(client, 100)
        self.assertLess(len(self.first.requests["Get"]), 8)

        self.first.scripts["Get"] = [{}]
        until(lambda: client.get("a") or len(self.first.requests["Get"]) > 20)

    def test_a_listed_node_of_the_own_zone_gets_the_calls(self) -> None:
        self.first.scripts["ListNodes"] = listing(self.first, self.second)
        look(client := self.client(self.first, zone="zone-1"))
        read(client)
        self.assertGreaterEqual(len(self.second.requests["Get"]), 60)

        self.second.server.stop(0).wait()
        self.assertIsNone(client.get("a"))

    def test_loopback_addresses_from_behind_a_tunnel_are_not_used(self) -> None:
        look(client := self.client(self.fake(Get=[{}], ListNodes=listing(self.first, self.second))))
        read(client)
        self.assertEqual(self.first.peers | self.second.peers, set())

    def test_each_address_of_a_name_is_a_node(self) -> None:
        twin = self.fake(f"127.0.0.2:{self.first.port}", Get=[{}])
        with (
            mock.patch.dict(os.environ, clear=True),
            mock.patch("kvstore._settings.Address.is_local", False),
            mock.patch.object(Threads, "resolve", return_value={"127.0.0.2"}),
        ):
            look(client := self.client(self.first))
            read(client)
        self.assertTrue(twin.peers)

    def test_a_balancer_gets_three_connections_which_are_renewed(self) -> None:
        self.first.scripts["ListNodes"] = listing(self.first, self.second)
        read(client := self.client(self.first, discover=False))
        self.assertEqual((len(self.first.peers), self.first.requests["ListNodes"]), (3, []))

        with mock.patch("kvstore._nodes.IDLE_SECONDS", 9999):
            finish(client._inner._core.nodes.sweep(time.monotonic() + 1000))
        read(client)
        self.assertEqual(len(self.first.peers), 6)

    def test_an_idle_client_ends_its_connection_and_thread_and_still_works(self) -> None:
        with mock.patch("kvstore._upkeep.TICK_SECONDS", 0.02), mock.patch("kvstore._nodes.IDLE_SECONDS", 0.05):
            read(client := self.client(self.first), 1)
            until(lambda: all(each.name != "kvstore" for each in threading.enumerate()))
        read(client, 1)
        self.assertEqual(len(self.first.peers), 2)

    def test_a_dropped_client_ends_its_thread(self) -> None:
        with mock.patch("kvstore._upkeep.TICK_SECONDS", 0.02):
            kvstore.KVStoreClient(self.first.address, timeout=PATIENCE).get("a")
            until(lambda: all(each.name != "kvstore" for each in threading.enumerate()))

    def test_many_streams_get_a_further_connection(self) -> None:
        node = self.fake(Watch=[({}, HANG)])
        client = self.client(node)
        with mock.patch("kvstore._nodes.LONG_STREAMS_MAX", 2), client.watch(), client.watch(), client.watch():
            self.assertEqual(len(node.peers), 2)


class InTasks(FakeTestCase, unittest.IsolatedAsyncioTestCase):
    def connect(self, node: Fake, **options: Any) -> aio.KVStoreClient:
        client = aio.KVStoreClient(node.address, timeout=3600, **options)
        self.addAsyncCleanup(client.close)
        return client

    async def test_gets_share_a_message_unless_that_is_switched_off(self) -> None:
        for join, counts in ((True, [1, 1]), (False, [10, 0])):
            node = self.fake(Get=[{}], Batch=[{"outcomes": [{"index": i} for i in range(9)]}])
            await asyncio.gather(*map(self.connect(node, join=join).get, "a" * 10))
            self.assertEqual([len(node.requests[name]) for name in ("Get", "Batch")], counts)

    async def test_cancelled_calls_end_at_the_server_and_free_their_places(self) -> None:
        node = self.fake(Get=[HANG], Batch=[HANG], Interact=[HANG])
        client = self.connect(node)
        calls = asyncio.gather(*map(client.get, "abc"), client.transact(lambda tx: tx.get("a")))
        await asyncio.to_thread(until, lambda: len(node.hanging) == 3)

        calls.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await calls
        await asyncio.to_thread(until, lambda: not node.hanging and not client._core.gate.calls)

    async def test_no_call_keeps_its_socket_until_garbage_is_collected(self) -> None:
        gc.collect()
        gc.disable()
        self.addCleanup(gc.enable)
        node = self.fake(Interact=[{}, refusal("CONFLICT"), {}, BREAK, {"committed": True}], Get=[BREAK, HANG])
        node.scripts |= {"Batch": [HANG], "Watch": [({}, BREAK), ({}, HANG)]}
        async with self.connect(node) as client:
            await client.transact(lambda tx: tx.scan("a"))
            node.scripts["Interact"] = [HANG]
            work = *map(client.get, "abc"), client.watch().poll(), client.transact(lambda tx: tx.get("a"))
            calls = asyncio.gather(*work, return_exceptions=True)
            await asyncio.to_thread(until, lambda: len(node.hanging) == 4)
        self.assertEqual({type(each) for each in await calls}, {kvstore.ClosedError})

        await asyncio.to_thread(
            until, lambda: not any(grpc.aio.Call in type(each).__mro__ for each in gc.get_objects())
        )

    async def test_cancelled_waits_keep_the_stream_of_a_watch(self) -> None:
        node = self.fake(Watch=[({}, HANG)])
        async with self.connect(node).watch() as watch:
            for _ in range(5):
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(anext(watch), 0.05)
        self.assertEqual(len(node.requests["Watch"]), 1)

    async def test_closing_leaves_a_write_unknown(self) -> None:
        node = self.fake(Put=[HANG])
        put = asyncio.create_task((client := self.connect(node)).put("a", "1"))
        await asyncio.to_thread(until, lambda: node.hanging)

        await client.close()
        with self.assertRaises(kvstore.UnknownOutcomeError):
            await put

    async def test_another_loop_is_refused(self) -> None:
        await (client := self.connect(self.fake(Get=[{}]))).get("a")
        with self.assertRaisesRegex(kvstore.ClosedError, "event loop"):
            await asyncio.to_thread(asyncio.run, client.get("a"))

    async def test_bytes_are_bounded_and_a_cancelled_waiter_passes_its_place_on(self) -> None:
        gate = Gate(Tasks())
        self.assertTrue(gate.try_enter(BYTES_MAX))
        first, second = (asyncio.create_task(gate.enter(BYTES_MAX, time.monotonic() + PATIENCE)) for _ in "12")
        await asyncio.sleep(0)
        self.assertFalse(gate.try_enter(0))

        gate.leave(BYTES_MAX)
        first.cancel()
        await second
        self.assertEqual(gate.calls, 1)

    def test_repeats_are_earned_by_calls_and_by_time(self) -> None:
        gate, now = Gate(Tasks()), time.monotonic()
        self.assertEqual(sum(gate.may_repeat(now) for _ in range(5000)), CALLS_MAX)
        for _ in range(55):
            gate.try_enter(0)
        self.assertEqual(sum(gate.may_repeat(now + 2) for _ in range(5000)), 25)
