from . import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Event(_message.Message):
    __slots__ = ["end", "kind", "more", "record"]
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    END_FIELD_NUMBER: _ClassVar[int]
    KIND_CLEAR: Event.Kind
    KIND_DELETE: Event.Kind
    KIND_EXPIRE: Event.Kind
    KIND_FIELD_NUMBER: _ClassVar[int]
    KIND_PUT: Event.Kind
    KIND_UNSPECIFIED: Event.Kind
    MORE_FIELD_NUMBER: _ClassVar[int]
    RECORD_FIELD_NUMBER: _ClassVar[int]
    end: bytes
    kind: Event.Kind
    more: bool
    record: _types_pb2.Record
    def __init__(self, kind: _Optional[_Union[Event.Kind, str]] = ..., record: _Optional[_Union[_types_pb2.Record, _Mapping]] = ..., end: _Optional[bytes] = ..., more: bool = ...) -> None: ...

class WatchRequest(_message.Message):
    __slots__ = ["cancel", "mark", "start", "watch"]
    class Cancel(_message.Message):
        __slots__ = []
        def __init__(self) -> None: ...
    class Start(_message.Message):
        __slots__ = ["call", "key", "position", "range", "revision"]
        CALL_FIELD_NUMBER: _ClassVar[int]
        KEY_FIELD_NUMBER: _ClassVar[int]
        POSITION_FIELD_NUMBER: _ClassVar[int]
        RANGE_FIELD_NUMBER: _ClassVar[int]
        REVISION_FIELD_NUMBER: _ClassVar[int]
        call: _types_pb2.Call
        key: bytes
        position: str
        range: _types_pb2.Range
        revision: int
        def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., key: _Optional[bytes] = ..., range: _Optional[_Union[_types_pb2.Range, _Mapping]] = ..., position: _Optional[str] = ..., revision: _Optional[int] = ...) -> None: ...
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    MARK_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    WATCH_FIELD_NUMBER: _ClassVar[int]
    cancel: WatchRequest.Cancel
    mark: int
    start: WatchRequest.Start
    watch: int
    def __init__(self, watch: _Optional[int] = ..., start: _Optional[_Union[WatchRequest.Start, _Mapping]] = ..., cancel: _Optional[_Union[WatchRequest.Cancel, _Mapping]] = ..., mark: _Optional[int] = ...) -> None: ...

class WatchResponse(_message.Message):
    __slots__ = ["ended", "error", "events", "mark", "position", "started", "watch"]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    MARK_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    WATCH_FIELD_NUMBER: _ClassVar[int]
    ended: bool
    error: _types_pb2.Error
    events: _containers.RepeatedCompositeFieldContainer[Event]
    mark: int
    position: str
    started: bool
    watch: int
    def __init__(self, watch: _Optional[int] = ..., events: _Optional[_Iterable[_Union[Event, _Mapping]]] = ..., position: _Optional[str] = ..., started: bool = ..., mark: _Optional[int] = ..., ended: bool = ..., error: _Optional[_Union[_types_pb2.Error, _Mapping]] = ...) -> None: ...
