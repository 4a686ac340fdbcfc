"""Watches, which go on at their position when a node fails."""

from collections.abc import Callable

from ._core import Core
from ._failure import Failure
from ._link import WATCH, Link, Stream
from ._pb import watch_pb2
from ._results import Event, EventKind
from ._resume import OnState, Resuming, check_callback

OnProgress = Callable[[str], object]

KINDS: dict[int, EventKind] = {
    watch_pb2.Event.KIND_PUT: "put",
    watch_pb2.Event.KIND_DELETE: "delete",
    watch_pb2.Event.KIND_EXPIRE: "expire",
    watch_pb2.Event.KIND_CLEAR: "clear",
}


class Watch(Resuming[watch_pb2.WatchResponse, Event]):
    """The changes of some keys, each once. It begins when it is awaited, entered or iterated."""

    _noun = "watch"

    def __init__(
        self,
        core: Core,
        request: watch_pb2.WatchRequest,
        timeout: float | None,
        on_state: OnState | None = None,
        on_progress: OnProgress | None = None,
    ) -> None:
        super().__init__(core, timeout, on_state)
        self._request = request
        self._on_progress = on_progress
        self._progress = ""  # A position that came without events and has not been reported.
        # Of a transaction that has not arrived whole. A new stream sends them again.
        self._held: list[watch_pb2.Event] = []
        check_callback(on_progress, "on_progress")

    async def _open(self, link: Link, seconds: float) -> Stream[watch_pb2.WatchResponse]:
        self._held.clear()
        stream = link.open(WATCH, self._request)
        try:
            self._take(await stream.read(seconds))
        except Failure:
            stream.close()
            raise
        return stream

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
