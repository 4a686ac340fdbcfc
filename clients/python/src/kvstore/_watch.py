"""Watches, which go on at their position when a node fails."""

import inspect
import logging
import math
from collections import deque
from collections.abc import Callable, Generator
from time import monotonic
from typing import Any, Literal

from ._core import PASSING_ERRORS, Core, backoff
from ._errors import ClosedError, UnauthenticatedError
from ._failure import Failure
from ._link import WATCH, Link, Stream
from ._nodes import CLOSED
from ._operations import WrongTypeError
from ._pb import watch_pb2
from ._results import Event, EventKind
from ._runtime import Runtime

State = Literal["connected", "waiting"]
OnState = Callable[[State], object]
OnProgress = Callable[[str], object]

LOG = logging.getLogger("kvstore")
# A reader that polls briefly must still give a new stream the time to begin.
RECONNECT_SECONDS_MIN = 0.5
# A reply that has arrived already still needs a moment to be read, or a loop of poll(0) would never catch up.
NEW_READ_SECONDS_MIN = 0.02
NAP_SECONDS = 60
KINDS: dict[int, EventKind] = {
    watch_pb2.Event.KIND_PUT: "put",
    watch_pb2.Event.KIND_DELETE: "delete",
    watch_pb2.Event.KIND_EXPIRE: "expire",
    watch_pb2.Event.KIND_CLEAR: "clear",
}


class Reading:
    """One read in the background. gRPC ends a stream whose read is given up, so a reader gives up only this wait."""

    def __init__(self, runtime: Runtime, stream: Stream[watch_pb2.WatchResponse]) -> None:
        self.done = runtime.flag()
        self.result: watch_pb2.WatchResponse | Failure = Failure.broken("the stream was closed")
        self._stream = stream
        runtime.spawn(self._run)

    async def _run(self) -> None:
        try:
            self.result = await self._stream.read(None)
        except Failure as failure:
            self.result = failure.with_traceback(None)
        finally:
            self.done.set()


class Watch:
    """The changes of some keys, each once. It begins when it is awaited, entered or iterated."""

    def __init__(
        self,
        core: Core,
        request: watch_pb2.WatchRequest,
        timeout: float | None,
        on_state: OnState | None = None,
        on_progress: OnProgress | None = None,
    ) -> None:
        self._core = core
        self._request = request
        self._timeout = timeout
        self._on_state = on_state
        self._on_progress = on_progress
        self._progress = ""  # A position that came without events and has not been reported.
        self._state: State = "waiting"
        self._stream: Stream[watch_pb2.WatchResponse] | None = None
        self._reading: Reading | None = None
        # Of a transaction that has not arrived whole. A new stream sends them again.
        self._held: list[watch_pb2.Event] = []
        self._ready: deque[Event] = deque()
        self._breaks = 0
        self._has_begun = False
        self._is_closed = False
        if inspect.iscoroutinefunction(on_state) or inspect.iscoroutinefunction(on_progress):
            raise WrongTypeError("on_state and on_progress are not awaited; pass a plain function, not `async def`")

    def __await__(self) -> Generator[Any, None, "Watch"]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> "Watch":
        if not self._has_begun and not self._is_closed:
            await self._connect(self._core.deadline(self._timeout))
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __aiter__(self) -> "Watch":
        return self

    async def __anext__(self) -> Event:
        if event := await self.poll():
            return event
        raise StopAsyncIteration

    async def poll(self, timeout: float | None = None) -> Event | None:
        """Returns the next event, or None when the watch is closed or after `timeout` seconds.

        With 0 it returns what has arrived. It waits up to 20 ms once after each reply, and otherwise not at all.
        While the watch reconnects, it may take half a second longer.
        """
        end = None if timeout is None else self._core.wait_deadline(timeout)
        await self.__aenter__()
        has_tried = False
        while not self._is_closed:
            if self._core.is_closed:
                raise ClosedError(CLOSED)
            if self._ready:
                return self._ready.popleft()
            if has_tried and end is not None and monotonic() >= end:
                break
            has_tried = True
            await (self._read(self._stream, end) if self._stream else self._reconnect(end))
        return None

    def close(self) -> None:
        """Ends the iteration, also one that is waiting."""
        self._is_closed = True
        if stream := self._stream:
            stream.close()

    __del__ = close

    async def _read(self, stream: Stream[watch_pb2.WatchResponse], end: float | None) -> None:
        runtime, result = self._core.runtime, None
        if self._reading or end is not None or not runtime.is_blocking:
            seconds = NAP_SECONDS if end is None else end - monotonic()
            if not self._reading:
                self._reading, seconds = Reading(runtime, stream), max(seconds, NEW_READ_SECONDS_MIN)
            if not await self._reading.done.wait(seconds):
                return
            result, self._reading = self._reading.result, None
        try:
            if isinstance(result, Failure):
                raise result
            self._take(result or await stream.read(None))
            self._breaks = 0
        except BaseException as failure:
            stream.close()
            self._stream = result = None
            if not isinstance(failure, Failure):
                raise
            # An expired token is renewed by connecting.
            if not failure.may_pass and failure.kind is not UnauthenticatedError:
                raise failure.error() from None
            if not self._is_closed and not self._core.is_closed:
                self._breaks += 1
                self._tell("waiting")
        self._report_progress()

    async def _reconnect(self, end: float | None) -> None:
        deadline = min(self._core.deadline(self._timeout), max(end or math.inf, monotonic() + RECONNECT_SECONDS_MIN))
        if self._breaks > 1:
            await self._core.closing.wait(min(backoff(self._breaks), (deadline - monotonic()) / 2))
        try:
            await self._connect(deadline)
        except PASSING_ERRORS as error:
            self._breaks += 1
            self._tell("waiting")
            LOG.warning("a watch is waiting for the cluster: %s", error)

    async def _connect(self, deadline: float) -> None:
        self._stream = await self._core.call(self._open, deadline, is_long_lived=True)
        self._has_begun = True
        if self._is_closed:
            self.close()
        else:
            self._tell("connected")
            self._report_progress()

    async def _open(self, link: Link, seconds: float) -> Stream[watch_pb2.WatchResponse]:
        self._held.clear()
        stream = link.open(WATCH, self._request)
        try:
            self._take(await stream.read(seconds))
        except Failure:
            stream.close()
            raise
        return stream

    def _tell(self, state: State) -> None:
        before, self._state = self._state, state
        if self._on_state and state != before:
            self._on_state(state)

    def _report_progress(self) -> None:
        """Replies are read only when no event is ready, so the position never skips an undelivered event."""
        position, self._progress = self._progress, ""
        if position and self._on_progress:
            self._on_progress(position)

    def _take(self, reply: watch_pb2.WatchResponse) -> None:
        if reply.ended:
            raise Failure.of_error(reply.error) if reply.HasField("error") else Failure.broken("the watch was ended")
        self._held += reply.events
        if reply.position:
            before = self._request.start.position
            for each in self._held:
                record, kind = each.record, KINDS.get(each.kind, "unknown")
                position = reply.position if each is self._held[-1] else before
                event = Event(kind, record.key, record.value, record.revision, position, each.end, each.more)
                event.value_type, event.length = record.value_type, record.length
                self._ready.append(event)
            self._progress = "" if self._held else reply.position
            self._held.clear()
            self._request.start.position = reply.position
