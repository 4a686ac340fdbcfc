"""What calls return."""

from dataclasses import dataclass, field
from typing import Any, Literal

from ._errors import KVStoreError
from ._pb import types_pb2

EventKind = Literal["put", "delete", "expire", "clear", "unknown"]
FeedEventKind = Literal["put", "delete", "expire", "clear", "copy", "copied", "unknown"]


@dataclass(slots=True)
class Record:
    key: bytes
    value: bytes
    revision: int
    """Of its last change. Each shard counts its own revisions."""
    expires_at: float | None = None
    """In seconds since 1970."""
    lease: int | None = None
    value_type: str = field(default="", repr=False)
    """A Redis type such as "hash" or "list", whose value is empty. Empty for a string."""
    length: int = field(default=0, repr=False)
    """The number of elements of a collection."""


@dataclass(slots=True)
class Written:
    revision: int
    created: bool
    previous: Record | None
    """The record that was replaced, if the put asked for it."""


@dataclass(slots=True)
class Result:
    """Of one operation of `batch` or `execute`. Look at `error` first."""

    record: Record | None = None
    """What a get found, or what a write with `previous` replaced."""
    number: int = 0
    """The sum of an increment, or how many keys a delete removed."""
    revision: int = 0
    error: KVStoreError | None = None


@dataclass(slots=True)
class Outcome:
    held: bool
    """Whether all conditions held."""
    results: list[Result]


@dataclass(slots=True)
class Event:
    kind: EventKind
    key: bytes
    value: bytes
    revision: int
    position: str
    """A watch from here misses no later event. It may repeat the events that arrived together with this one."""
    end: bytes = b""
    """Of "clear", which deletes the keys from `key` up to this one. Empty: up to the last key."""
    more: bool = False
    """Whether the next event belongs to the same transaction."""
    value_type: str = field(default="", repr=False)
    """A Redis type such as "hash" or "list", whose value is empty. Empty for a string."""
    length: int = field(default=0, repr=False)
    """The number of elements of a collection."""


@dataclass(slots=True)
class FeedEvent:
    kind: FeedEventKind
    """A key of the first copy is a "copy", and "copied" ends that copy."""
    record: Record
    """Its key is empty for "copied"."""
    version: int
    """The timestamp of the change. An event is a repeat if its key has had a higher one."""
    site: str = ""
    """The site that made the change. Empty in a copy, and if the cluster has no site name."""
    end: bytes = b""
    """Of "clear", which deletes the keys from `record.key` up to but excluding this one. Empty: no upper bound."""
    more: bool = False
    """Whether the next event belongs to the same transaction."""
    items: list[Any] | None = None
    """The elements of a collection, if the feed delivers whole collections."""
    items_omitted: bool = False
    """Whether the collection is too large for `items`."""
    changes: list[dict[str, Any]] | None = None
    """The changes to the elements of a collection, to be applied in order, if the feed delivers changes."""
    part: int = 0
    """In such a feed, an event is a repeat unless (`version`, `part`) is higher than that of its key's last one."""
    incomplete: bool = False
    """Whether the collection has its new state only after further events with the same key and version."""


@dataclass(slots=True)
class FeedBatch:
    events: list[FeedEvent]
    """Never empty."""
    position: str
    """After the last event."""


@dataclass(slots=True)
class FeedInfo:
    name: str
    keyspace: str
    prefix: bytes
    state: Literal["active", "copying", "paused", "lost"]
    lag_seconds: float
    held_bytes: int
    epoch: int
    last_error: str | None


@dataclass(slots=True)
class QueryStats:
    index: str | None
    """The index that was used."""
    rows_read: int
    not_json: int
    """How many of the rows that were read are neither a JSON object nor a hash."""
    shards: int
    shards_scanned: int
    """The shards that were read without an index."""
    elapsed_seconds: float


@dataclass(slots=True)
class QueryPage:
    columns: list[str]
    rows: list[dict[str, Any]]
    """A string that is not UTF-8, such as a binary key, is `bytes`."""
    cursor: str | None
    """Pass it with the same query for the next page. None on the last page."""
    stats: QueryStats
    plan: str | None
    """With `explain`, in the place of rows: how the query would run."""
    warnings: list[str]
    """Values that this page could not read or use, and likely mistakes in the query."""


def record_of(record: types_pb2.Record) -> Record:
    expires_at, lease = record.expires_at_ms / 1000 or None, record.lease or None
    return Record(record.key, record.value, record.revision, expires_at, lease, record.value_type, record.length)
