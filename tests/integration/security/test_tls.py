"""TLS with other projects' clients, and the operator's own certificates."""

import os
import pathlib
import shutil
import signal
import socket
import ssl
import time
import unittest
import unittest.mock

import grpc  # type: ignore[import]
from harness.cluster import free_ports, metric
from harness.grpc_client import Grpc
from harness.server import CONFIG_INVALID, encode_command
from harness.waiting import assert_eventually
from tls_support import EXPIRY, TlsTestCase


class OwnCertificates(TlsTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.kvstore("cert", "create-ca")
        self.kvstore("cert", "create-node", "node1")
        self.kvstore("cert", "create-client", "ada")

    def flags(self, name: str = "node1") -> list[str]:
        return ["--tls-cert", self.file(f"{name}.crt"), "--tls-key", self.file(f"{name}.key"),
                "--tls-ca", self.file("ca.crt")]  # fmt: skip

    def test_every_client_speaks_tls_and_plain_on_the_same_port(self) -> None:
        node = self.started(*self.flags())
        ca = ["--cacert", self.file("ca.crt")]
        url = f"https://localhost:{node.http_port}"

        self.assertEqual(self.run_tool("redis-cli", "--tls", *ca, "-p", node.resp_port, "SET", "k", "v"), "OK\n")
        self.assertEqual(self.run_tool("redis-cli", "-p", node.resp_port, "GET", "k"), "v\n")
        self.assertEqual(self.redis_py(node).get("k"), b"v")
        for flag, version in (("--http1.1", "1.1"), ("--http2", "2")):
            said = self.run_tool("curl", "-sS", "--noproxy", "*", flag, *ca, "-w", " %{http_version}", f"{url}/livez")
            self.assertEqual(said.split(), ["ok", version])
        self.assertEqual(node.http("GET", "/livez").status, 200)
        client = Grpc(node.grpc_port)
        client.channel.close()
        trust = grpc.ssl_channel_credentials(pathlib.Path(self.file("ca.crt")).read_bytes())
        options = [("grpc.enable_http_proxy", 0)]
        with grpc.secure_channel(f"127.0.0.1:{node.grpc_port}", trust, options) as client.channel:
            self.assertIn('"v"', str(client.Get(key=b"k")))
        shake = ["openssl", "s_client", "-connect", f"127.0.0.1:{node.grpc_port}", "-CAfile", self.file("ca.crt")]
        said = self.run_tool(*shake, "-alpn", "h2", "-verify_return_error")
        self.assertIn("ALPN protocol: h2", said)
        self.assertIn("TLSv1.3", said)
        self.assertIn("protocol version", self.run_tool(*shake, "-tls1_2", expect=None))

    def test_a_name_in_the_certificate_passes_over_loopback(self) -> None:
        self.kvstore("cert", "create-node", "n2", "--hosts", "localhost,kv.example")
        port = self.started("--id", "n2", *self.flags("n2")).http_port
        said = self.run_tool("curl", "-sSi", "--http2", "--noproxy", "*", "--cacert", self.file("ca.crt"), "--resolve",
                             f"kv.example:{port}:127.0.0.1", f"https://kv.example:{port}/v1/keys")  # fmt: skip
        self.assertRegex(said, r"(?s)^HTTP/2 200.*x-content-type-options: nosniff")

    def test_the_command_line_checks_the_authority_and_the_host(self) -> None:
        self.kvstore("cert", "create-node", "n2", "--hosts", "localhost")
        node = self.started("--id", "n2", *self.flags("n2"))
        url = f"https://localhost:{node.http_port}"

        self.kvstore("put", "k", "v", "--url", url, "--cacert", "certs/ca.crt")
        variables = {"KVSTORE_CACERT": "certs/ca.crt", "KVSTORE_ENDPOINTS": f"localhost:{node.http_port}"}
        self.assertEqual(self.kvstore("get", "k", **variables).strip(), "v")
        self.assertIn("v", self.kvstore("shell", given="GET k\n", **variables))
        self.kvstore("stress", "--protocol", "resp", "--endpoints", f"localhost:{node.resp_port}", "--keys", 10,
                     "--operations", 200, "--clients", 2, "--cores", 2, **variables)  # fmt: skip
        self.assertIn("--cacert", self.kvstore("get", "k", "--url", url, expect=5))
        by_address = url.replace("localhost", "127.0.0.1")
        self.assertIn("mismatch", self.kvstore("get", "k", "--url", by_address, expect=5, **variables))
        self.assertIn("already exists", self.kvstore("cert", "create-ca", expect=None))

    def test_bad_client_certificates_are_refused(self) -> None:
        self.kvstore("cert", "create-client", "expired", "--expires", "1s")
        expired_at = time.monotonic() + 1.1
        self.kvstore("cert", "create-ca", "--dir", "other")
        self.kvstore("cert", "create-client", "foreign", "--dir", "other")
        for name in ("foreign.crt", "foreign.key"):
            shutil.copy(self.folder / "other" / name, self.file(name))
        self.run_tool("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                      "-subj", "/CN=ada", "-keyout", self.file("own.key"), "-out", self.file("own.crt"))  # fmt: skip
        node = self.started(*self.flags())
        time.sleep(max(0.0, expired_at - time.monotonic()))  # duration: the certificate must expire

        # Whether the user exists is not a matter of TLS: any reply will do.
        self.assertTrue(self.ping(self.connect(node.resp_port, "ada")).endswith(b"\r\n"))
        for user, alert in (("expired", "EXPIRED"), ("foreign", "UNKNOWN_CA"), ("own", "UNKNOWN_CA"),
                            ("node1", "UNSUPPORTED_CERTIFICATE")):  # fmt: skip
            with self.subTest(user), self.assertRaisesRegex(ssl.SSLError, alert):
                self.connect(node.resp_port, user).recv(1)
        self.assertIn("certificate has expired", node.log())
        login = ["--url", f"https://localhost:{node.http_port}", "--cacert", "certs/ca.crt", "--cert"]
        for words in (["get", "k"], ["put", "k", "v"], ["user", "whoami"]):
            self.assertIn("create-client", self.kvstore(*words, *login, "certs/expired.crt", expect=5))

    def test_connections_keep_their_data_while_they_move_and_back_up(self) -> None:
        node = self.started(*self.flags(), "--cores", "2", "--connection-placement", "shuffle")
        client = self.redis_py(node)
        value = bytes(range(256)) * 4096
        client.set("big", value)
        moves = metric(node, "kvstore_core_connections_moved_total")
        others = [self.connect(node.resp_port) for _ in range(8)]
        self.eventually(lambda: all(self.ping(other) == b"+PONG\r\n" for other in others)
                        and metric(node, "kvstore_core_connections_moved_total") > moves + 4)  # fmt: skip

        # All requests and the end of the input come before the first reply is read.
        others[0].sendall(encode_command("GET", "big") * 12)
        socket.socket.shutdown(others[0], socket.SHUT_WR)
        with others[0].makefile("rb") as replies:
            self.assertTrue(replies.read() == (b"$%d\r\n%b\r\n" % (len(value), value)) * 12)
        self.assertEqual(node.terminate(), 0)

    def test_sighup_takes_new_files_and_keeps_connections_and_good_certificates(self) -> None:
        node = self.started(*self.flags())
        old, ends = self.connect(node.resp_port), metric(node, EXPIRY)
        self.assertAlmostEqual(ends, time.time() + 90 * 86400, delta=600)
        for name in ("node1.crt", "node1.key"):
            pathlib.Path(self.file(name)).unlink()

        node.process.send_signal(signal.SIGHUP)
        self.eventually(lambda: "the old certificates stay" in node.log())
        self.assertEqual(self.connect(node.resp_port).getpeercert(), old.getpeercert())
        self.kvstore("cert", "create-node", "node1", "--expires", "10d")
        node.process.send_signal(signal.SIGHUP)
        self.eventually(lambda: metric(node, EXPIRY) < ends)

        self.assertNotEqual(self.connect(node.resp_port).getpeercert(), old.getpeercert())
        self.assertEqual(self.ping(old), b"+PONG\r\n")

    def test_renewed_files_are_used_without_a_signal(self) -> None:
        certs, live = self.folder / "certs", self.folder / "live"
        shutil.copytree(certs, self.folder / "first")
        live.symlink_to("first")
        node = self.started("--tls-cert", str(live / "node1.crt"), "--tls-key", str(live / "node1.key"))
        for name in ("node1.crt", "node1.key"):
            (certs / name).unlink()
        self.kvstore("cert", "create-node", "node1", "--expires", "10d")
        first = self.connect(node.resp_port).getpeercert()

        def shows_first() -> bool:
            return self.connect(node.resp_port).getpeercert() == first

        (self.folder / "next").symlink_to("certs")
        (self.folder / "next").replace(live)
        assert_eventually(lambda: not shows_first(), "the certificate behind the new link")

        shutil.copyfile(self.folder / "first/node1.crt", certs / "node1.crt")
        assert_eventually(lambda: "the old certificates stay" in node.log(), "a refusal of half a renewal")
        self.assertFalse(shows_first())
        shutil.copyfile(self.folder / "first/node1.key", certs / "node1.key")
        assert_eventually(shows_first, "the certificate that was written in place")
        self.assertEqual(node.terminate(), 0)

    def issue(self, name: str, issuer: str, *more: str, curve: str = "P-256", days: int = 9) -> None:
        """Has openssl make a certificate, and puts that of its issuer behind it."""
        path, signer = (pathlib.Path(self.file(f"{each}.crt")) for each in (name, issuer))
        self.run_tool("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", f"ec_paramgen_curve:{curve}", "-nodes",
                      "-subj", f"/CN={name}", "-days", days, "-CA", signer, "-CAkey", signer.with_suffix(".key"),
                      "-keyout", path.with_suffix(".key"), "-out", path, *more)  # fmt: skip
        path.write_text(path.read_text() + signer.read_text())

    def test_a_certificate_that_no_client_would_take_is_refused(self) -> None:
        self.issue("curve", "ca", curve="secp256k1")
        for name in ("curve", "ada"):
            self.assert_refuses_to_start(self.server(*self.flags(name)), CONFIG_INVALID, "no client could connect")

    def test_a_certificate_expires_with_its_intermediate_authority(self) -> None:
        self.issue("between", "ca", days=1)
        self.issue("leaf", "between")
        request = self.run_tool("openssl", "req", "-new", "-key", self.file("between.key"), "-subj", "/CN=between")
        expired_copy = self.run_tool("openssl", "x509", "-req", "-days", "-1",
                                     "-CA", self.file("ca.crt"), "-CAkey", self.file("ca.key"),
                                     given=request)  # fmt: skip
        with open(self.file("leaf.crt"), "a", encoding="ascii") as chain:
            chain.write(expired_copy)
        self.assertAlmostEqual(metric(self.started(*self.flags("leaf")), EXPIRY), time.time() + 86400, delta=600)

    def test_an_expired_authority_further_up_the_chain_is_reported(self) -> None:
        self.issue("upper", "ca")
        self.issue("lower", "upper")
        self.issue("leaf", "lower")
        valid = self.run_tool("openssl", "x509", "-in", self.file("upper.crt"))
        request = self.run_tool("openssl", "req", "-new", "-key", self.file("upper.key"), "-subj", "/CN=upper")
        expired = self.run_tool("openssl", "x509", "-req", "-days", "-1",
                                "-CA", self.file("ca.crt"), "-CAkey", self.file("ca.key"), given=request)  # fmt: skip
        chain = pathlib.Path(self.file("leaf.crt"))
        chain.write_text(chain.read_text().replace(valid.strip(), expired.strip()))
        node = self.started("--tls-cert", self.file("leaf.crt"), "--tls-key", self.file("leaf.key"))
        self.assertIn("the chain has an expired certificate", node.log())

    def test_a_large_bundle_of_authorities_breaks_no_handshake(self) -> None:
        bundle = self.folder / "bundle"
        bundle.write_text(pathlib.Path(self.file("ca.crt")).read_text() * 1200)
        node = self.started(*self.flags(), "--tls-client-ca", str(bundle))
        self.kvstore("put", "k", "v", "--url", f"https://localhost:{node.http_port}", "--cacert", self.file("ca.crt"))

    def test_sighup_during_the_start_is_not_lost(self) -> None:
        port = free_ports(1)[0]
        self.kvstore("cert", "create-node", "n2")
        second = self.node("n2", *self.flags("n2"), "--join", f"127.0.0.1:{port}")
        second.spawn()
        self.eventually(lambda: "a certificate is in use" in second.log())
        second.process.send_signal(signal.SIGHUP)
        self.node("node1", *self.flags(), port=port).start()
        self.eventually(lambda: "reloaded the TLS files" in second.log())

    def test_the_port_for_peers_opens_only_when_the_cluster_has_ended_a_try(self) -> None:
        self.kvstore("cert", "create-node", "n2")
        first = self.node("node1", *self.flags()).start()
        second = self.node("n2", *self.flags("n2"), "--join", first.peer_address).start()
        self.wait_replicas(first, second)
        there = ("--endpoints", f"127.0.0.1:{first.http_port}")
        self.kvstore("security", "enable", *there)
        owner = ("--data-dir", first.data_dir)
        self.eventually((first.data_dir / "admin.key").exists)
        self.kvstore("security", "require", "--try", "10s", *owner)
        second.pause()
        time.sleep(10)  # duration: the try must expire while the cluster has no majority

        stranger = self.node("n3", "--join", first.peer_address)
        stranger.spawn()
        self.eventually(lambda: "only with TLS" in stranger.log())
        stranger.kill()
        second.resume()
        self.eventually(lambda: any("try has ended" in f.read_text() for f in self.folder.glob("*/data/audit/*.log")))
        self.eventually(stranger.start)

    def test_no_node_joins_one_whose_certificate_is_for_clients_alone(self) -> None:
        self.issue("web", "ca")
        joiner = self.node("n2", "--join", self.node("n1", *self.flags("web")).start().peer_address)
        joiner.spawn()
        self.eventually(lambda: "kvstore://node/n1" in joiner.log())

    def test_wrong_files_stop_the_start_with_words(self) -> None:
        self.run_tool("openssl", "x509", "-in", self.file("node1.crt"), "-outform", "der", "-out", self.file("der"))
        self.run_tool("openssl", "pkey", "-in", self.file("node1.key"), "-aes256", "-passout", "pass:secret",
                      "-out", self.file("locked"))  # fmt: skip
        pathlib.Path(shutil.copy(self.file("node1.key"), self.file("open"))).chmod(0o644)
        self.kvstore("cert", "create-ca", "--dir", "other")
        self.issue("web", "ca")
        for flags, words in (
            (["--tls-cert", self.file("der")], "-inform der"),
            (["--tls-key", self.file("locked")], "encrypted with a password"),
            (["--tls-key", self.file("ada.key")], "does not match"),
            (["--tls-key", self.file("open")], "chmod 600"),
            (["--tls-key", ""], "give both"),
            (["--tls-ca", self.file("missing")], "No such file"),
            (["--tls-ca", str(self.folder / "other/ca.crt")], "would be refused"),
            (["--id", "n7"], "belongs to node node1"),
            ([*self.flags("web"), "--join", "127.0.0.1:1"], "kvstore://node/node1"),
            (["--join-token", "kvjoin-cut"], "truncated"),
        ):
            with self.subTest(words):
                said = self.assert_refuses_to_start(self.server(*self.flags(), *flags), CONFIG_INVALID, words)
                self.assertNotIn("BEGIN", said)

    def test_keys_for_tokens_are_fetched_only_from_an_issuer_that_the_system_trusts(self) -> None:
        secure = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        secure.load_cert_chain(self.file("node1.crt"), self.file("node1.key"))
        with socket.create_server(("127.0.0.1", 0)) as issuer:
            issuer.settimeout(20)
            node = self.server("--security-jwt-issuer", "i", "--security-jwt-audience", "a", "--security-jwt-jwks",
                               f"https://127.0.0.1:{issuer.getsockname()[1]}/keys")  # fmt: skip

            def fetch(trusted: str) -> bytes:
                with unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=trusted):
                    node.start()
                node.http("POST", "/v1/security/enable")
                with node.redis() as client:
                    client.send_raw(encode_command("AUTH", "eyJ.a.b"))
                    with issuer.accept()[0] as plain, secure.wrap_socket(plain, server_side=True) as asked:
                        return asked.recv(9)

            with self.assertRaisesRegex(ssl.SSLError, "UNKNOWN_CA"):
                fetch(self.file("ada.crt"))
            node.kill()
            self.assertEqual(fetch(self.file("ca.crt")), b"GET /keys")

    def test_fips_is_not_pretended(self) -> None:
        said = self.kvstore("server", "--tls-fips", "required", expect=CONFIG_INVALID,
                            OPENSSL_MODULES=str(self.folder), OPENSSL_CONF="/dev/null")  # fmt: skip
        self.assertIn("no working FIPS provider", said)

    def test_the_first_member_needs_a_certificate_of_a_node_too(self) -> None:
        first = self.node("n1").start()
        self.wait_healthy(first, self.node("n2", "--join", first.peer_address).start())
        self.eventually(lambda: "n2" in self.cli(first, "member", "list"))
        first.terminate()
        self.issue("web", "ca")
        first.flags += self.flags("web")
        self.assert_refuses_to_start(first, CONFIG_INVALID, "kvstore://node/n1")

    def test_nodes_meet_with_tls_and_turn_others_away(self) -> None:
        ports = free_ports(2)
        listed = ",".join(f"n{i + 1}=127.0.0.1:{port}" for i, port in enumerate(ports))
        nodes = []
        for i, port in enumerate(ports):
            self.kvstore("cert", "create-node", f"n{i + 1}")
            nodes.append(self.node(f"n{i + 1}", "--initial-cluster", listed, *self.flags(f"n{i + 1}"),
                                   "--tls-peers", "required", port=port))  # fmt: skip
            nodes[-1].spawn()
        for node in nodes:
            node.wait_ready()
        self.cli(nodes[0], "put", "k", "v")
        self.assertEqual(self.cli(nodes[1], "get", "k").strip(), "v")

        plain = self.node("n3", "--join", nodes[0].peer_address)
        plain.spawn()
        self.eventually(lambda: "accepts nodes only with TLS" in plain.log())
        with self.assertRaisesRegex(ssl.SSLError, "UNSUPPORTED_CERTIFICATE"):
            self.connect(ports[0], "ada").recv(1)


if __name__ == "__main__":
    unittest.main()
