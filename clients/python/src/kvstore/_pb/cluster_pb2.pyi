from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AddNodeRequest(_message.Message):
    __slots__ = ["learner", "name"]
    LEARNER_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    learner: bool
    name: str
    def __init__(self, name: _Optional[str] = ..., learner: bool = ...) -> None: ...

class AddNodeResponse(_message.Message):
    __slots__ = ["id", "join"]
    ID_FIELD_NUMBER: _ClassVar[int]
    JOIN_FIELD_NUMBER: _ClassVar[int]
    id: int
    join: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[int] = ..., join: _Optional[_Iterable[str]] = ...) -> None: ...

class ChangeNodeRequest(_message.Message):
    __slots__ = ["change", "node", "wait_ms"]
    class Change(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    CHANGE_DECOMMISSION: ChangeNodeRequest.Change
    CHANGE_DRAIN: ChangeNodeRequest.Change
    CHANGE_FIELD_NUMBER: _ClassVar[int]
    CHANGE_PROMOTE: ChangeNodeRequest.Change
    CHANGE_RECOMMISSION: ChangeNodeRequest.Change
    CHANGE_REMOVE: ChangeNodeRequest.Change
    CHANGE_UNDRAIN: ChangeNodeRequest.Change
    CHANGE_UNSPECIFIED: ChangeNodeRequest.Change
    NODE_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    change: ChangeNodeRequest.Change
    node: str
    wait_ms: int
    def __init__(self, node: _Optional[str] = ..., change: _Optional[_Union[ChangeNodeRequest.Change, str]] = ..., wait_ms: _Optional[int] = ...) -> None: ...

class ChangeNodeResponse(_message.Message):
    __slots__ = ["progress"]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    progress: Progress
    def __init__(self, progress: _Optional[_Union[Progress, _Mapping]] = ...) -> None: ...

class EndUpgradeRequest(_message.Message):
    __slots__ = ["wait_ms"]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    wait_ms: int
    def __init__(self, wait_ms: _Optional[int] = ...) -> None: ...

class EndUpgradeResponse(_message.Message):
    __slots__ = ["upgrade"]
    UPGRADE_FIELD_NUMBER: _ClassVar[int]
    upgrade: Upgrade
    def __init__(self, upgrade: _Optional[_Union[Upgrade, _Mapping]] = ...) -> None: ...

class GetUpgradeRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class GetUpgradeResponse(_message.Message):
    __slots__ = ["upgrade"]
    UPGRADE_FIELD_NUMBER: _ClassVar[int]
    upgrade: Upgrade
    def __init__(self, upgrade: _Optional[_Union[Upgrade, _Mapping]] = ...) -> None: ...

class ListNodesRequest(_message.Message):
    __slots__ = ["versions"]
    VERSIONS_FIELD_NUMBER: _ClassVar[int]
    versions: bool
    def __init__(self, versions: bool = ...) -> None: ...

class ListNodesResponse(_message.Message):
    __slots__ = ["nodes", "unconfirmed"]
    NODES_FIELD_NUMBER: _ClassVar[int]
    UNCONFIRMED_FIELD_NUMBER: _ClassVar[int]
    nodes: _containers.RepeatedCompositeFieldContainer[Node]
    unconfirmed: str
    def __init__(self, nodes: _Optional[_Iterable[_Union[Node, _Mapping]]] = ..., unconfirmed: _Optional[str] = ...) -> None: ...

class ListShardsRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ListShardsResponse(_message.Message):
    __slots__ = ["shards", "unconfirmed"]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    UNCONFIRMED_FIELD_NUMBER: _ClassVar[int]
    shards: _containers.RepeatedCompositeFieldContainer[Shard]
    unconfirmed: str
    def __init__(self, shards: _Optional[_Iterable[_Union[Shard, _Mapping]]] = ..., unconfirmed: _Optional[str] = ...) -> None: ...

class MoveLeaderRequest(_message.Message):
    __slots__ = ["automatic", "node", "shard", "wait_ms"]
    AUTOMATIC_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    automatic: bool
    node: str
    shard: int
    wait_ms: int
    def __init__(self, shard: _Optional[int] = ..., node: _Optional[str] = ..., automatic: bool = ..., wait_ms: _Optional[int] = ...) -> None: ...

class MoveLeaderResponse(_message.Message):
    __slots__ = ["progress"]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    progress: Progress
    def __init__(self, progress: _Optional[_Union[Progress, _Mapping]] = ...) -> None: ...

class MoveShardRequest(_message.Message):
    __slots__ = ["automatic", "shard", "to", "wait_ms"]
    AUTOMATIC_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    automatic: bool
    shard: int
    to: str
    wait_ms: int
    def __init__(self, shard: _Optional[int] = ..., to: _Optional[str] = ..., automatic: bool = ..., wait_ms: _Optional[int] = ..., **kwargs) -> None: ...

class MoveShardResponse(_message.Message):
    __slots__ = ["progress"]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    progress: Progress
    def __init__(self, progress: _Optional[_Union[Progress, _Mapping]] = ...) -> None: ...

class Node(_message.Message):
    __slots__ = ["damaged", "disk", "grpc_address", "http_address", "id", "leaders", "learner", "liveness", "name", "peer_address", "replicas", "resp_address", "state", "version", "zone"]
    DAMAGED_FIELD_NUMBER: _ClassVar[int]
    DISK_FIELD_NUMBER: _ClassVar[int]
    GRPC_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    HTTP_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LEADERS_FIELD_NUMBER: _ClassVar[int]
    LEARNER_FIELD_NUMBER: _ClassVar[int]
    LIVENESS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PEER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    RESP_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    damaged: int
    disk: str
    grpc_address: str
    http_address: str
    id: int
    leaders: int
    learner: bool
    liveness: str
    name: str
    peer_address: str
    replicas: int
    resp_address: str
    state: str
    version: str
    zone: str
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., state: _Optional[str] = ..., liveness: _Optional[str] = ..., learner: bool = ..., zone: _Optional[str] = ..., grpc_address: _Optional[str] = ..., http_address: _Optional[str] = ..., resp_address: _Optional[str] = ..., peer_address: _Optional[str] = ..., replicas: _Optional[int] = ..., leaders: _Optional[int] = ..., damaged: _Optional[int] = ..., disk: _Optional[str] = ..., version: _Optional[str] = ...) -> None: ...

