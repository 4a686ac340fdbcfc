"""A cluster goes from each released program to today's, under clients that never retry.

The released programs are in $KVSTORE_RELEASED, or in ../shared/released beside the checkout, as
COMMIT/kvstore.zst. If one is missing, its tests are skipped by name.
"""

import collections
import contextlib
import json
import os
import pathlib
import subprocess
import time
import unittest

import grpc_support
from released import RELEASES, ROOT, V0_1_0, V0_2_0
from chaos import ChaosTestCase
from chaos_clients import History, HttpClient, running
from chaos_grpc import Connection, GrpcClient
from cluster_support import ClusterNode, free_ports, status, voters, wait_settled
from etcd_support import Etcd
from support import BINARY, ERROR, key_path
from test_cluster_growth import DatabaseClient
from waiting import TIMEOUT_SECONDS, wait_until

RELEASED = pathlib.Path(os.environ.get("KVSTORE_RELEASED", ROOT.parent / "shared/released"))

# Each is a shard of its own, so that every node leads some.
DATABASES = 4
REQUESTS_PER_STEP = 30  # for each client
REQUESTS_MIN = 1000
QUORUM_KEYSPACE = "carts"
UPGRADE = "/v1/cluster/upgrade"
REFUSED = 6
UNDER_WAY, CONFLICT = 202, 412
RELEASED_FAULT = "this node leads the shard itself"


class MixedNode(ClusterNode):
    """A node that runs one program now and may run another after its next start."""

    program = BINARY

    def command(self, *more):
        return [self.program, *super().command(*more)[1:]]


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
        grpc_support.load()  # Once, before the threads need it.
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
        archive = RELEASED / self.release.commit / "kvstore.zst"
        if not archive.exists():
            self.skipTest(f"the released program is not there: {archive}")
        super().setUp()
        self.released = str(self.folder / "kvstore-released")
        subprocess.run(["zstd", "-dq", str(archive), "-o", self.released], check=True)
        os.chmod(self.released, 0o755)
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
        node = MixedNode(self.folder, name, port or free_ports(1)[0], *flags)
        node.program = program
        self.addCleanup(node.kill)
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


