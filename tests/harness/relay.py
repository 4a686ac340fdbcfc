"""A TCP relay between two sites. It adds a delay, and can be cut. The kernel may lack netem."""

import asyncio
import contextlib
import itertools
import threading
from collections.abc import Coroutine
from typing import Any

from harness.waiting import TIMEOUT_SECONDS

Address = tuple[str, int]
Piece = tuple[float, bytes]


class Relay:
    """Passes each connection to the next of `targets`, as a load balancer does.

    Each byte is `delay_seconds` late in each direction. All connections and directions share `bytes_per_second`.
    """

    def __init__(
        self, *targets: Address, host: str = "127.0.0.1", delay_seconds: float = 0, bytes_per_second: int = 0
    ) -> None:
        self.targets = list(targets)
        self.host = host
        self.delay_seconds = delay_seconds
        self.bytes_per_second = bytes_per_second
        self.bytes_sent = 0
        self.free_at = 0.0
        self.is_cut = False
        self.turns = itertools.count()
        self.connections: set[asyncio.Task[None]] = set()
        self.loop = asyncio.new_event_loop()
        self.server = self.loop.run_until_complete(asyncio.start_server(self.accept, host, 0))
        self.address = f"{host}:{self.server.sockets[0].getsockname()[1]}"
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    def cut(self) -> None:
        """Resets all connections, and each new one until heal(). Bytes on their way are lost."""
        self.is_cut = True
        self.run(self.reset_all())

    def heal(self) -> None:
        self.is_cut = False

    def close(self) -> None:
        self.loop.call_soon_threadsafe(self.server.close)
        self.cut()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()

    def run(self, work: Coroutine[Any, Any, None]) -> None:
        asyncio.run_coroutine_threadsafe(work, self.loop).result(TIMEOUT_SECONDS)

    async def reset_all(self) -> None:
        await asyncio.sleep(0)  # A task that is cancelled before it starts does not close its socket.
        for connection in self.connections:
            connection.cancel()
        await asyncio.gather(*self.connections, return_exceptions=True)

    def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if self.is_cut:
            writer.transport.abort()
            return
        connection = self.loop.create_task(self.serve(reader, writer))
        self.connections.add(connection)
        connection.add_done_callback(self.connections.discard)

    async def serve(self, near_reader: asyncio.StreamReader, near: asyncio.StreamWriter) -> None:
        target = self.targets[next(self.turns) % len(self.targets)]
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            stack.callback(near.transport.abort)
            far_reader, far = await asyncio.open_connection(*target, local_addr=(self.host, 0))
            stack.callback(far.transport.abort)
            out: asyncio.Queue[Piece] = asyncio.Queue()
            back: asyncio.Queue[Piece] = asyncio.Queue()
            for reader, pieces in ((near_reader, out), (far_reader, back)):
                stack.callback(self.loop.create_task(self.receive(reader, pieces)).cancel)
            senders = [self.loop.create_task(self.send(*each)) for each in ((out, far), (back, near))]
            for sender in senders:
                stack.callback(sender.cancel)
            await asyncio.wait(senders, return_when=asyncio.FIRST_COMPLETED)

    async def receive(self, reader: asyncio.StreamReader, pieces: asyncio.Queue[Piece]) -> None:
        with contextlib.suppress(OSError):
            while data := await reader.read(4096 if self.bytes_per_second else 1 << 18):
                pieces.put_nowait((self.loop.time() + self.delay_seconds, data))
        pieces.put_nowait((self.loop.time() + self.delay_seconds, b""))

    async def send(self, pieces: asyncio.Queue[Piece], writer: asyncio.StreamWriter) -> None:
        writer.transport.set_write_buffer_limits(0)
        with contextlib.suppress(OSError):
            while True:
                due, data = await pieces.get()
                if self.bytes_per_second:
                    due = self.free_at = max(due, self.free_at) + len(data) / self.bytes_per_second
                await asyncio.sleep(due - self.loop.time())
                self.bytes_sent += len(data)
                if not data:
                    return
                writer.write(data)
                await writer.drain()
