"""Scans, which go on where they were when a node fails."""

from collections import deque
from contextlib import closing, suppress
from time import monotonic

from ._core import share_of
from ._errors import ClosedError, CompactedError, UnsupportedError
from ._failure import Failure
from ._link import SCAN, SNAPSHOT, Link, Stream
from ._nodes import CLOSED
from ._pb import kv_pb2, transaction_pb2, types_pb2
from ._results import Record, record_of
from ._scope import Scope

GLANCE_RECORDS = 1000


class Scan:
    """The records of a range. It reads on only as they are taken, and ends when it is closed or dropped."""

    def __init__(self, scope: Scope, request: kv_pb2.ScanRequest, snapshot: bool, timeout: float | None) -> None:
        self._scope = scope
        self._request = request
        self._needs_snapshot = snapshot
        self._timeout = timeout
        self._stream: Stream[kv_pb2.ScanResponse] | None = None
        self._records: deque[types_pb2.Record] = deque()
        self._has_more = True

    def __aiter__(self) -> Scan:
        return self

    async def __anext__(self) -> Record:
        while not self._records:
            if not self._has_more:
                raise StopAsyncIteration
            try:
                self._take(await self._next_page(self._scope.core.deadline(self._timeout)))
            except CompactedError as error:
                error.args = (f"{error}. Give the keyspace a longer history, or scan with snapshot=False",)
                raise
        if self._scope.core.is_closed:
            raise ClosedError(CLOSED)
        return record_of(self._records.popleft())

    async def __aenter__(self) -> Scan:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._has_more = False
        self._records.clear()
        self._drop_stream()

    def _drop_stream(self) -> None:
        stream, self._stream = self._stream, None
        if stream:
            stream.close()

    def _is_last(self, page: kv_pb2.ScanResponse) -> bool:
        return not page.HasField("rest") or 0 < self._request.limit <= len(page.records)

    def _take(self, page: kv_pb2.ScanResponse) -> None:
        request = self._request
        self._scope.note(request, page)
        request.call.sessions[:] = [page.session] if page.session else list(request.call.sessions)
        if self._is_last(page):
            self.close()
        else:
            request.range.CopyFrom(page.rest)
            request.limit = request.limit and request.limit - len(page.records)
        self._records.extend(page.records)

    async def _next_page(self, deadline: float) -> kv_pb2.ScanResponse:
        core = self._scope.core
        if self._needs_snapshot:
            # A snapshot holds up writers, and one page of one shard is of one moment without it.
            page = await core.call(self._glance, deadline)
            if page.revision and self._is_last(page):
                return page
            asked = transaction_pb2.SnapshotRequest(call=self._request.call, range=self._request.range)
            with suppress(UnsupportedError):
                taken = await core.call(lambda link, seconds: link.call(SNAPSHOT, asked, seconds), deadline)
                self._request.position = taken.position
            self._needs_snapshot = False
        if self._stream:
            with suppress(Failure):  # A lasting one comes again below.
                return await self._stream.read(share_of(deadline - monotonic()))
        return await core.call(self._open, deadline, is_long_lived=True)

    async def _glance(self, link: Link, seconds: float) -> kv_pb2.ScanResponse:
        request = kv_pb2.ScanRequest()
        request.CopyFrom(self._request)
        request.limit = min(request.limit or GLANCE_RECORDS, GLANCE_RECORDS)
        with closing(link.open(SCAN, request, seconds)) as stream:
            page = await stream.read(None)
            if self._is_last(page):
                await stream.finish()
            return page

    async def _open(self, link: Link, seconds: float) -> kv_pb2.ScanResponse:
        self._stream = link.open(SCAN, self._request)
        return await self._stream.read(seconds)
