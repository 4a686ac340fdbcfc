"""The ways back of docs/operate/recovery.md: a lost disk, a lost majority, restored copies."""

import os
import shutil
import unittest

from harness.cluster import ClusterTestCase, status, voters
from harness.server import ERROR, OK, key_path


class RecoveryTestCase(ClusterTestCase):
    def ask(self, node, *words, database=0):
        """Repeats a command until it has an answer."""

        def once():
            with node.redis() as client:
                client("SELECT", database)
                return [client(*words)]

        return self.eventually(once)[0]

    def write_everywhere(self, nodes, key, value, database=0):
        self.ask(nodes[0], "SET", key, value, database=database)
        for node in nodes:
            self.assertEqual(self.ask(node, "GET", key, database=database), value)

    def add_database(self, node, **settings):
        made = node.http("POST", "/v1/keyspaces", {"name": "redis/1", "split_at": ["g", "t"], **settings})
        self.assertEqual(made.status, 201, made.data)

    def start_all(self, nodes):
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_ready()

    def kill_all(self, nodes):
        for node in nodes:
            node.kill()


class Recovery(RecoveryTestCase):
    def test_a_node_with_an_empty_disk_takes_its_place_again(self):
        one, _, three = nodes = self.cluster(3)
        self.write_everywhere(nodes, "k", b"v")
        three.kill()
        shutil.rmtree(three.data_dir)

        three.start()

        self.eventually(lambda: voters(one) == [1, 2, 4])
        self.assertEqual(self.ask(three, "GET", "k"), b"v")

    def test_the_survivor_of_a_lost_majority_goes_on_and_takes_only_new_nodes_in(self):
        one, two, three = nodes = self.cluster(3)
        self.wait_replicas(one)
        self.write_everywhere(nodes, "k", b"last")
        self.assertIn("LOCK", self.recover(one, "--yes", expect=ERROR))
        self.kill_all([one, three])
        self.assertIn("running: n2", self.recover(one, "--yes", expect=ERROR))
        two.kill()
        self.assertRegex(self.recover(one, expect=ERROR), r"(?s)n3 does not respond.*default .* kept.*--yes")
        one.start()
        self.eventually(lambda: b"kvstore recover" in one.http("GET", "/readyz").data)
        one.kill()

        self.assertNotIn("LOST", self.recover(one, "--yes"))

        self.assertIn("already", self.recover(one, "--yes"))
        self.start_all([one, two])
        self.assertEqual(self.ask(one, "GET", "k"), b"last")
        self.eventually(lambda: "empty data directory and --join" in two.log())
        self.assertEqual(two.http("GET", "/readyz").status, 503)
        two.kill()
        self.assertRegex(self.recover(two, "--yes", expect=ERROR), r"WARNING: .* of n1.* --join")
        self.recover(two, "--yes", "--second-cluster")
        for node in (two, three):
            shutil.rmtree(node.data_dir)
        three.flags = ["--id", "n3", "--join", one.peer_address]
        self.start_all([two, three])
        self.eventually(lambda: voters(two) == voters(three) == [1, 4, 5])
        one.kill()
        self.assertEqual(self.ask(two, "GET", "k"), b"last")
        self.write_everywhere([two, three], "k", b"new")

    def test_a_restored_single_node_refuses_old_positions_and_raises_revisions(self):
        def write_and_get_revision():
            self.ask(node, "SET", "k", "v")
            return int(node.http("GET", key_path("k")).json()["mod_revision"])

        node = self.started()
        copied_revision = write_and_get_revision()
        node.kill()
        shutil.copytree(node.data_dir, node.folder / "copy")
        node.start()
        lost_revision = write_and_get_revision()
        position = node.http("POST", "/v1/snapshot", {}).json()["position"]
        node.kill()
        shutil.rmtree(node.data_dir)
        shutil.move(node.folder / "copy", node.data_dir)

        self.recover(node, "--yes")

        node.start()
        self.assertEqual(int(node.http("GET", key_path("k")).json()["mod_revision"]), copied_revision)
        revision = write_and_get_revision()
        self.assertEqual(node.http("GET", f"{key_path('k')}?position={position}").status, 410)
        self.assertGreater(revision, lost_revision)

    def test_a_keyspace_that_is_created_again_after_a_recovery_refuses_old_tags_and_positions(self):
        def create_and_write():
            self.assertEqual(node.http("POST", "/v1/keyspaces", {"name": "jobs"}).status, 201)
            return node.http("PUT", target, {"value": "v"}).headers["etag"]

        target = f"{key_path('k')}?keyspace=jobs"
        node = self.started()
        node.kill()
        shutil.copytree(node.data_dir, node.folder / "copy")
        node.start()
        tag = create_and_write()
        position = node.http("POST", "/v1/snapshot?keyspace=jobs", {}).json()["position"]
        node.kill()
        shutil.rmtree(node.data_dir)
        shutil.move(node.folder / "copy", node.data_dir)

        self.recover(node, "--yes")

        node.start()
        create_and_write()
        self.assertEqual(node.http("PUT", target, {"value": "w"}, {"If-Match": tag}).status, 412)
        self.assertEqual(node.http("GET", f"{target}&position={position}").status, 410)

    def test_a_single_node_with_a_missing_shard_is_not_recovered(self):
        node = self.started()
        self.ask(node, "SET", "k", "v")
        node.kill()
        shutil.move(node.data_dir / "shards/16", node.folder / "away")

        self.assertIn("put the directory back", self.recover(node, "--yes", expect=12))

        shutil.move(node.folder / "away", node.data_dir / "shards/16")
        self.recover(node, "--yes")
        node.start()
        self.assertEqual(self.ask(node, "GET", "k"), b"v")

    def test_no_node_is_ready_when_a_majority_has_lost_its_log(self) -> None:
        nodes = self.cluster(3)
        self.write_everywhere(nodes, "k", b"v")
        self.kill_all(nodes)
        for node in nodes[1:]:
            shutil.rmtree(node.data_dir / "wal")

        self.start_all(nodes)

        for node in nodes:
            answer = node.http("GET", "/readyz")
            self.assertEqual(answer.status, 503)
            self.assertIn(b"kvstore recover", answer.data)

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_root_does_not_recover_the_directory_of_another_account(self) -> None:
        node = self.started()
        node.kill()
        os.chown(node.data_dir / "kvstore", 4242, 4242)

        self.assertIn("sudo -u '#4242'", self.recover(node, "--yes", expect=ERROR))

    def test_shards_that_the_survivor_lacks_are_named_and_begin_empty(self):
        one, *_ = nodes = self.cluster(3)
        self.wait_replicas(one)
        self.add_database(one, replication_factor=1)
        for key in "amz":
            self.write_everywhere(nodes, key, b"v", database=1)
        self.kill_all(nodes)

        self.assertEqual(self.recover(one, "--yes").count("LOST"), 2)

        one.start()
        self.assertEqual(self.ask(one, "DBSIZE", database=1), 1)
        for key in "amz":
            self.write_everywhere([one], key, b"new", database=1)
            record = one.http("GET", f"{key_path(key)}?keyspace=redis/1").json()
            self.assertGreater(int(record["mod_revision"]), 10**15)

    def test_keyspaces_are_rebuilt_where_the_system_shard_is_lost(self):
        one, _ = nodes = self.cluster(2)
        self.add_database(one)
        for key in "abmnyz":
            self.write_everywhere(nodes, key, key.encode(), database=1)
        self.kill_all(nodes)
        shutil.rmtree(one.data_dir / "shards/1")

        self.assertIn("rebuilt", self.recover(one, "--yes"))

        one.start()
        for key in "abmnyz":
            self.assertEqual(self.ask(one, "GET", key, database=1), key.encode())
        self.assertEqual(sum(shard["keyspace"] == "redis/1" for shard in status(one)["shards"]), 3)


