"""What calls raise. The codes are the same in the clients of all languages."""


class KVStoreError(Exception):
    """The base of all errors. `node` is the address of the last attempt."""

    code = "KVSTORE-1000"
    request_id: str | None = None
    attempts = 0
    node: str | None = None


class ConflictError(KVStoreError):
    """A condition did not hold, or a transaction met conflicts until its deadline. Nothing was written."""

    code = "KVSTORE-1002"
    revision = 0
    """The key's revision, or 0 when it is absent."""


class UnavailableError(KVStoreError, ConnectionError):
    """No node took the call until its deadline. Nothing was written."""

    code = "KVSTORE-1003"


class DeadlineExceededError(KVStoreError, TimeoutError):
    """Time ran out. Nothing was written."""

    code = "KVSTORE-1004"


class UnknownOutcomeError(KVStoreError):
    """The write may have been done. The same call with this error's `request_id` does it at most once."""

    code = "KVSTORE-1005"


class UnauthenticatedError(KVStoreError):
    """The login is missing, wrong or expired."""

    code = "KVSTORE-1006"


class PermissionDeniedError(KVStoreError):
    """The user lacks a right."""

    code = "KVSTORE-1007"


class InvalidArgumentError(KVStoreError, ValueError):
    """An argument is wrong, or does not suit the value that is stored."""

    code = "KVSTORE-1008"


class TooLargeError(KVStoreError):
    """A key, a value or a request is above its limit."""

    code = "KVSTORE-1009"


class BusyError(KVStoreError):
    """The server or the client is full. Nothing was written."""

    code = "KVSTORE-1010"


class CompactedError(KVStoreError):
    """The keyspace's history no longer holds what a watch or a scan needs. Read anew."""

    code = "KVSTORE-1011"


class LeaseLostError(KVStoreError):
    """The lease or lock has ended."""

    code = "KVSTORE-1012"


class ClosedError(KVStoreError):
    """The client is closed, or cannot work in this process or event loop."""

    code = "KVSTORE-1013"


class UnsupportedError(KVStoreError):
    """The server is too old for this call, or the keyspace does not offer it."""

    code = "KVSTORE-1014"


class InternalError(KVStoreError):
    """The server has failed, or gave a reason that this version does not know."""

    code = "KVSTORE-1015"


class ReadOnlyError(KVStoreError):
    """The key is a read-only copy from another site. Write it there. Nothing was written."""

    code = "KVSTORE-1017"
