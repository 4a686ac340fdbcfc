"""The loads of ./dev bench scale, and the rows that compare them."""

import dataclasses
import enum


@dataclasses.dataclass(frozen=True)
class Layout:
    """A cluster, and the keyspace that is measured on it."""

    nodes: int = 3
    cores: int = 2
    database: int = 0
    shards: int = 1  # database 0 has one
    value_bytes: int = 100
    placement: str = "load"
    has_hashes: bool = False  # each key is a hash of one field, not a string
    has_lists: bool = False  # only the first and the last key exist, as lists of the first value
    has_weak_order: bool = False  # resp.pipeline_order is `shard`, in programs that have that setting

    @property
    def keyspace(self) -> str:
        return f"redis/{self.database}" if self.database else "default"


@dataclasses.dataclass(frozen=True)
class Load:
    layout: Layout
    call: str = "get"  # a name of `calls` in scaleload/main.go
    connections: int = 16  # to each node, on average
    depth: int = 16  # requests in flight on a connection
    is_routed: bool = False  # each Redis connection uses only the keys that its node leads
    warm_up_seconds: float = 0.3


class Scope(enum.Enum):
    """Whose CPU time counts."""

    CLUSTER = "all nodes"
    NODE = "busiest node"
    THREAD = "busiest thread"


@dataclasses.dataclass(frozen=True)
class Row:
    """The ratio of two loads. A cost must not exceed its target, and a capacity must reach it."""

    title: str
    load: str
    reference: str | None  # None: the same load on the baseline program
    target: float
    scope: Scope = Scope.CLUSTER
    is_capacity: bool = False


def sharded(shards: int) -> Layout:
    return Layout(database=1, shards=shards)


def with_nodes(nodes: int) -> Layout:
    return Layout(nodes=nodes, cores=1, database=1, shards=4 * nodes)


LARGE_VALUES = Layout(value_bytes=1000)
WRITE_DEPTHS = {"set": 16, "mix": 16, "script": 16, "mset": 1, "multi": 1, "script2": 1}

LOADS = {
    "get": Load(Layout()),
    "get-keyspace": Load(sharded(1)),
    **{f"get-{n}": Load(sharded(n)) for n in (16, 256)},
    "mget": Load(Layout(), "mget", depth=1),
    **{f"mget-{n}": Load(sharded(n), "mget", depth=1) for n in (16, 256)},
    "hget": Load(Layout(has_hashes=True), "hget"),
    "hget-16": Load(Layout(database=1, shards=16, has_hashes=True), "hget"),
    # The first seconds of a load sample more keys for the list of hot keys, which burdens the main core.
    **{f"cores-{n}": Load(Layout(cores=n, placement="spread"), depth=64, warm_up_seconds=2.5) for n in (1, 4)},
    # As the default placement behaves on a machine with a free CPU for each core.
    "cores-4-eager": Load(Layout(cores=4, placement="eager"), depth=64, warm_up_seconds=2.5),
    **{f"nodes-{n}": Load(with_nodes(n), depth=64) for n in (3, 5, 7)},
    **{f"routed-{n}": Load(with_nodes(n), depth=64, is_routed=True) for n in (3, 5, 7)},
    **{
        f"library-{n}": Load(with_nodes(n), "library-get", connections=1, depth=128, warm_up_seconds=2.5)
        for n in (3, 5, 7)
    },
    "grpc-get": Load(LARGE_VALUES, "grpc-get", connections=2),
    "grpc-scan": Load(LARGE_VALUES, "grpc-scan", connections=2, depth=8),
    "http-get": Load(LARGE_VALUES, "http-get", depth=1),
    "http-scan": Load(LARGE_VALUES, "http-scan", depth=1),
    **{call: Load(Layout(), call, depth=depth) for call, depth in WRITE_DEPTHS.items()},
    **{f"{call}-16": Load(sharded(16), call, depth=depth) for call, depth in WRITE_DEPTHS.items()},
    "set-256": Load(sharded(256), "set"),
    "hset": Load(Layout(has_hashes=True), "hset"),
    "hset-16": Load(Layout(database=1, shards=16, has_hashes=True), "hset"),
    **{f"lmove-{n}": Load(Layout(database=1, shards=n, has_lists=True), "lmove", 4, depth=1) for n in (1, 2)},
    **{f"{call}-16-weak": Load(Layout(database=1, shards=16, has_weak_order=True), call) for call in ("script", "mix")},
    **{
        f"set-cores-{n}": Load(
            Layout(cores=n, database=1, shards=16, placement="spread"), "set", depth=64, warm_up_seconds=2.5
        )
        for n in (1, 16)
    },
    **{f"set-nodes-{n}": Load(with_nodes(n), "set", depth=64) for n in (3, 5, 7)},
    **{
        f"put-library-{n}": Load(with_nodes(n), "library-put", connections=1, depth=128, warm_up_seconds=2.5)
        for n in (3, 5, 7)
    },
    "grpc-put": Load(LARGE_VALUES, "grpc-put", connections=2),
    **{call: Load(LARGE_VALUES, call, depth=1) for call in ("http-put", "http-batch", "http-transaction")},
}


