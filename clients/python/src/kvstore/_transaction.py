"""Transactions that read, think and write.

Reads go over one Interact stream, which keeps them at one moment. The commit is an Execute with the revisions that
were read, since that can be repeated like any write. Only the stream can check a scanned range, so it commits those.
"""

import itertools
from collections.abc import Awaitable, Callable, Iterable
from contextlib import closing
from time import monotonic

from . import _operations as operations
from ._batch import execute
from ._core import PASSING_ERRORS, REPEAT_SECONDS_MIN, backoff, share_of
from ._errors import (
    ClosedError,
    ConflictError,
    DeadlineExceededError,
    KVStoreError,
    UnavailableError,
    UnknownOutcomeError,
)
from ._failure import Failure
from ._link import INTERACT, Link, Stream
from ._nodes import CLOSED
from ._operations import Data, LeaseLike, Operation, WrongTypeError, key_of, range_of, whole
from ._pb.transaction_pb2 import ExecuteRequest, InteractRequest, InteractResponse
from ._results import Record, record_of
from ._scope import Scope
from ._writes import Write

PAGE_RECORDS_MAX = 10_000
COMMIT = InteractRequest(commit={})
CHANGED = "something that the transaction read has changed; nothing was written"


class Transaction:
    """Its reads show one moment and its own writes. After one call has failed, all later ones fail too."""

    def __init__(self, scope: Scope, deadline: float) -> None:
        self._scope = scope
        self._deadline = deadline
        self._head = ExecuteRequest()
        scope.read(self._head)
        self._head.call.request_id = scope.core.ids.new()
        self._stream: Stream[InteractResponse] | None = None
        self._revisions: dict[bytes, int] = {}
        self._writes: dict[bytes, Operation] = {}
        self._unsent: dict[bytes, Operation] = {}
        self._has_scanned = False
        self._is_waiting = False
        self._error: KVStoreError | None = None

    async def get(self, key: Data) -> bytes | None:
        record = await self.get_record(key)
        return record.value if record else None

    async def get_record(self, key: Data) -> Record | None:
        """A record that this transaction has written has revision 0."""
        self._check()
        key = key_of(key)
        if own := self._writes.get(key):
            return Record(key, own.message.put.value, 0) if own.message.HasField("put") else None
        reply = await self._ask(InteractRequest(read={"keys": [key]}))
        record = record_of(reply.records[0]) if reply.records else None
        self._revisions.setdefault(key, record.revision if record else 0)
        return record

    async def get_many(self, keys: Iterable[Data]) -> list[bytes | None]:
        """Returns the values in the order of `keys`, and None for an absent key. It takes one round trip."""
        self._check()
        if isinstance(keys, (str, bytes, bytearray, memoryview)):
            raise WrongTypeError("get_many expects a list of keys; use get for one key")
        wanted = [key_of(key) for key in keys]
        values = {key: await self.get(key) for key in wanted if key in self._writes}
        if unwritten := [key for key in dict.fromkeys(wanted) if key not in values]:
            reply = await self._ask(InteractRequest(read={"keys": unwritten}))
            found = {record.key: record for record in reply.records}
            for key in unwritten:
                record = found.get(key)
                self._revisions.setdefault(key, record.revision if record else 0)
                values[key] = record.value if record else None
        return [values[key] for key in wanted]

    async def scan(
        self,
        prefix: Data | None = None,
        *,
        start: Data | None = None,
        end: Data | None = None,
        limit: int | None = None,
    ) -> list[Record]:
        """A key that appears in the scanned range before the commit is a conflict too."""
        self._check()
        rest = range_of(prefix, start, end)
        wanted = 2**64 if limit is None else whole(limit, "limit")
        records: list[Record] = []
        while len(records) < wanted:
            step = InteractRequest(scan={"range": rest, "limit": min(wanted - len(records), PAGE_RECORDS_MAX)})
            page = await self._ask(*self._take_unsent(), step)
            self._has_scanned = True
            records += map(record_of, page.records)
            if not page.HasField("rest"):
                break
            rest = page.rest
        return records[:limit]

    async def put(
        self, key: Data, value: Data, *, ttl_seconds: float | None = None, lease: LeaseLike | int | None = None
    ) -> None:
        self._write(operations.put(key, value, ttl_seconds=ttl_seconds, lease=lease))

    async def delete(self, key: Data) -> None:
        self._write(operations.delete(key))

    def _write(self, operation: Operation) -> None:
        self._check()
        self._writes[operation.message.key] = self._unsent[operation.message.key] = operation

    def _check(self) -> None:
        if self._is_waiting and not self._error:
            self._error = ClosedError("a call of the transaction is running or was cancelled; make one at a time")
        if self._error:
            raise self._error

    def _take_unsent(self) -> list[InteractRequest]:
        unsent, self._unsent = self._unsent, {}
        return [InteractRequest(write={"operations": [each.message for each in unsent.values()]})] if unsent else []

    def _open(self, link: Link) -> Stream[InteractResponse]:
        stream = link.open(INTERACT, None)
        stream.send(InteractRequest(begin=self._head.call))
        return stream

    async def _exchange(self, *steps: InteractRequest) -> InteractResponse:
        assert self._stream
        if monotonic() >= self._deadline:
            raise Failure(DeadlineExceededError, "the transaction timed out; nothing was written")
        for step in steps:
            self._stream.send(step)
        return await self._stream.read(share_of(self._deadline - monotonic()))

    async def _ask(self, *steps: InteractRequest) -> InteractResponse:
        async def begin(link: Link, _: float) -> InteractResponse:
            self._stream = self._open(link)
            return await self._exchange(*steps)

        self._is_waiting = True
        try:
            if self._stream:
                reply = await self._exchange(*steps)
            else:
                reply = await self._scope.core.call(begin, self._deadline, is_long_lived=True)
        except (Failure, KVStoreError) as error:
            self._error = self._error_of(error) if isinstance(error, Failure) else error
            raise self._error from None
        self._is_waiting = False
        return reply

    def _error_of(self, failure: Failure) -> KVStoreError:
        return UnavailableError(failure.message) if self._scope.core.ids.set_clock(failure) else failure.error()

    async def _commit(self) -> None:
        self._check()
        try:
            if self._has_scanned:
                await self._commit_on_stream()
            elif self._writes or (self._revisions and self._scope.is_session):
                conditions = itertools.starmap(operations.has_revision, self._revisions.items())
                if not (await execute(self._scope, conditions, self._writes.values(), (), self._deadline)).held:
                    raise ConflictError(CHANGED)
        except UnknownOutcomeError as error:
            error.args = (f"the transaction may have been committed; read its keys to find out (node {error.node})",)
            raise
        except KVStoreError as error:
            self._error = error
            raise

    async def _commit_on_stream(self) -> None:
        try:
            reply = await self._exchange(*self._take_unsent(), COMMIT)
            if not reply.committed:
                raise Failure.broken("the response is not a commit response")
        except Failure as failure:
            if not failure.may_be_done or not self._writes:
                raise self._error_of(failure) from None
            reply = await self._ask_for_outcome()
        self._scope.note(self._head, reply)

    async def _ask_for_outcome(self) -> InteractResponse:
        """Commits nothing under the same id. The server then tells of the lost commit, or shuts it out for good."""
        write = Write(self._scope.core.ids, self._head.call, self._head.call.request_id)
        write.doubt()
        is_ambiguous = False

        async def attempt(link: Link, seconds: float) -> InteractResponse:
            nonlocal is_ambiguous
            # The connection may be the one that just broke, and a question that is lost there spoils the next.
            await link.prove(seconds / 2)
            with closing(self._open(link)) as stream:
                stream.send(COMMIT)
                try:
                    reply = await stream.read(min(seconds, self._deadline - monotonic()))
                except Failure as failure:
                    is_ambiguous |= failure.may_be_done
                    raise
            if not reply.committed or (reply.repeated_request and is_ambiguous):
                raise Failure(UnavailableError, "the id may belong to an earlier status check", may_pass=False)
            return reply

        reply = await self._scope.core.call(attempt, self._deadline, 0, write)
        if not reply.repeated_request:
            raise UnavailableError("the commit did not arrive; nothing was written")
        return reply

    def _end(self) -> None:
        self._error = ClosedError("the transaction has ended; use it only within its function")
        if self._stream:
            self._stream.close()


async def transact[T](scope: Scope, function: Callable[[Transaction], Awaitable[T]], deadline: float) -> T:
    runs = 0
    while True:
        runs += 1
        transaction = Transaction(scope, deadline)
        try:
            result = await function(transaction)
            await transaction._commit()
            return result
        except Exception:
            # The function may have turned the transaction's error into one of its own.
            if not isinstance(error := transaction._error, (ConflictError, *PASSING_ERRORS)):
                raise
        finally:
            transaction._end()
        if await scope.core.closing.wait(min(backoff(runs - 1), deadline - monotonic())):
            raise ClosedError(CLOSED)
        if monotonic() + REPEAT_SECONDS_MIN >= deadline:
            error.attempts = runs
            raise error
