"""A cluster goes from the released program to today's while clients that retry nothing ask.

The released program lies in $KVSTORE_RELEASED, or in ../shared/released beside the checkout, as
92238a2/kvstore.zst; without it every test here is skipped by name.
"""

import contextlib
import json
import os
import pathlib
import subprocess
import time
import unittest

from released import ROOT
from chaos import ChaosTestCase
from chaos_clients import History, HttpClient, running
from cluster_support import ClusterNode, free_ports, status, voters
from support import BINARY, ERROR
from test_cluster_growth import DatabaseClient

RELEASED_COMMIT = "92238a2"
RELEASED = pathlib.Path(os.environ.get("KVSTORE_RELEASED", ROOT.parent / "shared/released"))
ARCHIVE = RELEASED / RELEASED_COMMIT / "kvstore.zst"

# Each is a shard of its own, so that every node leads some.
DATABASES = 4
LOAD_SECONDS = 1
STEP_SECONDS = 60
UPGRADE = "/v1/cluster/upgrade"
REFUSED = 6
UNDER_WAY, CONFLICT = 202, 412
RELEASED_FAULT = "this node leads the shard itself"


class MixedNode(ClusterNode):
    """A node that runs one program now and may run another after its next start."""

    program = BINARY

    def command(self, *more):
        return [self.program, *super().command(*more)[1:]]


@unittest.skipUnless(ARCHIVE.exists(), f"the released program is not there: {ARCHIVE}")
class MixedClusterTestCase(ChaosTestCase):
    def setUp(self):
        super().setUp()
        self.released = str(self.folder / "kvstore-released")
        subprocess.run(["zstd", "-dq", str(ARCHIVE), "-o", self.released], check=True)
        os.chmod(self.released, 0o755)
        self.history = History(self.folder / "history.ndjson")
        self.addCleanup(self.history.close)
        self.clients = []
        self.nodes = []
        self.ours_since = {}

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
        return self.nodes

    def restart_with(self, node, program):
        """As an operator does it: the node hands over what it leads, stops, and comes back."""
        self.assertEqual(node.terminate(), 0, node.log()[-2000:])
        node.program = program
        if program == BINARY:
            self.ours_since[node.name] = time.monotonic_ns()
        node.start()
        self.eventually(lambda: self.has_caught_up(node), STEP_SECONDS)
        self.say(f"{node.name} runs {'the released program' if program == self.released else 'ours'}")

    def has_caught_up(self, node):
        """It answers for every shard, and no replica is damaged anywhere."""
        ready = node.http("GET", "/readyz").data
        self.assertNotIn(b"[!]", ready)
        self.assertNotIn(b"damaged", ready)
        with node.redis() as redis:
            for database in range(DATABASES):
                redis("SELECT", database)
                redis("GET", "a key")
        members = node.http("GET", "/v1/cluster/members").json()["members"]
        return all(member["liveness"] == "alive" for member in members)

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

        self.eventually(leads_all)

    def lead_all_databases(self, node):
        """Lets the other nodes stop: the released program may drop a forwarded write when it stops as a leader."""
        with node.redis() as redis:
            for database in range(1, DATABASES):
                redis("SELECT", database)
                self.wait_replicas(node, keyspace=f"redis/{database}")
        self.lead(node)

    # ---- clients ----

    @contextlib.contextmanager
    def clients_at(self, node):
        """Both protocols, and every database, through this node alone."""
        clients = [
            DatabaseClient(self.history, [node], 0, seed=node.name, stays=True, database=database)
            for database in range(DATABASES)
        ]
        clients.append(HttpClient(self.history, [node], 0, seed=node.name, stays=True))
        self.clients += clients
        with running(clients):
            yield

    def check_no_request_failed(self):
        self.assertEqual([client.failure for client in self.clients if client.failure], [])
        self.history.file.flush()
        records = map(json.loads, self.history.path.read_text().splitlines())
        failed = [record for record in records if record["outcome"] != "ok"]
        self.assertEqual([record for record in failed if not self.is_released_fault(record)], [])
        self.say(f"{dict(self.history.outcomes)} on {len(self.history.keys)} keys")
        self.assertGreater(self.history.outcomes["ok"], 1000)
        self.check_digests(self.nodes)
        self.history.write_no_fault()
        self.history.file.flush()
        self.check_history(self.history)

    def is_released_fault(self, record):
        """The released program refuses a read in the moment in which it becomes a shard's leader."""
        node = self.clients[record["client"] - 1].nodes[0].name
        began = self.ours_since.get(node, record["call"] + 1)
        return RELEASED_FAULT in record.get("note", "") and record["call"] < began

    # ---- the upgrade ----

    def upgrade(self, node=None):
        return (node or self.nodes[0]).http("GET", UPGRADE).json()


