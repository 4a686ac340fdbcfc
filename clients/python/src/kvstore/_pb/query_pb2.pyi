from . import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class QueryRequest(_message.Message):
    __slots__ = ["call", "query_json"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    QUERY_JSON_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    query_json: str
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., query_json: _Optional[str] = ...) -> None: ...

class QueryResponse(_message.Message):
    __slots__ = ["columns", "cursor", "plan", "rows_json", "session", "stats", "warnings"]
    COLUMNS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    ROWS_JSON_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    STATS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    columns: _containers.RepeatedScalarFieldContainer[str]
    cursor: str
    plan: str
    rows_json: _containers.RepeatedScalarFieldContainer[str]
    session: str
    stats: QueryStats
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, columns: _Optional[_Iterable[str]] = ..., rows_json: _Optional[_Iterable[str]] = ..., cursor: _Optional[str] = ..., stats: _Optional[_Union[QueryStats, _Mapping]] = ..., plan: _Optional[str] = ..., session: _Optional[str] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class QueryStats(_message.Message):
    __slots__ = ["elapsed_us", "index", "not_json", "rows_read", "shards", "shards_scanned"]
    ELAPSED_US_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    NOT_JSON_FIELD_NUMBER: _ClassVar[int]
    ROWS_READ_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    SHARDS_SCANNED_FIELD_NUMBER: _ClassVar[int]
    elapsed_us: int
    index: str
    not_json: int
    rows_read: int
    shards: int
    shards_scanned: int
    def __init__(self, index: _Optional[str] = ..., rows_read: _Optional[int] = ..., not_json: _Optional[int] = ..., shards: _Optional[int] = ..., shards_scanned: _Optional[int] = ..., elapsed_us: _Optional[int] = ...) -> None: ...
