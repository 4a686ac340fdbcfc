"""Certificates that a cluster makes: enabled, required and rotated while it serves."""

import contextlib
import json
import pathlib
import ssl
import threading
import unittest
from collections.abc import Iterator
from typing import Any

import redis
from harness.cluster import metric
from harness.server import ERROR, Server
from tls_support import EXPIRY, TlsTestCase


class ClusterCertificates(TlsTestCase):
    def admin(self, node: Server, *words: Any, **options: Any) -> str:
        """Logs in by the context that `security enable` saves."""
        return self.kvstore(*words, "--endpoints", f"127.0.0.1:{node.http_port}", **options)

    def listed(self, node: Server) -> Any:
        return json.loads(self.admin(node, "cert", "list", "-o", "json"))

    @contextlib.contextmanager
    def load(self, clients: list[Any]) -> Iterator[None]:
        """Each client counts up in pipelines. No request may fail, be repeated or overtake another."""
        done, failures, counts = threading.Event(), [], [0] * len(clients)

        def count(at: int) -> None:
            try:
                clients[at].delete(f"count{at}")
                while not done.wait(0.002):
                    batch = clients[at].pipeline(transaction=False)
                    for _ in range(8):
                        batch.incr(f"count{at}")
                    self.assertEqual(batch.execute(), list(range(counts[at] + 1, counts[at] + 9)))
                    counts[at] += 8
            except Exception as failure:
                failures.append(failure)

        threads = [threading.Thread(target=count, args=(at,)) for at in range(len(clients))]
        for thread in threads:
            thread.start()
        try:
            self.eventually(lambda: all(counts) or failures)
            yield
            before = list(counts)
            self.eventually(lambda: failures or all(now > then for now, then in zip(counts, before, strict=True)))
        finally:
            done.set()
            for thread in threads:
                thread.join()
        self.assertEqual(failures, [])

    def test_three_nodes_change_over_and_rotate_under_load(self) -> None:
        nodes = self.cluster(3)
        self.wait_healthy(*nodes)
        self.wait_connected(*nodes)
        plain = [redis.Redis("127.0.0.1", node.resp_port, socket_timeout=20) for node in nodes]

        with self.load(plain):
            self.admin(nodes[0], "security", "enable")
            self.eventually(lambda: self.listed(nodes[0])["tls_links"] == 6)
        for client in plain:
            client.connection_pool.disconnect()
        self.assertRegex(self.admin(nodes[1], "security", "status"), r"3 of 3 nodes\n.*TLS on 6 of 6 links")
        self.admin(nodes[1], "cert", "create-client", "admin")
        before = {node["fingerprint"] for node in self.listed(nodes[0])["nodes"]}

        with self.load([self.redis_py(node, "admin") for node in nodes]):
            self.admin(nodes[2], "security", "require")
            self.admin(nodes[1], "cert", "rotate")
            self.eventually(lambda: not before & {node["fingerprint"] for node in self.listed(nodes[0])["nodes"]})
            self.assertIn("--finish", self.admin(nodes[2], "cert", "rotate", "--ca"))
            self.assertEqual(self.ping(self.connect(nodes[2].resp_port, "admin")), b"+PONG\r\n")
            self.admin(nodes[2], "cert", "create-client", "admin", "--dir", "certs/new")
            self.admin(nodes[0], "cert", "rotate", "--finish")

        self.assertEqual(self.ping(self.connect(nodes[0].resp_port, "new/admin", "new/ca.crt")), b"+PONG\r\n")
        with self.assertRaisesRegex(ssl.SSLError, "CERTIFICATE_VERIFY_FAILED"):
            self.connect(nodes[0].resp_port)
        with self.assertRaisesRegex(ssl.SSLError, "UNKNOWN_CA"):
            self.connect(nodes[0].resp_port, "admin", "new/ca.crt").recv(1)
        self.assertEqual(self.listed(nodes[0])["certificates"], 3)
        for node in nodes:
            holders = [path.name for path in node.data_dir.rglob("*") if self.has_key(path)]
            self.assertEqual(sorted(holders), ["tls", "tls-copy"])
            self.assertEqual((node.data_dir / "tls").stat().st_mode & 0o777, 0o600)

    @staticmethod
    def has_key(path: pathlib.Path) -> bool:
        with contextlib.suppress(OSError), path.open("rb") as file:
            return b"PRIVATE KEY" in file.read(4 << 20)
        return False

    def test_a_node_that_was_down_catches_up_and_a_new_one_needs_an_invitation(self) -> None:
        nodes = self.cluster(3)
        self.wait_healthy(*nodes)
        self.assertEqual(nodes[2].terminate(), 0)
        self.admin(nodes[0], "security", "enable")
        self.assertIn("n3", self.admin(nodes[0], "security", "require", expect=None))
        self.admin(nodes[0], "cert", "rotate", "--ca")
        self.assertIn("would be locked out", self.admin(nodes[0], "cert", "rotate", "--finish", expect=None))

        nodes[2].start()
        self.eventually(lambda: self.listed(nodes[0])["tls_links"] == 6)
        self.admin(nodes[0], "security", "require")
        self.assertIn("kvstore node invite n4", self.admin(nodes[0], "member", "add", "n4"))
        invited = json.loads(self.admin(nodes[0], "node", "invite", "n4", "-o", "json"))
        (self.folder / "token").touch(0o600)
        (self.folder / "token").write_text(invited["join_token"] + "\n")
        flags = ["--join", invited["join"], "--join-token", f"@{self.folder}/token"]
        self.assert_refuses_to_start(self.node("n5", *flags), ERROR, "not for node 'n5'")
        nodes.append(self.node("n4", *flags, "--resp-addr", "0.0.0.0:0").start())
        self.eventually(lambda: [self.listed(nodes[0])[part] for part in ("certificates", "tls_links")] == [4, 12])

        # The node hears no peer after this start, and so has only its own files to go by.
        for node in nodes:
            node.kill()
        nodes[3].spawn()
        stranger = self.node("n6", "--join", nodes[3].peer_address)
        stranger.spawn()
        self.eventually(lambda: "kvstore node invite n6" in stranger.log())

    def test_a_node_that_is_alone_gets_a_certificate_and_keeps_its_authority(self) -> None:
        node = self.started("--durability", "memory")
        self.assertIn("security enable", self.admin(node, "cert", "ca", expect=None))
        self.assertEqual(metric(node, EXPIRY), 0)

        self.assertIn("1 of 1 nodes", self.admin(node, "security", "enable", "--save-as", "alone"))
        self.admin(node, "cert", "create-client", "admin")
        nameless = self.kvstore("cert", "create-client", "admin", "--dir", "other", "--context", "none",
                                "--endpoints", f"127.0.0.1:{node.http_port}", expect=5)  # fmt: skip
        self.assertIn("'secure'", nameless)
        self.admin(node, "security", "require")
        node.restart_after_kill()

        self.kvstore("put", "k", "v", "--url", f"https://localhost:{node.http_port}", "--context", "none",
                     "--cacert", "certs/ca.crt", "--cert", "certs/admin.crt")  # fmt: skip
        self.assertEqual(self.redis_py(node, "admin").get("k"), b"v")
        self.admin(node, "cert", "revoke", "certs/admin.crt", "--context", "alone")
        self.assertIn(b"revoked", self.ask(self.connect(node.resp_port, "admin"), "GET", "k"))


if __name__ == "__main__":
    unittest.main()
