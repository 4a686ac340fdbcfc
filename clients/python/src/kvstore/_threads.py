"""The Runtime of the blocking client."""

import os
import queue
import socket
import sys
import threading
from collections.abc import Coroutine
from typing import Any

import grpc

from ._errors import ClosedError
from ._failure import Failure
from ._runtime import ChannelOptions, OnTrailers, Trailers, Work
from ._settings import Metadata

# Only the look-up of a name can take that long, since it cannot be interrupted.
STOP_SECONDS = 2
GEVENT_ADVICE = (
    "this call would hang, since gevent has patched threading and gRPC is not set up for it; call "
    "grpc.experimental.gevent.init_gevent() after monkey.patch_all() and before the client's first call"
)


def lacks_gevent_setup() -> bool:
    """gRPC serves streams from a thread. As a greenlet, that thread blocks all others unless gRPC knows of gevent."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None or not monkey.is_module_patched("threading"):
        return False
    # gRPC has no public way to ask. If this flag goes away, nothing is refused.
    return not getattr(sys.modules.get("grpc._cython.cygrpc"), "g_gevent_activated", True)


def finish[T](work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("the blocking client has awaited asyncio")


def failure_of(error: Any) -> Failure:
    error.__traceback__ = None  # It holds the call, and with it a socket.
    if isinstance(error, ValueError):  # of a closed channel
        return Failure.broken(str(error))
    return Failure.of_status(error.code(), error.details() or "", error.trailing_metadata() or ())


class ThreadFlag:
    def __init__(self) -> None:
        self._event = threading.Event()
        self.set = self._event.set
        self.clear = self._event.clear

    async def wait(self, seconds: float) -> bool:
        return self._event.wait(seconds)


class ThreadStream:
    def __init__(self, call: Any, requests: queue.SimpleQueue[bytes | None]) -> None:
        self._call = call
        self._requests = requests
        self._is_late = False

    def send(self, request: bytes) -> None:
        self._requests.put(request)

    async def read(self, seconds: float | None) -> bytes | None:
        timer = None if seconds is None else threading.Timer(seconds, self._expire)
        try:
            if timer:
                timer.start()
            return next(self._call, None)
        except (grpc.RpcError, ValueError) as error:
            raise (Failure.late() if self._is_late else failure_of(error)) from None
        finally:
            if timer:
                timer.cancel()

    async def trailers(self) -> Trailers:
        return self._call.trailing_metadata() or ()

    def cancel(self) -> None:
        self._call.cancel()
        self._requests.put(None)

    def _expire(self) -> None:
        self._is_late = True
        self.cancel()


class ThreadChannel:
    def __init__(self, channel: grpc.Channel) -> None:
        self._channel = channel
        self._methods: dict[str, grpc.UnaryUnaryMultiCallable[bytes, bytes]] = {}

    async def call(
        self, path: str, request: bytes, seconds: float, metadata: Metadata, on_trailers: OnTrailers | None = None
    ) -> bytes:
        try:
            method = self._methods.get(path) or self._methods.setdefault(path, self._channel.unary_unary(path))
            if on_trailers is None:
                return method(request, seconds, metadata)
            reply, call = method.with_call(request, seconds, metadata)
            on_trailers(call.trailing_metadata() or ())
            return reply
        except (grpc.RpcError, ValueError) as error:
            raise failure_of(error) from None

    def open(self, path: str, request: bytes | None, seconds: float | None, metadata: Metadata) -> ThreadStream:
        if lacks_gevent_setup():
            raise Failure(ClosedError, GEVENT_ADVICE, may_pass=False)
        requests: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        try:
            method: Any = self._channel.stream_stream(path) if request is None else self._channel.unary_stream(path)
            call = method(iter(requests.get, None) if request is None else request, seconds, metadata)
        except (grpc.RpcError, ValueError) as error:
            raise failure_of(error) from None
        return ThreadStream(call, requests)

    async def close(self) -> None:
        self._channel.close()


class Threads:
    is_blocking = True
    _first_pid = 0  # of the process that made the first channel

    def __init__(self) -> None:
        self._threads: set[threading.Thread] = set()

    def check(self) -> None:
        """Any thread may call."""

    def channel(
        self, target: str, credentials: grpc.ChannelCredentials | None, options: ChannelOptions
    ) -> ThreadChannel:
        Threads._first_pid = Threads._first_pid or os.getpid()
        if Threads._first_pid != os.getpid() and os.getenv("GRPC_ENABLE_FORK_SUPPORT", "").lower() in ("0", "false"):
            raise ClosedError(
                "gRPC would hang, since this process was forked after a call and GRPC_ENABLE_FORK_SUPPORT is off; "
                "unset that variable, or make the first call after the fork"
            )
        if credentials:
            return ThreadChannel(grpc.secure_channel(target, credentials, options))
        return ThreadChannel(grpc.insecure_channel(target, options))

    def flag(self) -> ThreadFlag:
        return ThreadFlag()

    def spawn(self, work: Work) -> None:
        thread = threading.Thread(target=lambda: finish(work()), name="kvstore", daemon=True)
        thread.start()
        self._threads.add(thread)
        self._threads.difference_update([each for each in self._threads.copy() if not each.is_alive()])

    async def resolve(self, host: str) -> set[str]:
        return {str(found[4][0]) for found in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)}

    async def stop(self) -> None:
        for thread in self._threads.copy():
            thread.join(STOP_SECONDS)
