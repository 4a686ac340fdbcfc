"""A test case with certificates and TLS clients."""

# mypy: allow-untyped-calls
import socket
import ssl
import subprocess
from typing import Any

import redis
from harness.cluster import ClusterTestCase
from harness.server import BINARY, Server, clean_environment, encode_command

EXPIRY = 'kvstore_tls_certificate_expiry_timestamp_seconds{certificate="node"}'


class TlsTestCase(ClusterTestCase):
    """Commands run in the test's folder, where certificates are below certs/."""

    def run_tool(self, *words: Any, expect: int | None = 0, given: str = "", **variables: str) -> str:
        """`expect` None: any failure. Returns: what it printed."""
        ended = subprocess.run(
            [str(word) for word in words], cwd=self.folder,
            env=clean_environment() | {"XDG_CONFIG_HOME": str(self.folder)} | variables,
            input=given, capture_output=True, text=True, errors="replace", timeout=60, check=False,
        )  # fmt: skip
        said = ended.stdout + ended.stderr
        if expect is None:
            self.assertNotEqual(ended.returncode, 0, said)
        else:
            self.assertEqual(ended.returncode, expect, said)
        return ended.stdout if expect == 0 else said

    def kvstore(self, *words: Any, **options: Any) -> str:
        return self.run_tool(BINARY, *words, **options)

    def file(self, name: str) -> str:
        return str(self.folder / "certs" / name)

    def context(self, user: str | None = None, ca: str = "ca.crt") -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.file(ca))
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        if user:
            context.load_cert_chain(self.file(f"{user}.crt"), self.file(f"{user}.key"))
        return context

    def connect(self, port: int, user: str | None = None, ca: str = "ca.crt") -> ssl.SSLSocket:
        plain = socket.create_connection(("127.0.0.1", port), timeout=20)
        self.addCleanup(plain.close)
        secure = self.context(user, ca).wrap_socket(plain, server_hostname="localhost")
        self.addCleanup(secure.close)
        return secure

    def ask(self, secure: ssl.SSLSocket, *words: str) -> bytes:
        secure.sendall(encode_command(*words))
        return secure.recv(1000)

    def ping(self, secure: ssl.SSLSocket) -> bytes:
        return self.ask(secure, "PING")

    def redis_py(self, node: Server, user: str | None = None) -> Any:
        client = redis.Redis(
            "127.0.0.1", node.resp_port or 0, ssl=True, ssl_ca_certs=self.file("ca.crt"), socket_timeout=20,
            ssl_certfile=user and self.file(f"{user}.crt"), ssl_keyfile=user and self.file(f"{user}.key"),
        )  # fmt: skip
        self.addCleanup(client.connection_pool.disconnect)
        return client
