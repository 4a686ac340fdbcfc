"""The public names of the released client libraries and of the C interface are still there."""

import pathlib
import re
import shutil
import tempfile
import unittest

from client_names import READERS, public_names
from harness.released import ROOT, V0_2_0, Release, since

SOURCES = {
    "c": ("lib", "*.h"),
    "cpp": ("clients/cpp/include", "*.h"),
    "go": ("clients/go", "*.go"),
    "js": ("clients/js/src", "*.ts"),
    "python": ("clients/python/src/kvstore", "*.py"),
}

# A pattern in the sources, its replacement, and a name that is gone afterwards.
REMOVALS = {
    "c": [
        (r"int kvstore_scan\(", "int other(", "kvstore_scan"),
        (r"BUSY = 1010", "BUSY = 1099", "KVSTORE_BUSY = 1010"),
    ],
    "cpp": [
        (r"\basync_put\b", "other", "kvstore::Client::async_put"),
        (r"\bkeys_only\b", "other", "kvstore::ScanOptions::keys_only"),
        (r"\bkCausal\b", "kOther", "kvstore::Consistency::kCausal"),
        (r"using PutOptions", "// using PutOptions", "kvstore::PutOptions"),
        (r"void close\(", "private: void close(", "kvstore::Client::close"),
    ],
    "go": [
        (r"\bWithTTL\b", "withTTL", "kvstore.WithTTL"),
        (r"\) Snapshot\(", ") snapshot(", "kvstore.Client.Snapshot"),
        (r"\bErrBusy\b", "errBusy", "kvstore.ErrBusy"),
        (r"\bExpiresAt\b", "expiresAt", "kvstore.Record.ExpiresAt"),
    ],
    "js": [
        (r"async snapshot\(", "private async snapshot(", "KVStoreClient.snapshot"),
        (r"export \{ VERSION \}.*", "", "VERSION"),
        (r"export class BusyError", "class BusyError", "BusyError"),
        (r"Lock extends Lease", "Lock", "Lock.release"),
        (r'"causal" \|', "", 'Consistency."causal"'),
    ],
    "python": [
        (r'"BusyError",', "", "kvstore.BusyError"),
        (r"\bwait_lost\b", "_wait_lost", "kvstore.Lock.wait_lost"),
        (r"\bkeys_only\b", "other", "kvstore.aio.KVStoreClient.scan(keys_only)"),
        (r"\bzone\b", "other", "kvstore.KVStoreClient.__init__(zone)"),
        (r"\bexpires_at\b", "other", "kvstore.Record.expires_at"),
    ],
}


def missing_names(release: Release, language: str, root: pathlib.Path = ROOT) -> list[str]:
    return sorted(set(release.read(f"client-{language}.txt").splitlines()) - public_names(language, root))


class ReleasedClients(unittest.TestCase):
    def test_every_public_name_is_still_there(self) -> None:
        for release in since(V0_2_0):
            for language in READERS:
                with self.subTest(release=release.number, language=language):
                    self.assertEqual([], missing_names(release, language))

    def test_a_removal_is_noticed(self) -> None:
        for language in READERS:
            folder, files = SOURCES[language]
            with self.subTest(language=language), tempfile.TemporaryDirectory() as name:
                root = pathlib.Path(name)
                shutil.copytree(ROOT / folder, root / folder, ignore=shutil.ignore_patterns("build", "__pycache__"))
                for path in (root / folder).rglob(files):
                    text = path.read_text(encoding="utf-8")
                    for pattern, replacement, _ in REMOVALS[language]:
                        text = re.sub(pattern, replacement, text)
                    path.write_text(text, encoding="utf-8")
                gone = missing_names(V0_2_0, language, root)
                self.assertEqual([], [name for _, _, name in REMOVALS[language] if name not in gone])


if __name__ == "__main__":
    unittest.main()
