from . import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BatchRequest(_message.Message):
    __slots__ = ["call", "number", "operations"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    number: int
    operations: _containers.RepeatedCompositeFieldContainer[_types_pb2.Operation]
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., operations: _Optional[_Iterable[_Union[_types_pb2.Operation, _Mapping]]] = ..., number: _Optional[int] = ...) -> None: ...

class BatchResponse(_message.Message):
    __slots__ = ["more", "number", "outcomes", "session"]
    MORE_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    more: bool
    number: int
    outcomes: _containers.RepeatedCompositeFieldContainer[_types_pb2.Outcome]
    session: str
    def __init__(self, number: _Optional[int] = ..., outcomes: _Optional[_Iterable[_Union[_types_pb2.Outcome, _Mapping]]] = ..., session: _Optional[str] = ..., more: bool = ...) -> None: ...

class DeleteRangeRequest(_message.Message):
    __slots__ = ["all", "call", "in_steps", "range"]
    ALL_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    IN_STEPS_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    all: bool
    call: _types_pb2.Call
    in_steps: bool
    range: _types_pb2.Range
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., range: _Optional[_Union[_types_pb2.Range, _Mapping]] = ..., all: bool = ..., in_steps: bool = ...) -> None: ...

class DeleteRangeResponse(_message.Message):
    __slots__ = ["deleted", "session"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    deleted: int
    session: str
    def __init__(self, deleted: _Optional[int] = ..., session: _Optional[str] = ...) -> None: ...

class DeleteRequest(_message.Message):
    __slots__ = ["call", "key", "only_if", "previous"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    ONLY_IF_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    key: bytes
    only_if: _types_pb2.Test
    previous: bool
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., key: _Optional[bytes] = ..., only_if: _Optional[_Union[_types_pb2.Test, _Mapping]] = ..., previous: bool = ...) -> None: ...

class DeleteResponse(_message.Message):
    __slots__ = ["deleted", "previous", "quorum", "repeated_request", "revision", "session"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    QUORUM_FIELD_NUMBER: _ClassVar[int]
    REPEATED_REQUEST_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    previous: _types_pb2.Record
    quorum: _types_pb2.QuorumWrite
    repeated_request: bool
    revision: int
    session: str
    def __init__(self, revision: _Optional[int] = ..., session: _Optional[str] = ..., deleted: bool = ..., previous: _Optional[_Union[_types_pb2.Record, _Mapping]] = ..., repeated_request: bool = ..., quorum: _Optional[_Union[_types_pb2.QuorumWrite, _Mapping]] = ...) -> None: ...

class GetRequest(_message.Message):
    __slots__ = ["call", "key", "position", "revision"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    key: bytes
    position: str
    revision: int
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., key: _Optional[bytes] = ..., revision: _Optional[int] = ..., position: _Optional[str] = ...) -> None: ...

class GetResponse(_message.Message):
    __slots__ = ["record", "session"]
    RECORD_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    record: _types_pb2.Record
    session: str
    def __init__(self, record: _Optional[_Union[_types_pb2.Record, _Mapping]] = ..., session: _Optional[str] = ...) -> None: ...

class PutRequest(_message.Message):
    __slots__ = ["call", "key", "lease", "only_if", "previous", "ttl_ms", "value"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    ONLY_IF_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    key: bytes
    lease: int
    only_if: _types_pb2.Test
    previous: bool
    ttl_ms: int
    value: bytes
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., only_if: _Optional[_Union[_types_pb2.Test, _Mapping]] = ..., previous: bool = ..., lease: _Optional[int] = ...) -> None: ...

class PutResponse(_message.Message):
    __slots__ = ["created", "previous", "quorum", "repeated_request", "revision", "session"]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    QUORUM_FIELD_NUMBER: _ClassVar[int]
    REPEATED_REQUEST_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    created: bool
    previous: _types_pb2.Record
    quorum: _types_pb2.QuorumWrite
    repeated_request: bool
    revision: int
    session: str
    def __init__(self, revision: _Optional[int] = ..., session: _Optional[str] = ..., created: bool = ..., previous: _Optional[_Union[_types_pb2.Record, _Mapping]] = ..., repeated_request: bool = ..., quorum: _Optional[_Union[_types_pb2.QuorumWrite, _Mapping]] = ...) -> None: ...

class ScanRequest(_message.Message):
    __slots__ = ["call", "count_only", "keys_only", "limit", "position", "range", "reverse", "revision"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    COUNT_ONLY_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    REVERSE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    count_only: bool
    keys_only: bool
    limit: int
    position: str
    range: _types_pb2.Range
    reverse: bool
    revision: int
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., range: _Optional[_Union[_types_pb2.Range, _Mapping]] = ..., limit: _Optional[int] = ..., keys_only: bool = ..., reverse: bool = ..., count_only: bool = ..., revision: _Optional[int] = ..., position: _Optional[str] = ...) -> None: ...

class ScanResponse(_message.Message):
    __slots__ = ["count", "records", "rest", "revision", "session"]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    REST_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    count: int
    records: _containers.RepeatedCompositeFieldContainer[_types_pb2.Record]
    rest: _types_pb2.Range
    revision: int
    session: str
    def __init__(self, records: _Optional[_Iterable[_Union[_types_pb2.Record, _Mapping]]] = ..., session: _Optional[str] = ..., count: _Optional[int] = ..., revision: _Optional[int] = ..., rest: _Optional[_Union[_types_pb2.Range, _Mapping]] = ...) -> None: ...
