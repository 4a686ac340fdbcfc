"""Backup requests that cannot be done name the cause, and leave the cluster and the repository usable."""

import os
import pathlib
import time
import unittest

from harness.backups import BackupTestCase

JOB_FAILED, USAGE, CONFLICT = 1, 2, 6


class Refusals(BackupTestCase):
    def setUp(self):
        super().setUp()
        self.one = self.node("n1").start()
        self.cli(self.one, "put", "a", "1")

    def backup(self, words, expect=0):
        return self.cli(self.one, "backup", *words.split(), expect=expect)

    def test_a_missing_repository_or_backup_is_named(self):
        self.assertIn("has no repository", self.backup("create first", CONFLICT))
        self.backup(f"init {self.place}")
        self.assertIn("holds no backup yet", self.backup("verify", JOB_FAILED))
        self.backup("create first")

        for verb in ("verify", "delete"):
            self.assertIn("no backup is named 'frist'", self.backup(f"{verb} frist", JOB_FAILED))
        self.assertIn("verify first: done", self.backup("verify first"))

    def test_init_leaves_a_directory_with_other_files_alone(self):
        other = pathlib.Path(self.place) / "notes"
        other.parent.mkdir()
        other.write_text("mine")

        self.assertIn("holds other files", self.backup(f"init {self.place}", USAGE))
        (other.parent / ".aside").mkdir()  # as after an interrupted init
        self.assertIn("is not empty", self.backup(f"init {self.place}", CONFLICT))
        self.assertEqual([path.read_text() for path in other.parent.rglob("*") if path.is_file()], ["mine"])

    def test_a_name_keeps_its_first_backup(self):
        self.save(self.one)
        self.cli(self.one, "put", "a", "2")

        self.assertIn("a backup named 'saved' exists", self.backup("create saved", JOB_FAILED))
        self.backup("restore saved --keyspace default --as copy")
        self.assertEqual(self.contents(self.one, "copy"), {"a": "1"})

    def test_a_refused_restore_changes_nothing(self):
        self.save(self.one)
        self.cli(self.one, "put", "a", "2")

        for words, cause in (
            (f"--replace --to-time {time.time() + 3600:.0f}", "in the future"),
            ("saved --replace --keyspace default --prefix a", "would leave only the prefix"),
            ("saved --replace --with-users", "needs a secured cluster"),
        ):
            self.assertIn(cause, self.backup(f"restore {words}", USAGE))
        self.assertEqual(self.contents(self.one), {"a": "2"})

    def test_a_key_for_a_repository_without_encryption_is_refused(self):
        self.save(self.one)
        key = self.folder / "key"
        key.touch(0o600)
        key.write_text(os.urandom(32).hex())

        listing = ("backup", "list", "--from", self.place, "--key", f"file:{key}")
        self.assertIn("is not encrypted", self.cli(self.node("n2").start(), *listing, expect=USAGE))
        self.assertIn("is not encrypted", self.backup(f"rotate-key --key file:{key}", CONFLICT))

    def test_a_key_for_the_own_repository_without_encryption_gives_a_warning(self):
        self.save(self.one)

        for words in ("list", f"list --from {self.place}", "verify", "restore saved --keyspace default --as copy"):
            self.assertIn("the key is not used", self.backup(f"{words} --key file:/none"))
        for words in ("list", "list --key none"):
            self.assertNotIn("warning", self.backup(words))


if __name__ == "__main__":
    unittest.main()
