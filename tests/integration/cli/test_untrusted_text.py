"""Oversized files under a memory cap, and control characters in whatever is printed."""

import base64
import contextlib
import gzip
import json
import os
import pty
import re
import subprocess
import unittest

from harness.security import PLAIN, SecurityTestCase, basic, grant
from harness.server import BINARY, CONFIG_INVALID, ERROR, clean_environment, key_path
from harness.waiting import TIMEOUT_SECONDS

MIB = 1 << 20
PLANTED = '=1+1"\x1b[2J\x9b2J\u202e\r\nFORGED'


@unittest.skipIf(re.search(r"/[at]san/", BINARY), "a sanitizer maps more than the cap")
class UnderAMemoryCap(SecurityTestCase):
    def capped(self, mebibytes, *words, expect):
        done = subprocess.run(["prlimit", f"--data={mebibytes * MIB}", "--core=0", *words], env=clean_environment(),
                              capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)
        self.assertEqual(done.returncode, expect, done.stderr[-2000:])
        return done.stderr

    def test_an_oversized_or_endless_settings_file_is_refused_by_name(self):
        aliases = "".join(f"a{n + 1}: &a{n + 1} [{f'*a{n},' * 9}]\n" for n in range(20))
        path = self.folder / "kv.yaml"
        for text in ("#" * 20 * MIB, "[" * (MIB - 1), "join: [" + "a," * 500_000 + "]", ",",
                     "a0: &a0 x\n" + aliases, f"join: [&a {'x' * 30_000}{',*a' * 10_000}]"):
            with self.subTest(text[:20]):
                path.write_text(text)
                said = self.capped(128, *self.server("--config", path).command(), expect=CONFIG_INVALID)
                self.assertIn("kv.yaml", said)

    def test_an_oversized_line_of_an_import_costs_itself_alone(self):
        node = self.started("--default-engine", "memory")
        path = self.folder / "keys.gz"
        for start, filling, mebibytes, end in ((b'{"key":"a","value":"', b"x", 150, b'"}\n{"key":"b","value":"1"}'),
                                               (b'{"key":[', b"0,", 20, b'0]}\n{"key":"b","value":"1"}'),
                                               (b"key,value\na", b",", 20, b"x\nb,1")):
            with self.subTest(start):
                middle = gzip.compress(filling * (MIB // len(filling))) * mebibytes
                path.write_bytes(gzip.compress(start) + middle + gzip.compress(end))
                said = self.capped(800, BINARY, "import", path, f"--endpoints=127.0.0.1:{node.http_port}", expect=ERROR)
                self.assertRegex(said, r"line [12]: ")
                self.assertEqual(self.cli(node, "scan"), "b\t1\n")
                self.cli(node, "delete", "b")


class ControlCharacters(SecurityTestCase):
    def assert_harmless(self, text, what):
        with self.subTest(what):
            self.assertNotRegex(text, r"[\x1b\x9b\u202e]|\r(?!\n)|(?<![^\n])FORGED")

    def on_terminal(self, node, *words):
        ours, theirs = pty.openpty()
        command = [BINARY, *words, f"--endpoints=127.0.0.1:{node.http_port}"]
        shown = b""
        with subprocess.Popen(command, stdout=theirs, env=clean_environment()), open(ours, "rb", 0) as f:
            os.close(theirs)
            with contextlib.suppress(OSError):  # Linux reports the end as EIO.
                while piece := f.read(4096):
                    shown += piece
        return shown.decode()

    def test_a_terminal_gets_escapes_and_a_pipe_the_exact_bytes(self):
        node = self.started()
        node.http("PUT", key_path(PLANTED), {"value": PLANTED})
        for words in (["scan"], ["scan", "--keys-only"], ["scan", "-o", "json"], ["export"]):
            shown = self.on_terminal(node, *words)
            self.assertIn("FORGED", shown)
            self.assert_harmless(shown, words)
        self.assertNotRegex(self.on_terminal(node, "get", PLANTED), r"[\x1b\x9b\u202e]")
        self.assert_harmless(self.cli(node, "scan", "-o", "table"), "table")
        piped = subprocess.check_output([BINARY, "scan", f"--endpoints=127.0.0.1:{node.http_port}"],
                                        env=clean_environment())
        self.assertEqual(piped.decode(), f"{PLANTED}\t{PLANTED}\n")

    def test_import_keeps_a_formula_as_text_and_escapes_its_complaints(self):
        node = self.started()
        endpoints = f"--endpoints=127.0.0.1:{node.http_port}"
        table = 'key,value,ttl_seconds\n=A1,=1+1,\nb,1,"' + PLANTED.replace('"', '""') + '"\n'
        self.assert_harmless(self.command("import", "-", endpoints, stdin=table, expect=ERROR), "import")
        self.assertEqual(json.loads(self.cli(node, "export")), {"key": "=A1", "value": "=1+1"})

    def test_names_forge_no_line_in_logs_audit_reports_or_metrics(self):
        node = self.node("n1", *PLAIN, "--zone", PLANTED, "--log-level", "debug").start()
        self.cli(node, "keyspace", "create", "parts", "--split-at", PLANTED)
        for words in (["keyspace", "create"], ["member", "add"], ["node", "drain"], ["keyspace", "describe"]):
            done = subprocess.run([BINARY, *words, PLANTED, f"--endpoints=127.0.0.1:{node.http_port}"],
                                  env=clean_environment(), capture_output=True, check=False)
            self.assertNotEqual(done.returncode, 0, words)
            self.assertNotRegex(done.stderr.decode(), r"[\x1b\x9b\u202e]", words)
        self.secure(node)
        self.add_user(node, "ada", grant("read", PLANTED))
        for login in (basic(PLANTED, "wrong"), basic("ada", "ada")):
            node.http("PUT", key_path(PLANTED), {"value": "1"}, login)
        self.assert_harmless(node.log(), "log")
        self.eventually(lambda: "refusal" in str(self.admin(node, "GET", "/v1/audit")))
        files = "".join(path.read_text() for path in (node.data_dir / "audit").iterdir())
        self.assertIn("FORGED", files)
        self.assert_harmless(files, "audit files")
        password = base64.b64decode(self.admins[node]["Authorization"].split()[1]).decode().partition(":")[2]
        admin = {"KVSTORE_USER": "admin", "KVSTORE_PASSWORD": password}
        for line in ("audit show", "doctor", "status", "member list", "shard list", "keyspace list",
                     "keyspace describe parts", "role list", "user list", "endpoint status"):
            done = subprocess.run([BINARY, *line.split(), f"--endpoints=127.0.0.1:{node.http_port}"],
                                  env=clean_environment() | admin, capture_output=True, check=False)
            self.assertTrue(done.stdout, (line, done.stderr))
            self.assert_harmless(done.stdout.decode(), line)
        metrics = node.http("GET", "/metrics", None, self.admins[node]).data.decode()
        # The format has escapes only for the backslash, the quote and the newline.
        sample = r'\w+(\{(\w+="([^"\\]|\\[\\"n])*",?)*\})? \S+'
        self.assertEqual([line for line in metrics.split("\n") if not re.fullmatch(f"#.*|{sample}|", line)], [])


if __name__ == "__main__":
    unittest.main()
