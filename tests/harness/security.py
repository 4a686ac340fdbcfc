"""Nodes that require logins, and clients that log in. They use no TLS, which test_tls.py covers."""

# mypy: allow-untyped-calls, no-warn-return-any
import base64
import subprocess
from typing import Any

from harness.cluster import ClusterTestCase
from harness.grpc_client import Grpc
from harness.login import auth_command
from harness.server import BINARY, Redis, Server, clean_environment

PLAIN = ("--security-plain-clients", "allow")


def basic(user: str, password: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


def grant(verbs: str, prefix: str = "", keyspace: str = "default") -> dict[str, Any]:
    return {"verbs": verbs.split(), "keyspace": keyspace, "prefix": prefix}


class SecurityTestCase(ClusterTestCase):
    """`self.admins` has the administrator's header for each node."""

    def setUp(self) -> None:
        super().setUp()
        self.admins: dict[Server, dict[str, str]] = {}

    def secure(self, *nodes: Server) -> None:
        password = nodes[0].http("POST", "/v1/security/enable").json()["password"]
        self.admins |= {node: basic("admin", password) for node in nodes}
        self.eventually(
            lambda: nodes[0].http("POST", "/v1/security/require", None, self.admins[nodes[0]]).status == 200
        )

    def secured(self, *flags: str) -> Server:
        node = self.node(f"n{len(self.admins) + 1}", *PLAIN, *flags).start()
        self.secure(node)
        return node

    def admin(self, node: Server, method: str, target: str, body: Any = None, expect: int = 200) -> Any:
        answer = node.http(method, target, body, self.admins[node])
        self.assertEqual(answer.status, expect, answer.data)
        return answer.json() if answer.data else None

    def add_user(self, node: Server, name: str, *grants: dict[str, Any]) -> dict[str, str]:
        """With a role of its own name, and that name as its password. Returns: its header."""
        self.admin(node, "PUT", f"/v1/security/roles/of-{name}", {"grants": grants})
        self.admin(
            node, "POST", "/v1/security/users", {"name": name, "password": name, "roles": [{"role": f"of-{name}"}]}
        )
        return basic(name, name)

    def redis_as(self, node: Server, header: dict[str, str]) -> Redis:
        client = node.redis()
        self.addCleanup(client.close)
        client(*auth_command(header))
        return client

    def grpc_as(self, node: Server, header: dict[str, str]) -> Grpc:
        client = Grpc(int(node.grpc_port or 0))
        client.metadata = [(name.lower(), value) for name, value in header.items()]
        self.addCleanup(client.channel.close)
        return client

    def command(self, *words: str, expect: int = 0, stdin: str = "", **variables: str) -> str:
        """Runs the program with contexts of this test's own. Returns: what it printed."""
        ended = subprocess.run(
            [BINARY, *words],
            env=clean_environment() | {"XDG_CONFIG_HOME": str(self.folder / "config")} | variables,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=100,
            check=False,
        )
        self.assertEqual(ended.returncode, expect, ended.stdout + ended.stderr)
        return str(ended.stdout + ended.stderr)
