"""`kvstore import-redis` with a real redis-server as the source."""

import json
import signal
import subprocess
import unittest

from harness.cluster import free_ports, leader_of
from harness.server import CORRUPTION, ERROR
from redis_import_support import DATABASES, ImportTestCase, Load, fill_large_keys, library

USAGE, DENIED, CONFLICT = 2, 5, 6
YEAR_3000_MS = 32_503_680_000_000
# A file of RDB version 10 without a checksum. Its key "doc" has a value of the module type ReJSON-RL.
MODULE_FILE = b"REDIS0010\x00\x01a\x01b\x07\x03doc\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x00\xff" + bytes(8)
SMALL_KEYS = (
    ("SET", b"\x00\xff\r\n"), ("SETBIT", 100, 1), ("RPUSH", "a", "", "a"), ("SADD", 1, 2), ("HSET", "field", ""),
    ("ZADD", "-inf", "a", 0.1, "b"), ("GEOADD", 13.4, 52.5, "Berlin"), ("XADD", "5-1", "field", "value"),
)  # fmt: skip


class FromAFile(ImportTestCase):
    def test_copies_all_types_and_verify_names_each_kind_of_difference(self):
        source, node = self.source(), self.started()
        with Load(source), source.redis() as redis:
            fill_large_keys(redis)
        self.send(source, ("FUNCTION", "LOAD", library("kept", 1)), ("MSET", *"a 1 b 1 c 1 d 1".split()))
        file = source.save()

        self.assertRegex(self.run_import(node, file), r"imported [\d,]+ keys.*\ncompared [\d,]+ keys, no differences")

        self.assert_same_data(source, node)
        self.assertFalse((self.folder / "kvstore-import-redis").exists())
        self.assertIn("database 0 of the target", self.run_import(node, file, expect=ERROR))
        self.send(node, ("DEL", "a", "b"), ("SADD", "b", 1), ("INCR", "c"), ("EXPIRE", "d", 99), ("SET", "e", 1))
        self.send(node, ("FUNCTION", "DELETE", "kept"))
        for where in ([file], ["--from", source.url]):
            report = json.loads(self.run_import(node, *where, "--verify", "-o", "json", expect=ERROR))
            self.assertEqual(
                sorted(report["first_differences"]),
                [
                    'key "a" in database 0 is missing on the target',
                    'key "b" in database 0 has another type',
                    'key "c" in database 0 has other content',
                    'key "d" in database 0 has another expiry time',
                    'key "e" in database 0 is only on the target',
                    'the library "#!lua name=kept" is missing on the target, or has other code',
                ],
            )

    def test_writes_nothing_from_a_file_that_it_cannot_import(self):
        source, node = self.source("--databases", "32"), self.started("--limits-value-bytes-max", "1KiB")
        self.send(source, ("SET", "first", "x" * 15), ("SELECT", 3), ("SET", "last", "0123456789abcdef"))
        good = source.save().read_bytes()
        self.send(source, ("RPUSH", "long", "x" * 1025))
        too_large = source.save().read_bytes()
        self.send(source, ("SELECT", 3), ("FLUSHDB",), ("SELECT", 0), ("DEL", "long"), ("MOVE", "first", 20))
        cases = (
            (good[:-15], CORRUPTION, r'offset \d+, key "last" in database 3: unexpected end'),
            (good.replace(b"abcdef", b"abcdeg"), CORRUPTION, r'offset \d+, after key "last" .* checksum'),
            (b"REDIS0099" + good[9:], ERROR, "RDB version 99"),
            (MODULE_FILE, ERROR, r'offset \d+, key "doc" in database 0: .*ReJSON-RL'),
            (too_large, ERROR, r'offset \d+, key "long" in database 0: the element has 1025 bytes'),
            (source.save().read_bytes(), ERROR, "database 20: .* out of range"),
        )
        for content, code, message in cases:
            with self.subTest(message):
                (self.folder / "bad.rdb").write_bytes(content)
                self.assertRegex(self.run_import(node, "bad.rdb", expect=code), f"(?s){message}.*nothing was written")
                self.assertEqual(self.send(node, ("DBSIZE",)), 0)

    def test_resumes_only_with_the_same_file(self):
        source, node = self.source(), self.started()
        self.send(source, ("RPUSH", "list", 1, 2))
        file = source.save().rename(self.folder / "first.rdb")
        self.send(node, ("CLIENT", "PAUSE", 600_000, "WRITE"))
        running = self.start_import(node, file)
        self.reach((self.folder / "kvstore-import-redis/import.state").exists, "the import to start writing")
        self.assertIn("another import", self.run_import(node, file, expect=CONFLICT))
        running.kill()
        self.send(node, ("CLIENT", "UNPAUSE"))

        (self.folder / "other.rdb").write_bytes(MODULE_FILE)
        self.assertIn("other sources", self.run_import(node, "other.rdb", expect=ERROR))
        self.assertIn("resuming", self.run_import(node, file))
        self.assert_same_data(source, node)


