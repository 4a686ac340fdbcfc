"""Nodes with encryption at rest, and a search of their files for plain text."""

# mypy: allow-untyped-calls, no-warn-return-any
import contextlib
import os
import pathlib
import subprocess
from unittest import mock

from harness.cluster import ClusterTestCase
from harness.server import BINARY, Server, clean_environment

TELLTALE = b"telltale"
KEYS = 100


def value_of(number: int) -> bytes:
    return b"telltale-%04d " % number * 100


def write_round(node: Server, number: int) -> None:
    """One revision of 140 KB."""
    with node.redis() as client:
        client("MSET", *(word for key in range(KEYS) for word in (f"telltale{key}", value_of(number))))


def files_that_tell(folder: pathlib.Path) -> list[str]:
    found = []
    for path in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            if path.is_file() and TELLTALE in path.read_bytes():
                found.append(str(path.relative_to(folder)))
    return found


class EncryptionCase(ClusterTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.key = "file:" + self.secret("key", os.urandom(32).hex() + "\n")

    def secret(self, name: str, content: str) -> str:
        path = self.folder / name
        path.write_text(content)
        path.chmod(0o600)
        return str(path)

    def make_token(self) -> None:
        """Makes the SoftHSM token `prod`, with the key `kv` and the PIN 4711."""
        (self.folder / "tokens").mkdir()
        settings = self.secret("softhsm2.conf", f"directories.tokendir = {self.folder}/tokens\n")
        self.enterContext(mock.patch.dict(os.environ, SOFTHSM2_CONF=settings))
        (self.folder / "aes").write_text(os.urandom(16).hex())  # a newline or NUL spoils the import
        for words in (
            ("--init-token", "--free", "--label", "prod", "--so-pin", "0000"),
            ("--import", self.folder / "aes", "--aes", "--token", "prod", "--label", "kv", "--id", "01"),
        ):
            subprocess.run(["softhsm2-util", *map(str, words), "--pin", "4711"], check=True, capture_output=True)

    def run_offline(self, *words: object, expect: int = 0) -> str:
        ended = subprocess.run(
            [BINARY, *map(str, words)], env=clean_environment(), capture_output=True, text=True,
            timeout=60, check=False,
        )  # fmt: skip
        self.assertEqual(ended.returncode, expect, f"{words}: {ended.stdout}{ended.stderr}")
        return ended.stdout + ended.stderr

    def fill_with_history(self, node: Server) -> None:
        """Leaves revisions 1 to 4 in three tables, in a file of changes that has grown, and in the log."""

        def history_bytes() -> int:
            return sum(path.stat().st_size for path in node.data_dir.glob("shards/*/engine/history/*"))

        self.reach(lambda: node.http("GET", "/v1/cluster/upgrade").json()["done"], "the upgrade of new shards")
        for number in (1, 2, 3):
            write_round(node, number)
            self.eventually(lambda number=number: history_bytes() > min(number, 2) * 140_000)
            with node.redis() as client:
                client("SAVE")
        write_round(node, 4)

    def expect_filled(self, node: Server, query: str = "") -> None:
        for revision in range(1, 5):
            answer = node.http("GET", f"/v1/keys/telltale7?revision={revision}{query}")
            self.assertEqual(answer.json().get("value"), value_of(revision).decode(), answer.data[:200])

    def rotate(self, node: Server) -> None:
        self.assertIn("old key is destroyed", self.cli(node, "encryption", "rotate"))
