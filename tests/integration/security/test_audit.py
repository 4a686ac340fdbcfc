"""The audit log shows who did what, and `audit verify` finds each change of it."""

import json
import shutil
import unittest
from collections.abc import Callable
from typing import Any

from harness.chaos.disks import Disk, NotHere
from harness.security import SecurityTestCase, grant
from harness.server import Server


class Audit(SecurityTestCase):
    def lines(self, node: Server, user: str) -> list[Any]:
        return [json.loads(line) for line in self.admin(node, "GET", f"/v1/audit?user={user}")["lines"]]

    def test_uses_of_a_keyspace_are_written_on_request_with_hashed_keys(self) -> None:
        node = self.secured("--cores", "1")
        client = self.redis_as(node, self.add_user(node, "ada", grant("read write", "card")))
        for level in ("off", "writes", "all"):
            self.admin(node, "PUT", "/v1/audit/keyspaces/default", {"level": level})
            client.pipeline([["SET", "card:4111", "secret"], ["GET", "card:4111"]])
        client.pipeline([["GET", 'x"\n'], ["SHUTDOWN"]])
        lines = self.lines(node, "ada")
        self.assertEqual([line["event"] for line in lines], ["login", "write", "write", "read", "refusal", "refusal"])
        self.assertEqual(len({line["key"] for line in lines[1:4]}), 1)
        self.assertNotRegex(str(lines), "card:4111|secret")
        self.assertIn("user add ada", str(self.lines(node, "admin")))

    def test_a_read_behind_a_read_of_a_collection_is_written_once(self) -> None:
        node = self.secured("--cores", "1")
        client = self.redis_as(node, self.add_user(node, "ada", grant("read write")))
        client("HSET", "h", "large", "x" * 10_000)
        self.admin(node, "PUT", "/v1/audit/keyspaces/default", {"level": "all"})

        client.pipeline([["HLEN", "h"], ["TYPE", "h"], ["OBJECT", "ENCODING", "h"], ["EXISTS", "h"]])

        self.assertCountEqual([line["event"] for line in self.lines(node, "ada")], ["login", *["read", "list"] * 2])

    def test_changes_of_rights_stand_whole_and_dropped_refusals_are_counted(self) -> None:
        node = self.secured()
        roles = [{"role": "reader", "prefix": "p" * 1024}, {"role": "admin"}]
        self.admin(node, "POST", "/v1/security/users", {"name": "eve", "roles": roles})
        root = self.redis_as(node, self.admins[node])
        root.pipeline([["ACL", "SETUSER", "bob", "on", ">hunter2", "~b*", "+@all"], ["ACL", "SETUSER", "x", "hunter2"]])
        actions = [line.get("action", "") for line in self.lines(node, "admin")]
        self.assertTrue(any(action.endswith("admin(* *)") for action in actions), actions)
        self.assertEqual(actions[-2:], ["acl setuser bob on >(hidden) ~b* +@all", "acl setuser x (hidden)"])
        root.pipeline([["ACL", "SETUSER", "x", "(~a*", "+@read)", *(sign + "hunter2" for sign in "~%+-(")]])
        self.assertEqual(self.lines(node, "admin")[-1]["action"], "acl setuser x (~a* +@read)" + " (hidden)" * 5)
        root.pipeline([["ACL", "SETUSER", ">hunter2"], ["ACL", "SETUSER", "x", "(~a* >hunter2)", "~a* >hunter2"]])
        self.assertNotIn("hunter2", str(self.lines(node, "admin")))
        too_long = root.pipeline([["ACL", "SETUSER", "x", "(" + " " * (4 << 20) + ")", "~*", "+@all"]])
        self.assertIn("too long for the audit log", str(too_long))

        self.redis_as(node, self.add_user(node, "ada")).pipeline([["GET", "k"]] * 300)
        node.terminate()
        lines = [json.loads(line) for path in node.data_dir.glob("audit/*") for line in path.read_text().splitlines()]
        dropped = sum(int(line["action"].split()[0]) for line in lines if line["event"] == "lost")
        self.assertEqual(dropped + sum(line["event"] == "refusal" and "user" in line for line in lines), 300)

    def test_a_huge_refused_request_costs_no_line_and_is_not_kept(self) -> None:
        node = self.secured("--cores", "1", "--audit-keys", "plain")
        root, eve = self.redis_as(node, self.admins[node]), self.redis_as(node, self.add_user(node, "eve"))
        for number in range(3):
            refused = eve.pipeline([["ACL", "DELUSER", *["x" * (1 << 20)] * 17], ["GET", "k" * 60_000]])
            root("ACL", "SETUSER", f"new{number}")
            self.assertLess(len(str(refused[0])), 1000)
        self.assertEqual(sum("setuser new" in line.get("action", "") for line in self.lines(node, "admin")), 3)
        self.assertLess(len(str(root("ACL", "LOG"))), 20_000)

    def test_every_change_of_the_files_is_found(self) -> None:
        node = self.secured()
        self.add_user(node, "ada")
        self.assertGreater(self.admin(node, "GET", "/v1/audit/verify")["lines"], 5)
        path = next((node.data_dir / "audit").iterdir())
        whole = path.read_bytes()
        lines = whole.splitlines(keepends=True)
        changes = [
            whole.replace(b"ada", b"eve"),
            whole[:-9] + b'0000000"}\n'[1:],
            b"".join(lines[1:]),
            b"",
            b"".join(lines[:-1]),
            b"".join([lines[0], lines[2], lines[1], *lines[3:]]),
            whole + lines[-1],
        ]
        for changed in changes:
            path.write_bytes(changed)
            self.assertIn("line", self.admin(node, "GET", "/v1/audit/verify", expect=500)["detail"])
        path.write_bytes(whole)
        self.admin(node, "GET", "/v1/audit/verify")

        node.restart_after_kill()
        self.admin(node, "GET", "/v1/audit/verify")
        node.kill()
        shutil.copytree(node.data_dir, self.folder / "kept")
        newest = max((node.data_dir / "audit").iterdir())
        edits: list[Callable[[], Any]] = [
            newest.unlink,
            path.unlink,
            lambda: path.write_bytes(path.read_bytes() + lines[-1]),
            lambda: shutil.rmtree(path.parent),
            lambda: newest.write_bytes(newest.read_bytes().splitlines(True)[0]),
        ]
        for edit in edits:
            node.kill()
            shutil.rmtree(node.data_dir)
            shutil.copytree(self.folder / "kept", node.data_dir)
            edit()
            for _ in range(2):  # the node's own new lines do not cover it up
                node.restart_after_kill()
                self.assertIn("detected at startup", self.admin(node, "GET", "/v1/audit/verify", expect=500)["detail"])

    def test_without_its_log_a_node_refuses_administration_or_everything(self) -> None:
        node = self.secured()
        node.kill()
        shutil.rmtree(node.data_dir / "audit")
        (node.data_dir / "audit").write_text("a file is in the way")
        node.start()
        self.eventually(lambda: node.http("POST", "/v1/admin/save", None, self.admins[node]).status == 503)
        self.admin(node, "POST", "/v1/security/users", {"name": "ada"}, 503)
        self.admin(node, "PUT", "/v1/keys/k", {"value": "v"}, 201)
        node.flags += ["--audit-on-failure", "refuse"]
        node.restart_after_kill()
        self.eventually(lambda: node.http("GET", "/v1/keys/k", None, self.admins[node]).status == 503)
        (node.data_dir / "audit").unlink()
        self.eventually(lambda: node.http("GET", "/v1/keys/k", None, self.admins[node]).status == 200)

    def test_a_full_audit_disk_stops_administration_and_breaks_no_chain(self) -> None:
        try:
            disk = Disk(self.folder, "audit", 16 << 20)
        except NotHere as why:
            self.skipTest(str(why))
        self.addCleanup(disk.close)
        node = self.secured()
        node.terminate()
        (node.data_dir / "audit").symlink_to(shutil.move(node.data_dir / "audit", disk.place))
        node.start()
        self.eventually(lambda: node.http("GET", "/v1/audit/verify", None, self.admins[node]).status == 200)

        disk.fill()
        beyond_one_block = {"name": "eve", "roles": [{"role": "reader", "prefix": str(n) * 1024} for n in range(10)]}
        self.assertIn("audit log", self.admin(node, "POST", "/v1/security/users", beyond_one_block, 503)["detail"])
        self.admin(node, "PUT", "/v1/keys/k", {"value": "v"}, 201)

        disk.empty()
        self.eventually(lambda: node.http("POST", "/v1/security/users", {"name": "b"}, self.admins[node]).status == 200)
        self.assertNotIn("eve", [user["name"] for user in self.admin(node, "GET", "/v1/security/users")["users"]])
        self.admin(node, "GET", "/v1/audit/verify")


if __name__ == "__main__":
    unittest.main()
