"""kvstore beside etcd 3.7, and under its Go client and etcdctl. `./dev conformance etcd` runs these."""

import os
import unittest

from harness.etcd_client import ALL, EtcdTestCase, put, write_descriptors
from harness.etcd_peer import INSTALLED, addresses, etcd_cluster, etcdctl, output_of

CHECK = INSTALLED / "check"
REQUESTS = 200_000 if os.environ.get("KVSTORE_LONG") else 10_000


def fill_for_snapshot(client):
    """The last revision is a delete, which the compaction may remove."""
    client.LeaseGrant(ID=7, TTL=100_000)
    for key, value, lease in ((b"a", b"1", 0), (b"a", b"2", 0), (b"large", b"x" * 5000, 0), (b"leased", b"", 7),
                              (b"deleted", b"", 0)):  # fmt: skip
        client.Put(key=key, value=value, lease=lease)
    client.DeleteRange(key=b"deleted")


class BesideEtcd(EtcdTestCase):
    def reference(self):
        return self.enterContext(etcd_cluster(self.folder, 1, "--unsafe-no-fsync"))

    def test_our_messages_are_those_of_etcd(self):
        write_descriptors(self.folder / "descriptors")
        self.assertIn("are equal", output_of(CHECK, "descriptors", self.folder / "descriptors"))

    def test_random_requests_get_equal_responses(self):
        seed = os.environ.get("KVSTORE_SEED", "1")
        for nodes, count in (([self.started()], REQUESTS * 9 // 10), (self.cluster(3), REQUESTS // 10)):
            said = output_of(CHECK, "-seed", seed, "-requests", count, "compare", addresses(nodes),
                             addresses(self.reference()), seconds=3000)  # fmt: skip
            print(said, end="")
            self.assertIn(f"{count} requests gave equal responses", said)

    def test_locks_elections_and_transactions_of_the_go_client(self):
        self.assertEqual(output_of(CHECK, "recipes", addresses(self.cluster(3))), "120 120 3\n")

    def test_etcdctl_prints_the_same(self):
        stores = ([self.started()], self.reference())
        for line, given in (
            ("put a 1", ""), ("put b 2 --prev-kv", ""), ("get a --from-key", ""), ("get a z --keys-only", ""),
            ("txn", 'value("a") = "1"\n\nput a 3\nget a\n\nget b\n\n'), ("get a --rev 2", ""), ("del b --prev-kv", ""),
            ("compact 3", ""), ("lease list", ""), ("lease timetolive 5", ""), ("lock name echo held", ""),
            ("alarm list", ""), ("alarm disarm", ""), ("auth status", None), ("defrag", None), ("member list", None),
            ("endpoint health --cluster", None), ("endpoint status -w table", None), ("endpoint hashkv", None),
        ):  # fmt: skip
            with self.subTest(line):
                ours, theirs = (etcdctl(nodes, *line.split(), input=given, errors="replace") for nodes in stores)
                if given is not None:
                    self.assertEqual(ours, theirs)

    def test_an_import_catches_up_with_more_changes_than_one_response_may_have(self):
        reference, target, snapshot = self.reference(), self.node("target").start(), self.folder / "snapshot.db"
        source = self.etcd(reference[0])
        source.Put(key=b"a")
        etcdctl(reference, "snapshot", "save", snapshot)
        for number in range(280):
            source.Txn(success=[put(b"%s%d" % (name, number % 5), b"x" * 330_000) for name in (b"a", b"b", b"c")])
        said = self.cli(target, "import-etcd", "--snapshot", snapshot, "--from", reference[0].url)
        self.assertIn("equal at revision 282", said)

    def test_a_snapshot_and_the_later_changes_of_etcd_are_imported(self):
        reference, target, snapshot = self.reference(), self.node("target").start(), self.folder / "snapshot.db"
        source = self.etcd(reference[0])
        fill_for_snapshot(source)
        source.Compact(revision=7, physical=True)
        etcdctl(reference, "snapshot", "save", snapshot)
        source.Put(key=b"later")
        for words in ("role add reader", "role grant-permission reader read a/ --prefix", "user add root:secret",
                      "user grant-role root root", "auth enable"):  # fmt: skip
            etcdctl(reference, *words.split())
        (self.folder / "password").write_text("secret\n")
        self.cli(target, "keyspace", "create", "shared", "--etcd")
        said = self.cli(target, "import-etcd", "--snapshot", snapshot, "--from", reference[0].url,
                        "--from-user", "root", "--from-password-file", self.folder / "password")  # fmt: skip
        self.assertIn("equal at revision 8", said)
        self.assertIn("kvstore role grant etcd-reader read --keyspace shared --prefix a/", said)
        source.metadata = [("token", source.Authenticate(name="root", password="secret").token)]
        self.assertEqual(self.etcd(target).Range(**ALL).kvs, source.Range(**ALL).kvs)


if __name__ == "__main__":
    unittest.main()
