"""Peers that allow fewer streams on a connection than a node does."""

import asyncio
from collections import Counter
from contextlib import ExitStack
from typing import Any

from servers import HANG, PATIENCE, Fake, FakeTestCase

from kvstore import aio

STREAMS_MAX = 100  # HAProxy's default


class StreamLimit(FakeTestCase):
    def setUp(self) -> None:
        scripts: dict[str, list[Any]] = {
            "Watch": [({"position": "1"}, HANG)],
            "Scan": [({"records": [{}], "rest": {}}, HANG)],
            "Get": [{}],
        }
        self.proxy = Fake("127.0.0.1:0", scripts, STREAMS_MAX)
        self.addCleanup(lambda: self.proxy.server.stop(0).wait())

    def assert_no_connection_was_full(self) -> None:
        """With a long timeout, a call also gets past a full connection, but only after failed attempts."""
        self.assertLess(max(Counter(self.proxy.peer_of_calls).values()), STREAMS_MAX)

    def test_open_watches_and_scans_leave_room_for_other_calls(self) -> None:
        client = self.client(self.proxy)
        with ExitStack() as streams:
            for _ in range(STREAMS_MAX // 2 + 1):
                streams.enter_context(client.watch())
                next(streams.enter_context(client.scan(snapshot=False)))
            self.assertIsNone(client.get("a"))
        self.assert_no_connection_was_full()

    def test_watches_that_begin_at_once_are_spread_over_connections(self) -> None:
        async def main() -> None:
            async with aio.KVStoreClient(self.proxy.address, timeout=PATIENCE) as client:
                watches = [client.watch() for _ in range(STREAMS_MAX + 1)]
                await asyncio.gather(*watches)
                self.assertIsNone(await client.get("a"))

        asyncio.run(main())
        self.assert_no_connection_was_full()