class RollingUpgrade:
    """The test for each release. A subclass names the release."""

    def test_a_rolling_upgrade_fails_no_request_and_older_programs_are_refused_after_it(self):
        nodes = self.mixed_cluster(*[self.released] * 3)
        self.prepare(nodes)
        with contextlib.ExitStack() as stack:
            load = {node.name: stack.enter_context(contextlib.ExitStack()) for node in nodes}
            for node in nodes:
                load[node.name].enter_context(self.clients_at(node))
            self.wait_for_requests()
            for node in nodes:
                # Clients leave a node before it stops; those of the others notice nothing.
                load[node.name].close()
                self.restart_with(node, BINARY)
                load[node.name].enter_context(self.clients_at(node))
                self.lead(node)
                self.wait_for_requests()
                level = self.level_of(node)
                if node is not nodes[-1] and level > self.release.level:
                    self.refuses_to_end(node, "n3")
            self.ends(nodes[1], level)
            self.wait_for_requests(REQUESTS_MIN)
        self.check_no_request_failed()
        if level > self.release.level:
            self.uses_what_is_new(nodes)
            self.refuses_the_released_program(nodes, level)
        else:
            self.restart_with(nodes[2], self.released)

    def prepare(self, nodes):
        self.add_quorum_keyspace()
        self.lead_all_databases(nodes[1])

    def level_of(self, node):
        """The newest level that the node's program supports, once all members report theirs."""

        def levels():
            members = self.upgrade(node)["members"]
            return all(each["level"] for each in members) and {each["name"]: each["level"] for each in members}

        return self.reach(levels, "the level of every member")[node.name]

    def refuses_to_end(self, node, *too_old):
        said = self.cli(node, "cluster", "upgrade", expect=REFUSED)
        for name in too_old:
            self.assertIn(f"{name} (node", said)
        self.assertIn("too old", said)
        self.assertIn("version 3", node.http("PATCH", "/v1/keyspaces/default", {"compression": "zstd"}).data.decode())
        self.assertEqual(self.upgrade(node)["level"], self.release.level)

    def ends(self, node, level):
        """If the release has today's level already, the command succeeds and changes nothing."""
        rises = level > self.release.level
        expected = {"level": self.release.level, "can_end": rises, "done": not rises}
        self.eventually(lambda: expected.items() <= self.upgrade(node).items())
        self.cli(node, "cluster", "upgrade")
        self.eventually(lambda: {"level": level, "done": True, "left": []}.items() <= self.upgrade(node).items())
        self.assertIn(f"level {level}", self.cli(node, "cluster", "status"))
        self.say("the upgrade is ended")

    def uses_what_is_new(self, nodes):
        """Collections, an index, a split, compression and the etcd API, on shards that the release has made."""
        with nodes[0].redis() as redis:
            redis("HSET", "order:1", "status", "paid")
            redis("HSET", "order:2", "status", "open")
            redis("RPUSH", "queue", "a", "b")
        self.cli(nodes[1], "table", "create", "orders", "--prefix", "order:")
        self.cli(nodes[1], "index", "create", "orders", "by_status", "status", "--wait")
        self.cli(nodes[1], "keyspace", "change", "default", "--split", "auto", "--compression", "zstd-dict")
        answer = nodes[1].http("POST", "/v1/keyspaces/default/split", {"key": "order:2"})
        self.assertEqual(answer.status, 200, answer.data)
        etcd = Etcd(nodes[0].grpc_port, nodes[0].host)
        self.addCleanup(etcd.close)
        etcd.Put(key=b"config", value=b"on")

        query = {"sql": "select key from orders where status >= 'open' order by status", "require_index": True}
        page = nodes[2].http("POST", "/v1/query", query).json()
        self.assertEqual((page["rows"], page["stats"]["shards"]), ([{"key": "order:2"}, {"key": "order:1"}], 2))
        with nodes[2].redis() as redis:
            self.assertEqual(redis("LRANGE", "queue", 0, -1), [b"a", b"b"])
        self.assertEqual(etcd.Range(key=b"config").kvs[0].value, b"on")

    def refuses_the_released_program(self, nodes, level):
        """When it opens the data directory, and when it asks to join."""
        nodes[2].terminate()
        nodes[2].program = self.released
        self.assert_refuses_to_start(nodes[2], ERROR, f"format {level}", "start a newer kvstore")
        nodes[2].program = BINARY
        nodes[2].start()
        join = ",".join(node.peer_address for node in nodes)
        newcomer = self.mixed_node("n4", self.released, "--join", join)
        said = self.assert_refuses_to_start(newcomer, ERROR, "too old", f"level {level}")
        self.assertIn("that the others run", said)


class RollingUpgradeFrom010(RollingUpgrade, MixedClusterTestCase):
    release = V0_1_0

    def prepare(self, nodes):
        for verb in ("status", "upgrade"):
            said = self.cli(nodes[0], "cluster", verb, expect=ERROR)
            self.assertIn("runs an older version", said)
        self.lead_all_databases(nodes[1])


class RollingUpgradeFrom020(RollingUpgrade, MixedClusterTestCase):
    release = V0_2_0


