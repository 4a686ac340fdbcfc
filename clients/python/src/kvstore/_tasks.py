"""The Runtime of the asyncio client."""

import asyncio
import socket
import weakref
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Any

import grpc
import grpc.aio

from ._errors import ClosedError
from ._failure import Failure
from ._runtime import ChannelOptions, OnTrailers, Trailers, Work
from ._settings import Metadata
from ._threads import failure_of


def is_cancelling() -> bool:
    """grpc.aio raises CancelledError both for a cancelled call and for a cancelled task."""
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


def wake(waiter: asyncio.Future[Any], result: object = None) -> None:
    if not waiter.done():
        waiter.set_result(result)


class TaskFlag:
    """An event whose wait has a time limit."""

    def __init__(self) -> None:
        self._is_set = False
        self._waiters: set[asyncio.Future[None]] = set()

    def set(self) -> None:
        self._is_set = True
        for waiter in self._waiters:
            wake(waiter)

    def clear(self) -> None:
        self._is_set = False

    async def wait(self, seconds: float) -> bool:
        if not self._is_set:
            loop = asyncio.get_running_loop()
            waiter = loop.create_future()
            timer = loop.call_later(seconds, wake, waiter)
            self._waiters.add(waiter)
            try:
                await waiter
            finally:
                timer.cancel()
                self._waiters.remove(waiter)
        return self._is_set


class TaskStream:
    def __init__(self, call: Any, requests: asyncio.Queue[bytes]) -> None:
        self._call = call
        self._requests = requests
        self._is_late = False

    def send(self, request: bytes) -> None:
        self._requests.put_nowait(request)

    async def read(self, seconds: float | None) -> bytes | None:
        if self._call is None:
            raise Failure.broken("the stream was closed")
        timer = None if seconds is None else asyncio.get_running_loop().call_later(seconds, self._expire)
        try:
            reply = await self._call.read()
            return reply if isinstance(reply, bytes) else None
        except grpc.RpcError as error:
            raise failure_of(error) from None
        except asyncio.CancelledError as error:
            error.__traceback__ = None
            if self._call is not None or is_cancelling():
                raise
            raise (Failure.late() if self._is_late else Failure.broken("the stream was closed")) from None
        finally:
            if timer:
                timer.cancel()

    async def trailers(self) -> Trailers:
        return () if self._call is None else await self._call.trailing_metadata() or ()

    def cancel(self) -> None:
        # The socket stays open for as long as the object of any of its calls lives.
        call, self._call = self._call, None
        if call is not None:
            with suppress(RuntimeError):  # A finalizer may come after the loop's end.
                call.cancel()
                self._requests.put_nowait(b"")

    def _expire(self) -> None:
        self._is_late = True
        self.cancel()


async def until_empty(requests: asyncio.Queue[bytes]) -> AsyncIterator[bytes]:
    while request := await requests.get():
        yield request


class TaskChannel:
    def __init__(self, channel: grpc.aio.Channel) -> None:
        self._channel = channel
        self._methods: dict[str, Any] = {}
        self._calls: set[Any] = set()
        self._streams: weakref.WeakSet[TaskStream] = weakref.WeakSet()
        self._is_closed = False

    async def call(
        self, path: str, request: bytes, seconds: float, metadata: Metadata, on_trailers: OnTrailers | None = None
    ) -> bytes:
        if self._is_closed:
            raise Failure(ClosedError, "the connection was closed")
        method = self._methods.get(path) or self._methods.setdefault(path, self._channel.unary_unary(path))
        call = method(request, timeout=seconds, metadata=metadata)
        self._calls.add(call)
        try:
            reply: bytes = await call
            if on_trailers:
                on_trailers(await call.trailing_metadata() or ())
            return reply
        except grpc.RpcError as error:
            raise failure_of(error) from None
        except asyncio.CancelledError as error:
            error.__traceback__ = None
            if not self._is_closed or is_cancelling():
                raise
            raise Failure.broken("the connection was closed") from None
        finally:
            self._calls.remove(call)
            del call  # An error may keep this frame.

    def open(self, path: str, request: bytes | None, seconds: float | None, metadata: Metadata) -> TaskStream:
        if self._is_closed:
            raise Failure(ClosedError, "the connection was closed")
        requests: asyncio.Queue[bytes] = asyncio.Queue()
        method: Any = self._channel.stream_stream(path) if request is None else self._channel.unary_stream(path)
        call = method(until_empty(requests) if request is None else request, timeout=seconds, metadata=metadata)
        stream = TaskStream(call, requests)
        self._streams.add(stream)
        return stream

    async def close(self) -> None:
        self._is_closed = True
        for call in (*self._calls, *self._streams):
            call.cancel()
        await self._channel.close(None)


class Tasks:
    is_blocking = False

    def __init__(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    def check(self) -> None:
        if self._loop is None:
            self._loop = asyncio.get_running_loop()
        elif asyncio.get_running_loop() is not self._loop:
            raise ClosedError("the client belongs to the event loop of its first call; make one for each loop")

    def channel(self, target: str, credentials: grpc.ChannelCredentials | None, options: ChannelOptions) -> TaskChannel:
        if credentials:
            return TaskChannel(grpc.aio.secure_channel(target, credentials, options))
        return TaskChannel(grpc.aio.insecure_channel(target, options))

    def flag(self) -> TaskFlag:
        return TaskFlag()

    def spawn(self, work: Work) -> None:
        task = asyncio.create_task(work(), name="kvstore")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def resolve(self, host: str) -> set[str]:
        found = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
        return {str(each[4][0]) for each in found}

    async def stop(self) -> None:
        await asyncio.sleep(0)  # A task that is cancelled before its start would skip its cleanup.
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)
