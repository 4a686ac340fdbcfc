"""Maintenance/Snapshot, read back by `kvstore import-etcd`. tests/conformance/etcd restores it with etcd's tools."""

import base64
import hashlib
import json
import unittest

from harness.cluster import leader_of, metric
from harness.etcd_client import ALL, EtcdTestCase, put
from harness.security import grant

MIB = 1 << 20


class SnapshotTestCase(EtcdTestCase):
    def imported(self, blobs):
        """Returns: a client of a new node that has imported the file."""
        path, target = self.folder / "snapshot.db", self.node("target").start()
        path.write_bytes(b"".join(blobs))
        self.assertNotIn("no SHA-256", self.cli(target, "import-etcd", "--snapshot", path))
        return self.etcd(target)


class Content(SnapshotTestCase):
    def test_a_follower_sends_keys_with_their_revisions_and_leases(self):
        nodes = self.cluster(3)
        client = self.etcd(nodes[0])
        client.LeaseGrant(ID=7, TTL=1000)
        client.LeaseGrant(ID=8, TTL=2000)
        client.Txn(success=[put(b"k%04d" % number, b"v" * number) for number in range(1500)])
        client.Txn(success=[put(b"k0007", b"x" * 100_000), put(b"a", lease=7)])
        revision = client.DeleteRange(key=b"k0001").header.revision
        leader = self.reach(lambda: leader_of(nodes, "etcd"), "a leader")

        *parts, last = self.etcd(next(node for node in nodes if node is not leader)).Snapshot()

        file = b"".join(part.blob for part in parts)
        self.assertEqual((parts[0].header.revision, parts[0].remaining_bytes, parts[-1].remaining_bytes),
                         (revision, len(file) - len(parts[0].blob), 0))  # fmt: skip
        self.assertEqual(last.blob, hashlib.sha256(file).digest())
        copy = self.imported([file, last.blob])
        self.assertEqual(list(copy.Range(**ALL, revision=revision).kvs), list(client.Range(**ALL).kvs))
        self.assertEqual([copy.LeaseTimeToLive(ID=lease).grantedTTL for lease in (7, 8)], [1000, 2000])

    def test_a_ttl_becomes_a_lease_and_a_collection_is_refused(self):
        node = self.node("n1").start()
        self.cli(node, "keyspace", "change", "default", "--etcd")
        with node.redis() as redis:
            redis("SET", "session", "s", "EX", 500)
            redis("HSET", "user:1", "name", "Ada")
            with self.fails("FAILED_PRECONDITION", "key 'user:1' is a Redis hash"):
                next(self.etcd(node).Snapshot())
            redis("DEL", "user:1")

        lines = node.http("POST", "/v3/maintenance/snapshot").data.splitlines()

        copy = self.imported(base64.b64decode(json.loads(line)["result"]["blob"]) for line in lines)
        (record,) = copy.Range(**ALL).kvs
        self.assertAlmostEqual(copy.LeaseTimeToLive(ID=record.lease).grantedTTL, 470, delta=30)

    def test_it_needs_backup_and_all_keys_and_is_audited(self):
        node = self.secured()
        client = self.etcd(node)
        backup = {"verbs": ["backup"]}
        for name, grants in (("all", [grant("read", keyspace="etcd")]), ("none", [backup]),
                             ("some", [backup, grant("read", "a", "etcd")])):  # fmt: skip
            client.metadata = [("authorization", self.add_user(node, name, *grants)["Authorization"])]
            with self.subTest(name), self.fails("PERMISSION_DENIED", "permission denied"):
                next(client.Snapshot())
        login = self.add_user(node, "saver", backup, grant("read", keyspace="etcd"))
        client.metadata = [("authorization", login["Authorization"])]

        self.assertEqual(self.imported(part.blob for part in client.Snapshot()).values(), {})
        self.eventually(lambda: "etcd Snapshot" in str(self.admin(node, "GET", "/v1/audit?user=saver")["lines"]))


class StalledReader(SnapshotTestCase):
    def setUp(self):
        super().setUp()
        self.server = self.node("n1").start()
        self.client = self.etcd(self.server)
        # 48 MB, in another order than that of the keys.
        for last in range(8):
            self.client.Txn(success=[put(b"%03d-%d" % (number, last), b"old" * 10_000) for number in range(200)])

    def begin(self):
        self.stream = self.etcd(self.server).Snapshot()
        self.first = next(self.stream)

    def held_bytes(self):
        return metric(self.server, "kvstore_client_memory_bytes")

    def test_it_gets_its_revision_whatever_is_written_meanwhile(self):
        # Only the keys that are written after this have their puts in the history.
        self.cli(self.server, "erase", "--prefix", "absent", "--keyspace", "etcd")
        self.client.Txn(success=[put(b"%03d-5" % number, b"recent" * 5000) for number in range(200)])
        self.begin()
        self.assertLess(self.held_bytes(), 8 * MIB)
        self.client.Txn(success=[put(b"%03d-7" % number, b"x" * 60_000) for number in range(100)])
        self.client.DeleteRange(key=b"150", range_end=b"160")
        self.client.Put(key=b"100-6", value=b"new" * 10_000)
        self.client.Put(key=b"later")

        copy = self.imported(part.blob for part in (self.first, *self.stream))

        revision = self.first.header.revision
        self.assertEqual(copy.HashKV(revision=revision).hash, self.client.HashKV(revision=revision).hash)

    def test_it_gets_an_error_once_the_history_is_gone(self):
        self.begin()
        self.client.DeleteRange(**ALL)
        self.cli(self.server, "erase", "--prefix", "0", "--keyspace", "etcd")
        with self.fails("OUT_OF_RANGE", "compacted before its snapshot was complete"):
            for part in self.stream:
                self.assertGreater(part.remaining_bytes, 0)

    def test_its_memory_is_freed_when_it_leaves(self):
        self.begin()
        self.reach(lambda: self.held_bytes() > 2 * MIB, "a batch of records")
        self.stream.cancel()
        self.eventually(lambda: self.held_bytes() < MIB)


if __name__ == "__main__":
    unittest.main()