class TwoHistories(RecoveryTestCase):
    def restore_a_majority(self):
        """Returns a stopped node with newer data, and two running nodes that were restored from copies."""
        one, *others = nodes = self.cluster(3)
        self.wait_replicas(*nodes)
        self.write_everywhere(nodes, "k", b"copied")
        self.kill_all(nodes)
        for node in others:
            shutil.copytree(node.data_dir, node.folder / "copy")
        self.start_all(nodes)
        for _ in range(5):
            self.write_everywhere(nodes, "k", b"newer")
        self.kill_all(nodes)
        for node in others:
            shutil.rmtree(node.data_dir)
            (node.folder / "copy").rename(node.data_dir)
        self.start_all(others)
        self.assertEqual(self.ask(others[0], "GET", "k"), b"copied")
        self.write_everywhere(others, "k", b"other")
        return one, others

    def test_a_node_that_stops_right_after_it_met_another_history_is_held(self):
        one, _ = self.restore_a_majority()
        one.start()
        self.eventually(lambda: b"two histories" in one.http("GET", key_path("k")).data)

        self.assertEqual(one.terminate(), OK)

        self.assert_refuses_to_start(one, ERROR, "two histories", "--join")

    def test_a_node_with_a_newer_history_than_a_restored_majority_refuses_and_keeps_it(self):
        one, others = self.restore_a_majority()

        one.start()

        self.assertNotIn(b"newer", one.http("GET", key_path("k")).data)
        self.eventually(lambda: b"two histories" in one.http("GET", "/readyz").data)
        self.assertIn(b"kvstore recover", one.http("GET", key_path("k")).data)
        self.write_everywhere(others, "k", b"more")
        self.assertEqual(one.terminate(), OK)
        self.assert_refuses_to_start(one, ERROR, "two histories", "--join")
        self.kill_all(others)
        self.recover(one, "--yes")
        self.assertEqual(self.ask(one.start(), "GET", "k"), b"newer")


if __name__ == "__main__":
    unittest.main()
