"""What the tests of backups on clusters share."""

# mypy: allow-untyped-calls
import time
from collections.abc import Sequence
from typing import Any

from harness.cluster import ClusterTestCase
from harness.server import Server


class BackupTestCase(ClusterTestCase):
    @property
    def place(self) -> str:
        return str(self.folder / "backups")

    def create(self, nodes: Sequence[Server], name: str, **options: Any) -> None:
        self.wait_healthy(*nodes)
        body = {"name": name, **options}
        self.reach(lambda: nodes[0].http("POST", "/v1/keyspaces", body).status in (201, 409), f"keyspace {name}")

    def status(self, node: Server) -> Any:
        return node.http("GET", "/v1/admin/backup").json()

    def save(self, node: Server) -> None:
        self.cli(node, "backup", "init", self.place)
        self.cli(node, "backup", "create", "saved")

    def follow(self, node: Server, *flags: str) -> None:
        self.cli(node, "backup", "init", self.place)
        self.cli(node, "backup", "start", *flags)
        self.wait_archived(node)

    def wait_archived(self, node: Server) -> None:
        now_ms = time.time() * 1000
        self.eventually(lambda: self.status(node).get("archived_ms", 0) > now_ms, seconds=120)

    def contents(self, node: Server, keyspace: str = "default") -> dict[str, str]:
        return dict(line.split("\t") for line in self.cli(node, "scan", "--keyspace", keyspace).splitlines())


def moment(margin: float = 0.1) -> str:
    """A time that is clearly between the writes before and after the call."""
    time.sleep(margin)  # duration: the gap to the earlier writes
    now = time.time()
    time.sleep(margin)  # duration: the gap to the later writes
    return f"{now:.3f}"
