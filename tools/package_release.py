"""What the tarball and the Debian packages have in common."""

import datetime
import os
import pathlib

from dev_common import ROOT, git_lines, run
from package_help import load_commands, output_of
from package_manual import write_manual

# The Debian packages whose code is compiled into the server.
BUILT_IN = ("libboost1.81-dev", "libmurmurhash-dev", "grpc-proto")


class Release:
    def __init__(self, program: pathlib.Path) -> None:
        self.program = program
        self.version = output_of(program, "--version").split()[1]
        self.architecture = output_of("dpkg", "--print-architecture").strip()
        self.commands = load_commands(program)
        # One time for all files, so that the same program gives the same packages.
        stamp = os.environ.get("SOURCE_DATE_EPOCH") or "".join(git_lines("log", "-1", "--format=%ct"))
        self.epoch = int(stamp or program.stat().st_mtime)
        self.time = datetime.datetime.fromtimestamp(self.epoch, datetime.timezone.utc)

    def install(self, programs: pathlib.Path, share: pathlib.Path) -> None:
        programs.mkdir(parents=True)
        run(["strip", "--remove-section=.comment", "-o", programs / "kvstore", self.program])
        (programs / "kvstore-cli").symlink_to("kvstore")
        write_manual(share, self.commands, self.version, self.time.date().isoformat())


def notices(packages: list[str]) -> str:
    """Our licence, and then that of each Debian package, with the name of its source."""
    parts = [(ROOT / "LICENSE").read_text()]
    for package in packages:
        source = output_of("dpkg-query", "-Wf", "${source:Package} ${source:Version}", package)
        licence = pathlib.Path("/usr/share/doc", package, "copyright").read_text()
        parts.append(f"==== Includes code of Debian's source package {source} ====\n\n{licence}")
    return "\n".join(parts)
