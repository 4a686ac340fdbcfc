"""The command line, as people and scripts use it: every command against a real server."""

import json
import os
import pathlib
import signal
import subprocess
import tempfile
import time
import unittest
import unittest.mock

from common.server_command import server_command
from harness.cluster import free_ports
from harness.server import assert_no_crash
from harness.waiting import wait_until

BINARY = pathlib.Path(os.environ.get("KVSTORE_BIN", "build/dev/kvstore")).resolve()
TIMEOUT_SECONDS = 60


def run(name, *arguments, stdin="", cwd=None, endpoints="127.0.0.1:1"):
    """Runs the program under one of its names; returns (exit code, stdout, stderr)."""
    environment = {**os.environ, "KVSTORE_ENDPOINTS": endpoints, "HOME": "/nonexistent"}
    done = subprocess.run(
        [name, *map(str, arguments)],
        executable=BINARY,
        input=stdin.encode(),
        capture_output=True,
        cwd=cwd,
        env=environment,
        timeout=TIMEOUT_SECONDS,
        check=False,
    )
    return done.returncode, done.stdout.decode(), done.stderr.decode()


class Server:
    def __init__(self, directory):
        http, resp = free_ports(2)
        self.http, self.resp = f"127.0.0.1:{http}", f"127.0.0.1:{resp}"
        command = server_command(BINARY, directory, http=http, resp=resp)
        self.log = directory.with_name("log")
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(command, stderr=log)

    def wait_ready(self):
        def answers():
            assert self.process.poll() is None, f"the server did not start: {self.log.read_text()}"
            return run("kvstore-cli", "status", endpoints=self.http)[0] == 0

        wait_until(answers, "the server to start")

    def kill(self):
        self.process.kill()
        assert_no_crash(self.process.wait(), self.log.read_text(errors="replace"))

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(TIMEOUT_SECONDS)


