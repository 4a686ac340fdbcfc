"""`kvstore import --key`: ordinary files become JSON objects. The unit tests have the forms of files."""

import gzip
import json
import shlex
import subprocess
import unittest

from harness.server import BINARY, OK, ServerTestCase, clean_environment

TABLE = "id,name,zip,price\n1,Zoë €,01234,2.50\n2,Bo,10001,NA\n"
STORED = (
    'p:1\t{"id":1,"name":"Zoë €","zip":"01234","price":2.50}\n'
    'p:2\t{"id":2,"name":"Bo","zip":"10001","price":null}\n'
)
ROWS = ("--key", "id", "--prefix", "p:")


class ImportRows(ServerTestCase):
    def setUp(self):
        super().setUp()
        self.node = self.started("--default-engine", "memory")

    def cli(self, *words, stdin=b"", code=OK, **variables):
        """Returns: the messages of a command, and then its output."""
        done = subprocess.run(
            [BINARY, *words, "--endpoints", f"127.0.0.1:{self.node.http_port}"], input=stdin, cwd=self.folder,
            capture_output=True, env=clean_environment() | variables, timeout=120, check=False,
        )  # fmt: skip
        self.assertEqual(done.returncode, code, done.stderr[-2000:])
        return (done.stderr + done.stdout).decode()

    def test_an_ordinary_file_gets_the_command_that_imports_it(self):
        (self.folder / "p.csv").write_text(TABLE)
        message = self.cli("import", "p.csv", code=1)
        self.assertNotIn("line", message)
        [command] = (line for line in message.splitlines() if line.startswith("  kvstore import"))

        report = self.cli(*shlex.split(command)[1:])

        self.assertRegex(report, r"(?s)id +integer\nname +text\nzip +text\nprice +number, 1 null\n.*imported 2 keys\n$")
        self.assertEqual(self.cli("scan"), STORED)

    def test_the_advised_command_keeps_the_given_flags(self):
        (self.folder / "p.csv").write_text(TABLE, encoding="cp1252")
        self.cli("keyspace", "create", "stage")
        flags = ("--keyspace", "stage", "--prefix", "my p:", "--encoding", "cp1252")
        for extra, stored in ((["--dry-run"], ""), ([], STORED.replace("p:", "my p:"))):
            command = self.cli("import", "p.csv", *flags, *extra, code=1).splitlines()[1]
            self.assertIn("--endpoints", command)
            self.cli(*shlex.split(command)[1:])
            self.assertEqual((self.cli("scan"), self.cli("scan", "--keyspace", "stage")), ("", stored))

    def test_a_dry_run_needs_its_keyspace(self):
        self.assertIn("nope", self.cli("import", "-", *ROWS, "--dry-run", "--keyspace", "nope", stdin=b"id\n1", code=1))

    def test_the_summary_can_be_json(self):
        report = self.cli("import", "-", *ROWS, "-o", "json", stdin=TABLE.encode())
        self.assertEqual(json.loads(report.splitlines()[-1]), {"imported": 2, "rejected": 0, "dry_run": False})

    def test_utf_8_is_not_read_as_windows_1252(self):
        for flags in (ROWS, ()):
            text = "key,value,id\na,Müller,1\n".encode()
            self.assertIn("leave out", self.cli("import", "-", *flags, "--encoding", "cp1252", stdin=text, code=1))
        self.assertEqual(self.cli("scan"), "")

    def test_a_denied_import_is_not_advised_to_run_again(self):
        home = {"HOME": str(self.folder), "XDG_CONFIG_HOME": str(self.folder)}
        self.cli("security", "enable", "--save-as", "admin", **home)
        self.cli("role", "grant", "narrow", "write", "--keyspace", "default", "--prefix", "q:", **home)
        self.cli("user", "add", "ann", "--role", "narrow", "--password-stdin", stdin=b"a long password 123", **home)
        login = {"KVSTORE_PASSWORD": "a long password 123"}

        message = self.cli("import", "-", *ROWS, "--user", "ann", stdin=TABLE.encode(), code=5, **login)

        self.assertNotRegex(message, "missing|again")

    def test_a_pipe_is_read_twice_through_a_temporary_file(self):
        spool = self.folder / "spool"
        packed = gzip.compress(TABLE.encode("utf-16"))
        self.assertIn("TMPDIR", self.cli("import", "-", *ROWS, stdin=packed, code=1, TMPDIR=str(spool)))
        spool.mkdir()
        for name in ("-", "/dev/stdin"):
            self.assertIn("imported 2 keys", self.cli("import", name, *ROWS, stdin=packed, TMPDIR=str(spool)))
        self.assertEqual((self.cli("scan"), list(spool.iterdir())), (STORED, []))

    def test_a_doubtful_file_writes_nothing_until_a_flag_decides(self):
        for content, flags in (
            (TABLE.encode("cp1252"), ["--encoding", "windows-1252"]),
            ((TABLE + TABLE.splitlines()[2]).encode(), ["--keep-last"]),
            (b'id\tn\n1\t"a\n2\tb"\n', ["--quotes", "off"]),
            (b"id;n\n1;1.234\n2;5\n", ["--decimal", "comma"]),
        ):
            with self.subTest(flags):
                message = self.cli("import", "-", *ROWS, stdin=content, code=1)
                self.assertIn(" ".join(flags), message)
                self.assertEqual(message.count("\n"), 1)
                self.assertIn("would import", self.cli("import", "-", *ROWS, *flags, "--dry-run", stdin=content))
                self.assertEqual(self.cli("scan"), "")
                self.cli("import", "-", *ROWS, *flags, stdin=content)
                short = 'p:1\t{"id":1,"n":%s}\np:2\t{"id":2,"n":%s}\n'
                self.assertIn(self.cli("scan"), (STORED, short % (1234, 5), short % (r'"\"a"', r'"b\""')))
                self.cli("delete", "p:1", "p:2")

    def test_a_row_without_a_key_is_reported(self):
        report = self.cli("import", "-", *ROWS, stdin=b"id,n\n1,2\n,3\n", code=1)
        self.assertIn("line 3: the key column 'id' is empty\nimported 1 key, 1 record was rejected\n", report)

    def test_flags_without_effect_are_refused(self):
        for flags in (["--decimal", "comma"], ["--key", "a", "--row-numbers"], ["--encoding", "koi8-r"]):
            self.assertIn(flags[0], self.cli("import", "-", *flags, code=2))

    def test_records_report_dropped_columns_and_a_missing_one_once(self):
        report = self.cli("import", "-", "--prefix", "p:", stdin=b"key,value,ttl_seconds,color\na,x,1e+05,red\n")
        self.assertRegex(report, "dropped 1 column: 'color'.*\nimported 1 key\n$")
        self.assertGreater(int(self.cli("ttl", "p:a")), 90_000)
        self.assertIn("'color'", self.cli("import", "-", stdin=b'{"key":"a","value":"1","color":"red"}'))
        self.assertEqual(self.cli("import", "-", stdin=b"key,text\na,1\nb,2\n", code=1).count("'value'"), 1)

    def test_a_record_after_many_without_a_key_is_imported(self):
        report = self.cli("import", "-", stdin=b'{"n":1}\n' * 12_000 + b'{"key":"last","value":"1"}\n', code=1)
        self.assertIn("imported 1 key, 12,000 records were rejected", report)

    def test_an_object_is_a_value_and_keeps_its_digits(self):
        value = '{"id": 123456789012345678901, "price": 0.10, "tags": ["a b", {}]}'
        item = '{"key": "%s", "value": ' + value + "}"
        put = '{"op": "put", ' + item[1:]
        self.cli("import", "-", stdin=(item % "file").encode())
        unmet = '{"key": "x", "present": true}'
        for method, path, body in (
            ("PUT", "/v1/keys/put", '{"value": %s, "expected": null}' % value),
            ("POST", "/v1/batch/put", '{"items": [{"key": "text", "value": "1"}, %s]}' % (item % "batch")),
            ("POST", "/v1/transaction", '{"operations": [%s]}' % (put % "then")),
            ("POST", "/v1/transaction", '{"conditions": [%s], "otherwise": [%s]}' % (unmet, put % "else")),
        ):  # fmt: skip
            answer = self.node.http(method, path, body.encode(), {"Content-Type": "application/json"})
            self.assertIn(answer.status, (200, 201, 412), answer.data)
        for key in ("file", "put", "batch", "then", "else"):
            stored = json.loads(self.cli("get", key, "-o", "json"))["value"]
            self.assertEqual(stored, '{"id":123456789012345678901,"price":0.10,"tags":["a b",{}]}', key)


if __name__ == "__main__":
    unittest.main()
