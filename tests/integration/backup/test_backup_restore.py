"""Restores on real nodes: into other clusters, over a keyspace in use, and onto a disk that fills."""

# mypy: allow-untyped-calls
import base64
import concurrent.futures
import os
import subprocess
import unittest
from typing import Any

from harness.backups import BackupTestCase
from harness.security import SecurityTestCase, grant
from harness.server import ROOT, RedisError, Server

FORMAT_1 = ROOT / "tests/compat/backups/format-1"


class Restores(BackupTestCase):
    def test_a_repository_of_format_1_opens_whole(self) -> None:
        node = self.node("n1").start()
        key = self.folder / "recovery"
        key.write_text("-".join(["01234567"] * 8))
        source = ("--from", FORMAT_1, "--recovery-key-file", key)
        self.cli(node, "backup", "verify", *source)
        self.cli(node, "backup", "restore", "second", *source)
        self.cli(node, "backup", "restore", "first", "--keyspace", "shop", "--as", "before", *source)
        self.assertEqual(self.contents(node, "before"), {"a": "1", "z": "1"})
        self.assertEqual(self.contents(node, "shop"), {"a": "2"})
        self.assertEqual(self.contents(node, "carts"), {"c": "3"})

    def test_a_keyspace_that_is_replaced_right_after_its_creation_stays_readable(self) -> None:
        (node,) = self.cluster(1)
        self.save(node)
        names = [f"new{number}" for number in range(6)]  # a new shard is at level 1 only briefly
        for name in names:
            self.cli(node, "keyspace", "create", name)
            # `kvstore put` sends a request ID, which raises the level.
            self.assertLess(node.http("PUT", f"/v1/keys/key?keyspace={name}", {"value": name}).status, 300)
            self.cli(node, "backup", "restore", "saved", "--keyspace", "default", "--as", name, "--replace")

        self.eventually(lambda: "not upgraded" not in self.cli(node, "cluster", "status"))
        replaced = sorted(word for word in self.cli(node, "keyspace", "list").split() if "@replaced" in word)
        self.eventually(lambda: all(node.http("GET", f"/v1/keys/key?keyspace={one}").status == 200 for one in replaced))
        self.assertEqual([self.contents(node, one)["key"] for one in replaced], names)

    def test_one_node_is_restored_onto_three_that_then_lose_one(self) -> None:
        old = self.node("old").start()
        self.create([old], "redis/1", split_at=["5"], engine="memory")
        self.create([old], "redis/2", replication="quorum")
        saved = {str(number): str(number * number) for number in range(2500)}
        with old.redis() as client:
            for database in range(3):
                client("SELECT", database)
                client.pipeline([("SET", key, value) for key, value in saved.items()])
        self.save(old)
        nodes = self.cluster(3)
        self.wait_healthy(*nodes)

        self.assertIn("another cluster", self.cli(nodes[0], "backup", "init", self.place, expect=6))
        self.cli(nodes[1], "backup", "restore", "--from", self.place)

        nodes.pop().kill()
        self.wait_healthy(*nodes)
        for keyspace in ("default", "redis/1", "redis/2"):
            self.assertEqual(self.contents(nodes[0], keyspace), saved)

    def test_a_keyspace_in_use_is_replaced_at_one_moment_for_all_nodes(self) -> None:
        nodes = self.cluster(3)
        self.wait_healthy(*nodes)
        self.cli(nodes[0], "put", "count", "1000000")
        self.save(nodes[0])
        self.cli(nodes[0], "put", "count", "0")
        clients = [self.enterContext(node.redis()) for node in nodes]
        self.assertIn("--replace", self.cli(nodes[0], "backup", "restore", expect=1))

        counts = []
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            restore = pool.submit(self.cli, nodes[0], "backup", "restore", "--replace")
            while not restore.done():
                counts += [client.pipeline([("INCR", "count")])[0] for client in clients]
        restore.result()

        counts = [count for count in counts if not isinstance(count, RedisError)]
        counts += [client("INCR", "count") for client in clients]
        self.assertEqual(counts, sorted(set(counts)))
        self.assertGreater(counts[-3], 1_000_000)

    def test_the_largest_value_is_saved_once_and_comes_back(self) -> None:
        node, value = self.node("n1", "--limits-value-bytes-max", "24MiB").start(), os.urandom(24 << 20)
        with node.redis(timeout=120) as client:
            client("SET", "a", value)
            client("SAVETOFILE", "one")
            client("LOADFROMFILE", "one", "REPLACE")
            self.assertTrue(client("GET", "a") == value)
        self.assertLess((node.data_dir / "files/one").stat().st_size, 1.1 * len(value))

    def test_refusals_name_the_cause_and_agree_on_their_exit_code(self) -> None:
        node = self.node("n1").start()
        self.save(node)
        self.assertIn("is a repository", self.cli(node, "backup", "init", self.place + "/base/in", expect=2))
        self.assertIn("it holds 'default'", self.cli(node, "backup", "restore", "saved", "--keyspace", "x", expect=1))
        key = self.folder / "wrong"
        key.write_text("-".join(["76543210"] * 8))
        for action in ("list", "verify", "restore"):
            said = self.cli(node, "backup", action, "--from", FORMAT_1, "--recovery-key-file", key, expect=2)
            self.assertIn("does not open", said)
        with node.redis() as client:
            client("SAVETOFILE", "own")
            (node.data_dir / "files/dump.rdb").write_bytes(b"REDIS0010" * 100)
            self.assertRaisesRegex(RedisError, "^ERR", client, "LOADFROMFILE", "dump.rdb")
            self.assertRaisesRegex(RedisError, "kvstore backup", client, "SYNC")

    def test_a_disk_that_fills_fails_the_restore_and_gets_its_room_back(self) -> None:
        disk = self.folder / "disk"
        disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", disk], check=False).returncode != 0:
            self.skipTest("may not mount a small file system")
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=False)
        large = self.node("large").start()
        with large.redis() as client:
            for number in range(120):
                client("SET", number, os.urandom(1 << 20))
        self.save(large)
        small = self.started("--wal-segment-bytes", "4MiB", data_dir=disk / "data")
        self.cli(small, "put", "own", "1")

        said = self.cli(small, "backup", "restore", "--from", self.place, "--replace", expect=1)

        # The second is for a write that the log had already taken.
        self.assertRegex(said, "no space|the disk was full")
        self.assertEqual(self.contents(small), {"own": "1"})
        self.eventually(lambda: b"@" not in small.http("GET", "/v1/keyspaces").data)
        self.eventually(lambda: small.http("PUT", "/v1/keys/own", {"value": "2"}).status == 200)


