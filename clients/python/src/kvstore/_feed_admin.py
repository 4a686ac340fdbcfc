"""Creates, describes and changes feeds through the admin API."""

import base64
import json
from typing import Any

from ._core import Core
from ._errors import InternalError
from ._link import INVOKE
from ._operations import WrongTypeError
from ._pb import admin_pb2
from ._results import FeedInfo
from ._writes import WriteWithoutId

NOT_IDEMPOTENT = {"skipFeed", "resetFeed", "dropFeed"}


def feed_name_of(name: str) -> str:
    if not isinstance(name, str):
        raise WrongTypeError(f"the name of a feed must be str, not {type(name).__name__}")
    return name


async def administer(core: Core, operation: str, timeout: float | None, **fields: object) -> Any:
    """Leaves out the fields that are None. Returns: the operation's result."""
    deadline = core.deadline(timeout)
    text = json.dumps({name: value for name, value in fields.items() if value is not None})
    request = admin_pb2.InvokeRequest(operation=operation, fields_json=text)
    write = WriteWithoutId(core.ids) if operation in NOT_IDEMPOTENT else None
    reply = await core.call(lambda link, seconds: link.call(INVOKE, request, seconds), deadline, write=write)
    try:
        return json.loads(reply.result_json or "{}")
    except ValueError as error:
        raise InternalError(f"the result of {operation} is malformed: {error}") from None


def info_of(feed: dict[str, Any]) -> FeedInfo:
    return FeedInfo(
        name=feed["name"],
        keyspace=feed["keyspace"],
        prefix=base64.b64decode(feed.get("prefix_base64", "")) or feed.get("prefix", "").encode(),
        state=feed["state"],
        lag_seconds=feed["lag_seconds"],
        held_bytes=feed["held_bytes"],
        epoch=feed["epoch"],
        last_error=feed.get("last_error"),
    )
