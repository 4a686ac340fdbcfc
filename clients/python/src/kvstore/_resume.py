"""What watches and feeds share: a stream that continues at its position when a node fails."""

import inspect
import logging
import math
from collections import deque
from collections.abc import Callable, Generator
from time import monotonic
from typing import Any, Literal, Self

from google.protobuf.message import Message

from ._core import PASSING_ERRORS, Core, backoff
from ._errors import ClosedError, UnauthenticatedError
from ._failure import Failure
from ._link import Link, Stream
from ._nodes import CLOSED
from ._operations import WrongTypeError
from ._runtime import Runtime

State = Literal["connected", "waiting"]
OnState = Callable[[State], object]

LOG = logging.getLogger("kvstore")
# A reader that polls briefly must still give a new stream the time to begin.
RECONNECT_SECONDS_MIN = 0.5
# A reply that has arrived already still needs a moment to be read, or a loop of poll(0) would never catch up.
NEW_READ_SECONDS_MIN = 0.02
NAP_SECONDS = 60


def check_callback(callback: object, name: str) -> None:
    if inspect.iscoroutinefunction(callback):
        raise WrongTypeError(f"{name} is not awaited; pass a plain function, not `async def`")


class Reading[Reply: Message]:
    """One read in the background. gRPC ends a stream whose read is given up, so a reader gives up only this wait."""

    def __init__(self, runtime: Runtime, stream: Stream[Reply], seconds: float | None) -> None:
        self.done = runtime.flag()
        self.result: Reply | Failure = Failure.broken("the stream was closed")
        self._stream = stream
        self._seconds = seconds
        runtime.spawn(self._run)

    async def _run(self) -> None:
        try:
            self.result = await self._stream.read(self._seconds)
        except Failure as failure:
            self.result = failure.with_traceback(None)
        finally:
            self.done.set()


class Resuming[Reply: Message, Item]:
    """A subclass opens the streams, and turns their replies into items."""

    _noun: str
    _silence_max: float | None = None  # Seconds without a reply after which the stream counts as broken.

    def __init__(self, core: Core, timeout: float | None, on_state: OnState | None) -> None:
        self._core = core
        self._timeout = timeout
        self._on_state = on_state
        self._state: State = "waiting"
        self._stream: Stream[Reply] | None = None
        self._reading: Reading[Reply] | None = None
        self._ready: deque[Item] = deque()
        self._breaks = 0
        self._has_begun = False
        self._is_closed = False
        check_callback(on_state, "on_state")

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        if not self._has_begun and not self._is_closed:
            await self._connect(self._core.deadline(self._timeout))
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Item:
        if item := await self.poll():
            return item
        raise StopAsyncIteration

    async def poll(self, timeout: float | None = None) -> Item | None:
        """Returns the next item, or None after `close` or after `timeout` seconds.

        With 0 it returns what has arrived. It waits up to 20 ms once after each reply, and otherwise not at all.
        While it reconnects, it may take half a second longer.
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

    async def _read(self, stream: Stream[Reply], end: float | None) -> None:
        runtime, result = self._core.runtime, None
        if self._reading or end is not None or not runtime.is_blocking:
            seconds = NAP_SECONDS if end is None else end - monotonic()
            if not self._reading:
                self._reading = Reading(runtime, stream, self._silence_max)
                seconds = max(seconds, NEW_READ_SECONDS_MIN)
            if not await self._reading.done.wait(seconds):
                return
            result, self._reading = self._reading.result, None
        try:
            if isinstance(result, Failure):
                raise result
            self._take(result or await stream.read(self._silence_max))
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
            LOG.warning("a %s is waiting for the cluster: %s", self._noun, error)

    async def _connect(self, deadline: float) -> None:
        self._stream = await self._core.call(self._open, deadline, is_long_lived=True)
        self._has_begun = True
        if self._is_closed:
            self.close()
        else:
            self._tell("connected")
            self._report_progress()

    def _tell(self, state: State) -> None:
        before, self._state = self._state, state
        if self._on_state and state != before:
            self._on_state(state)

    async def _open(self, link: Link, seconds: float) -> Stream[Reply]:
        """Starts a stream after the last position, and takes its first reply."""
        raise NotImplementedError

    def _take(self, reply: Reply) -> None:
        """Appends complete items to `_ready`. Raises Failure if the reply ends the stream."""
        raise NotImplementedError

    def _report_progress(self) -> None:
        """Runs after each reply, where an exception of the application cannot be taken for a failure."""
