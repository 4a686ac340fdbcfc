"""What goes wrong by mistake or at the worst moment: nothing is mixed up, and what is wrong is said."""

import json
import os
import shutil
import time
import unittest

from harness.cluster import ClusterTestCase, free_ports, leader_of, status, voters, wait_settled
from harness.peer_links import Links, Ration

JSON = {"content-type": "application/json"}
# Small, so that a replica that was away needs the whole state and not the log.
SHORT_LOG = ("--wal-segment-bytes", str(1 << 20), "--default-engine", "memory")
VALUE = b"x" * 60_000
VALUES = 400
# A state holds each value twice: as a row, and in the history.
STATE_BYTES = 2 * VALUES * len(VALUE)
TRANSFER_SECONDS = 60


def says(node, *words):
    log = node.log()
    return all(word in log for word in words)


def write(node, key, value, body=None):
    body = json.dumps({"value": value}).encode()
    return node.http("PUT", f"/v1/keys/{key}", body, JSON)


def has_history(node, folder):
    return any(node.data_dir.glob(f"shards/*/{folder}/history/changes-*"))


class Mistakes(ClusterTestCase):
    def test_a_node_of_another_cluster_at_a_members_address_is_kept_out(self):
        mine = self.cluster(3)
        theirs = self.node("stranger").start()
        with theirs.redis() as client:
            client("SET", "k", "theirs")
        theirs.kill()
        mine[2].kill()
        theirs.peer_port = mine[2].peer_port
        theirs.start()
        with mine[0].redis() as one, theirs.redis() as two:
            self.eventually(lambda: one("SET", "k", "mine") == "OK")
            self.assertEqual(two("GET", "k"), b"theirs")
        self.assertNotEqual(status(mine[0])["cluster_id"], status(theirs)["cluster_id"])
        theirs.kill()
        mine[2].start()
        with mine[2].redis() as client:
            self.eventually(lambda: client("GET", "k") == b"mine")

    def test_a_second_node_under_a_members_name_waits_and_says_why(self):
        nodes = self.cluster(3)
        self.wait_replicas(nodes[0])
        with nodes[0].redis() as client:
            client("SET", "k", "v")
        double = self.node("other", "--join", nodes[0].peer_address)
        double.flags[double.flags.index("other")] = "n3"
        double.spawn()
        self.eventually(lambda: says(double, "the name n3 belongs to node", "choose another name"))
        self.assertTrue(double.is_running())
        with nodes[2].redis() as client:
            self.assertEqual(client("GET", "k"), b"v")
            client("SET", "k", "w")
        self.assertEqual(len(voters(nodes[0])), 3)

    def test_two_founders_under_one_name_do_not_both_take_part(self):
        """Both are the n3 of the list, on different machines, as it were."""
        nodes = self.cluster(3)
        self.wait_replicas(nodes[0])
        with nodes[0].redis() as client:
            client("SET", "k", "v")
        founding = nodes[2].flags
        double = self.node("double", port=free_ports(1)[0])
        double.flags = list(founding)
        double.spawn()
        self.eventually(lambda: says(double, "registered with a different data directory"))
        for node in nodes:
            with node.redis() as client:
                self.assertEqual(client("GET", "k"), b"v", node.name)
        self.assertEqual(len(voters(nodes[0])), 3)

    def test_a_copied_data_directory_beside_the_original_is_refused(self):
        nodes = self.cluster(3)
        original = nodes[2]
        # The copy must hold the first records: no member will send them to it.
        self.assertEqual(original.http("POST", "/v1/keyspaces", {"name": "other"}).status, 201)
        original.terminate()
        copied = original.data_dir.with_name("copied")
        shutil.copytree(original.data_dir, copied)
        original.start()
        # A node refuses the copy only while it is connected to the original.
        self.wait_connected(*nodes[:2])
        with nodes[0].redis() as client:
            client("SET", "k", "v")
        double = self.node("double")
        double.flags[double.flags.index("double")] = "n3"
        double.data_dir = copied
        double.spawn()
        double.wait_ready()

        def refusal():
            answer = double.http("GET", "/readyz")
            return answer.status == 503 and b"another copy of it" in answer.data

        self.eventually(refusal)
        for node in nodes:
            with node.redis() as client:
                self.assertEqual(client("GET", "k"), b"v", node.name)
        self.assertEqual(len(voters(nodes[0])), 3)

    def test_a_join_to_who_is_no_member_waits_and_says_so(self):
        first = self.node("n1").start()
        for name, address in (
            ("http", f"127.0.0.1:{first.http_port}"),
            ("redis", f"127.0.0.1:{first.resp_port}"),
            ("nobody", f"127.0.0.1:{free_ports(1)[0]}"),
            ("unknown", "no-such-host.invalid:7070"),
        ):
            with self.subTest(name):
                late = self.node(f"late-{name}", "--join", address)
                late.spawn()
                self.eventually(lambda late=late: says(late, "waiting to join the cluster"))
                line = next(li for li in late.log().splitlines() if "waiting to join" in li)
                self.assertIn(address.partition(":")[0], json.loads(line)["reason"])
                self.assertTrue(late.is_running())
                late.terminate()
        self.wait_healthy(first)

    def test_a_join_by_one_right_address_of_several_works(self):
        first = self.node("n1").start()
        wrong = f"127.0.0.1:{free_ports(1)[0]},127.0.0.1:{first.http_port}"
        second = self.node("n2", "--join", f"{wrong},{first.peer_address}").start()
        with first.redis() as one, second.redis() as two:
            one("SET", "k", "v")
            self.assertEqual(two("GET", "k"), b"v")

    def test_a_majority_that_comes_back_finds_everything(self):
        nodes = self.cluster(3)
        with nodes[0].redis() as client:
            client("SET", "k", "v")
        for node in nodes[1:]:
            node.kill()
        refused = write(nodes[0], "k", "w")
        self.assertEqual(refused.status, 503)
        problem = refused.json()
        self.assertIn(problem["effect"], ("none", "unknown"))
        for node in nodes[1:]:
            node.start()
        with nodes[0].redis() as client:
            value = self.eventually(lambda: client("GET", "k"))
            self.assertIn(value, (b"v",) if problem["effect"] == "none" else (b"v", b"w"))
            self.eventually(lambda: client("SET", "k", "x") == "OK")


