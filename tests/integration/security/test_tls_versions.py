"""The setting tls.min_version."""

import ssl
import unittest

from harness.security import basic
from harness.server import CONFIG_INVALID
from tls_support import TlsTestCase


class Versions(TlsTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.kvstore("cert", "create-ca")
        self.kvstore("cert", "create-node", "node1")
        self.kvstore("cert", "create-client", "ada")
        self.flags = ["--tls-cert", self.file("node1.crt"), "--tls-key", self.file("node1.key"),
                      "--tls-ca", self.file("ca.crt")]  # fmt: skip

    def context(self, user: str | None = None, ca: str = "ca.crt") -> ssl.SSLContext:
        context = super().context(user, ca)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        return context

    def shake(self, address: str, *flags: str, expect: int | None = 0, given: str = "") -> str:
        command = ["openssl", "s_client", "-connect", address, "-CAfile", self.file("ca.crt")]
        return self.run_tool(*command, *flags, expect=expect, given=given)

    def test_tls_1_2_is_refused_by_default_and_the_log_names_the_setting(self) -> None:
        node = self.started(*self.flags)
        with self.assertRaisesRegex(ssl.SSLError, "PROTOCOL_VERSION"):
            self.connect(node.resp_port)
        self.eventually(lambda: "set tls.min_version to 1.2" in node.log())
        self.assertIn("1.3 or 1.2", self.kvstore("server", "--tls-min-version", "1.1", expect=CONFIG_INVALID))

    def test_clients_may_use_tls_1_2_with_certificates_and_alpn(self) -> None:
        (self.folder / "node.yaml").write_text("tls:\n  min_version: 1.2\n")
        node = self.started(*self.flags, "--config", str(self.folder / "node.yaml"))
        self.assertEqual(self.ping(self.connect(node.resp_port)), b"+PONG\r\n")
        curl = ["curl", "-sS", "--noproxy", "*", "--tls-max", "1.2", "--cacert", self.file("ca.crt")]
        url = f"https://localhost:{node.http_port}"
        for flag, version in (("--http1.1", "1.1"), ("--http2", "2")):
            said = self.run_tool(*curl, flag, "-w", " %{http_version}", f"{url}/livez")
            self.assertEqual(said.split(), ["ok", version])

        with self.assertRaisesRegex(ssl.SSLError, "UNSUPPORTED_CERTIFICATE"):
            self.connect(node.resp_port, "node1")
        admin = basic("admin", node.http("POST", "/v1/security/enable").json()["password"])
        added = node.http("POST", "/v1/security/users", {"name": "ada", "password": "secret"}, admin)
        self.assertEqual(added.status, 200, added.data)
        self.eventually(lambda: b"ada" in self.ask(self.connect(node.resp_port, "ada"), "ACL", "WHOAMI"))

    def test_tls_1_2_has_only_strong_ciphers_and_is_not_for_peers(self) -> None:
        node = self.node("node1", *self.flags, "--tls-min-version", "1.2").start()
        address = f"127.0.0.1:{node.grpc_port}"
        self.assertIn("TLSv1.3", self.shake(address))
        again = self.shake(address, "-tls1_2", "-reconnect")
        self.assertRegex(again, "New, TLSv1.2, Cipher is ECDHE-ECDSA-.*(GCM|CHACHA20)")
        self.assertNotIn("Reused", again)
        for flags, alert in (
            (["-tls1_2", "-cipher", "ALL:!AESGCM:!CHACHA20:@SECLEVEL=0"], "handshake failure"),
            (["-tls1_1", "-cipher", "ALL:@SECLEVEL=0"], "protocol version"),
        ):
            self.assertIn(alert, self.shake(address, *flags, expect=None))
        self.assertIn("no renegotiation", self.shake(address, "-tls1_2", expect=None, given="R\n"))
        as_node = ["-cert", self.file("node1.crt"), "-key", self.file("node1.key")]
        self.assertIn("protocol version", self.shake(node.peer_address, "-tls1_2", *as_node, expect=None))


if __name__ == "__main__":
    unittest.main()
