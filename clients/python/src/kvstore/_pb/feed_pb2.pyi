from . import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AcknowledgeFeedRequest(_message.Message):
    __slots__ = ["epoch", "name", "position"]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    epoch: int
    name: str
    position: str
    def __init__(self, name: _Optional[str] = ..., epoch: _Optional[int] = ..., position: _Optional[str] = ...) -> None: ...

class AcknowledgeFeedResponse(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class FeedEvent(_message.Message):
    __slots__ = ["changes_json", "end", "incomplete", "items_json", "items_omitted", "kind", "more", "part", "record", "site", "version"]
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    CHANGES_JSON_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    ITEMS_JSON_FIELD_NUMBER: _ClassVar[int]
    ITEMS_OMITTED_FIELD_NUMBER: _ClassVar[int]
    KIND_CLEAR: FeedEvent.Kind
    KIND_COPIED: FeedEvent.Kind
    KIND_COPY: FeedEvent.Kind
    KIND_DELETE: FeedEvent.Kind
    KIND_EXPIRE: FeedEvent.Kind
    KIND_FIELD_NUMBER: _ClassVar[int]
    KIND_PUT: FeedEvent.Kind
    KIND_UNSPECIFIED: FeedEvent.Kind
    MORE_FIELD_NUMBER: _ClassVar[int]
    PART_FIELD_NUMBER: _ClassVar[int]
    RECORD_FIELD_NUMBER: _ClassVar[int]
    SITE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    changes_json: str
    end: bytes
    incomplete: bool
    items_json: str
    items_omitted: bool
    kind: FeedEvent.Kind
    more: bool
    part: int
    record: _types_pb2.Record
    site: str
    version: int
    def __init__(self, kind: _Optional[_Union[FeedEvent.Kind, str]] = ..., record: _Optional[_Union[_types_pb2.Record, _Mapping]] = ..., end: _Optional[bytes] = ..., more: bool = ..., version: _Optional[int] = ..., site: _Optional[str] = ..., items_json: _Optional[str] = ..., items_omitted: bool = ..., changes_json: _Optional[str] = ..., part: _Optional[int] = ..., incomplete: bool = ...) -> None: ...

class ReadFeedRequest(_message.Message):
    __slots__ = ["epoch", "expand_clear", "name", "position", "until"]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    EXPAND_CLEAR_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    epoch: int
    expand_clear: bool
    name: str
    position: str
    until: str
    def __init__(self, name: _Optional[str] = ..., position: _Optional[str] = ..., expand_clear: bool = ..., epoch: _Optional[int] = ..., until: _Optional[str] = ...) -> None: ...

class ReadFeedResponse(_message.Message):
    __slots__ = ["cluster_id", "epoch", "events", "generation", "position"]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    epoch: int
    events: _containers.RepeatedCompositeFieldContainer[FeedEvent]
    generation: str
    position: str
    def __init__(self, events: _Optional[_Iterable[_Union[FeedEvent, _Mapping]]] = ..., position: _Optional[str] = ..., epoch: _Optional[int] = ..., cluster_id: _Optional[str] = ..., generation: _Optional[str] = ...) -> None: ...
