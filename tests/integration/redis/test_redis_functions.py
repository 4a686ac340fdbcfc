"""Functions on a cluster, in backups and under access rules; WAIT as Redisson uses it."""

import pathlib
import select
import time
import unittest

from harness.backups import BackupTestCase
from harness.redis_scripts import ProgramTestCase, ScriptCase
from harness.security import PLAIN, SecurityTestCase, grant
from harness.server import RedisError, encode_command


def library(name, body):
    """It has one function, of the same name."""
    return f"#!lua name={name}\nredis.register_function('{name}', function(keys, args) {body} end)"


class OnACluster(ScriptCase):
    def test_a_change_holds_on_every_node_once_it_has_returned(self):
        nodes = self.cluster(3)
        self.make_leader(nodes, nodes[2])
        clients = [self.client(node) for node in nodes]

        for version in range(6):
            clients[version % 3]("FUNCTION", "LOAD", "REPLACE", library("f", f"return {version}"))
            self.assertEqual([redis("FCALL", "f", 0) for redis in clients], [version] * 3)

        # The paused node is not told of a change, so each waits until that node's copy is too old to be used.
        nodes[2].pause()
        self.eventually(lambda: clients[0]("FUNCTION", "LIST"))
        began = time.monotonic()
        self.eventually(lambda: clients[0]("FUNCTION", "LOAD", "REPLACE", library("f", "return 9")))
        self.assertGreater(time.monotonic() - began, 2)
        clients[2].send_raw(encode_command("FCALL", "f", 0))
        nodes[2].resume()
        self.assertEqual(clients[2].read(), 9)

        clients[0]("FUNCTION", "LOAD", library("endless", "redis.call('set', 'lost', 1) while true do end"))
        clients[1].send_raw(encode_command("FCALL", "endless", 1, "secret-key"))
        running = self.eventually(lambda: clients[0]("FUNCTION", "STATS")[1])
        self.assertEqual(running[:4], [b"name", b"endless", b"command", [b"FCALL", b"endless", b"1"]])
        self.eventually(lambda: clients[0]("FUNCTION", "KILL") == "OK")
        # The resumed node may get its leadership back meanwhile, and the call then starts again there.
        while not select.select([clients[1].socket], [], [], 1)[0]:
            clients[0].pipeline([("FUNCTION", "KILL")])
        self.assertRegex(str(clients[1].read()), "killed by user")
        self.assertEqual(clients[0]("EXISTS", "lost"), 0)

        # Redisson reads the number of replicas, and then sends a lock and its wait in one pipeline.
        self.assertIn(b"connected_slaves:2", clients[0]("INFO", "all"))
        lock = ("EVAL", "return redis.call('hincrby', KEYS[1], 'owner', 1)", 1, "lock")
        replies = clients[0].pipeline([lock, ("WAIT", 2, 60_000), lock, ("WAITAOF", 1, 2, 60_000)])
        self.assertEqual(replies, [1, 2, 2, [1, 2]])


class InBackups(BackupTestCase, ProgramTestCase):
    def test_a_whole_restore_brings_back_the_libraries(self):
        old, new = self.node("old").start(), self.node("new").start()
        for name in ("f", "g"):
            self.client(old)("FUNCTION", "LOAD", library(name, "return 'saved'"))
        self.save(old)
        redis = self.client(new)
        redis("FUNCTION", "LOAD", library("g", "return 'newer'"))
        restore = ("backup", "restore", "--from", self.place)

        self.cli(new, *restore, "--keyspace", "default", "--as", "copy")
        self.assertRaisesRegex(RedisError, "Function not found", redis, "FCALL", "f", 0)

        self.assertIn("--replace was not given: 1", self.cli(new, *restore))
        redis = self.client(new)
        self.assertEqual([redis("FCALL", name, 0) for name in "fg"], [b"saved", b"newer"])

        self.assertIn("function libraries restored: 2", self.cli(new, *restore, "--replace"))
        self.assertEqual(self.client(new)("FCALL", "g", 0), b"saved")

        # 0.2.0 refuses this format. Otherwise it would restore the keyspaces alone, without a note.
        newest_index = max(pathlib.Path(self.place).glob("index/*"))
        self.assertEqual(newest_index.read_bytes()[:8], b"kvsbak\n\x03")

    def test_a_single_file_of_all_keyspaces_has_the_libraries(self):
        node = self.node("one").start()
        self.client(node)("FUNCTION", "LOAD", library("f", "return 'saved'"))
        self.cli(node, "save-to-file", "all")
        self.client(node)("FUNCTION", "FLUSH")

        self.assertIn("function libraries restored: 1", self.cli(node, "load-from-file", "all"))

        self.assertEqual(self.client(node)("FCALL", "f", 0), b"saved")


class AccessRules(SecurityTestCase):
    def test_only_operators_change_libraries_and_calls_have_the_permissions_of_their_caller(self):
        [node] = self.cluster(1, *PLAIN)
        self.secure(node)
        root = self.redis_as(node, self.admins[node])
        code = library("run", "return redis.call(unpack(args))")
        root("FUNCTION", "LOAD", code)
        grants = (grant("read write", "own"), grant("read", "public"), grant("write", "drop"))
        ada = self.add_user(node, "ada", *grants)
        redis = self.eventually(lambda: self.redis_as(node, ada))

        self.assertEqual(len(redis("FUNCTION", "LIST")), 1)
        self.assertRaisesRegex(RedisError, "^NOPERM", redis, "FUNCTION", "LOAD", "REPLACE", code)
        for text in ("DELETE run", "FLUSH", "KILL", "STATS", "LIST WITHCODE", "DUMP", "RESTORE x"):
            self.assertRaisesRegex(RedisError, "^NOPERM", redis, "FUNCTION", *text.split())
        for text in ("SETBIT own 0 1", "BITOP OR drop public", "BITFIELD public GET u8 0", "PFADD drop-1 a"):
            redis(*text.split())
            redis("FCALL", "run", 0, *text.split())
        refused = (
            "GETBIT secret 0", "SETBIT public 0 1", "SETBIT drop 0 1", "BITOP OR own secret", "BITOP OR public own",
            "BITFIELD public SET u8 0 1", "PFADD public a", "PFCOUNT public drop", "PFMERGE own-1 drop-1",
            "MSETEX 2 own-2 a public b",
        )  # fmt: skip
        for text in refused:
            with self.subTest(text):
                self.assertRaisesRegex(RedisError, "^NOPERM", redis, *text.split())
                self.assertRaisesRegex(RedisError, "can't access", redis, "FCALL", "run", 0, *text.split())
        self.assertEqual(root("KEYS", "*"), [b"drop-1", b"own"])


if __name__ == "__main__":
    unittest.main()
