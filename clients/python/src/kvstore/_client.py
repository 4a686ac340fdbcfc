"""The asyncio client. The blocking one runs the same methods on another Runtime."""

import base64
import copy
import functools
import math
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterable, Sequence
from typing import Any, Concatenate, Literal, Self, Unpack

from . import _operations as operations
from ._batch import Batch, execute
from ._core import Core
from ._feed import FeedReader
from ._feed_admin import administer, feed_name_of, info_of
from ._join import Joiner
from ._leases import Keeper, Lease
from ._link import DELETE, GET, PUT, SNAPSHOT, Method
from ._locks import Lock, acquire
from ._operations import (
    Condition,
    Consistency,
    Data,
    LeaseLike,
    Operation,
    bytes_of,
    key_of,
    messages_of,
    only_if,
    range_of,
)
from ._pb import feed_pb2, kv_pb2, transaction_pb2, types_pb2, watch_pb2
from ._prefix import delete_prefix
from ._query import Parameters, Query, QueryOptions, body_of, read_page, read_rows
from ._results import FeedInfo, Outcome, QueryPage, Record, Result, Written, record_of
from ._resume import OnState
from ._runtime import Runtime
from ._scan import Scan
from ._scope import WEAK_LEVELS, Scope
from ._settings import DEFAULT_ENDPOINTS, Options, Settings, parse_url
from ._shortcut import PAIR_BYTES_MAX, Request, Shortcut, encode_pair
from ._tasks import Tasks
from ._transaction import Transaction, transact
from ._watch import OnProgress, Watch

LONG_TIMEOUT_SECONDS = 30.0


class Acquiring[L: Lease]:
    """A lease or lock to come, for `await` or `async with`."""

    def __init__(self, work: Coroutine[Any, Any, L]) -> None:
        self._work = work

    def __await__(self) -> Generator[Any, None, L]:
        return self._work.__await__()

    async def __aenter__(self) -> L:
        self._lease = await self._work
        return self._lease

    async def __aexit__(self, *exception: object) -> None:
        await self._lease.__aexit__(*exception)


