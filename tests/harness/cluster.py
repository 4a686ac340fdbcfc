"""Clusters of real processes on loopback, each node in a folder of its own."""

import contextlib
import pathlib
import signal
import subprocess

from common.ports import PORTS as PORTS, claim_port as claim_port, free_ports as free_ports  # noqa: F401
from harness.server import BINARY, BROKEN_CONNECTION, RedisError, Server, ServerTestCase, clean_environment
from harness.waiting import TIMEOUT_SECONDS, WaitTimeout, assert_eventually, wait_until

HEAL_SECONDS = TIMEOUT_SECONDS

# What a request may raise while a cluster changes.
TRANSIENT = (RedisError, *BROKEN_CONNECTION)


class ClusterNode(Server):
    """A node: its name, its peer port that stays, and its flags."""

    def __init__(self, folder, name, port, *flags):
        folder = pathlib.Path(folder) / name
        folder.mkdir(exist_ok=True)
        super().__init__(folder, "--id", name, *flags)
        self.name = name
        self.peer_port = port

    def keep_ports(self) -> None:
        """Call before the first start. A port that Linux chose may go to another socket while the node is down."""
        for name, port in zip(("resp", "http", "grpc"), free_ports(3), strict=True):
            self.flags += [f"--{name}-addr", f"127.0.0.1:{port}"]

    @property
    def peer_address(self):
        return f"127.0.0.1:{self.peer_port}"

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)


class ClusterTestCase(ServerTestCase):
    """Starts clusters, and ends their nodes after each test."""

    def node(self, name, *flags, port=None):
        node = ClusterNode(self.folder, name, port or free_ports(1)[0], *flags)
        self.addCleanup(node.kill)
        return node

    def cluster(self, count, *flags, place=None, settled=True, keeps_ports=False):
        """`count` new nodes as one cluster. `place(name)`: where each has its data.

        With `settled=False` it returns as soon as all nodes serve.
        With `keeps_ports` the addresses for clients stay over a restart.
        """
        ports = free_ports(count)
        names = [f"n{i + 1}" for i in range(count)]
        listed = ",".join(
            f"{name}=127.0.0.1:{port}" for name, port in zip(names, ports, strict=True)
        )
        nodes = [
            self.node(name, "--initial-cluster", listed, *flags, port=port)
            for name, port in zip(names, ports, strict=True)
        ]
        for node in nodes:
            node.data_dir = place(node.name) if place else node.data_dir
            if keeps_ports:
                node.keep_ports()
            node.spawn()
        for node in nodes:
            node.wait_ready()
        if settled:
            wait_settled(*nodes)
        return nodes

    def wait_healthy(self, *nodes):
        """A node serves before each of its shards has a leader, and /readyz waits for those."""
        for node in nodes:
            try:
                self.reach(lambda node=node: node.http("GET", "/readyz").status == 200, "/readyz")
            except WaitTimeout:
                raise WaitTimeout(f"not ready: {node.http('GET', '/readyz').data!r}\n{node.log()[-4000:]}") from None

    def wait_replicas(self, *nodes, keyspace="default"):
        """A node serves before it has made its replica. Until then it forwards even eventual reads."""
        for node in nodes:
            self.reach(lambda node=node: voters(node, keyspace), f"a replica of {keyspace}")

    def wait_connected(self, *nodes):
        """Waits until every member answers each of `nodes`. A write proves that only of a majority."""

        def reaches_all(node):
            members = node.http("GET", "/v1/cluster/members").json().get("members", [])
            return {member["liveness"] for member in members} == {"alive"}

        for node in nodes:
            self.reach(lambda node=node: reaches_all(node), "all members to be alive")

    def cli(self, node, *words, expect=0, seconds=150):
        """Runs a command through `node`, or through several. Returns: what it printed."""
        nodes = node if isinstance(node, list) else [node]
        endpoints = ",".join(f"{one.host}:{one.http_port}" for one in nodes)
        ended = subprocess.run(
            [BINARY, *words, "--endpoints", endpoints], env=clean_environment(),
            capture_output=True, text=True, timeout=seconds, check=False,
        )  # fmt: skip
        self.assertEqual(ended.returncode, expect, ended.stdout + ended.stderr)
        return ended.stdout + ended.stderr

    def recover(self, node: Server, *flags: str, expect: int = 0) -> str:
        """Runs `kvstore recover` on the node's data directory. Returns: what it printed."""
        ended = subprocess.run(
            [BINARY, "recover", node.data_dir, *flags], env=clean_environment(),
            capture_output=True, text=True, timeout=150, check=False,
        )  # fmt: skip
        self.assertEqual(ended.returncode, expect, ended.stdout + ended.stderr)
        return ended.stdout + ended.stderr

    def eventually(self, check, seconds=HEAL_SECONDS):
        """Calls `check` until it returns something true, and returns that. For results: a timeout is a failure."""
        return assert_eventually(check, "the expected result", seconds, TRANSIENT)

    def reach(self, check, what, seconds=TIMEOUT_SECONDS):
        """Like eventually(), for a set-up step: raises WaitTimeout."""
        return wait_until(check, what, seconds, TRANSIENT)


