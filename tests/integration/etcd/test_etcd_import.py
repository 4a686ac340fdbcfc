"""`kvstore import-etcd`, from a snapshot of etcd 3.7 and from another kvstore. tests/conformance/etcd has live etcd."""

import signal
import subprocess
import unittest

import grpc
from harness.cluster import leader_of
from harness.etcd_client import ALL, EtcdTestCase, put
from harness.server import BINARY, ROOT, clean_environment

# Made by test_beside_etcd.py's fill_for_snapshot().
SNAPSHOT = ROOT / "src/frontend/etcd/import/testdata/snapshot_fuzz/snapshot.db"


class Import(EtcdTestCase):
    def setUp(self):
        super().setUp()
        self.target = self.node("target").start()
        self.client = self.etcd(self.target)

    def run_import(self, *flags, expect=0):
        return self.cli(self.target, "import-etcd", *flags, expect=expect)

    def keyspaces(self):
        return sorted({shard["keyspace"] for shard in self.target.http("GET", "/v1/status").json()["shards"]})


class Snapshots(Import):
    def test_keys_keep_their_revisions_and_leases(self):
        self.assertIn("equal at revision 7", self.run_import("--snapshot", SNAPSHOT))
        client = self.etcd(self.target.restart_after_kill())
        found = client.Range(**ALL)
        self.assertEqual([(r.key, r.value, r.create_revision, r.mod_revision, r.version, r.lease) for r in found.kvs],
                         [(b"a", b"2", 2, 3, 2, 0), (b"large", b"x" * 5000, 4, 4, 1, 0), (b"leased", b"", 5, 5, 1, 7)])
        self.assertEqual(client.LeaseTimeToLive(ID=7, keys=True).keys, [b"leased"])
        with self.fails("OUT_OF_RANGE", "compacted"):
            client.Range(key=b"a", revision=6)
        self.assertEqual(client.Put(key=b"a").header.revision, 9)
        self.assertEqual(self.watch(client, start_revision=8, prev_kv=True).events(1)[0].prev_kv.value, b"2")
        self.assertEqual(client.values(revision=7)[b"a"], b"2")

    def test_a_keyspace_with_keys_is_not_replaced(self):
        self.client.Put(key=b"mine")
        self.assertIn("an import needs it empty", self.run_import("--snapshot", SNAPSHOT, expect=6))
        self.assertEqual(self.client.values(), {b"mine": b""})

    def test_a_damaged_file_is_refused_with_its_cause(self):
        whole, path = SNAPSHOT.read_bytes(), self.folder / "damaged.db"
        for data, cause in (
            (b"", "does not begin like a snapshot"),
            (whole[:12288], "truncated"),
            (whole[:-1], "truncated"),
            (whole + b"\n", "extra bytes"),
            (whole.replace(b"xxxx", b"xxxy", 1), "SHA-256"),
        ):
            with self.subTest(cause):
                path.write_bytes(data)
                self.assertIn(cause, self.run_import("--snapshot", path, expect=12))
        self.assertEqual(self.client.revision(), 1)
        path.write_bytes(whole[:-32])
        self.assertIn("has no SHA-256", self.run_import("--snapshot", path))


class LiveSource(Import):
    def setUp(self):
        super().setUp()
        self.source_node = self.node("source").start()
        self.source = self.etcd(self.source_node)
        self.source.Txn(success=[put(b"k%04d" % number, b"v" * 1000) for number in range(3000)])

    def follow(self):
        command = [BINARY, "import-etcd", "--from", f"127.0.0.1:{self.source_node.grpc_port}", "--follow",
                   "--endpoints", f"127.0.0.1:{self.target.http_port}"]  # fmt: skip
        process = self.enterContext(subprocess.Popen(command, env=clean_environment(), text=True,
                                                     stdout=subprocess.PIPE, stderr=subprocess.STDOUT))  # fmt: skip
        self.addCleanup(process.kill)
        self.assertIn("following the source", process.stdout.readline())
        return process

    def finish(self, process, signal_number):
        process.send_signal(signal_number)
        return process.communicate(timeout=120)[0], process.returncode

    def assert_switches(self, process):
        said, code = self.finish(process, signal.SIGUSR1)
        self.assertEqual(code, 0, said)
        self.assertIn(f"equal at revision {self.source.revision()}", said)
        self.assertEqual(self.client.Range(**ALL).kvs, self.source.Range(**ALL).kvs)
        self.assertEqual(self.client.revision(), self.source.revision() + 1)
        self.eventually(lambda: self.keyspaces() == ["default", "etcd"])
        return said

    def test_changes_during_the_copy_arrive_and_nothing_shows_before_the_switch(self):
        process = self.follow()
        self.source.DeleteRange(key=b"k0100", range_end=b"k2900")
        self.source.Put(key=b"k0200", lease=self.source.LeaseGrant(TTL=1000).ID)
        self.source.Put(key=b"k0001", value=b"changed")
        with self.fails("FAILED_PRECONDITION", "an import is going to replace all keys"):
            self.client.Put(key=b"early")
        self.assertEqual(self.client.values(), {})
        self.assert_switches(process)
        self.assertEqual(self.client.LeaseLeases().leases, self.source.LeaseLeases().leases)

    def test_a_compaction_of_the_source_starts_the_copy_again(self):
        process = self.follow()
        process.send_signal(signal.SIGSTOP)
        for _ in range(3):
            revision = self.source.Put(key=b"a").header.revision
        self.source.Compact(revision=revision)
        process.send_signal(signal.SIGCONT)
        self.assertIn("copying its keys again", self.assert_switches(process))

    def test_a_node_that_missed_the_switch_serves_the_copy(self):
        nodes = self.cluster(3)
        self.target = nodes[0]
        self.etcd(self.target).revision()
        process = self.follow()
        self.wait_replicas(*nodes, keyspace="etcd@import")
        late = next(node for node in nodes[1:] if node is not leader_of(nodes, "etcd@import"))
        late.pause()
        for batch in range(30):
            self.source.Txn(success=[put(b"l%d-%d" % (batch, number), b"v" * 1000) for number in range(1000)])
        self.assertEqual(self.finish(process, signal.SIGUSR1)[1], 0)
        late.resume()
        client = self.etcd(late)

        def has_all_keys():
            try:
                return client.Range(**ALL, count_only=True).count == 33_000
            except grpc.RpcError as error:
                self.assertEqual(error.code().name, "UNAVAILABLE", error.details())

        self.eventually(has_all_keys)

    def test_an_interrupted_import_leaves_nothing(self):
        said, code = self.finish(self.follow(), signal.SIGINT)
        self.assertIn("the etcd keyspace is unchanged", said)
        self.assertNotEqual(code, 0)
        self.eventually(lambda: self.keyspaces() == ["default", "etcd"])
        self.assertEqual(self.client.revision(), 1)


if __name__ == "__main__":
    unittest.main()
