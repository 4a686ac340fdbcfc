"""Data to erase, and a search of the nodes' files for it."""

import contextlib

from harness.server import Server

# Without compression a search would find plain values. Small segments are soon used again.
FLAGS = ("--lsm-compression", "none", "--wal-segment-bytes", "1MiB")
PERSON = "user:42:"
PRIVATE = b"private-matter"


def files_with(node: Server, text: bytes) -> list[str]:
    found = []
    for path in node.data_dir.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            if path.is_file() and text in path.read_bytes():
                found.append(str(path.relative_to(node.data_dir)))
    return found
