"""Nodes that stand in zones, listen on every interface, or cannot reach each other."""

import collections
import math
import time
import unittest

from harness.chaos.network import Network, NoNetwork
from harness.chaos.nodes import ChaosNode
from harness.cluster import ClusterTestCase, free_ports, shard_records, wait_settled

IN_MEMORY = ("--default-engine", "memory")


class Zones(ClusterTestCase):
    def test_no_zone_holds_three_of_five_copies(self) -> None:
        zones = "aaabbbccc"
        nodes = [self.node(f"n{number + 1}") for number in range(len(zones))]
        listed = ",".join(f"{node.name}={node.peer_address}" for node in nodes)
        for node, zone in zip(nodes, zones, strict=True):
            node.spawn("--initial-cluster", listed, "--zone", zone, "--replication-factor", "5", *IN_MEMORY)
        for node in nodes:
            node.wait_ready()
        wait_settled(*nodes)
        self.cli(nodes[0], "keyspace", "create", "parts", "--split-at", "g,n,t")
        members = nodes[0].http("GET", "/v1/cluster/members").json()["members"]
        zone_named = {node.name: zone for node, zone in zip(nodes, zones, strict=True)}
        zone_of = {member["id"]: zone_named[member["name"]] for member in members}

        def spreads() -> set[tuple[int, ...]]:
            counts = (collections.Counter(map(zone_of.get, shard["voters"])) for shard in shard_records(nodes[0]))
            return {tuple(sorted(count.values())) for count in counts}

        self.eventually(lambda: spreads() == {(1, 2, 2)})


class OwnNetworks(ClusterTestCase):
    """Each node has a network namespace of its own, as in a container."""

    def containers(self, count: int) -> list[ChaosNode]:
        try:
            self.network = Network(count)
        except NoNetwork as why:
            self.skipTest(str(why))
        self.addCleanup(self.network.close)
        nodes = [
            ChaosNode(self.folder, f"n{at + 1}", self.network.host(at), free_ports(4), self.network.words(at),
                      "--insecure", *IN_MEMORY)
            for at in range(count)
        ]  # fmt: skip
        for node in nodes:
            self.addCleanup(node.kill)
        return nodes

    def founded(self, count: int) -> list[ChaosNode]:
        nodes = self.containers(count)
        for node in nodes:
            node.spawn("--initial-cluster", ",".join(f"{one.name}={one.peer_address}" for one in nodes))
        for node in nodes:
            node.wait_ready()
        wait_settled(*nodes)
        return nodes

    def test_a_node_that_listens_on_every_interface_announces_its_own_address(self) -> None:
        first, second = self.containers(2)
        first.start("--peer-addr", f"0.0.0.0:{first.peer_port}")
        self.assertEqual(first.http("PUT", "/v1/keys/k", {"value": "v"}).status, 201)

        second.start("--join", first.peer_address)

        members = first.http("GET", "/v1/cluster/members").json()["members"]
        self.assertEqual([member["addresses"]["peer"] for member in members], [first.peer_address, second.peer_address])
        self.eventually(lambda: second.http("GET", "/v1/keys/k").status == 200)

    def test_a_leader_is_not_handed_over_a_broken_link_again_and_again(self) -> None:
        one, *_ = self.founded(3)
        shard = next(str(record["id"]) for record in shard_records(one) if record["keyspace"] == "default")
        system = next(str(record["id"]) for record in shard_records(one) if record["keyspace"] != "default")
        self.cli(one, "move-leader", "n1", "--shard", system)
        self.cli(one, "move-leader", "n2", "--shard", shard)
        self.network.cut(1, 2)
        self.network.cut(2, 1)

        before, began = one.log().count("transfer leader"), time.monotonic()

        self.cli(one, "move-leader", "n3", "--shard", shard, "--wait", "0")
        time.sleep(5)  # duration: the link stays broken while attempts are counted

        attempts = one.log().count("transfer leader") - before
        # The pauses between attempts are 1 s, 2 s, 4 s and so on.
        self.assertLessEqual(attempts, 1 + math.log2(1 + time.monotonic() - began))


if __name__ == "__main__":
    unittest.main()
