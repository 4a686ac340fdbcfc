"""Collections, small and paged, under backup, undo, erasure, encryption and a small memory budget."""

# mypy: allow-untyped-calls
import dataclasses
import itertools
import json
import unittest
from typing import Any

from harness.backups import BackupTestCase, moment
from harness.encryption import TELLTALE, EncryptionCase, files_that_tell
from harness.erasure import FLAGS, PERSON, PRIVATE, files_with
from harness.server import Server

Contents = dict[bytes, Any]
FAR = 4102444800  # a date in seconds


@dataclasses.dataclass
class Stream:
    """All entries that were ever added are pending in the group g."""

    values: list[bytes]
    added_count: int


def fields(count: int, value: bytes = b"v") -> dict[bytes, bytes]:
    """From about 100 fields on, the hash has pages."""
    return {b"field%d" % number: value + b"%d" % number for number in range(count)}


def samples(prefix: bytes, value: bytes = b"v") -> Contents:
    return {
        prefix + b"small-hash": fields(3, value),
        prefix + b"paged-hash": fields(2000, value),
        prefix + b"small-set": set(fields(3, value).values()),
        prefix + b"paged-set": set(fields(2000, value).values()),
        prefix + b"paged-list": list(fields(500, value).values()),
        prefix + b"paged-zset": tuple(fields(500, value).values()),  # in the order of the scores
        prefix + b"paged-stream": Stream(list(fields(100, value).values()), 100),
        prefix + b"empty-stream": Stream([], 100),
        prefix + b"string": value,
    }


