"""Debian's package index as a data set."""

import json
import pathlib
import shutil
import subprocess

from harness.server import BINARY

CLI = pathlib.Path(BINARY).with_name("kvstore-cli")


def read_index() -> dict[bytes, bytes]:
    """The newest stanza of each package, by key, in key order."""
    if shutil.which("apt-cache") is None:
        return {}
    dump = subprocess.run(["apt-cache", "dumpavail"], capture_output=True, check=False, timeout=60)
    index: dict[bytes, bytes] = {}
    for stanza in dump.stdout.split(b"\n\n"):
        if stanza.startswith(b"Package: "):
            name = stanza[len(b"Package: "):stanza.index(b"\n")]
            index.setdefault(b"pkg:" + name, stanza + b"\n")
    return dict(sorted(index.items()))


def as_json_lines(index: dict[bytes, bytes]) -> bytes:
    """The form that `kvstore import` reads and `kvstore export` prints."""
    return b"".join(
        json.dumps({"key": key.decode(), "value": value.decode()}, ensure_ascii=False, separators=(",", ":")).encode()
        + b"\n"
        for key, value in index.items()
    )