class OneCluster:
    """Three nodes for a test case that is not about clusters."""

    @staticmethod
    def start(test, *flags):
        holder = ClusterTestCase()
        holder.setUp()
        test.addCleanup(holder.doCleanups)
        return holder.cluster(3, *flags)

    @staticmethod
    def leader(test, nodes):
        """The node that leads the shard of `default`."""
        return wait_until(lambda: leader_of(nodes), "a leader")


def wait_settled(*nodes, headers=None):
    """Waits until a new or restarted cluster has finished starting, as each of `nodes` sees it.

    Members that are not among `nodes` may be down. Nodes that require a login need `headers`:
    without them only /readyz is checked. Raises WaitTimeout.
    """
    missing = None

    def is_settled(node):
        nonlocal missing
        missing = why_unsettled(node, {one.name for one in nodes if hasattr(one, "name")}, headers)
        return missing is None

    for node in nodes:
        try:
            wait_until(lambda node=node: is_settled(node), "the cluster to settle", ignore=BROKEN_CONNECTION)
        except WaitTimeout as timeout:
            raise WaitTimeout(f"{timeout}: {missing}\n{node.log()[-4000:]}") from None


def why_unsettled(node, names, headers):
    """What `node` still waits for, or None. `names`: the members that must be alive."""
    ready = node.http("GET", "/readyz")
    if ready.status != 200:
        return f"not ready: {ready.data!r}"
    seen = {}
    for target in ("status", "cluster/members", "cluster/shards", "cluster/upgrade", "security"):
        answer = node.http("GET", f"/v1/{target}", None, headers)
        if answer.status == 401 and headers is None:
            return None
        # An older release lacks some routes.
        if answer.status not in (200, 404):
            return f"/v1/{target}: {answer.data!r}"
        seen[target] = answer.json() if answer.status == 200 else {}

    members = seen["cluster/members"].get("members", [])
    alive = {member["name"] for member in members if member["liveness"] == "alive"}
    if members and not names <= alive:
        return f"not alive: {names - alive}"

    leaders = {member["id"] for member in members if member["name"] in alive}
    replicas = {replica["shard"]: replica for replica in seen["status"]["shards"]}
    for shard in seen["cluster/shards"].get("shards", []):
        if shard["leader"] not in leaders:
            return f"no leader: {shard}"
        # /v1/status does not list the system shard.
        if shard["keyspace"] != "system" and seen["status"]["node_number"] in shard["voters"]:
            if replicas.get(shard["id"], {}).get("leader") != shard["leader"]:
                return f"the replica {replicas.get(shard['id'])} does not follow the leader of {shard}"

    # An upgrade that waits for a member or for the operator does not finish by itself.
    upgrade = seen["cluster/upgrade"]
    if upgrade and not upgrade["done"] and not upgrade["can_end"]:
        if all(m["name"] in alive and (m["error"] or m["level"] == upgrade["level"]) for m in upgrade["members"]):
            return f"shards are below the cluster level: {upgrade}"

    stale = [n["name"] for n in seen["security"].get("nodes", []) if n["name"] in names and not n["has_newest_rules"]]
    return f"old security policy on {stale}" if stale else None


def leader_of(nodes, keyspace="default"):
    """The running node that says that it leads the keyspace's shard; or None."""
    for node in nodes:
        with contextlib.suppress(*BROKEN_CONNECTION):
            seen = status(node)
            for shard in seen["shards"]:
                if shard["keyspace"] == keyspace and shard["leader"] == seen["node_number"]:
                    return node
    return None


def status(node):
    return node.http("GET", "/v1/status").json()


def shard_records(node):
    """The cluster's records of all shards. Unlike status(), they include the system shard."""
    return node.http("GET", "/v1/cluster/shards").json()["shards"]


def metric(node, name):
    """The sum over a metric's labels."""
    lines = node.http("GET", "/metrics").data.decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(name))


def voters(node, keyspace="default"):
    """The numbers of the nodes that vote on a keyspace's shard, as `node` knows them."""
    shards = {shard["keyspace"]: shard for shard in status(node)["shards"]}
    return shards[keyspace]["voters"] if keyspace in shards else []
