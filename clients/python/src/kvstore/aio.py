"""The client of kvstore for asyncio."""

from ._client import KVStoreClient
from ._errors import (
    BusyError,
    ClosedError,
    CompactedError,
    ConflictError,
    DeadlineExceededError,
    InternalError,
    InvalidArgumentError,
    KVStoreError,
    LeaseLostError,
    PermissionDeniedError,
    ReadOnlyError,
    TooLargeError,
    UnauthenticatedError,
    UnavailableError,
    UnknownOutcomeError,
    UnsupportedError,
)
from ._feed import FeedReader
from ._leases import Lease
from ._locks import Lock
from ._operations import (
    Condition,
    Consistency,
    Operation,
    absent,
    delete,
    get,
    has_revision,
    has_value,
    increment,
    present,
    put,
)
from ._results import Event, FeedBatch, FeedEvent, FeedInfo, Outcome, QueryPage, QueryStats, Record, Result, Written
from ._scan import Scan
from ._transaction import Transaction
from ._watch import Watch

__all__ = [
    "BusyError",
    "ClosedError",
    "CompactedError",
    "Condition",
    "ConflictError",
    "Consistency",
    "DeadlineExceededError",
    "Event",
    "FeedBatch",
    "FeedEvent",
    "FeedInfo",
    "FeedReader",
    "InternalError",
    "InvalidArgumentError",
    "KVStoreClient",
    "KVStoreError",
    "Lease",
    "LeaseLostError",
    "Lock",
    "Operation",
    "Outcome",
    "PermissionDeniedError",
    "QueryPage",
    "QueryStats",
    "ReadOnlyError",
    "Record",
    "Result",
    "Scan",
    "TooLargeError",
    "Transaction",
    "UnauthenticatedError",
    "UnavailableError",
    "UnknownOutcomeError",
    "UnsupportedError",
    "Watch",
    "Written",
    "absent",
    "delete",
    "get",
    "has_revision",
    "has_value",
    "increment",
    "present",
    "put",
]
