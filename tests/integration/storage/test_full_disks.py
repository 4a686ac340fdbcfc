"""Every disk is full: nodes refuse writes, say so, stop and start, and go on when there is room."""

import os
import pathlib
import re
import time
import unittest

from harness.chaos.disks import Disk, NotHere
from harness.cluster import ClusterTestCase, leader_of, metric
from harness.server import OK, key_path
from harness.waiting import wait_until

FLAGS = ("--wal-segment-bytes", str(1 << 18), "--default-engine", "lsm")
DISK_BYTES = 256 << 20
VALUE = os.urandom(100_000)


class FullDisksCase(ClusterTestCase):
    def setUp(self):
        super().setUp()
        self.disks = {}

    def add_disks(self, *names, size=DISK_BYTES):
        for name in names:
            try:
                self.disks[name] = Disk(self.folder, name, size)
            except NotHere as why:
                self.skipTest(str(why))
            self.addCleanup(self.disks[name].close)

    def place(self, name):
        return self.disks[name].place / "data"

    def write(self, node, key):
        """Returns: the reply or the error. A write that hangs raises the client's timeout."""
        with node.redis() as client:
            return client.pipeline([("SET", key, VALUE)])[0]

    def fill(self, node):
        """Takes all free space, then the log's reserve. Returns: the keys that were acknowledged."""
        self.eventually(lambda: self.write(node, "first") == "OK")
        for disk in self.disks.values():
            disk.fill()
        keys = ["first"]
        while self.write(node, f"k{len(keys)}") == "OK":
            keys.append(f"k{len(keys)}")
        return keys

    def fill_log(self, client, key):
        """Small writes still fit after fill()."""
        for size in (10_000, 500, 20, 0):
            while client.pipeline([("SET", key, VALUE[:size])]) == ["OK"]:
                pass

    def expect_refusals(self, nodes):
        for node in nodes:
            self.eventually(lambda n=node: "disk" in str(self.write(n, "refused")))
            self.eventually(lambda n=node: b"enlarge the disk" in n.http("GET", "/readyz").data)
            self.assertEqual(node.http("GET", "/readyz").status, 503)

    def expect_values(self, node, keys):
        with node.redis() as client:
            for key in keys:
                self.eventually(lambda key=key: client("GET", key) == VALUE)

    def stop(self, node):
        self.assertEqual(node.terminate(), OK, node.log())

    def play(self, nodes, keys):
        self.expect_refusals(nodes)
        self.expect_values(nodes[-1], keys)

        for node in nodes:
            self.stop(node)
        for disk in self.disks.values():
            disk.fill()
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_ready()
            self.assertEqual(node.http("GET", key_path("first") + "?consistency=eventual").status, 200)
        self.expect_values(nodes[-1], keys)
        self.expect_refusals(nodes)

        for disk in self.disks.values():
            disk.empty()
        for node in nodes:
            self.eventually(lambda n=node: self.write(n, "after") == "OK")
            self.eventually(lambda n=node: n.http("GET", "/readyz").status == 200)
            self.expect_values(node, keys)


