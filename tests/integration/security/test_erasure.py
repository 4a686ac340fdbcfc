"""`kvstore erase`: what was erased is in no file of any node, and nothing else is lost."""

# mypy: allow-untyped-calls
import itertools
import json
import os
import threading
import unittest

from harness.erasure import FLAGS, PERSON, PRIVATE, files_with
from harness.security import SecurityTestCase, grant
from harness.server import Server


class Erasure(SecurityTestCase):
    def fill(self, node: Server, others: list[Server]) -> None:
        """Leaves the person in tables, history, the log, its free files, and a clearing."""
        self.reach(lambda: node.http("GET", "/v1/cluster/upgrade").json()["done"], "the upgrade of new shards")
        with node.redis() as client:
            for turn in range(8):
                pairs = [(f"{PERSON}{turn % 3}-{key}", PRIVATE * 500) for key in range(50)]
                pairs += [(f"user:43:{key}", b"stays %d" % turn) for key in range(50)]
                client("MSET", *itertools.chain(*pairs))
                client("SET", f"{PERSON}brief", PRIVATE, "EX", 1000)
                if turn == 2:
                    client("FLUSHDB")
                for each in (node, *others) if turn % 2 == 0 else ():
                    self.assertEqual(each.http("POST", "/v1/admin/save").status, 200)
        self.assertTrue(files_with(node, PRIVATE))

    def erase(self, node: Server, *words: str, expect: int = 0) -> str:
        endpoint = f"127.0.0.1:{node.http_port}"
        return self.command("erase", "--prefix", PERSON, "--endpoints", endpoint, *words, expect=expect)

    def expect_erased(self, node: Server) -> None:
        self.assertEqual(files_with(node, PRIVATE), [])
        self.assertEqual([name for name in files_with(node, PERSON.encode()) if "MANIFEST" not in name], [])

    def expect_the_rest(self, node: Server) -> None:
        with node.redis() as client:
            self.assertEqual(client("KEYS", PERSON + "*"), [])
            self.assertEqual(client("MGET", *(f"user:43:{key}" for key in range(50))), [b"stays 7"] * 50)

    def test_an_idle_node_keeps_no_byte_and_no_name_after_a_restart(self) -> None:
        for engine, durability in (("lsm", "always"), ("memory", "interval")):
            with self.subTest(engine):
                node = self.node(engine, *FLAGS, "--default-engine", engine, "--durability", durability).start()
                self.fill(node, [])
                self.assertIn("151 keys", self.erase(node))
                self.expect_erased(node)
                node.kill()
                node.start()
                self.expect_the_rest(node)
                self.assertEqual(files_with(node, PERSON.encode()), [])

    def test_a_busy_cluster_is_erased_once_all_its_nodes_answer(self) -> None:
        nodes = self.cluster(3, *FLAGS)
        self.fill(nodes[0], nodes[1:])
        nodes[2].terminate()
        told = self.erase(nodes[0], expect=4)
        self.assertIn("not complete", told)
        self.assertIn(nodes[2].name, told)
        nodes[2].start()
        self.wait_healthy(*nodes)
        is_over = threading.Event()
        counted = []

        def count_on() -> None:
            with nodes[1].redis() as client:
                while not is_over.wait(0.002):
                    counted.append(client("INCR", "count"))

        writer = threading.Thread(target=count_on)
        writer.start()
        try:
            erased = json.loads(self.erase(nodes[0], "--output", "json"))
        finally:
            is_over.set()
            writer.join()
        self.assertEqual([each["erased"] for each in erased["nodes"]], [True] * 3)
        self.assertEqual(counted, list(range(1, len(counted) + 1)))
        for node in nodes:
            self.expect_erased(node)
            node.kill()
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_ready()
        self.wait_healthy(*nodes)
        self.expect_the_rest(nodes[2])
        with nodes[0].redis() as client:
            self.assertEqual(int(client("GET", "count")), len(counted))

    def test_an_encrypted_node_gives_up_its_old_key(self) -> None:
        key = self.folder / "key"
        key.touch(0o600)
        key.write_text(os.urandom(32).hex())
        node = self.node("n1", "--encryption-key", f"file:{key}").start()
        before = node.http("GET", "/v1/encryption").json()["epoch"]
        self.assertIn("its key rotated", self.erase(node))
        self.assertEqual(node.http("GET", "/v1/encryption").json()["epoch"], before + 1)

        saved = key.read_text()
        key.write_text(os.urandom(32).hex())
        self.assertIn("put the old one back", self.erase(node, expect=4))
        node.kill()
        key.write_text(saved + " \r\n", encoding="utf-16")
        node.start()

    def test_it_needs_both_rights_and_a_prefix(self) -> None:
        node = self.secured()
        self.admin(node, "PUT", "/v1/keys/user:42:a", {"value": "1"}, expect=201)
        operate = {"verbs": ["operate"]}
        for name, grants, status in (
            ("writes", [grant("write")], 403),
            ("operates", [operate], 403),
            ("elsewhere", [operate, grant("write", "user:42:a")], 403),
            ("both", [operate, grant("write", "user:")], 200),
        ):
            self.admin(node, "GET", "/v1/keys/user:42:a")
            login = self.add_user(node, name, *grants)
            self.assertEqual(node.http("POST", "/v1/erase", {"prefix": PERSON}, login).status, status, name)
        self.admin(node, "GET", "/v1/keys/user:42:a", expect=404)
        self.admin(node, "POST", "/v1/erase", {"prefix": ""}, expect=400)
        self.admin(node, "POST", "/v1/erase/files", {"position": "x"}, expect=400)


if __name__ == "__main__":
    unittest.main()
