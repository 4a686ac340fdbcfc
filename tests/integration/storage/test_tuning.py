"""Compression for each keyspace, and the advice of `kvstore tune`, on real nodes."""

import json
import random
import shlex
import unittest

from harness.grpc_client import Grpc
from harness.server import Server
from harness.tables import TableTestCase

WORDS = [random.Random(number).randbytes(10).hex() for number in range(600)]


def order_of(number):
    """Its words repeat between blocks of a file, and hardly within one."""
    return json.dumps({"customer": number % 997, "items": random.Random(number).choices(WORDS, k=16)})


def put_orders(node, count, database=0):
    with node.redis() as client:
        client("SELECT", database)
        for first in range(0, count, 500):
            client("MSET", *(word for i in range(first, first + 500) for word in (f"order:{i:05}", order_of(i))))


def filler():
    """It compresses well, and is no patch of the one before."""
    return random.randbytes(5).hex() * 5_000


def bytes_of(node: Server, pattern):
    return sum(path.stat().st_size for path in node.data_dir.glob(pattern))


class Compression(TableTestCase):
    def compact(self, node):
        self.cli(node, "compact")
        return bytes_of(node, "**/*.sst")

    def test_a_dictionary_shrinks_strong_and_quorum_keyspaces_and_stays_over_a_restart(self):
        node = self.node("one").start()
        self.create([node], "redis/1", history="0s")
        self.create([node], "redis/2", replication="quorum", slices=1, compression="lz4")
        put_orders(node, 5000, database=1)
        put_orders(node, 5000, database=2)
        before = self.compact(node)

        for name in ("redis/1", "redis/2"):
            told = self.cli(node, "keyspace", "change", name, "--compression", "zstd-dict")
            self.assertIn("compression zstd-dict", told)
        node.restart_after_kill()
        self.wait_healthy(node)

        self.reach(lambda: self.compact(node) < 0.45 * before, "smaller files")
        for name in ("redis/1", "redis/2"):
            self.assertEqual(self.cli(node, "get", "order:04999", "--keyspace", name).strip(), order_of(4999))
        self.assertNotIn("compression", self.cli(node, "keyspace", "change", "redis/1", "--compression", "default"))

    def test_history_and_backups_are_compressed_and_a_restore_keeps_the_choice(self):
        node = self.node("one", "--history-bytes-max", "32MiB").start()
        self.cli(node, "keyspace", "change", "default", "--compression", "zstd")
        put_orders(node, 1000)
        moment = self.moment()

        def starts_of(folder, pattern, size):
            return {path.read_bytes()[:size] for path in folder.glob(pattern)}

        def has_compressed_the_first_file():
            with node.redis() as client:
                client("MSET", "order:00007", "changed", "filler", filler())
            return starts_of(node.data_dir, "shards/16/engine/history/changes-*01", 4) == {b"kvsz"}

        self.reach(has_compressed_the_first_file, "compressed history")
        self.assertEqual(self.cli(node, "get", "order:00007", "--at", moment).strip(), order_of(7))
        self.save(node)
        self.assertEqual(starts_of(self.folder, "backups/base/*", 8), {b"kvsbak\n\x03"})
        self.cli(node, "backup", "restore", "saved", "--keyspace", "default", "--as", "restored")
        self.assertEqual(self.call(node, "GET", "/v1/keyspaces/restored")["compression"], "zstd")
        self.assertEqual(self.cli(node, "get", "order:00999", "--keyspace", "restored").strip(), order_of(999))

    def test_encrypted_history_is_compressed_and_read_after_a_kill(self):
        key = self.folder / "key"
        key.write_text(random.randbytes(32).hex())
        key.chmod(0o600)
        node = self.node("one", "--history-bytes-max", "32MiB", "--encryption-key", f"file:{key}").start()
        self.cli(node, "keyspace", "change", "default", "--compression", "zstd-dict")
        put_orders(node, 1000)
        moment = self.moment()
        self.cli(node, "save")

        def has_compressed_the_first_file():
            with node.redis() as client:
                client("MSET", "order:00007", "changed", "filler", filler())
            files = sorted(node.data_dir.glob("shards/16/engine/history/changes-??????????"))
            return len(files) > 1 and files[0].stat().st_size < 200_000  # the orders alone are larger

        self.reach(has_compressed_the_first_file, "compressed history")
        self.assertEqual(self.cli(node, "get", "order:00007", "--at", moment).strip(), order_of(7))
        node.restart_after_kill()
        self.wait_healthy(node)
        self.assertEqual(self.cli(node, "get", "order:00007", "--at", moment).strip(), order_of(7))

    def test_grpc_sets_it_and_an_unknown_kind_is_refused_with_the_known_ones(self):
        node = self.node("one").start()
        self.wait_healthy(node)
        client = Grpc(node.grpc_port)
        self.addCleanup(client.channel.close)

        made = client.CreateKeyspace(name="logs", compression="zstd-dict")

        self.assertEqual(made.keyspace.compression, "zstd-dict")
        refusal = self.cli(node, "keyspace", "change", "logs", "--compression", "gzip", expect=1)
        self.assertIn("default, none, lz4, zstd or zstd-dict", refusal)


class Advice(TableTestCase):
    def test_tune_names_memory_an_index_and_compression_and_its_commands_end_their_advice(self):
        node = self.node("one", "--lsm-memory-bytes", "4MiB", "--tuning", "auto").start()
        self.create_orders(node)
        self.assertIn("no advice", self.cli(node, "tune"))
        put_orders(node, 25_000)
        for customer in (1, 2):
            self.rows(node, "select count(*) from orders where customer = ?", parameters=[customer])
            self.rows(node, "select count(*) from orders where custmer = 1")

        def advice_under_load():
            with node.redis() as client:
                client.pipeline([("GET", f"order:{random.randrange(25_000):05}") for _ in range(2000)])
            return {each["kind"]: each for each in self.call(node, "GET", "/v1/tuning")["advice"]}

        self.reach(lambda: {"memory", "index", "compression"} == set(advice_under_load()), "three kinds of advice")
        advice = advice_under_load()
        (figures,) = self.call(node, "GET", "/v1/tuning")["nodes"]

        self.assertEqual((figures["tuning"], figures["memory_bytes"]), ("auto", 4 << 20))
        self.assertGreater(figures["wanted_memory_bytes"], 10 << 20)
        self.assertIn("lsm.memory_bytes", self.cli(node, "tune"))
        self.assertNotIn("custmer", self.cli(node, "tune"))
        for kind in ("index", "compression"):
            self.cli(node, *shlex.split(advice[kind]["command"])[1:])
        self.assertEqual(set(advice_under_load()), {"memory"})


if __name__ == "__main__":
    unittest.main()