class Replacing(ClusterTestCase):
    def test_a_dead_node_is_replaced_once_its_time_is_over(self):
        nodes = self.cluster(3, "--cluster-replace-after", "3s")
        nodes.append(self.node("n4", "--join", nodes[0].peer_address).start())
        with nodes[0].redis() as client:
            client("SET", "k", "v")
        self.eventually(lambda: len(voters(nodes[0])) == 3)
        dead = next(n for n in nodes if status(n)["node_number"] in voters(nodes[0]))
        number = status(dead)["node_number"]
        dead.kill()
        left = [node for node in nodes if node is not dead]
        numbers = {status(node)["node_number"] for node in left}
        self.eventually(lambda: any(set(voters(node)) == numbers for node in left), 60)
        # It comes back with what it had, and is given nothing that it would have to forget.
        dead.start()
        with dead.redis() as client:
            self.eventually(lambda: client("GET", "k") == b"v")
        self.assertEqual(status(dead)["node_number"], number)

    def test_a_node_that_is_back_in_time_is_not_replaced(self):
        nodes = self.cluster(3, "--cluster-replace-after", "60s")
        nodes.append(self.node("n4", "--join", nodes[0].peer_address).start())
        self.eventually(lambda: len(voters(nodes[0])) == 3)
        before = set(voters(nodes[0]))
        away = next(n for n in nodes[1:] if status(n)["node_number"] in before)
        away.kill()
        self.reach(lambda: b'"dead"' in nodes[0].http("GET", "/v1/cluster/members").data, "the node to be found dead")
        time.sleep(4)  # duration: the node is known to be dead, and must not be replaced
        away.start()
        self.eventually(lambda: set(voters(away)) == before)