class OneNode(FullDisksCase):
    def test_a_single_node(self):
        self.add_disks("n1")
        node = self.started(*FLAGS, data_dir=self.place("n1"))
        self.cli(node, "keyspace", "create", "parts", "--split-at", "g,n,t")
        self.play([node], self.fill(node))

    def test_a_single_node_whose_log_took_a_write_that_does_not_fit(self):
        """The log accepts a write until it has found the disk full. That record then waits for space."""
        self.add_disks("n1")
        node = self.started(*FLAGS, data_dir=self.place("n1"))
        self.cli(node, "keyspace", "create", "parts", "--split-at", "g,n,t")
        self.eventually(lambda: self.write(node, "first") == "OK")
        self.disks["n1"].fill()
        with node.redis() as client:
            self.assertIn("disk", str(client.pipeline([("SET", "long", VALUE * 8)])))
        self.play([node], ["first"])

    def test_a_pipeline_of_scripts_that_only_read(self):
        self.add_disks("n1")
        node = self.started(*FLAGS, data_dir=self.place("n1"))
        with node.redis() as client:
            client("MSET", "a", 1, "b", 2, "c", 3)
            self.fill(node)
            self.fill_log(client, "k")
            scripts = [("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, key) for key in "abc"]
            self.assertEqual(client.pipeline(scripts), [b"1", b"2", b"3"])

    def test_a_client_can_watch_a_missing_key(self):
        self.add_disks("n1")
        node = self.started(*FLAGS, data_dir=self.place("n1"))
        self.fill(node)
        with node.redis() as client:
            self.fill_log(client, "k")
            self.assertEqual(client.pipeline([("WATCH", "w"), ("GET", "w")]), ["OK", None])

            # The shard has not registered the key, so it cannot notice this change.
            self.disks["n1"].empty()
            self.eventually(lambda: self.write(node, "w") == "OK")
            client("DEL", "w")
            transaction = [("MULTI",), ("INCR", "n"), ("EXEC",)]
            self.assertIn("disk", str(client.pipeline(transaction)[-1]))
            self.assertEqual(client.pipeline([("WATCH", "w"), *transaction])[-1], [1])

    def test_a_shard_that_nobody_writes_to_persists_when_there_is_room_again(self):
        self.add_disks("n1")
        node = self.started(*FLAGS, data_dir=self.place("n1"))
        wait_until(lambda: node.http("GET", "/v1/cluster/upgrade").json()["done"], "the upgrade of new shards")
        self.assertEqual(self.write(node, "only"), "OK")
        self.disks["n1"].fill()
        self.assertEqual(node.http("POST", "/v1/admin/save").status, 507)

        self.disks["n1"].empty()

        self.eventually(lambda: node.http("POST", "/v1/admin/save").status == 200)

    def test_a_merge_that_does_not_fit_is_not_repeated_until_it_does(self):
        self.add_disks("n1")
        disk = self.disks["n1"]
        node = self.started(*FLAGS, "--default-history", "0", data_dir=self.place("n1"))

        def written():
            return int(re.search(r"wchar: (\d+)", pathlib.Path(f"/proc/{node.process.pid}/io").read_text())[1])

        def rests():
            before = written()
            time.sleep(4)  # duration: a window in which almost nothing may be written
            return written() - before < 4 << 20

        with node.redis() as client:
            client.pipeline([("SET", f"k{i}", VALUE) for i in range(600)])
            client("SAVE")
            self.eventually(lambda: len(list(node.data_dir.glob("wal/*"))) < 20)
            disk.fill()
            os.truncate(disk.balloon, disk.balloon.stat().st_size - (40 << 20))
            for number in range(17):  # RocksDB merges at 16 files
                self.eventually(lambda n=number: client("MSET", "a", n, "z", n) and client("SAVE"))
        self.eventually(rests)

        disk.empty()
        self.eventually(lambda: len(list(node.data_dir.glob("shards/16/engine/*.sst"))) < 6)

    def test_a_command_longer_than_the_free_space_holds_up_no_other(self):
        self.add_disks("n1", size=100 << 20)
        node = self.started(data_dir=self.place("n1"))
        wait_until(lambda: metric(node, "kvstore_disk_free_bytes"), "the first measurement of free space")
        with node.redis() as client:
            words = (word for key in range(110) for word in (key, bytes(1 << 20)))
            self.assertIn("divide it", str(client.pipeline([("MSET", *words)])))
        self.assertEqual(self.write(node, "short"), "OK")

    def test_a_node_that_fills_its_disk_itself(self):
        self.add_disks("n1", size=340 << 20)
        node = self.started(data_dir=self.place("n1"))
        value = os.urandom(1 << 20)
        with node.redis() as client:
            for number in range(340):
                if "disk" in str(client.pipeline([("SET", number, value)])):
                    break

        self.eventually(lambda: self.write(node, "more") != "OK" and b"disk" in node.http("GET", "/readyz").data)
        self.assertEqual(node.terminate(), OK)
        self.disks["n1"].fill()
        with node.start().redis() as client:
            self.assertEqual(client("STRLEN", number - 1), len(value))


class WithBackups(FullDisksCase):
    def begin(self, data_dir, repository):
        node = self.started(*FLAGS, "--default-history", "1h", "--backup-interval", "200ms", data_dir=data_dir)
        self.revision = node.http("PUT", key_path("first"), {"value": "old"}).json()["revision"]
        self.cli(node, "backup", "init", str(repository))
        self.cli(node, "backup", "start")
        self.wait_archived(node)
        return node

    def backups(self, node):
        return node.http("GET", "/v1/admin/backup").json()

    def wait_archived(self, node):
        now_ms = time.time() * 1000
        self.eventually(lambda: self.backups(node)["archived_ms"] > now_ms)

    def expect_recovery(self, node, keys, *, may_lose_history):
        """Makes room, and the archive catches up. A full data disk gives up history in favour of the log."""
        self.disks["n1"].empty()
        self.eventually(lambda: self.write(node, "after") == "OK")
        self.wait_archived(node)
        self.eventually(lambda: self.backups(node)["trouble"] == "")
        past = node.http("GET", f"/v1/keys/first?revision={self.revision}")
        if not may_lose_history or past.status != 410:
            self.assertEqual(past.json()["value"], "old")
        if self.backups(node)["gaps"] != 0:
            self.assertTrue(may_lose_history)
            self.assertRegex(self.cli(node, "backup", "list"), "gap from .* no longer retained")
        self.cli(node, "backup", "verify")
        self.cli(node, "backup", "restore", "--replace")
        self.expect_values(node, [*keys, "after"])

    def test_data_and_repository_share_a_disk_that_fills(self):
        self.add_disks("n1")
        node = self.begin(self.place("n1"), self.disks["n1"].place / "backups")

        keys = self.fill(node)

        self.expect_refusals([node])
        self.eventually(lambda: "space" in self.backups(node)["trouble"])
        self.stop(node)
        self.expect_recovery(node.start(), keys, may_lose_history=True)

    def test_only_the_data_disk_fills(self):
        self.add_disks("n1")
        node = self.begin(self.place("n1"), self.folder / "backups")

        keys = self.fill(node)

        self.expect_refusals([node])
        self.eventually(lambda: "space" in self.backups(node)["trouble"])
        self.expect_recovery(node, keys, may_lose_history=True)

    def test_only_the_repository_disk_fills(self):
        self.add_disks("n1")
        node = self.begin(self.folder / "data", self.disks["n1"].place / "backups")

        self.disks["n1"].fill()

        self.assertEqual(self.write(node, "first"), "OK")
        self.eventually(lambda: "space" in self.backups(node)["trouble"])
        self.expect_recovery(node, ["first"], may_lose_history=False)


class ThreeNodes(FullDisksCase):
    def test_a_cluster_that_fills_its_disks_itself_answers_and_stops(self) -> None:
        """The engines run out of room here. In the tests that fill a disk from outside, the log does."""
        self.add_disks("n1", "n2", "n3", size=340 << 20)
        nodes = self.cluster(3, place=self.place)
        value = os.urandom(1 << 20)
        with self.reach(lambda: leader_of(nodes), "a leader").redis() as client:
            replies = (client.pipeline([("SET", number, value)]) for number in range(1000))
            self.assertTrue(any("disk" in str(reply) for reply in replies))

        for node in nodes:
            self.assertEqual(node.terminate(), OK)

    def test_transactions_and_scripts_that_only_read(self):
        self.add_disks("n1", "n2", "n3")
        nodes = self.cluster(3, *FLAGS, place=self.place)
        self.cli(nodes[0], "keyspace", "create", "parts", "--database", "1", "--split-at", "m")
        with nodes[0].redis() as client:
            self.eventually(lambda: client("SELECT", 1) and client("MSET", "a", 1, "b", 2, "z", 3))
            client("HSET", "hash", "f", 4)
            client("HSET", "fading", "f", 5, "gone", 6)
            client("HPEXPIRE", "fading", 8000, "FIELDS", 1, "gone")
        self.fill(nodes[0])
        self.expect_refusals(nodes)
        with nodes[0].redis() as client:
            client("SELECT", 1)
            self.fill_log(client, "c")
            self.eventually(lambda: client.pipeline([("HGET", "fading", "gone")]) == [None])
        script = "return {redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])}"
        reads = [
            ([("MULTI",), ("GET", "a"), ("GET", "b"), ("EXEC",)], [b"1", b"2"]),
            ([("MULTI",), ("GET", "a"), ("GET", "z"), ("EXEC",)], [b"1", b"3"]),
            ([("MULTI",), ("GET", "a"), ("HGET", "hash", "f"), ("EXEC",)], [b"1", b"4"]),
            ([("MULTI",), ("GET", "z"), ("HGET", "hash", "f"), ("EXEC",)], [b"3", b"4"]),
            ([("CLIENT", "REQUEST", "one"), ("MULTI",), ("GET", "a"), ("GET", "b"), ("EXEC",)], [b"1", b"2"]),
            ([("CLIENT", "REQUEST", "two"), ("MULTI",), ("GET", "a"), ("GET", "z"), ("EXEC",)], [b"1", b"3"]),
            ([("HGETALL", "fading")], [b"f", b"5"]),
            ([("MULTI",), ("GET", "z"), ("HLEN", "fading"), ("EXEC",)], [b"3", 1]),
            ([("EVAL_RO", script, 2, "a", "b")], [b"1", b"2"]),
            ([("EVAL", script, 2, "a", "z")], [b"1", b"3"]),
        ]

        for node in nodes:
            with node.redis() as client:
                client("SELECT", 1)
                self.fill_log(client, "c")
                self.fill_log(client, "y")
                for commands, expected in reads:
                    self.assertEqual(client.pipeline(commands)[-1], expected, commands)
                reading, writing = ("EVAL", script, 2, "a", "b"), ("EVAL", "return redis.call('INCR', 'a')", 1, "a")
                before, refused, after = client.pipeline([reading, writing, reading])
                self.assertEqual([before, after], [[b"1", b"2"]] * 2)
                self.assertIn("disk", str(refused))
            (self.folder / "reads.txt").write_text("get a\nget z\n")
            printed = self.cli(node, "txn", str(self.folder / "reads.txt"), "--keyspace", "parts")
            self.assertEqual(printed.split(), ["SUCCESS", "GET", "a", "1", "GET", "z", "3"])

    def test_only_the_followers_of_a_cluster(self) -> None:
        self.add_disks("n1", "n2", "n3")
        leader, follower, _ = self.cluster(3, *FLAGS, place=self.place)
        self.wait_replicas(leader)
        self.cli(leader, "move-leader", "n1")
        del self.disks["n1"]

        keys = self.fill(leader)

        self.eventually(lambda: all("disk" in str(self.write(node, "refused")) for node in (leader, follower)))
        self.eventually(lambda: b"full or hung" in leader.http("GET", "/readyz").data)
        for disk in self.disks.values():
            disk.empty()
        self.eventually(lambda: self.write(leader, "after") == "OK")
        self.expect_values(leader, keys)

    def test_all_nodes_of_a_cluster(self):
        self.add_disks("n1", "n2", "n3")
        nodes = self.cluster(3, *FLAGS, place=self.place)
        self.play(nodes, self.fill(nodes[0]))


if __name__ == "__main__":
    unittest.main()
