"""Clusters that mix a released program with the current one, under clients that never retry."""

# mypy: allow-untyped-calls, allow-untyped-defs, no-check-untyped-defs
import collections
import contextlib
import json
import os
import pathlib
import subprocess
import time
import unittest

from harness import grpc_client
from harness.chaos.case import ChaosTestCase
from harness.chaos.clients import DatabaseClient, History, HttpClient, running
from harness.chaos.grpc_client import Connection, GrpcClient
from harness.cluster import free_ports, status, wait_settled
from harness.released import ROOT, V0_1_0, Release
from harness.server import BINARY, key_path
from harness.waiting import TIMEOUT_SECONDS, wait_until

RELEASED = pathlib.Path(os.environ.get("KVSTORE_RELEASED", ROOT.parent / "shared/released"))

# Each is a shard of its own, so that every node leads some.
DATABASES = 4
REQUESTS_PER_STEP = 30  # for each client
REQUESTS_MIN = 1000
QUORUM_KEYSPACE = "carts"
UPGRADE = "/v1/cluster/upgrade"
UNDER_WAY, CONFLICT = 202, 412
RELEASED_FAULT = "this node leads the shard itself"


def released_program(release: Release, folder: pathlib.Path) -> str:
    """Unpacks it into `folder`, or skips the test if it is missing."""
    archive, program = RELEASED / release.commit / "kvstore.zst", folder / "kvstore-released"
    if not archive.exists():
        raise unittest.SkipTest(f"the released program is not there: {archive}")
    subprocess.run(["zstd", "-dq", archive, "-o", program], check=True)
    program.chmod(0o755)
    return str(program)


class CountingHistory(History):
    """Also counts the requests of each client."""

    def __init__(self, path):
        super().__init__(path)
        self.requests = collections.Counter()

    def write(self, record, why=""):
        super().write(record, why)
        self.requests[record["client"]] += 1


class RedisLoad(DatabaseClient):
    """Has a long timeout, so that a busy machine does not turn a slow response into a failure."""

    def connect(self, node):
        connection = super().connect(node)
        connection.socket.settimeout(TIMEOUT_SECONDS)
        return connection


class HttpLoad(HttpClient):
    """Has a long timeout, like RedisLoad."""

    def connect(self, node):
        client = super().connect(node)
        client.connection.sock.settimeout(TIMEOUT_SECONDS)
        return client


class PatientConnection(Connection):
    """Replaces the timeout of each call."""

    def __getattr__(self, name):
        method = super().__getattr__(name)
        return lambda *arguments, **fields: method(*arguments, **fields | {"timeout": TIMEOUT_SECONDS})


class GrpcLoad(GrpcClient):
    """Has a long timeout, like RedisLoad."""

    def start(self):
        grpc_client.load()  # Once, before the threads need it.
        super().start()

    def connect(self, node):
        return PatientConnection(node.grpc_port, host=node.host)


class QuorumLoad(HttpLoad):
    """Reads its own writes in a quorum keyspace. These are not linearizable, so it records no history."""

    def one_operation(self):
        self.connection = self.connection or self.connect(self.nodes[0])
        target, value = f"{key_path(f'client {self.id}')}?keyspace={QUORUM_KEYSPACE}", self.fresh_value()
        self.request("PUT", target, {"value": value})
        found = self.request("GET", target).json()["value"]
        if found != value:
            raise AssertionError(f"wrote {value[:20]} and read {found[:20]}")
        self.history.requests[self.id] += 2