class Progress(_message.Message):
    __slots__ = ["done", "left", "node"]
    DONE_FIELD_NUMBER: _ClassVar[int]
    LEFT_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    done: bool
    left: _containers.RepeatedScalarFieldContainer[str]
    node: int
    def __init__(self, done: bool = ..., left: _Optional[_Iterable[str]] = ..., node: _Optional[int] = ...) -> None: ...

class Shard(_message.Message):
    __slots__ = ["end", "epoch", "id", "keyspace", "leader", "learners", "preferred_leader", "start", "voters", "wanted"]
    END_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KEYSPACE_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    LEARNERS_FIELD_NUMBER: _ClassVar[int]
    PREFERRED_LEADER_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    WANTED_FIELD_NUMBER: _ClassVar[int]
    end: bytes
    epoch: int
    id: int
    keyspace: str
    leader: int
    learners: _containers.RepeatedScalarFieldContainer[int]
    preferred_leader: int
    start: bytes
    voters: _containers.RepeatedScalarFieldContainer[int]
    wanted: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, id: _Optional[int] = ..., keyspace: _Optional[str] = ..., start: _Optional[bytes] = ..., end: _Optional[bytes] = ..., epoch: _Optional[int] = ..., voters: _Optional[_Iterable[int]] = ..., learners: _Optional[_Iterable[int]] = ..., leader: _Optional[int] = ..., preferred_leader: _Optional[int] = ..., wanted: _Optional[_Iterable[int]] = ...) -> None: ...

class Upgrade(_message.Message):
    __slots__ = ["can_end", "level", "members", "next_level", "progress"]
    class Member(_message.Message):
        __slots__ = ["error", "id", "level", "name", "version"]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        ID_FIELD_NUMBER: _ClassVar[int]
        LEVEL_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        VERSION_FIELD_NUMBER: _ClassVar[int]
        error: str
        id: int
        level: int
        name: str
        version: str
        def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., version: _Optional[str] = ..., level: _Optional[int] = ..., error: _Optional[str] = ...) -> None: ...
    CAN_END_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    NEXT_LEVEL_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    can_end: bool
    level: int
    members: _containers.RepeatedCompositeFieldContainer[Upgrade.Member]
    next_level: int
    progress: Progress
    def __init__(self, level: _Optional[int] = ..., next_level: _Optional[int] = ..., can_end: bool = ..., progress: _Optional[_Union[Progress, _Mapping]] = ..., members: _Optional[_Iterable[_Union[Upgrade.Member, _Mapping]]] = ...) -> None: ...
