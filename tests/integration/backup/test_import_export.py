"""What `kvstore export` prints, `kvstore import` takes back; and what people import besides."""

import base64
import gzip
import json
import subprocess
import time
import unittest

from harness.server import BINARY, OK, ServerTestCase, clean_environment

SECONDS = 120
HOUR = 3600


class Import(ServerTestCase):
    def setUp(self):
        super().setUp()
        self.node = self.started("--default-engine", "memory")

    def cli(self, *words, stdin=b"", code=OK):
        """Runs a command. Returns: its output and its messages."""
        done = subprocess.run(
            [BINARY, *words, "--endpoints", f"127.0.0.1:{self.node.http_port}"], input=stdin,
            capture_output=True, env=clean_environment(), timeout=SECONDS, check=False,
        )  # fmt: skip
        self.assertEqual(done.returncode, code, done.stderr[-2000:])
        return done.stdout, done.stderr.decode()

    def content(self, database):
        """Every key of a Redis database, with its value and its lifetime."""
        with self.node.redis() as redis:
            redis("SELECT", database)
            keys = sorted(redis.scan_all("*"))
            return {key: (redis("GET", key), redis("TTL", key)) for key in keys}

    def assert_same_content(self, expected, found):
        self.assertTrue(expected.keys() == found.keys(), (len(expected), len(found)))
        for key, (value, lifetime) in expected.items():
            self.assertTrue(found[key][0] == value, key[:40])
            # Time passes, and an export counts in whole seconds.
            self.assertLess(abs(found[key][1] - lifetime), HOUR if lifetime > 0 else 1, key[:40])

    def test_every_export_can_be_imported(self):
        with self.node.redis() as redis:
            redis("SELECT", 1)
            redis("SET", "nuls", b"\0" * 11_500_000)
            redis("SET", "binary", bytes(range(256)) * 10)
            redis("SET", b"\xff\0\n key", "a\r\n\"b\"\\ \x7f\u2028 é")
            redis("SET", "empty", "")
            redis("SET", "long life", "x", "EX", 999_999_999)
            redis("SET", "longest life", "x", "PXAT", 2**63 - 1)
            redis("SET", "ends soon", "x", "EX", 10 * HOUR)
            # More than a page, so that a page ends at one of them.
            redis.pipeline([("SET", b"\xfe%04d" % i + b"\xff" * 13_000, i) for i in range(1100)])
            redis.pipeline([("SET", b"z%d" % i + b"/" * 65_500, i) for i in range(9)])
            redis("SELECT", 2)
            redis("SET", "elsewhere", "y")
        first, second = self.content(1), self.content(2)
        export = self.cli("export", "--keyspace", "redis/1")[0]
        other = self.cli("export", "--keyspace", "redis/2")[0]

        file = self.folder / "export.ndjson"
        file.write_bytes(export)
        self.cli("import", str(file), "--keyspace", "redis/2")
        self.assert_same_content({**first, **second}, self.content(2))
        with self.node.redis() as redis:
            redis("SELECT", 1)
            redis("FLUSHDB")
        self.cli("import", "-", "--keyspace", "redis/1", stdin=export)
        self.assert_same_content(first, self.content(1))
        self.assertEqual(other.count(b"\n"), 1)
        self.assertEqual(self.cli("scan", "--count", "--keyspace", "redis/1")[0], b"%d\n" % len(first))

    def test_the_last_record_of_a_key_wins(self):
        lines = []
        for i in range(8):
            lines.append({"key": f"k{i}", "value": "x" * (1 << 20)})
            # Both spellings are one key.
            lines.append({"key_base64": base64.b64encode(b"k%d" % i).decode(), "value": "new"})
        lines += [{"key": "counter", "value": str(i)} for i in range(5000)]
        text = "\n".join(map(json.dumps, lines)).encode()
        for connections in ("1", "4", "64"):
            self.cli("import", "-", "--parallel", connections, stdin=text)
            found = self.cli("scan")[0].decode().splitlines()
            self.assertEqual(found, ["counter\t4999", *(f"k{i}\tnew" for i in range(8))])

    def test_a_record_that_the_server_refuses_costs_itself_alone(self):
        lines = [json.dumps({"key": f"k{i:03}", "value": str(i)}) for i in range(100)]
        lines[41] = json.dumps({"key": "large", "value": "x" * (17 << 20)})
        lines[70] = json.dumps({"key": "x" * 70_000, "value": ""})
        lines[80] = json.dumps({"key": "a", "value": "1", "ttl_seconds": 2**63})
        _, messages = self.cli("import", "-", stdin="\n".join(lines).encode(), code=1)
        self.assertEqual(self.cli("scan", "--count")[0], b"97\n")
        for line in (42, 71, 81):
            self.assertIn(f"line {line}: ", messages)
        self.assertIn("imported 97 keys, 3 records were rejected", messages)

    def test_exports_of_other_stores_are_named_and_not_misread(self):
        files = {
            "Consul": '[{"key": "a", "flags": 0, "value": "NQ=="}]',
            "etcd": '{"key": "Zm9v", "mod_revision": 6, "version": 2, "value": "YmFy"}',
            "RDB": "REDIS0011",
            "ttl_seconds": '{"key": "a", "value": "1", "expire": 5}',
        }
        for cause, text in files.items():
            with self.subTest(cause):
                self.assertIn(cause, self.cli("import", "-", stdin=text.encode(), code=1)[1])
        self.assertEqual(self.cli("scan")[0], b"")
        for text in (
            '[{"key": "a", "flags": 0, "value_base64": "NQ=="}]',
            '{"key": "b", "value": "5", "ttl_seconds": 600, "expires": "soon"}',
            "key,value,expires,ttl_seconds\nc,5,soon,600",
        ):
            self.cli("import", "-", stdin=text.encode())
        self.assertEqual(self.cli("scan")[0], b"a\t5\nb\t5\nc\t5\n")

    def test_a_bad_first_line_costs_itself_alone(self):
        for first in (b'{"key":"i"', b'{"key":"i","value":', b"[INFO] start", b"[1/2] start", b"{"):
            with self.subTest(first):
                said = self.cli("import", "-", stdin=first + b'\n{"key":"j","value":"1"}\n', code=1)[1]
                self.assertIn("line 1:", said)
                self.assertEqual(self.cli("scan")[0], b"j\t1\n")
                self.cli("delete", "j")

    def test_a_records_keyspace_and_condition_are_not_ignored(self):
        for member in (b'"keyspace":"shop"', b'"expected":"0"'):
            record = b'{"key":"a","value":"1",%b}\n' % member
            self.assertIn("line 1:", self.cli("import", "-", stdin=record, code=1)[1])
        self.assertEqual(self.cli("scan")[0], b"")
        self.cli("import", "-", "--keyspace", "default", stdin=b'{"key":"a","value":"1","keyspace":"shop"}\n')
        self.cli("import", "-", stdin=b'{"key":"b","value":"2","keyspace":"default"}\n')
        self.assertEqual(self.cli("scan")[0], b"a\t1\nb\t2\n")

    def test_a_missing_keyspace_is_reported_with_the_command_that_creates_it(self):
        record = b'{"key":"a","value":"1"}\n'
        messages = self.cli("import", "-", "--keyspace", "copy", stdin=record, code=1)[1]
        self.assertIn("`kvstore keyspace create copy`", messages)
        self.assertNotIn("again", messages)
        self.cli("keyspace", "create", "copy")
        self.cli("import", "-", "--keyspace", "copy", stdin=record)

    def test_get_of_an_oversized_key_fails(self):
        for words in (["get"], ["get", "-o", "json"], ["ttl"]):
            self.assertIn("the limit is", self.cli(*words, "k" * 70_000, code=1)[1])

    def test_files_are_taken_as_people_save_them(self):
        table = 'Key;Value;TTL seconds\r\nstraße;"a;""b""";3600\r\n'
        objects = [{"key": "straße", "value": 'a;"b"', "ttl_seconds": 3600}]
        for name, content in {
            "windows.ndjson": ("\ufeff" + json.dumps(objects[0]) + "\r\n").encode(),
            "powershell.json": json.dumps(objects, indent=2).encode("utf-16"),
            "excel.csv": ("\ufeff" + table).encode(),
            "unicode.txt": table.replace(";", "\t").replace('a\t""b""', 'a;""b""').encode("utf-16"),
            "packed.json.gz": gzip.compress(json.dumps(objects).encode()),
        }.items():
            with self.subTest(name):
                (self.folder / name).write_bytes(content)
                began = time.monotonic()
                self.cli("import", str(self.folder / name))
                self.assertEqual(self.cli("scan")[0].decode(), 'straße\ta;"b"\n')
                left = self.cli("ttl", "straße")[0]
                self.assertIn(left, [b"%d\n" % (HOUR - age) for age in range(int(time.monotonic() - began) + 2)])
                self.cli("delete", "straße")


if __name__ == "__main__":
    unittest.main()
