"""The flags, rights, output and errors of `kvstore backup`, and of the commands on files."""

# mypy: allow-untyped-calls
import http.server
import json
import os
import signal
import subprocess
import threading
import unittest
from typing import Any

from harness.security import SecurityTestCase, grant
from harness.server import BINARY, RedisError, Server, clean_environment

RUNNING = {"id": "7", "kind": "verify", "state": "running"}


class OnANode(SecurityTestCase):
    def ask(self, node: Server, words: str, **options: Any) -> str:
        return self.command(*words.split(), "--endpoints", f"127.0.0.1:{node.http_port}", **options)

    def new_key(self) -> str:
        key = self.folder / "key"
        key.touch(0o600)
        key.write_text(os.urandom(32).hex())
        return f"file:{key}"

    def test_from_init_to_a_restore_in_a_new_cluster(self) -> None:
        node, place = self.node("n1").start(), self.folder / "backups"
        self.assertIn("backup init", self.ask(node, "backup status"))
        self.ask(node, "put a 1")
        self.ask(node, "put person 2")
        secret = json.loads(self.ask(node, f"backup init {place} --key {self.new_key()} -o json"))["recovery_key"]
        self.assertIn("create first: done", self.ask(node, "backup create first"))
        self.assertRegex(self.ask(node, "backup list"), r"(?s)default: restorable from .* no gap.*backup first of")
        self.assertIn("verify first: done", self.ask(node, "backup verify first"))
        self.ask(node, "backup restore first --keyspace default --as part --prefix a")
        self.assertEqual(self.ask(node, "scan --keyspace part"), "a\t1\n")
        rotated = self.ask(node, "backup rotate-key --rewrite --recovery-key-file -", stdin=secret)
        self.assertIn("rewrite: done", rotated)
        self.assertIn("rewrite: done", self.ask(node, "erase --prefix person --backups"))

        other = self.node("n2").start()
        self.ask(other, f"backup restore first --replace --from {place} --recovery-key-file -", stdin=secret)
        self.assertEqual(self.ask(other, "scan"), "a\t1\n")
        self.assertNotIn(secret, self.ask(other, "backup status -o json") + other.log() + node.log())

        self.assertIn("a full backup every 1h", self.ask(node, "backup start --every 1h --keep 2d"))
        self.ask(node, "backup delete first")
        self.ask(node, "backup stop")
        self.assertIn("every 2h, kept for 2d", self.ask(node, "backup start --every 2h"))
        self.assertIn("backup stop", self.ask(node, f"backup init {place}2", expect=6))
        self.ask(node, "backup stop")
        self.assertIn("--key none", self.ask(node, f"backup init {place}2", expect=2))
        self.assertIn("not encrypted", self.ask(node, f"backup init {place}2 --key none"))
        for saved in (f'{{"recovery_key": "{secret}"}}', f"# safe\r\n{secret[:30]}\r\n{secret[30:].upper()}"):
            self.ask(node, f"backup list --from {place} --recovery-key-file -", stdin=saved)
        self.assertIn("no job is running", self.ask(node, "backup cancel"))

    def test_a_database_goes_to_a_file_and_back(self) -> None:
        node = self.node("n1").start()
        client = self.enterContext(node.redis())
        client("SET", "a", 1)
        client("SAVETOFILE", "one.kvs")
        client("SET", "a", 2)
        for words in ("LOADFROMFILE one.kvs", "LOADFROMFILE one.kvs NOW", "LOADFROMFILE no REPLACE", "SAVETOFILE ../a"):
            self.assertRaises(RedisError, client, *words.split())
        for database in (0, 1):
            client("SELECT", database)
            client("LOADFROMFILE", "one.kvs", "REPLACE")
            self.assertEqual(client("GET", "a"), b"1")
        self.ask(node, "save-to-file two.kvs --keyspace redis/1")
        self.ask(node, "load-from-file two.kvs --as copy")
        self.assertEqual(self.ask(node, "get a --keyspace copy"), "1\n")

    def test_a_wrong_request_begins_no_job(self) -> None:
        node = self.node("n1").start()
        for words, told in (
            ("restor", "did you mean 'restore'"),
            ("init", "usage: kvstore backup init URL"),
            ("stop now", "usage"),
            ("create --keyspace a", "--keyspace does not apply"),
            ("restore --at 1m", "--to-time"),
            ("restore --to-time yesterday", "is not a valid time"),
            ("restore first --to-time 1m", "not both"),
            ("restore --replace --keyspace=", "must not be empty"),
            ("restore --replace --prefix=", "must not be empty"),
            ("start --keep 30", "duration"),
            ("restore --keyspace a --keyspace b", "one --keyspace"),
        ):
            self.assertIn(told, self.ask(node, "backup " + words, expect=2))
        self.assertIn("time zone", self.ask(node, "backup restore --to-time 0:00", expect=2, TZ="Europe/Berln"))
        for path, body in (("restore?keyspace=a", None), ("restore", {"replace": "no"}), ("restore", {"time": "1m"})):
            self.assertEqual(node.http("POST", "/v1/admin/backup/" + path, body).status, 400)
        self.assertEqual(node.http("GET", "/v1/admin/backup").json()["jobs"], [])

    def test_the_right_to_back_up_shows_no_value_and_reaches_no_other_place(self) -> None:
        node, place = self.secured(), str(self.folder / "backups")
        made = self.admin(node, "POST", "/v1/admin/backup/init", {"url": place, "key": self.new_key()})
        secret = made["recovery_key"]
        self.admin(node, "POST", "/v1/admin/backup/list", {"from": place, "recovery_key": secret})
        self.admin(node, "POST", "/v1/keyspaces", {"name": "redis/1"}, expect=201)
        self.admin(node, "PUT", "/v1/keys/private", {"value": "1"}, expect=201)
        operator = self.add_user(node, "op", {"verbs": ["observe", "operate", "secure"]}, grant("read write"))
        keeper = self.add_user(node, "keeper", {"verbs": ["backup"]}, grant("read write", keyspace="redis/1"))
        for login in (operator, keeper):
            self.assertEqual(node.http("GET", "/v1/admin/backup", None, login).status, 200)
        for login, path, body, lacked in (
            (operator, "backup/create", None, "backup"),
            (operator, "backup/init", {"url": place}, "backup"),
            (operator, "backup/cancel", {"id": "1"}, "backup"),
            (operator, "load-from-file", {"name": "a"}, "backup"),
            (keeper, "backup/init", {"url": place}, "secure"),
            (keeper, "backup/rotate-key", None, "secure"),
            (keeper, "backup/list", {"from": place}, "secure"),
            (keeper, "backup/verify", {"recovery_key": secret}, "secure"),
            (keeper, "backup/restore", {"with_users": True}, "secure"),
            (keeper, "backup/restore", {"users_only": True}, "secure"),
            (keeper, "backup/restore", {"keyspace": "default", "as": "redis/1"}, "read"),
            (keeper, "backup/restore", {"keyspace": "redis/1", "as": "default"}, "write"),
        ):
            answer = node.http("POST", "/v1/admin/" + path, body, login)
            self.assertIn(f"lacks the permission '{lacked}'", answer.data.decode())
        self.assertRaisesRegex(RedisError, "NOPERM", self.redis_as(node, operator), "SAVETOFILE", "a")
        client = self.redis_as(node, keeper)
        client("SAVETOFILE", "a")
        client("LOADFROMFILE", "a", "REPLACE")
        client("SELECT", 1)
        self.assertRaises(RedisError, client, "LOADFROMFILE", "a", "REPLACE")
        self.assertIsNone(client("GET", "private"))
        self.eventually(lambda: "load-from-file a --keyspace default" in str(self.admin(node, "GET", "/v1/audit")))
        self.assertNotIn(secret, str(self.admin(node, "GET", "/v1/audit")))


