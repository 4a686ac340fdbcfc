"""Deletes or counts the keys with a prefix."""

from ._errors import InvalidArgumentError
from ._link import DELETE_RANGE, SCAN
from ._operations import Consistency, Data, WrongTypeError, bytes_of
from ._pb import kv_pb2, types_pb2
from ._scope import Scope


async def delete_prefix(
    scope: Scope, prefix: Data, deadline: float, level: Consistency | None, request_id: str | None, *, dry_run: bool
) -> int:
    keys = types_pb2.Range(prefix=bytes_of(prefix, "prefix"))
    if not keys.prefix:
        raise InvalidArgumentError(
            "the prefix is empty; to delete every key, use the Redis command FLUSHDB, or drop the keyspace"
        )
    if not isinstance(dry_run, bool):
        raise WrongTypeError(f"dry_run must be True or False, not {dry_run!r}")
    if dry_run:
        if request_id is not None:
            raise InvalidArgumentError("a dry run writes nothing, so it takes no request_id")
        scan = kv_pb2.ScanRequest(range=keys, count_only=True)
        scope.read(scan, level)
        page = await scope.core.call(lambda link, seconds: link.call(SCAN, scan, seconds), deadline)
        scope.note(scan, page)
        return page.count
    request = kv_pb2.DeleteRangeRequest(range=keys, in_steps=True)
    write = scope.write(request, request_id, level)
    reply = await scope.core.call(
        lambda link, seconds: link.call(DELETE_RANGE, request, seconds), deadline, request.ByteSize(), write
    )
    scope.note(request, reply)
    return reply.deleted
