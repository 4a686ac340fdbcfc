"""A change feed as micro-batches.

An offset has the feed's `position`, the `epoch` of the reader that got there, and the number of `events` since the
offset before. Spark commits a batch only when it starts the next one, and starts one only for a new offset. The number
of events makes one empty batch follow the last events, so that they are acknowledged while the feed is idle.
"""

import contextlib
import json
from time import monotonic
from typing import Any

from .._blocking import FeedReader, KVStoreClient
from .._errors import ConflictError, InvalidArgumentError
from .._feed import event_of
from .._link import READ_FEED, Link
from .._pb import feed_pb2
from .._results import FeedBatch, FeedEvent
from .._threads import finish
from .options import STREAM, JobOptions

Offset = dict[str, Any]
Row = tuple[Any, ...]

TYPES = {"kind": "string", "key": "binary", "value": "binary", "version": "long", "revision": "long", "end": "binary"}
TYPES |= {"site": "string", "value_type": "string", "items": "string", "items_omitted": "boolean"}
# A stream has these only on request, since a sink may depend on the other columns being all.
CHANGE_TYPES = {"changes": "string", "part": "long", "incomplete": "boolean"}
# An empty position is the one that the cluster stores.
FIRST_OFFSET = {"position": "", "epoch": 0, "events": 0}
BATCH_EVENTS = 10_000
BATCH_BYTES = 32 << 20
# A batch ends after this time, or after a pause between events.
BATCH_SECONDS = 1.0
PAUSE_SECONDS = 0.1


def json_of(array: list[Any] | None) -> str | None:
    return None if array is None else json.dumps(array, ensure_ascii=False, separators=(",", ":"))


def row_of(event: FeedEvent, has_changes: bool) -> Row:
    record, has_value = event.record, event.kind in ("put", "copy")
    if event.changes is not None and not has_changes:
        raise InvalidArgumentError("the feed delivers element changes; set the option 'collections' to 'changes'")
    if has_changes and has_value and record.value_type and event.changes is None:
        raise InvalidArgumentError("the feed delivers no element changes; create it with `--collections changes`")
    value = record.value if has_value and not record.value_type else None
    key = None if event.kind == "copied" else record.key
    more = (event.end or None, event.site or None, record.value_type or None, json_of(event.items), event.items_omitted)
    changes = (json_of(event.changes), event.part, event.incomplete) if has_changes else ()
    return (event.kind, key, value, event.version, record.revision, *more, *changes)


class FeedStream:
    """It connects at its first read, because Spark pickles it before."""

    def __init__(self, given: dict[str, str]) -> None:
        self._options = JobOptions(given, "a stream", STREAM)
        self._name = self._options.require("feed")
        self._events_max = self._options.number("batch_events", BATCH_EVENTS, 1)
        if self._options.get("collections") not in (None, "changes"):
            raise InvalidArgumentError("the option 'collections' must be 'changes'; leave it out for other feeds")
        self._has_changes = self._options.get("collections") is not None
        self.types = TYPES | CHANGE_TYPES if self._has_changes else TYPES
        self._client: KVStoreClient | None = None
        self._reader: FeedReader | None = None
        self._position = ""

    def read(self, start: Offset) -> tuple[list[Row], Offset]:
        """Returns: the next events, and the offset after them. The first call takes the feed over."""
        reader = self._reader_at(start["position"])
        rows: list[Row] = []
        size, end = 0, monotonic() + BATCH_SECONDS
        while batch := reader.poll(PAUSE_SECONDS if rows else BATCH_SECONDS):
            added = [row_of(each, self._has_changes) for each in batch.events]
            rows += added
            size += sum(len(cell) for row in added for cell in row if isinstance(cell, (bytes, str)))
            self._position = batch.position
            if len(rows) >= self._events_max or size >= BATCH_BYTES or monotonic() >= end:
                break
        if not self._position:
            return [], start
        return rows, {"position": self._position, "epoch": reader._inner._request.epoch, "events": len(rows)}

    def acknowledge(self, end: Offset) -> None:
        if end["position"]:
            (self._reader or self._reader_at(end["position"])).acknowledge(FeedBatch([], end["position"]))

    def read_again(self, start: Offset, end: Offset) -> list[Row]:
        """Returns: all events between the offsets, and perhaps some later ones."""
        if not end["events"]:
            return []
        request = feed_pb2.ReadFeedRequest(name=self._name, position=start["position"], until=end["position"])

        async def attempt(link: Link, seconds: float) -> list[Row]:
            rows: list[Row] = []
            with contextlib.closing(link.open(READ_FEED, request)) as stream:
                while reply := await stream.read_or_end(seconds):
                    rows += (row_of(event_of(each), self._has_changes) for each in reply.events)
            return rows

        with self._options.connect() as client:
            core = client._inner._core
            # A new epoch would end the driver's reader. If the batch's epoch is over, the query has been restarted.
            with contextlib.suppress(ConflictError):
                request.epoch = end["epoch"]
                return finish(core.call(attempt, core.deadline(None)))
            request.epoch = 0
            return finish(core.call(attempt, core.deadline(None)))

    def _reader_at(self, position: str) -> FeedReader:
        if self._reader is None or position != self._position:
            if self._reader:
                self._reader.close()
            self._client = self._client or self._options.connect()
            self._reader = self._client.read_feed(self._name, position=position)
            self._position = position
        return self._reader