class OnAScriptedServer(SecurityTestCase):
    def serve(self, posted: Any, job: Any = None) -> str:
        """Without a job it hangs up when it is asked for the status. Returns: its address."""
        asked = self.asked = threading.Event()

        class Script(http.server.BaseHTTPRequestHandler):
            def answer(self, body: Any) -> None:
                data = json.dumps(body).encode()
                self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n" % len(data))
                self.wfile.write(data)

            def do_POST(self) -> None:
                self.rfile.read(int(self.headers["Content-Length"]))
                self.answer(posted)

            def do_GET(self) -> None:
                if job or self.path == "/livez":
                    self.answer({"jobs": [job]})
                    asked.set()

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Script))
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    def test_a_job_is_followed_past_a_dead_endpoint_and_damage_exits_with_12(self) -> None:
        trouble = {"status": 500, "title": "corruption", "detail": "1 object is damaged"}
        failed = {**RUNNING, "state": "failed", "trouble": trouble, "notes": ["base/1 is missing"]}
        endpoints = self.serve(RUNNING) + "," + self.serve(RUNNING, failed)
        told = self.command("backup", "verify", "--endpoints", endpoints, expect=12)
        self.assertEqual(told, "verify: failed\n  base/1 is missing\nkvstore backup: 1 object is damaged\n")

    def test_an_interrupt_says_how_to_follow_the_job(self) -> None:
        words = [str(BINARY), "backup", "verify", "--context", "none", "--endpoints", self.serve(RUNNING, RUNNING)]
        process = subprocess.Popen(words, env=clean_environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(process.kill)
        self.assertTrue(self.asked.wait(60))
        process.send_signal(signal.SIGINT)
        self.assertRegex(process.communicate(timeout=60)[1], b"still running.*status --follow.*backup cancel")
        self.assertEqual(process.returncode, 4)

    def test_the_list_names_each_gap(self) -> None:
        spans = [
            {"keyspace": "shop", "from_ms": 1000, "to_ms": 2000, "end": "the store was full"},
            {"keyspace": "shop", "from_ms": 5000, "to_ms": 6000},
        ]
        told = self.command("backup", "list", "--endpoints", self.serve({"spans": spans, "now_ms": 15_000}), TZ="UTC")
        self.assertIn(
            "shop: restorable from 1970-01-01 00:00:01 UTC to 9 s ago, 1 gap\n"
            "  gap from 1970-01-01 00:00:02 UTC to 1970-01-01 00:00:05 UTC: the store was full\n",
            told,
        )


if __name__ == "__main__":
    unittest.main()
