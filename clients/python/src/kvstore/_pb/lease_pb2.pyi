from . import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetLeaseRequest(_message.Message):
    __slots__ = ["call", "keys", "keys_from", "lease"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    KEYS_FROM_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    keys: bool
    keys_from: bytes
    lease: int
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., lease: _Optional[int] = ..., keys: bool = ..., keys_from: _Optional[bytes] = ...) -> None: ...

class GetLeaseResponse(_message.Message):
    __slots__ = ["keys", "lease"]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    lease: Lease
    def __init__(self, lease: _Optional[_Union[Lease, _Mapping]] = ..., keys: _Optional[_Iterable[bytes]] = ...) -> None: ...

class GrantLeaseRequest(_message.Message):
    __slots__ = ["call", "ttl_ms"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    ttl_ms: int
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class GrantLeaseResponse(_message.Message):
    __slots__ = ["lease"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    lease: int
    def __init__(self, lease: _Optional[int] = ...) -> None: ...

class KeepLeaseRequest(_message.Message):
    __slots__ = ["call", "leases"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    LEASES_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    leases: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., leases: _Optional[_Iterable[int]] = ...) -> None: ...

class KeepLeaseResponse(_message.Message):
    __slots__ = ["gone", "kept"]
    GONE_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    gone: _containers.RepeatedScalarFieldContainer[int]
    kept: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, kept: _Optional[_Iterable[int]] = ..., gone: _Optional[_Iterable[int]] = ...) -> None: ...

class Lease(_message.Message):
    __slots__ = ["lease", "left_ms", "ttl_ms"]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    LEFT_MS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    lease: int
    left_ms: int
    ttl_ms: int
    def __init__(self, lease: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., left_ms: _Optional[int] = ...) -> None: ...

class ListLeasesRequest(_message.Message):
    __slots__ = ["call"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ...) -> None: ...

class ListLeasesResponse(_message.Message):
    __slots__ = ["leases"]
    LEASES_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedCompositeFieldContainer[Lease]
    def __init__(self, leases: _Optional[_Iterable[_Union[Lease, _Mapping]]] = ...) -> None: ...

class RevokeLeaseRequest(_message.Message):
    __slots__ = ["call", "lease"]
    CALL_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    call: _types_pb2.Call
    lease: int
    def __init__(self, call: _Optional[_Union[_types_pb2.Call, _Mapping]] = ..., lease: _Optional[int] = ...) -> None: ...

class RevokeLeaseResponse(_message.Message):
    __slots__ = ["session"]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    session: str
    def __init__(self, session: _Optional[str] = ...) -> None: ...
