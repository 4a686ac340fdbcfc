"""New nodes and clusters with default settings, started with the classes of tests/harness."""

# mypy: allow-untyped-calls
import contextlib
import json
import pathlib
from collections.abc import Iterator, Sequence
from typing import Any, cast

from harness.cluster import ClusterNode, free_ports, leader_of, shard_records, wait_settled
from harness.server import Http
from harness.waiting import wait_until

SHARDS = 16
SHARDED_DATABASE = 1
CALL_SECONDS = 90  # creating hundreds of shards may take a minute


class Refused(Exception):
    """A node answered an administrative request with an error."""


def key_of(number: int) -> bytes:
    """The same 16 bytes that redis-benchmark uses."""
    return b"key:%012d" % number


class Node(ClusterNode):
    """`launcher` is the program, with any words that come before it. `variables` add to its environment."""

    process: Any

    def __init__(self, folder: pathlib.Path, name: str, launcher: Sequence[str], *flags: str) -> None:
        super().__init__(folder, name, free_ports(1)[0], *flags)
        self.launcher = list(launcher)
        self.variables: dict[str, str] = {}

    def command(self, *more: str) -> list[str]:
        return [*self.launcher, *super().command(*more)[1:]]

    def environment(self) -> dict[str, str]:
        return {**super().environment(), **self.variables}

    @property
    def port(self) -> int:
        """The Redis port, under the name that the load generators use."""
        return self.resp_port or 0

    def call(self, method: str, target: str, body: Any = None, headers: dict[str, str] | None = None) -> Any:
        """Returns: the JSON of a successful HTTP response."""
        with contextlib.closing(Http(self.http_port, timeout=CALL_SECONDS)) as client:
            answer = client.request(method, target, body, headers)
        if answer.status >= 300:
            raise Refused(f"{method} {target} failed with {answer.status}: {answer.data!r}")
        return json.loads(answer.data or "null")


@contextlib.contextmanager
def started(nodes: Sequence[Node]) -> Iterator[None]:
    """Starts the nodes as one new cluster, and waits until all its shards are at the newest level."""
    members = ",".join(f"{node.name}={node.peer_address}" for node in nodes)
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.callback(node.kill)
            node.spawn(*(["--initial-cluster", members] if len(nodes) > 1 else []))
        for node in nodes:
            node.wait_ready()
        wait_newest_level(nodes)
        yield


def wait_newest_level(nodes: Sequence[Node]) -> None:
    wait_settled(*nodes)
    wait_until(lambda: bool(nodes[0].call("GET", "/v1/cluster/upgrade")["done"]), "the newest cluster level")


def wait_leader(nodes: Sequence[Node], keyspace: str) -> Node:
    return wait_until(lambda: cast(Node, leader_of(nodes, keyspace)), f"a leader of {keyspace}")


def move_leader(nodes: Sequence[Node], leader: Node) -> None:
    """Makes `leader` the preferred leader of `default`, so that balancing does not move it again."""
    shard = next(shard["id"] for shard in shard_records(leader) if shard["keyspace"] == "default")
    leader.call("POST", f"/v1/cluster/shards/{shard}/leader", {"node": leader.name})
    wait_until(lambda: leader_of(nodes) is leader, f"{leader.name} to lead")
    wait_settled(*nodes)


def create_shards(nodes: Sequence[Node], keys: int) -> None:
    """Creates SHARDED_DATABASE, with an equal share of the keys in each shard."""
    splits = [key_of(keys * part // SHARDS).decode() for part in range(1, SHARDS)]
    nodes[0].call("POST", "/v1/keyspaces", {"name": f"redis/{SHARDED_DATABASE}", "split_at": splits})
    wait_newest_level(nodes)