def write(node: Server, contents: Contents, database: int = 0) -> None:
    with node.redis(timeout=120) as client:
        client("SELECT", database)
        for key, value in contents.items():
            if isinstance(value, bytes):
                client("SET", key, value)
                continue
            if isinstance(value, Stream):
                client.pipeline([("XADD", key, "*", "f", one) for one in value.values or [b""] * value.added_count])
                client("XGROUP", "CREATE", key, "g", 0)
                client("XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">")
                client("XTRIM", key, "MAXLEN", len(value.values))
                continue
            command = {dict: "HSET", set: "SADD", list: "RPUSH", tuple: "ZADD"}[type(value)]
            pairs = value.items() if command == "HSET" else enumerate(value)
            words = list(itertools.chain(*pairs) if command in ("HSET", "ZADD") else value)
            for first in range(0, len(words), 2000):
                client(command, key, *words[first:first + 2000])
            if command == "HSET":  # assert_holds() expects this deadline
                client("HEXPIREAT", key, FAR, "FIELDS", 1, "field1")


def read(node: Server, database: int = 0) -> Contents:
    contents: Contents = {}
    with node.redis(timeout=120) as client:
        client("SELECT", database)
        for key in client("KEYS", "*"):
            kind = client("TYPE", key)
            if kind == "hash":
                words = client("HGETALL", key)
                contents[key] = dict(zip(words[::2], words[1::2], strict=True))
            elif kind == "list":
                contents[key] = client("LRANGE", key, 0, -1)
            elif kind == "stream":
                values = [words[1] for _id, words in client("XRANGE", key, "-", "+")]
                contents[key] = Stream(values, len(client("XPENDING", key, "g", "-", "+", 1000, "c")))
            elif kind == "zset":
                contents[key] = tuple(client("ZRANGE", key, 0, -1))
            else:
                contents[key] = set(client("SMEMBERS", key)) if kind == "set" else client("GET", key)
    return contents


class CollectionsCase(BackupTestCase, EncryptionCase):
    def assert_holds(self, node: Server, expected: Contents, database: int = 0) -> None:
        found = read(node, database)
        wrong = [key for key in sorted(found.keys() | expected.keys()) if found.get(key) != expected.get(key)]
        self.assertEqual(wrong, [])
        with node.redis() as client:
            client("SELECT", database)
            for key in (key for key, value in expected.items() if isinstance(value, dict) and b"field1" in value):
                self.assertEqual(client("HEXPIRETIME", key, "FIELDS", 2, "field0", "field1"), [-1, FAR], key)

    def assert_sound(self, node: Server, *flags: str) -> None:
        """Stops the node. `verify-data` finds a page that is missing or has neither header nor drop marker."""
        self.assertEqual(node.http("POST", "/v1/admin/save").status, 200)
        node.terminate()
        self.assertIn("no damage", self.run_offline("verify-data", node.data_dir, *flags))


class Backups(CollectionsCase):
    def test_a_time_and_a_prefix_are_restored_into_another_cluster(self) -> None:
        old = self.node("old").start()
        self.create([old], "redis/1", split_at=["m"])
        in_base, in_changes = samples(b"a:"), samples(b"z:")
        write(old, in_base, 1)
        self.follow(old)
        write(old, in_changes, 1)
        self.wait_archived(old)
        before = moment()
        with old.redis() as client:
            client("SELECT", 1)
            client("DEL", "a:paged-hash")
            client("SADD", "z:paged-set", "later")
        self.wait_archived(old)
        self.cli(old, "backup", "verify")
        self.assertEqual(self.status(old)["jobs"][0]["keys"], 17)
        new = self.node("new").start()
        restore = ("backup", "restore", "--from", self.place, "--keyspace", "redis/1")

        self.assertIn("18 keys", self.cli(new, *restore, "--to-time", before))
        self.assertIn("8 keys", self.cli(new, *restore, "--prefix", "a:", "--as", "redis/2"))

        self.assert_holds(new, in_base | in_changes, 1)
        del in_base[b"a:paged-hash"]
        self.assert_holds(new, in_base, 2)
        write(new, {b"a:paged-set": {b"new"}}, 2)
        self.assert_sound(new)


class Undo(CollectionsCase):
    def test_collections_come_back_with_their_kind_and_expiry_through_any_node(self) -> None:
        nodes = self.cluster(3)
        self.create(nodes, "redis/1", split_at=["h", "p"], replication_factor=1)
        saved = samples(b"a:") | samples(b"i:") | samples(b"z:")
        write(nodes[0], saved, 1)
        client = self.enterContext(nodes[0].redis())
        client("SELECT", 1)
        client("EXPIRE", "a:paged-hash", 5000)
        before = moment(0.6)
        client("DEL", *samples(b"a:"), "i:string")
        client("MSET", "i:paged-hash", "wrong", "i:small-set", "wrong")
        write(nodes[0], {b"i:string": fields(500), b"z:paged-hash": {b"field7": b"wrong"}}, 1)
        undo = ("undo", "--keyspace", "redis/1", "--all", "--to", before, "--until", moment(0.6))

        self.assertIn("13 keys back, 0 removed, 0 changed", self.cli(nodes[1], *undo, "--dry-run"))
        self.assertEqual(client("EXISTS", "a:paged-hash"), 0)
        self.assertIn("13 keys back, 0 removed, 0 changed", self.cli(nodes[2], *undo))

        self.assert_holds(nodes[0], saved, 1)
        self.assertGreater(client("TTL", "a:paged-hash"), 4000)
        self.assertIn("0 keys back, 0 removed, 0 changed", self.cli(nodes[0], *undo))

    def test_a_hash_that_is_larger_than_a_log_entry_comes_back(self) -> None:
        node = self.node("n1").start()
        saved = {b"big": fields(8000, b"v" * 4500)}
        write(node, saved)
        before = moment()
        with node.redis() as client:
            client("DEL", "big")

        counts = json.loads(self.cli(node, "undo", "--all", "--to", before, "-o", "json"))

        self.assertEqual((counts["back"], counts["left"], counts["seen"]), (1, 0, 1))
        self.assert_holds(node, saved)
        self.assert_sound(node)


class Erasure(CollectionsCase):
    def test_no_element_stays_in_a_file_or_comes_back_from_a_backup(self) -> None:
        node = self.node("n1", *FLAGS).start()
        others = samples(b"user:43:")
        write(node, samples(PERSON.encode(), PRIVATE) | others)
        self.save(node)
        self.assertEqual(node.http("POST", "/v1/admin/save").status, 200)
        self.assertTrue(files_with(node, PRIVATE))

        self.assertIn("9 keys", self.cli(node, "erase", "--prefix", PERSON))

        self.assertEqual(files_with(node, PRIVATE), [])
        self.assert_holds(node, others)
        self.cli(node, "backup", "restore", "saved", "--keyspace", "default", "--as", "redis/1")
        self.assert_holds(node, others, 1)
        self.assert_sound(node)
        self.assertEqual(files_with(node, PRIVATE), [])


class Storage(CollectionsCase):
    def test_pages_are_encrypted_and_survive_a_key_rotation(self) -> None:
        key = ("--encryption-key", self.key)
        node = self.node("n1", *FLAGS, *key).start()
        saved = samples(TELLTALE, TELLTALE)
        write(node, saved)

        self.cli(node, "encryption", "rotate")

        node.restart_after_kill()
        self.assert_holds(node, saved)
        self.assert_sound(node, *key)
        self.assertEqual(files_that_tell(node.data_dir), [])

    def test_a_hash_beyond_the_memory_budget_is_changed_saved_and_restored(self) -> None:
        node = self.node("n1", "--lsm-memory-bytes", "2MiB", "--wal-segment-bytes", "1MiB").start()
        saved = {b"big": fields(20_000, b"v" * 300)}
        write(node, saved)
        self.assertEqual(node.http("POST", "/v1/admin/save").status, 200)
        node.restart_after_kill()
        changed = fields(200, b"new")
        write(node, {b"big": changed})
        saved[b"big"] |= changed

        self.save(node)
        self.cli(node, "backup", "restore", "--keyspace", "default", "--as", "redis/1")

        self.assert_holds(node, saved)
        self.assert_holds(node, saved, 1)
        self.assert_sound(node)


if __name__ == "__main__":
    unittest.main()