class WithServer(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.TemporaryDirectory()
        self.addCleanup(self.folder.cleanup)
        self.data = pathlib.Path(self.folder.name) / "data"
        self.server = Server(self.data)
        self.addCleanup(self.server.kill)
        self.server.wait_ready()

    def cli(self, *arguments, stdin=""):
        return run("kvstore-cli", *arguments, stdin=stdin, endpoints=self.server.http)

    def test_put_get_delete_as_promised(self):
        began = time.monotonic()
        self.assertEqual(self.cli("put", "hello", "world", "--ttl", "1h")[:2], (0, "OK\n"))
        self.assertEqual(self.cli("get", "hello")[:2], (0, "world\n"))
        left = self.cli("ttl", "hello")[1]
        self.assertIn(left, [f"{3600 - age}\n" for age in range(int(time.monotonic() - began) + 2)])
        self.assertEqual(self.cli("put", "hello", "x", "--if-absent")[0], 6)
        self.assertEqual(self.cli("put", "hello", "again", "--prev")[:2], (0, "world\n"))
        self.assertEqual(self.cli("delete", "hello", "other")[:2], (0, "1\n"))
        self.assertEqual(self.cli("get", "hello", "-e")[0], 3)

    def test_a_value_may_come_from_stdin(self):
        self.assertEqual(self.cli("put", "long", stdin="a\nb")[0], 0)
        self.assertEqual(self.cli("get", "long")[1], "a\nb\n")

    def test_binary_values_survive_files(self):
        for value in (bytes(range(256)), b"\n", b""):
            subprocess.run([BINARY, "put", "k", "--url", self.server.http], input=value, check=True,
                           stdout=subprocess.DEVNULL, timeout=TIMEOUT_SECONDS)  # fmt: skip
            read = subprocess.run([BINARY, "get", "k", "--raw", "--url", self.server.http],
                                  stdout=subprocess.PIPE, check=True, timeout=TIMEOUT_SECONDS)  # fmt: skip
            self.assertEqual(read.stdout, value)

    def test_a_value_may_begin_with_dashes(self):
        self.assertEqual(self.cli("put", "pem", "-----BEGIN CERTIFICATE-----\nMII=\n")[:2], (0, "OK\n"))
        self.assertEqual(self.cli("get", "pem")[1], "-----BEGIN CERTIFICATE-----\nMII=\n\n")
        self.assertIn("put -- before it", self.cli("put", "k", "-x")[2])
        self.assertEqual(self.cli("put", "k", "--", "-x")[:2], (0, "OK\n"))

    def test_output_that_is_lost_is_an_error(self):
        self.cli("put", "k", "v")
        commands = ("get k", "scan", "status", "incr n", "ttl k", "put k v", "keyspace list", "member list",
                    "export")  # fmt: skip
        for command in commands:
            for how in (">/dev/full", ">&-"):
                line = f"exec {BINARY} {command} --url {self.server.http} {how}"
                done = subprocess.run(["sh", "-c", line], stderr=subprocess.PIPE, check=False,
                                      timeout=TIMEOUT_SECONDS)  # fmt: skip
                self.assertEqual(done.returncode, 1, (command, how, done.stderr))
                self.assertIn(b"kvstore", done.stderr)
        # A reader that has seen enough is content.
        line = f"set -o pipefail; {BINARY} scan --url {self.server.http} | true"
        self.assertEqual(subprocess.run(["bash", "-c", line], check=False).returncode, 0)

    def test_incr_counts_and_refuses_text(self):
        self.assertEqual(self.cli("incr", "n")[1], "1\n")
        self.assertEqual(self.cli("incr", "n", "-5")[1], "-4\n")
        self.cli("put", "text", "abc")
        self.assertEqual(self.cli("incr", "text")[0], 1)
        self.assertEqual(self.cli("get", "text")[1], "abc\n")

    def test_scan_shows_a_range(self):
        for key in ("a1", "a2", "b1"):
            self.cli("put", key, "v" + key)
        self.assertEqual(self.cli("scan", "--prefix", "a")[1], "a1\tva1\na2\tva2\n")
        self.assertEqual(self.cli("list", "--keys-only", "--reverse")[1], "b1\na2\na1\n")
        self.assertEqual(self.cli("scan", "--count")[1], "3\n")
        self.assertEqual(self.cli("scan", "--limit", "1")[1], "a1\tva1\n")

    def test_what_is_exported_can_be_imported(self):
        lines = [json.dumps({"key": f"k{i:05}", "value": f"v{i}"}) for i in range(3000)]
        lines.insert(10, "garbage")
        lines.append(json.dumps({"key_base64": "/w==", "value_base64": "/w=="}))
        code, _, errors = self.cli("import", "-", stdin="\n".join(lines))
        self.assertEqual(code, 1)
        self.assertIn("line 11:", errors)
        exported = self.cli("export")[1]
        self.assertEqual(len(exported.splitlines()), 3001)
        self.assertEqual(self.cli("keyspace", "create", "copy", "--engine", "memory")[0], 0)
        self.assertEqual(self.cli("import", "-", "--keyspace", "copy", stdin=exported)[0], 0)
        self.assertEqual(self.cli("export", "--keyspace", "copy")[1], exported)

    def test_keyspaces_are_listed_changed_and_dropped(self):
        self.cli("keyspace", "create", "side", "--history", "1m")
        self.assertEqual(self.cli("keyspace", "change", "side", "--history", "5m")[0], 0)
        self.assertIn("history 5m", self.cli("keyspace", "list")[1])
        changed = self.cli("keyspace", "change", "side", "--replication-factor", "1", "-o", "json")[1]
        self.assertEqual(json.loads(changed)["replication_factor"], 1)
        code, _, error = self.cli("keyspace", "change", "side", "--replication-factor", "two")
        self.assertEqual((code, "'replication_factor' must be" in error), (1, True), error)
        self.cli("put", "a", "side", "--keyspace", "side")
        self.assertEqual(self.cli("get", "a", "-e")[0], 3)
        self.assertEqual(self.cli("keyspace", "drop", "side")[0], 0)
        self.assertNotIn("side", self.cli("keyspace", "list")[1])

    def test_the_shell_takes_a_script(self):
        script = "PUT username john_doe\nGET username\nREMOVE username\nGET username\nEXIT\n"
        code, output, _ = run("kvstore", "shell", stdin=script, endpoints=self.server.http)
        self.assertEqual((code, output), (0, "OK\njohn_doe\nOK\nkey not found\n"))

    def test_stress_over_the_network_reports(self):
        arguments = ["--operations", 2000, "--keys", 100, "--pipeline", 4]
        code, output, _ = run("kvstore", "stress", "--resp-addr", self.server.resp, *arguments)
        self.assertEqual(code, 0)
        self.assertIn("2,000 in", output)

    def test_a_stopped_node_verifies_and_damage_is_found(self):
        for i in range(20):
            self.cli("put", f"k{i}", "x" * 5000)
        self.assertEqual(run("kvstore", "verify-data", self.data)[0], 1, "a server holds the lock")
        self.assertEqual((self.cli("save")[0], self.cli("compact")[0]), (0, 0))
        self.assertEqual(self.server.stop(), 0)
        self.assertEqual(run("kvstore", "compact", self.data)[0], 0)
        code, output, _ = run("kvstore", "verify-data", self.data)
        self.assertEqual(code, 0)
        self.assertIn("no damage found", output)
        table = next(self.data.glob("shards/*/engine/**/*.sst"))
        content = bytearray(table.read_bytes())
        content[100] ^= 0xFF
        table.write_bytes(content)
        code, output, errors = run("kvstore", "verify-data", self.data)
        self.assertEqual(code, 12, output + errors)


class WithoutServer(unittest.TestCase):
    def test_kv_store_keeps_data_of_its_own(self):
        with tempfile.TemporaryDirectory() as folder:
            code, output, errors = run("kv_store", stdin="PUT a 1\nINCR a\nSCAN\n", cwd=folder)
            self.assertIn("no server responds at KVSTORE_ENDPOINTS", errors)
            self.assertEqual((code, output), (0, "OK\n2\na\t2\n(1 keys)\n"))
            self.assertEqual(run("kv_store", stdin="GET a\n", cwd=folder)[1], "2\n")

    def test_kv_store_does_so_beside_a_saved_context(self):
        with tempfile.TemporaryDirectory() as folder, unittest.mock.patch.dict(os.environ, XDG_CONFIG_HOME=folder):
            run("kvstore", "cert", "create-ca", cwd=folder)
            authority = pathlib.Path(folder, "certs/ca.crt").read_text()
            path = pathlib.Path(folder, "kvstore/contexts/old.json")
            path.parent.mkdir(parents=True)
            path.write_text(json.dumps({"endpoints": "127.0.0.1:1", "user": "a", "password": "b", "ca": authority}))
            self.assertEqual(run("kv_store", stdin="PUT a 1\n", cwd=folder)[:2], (0, "OK\n"))
            self.assertEqual(run("kv_store", "--context", "old", stdin="GET a\n", cwd=folder)[0], 4)
            self.assertEqual(run("kv_store", stdin="GET a\n", cwd=folder, endpoints="https://127.0.0.1:1")[0], 4)
            with unittest.mock.patch.dict(os.environ, KVSTORE_CONTEXT="old"):
                self.assertEqual(run("kv_store", stdin="GET a\n", cwd=folder)[0], 4)

    def test_the_stress_test_reports_what_was_promised(self):
        code, output, _ = run("kv_store", "--stress-test", "--operations", 5000)
        self.assertEqual(code, 0)
        for part in ("response time", "throughput", "errors encountered"):
            self.assertIn(part, output)

    def test_errors_say_how_to_repair(self):
        code, _, errors = run("kvstore", "get", "a")
        self.assertEqual(code, 4)
        self.assertIn("kvstore server", errors)
        self.assertEqual(run("kvstore", "get")[0], 2)
        self.assertEqual(run("kvstore", "frobnicate")[0], 2)
        self.assertIn("--prefix", run("kvstore", "scan", "--prefx", "a")[2])

    def test_recorded_histories_are_judged(self):
        base = {"client": 1, "key": "a", "outcome": "ok"}
        write = json.dumps({**base, "operation": "write", "value": "1", "call": 0, "return": 1})
        good = json.dumps({**base, "operation": "read", "observed": "1", "call": 2, "return": 3})
        stale = json.dumps({**base, "operation": "read", "observed": None, "call": 2, "return": 3})
        code, output, _ = run("kvstore", "verify", "-", stdin=f"{write}\n{good}\n")
        self.assertEqual(code, 0)
        self.assertIn("all checks hold", output)
        code, output, _ = run("kvstore", "verify", "-", stdin=f"{write}\n{stale}\n")
        self.assertEqual(code, 1)
        self.assertIn("> line 2", output)
        code, _, errors = run("kvstore", "verify", "-", stdin=f"{write}\nnonsense\n")
        self.assertEqual(code, 2)
        self.assertIn("line 2: column 1", errors)
        self.assertIn("verify-data", run("kvstore", "verify", "/tmp")[2])

    def test_version_is_json_on_request(self):
        facts = json.loads(run("kvstore", "--version", "--json")[1])
        self.assertIn("rocksdb", facts["libraries"])
        self.assertIn("verify-data", run("kvstore", "--help")[1])


class GeneratedHelp(unittest.TestCase):
    def test_a_subcommand_has_help_of_its_own(self):
        code, text, _ = run("kvstore", "backup", "create", "--help")
        self.assertEqual(code, 0)
        self.assertIn("    kvstore backup create before-upgrade\n", text)
        self.assertEqual(run("kvstore", "help", "backup", "create")[1], text)
        self.assertIn("usage: kvstore backup init URL", run("kvstore", "backup", "init")[2])

    def test_bash_completes_subcommands_flags_and_values(self):
        script = run("kvstore", "completion", "bash")[1]
        cases = {"keysp": "keyspace", "api-key cre": "create", "backup create --in": "--incremental", "get k -o j": "json"}
        cases["get k --output = j"] = "json"  # bash splits --output=j into three words
        cases |= {"get k --consistency ev": "eventual", "put k v --consistency q": "quorum", "verify f --consistency c": "causal"}
        for typed, word in cases.items():
            ask = f"""COMP_WORDS=(kvstore {typed}); COMP_CWORD={len(typed.split())}
                _kvstore kvstore "${{COMP_WORDS[-1]}}" "${{COMP_WORDS[-2]}}"; echo "${{COMPREPLY[@]}}" """
            done = subprocess.run(["bash"], input=script + ask, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=True)
            self.assertEqual(done.stdout.split(), [word])

    def test_man_pages_go_into_a_new_folder(self):
        with tempfile.TemporaryDirectory() as folder:
            self.assertEqual(run("kvstore", "manual", f"{folder}/man1")[0], 0)
            self.assertIn("EXIT STATUS", pathlib.Path(folder, "man1/kvstore.1").read_text())
            self.assertIn("incremental", pathlib.Path(folder, "man1/kvstore-backup-create.1").read_text())
            code, _, errors = run("kvstore", "manual", f"{folder}/man1/kvstore.1")
            self.assertEqual((code, "cannot write" in errors), (1, True))


if __name__ == "__main__":
    unittest.main()
