from . import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Condition(_message.Message):
    __slots__ = ["key", "test"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    TEST_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    test: _types_pb2.Test
    def __init__(self, key: _Optional[bytes] = ..., test: _Optional[_Union[_types_pb2.Test, _Mapping]] = ...) -> None: ...

class ExecuteRequest(_message.Message):
    __slots__ = ["call", "conditions", "otherwise", "then"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    OTHERWISE_FIELD_NUMBER: _ClassVar[int]
    THEN_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    conditions: _containers.RepeatedCompositeFieldContainer[Condition]
    otherwise: _containers.RepeatedCompositeFieldContainer[_types_pb2.Operation]
    then: _containers.RepeatedCompositeFieldContainer[_types_pb2.Operation]
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., conditions: _Optional[_Iterable[_Union[Condition, _Mapping]]] = ..., then: _Optional[_Iterable[_Union[_types_pb2.Operation, _Mapping]]] = ..., otherwise: _Optional[_Iterable[_Union[_types_pb2.Operation, _Mapping]]] = ...) -> None: ...

class ExecuteResponse(_message.Message):
    __slots__ = ["conditions_held", "outcomes", "repeated_request", "revision", "session"]
    CONDITIONS_HELD_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    REPEATED_REQUEST_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    conditions_held: bool
    outcomes: _containers.RepeatedCompositeFieldContainer[_types_pb2.Outcome]
    repeated_request: bool
    revision: int
    session: str
    def __init__(self, conditions_held: bool = ..., outcomes: _Optional[_Iterable[_Union[_types_pb2.Outcome, _Mapping]]] = ..., session: _Optional[str] = ..., revision: _Optional[int] = ..., repeated_request: bool = ...) -> None: ...

class InteractRequest(_message.Message):
    __slots__ = ["begin", "commit", "read", "scan", "write"]
    class Commit(_message.Message):
        __slots__ = []
        def __init__(self) -> None: ...
    class Read(_message.Message):
        __slots__ = ["keys"]
        KEYS_FIELD_NUMBER: _ClassVar[int]
        keys: _containers.RepeatedScalarFieldContainer[bytes]
        def __init__(self, keys: _Optional[_Iterable[bytes]] = ...) -> None: ...
    class Scan(_message.Message):
        __slots__ = ["limit", "range"]
        LIMIT_FIELD_NUMBER: _ClassVar[int]
        RANGE_FIELD_NUMBER: _ClassVar[int]
        limit: int
        range: _types_pb2.Range
        def __init__(self, range: _Optional[_Union[_types_pb2.Range, _Mapping]] = ..., limit: _Optional[int] = ...) -> None: ...
    class Write(_message.Message):
        __slots__ = ["operations"]
        OPERATIONS_FIELD_NUMBER: _ClassVar[int]
        operations: _containers.RepeatedCompositeFieldContainer[_types_pb2.Operation]
        def __init__(self, operations: _Optional[_Iterable[_Union[_types_pb2.Operation, _Mapping]]] = ...) -> None: ...
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    COMMIT_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    SCAN_FIELD_NUMBER: _ClassVar[int]
    WRITE_FIELD_NUMBER: _ClassVar[int]
    begin: _types_pb2.Call
    commit: InteractRequest.Commit
    read: InteractRequest.Read
    scan: InteractRequest.Scan
    write: InteractRequest.Write
    def __init__(self, begin: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., read: _Optional[_Union[InteractRequest.Read, _Mapping]] = ..., scan: _Optional[_Union[InteractRequest.Scan, _Mapping]] = ..., write: _Optional[_Union[InteractRequest.Write, _Mapping]] = ..., commit: _Optional[_Union[InteractRequest.Commit, _Mapping]] = ...) -> None: ...

class InteractResponse(_message.Message):
    __slots__ = ["committed", "records", "repeated_request", "rest", "session"]
    COMMITTED_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    REPEATED_REQUEST_FIELD_NUMBER: _ClassVar[int]
    REST_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    committed: bool
    records: _containers.RepeatedCompositeFieldContainer[_types_pb2.Record]
    repeated_request: bool
    rest: _types_pb2.Range
    session: str
    def __init__(self, records: _Optional[_Iterable[_Union[_types_pb2.Record, _Mapping]]] = ..., rest: _Optional[_Union[_types_pb2.Range, _Mapping]] = ..., committed: bool = ..., session: _Optional[str] = ..., repeated_request: bool = ...) -> None: ...

class SnapshotRequest(_message.Message):
    __slots__ = ["call", "range"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    range: _types_pb2.Range
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., range: _Optional[_Union[_types_pb2.Range, _Mapping]] = ...) -> None: ...

class SnapshotResponse(_message.Message):
    __slots__ = ["position"]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...
