"""The audit log shows who did what, and `audit verify` finds each change of it."""

import json
import shutil
import unittest
from collections.abc import Callable
from typing import Any

from security_support import SecurityTestCase, grant
from support import Server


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
                self.assertIn("a start found", self.admin(node, "GET", "/v1/audit/verify", expect=500)["detail"])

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


if __name__ == "__main__":
    unittest.main()