class MixedClusterTestCase(ChaosTestCase):
    release = None

    def setUp(self):
        super().setUp()
        self.released = released_program(self.release, self.folder)
        self.history = CountingHistory(self.folder / "history.ndjson")
        self.addCleanup(self.history.close)
        self.clients = []
        self.nodes = []
        self.ours_since = {}
        self.has_quorum_keyspace = False

    def say(self, text):
        print(f"upgrade: {time.monotonic() - self.history.begin:.1f} s: {text}")

    # ---- nodes ----

    def mixed_node(self, name, program, *flags, port=None):
        node = self.node(name, *flags, port=port)
        node.program = program
        return node

    def mixed_cluster(self, *programs):
        """One node for each program, founded together."""
        ports = free_ports(len(programs))
        listed = ",".join(f"n{i + 1}=127.0.0.1:{port}" for i, port in enumerate(ports))
        self.nodes = [
            self.mixed_node(f"n{i + 1}", program, "--initial-cluster", listed, port=ports[i])
            for i, program in enumerate(programs)
        ]
        for node in self.nodes:
            node.spawn()
        for node in self.nodes:
            node.wait_ready()
        self.wait_replicas(*self.nodes)
        wait_settled(*self.nodes)
        return self.nodes

    def restart_with(self, node, program):
        """As an operator does it: the node hands over what it leads, stops, and comes back."""
        self.assertEqual(node.terminate(), 0, node.log()[-2000:])
        node.program = program
        if program == BINARY:
            self.ours_since[node.name] = time.monotonic_ns()
        node.start()
        self.reach(lambda: self.has_caught_up(node), f"{node.name} to catch up")
        self.say(f"{node.name} runs {self.release.number if program == self.released else 'ours'}")

    def has_caught_up(self, node):
        """It answers for every shard, and no replica is damaged anywhere."""
        ready = node.http("GET", "/readyz").data
        self.assertNotIn(b"damaged", ready)
        if b"[!]" in ready:  # A warning, such as a slow disk, must go away.
            self.say(ready)
            return False
        with node.redis() as redis:
            for database in range(DATABASES):
                redis("SELECT", database)
                redis("GET", "a key")
        views = [one.http("GET", "/v1/cluster/members").json()["members"] for one in self.nodes]
        return all(member["liveness"] == "alive" for members in views for member in members)

    def lead(self, node):
        """Has the node lead every shard in which it has a vote, except the system shard."""

        def leads_all():
            for shard in status(node)["shards"]:
                answer = node.http("POST", f"/v1/cluster/shards/{shard['shard']}/leader?wait=10s", {"node": node.name})
                if answer.status in (UNDER_WAY, CONFLICT):  # the balancer is moving this replica
                    self.say(answer.data)
                    return False
                self.assertEqual(answer.status, 200, answer.data)
            return True

        self.reach(leads_all, f"{node.name} to lead every shard")

    def lead_all_databases(self, node):
        """Lets the other nodes stop: under load, 0.1.0 and 0.2.0 may drop forwarded writes if stopped as leader."""
        with node.redis() as redis:
            for database in range(1, DATABASES):
                redis("SELECT", database)
                self.wait_replicas(*self.nodes, keyspace=f"redis/{database}")
        self.lead(node)

    def add_quorum_keyspace(self):
        self.cli(self.nodes[0], "keyspace", "create", QUORUM_KEYSPACE, "--replication", "quorum")
        target = f"{key_path('probe')}?keyspace={QUORUM_KEYSPACE}&consistency=all"
        for node in self.nodes:
            self.reach(lambda node=node: node.http("GET", target).status == 404 and self.has_caught_up(node),
                       "all replicas of the quorum keyspace")  # fmt: skip
        self.has_quorum_keyspace = True

    # ---- clients ----

    @contextlib.contextmanager
    def clients_at(self, node):
        """Every protocol of the release, and every database, through this node alone."""
        clients = [
            RedisLoad(self.history, [node], 0, seed=node.name, stays=True, database=database)
            for database in range(DATABASES)
        ]
        kinds = [HttpLoad]
        kinds += [GrpcLoad] if self.release != V0_1_0 else []
        kinds += [QuorumLoad] if self.has_quorum_keyspace else []
        clients += [kind(self.history, [node], 0, seed=node.name, stays=True) for kind in kinds]
        self.clients += clients
        with running(clients):
            yield

    def wait_for_requests(self, total=0):
        """Waits until each running client has made more requests, and the history holds over `total`."""
        counts = self.history.requests
        goals = {client: counts[client.id] + REQUESTS_PER_STEP for client in self.clients}

        def is_reached():
            active = [client for client in goals if client.thread.is_alive()]
            enough = sum(self.history.outcomes.copy().values()) > total
            return not active or (enough and all(counts[client.id] >= goals[client] for client in active))

        wait_until(is_reached, "more requests from every client", 2 * TIMEOUT_SECONDS)

    def check_no_request_failed(self):
        self.assertEqual([client.failure for client in self.clients if client.failure], [])
        self.history.file.flush()
        records = map(json.loads, self.history.path.read_text().splitlines())
        failed = [record for record in records if record["outcome"] != "ok"]
        self.assertEqual([record for record in failed if not self.is_released_fault(record)], [])
        self.say(f"{dict(self.history.outcomes)} on {len(self.history.keys)} keys")
        self.assertGreater(self.history.outcomes["ok"], REQUESTS_MIN)
        self.check_digests(self.nodes)
        self.history.write_no_fault()
        self.history.file.flush()
        self.check_history(self.history)

    def is_released_fault(self, record):
        """0.1.0 refuses a read in the moment in which it becomes a shard's leader."""
        node = self.clients[record["client"] - 1].nodes[0].name
        began = self.ours_since.get(node, record["call"] + 1)
        return self.release == V0_1_0 and RELEASED_FAULT in record.get("note", "") and record["call"] < began

    # ---- the upgrade ----

    def upgrade(self, node=None):
        return (node or self.nodes[0]).http("GET", UPGRADE).json()