class Users(SecurityTestCase):
    def run_job(self, node: Server, kind: str, **body: object) -> Any:
        def newest() -> Any:
            return self.admin(node, "GET", "/v1/admin/backup")["jobs"][0]

        self.admin(node, "POST", f"/v1/admin/backup/{kind}", body)
        self.eventually(lambda: newest()["state"] != "running")
        return newest()

    def test_revocations_and_audit_levels_come_back_and_disabled_users_are_named(self) -> None:
        old, new, place = self.secured(), self.secured(), str(self.folder / "backups")
        for name, is_disabled in (("bob", False), ("eve", True)):
            self.admin(old, "POST", "/v1/security/users", {"name": name, "password": False, "disabled": is_disabled})
        self.admin(old, "PUT", "/v1/security/revoked/" + "ab" * 32)
        for node, levels in ((old, {"a": "writes", "b": "all", "c": "writes"}), (new, {"b": "writes", "c": "all"})):
            for keyspace, level in levels.items():
                self.admin(node, "PUT", f"/v1/audit/keyspaces/{keyspace}", {"level": level})
        self.admin(old, "POST", "/v1/admin/backup/init", {"url": place})
        self.run_job(old, "create")
        observer = self.add_user(new, "observer", {"verbs": ["observe"]})

        notes = " ".join(self.run_job(new, "restore", with_users=True, **{"from": place})["notes"])

        rules = self.admin(new, "GET", "/v1/security")
        self.assertEqual(rules["revoked"], ["ab" * 32])
        self.assertEqual(rules["audited"], {"a": "writes", "b": "all", "c": "all"})
        self.assertRegex(notes, "already disabled[^']*'eve' cert")
        self.assertNotIn(b"eve'", new.http("GET", "/v1/admin/backup", None, observer).data)

    def test_users_that_a_restore_left_out_are_reported_and_can_be_restored_alone(self) -> None:
        node = self.secured()

        def restore(*flags: str, expect: int = 0) -> str:
            words = ("backup", "restore", *flags, "--endpoints", f"127.0.0.1:{node.http_port}")
            password = base64.b64decode(self.admins[node]["Authorization"].split()[1]).decode().partition(":")[2]
            return self.command(
                *words, expect=expect, KVSTORE_USER="admin", KVSTORE_PASSWORD=password, KVSTORE_KEYSPACE="default"
            )

        self.admin(node, "POST", "/v1/security/users", {"name": "bob", "password": False})
        self.admin(node, "POST", "/v1/admin/backup/init", {"url": str(self.folder / "backups")})
        self.run_job(node, "create")
        self.admin(node, "DELETE", "/v1/security/users/bob")
        self.assertIn("--users-only", restore())
        self.admin(node, "PUT", "/v1/keys/later", {"value": "1"}, expect=201)
        self.assertIn("--users-only", restore("--with-users", expect=1))
        for flags in (["--replace"], ["--keyspace", "default"]):
            self.assertIn("restores no keys", restore("--users-only", *flags, expect=2))

        restore("--users-only")

        self.assertIn("bob", str(self.admin(node, "GET", "/v1/security/users")))
        self.admin(node, "GET", "/v1/keys/later")
        self.assertNotIn("--users-only", restore("--replace"))

    def test_a_removed_user_comes_back_only_when_asked_for_and_then_disabled(self) -> None:
        node = self.secured()

        def do(job: str, **body: bool) -> None:
            self.admin(node, "POST", f"/v1/admin/backup/{job}", body)
            self.eventually(lambda: self.admin(node, "GET", "/v1/admin/backup")["jobs"][0]["state"] == "done")

        login = self.add_user(node, "gone", grant("read"))
        self.admin(node, "POST", "/v1/admin/backup/init", {"url": str(self.folder / "backups")})
        do("create")
        self.admin(node, "DELETE", "/v1/security/users/gone")

        do("restore")
        self.assertNotIn("gone", str(self.admin(node, "GET", "/v1/security/users")))
        do("restore", with_users=True)
        self.assertIn("gone", str(self.admin(node, "GET", "/v1/security/users")))
        self.assertEqual(node.http("GET", "/v1/keys/a", None, login).status, 401)


if __name__ == "__main__":
    unittest.main()
