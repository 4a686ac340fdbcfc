"""What released versions left behind: their data directories, and lists of what they offered.

Each folder of tests/compat/released/ is named after the commit that was released. A later
version opens its data whole, and still has every command, flag, route and metric of its lists.
tests/compat/README.md explains how to add a release.
"""

import base64
import dataclasses
import json
import pathlib
import tarfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASED = ROOT / "tests/compat/released"

# Key -> (value, whether it has a time to live).
Records = dict[bytes, tuple[bytes, bool]]


@dataclasses.dataclass(frozen=True)
class Release:
    number: str
    commit: str
    level: int  # the newest cluster level that its program supports

    def read(self, name: str) -> str:
        return (RELEASED / self.commit / name).read_text(encoding="utf-8")

    def unpack(self, archive: str, folder: pathlib.Path) -> None:
        with tarfile.open(RELEASED / self.commit / f"{archive}.tar.xz") as packed:
            packed.extractall(folder)


V0_1_0 = Release("0.1.0", "92238a2", level=1)
V0_2_0 = Release("0.2.0", "57c8529", level=2)
RELEASES = (V0_1_0, V0_2_0)


def since(first: Release) -> tuple[Release, ...]:
    return RELEASES[RELEASES.index(first):]


def keyspaces(folder: pathlib.Path) -> dict[str, Records]:
    """What was exported before the program ended, for each keyspace."""
    exports = sorted((folder / "content").glob("*.ndjson"))
    return {path.stem.replace("_", "/"): records(path.read_text(encoding="utf-8")) for path in exports}


def records(export: str) -> Records:
    """The lines of an export, in any order."""
    found = {}
    for line in export.splitlines():
        record = json.loads(line)
        found[data(record, "key")] = (data(record, "value"), "ttl_seconds" in record)
    return found


def data(record: dict[str, str], name: str) -> bytes:
    if name in record:
        return record[name].encode()
    return base64.b64decode(record[f"{name}_base64"])
