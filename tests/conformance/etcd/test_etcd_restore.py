"""etcd 3.7 restores kvstore's snapshots. `./dev conformance etcd` runs these."""

import concurrent.futures
import json
import random
import time
import unittest

from harness.etcd_client import ALL, EtcdTestCase, put
from harness.etcd_peer import INSTALLED, etcd_cluster, etcdctl, output_of, restore_command

DELETE = 1


class Restore(EtcdTestCase):
    def setUp(self):
        super().setUp()
        self.source, self.file = self.node("source").start(), self.folder / "snapshot.db"
        self.client = self.etcd(self.source)

    def save(self):
        """Returns: the file's revision and its number of keys. `status` also runs bbolt's consistency check."""
        etcdctl([self.source], "snapshot", "save", self.file)
        status = json.loads(output_of(INSTALLED / "etcdutl", "snapshot", "status", self.file, "-w", "json"))
        return status["revision"], status["totalKey"]

    def restored(self, *flags):
        restore = restore_command(self.file, *flags)
        (self.member,) = self.enterContext(etcd_cluster(self.folder, 1, "--unsafe-no-fsync", restore=restore))
        return self.etcd(self.member)

    def assert_same_records(self, copy, revision):
        self.assertEqual(copy.revision(), revision)
        for start in range(256):
            part = {"key": bytes([start]), "range_end": bytes([(start + 1) % 256]), "revision": revision}
            self.assertTrue(copy.Range(**part).kvs == self.client.Range(**part).kvs, part)

    def test_etcd_continues_at_the_revision(self):
        self.client.LeaseGrant(ID=7, TTL=1000)
        self.client.Txn(success=[put(b"a", b"1"), put(b"b", lease=7), put(b"c"), put(b"large", b"x" * 3_000_000)])
        self.client.Txn(success=[{"request_delete_range": {"key": b"c"}}, put(b"a", b"2")])
        self.assertEqual(self.save(), (3, 3))
        copy = self.restored()

        self.assert_same_records(copy, 3)
        self.assertEqual({(e.type, e.kv.key) for e in self.watch(copy, start_revision=3).events(2)},
                         {(0, b"a"), (DELETE, b"c")})  # fmt: skip
        self.assertEqual(self.watch(copy, start_revision=2).receive().compact_revision, 3)
        copy.Put(key=b"a")
        copy.LeaseRevoke(ID=7)
        self.assertEqual([(r.key, r.create_revision, r.mod_revision, r.version) for r in copy.Range(**ALL).kvs],
                         [(b"a", 2, 4, 3), (b"large", 2, 2, 1)])  # fmt: skip

    def test_an_empty_store(self):
        self.assertEqual(self.save(), (1, 0))
        self.assertEqual(self.restored().Put(key=b"a").header.revision, 2)

    def test_a_watch_from_a_flushdb_is_compacted(self):
        self.cli(self.source, "keyspace", "change", "default", "--etcd")
        self.client.Put(key=b"a")
        with self.source.redis() as redis:
            redis("FLUSHDB")
        flushed = self.client.revision()
        self.assertEqual(self.save(), (flushed + 1, 0))
        self.assertEqual(self.watch(self.restored(), start_revision=flushed).receive().compact_revision, flushed + 1)

    def test_keys_of_redis_clients_expire_and_keep_their_last_change(self):
        self.cli(self.source, "keyspace", "change", "default", "--etcd")
        with self.source.redis() as redis:
            redis("SET", "brief", "1", "EX", 10)
            redis("SET", "again", "1")
            redis.pipeline([("MULTI",), ("DEL", "again"), ("SET", "again", "2"), ("EXEC",)])
        self.assertEqual(self.save()[1], 2)
        copy = self.restored()
        self.eventually(lambda: copy.values() == {b"again": b"2"})

    def test_a_store_with_a_raised_revision_is_imported_again(self):
        self.client.Put(key=b"a")
        self.client.DeleteRange(key=b"a")
        self.client.Put(key=b"b")
        self.save()
        self.assertEqual(self.restored("--bump-revision", "1000", "--mark-compacted").revision(), 1004)
        etcdctl([self.member], "snapshot", "save", self.file)
        said = self.cli(self.node("target").start(), "import-etcd", "--snapshot", self.file)
        self.assertIn("equal at revision 1004", said)

    def test_100_000_keys_are_saved_while_they_are_overwritten(self):
        draw = random.Random(1)
        keys = [draw.randbytes(40) for _ in range(100_000)]
        for start in range(0, len(keys), 500):
            self.client.Txn(success=[put(key, draw.randbytes(draw.randrange(6000))) for key in keys[start:][:500]])

        began, writes, slowest = time.monotonic(), 0, 0.0
        with concurrent.futures.ThreadPoolExecutor() as threads:
            saving = threads.submit(self.save)
            while not saving.done():
                sent = time.monotonic()
                self.client.Put(key=draw.choice(keys), value=b"new")
                writes, slowest = writes + 1, max(slowest, time.monotonic() - sent)
        print(f"{self.file.stat().st_size >> 20} MiB saved and checked in {time.monotonic() - began:.1f} s, beside "
              f"{writes} writes of at most {slowest * 1000:.0f} ms")  # fmt: skip

        revision, count = saving.result()
        self.assertEqual(count, len(keys))
        copy = self.restored()
        self.assert_same_records(copy, revision)
        # bbolt now splits and merges our pages.
        copy.Compact(revision=copy.DeleteRange(key=b"\x10", range_end=b"\xf0").header.revision, physical=True)
        etcdctl([self.member], "snapshot", "save", self.file)
        output_of(INSTALLED / "etcdutl", "snapshot", "status", self.file)


if __name__ == "__main__":
    unittest.main()