class Interrupted(ClusterTestCase):
    """A replica needs the whole state. Its links let only a part through, and then a node dies."""

    def setUp(self):
        super().setUp()
        self.links = Links()
        self.addCleanup(self.links.close)

    def linked_cluster(self):
        nodes = [self.node(f"n{i}", *SHORT_LOG) for i in (1, 2, 3)]
        addresses = {node: self.links.add(node) for node in nodes}
        listed = ",".join(f"{node.name}={address}" for node, address in addresses.items())
        for node, address in addresses.items():
            node.flags += ["--initial-cluster", listed, "--advertise", address]
            node.spawn()
        for node in nodes:
            node.wait_ready()
        wait_settled(*nodes)
        # History goes into files only once the new shard has risen from level 1.
        with nodes[0].redis() as client:
            for node in nodes:
                # A value that repeats would be stored as a patch, and never fill a file.
                self.eventually(lambda node=node: client("SET", "before", os.urandom(len(VALUE)))
                                and has_history(node, "engine"))
        return nodes

    def behind(self):
        """Returns: nodes, of which the last is down, and far behind the log of the others."""
        nodes = self.linked_cluster()
        victim = next(node for node in nodes if node is not leader_of(nodes))
        victim.kill()
        others = [node for node in nodes if node is not victim]
        with others[0].redis() as client:
            for at in range(0, VALUES, 50):
                replies = client.pipeline([("SET", f"k{n}", VALUE) for n in range(at, at + 50)])
                self.assertEqual(set(map(str, replies)), {"OK"})
        # What the victim lacks is in no log any more: snapshots let the entries go, and what a
        # leader keeps of them for others ends with its process.
        for node in others:
            self.assertLess(node.http("POST", "/v1/admin/save").status, 300)
        for node in others:
            node.terminate()
        for node in others:
            node.spawn()
        for node in others:
            node.wait_ready()
        return [*others, victim]

    def start_and_receive(self, node, share=0.75):
        """Returns: the sender, once `node` has been sent that share of the state. No more of it comes."""
        ration = self.links.rations[node] = Ration(int(share * STATE_BYTES))
        node.start()
        self.eventually(lambda: ration.sender and any(node.data_dir.glob("shards/*/incoming")), TRANSFER_SECONDS)
        return ration.sender

    def check_whole(self, nodes):
        for node in nodes:
            with node.redis(timeout=60) as client:
                self.eventually(lambda c=client: c("GET", f"k{VALUES - 1}") == VALUE)

        def digests():
            return {
                (shard["applied_index"], shard["digest"])
                for node in nodes
                for shard in status(node)["shards"]
                if shard["keyspace"] == "default"
            }

        self.eventually(lambda: len(digests()) == 1 and all(status(n)["shards"] for n in nodes))

    def test_the_receiver_of_a_state_dies_half_way(self):
        *others, victim = self.behind()
        for share in (0.25, 0.75, 0.9):
            self.start_and_receive(victim, share)
            victim.kill()
        self.links.rations.clear()
        victim.start()
        self.check_whole([*others, victim])

    def test_the_sender_of_a_state_dies_half_way(self):
        *others, victim = self.behind()
        sender = self.start_and_receive(victim)
        sender.kill()
        self.links.rations.clear()
        sender.start()
        self.check_whole([*others, victim])

    def test_everybody_dies_half_way_through_a_state(self):
        nodes = self.behind()
        self.start_and_receive(nodes[-1])
        for node in nodes:
            node.kill()
        self.links.rations.clear()
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_ready()
        self.check_whole(nodes)


class LostDisks(ClusterTestCase):
    def test_an_empty_directory_does_not_replace_a_disk_that_a_shard_needs(self):
        """Two of the three nodes with a shard are gone, and one comes back without its volume."""
        nodes = self.cluster(5)
        holding = self.eventually(lambda: max(map(voters, nodes), key=len))
        dead, mistaken, last = (nodes[number - 1] for number in holding[:3])
        other = next(node for node in nodes if node not in (dead, mistaken, last))
        with last.redis() as client:
            client("SET", "k", "v")
        dead.kill()
        mistaken.terminate()
        aside = mistaken.data_dir.with_name("aside")
        mistaken.data_dir.rename(aside)

        mistaken.spawn()
        self.eventually(lambda: says(mistaken, "would be left with 1 live voters of 3"))
        mistaken.kill()
        shutil.rmtree(mistaken.data_dir)
        aside.rename(mistaken.data_dir)
        mistaken.start()

        with other.redis() as client:
            self.eventually(lambda: client("SET", "k2", "w") == "OK")
            self.assertEqual(client("GET", "k"), b"v")


if __name__ == "__main__":
    unittest.main()