class KVStoreClient:
    """A client for all tasks of one event loop. It connects at its first call.

    Cancelling a task cancels its call. A cancelled write may have been done.
    """

    _runtime: type[Runtime] = Tasks

    def __init__(self, endpoints: Sequence[str] = DEFAULT_ENDPOINTS, **options: Unpack[Options]) -> None:
        self._core = Core(self._runtime(), Settings(endpoints, options))
        self._keeper = Keeper(self._core)
        self._set_scope(Scope(self._core))

    @classmethod
    def from_url(cls, url: str, **options: Unpack[Options]) -> Self:
        """Takes `kvstore://user@host:9090,host2:9090/keyspace?tls=ca.pem`. Keywords win over the URL."""
        endpoints, named = parse_url(url)
        return cls(endpoints, **(named | options))

    def _set_scope(self, scope: Scope) -> None:
        self._scope = scope
        self._shortcut = None if scope.is_session else Shortcut(self._core)
        self._joiner = Joiner(scope) if self._core.settings.join and not self._core.runtime.is_blocking else None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Ends all calls, watches and connections, and lets leases run out. Closing a session does nothing."""
        if not self._scope.is_session:
            self._keeper.close()
            await self._core.close()

    def session(self, token: str | None = None) -> Self:
        """Returns a client on the same connections, whose weaker reads show all that it or `token` has seen."""
        session = copy.copy(self)
        session._set_scope(Scope(self._core, token or ""))
        return session

    @property
    def token(self) -> str:
        """What this session has seen, for `session` in any process and language."""
        return self._scope.token()

    async def get(
        self,
        key: Data,
        *,
        consistency: Consistency | None = None,
        max_staleness_seconds: float | None = None,
        timeout: float | None = None,
    ) -> bytes | None:
        """Returns the value, or None if the key is absent."""
        found = await self._read(key_of(key), consistency, max_staleness_seconds, timeout)
        return found.record.value or (b"" if found.HasField("record") else None)

    async def get_record(
        self,
        key: Data,
        *,
        consistency: Consistency | None = None,
        max_staleness_seconds: float | None = None,
        timeout: float | None = None,
    ) -> Record | None:
        """Returns the value with its revision, expiry and lease, or None if the key is absent."""
        found = await self._read(key_of(key), consistency, max_staleness_seconds, timeout)
        return record_of(found.record) if found.HasField("record") else None

    async def _read(
        self, key: bytes, consistency: Consistency | None, staleness: float | None, timeout: float | None
    ) -> kv_pb2.GetResponse | types_pb2.Outcome:
        core, gate = self._core, self._core.gate
        deadline = core.deadline(timeout)
        shortcut = self._shortcut if consistency is None and staleness is None else None
        if shortcut and not (self._joiner and gate.calls):
            fields = kv_pb2.GetRequest(key=key).SerializeToString()
            reply = await shortcut.call(GET, kv_pb2.GetRequest, key, fields, deadline)
            if reply is not None:
                return reply
        if not gate.try_enter(len(key)):
            await gate.enter(len(key), deadline)
        try:
            joiner = self._joiner
            if joiner and gate.calls > 1 and (outcome := await joiner.get(key, (consistency, staleness), deadline)):
                return outcome
            request = kv_pb2.GetRequest(key=key)
            self._scope.read(request, consistency, staleness)
            route = self._scope.route(request, (key,))
            reply = await core.call(lambda link, seconds: link.call(GET, request, seconds), deadline, None, route=route)
        finally:
            gate.leave(len(key))
        self._scope.note(request, reply)
        return reply

    async def put(
        self,
        key: Data,
        value: Data,
        *,
        ttl_seconds: float | None = None,
        lease: LeaseLike | int | None = None,
        if_absent: bool = False,
        if_revision: int | None = None,
        previous: bool = False,
        consistency: Consistency | None = None,
        request_id: str | None = None,
        timeout: float | None = None,
    ) -> Written:
        """Replaces the key's value, time to live and lease. Raises ConflictError if a condition does not hold."""
        deadline = self._core.deadline(timeout, request_id)
        key, value, options, reply = key_of(key), bytes_of(value, "value"), b"", None
        if ttl_seconds is not None or lease is not None or if_absent or if_revision is not None or previous:
            options = kv_pb2.PutRequest(
                ttl_ms=operations.ttl_ms_of(ttl_seconds),
                lease=operations.lease_id_of(lease),
                only_if=only_if(if_absent, if_revision),
                previous=bool(previous),
            ).SerializeToString()
        if self._shortcut and consistency is None and request_id is None and len(key) + len(value) <= PAIR_BYTES_MAX:
            reply = await self._shortcut.call(PUT, kv_pb2.PutRequest, key, encode_pair(key, value) + options, deadline)
        if reply is None:
            request = kv_pb2.PutRequest(key=key, value=value)
            request.MergeFromString(options)
            reply = await self._write(PUT, request, deadline, request_id, consistency)
        replaced = record_of(reply.previous) if previous and reply.HasField("previous") else None
        return Written(reply.revision, reply.created, replaced)

    async def delete(
        self,
        key: Data,
        *,
        if_revision: int | None = None,
        consistency: Consistency | None = None,
        request_id: str | None = None,
        timeout: float | None = None,
    ) -> bool:
        """Returns whether the key existed."""
        deadline = self._core.deadline(timeout, request_id)
        request = kv_pb2.DeleteRequest(key=key_of(key), only_if=only_if(False, if_revision))
        reply = None
        if self._shortcut and consistency is None and request_id is None:
            fields = request.SerializeToString()
            reply = await self._shortcut.call(DELETE, kv_pb2.DeleteRequest, request.key, fields, deadline)
        if reply is None:
            reply = await self._write(DELETE, request, deadline, request_id, consistency)
        return reply.deleted

    async def delete_prefix(
        self,
        prefix: Data,
        *,
        dry_run: bool = False,
        consistency: Consistency | None = None,
        request_id: str | None = None,
        timeout: float | None = None,
    ) -> int:
        """Deletes all keys that start with `prefix`, which must not be empty. Returns their number.

        With `dry_run` it only counts them. It is not atomic: after UnknownOutcomeError, call it again to delete the
        rest. A server before version 0.4.0 deletes nothing, and the call raises UnsupportedError.
        """
        deadline = self._core.deadline(timeout, request_id)
        return await delete_prefix(self._scope, prefix, deadline, consistency, request_id, dry_run=dry_run)

    async def _write[W: (kv_pb2.PutResponse, kv_pb2.DeleteResponse)](
        self, method: Method[W], request: Request, deadline: float, request_id: str | None, level: Consistency | None
    ) -> W:
        size, write = request.ByteSize(), self._scope.write(request, request_id, level)
        route = self._scope.route(request, (request.key,), write)
        reply = await self._core.call(
            lambda link, seconds: link.call(method, request, seconds), deadline, size, write, route=route
        )
        self._scope.note(request, reply)
        return reply

    async def increment(
        self, key: Data, by: int = 1, *, request_id: str | None = None, timeout: float | None = None
    ) -> int:
        """Adds to a decimal number of 64 bits, and returns the sum. An absent key counts as 0."""
        outcome = await self.execute((), [operations.increment(key, by)], request_id=request_id, timeout=timeout)
        if error := outcome.results[0].error:
            raise error
        return outcome.results[0].number

    async def batch(
        self,
        operations: Iterable[Operation],
        *,
        consistency: Consistency | None = None,
        request_id: str | None = None,
        timeout: float | None = None,
    ) -> list[Result]:
        """Does independent operations in one request. Each has its own `error`; what fails them all may be raised."""
        request, write = kv_pb2.BatchRequest(operations=messages_of(operations)), None
        if all(each.HasField("read") for each in request.operations):
            self._scope.read(request, consistency)
        else:
            write = self._scope.write(request, request_id, consistency)
        deadline = self._core.deadline(timeout, request_id if write else None)
        return await Batch(self._scope, request, write).run(deadline) if request.operations else []

    async def execute(
        self,
        conditions: Iterable[Condition],
        then: Iterable[Operation],
        otherwise: Iterable[Operation] = (),
        *,
        all_or_nothing: bool = False,
        request_id: str | None = None,
        timeout: float | None = None,
    ) -> Outcome:
        """Tests the conditions and does one of the lists, at one moment.

        By default an operation that fails does not undo the others. With `all_or_nothing` no key changes, and the call
        raises that operation's error, whose message names it. That needs cluster version 3.
        """
        deadline = self._core.deadline(timeout, request_id)
        return await execute(
            self._scope, conditions, then, otherwise, deadline, request_id, all_or_nothing=all_or_nothing
        )

    async def transact[T](
        self, function: Callable[[Transaction], Awaitable[T]], *, timeout: float | None = LONG_TIMEOUT_SECONDS
    ) -> T:
        """May run `function` several times, and commits the writes of its last run. An exception writes nothing."""
        deadline = self._core.deadline(LONG_TIMEOUT_SECONDS if timeout is None else timeout)
        return await transact(self._scope, function, deadline)

    def transactional[T, **P](
        self, function: Callable[Concatenate[Transaction, P], Awaitable[T]]
    ) -> Callable[P, Coroutine[Any, Any, T]]:
        """May run the decorated function several times, as `transact` does."""

        @functools.wraps(function)
        async def run(*arguments: P.args, **keywords: P.kwargs) -> T:
            return await self.transact(lambda transaction: function(transaction, *arguments, **keywords))

        return run

    async def snapshot(
        self,
        prefix: Data | None = None,
        *,
        start: Data | None = None,
        end: Data | None = None,
        timeout: float | None = None,
    ) -> str:
        """Returns the current position, for a `scan` or `watch` of these keys. It expires with the history."""
        deadline = self._core.deadline(timeout)
        request = transaction_pb2.SnapshotRequest(range=range_of(prefix, start, end))
        self._scope.read(request)
        reply = await self._core.call(lambda link, seconds: link.call(SNAPSHOT, request, seconds), deadline)
        return reply.position

    def scan(
        self,
        prefix: Data | None = None,
        *,
        start: Data | None = None,
        end: Data | None = None,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        snapshot: bool = True,
        position: str | None = None,
        consistency: Consistency | None = None,
        max_staleness_seconds: float | None = None,
        timeout: float | None = None,
    ) -> Scan:
        """Iterates over the keys with `prefix`, from `start` on and before `end`. The timeout is for each page.

        All pages show one moment, except with `snapshot=False`, a weaker consistency or a quorum keyspace.
        With the `position` of a snapshot, they show that moment.
        """
        request = kv_pb2.ScanRequest(range=range_of(prefix, start, end), reverse=reverse, keys_only=keys_only)
        request.limit = operations.whole(limit or 0, "limit")
        self._scope.read(request, consistency, max_staleness_seconds)
        request.position = position or ""
        needs_snapshot = snapshot and not position and request.call.consistency not in WEAK_LEVELS
        scan = Scan(self._scope, request, needs_snapshot, timeout)
        if limit == 0:
            scan.close()
        return scan

    async def query(
        self, query: Query, parameters: Parameters = (), **options: Unpack[QueryOptions]
    ) -> list[dict[str, Any]]:
        """Returns the rows of all pages. It takes the arguments of `query_page`, except `explain`.

        The timeout is for each page. The pages show one moment only with `position` or `at`.
        """
        return await read_rows(self._scope, body_of(query, parameters, options), options)

    async def query_page(self, query: Query, parameters: Parameters = (), **options: Unpack[QueryOptions]) -> QueryPage:
        """Returns one page of a query, which is SQL with a parameter for each `?`, or the JSON form as a dict.

        It reads only the keys from `start` on and before `end`: as they are now, at the `position` of a snapshot, or
        `at` a time such as "5m ago". `cursor` is that of the page before. The default timeout is 30 seconds.
        `on_warning` is called with each of the page's `warnings`.
        """
        return await read_page(self._scope, body_of(query, parameters, options), options)

    def watch(
        self,
        prefix: Data | None = None,
        *,
        start: Data | None = None,
        end: Data | None = None,
        position: str | None = None,
        on_state: OnState | None = None,
        on_progress: OnProgress | None = None,
        timeout: float | None = None,
    ) -> Watch:
        """Iterates over changes, from now on or after a `position`. The timeout is for its start.

        After that it waits for the cluster without limit, and tells `on_state` "waiting" and "connected".
        `on_progress` gets each position that comes without an event. Store it like an event's position.
        """
        request = watch_pb2.WatchRequest(start={"range": range_of(prefix, start, end), "position": position})
        self._scope.read(request.start)
        return Watch(self._core, request, timeout, on_state, on_progress)

    def read_feed(
        self,
        name: str,
        *,
        position: str | None = None,
        expand_clear: bool = False,
        on_state: OnState | None = None,
        timeout: float | None = None,
    ) -> FeedReader:
        """Iterates over the batches of a change feed, after its stored position or after `position`.

        It takes the feed over from any other reader. `timeout` and `on_state` are as for `watch`. It raises
        ConflictError if the feed is paused or taken over, CompactedError if it is lost or was reset, and
        InvalidArgumentError if it does not exist.
        """
        request = feed_pb2.ReadFeedRequest(name=feed_name_of(name), position=position, expand_clear=expand_clear)
        return FeedReader(self._core, request, timeout, on_state)

    async def create_feed(
        self,
        name: str,
        prefix: Data = b"",
        *,
        start: Literal["copy", "now"] = "copy",
        hold_seconds: float | None = None,
        hold_bytes: int | None = None,
        reader: str | None = None,
        expand_clear: bool = False,
        collections: Literal["summary", "whole", "changes"] = "summary",
        timeout: float | None = None,
    ) -> None:
        """Creates a feed in the client's keyspace. Raises InvalidArgumentError if it exists with another definition.

        History waits for up to `hold_seconds` and `hold_bytes`. `reader` is the user who may read the feed, by default
        its creator. `expand_clear` delivers FLUSHDB as a delete of each key. With `collections`, "whole" fills
        `FeedEvent.items`, and "changes" fills `FeedEvent.changes`.
        """
        hold = None
        if hold_seconds is not None:
            seconds = operations.seconds_of(hold_seconds, "hold_seconds", operations.TTL_SECONDS_MAX)
            hold = f"{math.ceil(seconds * 1000)}ms"
        await administer(
            self._core,
            "createFeed",
            timeout,
            name=feed_name_of(name),
            keyspace=self._core.settings.keyspace or None,
            prefix_base64=base64.b64encode(bytes_of(prefix, "prefix")).decode() or None,
            start=start,
            hold=hold,
            hold_bytes=None if hold_bytes is None else str(operations.whole(hold_bytes, "hold_bytes")),
            reader=reader,
            expand_clear=expand_clear,
            collections=collections,
        )

    async def get_feed(self, name: str, *, timeout: float | None = None) -> FeedInfo:
        """Raises InvalidArgumentError if the feed does not exist."""
        return info_of(await administer(self._core, "getFeed", timeout, name=feed_name_of(name)))

    async def list_feeds(self, *, timeout: float | None = None) -> list[FeedInfo]:
        """Returns the feeds of all keyspaces."""
        return [info_of(each) for each in (await administer(self._core, "listFeeds", timeout))["feeds"]]

    async def pause_feed(self, name: str, *, timeout: float | None = None) -> None:
        """Ends the feed's reader, and refuses new ones until `resume_feed`."""
        await administer(self._core, "pauseFeed", timeout, name=feed_name_of(name))

    async def resume_feed(self, name: str, *, timeout: float | None = None) -> None:
        """Lets a paused feed be read again."""
        await administer(self._core, "resumeFeed", timeout, name=feed_name_of(name))

    async def skip_feed(self, name: str, *, timeout: float | None = None) -> None:
        """Passes over one batch without delivering it. May raise UnknownOutcomeError."""
        await administer(self._core, "skipFeed", timeout, name=feed_name_of(name))

    async def reset_feed(self, name: str, *, timeout: float | None = None) -> None:
        """Restarts the feed with "clear" and a new copy. May raise UnknownOutcomeError."""
        await administer(self._core, "resetFeed", timeout, name=feed_name_of(name))

    async def drop_feed(self, name: str, *, timeout: float | None = None) -> None:
        """Deletes the feed and releases its history. May raise UnknownOutcomeError."""
        await administer(self._core, "dropFeed", timeout, name=feed_name_of(name))

    def lease(self, ttl_seconds: float, *, timeout: float | None = None) -> Acquiring[Lease]:
        """Makes a lease. Its keys go when it is released, or `ttl_seconds` after the last renewal."""
        return Acquiring(self._keeper.grant(Lease, self._scope, ttl_seconds, self._core.deadline(timeout)))

    def lock(
        self, name: Data, ttl_seconds: float = 10, *, timeout: float | None = LONG_TIMEOUT_SECONDS
    ) -> Acquiring[Lock]:
        """Waits until the key `name` is absent, and holds it. Waiters are not served in order.

        A `timeout` of 0 tries once, and None waits without limit. Raises DeadlineExceededError if it stays held.
        """
        deadline = self._core.wait_deadline(timeout)
        return Acquiring(acquire(self._scope, self._keeper, key_of(name), ttl_seconds, deadline, timeout == 0))