class RollingUpgrade(MixedClusterTestCase):
    def test_a_rolling_upgrade_fails_no_request_and_older_programs_are_refused_after_it(self):
        nodes = self.mixed_cluster(*[self.released] * 3)
        for verb in ("status", "upgrade"):
            said = self.cli(nodes[0], "cluster", verb, expect=ERROR)
            self.assertIn("runs an older version", said)
        self.lead_all_databases(nodes[1])
        with contextlib.ExitStack() as stack:
            load = {node.name: stack.enter_context(contextlib.ExitStack()) for node in nodes}
            for node in nodes:
                load[node.name].enter_context(self.clients_at(node))
            time.sleep(LOAD_SECONDS)
            for node in nodes:
                # Clients leave a node before it stops; those of the others notice nothing.
                load[node.name].close()
                self.restart_with(node, BINARY)
                load[node.name].enter_context(self.clients_at(node))
                self.lead(node)
                time.sleep(LOAD_SECONDS)
                if node is not nodes[-1]:
                    self.refuses_to_end(node, "n3")
            self.ends(nodes[1])
            time.sleep(LOAD_SECONDS)
        self.check_no_request_failed()
        self.refuses_the_released_program(nodes)

    def refuses_to_end(self, node, *too_old):
        said = self.cli(node, "cluster", "upgrade", expect=REFUSED)
        for name in too_old:
            self.assertIn(f"{name} (node", said)
        self.assertIn("too old", said)
        self.assertEqual(self.upgrade(node)["level"], 1)

    def ends(self, node):
        before = self.upgrade(node)
        self.assertEqual((before["level"], before["can_end"], before["done"]), (1, True, False), before)
        self.cli(node, "cluster", "upgrade")
        after = self.upgrade(node)
        self.assertEqual((after["level"], after["done"], after["left"]), (2, True, []), after)
        self.assertIn("level 2", self.cli(node, "cluster", "status"))
        self.say("the upgrade is ended")

    def refuses_the_released_program(self, nodes):
        """When it opens the data directory, and when it asks to join."""
        nodes[2].terminate()
        nodes[2].program = self.released
        self.assert_refuses_to_start(nodes[2], ERROR, "format 2", "start a newer kvstore")
        nodes[2].program = BINARY
        nodes[2].start()
        join = ",".join(node.peer_address for node in nodes)
        newcomer = self.mixed_node("n4", self.released, "--join", join)
        said = self.assert_refuses_to_start(newcomer, ERROR, "too old", "level 2")
        self.assertIn("that the others run", said)


class MixedVersions(MixedClusterTestCase):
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
                time.sleep(LOAD_SECONDS)
            for name, program, leader in (("n4", BINARY, nodes[0]), ("n5", self.released, nodes[1])):
                self.lead(leader)
                newcomer = self.mixed_node(name, program, "--join", nodes[0].peer_address).start()
                self.nodes.append(newcomer)
                self.eventually(lambda at=leader, node=newcomer: self.takes_replicas(at, node))
                self.eventually(lambda at=leader, node=newcomer: self.move_here(at, node), STEP_SECONDS)
                self.say(f"{name} was filled by {leader.name}")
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
                time.sleep(LOAD_SECONDS)
                self.lead(nodes[2])
        self.check_no_request_failed()

    def test_founders_of_both_programs_begin_at_the_first_level(self):
        nodes = self.mixed_cluster(BINARY, self.released, BINARY)
        self.assertEqual(self.upgrade()["level"], 1)
        with nodes[1].redis() as redis:
            self.assertEqual(redis("SET", "k", "v"), "OK")
        with nodes[2].redis() as redis:
            self.assertEqual(redis("GET", "k"), b"v")


if __name__ == "__main__":
    unittest.main()