class FromAServer(ImportTestCase):
    def test_follows_a_load_of_all_types_while_the_import_and_a_leader_are_killed(self):
        source, nodes = self.source(), self.cluster(3)
        self.cli(nodes[0], "keyspace", "create", "redis/3", "--split-at", "h,s")
        leader = self.reach(lambda: leader_of(nodes), "a leader")
        node = next(one for one in nodes if one is not leader)
        with source.redis() as redis:
            fill_large_keys(redis)

        with Load(source) as load:
            for _ in range(2):
                running = self.start_import(node, "--from", source.url, "--follow").wait_until_following()
                load.wait_for_rounds(25)
                running.kill()
            running = self.start_import(node, "--from", source.url, "--follow").wait_until_following()
            self.assertGreater(self.send(node, ("PEXPIRETIME", "large:list")), YEAR_3000_MS)
            leader.kill()
            load.wait_for_rounds(25)
        running.process.send_signal(signal.SIGUSR1)

        self.assertRegex(running.wait(), r"replayed [1-9][\d,]* commands\ncompared [\d,]+ keys, no differences")
        self.assert_same_data(source, node)

    def test_continues_after_a_clean_restart_of_the_source_and_stops_after_a_crash(self):
        source, node = self.source("--repl-diskless-sync", "no"), self.started()
        self.send(source, ("SET", "old", 1), ("SELECT", 3), ("SET", "old", 1))
        running = self.start_import(node, "--from", source.url, "--follow").wait_until_following()
        self.send(source, ("FLUSHALL",), ("INCR", "n"))

        with source.redis() as redis, self.assertRaises(ConnectionError):
            redis("SHUTDOWN", "SAVE")
        source.process.wait()
        source.start()
        self.send(source, ("INCRBY", "n", 10))
        self.eventually(lambda: self.send(node, ("MGET", "old", "n")) == [None, b"11"])

        source.kill()
        source.start()
        self.assertRegex(running.wait(expect=ERROR), "cannot continue .* restarted or replaced")

    def test_joins_a_source_with_tls_and_one_that_forbids_psync(self):
        key, certificate, tls_port = self.folder / "tls.key", self.folder / "tls.crt", free_ports(1)[0]
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
             "/CN=source", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
            capture_output=True, check=True,
        )  # fmt: skip
        key.chmod(0o600)
        tls = f"--tls-port {tls_port} --tls-cert-file {certificate} --tls-key-file {key}"
        first, second = self.source(*tls.split(), "--tls-ca-cert-file", str(certificate)), self.source()
        node = self.started()
        self.send(first, ("SET", "a", 1))
        self.send(second, ("HSET", "b", "f", 2), ("EXPIRE", "b", 3600), ("FUNCTION", "LOAD", library("f", 3)))
        self.send(second, ("ACL", "SETUSER", "reader", "on", ">p@ss", "~*", "+@all", "-psync"))
        locked = f"redis://reader:p%40ss@127.0.0.1:{second.port}"
        secure = ["--from", f"rediss://127.0.0.1:{tls_port}", "--from-cert", certificate, "--from-cert-key", key]

        self.assertIn("certificate", self.run_import(node, *secure, expect=DENIED))
        self.assertNotIn("s3cret", self.run_import(node, "--from", locked.replace("p%40ss", "s3cret"), expect=DENIED))
        self.assertIn("--follow needs PSYNC", self.run_import(node, "--from", locked, "--follow", expect=ERROR))
        self.assertIn("all databases", self.run_import(node, "--from", first.url + "/0", expect=USAGE))
        itself = f"redis://localhost:{node.resp_port}"
        self.assertIn("is also the target", self.run_import(node, "--from", itself, "--verify", expect=ERROR))
        text = self.run_import(node, *secure, "--from-cacert", certificate, "--from", locked)

        self.assertRegex(text, r"(?s)SCAN and DUMP.*imported 2 keys.*no differences")
        self.assertEqual(self.send(node, ("PEXPIRETIME", "b")), self.send(second, ("PEXPIRETIME", "b")))
        self.assertEqual(self.send(node, ("FCALL", "f", 0)), 3)


class BackToRedis(ImportTestCase):
    def test_copies_all_types_databases_and_functions_from_a_follower(self):
        """The recipe "Go back to Redis" of docs/develop/migrate.md."""
        nodes, target = self.cluster(3), self.source()
        self.cli(nodes[0], "keyspace", "create", "redis/3", "--split-at", "h,s")
        leader = self.reach(lambda: leader_of(nodes), "a leader")
        follower = next(one for one in nodes if one is not leader)
        for database in DATABASES:
            with leader.redis() as redis:
                redis("SELECT", database)
                fill_large_keys(redis)
                for kind, *words in SMALL_KEYS:
                    for key in (f"{kind.lower()}:kept", f"{kind.lower()}:expiring"):
                        redis(kind, key, *words)
                    redis("EXPIRE", key, 3600 + database)
                redis("PFADD", "hll:visitors", *range(5000 + database))
        self.send(leader, ("FUNCTION", "LOAD", library("one", 1)), ("FUNCTION", "LOAD", library("two", 2)))

        text = self.run_import(target, "--from", f"redis://127.0.0.1:{follower.resp_port}")

        self.assertRegex(text, r"compared 44 keys, no differences")
        self.assert_same_data(target, leader)
        self.assertEqual(self.send(target, ("FCALL", "two", 0)), 2)


if __name__ == "__main__":
    unittest.main()