class MixedVersions:
    """The tests for each release. A subclass names the release."""

    def test_a_traced_write_is_taken_by_a_leader_of_the_released_program(self):
        old = self.mixed_node("n1", self.released).start()
        collector = f"http://127.0.0.1:{free_ports(1)[0]}"
        new = self.mixed_node("n2", BINARY, "--join", old.peer_address)
        self.cli(old, "member", "add", "n2", "--learner")
        new.start("--trace-endpoint", collector, "--trace-sample-ratio", "1")
        self.eventually(lambda: new.http("PUT", "/v1/keys/a", {"value": "1"}).status < 300)

    def test_leaders_followers_and_states_of_both_programs_get_along(self):
        """Each program leads the other, and fills new replicas from what the other has written."""
        nodes = self.mixed_cluster(*[self.released] * 3)
        self.lead_all_databases(nodes[2])
        with self.clients_at(nodes[0]):
            self.restart_with(nodes[1], BINARY)
            for leader in (nodes[1], nodes[0], nodes[1]):
                self.lead(leader)
                self.wait_for_requests()
            for name, program, leader in (("n4", BINARY, nodes[0]), ("n5", self.released, nodes[1])):
                self.lead(leader)
                newcomer = self.mixed_node(name, program, "--join", nodes[0].peer_address).start()
                self.nodes.append(newcomer)
                self.reach(lambda at=leader, node=newcomer: self.takes_replicas(at, node), f"{name} to be active")
                self.eventually(lambda at=leader, node=newcomer: self.move_here(at, node))
                self.say(f"{name} was filled by {leader.name}")
            self.wait_for_requests(REQUESTS_MIN)
        self.nodes = self.eventually(self.holders_of_default)
        self.check_no_request_failed()

    @staticmethod
    def takes_replicas(at, node):
        members = at.http("GET", "/v1/cluster/members").json()["members"]
        known = {member["name"]: member for member in members}.get(node.name, {})
        return (known.get("state"), known.get("liveness")) == ("active", "alive")

    def move_here(self, leader, newcomer):
        """Moves `default` from an old follower to the newcomer. Returns whether the newcomer votes."""
        numbers = {node.name: status(node)["node_number"] for node in self.nodes}
        default = next(
            shard for node in (leader, *self.nodes) for shard in status(node)["shards"]
            if shard["keyspace"] == "default"
        )  # fmt: skip
        # The balancer may have moved it there already, or be moving it now.
        if numbers[newcomer.name] not in default["voters"]:
            away = next(
                node for node in self.nodes[2:] + self.nodes[:2]
                if node is not leader and numbers[node.name] in default["voters"]
            )  # fmt: skip
            move = {"from": away.name, "to": newcomer.name}
            answer = leader.http("POST", f"/v1/cluster/shards/{default['shard']}/move?wait=10s", move)
            self.assertIn(answer.status, (200, UNDER_WAY, CONFLICT), answer.data)
        return numbers[newcomer.name] in voters(newcomer)

    def holders_of_default(self):
        """The three nodes that hold it, once those that gave it away have removed theirs."""
        holders = [
            node for node in self.nodes
            if any(shard["keyspace"] == "default" for shard in status(node)["shards"])
        ]  # fmt: skip
        return holders if len(holders) == 3 else None

    def test_a_node_goes_back_to_the_released_program_until_the_upgrade_is_ended(self):
        nodes = self.mixed_cluster(*[self.released] * 3)
        self.lead_all_databases(nodes[2])
        with self.clients_at(nodes[0]):
            for program in (BINARY, self.released, BINARY):
                self.restart_with(nodes[1], program)
                self.lead(nodes[1])
                self.wait_for_requests()
                self.lead(nodes[2])
            self.wait_for_requests(REQUESTS_MIN)
        self.check_no_request_failed()

    def test_founders_of_both_programs_begin_at_the_released_level(self):
        nodes = self.mixed_cluster(BINARY, self.released, BINARY)
        self.eventually(lambda: self.upgrade()["level"] == self.release.level)
        with nodes[1].redis() as redis:
            self.assertEqual(redis("SET", "k", "v"), "OK")
        with nodes[2].redis() as redis:
            self.assertEqual(redis("GET", "k"), b"v")


class MixedWith010(MixedVersions, MixedClusterTestCase):
    release = V0_1_0


class MixedWith020(MixedVersions, MixedClusterTestCase):
    release = V0_2_0


class Coverage(unittest.TestCase):
    def test_every_release_has_its_classes(self):
        for tests in (RollingUpgrade, MixedVersions):
            self.assertEqual(RELEASES, tuple(each.release for each in tests.__subclasses__()))


if __name__ == "__main__":
    unittest.main()
