from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

CONSISTENCY_ALL: Consistency
CONSISTENCY_BOUNDED: Consistency
CONSISTENCY_CAUSAL: Consistency
CONSISTENCY_EVENTUAL: Consistency
CONSISTENCY_LINEARIZABLE: Consistency
CONSISTENCY_ONE: Consistency
CONSISTENCY_QUORUM: Consistency
CONSISTENCY_UNSPECIFIED: Consistency
DESCRIPTOR: _descriptor.FileDescriptor
EFFECT_DONE: Effect
EFFECT_NONE: Effect
EFFECT_UNKNOWN: Effect
EFFECT_UNSPECIFIED: Effect
REASON_ALREADY_EXISTS: Reason
REASON_COMPACTED: Reason
REASON_CONFLICT: Reason
REASON_CORRUPTION: Reason
REASON_DEADLINE_EXCEEDED: Reason
REASON_DISK_FULL: Reason
REASON_FUTURE_REVISION: Reason
REASON_INTERNAL: Reason
REASON_INVALID_ARGUMENT: Reason
REASON_LOCKED: Reason
REASON_MEMORY_FULL: Reason
REASON_NOT_FOUND: Reason
REASON_NO_LEASE: Reason
REASON_OUT_OF_RANGE: Reason
REASON_OVERLOADED: Reason
REASON_PERMISSION_DENIED: Reason
REASON_READ_ONLY: Reason
REASON_TOO_LARGE: Reason
REASON_UNAUTHENTICATED: Reason
REASON_UNAVAILABLE: Reason
REASON_UNIMPLEMENTED: Reason
REASON_UNSPECIFIED: Reason
REASON_WRONG_TYPE: Reason

class Call(_message.Message):
    __slots__ = ["consistency", "keyspace", "max_staleness_ms", "request_id", "sessions"]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    KEYSPACE_FIELD_NUMBER: _ClassVar[int]
    MAX_STALENESS_MS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    consistency: Consistency
    keyspace: str
    max_staleness_ms: int
    request_id: str
    sessions: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, keyspace: _Optional[str] = ..., sessions: _Optional[_Iterable[str]] = ..., consistency: _Optional[_Union[Consistency, str]] = ..., max_staleness_ms: _Optional[int] = ..., request_id: _Optional[str] = ...) -> None: ...

class Error(_message.Message):
    __slots__ = ["effect", "failed_operation", "message", "reason", "retry_after_ms", "revision"]
    EFFECT_FIELD_NUMBER: _ClassVar[int]
    FAILED_OPERATION_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    effect: Effect
    failed_operation: FailedOperation
    message: str
    reason: Reason
    retry_after_ms: int
    revision: int
    def __init__(self, reason: _Optional[_Union[Reason, str]] = ..., message: _Optional[str] = ..., effect: _Optional[_Union[Effect, str]] = ..., revision: _Optional[int] = ..., retry_after_ms: _Optional[int] = ..., failed_operation: _Optional[_Union[FailedOperation, _Mapping]] = ...) -> None: ...

class FailedOperation(_message.Message):
    __slots__ = ["index", "otherwise"]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    OTHERWISE_FIELD_NUMBER: _ClassVar[int]
    index: int
    otherwise: bool
    def __init__(self, otherwise: bool = ..., index: _Optional[int] = ...) -> None: ...

class Operation(_message.Message):
    __slots__ = ["append", "increment", "key", "only_if", "previous", "put", "read", "remove"]
    class Put(_message.Message):
        __slots__ = ["lease", "ttl_ms", "value"]
        LEASE_FIELD_NUMBER: _ClassVar[int]
        TTL_MS_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        lease: int
        ttl_ms: int
        value: bytes
        def __init__(self, value: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., lease: _Optional[int] = ...) -> None: ...
    class Read(_message.Message):
        __slots__ = []
        def __init__(self) -> None: ...
    class Remove(_message.Message):
        __slots__ = []
        def __init__(self) -> None: ...
    APPEND_FIELD_NUMBER: _ClassVar[int]
    INCREMENT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    ONLY_IF_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    PUT_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    append: bytes
    increment: int
    key: bytes
    only_if: Test
    previous: bool
    put: Operation.Put
    read: Operation.Read
    remove: Operation.Remove
    def __init__(self, key: _Optional[bytes] = ..., read: _Optional[_Union[Operation.Read, _Mapping]] = ..., put: _Optional[_Union[Operation.Put, _Mapping]] = ..., remove: _Optional[_Union[Operation.Remove, _Mapping]] = ..., increment: _Optional[int] = ..., append: _Optional[bytes] = ..., only_if: _Optional[_Union[Test, _Mapping]] = ..., previous: bool = ...) -> None: ...

class Outcome(_message.Message):
    __slots__ = ["changed", "error", "index", "number", "record", "revision", "stand_in"]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    RECORD_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    STAND_IN_FIELD_NUMBER: _ClassVar[int]
    changed: bool
    error: Error
    index: int
    number: int
    record: Record
    revision: int
    stand_in: bool
    def __init__(self, index: _Optional[int] = ..., record: _Optional[_Union[Record, _Mapping]] = ..., number: _Optional[int] = ..., changed: bool = ..., revision: _Optional[int] = ..., error: _Optional[_Union[Error, _Mapping]] = ..., stand_in: bool = ...) -> None: ...

class QuorumWrite(_message.Message):
    __slots__ = ["level", "stand_in", "version", "warning"]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    STAND_IN_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    level: Consistency
    stand_in: bool
    version: int
    warning: str
    def __init__(self, version: _Optional[int] = ..., level: _Optional[_Union[Consistency, str]] = ..., stand_in: bool = ..., warning: _Optional[str] = ...) -> None: ...

class Range(_message.Message):
    __slots__ = ["cursor", "end", "prefix", "start"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    cursor: int
    end: bytes
    prefix: bytes
    start: bytes
    def __init__(self, prefix: _Optional[bytes] = ..., start: _Optional[bytes] = ..., end: _Optional[bytes] = ..., cursor: _Optional[int] = ...) -> None: ...

class Record(_message.Message):
    __slots__ = ["create_revision", "expires_at_ms", "key", "lease", "length", "revision", "value", "value_type", "version_count"]
    CREATE_REVISION_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VALUE_TYPE_FIELD_NUMBER: _ClassVar[int]
    VERSION_COUNT_FIELD_NUMBER: _ClassVar[int]
    create_revision: int
    expires_at_ms: int
    key: bytes
    lease: int
    length: int
    revision: int
    value: bytes
    value_type: str
    version_count: int
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., revision: _Optional[int] = ..., create_revision: _Optional[int] = ..., version_count: _Optional[int] = ..., expires_at_ms: _Optional[int] = ..., lease: _Optional[int] = ..., value_type: _Optional[str] = ..., length: _Optional[int] = ...) -> None: ...

class Test(_message.Message):
    __slots__ = ["present", "revision", "value", "version_count"]
    PRESENT_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_COUNT_FIELD_NUMBER: _ClassVar[int]
    present: bool
    revision: int
    value: bytes
    version_count: int
    def __init__(self, present: bool = ..., revision: _Optional[int] = ..., value: _Optional[bytes] = ..., version_count: _Optional[int] = ...) -> None: ...

class Consistency(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Effect(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
