"""Reads change feeds."""

import json

from ._core import Core
from ._errors import ClosedError, InvalidArgumentError, KVStoreError
from ._failure import Failure
from ._link import ACKNOWLEDGE_FEED, READ_FEED, Link, Stream
from ._pb import feed_pb2
from ._results import FeedBatch, FeedEvent, FeedEventKind, record_of
from ._resume import OnState, Resuming

KINDS: dict[int, FeedEventKind] = {
    feed_pb2.FeedEvent.KIND_PUT: "put",
    feed_pb2.FeedEvent.KIND_DELETE: "delete",
    feed_pb2.FeedEvent.KIND_EXPIRE: "expire",
    feed_pb2.FeedEvent.KIND_CLEAR: "clear",
    feed_pb2.FeedEvent.KIND_COPY: "copy",
    feed_pb2.FeedEvent.KIND_COPIED: "copied",
}


class FeedReader(Resuming[feed_pb2.ReadFeedResponse, FeedBatch]):
    """The batches of a change feed. It takes the feed over when it is awaited, entered or iterated."""

    _noun = "feed"
    _silence_max = 60  # An idle feed sends a response every 15 seconds.

    def __init__(
        self, core: Core, request: feed_pb2.ReadFeedRequest, timeout: float | None, on_state: OnState | None
    ) -> None:
        super().__init__(core, timeout, on_state)
        self._request = request
        # Of a batch that has not arrived whole. A new stream sends them again.
        self._held: list[feed_pb2.FeedEvent] = []
        self._end: KVStoreError | None = None

    async def poll(self, timeout: float | None = None) -> FeedBatch | None:
        """Returns the next batch, or None after `close` or after `timeout` seconds. An error ends the reader."""
        if self._end:
            raise self._end
        try:
            return await super().poll(timeout)
        except KVStoreError as error:
            if self._is_closed:
                return None
            self._end = error if self._has_begun and not self._stream else None
            raise

    async def acknowledge(self, batch: FeedBatch, *, timeout: float | None = None) -> None:
        """Durably stores that `batch` and all earlier ones are processed.

        Raises ConflictError if another reader has taken over. After any error, it is safe to call it again.
        """
        deadline = self._core.deadline(timeout)
        if not isinstance(batch, FeedBatch) or not batch.position:
            raise InvalidArgumentError("acknowledge needs a batch of this feed")
        request = feed_pb2.AcknowledgeFeedRequest(
            name=self._request.name, epoch=self._request.epoch, position=batch.position
        )
        await self._core.call(lambda link, seconds: link.call(ACKNOWLEDGE_FEED, request, seconds), deadline)

    async def _open(self, link: Link, seconds: float) -> Stream[feed_pb2.ReadFeedResponse]:
        if self._is_closed:  # A further first attempt would end the reader that has replaced this one.
            raise Failure(ClosedError, "the feed reader is closed", may_pass=False)
        self._held.clear()
        stream = link.open(READ_FEED, self._request)
        first = await stream.read(seconds)
        self._request.epoch = first.epoch  # Later streams continue it.
        self._take(first)
        return stream

    def _take(self, reply: feed_pb2.ReadFeedResponse) -> None:
        self._held += reply.events
        if reply.position:
            if self._held:
                self._ready.append(FeedBatch([event_of(each) for each in self._held], reply.position))
            self._held.clear()
            self._request.position = reply.position  # also of an idle response, since older positions expire


def event_of(event: feed_pb2.FeedEvent) -> FeedEvent:
    return FeedEvent(
        KINDS.get(event.kind, "unknown"),
        record_of(event.record),
        event.version,
        event.site,
        event.end,
        event.more,
        items=json.loads(event.items_json) if event.items_json else None,
        items_omitted=event.items_omitted,
        changes=json.loads(event.changes_json) if event.changes_json else None,
        part=event.part,
        incomplete=event.incomplete,
    )
