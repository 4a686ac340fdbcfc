"""What ./dev needs from a client library. Each module LANGUAGE_client has these functions at its top level."""

import pathlib
from typing import Protocol

from common.core import Counts

SERVICES = ("admin", "cluster", "feed", "kv", "lease", "query", "transaction", "watch")
PROTOS = [f"kvstore/v1/{name}.proto" for name in ("types", *SERVICES)]


class Library(Protocol):
    """A step that fails raises Failure. What is built goes under build/clients/LANGUAGE.

    setup() is called before all that follow it here. KVSTORE_BIN names the server for test().
    """

    def packages(self) -> list[str]:
        """The Debian packages that it needs."""

    def setup(self) -> None:
        """Installs what does not come from Debian. Instant when that is there."""

    def generate(self, root: pathlib.Path) -> list[str]:
        """Writes generated code under the empty folder `root`, at the paths that it has in the repository.

        Returns: those folders, relative to `root`. They hold nothing but generated files.
        """

    def lint(self) -> None:
        """Runs linters, type checkers and the format check."""

    def build_ahead(self) -> None:
        """Does the slow builds of the steps below, which also work without this one."""

    def test(self) -> Counts:
        """Runs unit tests and a short run of the fuzz targets."""

    def runners(self) -> dict[str, list[str]]:
        """Builds the runners of api/vectors/README.md. Returns: their commands by name, which work in any folder."""

    def benches(self) -> dict[str, list[str]]:
        """Builds the benchmarks. Returns: their commands by name.

        Each gets the arguments `HOST:PORT stub|client get|put CALLS CONCURRENCY`. For each line of its input, it makes
        CALLS calls on the existing key `bench` with 100 bytes and a deadline of 5 s. Then it prints the CPU
        microseconds of its process so far.
        """

    def package(self, folder: pathlib.Path) -> list[pathlib.Path]:
        """Writes the library's packages into `folder`. Returns: them."""

    def readme_environment(self, folder: pathlib.Path) -> dict[str, str]:
        """Makes the empty `folder` a user's new project, with what the `sh` blocks of the README expect there.

        Returns: variables for these blocks, which then run in `folder` without a server, and for the programs.
        """

    def readme_programs(self, folder: pathlib.Path, blocks: list[tuple[str, str]]) -> list[list[str]]:
        """Builds programs of the README's blocks (language, code) other than `sh` and `text`. Returns: their commands.

        They run in `folder`, in order, with only `kvstore demo` on localhost:9090 in reach.
        Together they must print exactly the lines that the blocks name in comments `prints: LINE`.
        """
