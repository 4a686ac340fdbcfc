"""A cluster goes from each released program to today's, under clients that never retry.

The released programs are in $KVSTORE_RELEASED, or in ../shared/released beside the checkout, as
COMMIT/kvstore.zst. If one is missing, its tests are skipped by name.
"""

import contextlib
import unittest

from harness.cluster import free_ports, status, voters
from harness.etcd_client import Etcd
from harness.mixed_cluster import CONFLICT, REQUESTS_MIN, UNDER_WAY, MixedClusterTestCase
from harness.released import RELEASES, V0_1_0, V0_2_0, V0_3_0
from harness.server import BINARY, ERROR

REFUSED = 6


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
        answer = node.http("PATCH", "/v1/keyspaces/default", {"compression": "zstd"})
        if self.release.level < 3:
            self.assertIn("version 3", answer.data.decode())
        else:
            self.assertEqual(answer.status, 200, answer.data)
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


class RollingUpgradeFrom030(RollingUpgrade, MixedClusterTestCase):
    release = V0_3_0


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


class MixedWith030(MixedVersions, MixedClusterTestCase):
    release = V0_3_0


class Coverage(unittest.TestCase):
    def test_every_release_has_its_classes(self):
        for tests in (RollingUpgrade, MixedVersions):
            self.assertEqual(RELEASES, tuple(each.release for each in tests.__subclasses__()))


if __name__ == "__main__":
    unittest.main()