def node_rows(title: str, family: str, targets: dict[int, float]) -> list[Row]:
    return [
        Row(f"{title}: {n} nodes against 3", f"{family}-{n}", f"{family}-3", target, Scope.NODE, is_capacity=True)
        for n, target in targets.items()
    ]


ROWS = [
    Row("GET: a second keyspace against `default`", "get-keyspace", "get", 1.5),
    Row("GET: 16 shards against 1", "get-16", "get", 1.5),
    Row("GET: 256 shards against 1", "get-256", "get", 2),
    Row("MGET of 10: 16 shards against 1", "mget-16", "mget", 1.5),
    Row("MGET of 10: 256 shards against 1", "mget-256", "mget", 2),
    Row("HGET: 16 shards against 1", "hget-16", "hget", 1.5),
    Row("GET: 4 cores against 1", "cores-4", "cores-1", 2, Scope.THREAD, is_capacity=True),
    Row("The same with connections placed by load", "cores-4-eager", "cores-1", 2, Scope.THREAD, is_capacity=True),
    *node_rows("GET at any node", "nodes", {5: 1, 7: 1.2}),
    *node_rows("GET at the leader", "routed", {5: 1.5, 7: 2}),
    *node_rows("Get of the Go library", "library", {5: 1.5, 7: 2}),
    Row("gRPC get of 1 KB against the baseline", "grpc-get", None, 0.5, Scope.NODE),
    Row("gRPC scan of 100 against the baseline", "grpc-scan", None, 0.7, Scope.NODE),
    Row("HTTP get of 1 KB against the baseline", "http-get", None, 0.7, Scope.NODE),
    Row("HTTP scan of 100 against the baseline", "http-scan", None, 0.5, Scope.NODE),
    Row("SET: 16 shards against 1", "set-16", "set", 1.5),
    Row("SET: 256 shards against 1", "set-256", "set", 3),
    Row("HSET: 16 shards against 1", "hset-16", "hset", 1.5),
    Row("Script of one key: 16 shards against 1", "script-16", "script", 1.5),
    Row("The same with the pipeline order `shard`", "script-16-weak", "script", 1.5),
    Row("MSET of 10: 16 shards against 1", "mset-16", "mset", 4),
    Row("MULTI of 5: 16 shards against 1", "multi-16", "multi", 3),
    Row("Script of two keys: 16 shards against 1", "script2-16", "script2", 2.5),
    Row("LMOVE between two shards against one", "lmove-2", "lmove-1", 6),
    Row("SET: 16 cores against 1", "set-cores-16", "set-cores-1", 4, Scope.THREAD, is_capacity=True),
    *node_rows("SET at any node", "set-nodes", {5: 1.4, 7: 1.8}),
    *node_rows("Put of the Go library", "put-library", {5: 1.5, 7: 2}),
    Row("gRPC put of 1 KB against the baseline", "grpc-put", None, 0.5, Scope.NODE),
    Row("HTTP put of 1 KB against the baseline", "http-put", None, 0.6, Scope.NODE),
    Row("HTTP batch of 10 against the baseline", "http-batch", None, 0.7, Scope.NODE),
    Row("HTTP transaction of 5 against the baseline", "http-transaction", None, 0.8, Scope.NODE),
]


def reference_of(load: str) -> str:
    """Returns: the load that it is compared with, or itself."""
    return next((row.reference for row in ROWS if row.load == load and row.reference), load)
