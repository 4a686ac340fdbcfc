"""JSON Web Tokens, signed here with the openssl program."""

import base64
import hmac
import http.server
import json
import os
import ssl
import subprocess
import threading
import time
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

from harness.s3_mock import ConnectProxy, old_tls_server
from harness.security import SecurityTestCase, bearer
from harness.server import CONFIG_INVALID, Server

CLAIMS = ("--security-jwt-issuer", "https://id.example", "--security-jwt-audience", "shop")


def coded(data: Any) -> str:
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().rstrip("=")


class Tokens(SecurityTestCase):
    def openssl(self, line: str, data: bytes = b"") -> bytes:
        return subprocess.run(
            ["openssl", *line.split()], cwd=self.folder, input=data, capture_output=True, check=True
        ).stdout

    def setUp(self) -> None:
        super().setUp()
        self.openssl("genrsa -out RS256 2048")
        self.openssl("ecparam -name prime256v1 -genkey -out ES256")
        point = self.openssl("ec -in ES256 -pubout -outform DER")[-64:]
        modulus = bytes.fromhex(self.openssl("rsa -in RS256 -noout -modulus").decode().split("=")[1])
        self.keys = json.dumps(
            {
                "keys": [
                    {"kty": "RSA", "kid": "RS256", "n": coded(modulus), "e": "AQAB"},
                    {"kty": "EC", "kid": "ES256", "crv": "P-256", "x": coded(point[:32]), "y": coded(point[32:])},
                ]
            }
        ).encode()

    def token(self, algorithm: str = "ES256", header: Any = None, **claims: Any) -> str:
        claims = {
            "iss": CLAIMS[1],
            "aud": ["shop"],
            "sub": "ada",
            "exp": time.time() + 600,
            "groups": ["reader"],
        } | claims
        signed = f"{coded({'alg': algorithm, 'kid': algorithm} | (header or {}))}.{coded(claims)}"
        signature = self.openssl(f"dgst -sha256 -sign {algorithm}", signed.encode())
        if algorithm == "ES256":
            r, s = signature[4:][: signature[3]], signature[6:][signature[3]:]  # fmt: skip
            signature = r[-32:].rjust(32, b"\0") + s[-32:].rjust(32, b"\0")
        return f"{signed}.{coded(signature)}"

    @staticmethod
    def status(node: Server, token: str, method: str = "GET") -> int:
        return int(node.http(method, "/v1/keys/k", None, bearer(token)).status)

    def issuer(self, asked: list[str], tls: ssl.SSLContext | None = None) -> int:
        """Serves the keys behind a filter that wants the usual headers. Returns: its port."""
        keys = self.keys

        class Issuer(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:  # noqa: N802
                asked.append(self.path)
                status = 200 if self.headers["User-Agent"] and "json" in self.headers.get("Accept", "") else 403
                self.wfile.write(b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%b" % (status, len(keys), keys))

        issuer = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Issuer))
        if tls:
            issuer.socket = tls.wrap_socket(issuer.socket, server_side=True)
        threading.Thread(target=issuer.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(issuer.shutdown)
        return issuer.server_port

    def test_only_a_right_token_is_taken(self) -> None:
        asked: list[str] = []
        port = self.issuer(asked)
        node = self.secured(*CLAIMS, "--security-jwt-jwks", f"http://127.0.0.1:{port}/keys")
        good = self.token()
        self.assertEqual([self.status(node, token) for token in (good, self.token("RS256"))], [404, 404])
        self.assertEqual(self.status(node, good, "DELETE"), 403)
        self.assertEqual(self.status(node, self.token(groups="unknown")), 403)
        _, claims, signature = good.split(".")
        shared = f"{coded({'alg': 'HS256', 'kid': 'RS256'})}.{claims}"
        wrong = [
            f"{coded({'alg': 'none'})}.{claims}.",
            f"{shared}.{coded(hmac.digest(self.keys, shared.encode(), 'sha256'))}",
            self.token(groups=["admin"]).rsplit(".", 1)[0] + "." + signature,
            self.token(header={"kid": "RS256"}),
            self.token(header={"kid": "new"}),
            self.token(header={"kid": "newer"}),
            self.token(header={"kid": "other", "jku": f"http://127.0.0.1:{port}/other"}),
            self.token(header={"crit": ["exp"]}),
            good.rsplit(".", 1)[0] + ".A===",
            self.token(aud="bank"),
            self.token(iss="other"),
            self.token(exp=time.time() - 60),
            self.token(exp=None),
            self.token(nbf=time.time() + 60),
            self.token(sub=""),
            good + ".a.b",
            "eyJ..",
        ]
        self.assertEqual([self.status(node, token) for token in wrong], [401] * len(wrong))
        self.assertEqual(asked, ["/keys"])
        client = self.redis_as(node, bearer(good))
        self.assertEqual(client("ACL", "WHOAMI"), b"jwt:ada")
        self.admin(node, "POST", "/v1/security/users", {"name": "ada", "password": False, "disabled": True})
        self.assertIn("disabled", str(client.pipeline([["GET", "k"]])))

    def test_an_issuer_is_reached_with_tls_1_2_and_through_a_proxy(self) -> None:
        tls, certificate = old_tls_server(self.folder)
        port = self.issuer([], tls)
        proxy = ConnectProxy(port)
        self.addCleanup(proxy.close)
        self.enterContext(mock.patch.dict(os.environ, proxy.variables, SSL_CERT_FILE=certificate))
        node = self.secured(*CLAIMS, "--security-jwt-jwks", f"https://service.localhost:{port}/keys")
        self.assertEqual((self.status(node, self.token()), proxy.asked), (404, {f"service.localhost:{port}"}))

    def with_key_file(self) -> tuple[Server, Callable[..., str]]:
        """Returns: a node, and a function that runs a command there as its owner."""
        (self.folder / "keys.json").write_bytes(self.keys)
        node = self.secured(*CLAIMS, "--security-jwt-jwks", str(self.folder / "keys.json"))
        self.eventually((node.data_dir / "admin.key").exists)
        return node, lambda *words, **options: self.command(*words, "--data-dir", str(node.data_dir), **options)

    def test_any_subject_can_be_disabled(self) -> None:
        node, run = self.with_key_file()
        for subject in ("auth0|123", "system:serviceaccount:shop:app", "jörg m@example.org", "repo:a/b", "f81d-4fae"):
            token = self.token(sub=subject)
            self.assertEqual(self.status(node, token), 404)
            self.assertIn("there was no user", run("user", "disable", subject))
            self.assertEqual(self.status(node, token), 401)
        self.assertNotIn("there was no user", run("user", "disable", "auth0|123"))
        run("user", "enable", "auth0|123")
        self.assertEqual(self.status(node, self.token(sub="auth0|123")), 404)
        run("user", "remove", "repo:a/b")
        self.assertEqual(self.status(node, self.token(sub="repo:a/b")), 404)
        self.admin(node, "PATCH", "/v1/security/users/typo", {"disabled": False}, expect=404)
        self.admin(self.secured(), "PATCH", "/v1/security/users/typo", {"disabled": True}, expect=404)

    def test_a_role_may_have_the_name_of_any_group(self) -> None:
        node, run = self.with_key_file()
        for groups, words in (([], b"role_claim"), (["/shop/readers"], b"none of the token's roles")):
            self.assertIn(words, node.http("GET", "/v1/keys/k", None, bearer(self.token(groups=groups))).data)
        for group in ("/shop/readers", "system:serviceaccounts:shop", "Domain Users"):
            run("role", "grant", group, "read")
            self.assertEqual(self.status(node, self.token(groups=group)), 404)
        self.admin(node, "PUT", "/v1/security/roles/a%0Ab", {"grants": []}, expect=400)

    def test_keys_from_a_file_and_settings_in_yaml(self) -> None:
        (self.folder / "keys.json").write_bytes(self.keys)
        (self.folder / "node.yaml").write_text(
            "security:\n"
            f"  jwt: {{jwks: {self.folder}/keys.json, algorithms: [RS256, PS256], role_claim: realm.roles}}\n"
        )
        node = self.secured(*CLAIMS, "--config", str(self.folder / "node.yaml"))
        tokens = [self.token(algorithm, realm={"roles": ["writer"]}) for algorithm in ("RS256", "ES256")]
        self.assertEqual([self.status(node, token, "DELETE") for token in tokens], [200, 401])
        self.assert_refuses_to_start(self.server(*CLAIMS), CONFIG_INVALID, "security.jwt.jwks")

    def test_a_token_ends_with_the_key_that_signed_it(self) -> None:
        path = self.folder / "keys.json"
        path.write_bytes(self.keys)
        node = self.secured(*CLAIMS, "--security-jwt-jwks", str(path))
        kept, withdrawn = self.token("RS256"), self.token("ES256")
        clients = [self.redis_as(node, bearer(token)) for token in (kept, withdrawn)]
        self.assertEqual(self.status(node, withdrawn), 404)
        path.write_text(json.dumps({"keys": json.loads(self.keys)["keys"][:1]}))
        self.eventually(lambda: "withdrawn" in str(clients[1].pipeline([["GET", "k"]])))
        self.assertEqual([self.status(node, token) for token in (kept, withdrawn)], [404, 401])
        self.assertIsNone(clients[0]("GET", "k"))
        path.write_bytes(self.keys)
        self.eventually(lambda: self.status(node, withdrawn) == 404)
        path.write_text('{"keys": []}')
        self.eventually(lambda: self.status(node, kept) == 401)


if __name__ == "__main__":
    unittest.main()
