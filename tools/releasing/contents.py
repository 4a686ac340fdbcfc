"""What the tarball and the Debian packages have in common."""

import datetime
import gzip
import os
import pathlib
import subprocess

from common.core import ROOT, Failure, git_lines, run
from installing.system_packages import local_names

# The Debian packages whose code is compiled into the server.
BUILT_IN = (
    "libboost1.81-dev", "libmurmurhash-dev", "grpc-proto", "liblua5.1-0-dev", "lua-bitop-dev", "lua-cjson-dev",
    "node-react", "node-react-dom", "node-scheduler", "unicode-data",
)  # fmt: skip
COMPLETIONS = {
    "bash": "bash-completion/completions/kvstore",
    "zsh": "zsh/vendor-completions/_kvstore",
    "fish": "fish/vendor_completions.d/kvstore.fish",
}


def output_of(*command: str | pathlib.Path, cwd: pathlib.Path | None = None) -> str:
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failure(f"{' '.join(map(str, command))} ended with exit code {done.returncode}: {done.stderr}")
    return done.stdout


def write(path: pathlib.Path, text: str) -> None:
    """Makes the folders, and compresses a file whose name says so."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(gzip.compress(text.encode(), mtime=0) if path.suffix == ".gz" else text.encode())


def write_manual(program: pathlib.Path, share: pathlib.Path) -> None:
    """Installs the man pages and the completions that the program generates."""
    pages = share / "man/man1"
    output_of(program, "manual", pages)
    for page in sorted(pages.glob("*.1")):
        write(page.with_suffix(".1.gz"), page.read_text())
        page.unlink()
    (pages / "kvstore-cli.1.gz").symlink_to("kvstore.1.gz")
    for shell, path in COMPLETIONS.items():
        write(share / path, output_of(program, "completion", shell))
    (share / "bash-completion/completions/kvstore-cli").symlink_to("kvstore")
    write(share / "fish/vendor_completions.d/kvstore-cli.fish", "complete -c kvstore-cli -w kvstore\n")


class Release:
    def __init__(self, program: pathlib.Path) -> None:
        self.program = program
        self.version = output_of(program, "--version").split()[1]
        self.architecture = output_of("dpkg", "--print-architecture").strip()
        # One time for all files, so that the same program gives the same packages.
        stamp = os.environ.get("SOURCE_DATE_EPOCH") or "".join(git_lines("log", "-1", "--format=%ct"))
        self.epoch = int(stamp or program.stat().st_mtime)
        self.time = datetime.datetime.fromtimestamp(self.epoch, datetime.timezone.utc)

    def install(self, programs: pathlib.Path, share: pathlib.Path) -> None:
        programs.mkdir(parents=True)
        run(["strip", "--remove-section=.comment", "-o", programs / "kvstore", self.program])
        (programs / "kvstore-cli").symlink_to("kvstore")
        write_manual(self.program, share)


def notices(packages: list[str]) -> str:
    """Our licence, and then that of each Debian package, with the name of its source."""
    parts = [(ROOT / "LICENSE").read_text()]
    for package in local_names(packages):
        source = output_of("dpkg-query", "-Wf", "${source:Package} ${source:Version}", package)
        licence = pathlib.Path("/usr/share/doc", package, "copyright").read_text()
        parts.append(f"==== Includes code of Debian's source package {source} ====\n\n{licence}")
    return "\n".join(parts)
