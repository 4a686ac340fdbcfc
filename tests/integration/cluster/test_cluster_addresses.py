"""Nodes that come back at other addresses, and lists of nodes that have changed."""

import shutil
import time
import unittest

from harness.cluster import ClusterTestCase, free_ports
from harness.server import key_path


class Addresses(ClusterTestCase):
    def move(self, node, *flags):
        """Starts it anew at another port."""
        node.kill()
        node.peer_port = free_ports(1)[0]
        node.flags = ["--id", node.name, *flags]
        node.spawn()

    def expect_service(self, *nodes):
        for node in nodes:
            node.wait_ready()
        for node in nodes:
            self.eventually(
                lambda node=node: node.http("PUT", key_path(node.name), {"value": "1"}).status < 300
            )

    def test_two_of_three_nodes_move_at_once_and_are_found(self):
        one, two, three = self.cluster(3)
        two.kill()
        self.move(three)
        self.move(two)

        self.expect_service(one, two, three)

    def test_all_nodes_move_and_find_each_other_by_the_addresses_that_they_are_given(self):
        nodes = self.cluster(3)
        for node in nodes:
            node.kill()
        for node in nodes:
            self.move(node)
            node.kill()
        listed = ",".join(f"{node.name}={node.peer_address}" for node in nodes)
        for node in nodes:
            node.flags = ["--id", node.name, "--initial-cluster", listed]
            node.spawn()

        self.expect_service(*nodes)

    def test_a_longer_list_brings_a_new_node_into_the_running_cluster(self):
        nodes = self.cluster(3)
        new = self.node("n4")
        listed = ",".join(f"{node.name}={node.peer_address}" for node in [*nodes, new])
        new.flags += ["--initial-cluster", listed]
        new.spawn()
        self.expect_service(new)

        # So does a node that has lost its disk since.
        lost = nodes[2]
        lost.kill()
        shutil.rmtree(lost.data_dir)
        lost.flags = ["--id", lost.name, "--initial-cluster", listed]
        lost.spawn()
        self.expect_service(lost)

    def test_a_copied_data_directory_is_refused_beside_the_original(self):
        one, two, three = self.cluster(3)
        # The copy must hold the first records: no member will send them to it.
        self.assertEqual(three.http("POST", "/v1/keyspaces", {"name": "other"}).status, 201)
        three.kill()
        copy = self.node("n3")
        copy.data_dir = self.folder / "copy"
        shutil.copytree(three.data_dir, copy.data_dir)
        three.start()
        self.expect_service(one, two, three)
        # A node refuses the copy only while it is connected to the original.
        self.wait_connected(one, two)

        copy.start()

        self.eventually(lambda: b"n3) is already running" in copy.http("GET", "/readyz").data)
        self.assertEqual(copy.http("GET", "/readyz").status, 503)
        self.expect_service(one, two, three)

        # The refused copy does not take the node's place while the original is down.
        three.terminate()
        time.sleep(4)  # duration: the original is down, and nothing must happen
        self.assertNotIn(copy.peer_address, self.cli(one, "member", "list"))
        three.start()
        self.expect_service(three)
        self.assertEqual(copy.terminate(), 0)

    def test_a_member_is_not_started_with_a_memory_that_forgets(self):
        nodes = self.cluster(2)
        nodes[1].kill()
        nodes[1].flags = ["--id", "n2", "--durability", "memory"]
        self.assert_refuses_to_start(nodes[1], 1, "durability memory", "member of a cluster")


if __name__ == "__main__":
    unittest.main()
