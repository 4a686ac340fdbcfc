from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AdminOperation(_message.Message):
    __slots__ = ["fields", "help", "http_route", "name", "permission"]
    class Field(_message.Message):
        __slots__ = ["help", "name", "required", "type"]
        HELP_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        REQUIRED_FIELD_NUMBER: _ClassVar[int]
        TYPE_FIELD_NUMBER: _ClassVar[int]
        help: str
        name: str
        required: bool
        type: str
        def __init__(self, name: _Optional[str] = ..., type: _Optional[str] = ..., required: bool = ..., help: _Optional[str] = ...) -> None: ...
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    HELP_FIELD_NUMBER: _ClassVar[int]
    HTTP_ROUTE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PERMISSION_FIELD_NUMBER: _ClassVar[int]
    fields: _containers.RepeatedCompositeFieldContainer[AdminOperation.Field]
    help: str
    http_route: str
    name: str
    permission: str
    def __init__(self, name: _Optional[str] = ..., permission: _Optional[str] = ..., http_route: _Optional[str] = ..., help: _Optional[str] = ..., fields: _Optional[_Iterable[_Union[AdminOperation.Field, _Mapping]]] = ...) -> None: ...

class InvokeRequest(_message.Message):
    __slots__ = ["fields_json", "operation"]
    FIELDS_JSON_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    fields_json: str
    operation: str
    def __init__(self, operation: _Optional[str] = ..., fields_json: _Optional[str] = ...) -> None: ...

class InvokeResponse(_message.Message):
    __slots__ = ["result_json"]
    RESULT_JSON_FIELD_NUMBER: _ClassVar[int]
    result_json: str
    def __init__(self, result_json: _Optional[str] = ...) -> None: ...

class ListOperationsRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ListOperationsResponse(_message.Message):
    __slots__ = ["operations"]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    operations: _containers.RepeatedCompositeFieldContainer[AdminOperation]
    def __init__(self, operations: _Optional[_Iterable[_Union[AdminOperation, _Mapping]]] = ...) -> None: ...
