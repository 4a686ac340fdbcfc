"""The lines that clang-tidy is asked about."""

import json
import pathlib
import shlex
import tempfile
import unittest
from unittest import mock

from batches import Source
from linting import clang_tidy
from linting.clang_tidy import changed_lines


class ChangedLines(unittest.TestCase):
    def test_takes_added_lines_and_leaves_out_files_that_only_lost_some(self) -> None:
        diff = "+++ b/a.cc\n@@ -1 +1 @@\n+@@ -9 +9 @@\n@@ -5,0 +6,3 @@ f()\n+++ b/b.h\n@@ -2,4 +1,0 @@\n"
        self.assertEqual(changed_lines(diff), {"a.cc": [(1, 1), (6, 8)]})


class DueLines(unittest.TestCase):
    NEW = [f"src/new{number:02}.cc" for number in range(20)]

    def due(self, full=False, base="abc", settings_diff=""):
        def diff(command, _):
            changes = "+++ b/src/old.cc\n@@ -1 +4 @@\n+++ b/src/new19.cc\n@@ -1 +1 @@\n"
            return 0, settings_diff if ".clang-tidy" in command else changes

        added = mock.Mock(side_effect=[self.NEW, []])
        with mock.patch.multiple(clang_tidy, run_captured=diff, added_since=added):
            with mock.patch.object(clang_tidy, "newest_release_commit", lambda: base):
                return clang_tidy.due_lines(full)

    def test_changed_new_files_and_the_changed_lines_of_old_ones(self):
        self.assertEqual(self.due(), {"src/old.cc": [(4, 4)], self.NEW[19]: []})

    def test_a_full_run_covers_every_new_file(self):
        self.assertLessEqual(set(self.NEW), set(self.due(full=True)))

    def test_all_new_files_without_a_release_or_after_a_change_of_the_checks(self):
        self.assertLessEqual(set(self.NEW), set(self.due(base=None)))
        self.assertLessEqual(set(self.NEW), set(self.due(settings_diff="+ bugprone-*")))


class Checking(unittest.TestCase):
    def test_a_header_is_checked_through_a_source_that_includes_it(self):
        [source] = clang_tidy.sources_for(["src/raft/node.h"])
        self.assertIn('"raft/node.h"', (clang_tidy.ROOT / source).read_text())

    def test_a_timeout_is_a_failure(self):
        group = [([], [mock.Mock(path=clang_tidy.ROOT / "src/a.cc", size=1)])]
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        timed_out = mock.Mock(return_value=(None, ""))
        with mock.patch.multiple(clang_tidy, groups=lambda *_: group, run_captured=timed_out, FOLDER=folder):
            self.assertEqual(clang_tidy.tidy({"src/a.cc": []}, 1).line(), "0 passed, 1 failed, 0 skipped")

    def test_the_filter_of_many_files_reaches_the_program(self):
        group = [([], [mock.Mock(path=clang_tidy.ROOT / "src/a.cc", size=1)])]
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        lines = {f"src/a/folder/file{number}.cc": [(1, 2)] for number in range(10_000)}
        with mock.patch.multiple(clang_tidy, groups=lambda *_: group, CLANG_TIDY="true", FOLDER=folder):
            self.assertEqual(clang_tidy.tidy(lines, 1).line(), "1 passed, 0 failed, 0 skipped")

        [argument] = shlex.split((folder / "line-filter.txt").read_text())
        self.assertEqual([entry["name"] for entry in json.loads(argument.removeprefix("--line-filter="))], [*lines])


class Units(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def group(self, name, namespace, *flags):
        path = self.folder / f"{name}.cc"
        path.write_text(f"namespace {namespace} {{\nnamespace {{\nint helper();\n}}  // namespace\n}}\n")
        return list(flags), [Source(path)]

    def test_equal_names_share_a_unit_only_in_separate_namespaces(self):
        raft, rpc = self.group("raft", "kvstore::raft", "-Ia"), self.group("rpc", "kvstore::rpc", "-Ib")
        inner, other_flags = self.group("inner", "kvstore::raft::internal"), self.group("kv", "kvstore::kv", "-DX")

        self.assertCountEqual(clang_tidy.units([raft, rpc, inner, other_flags]), [[raft, rpc], [inner], [other_flags]])
        self.assertEqual(clang_tidy.flags_of([raft, rpc]), ["-Ia", "-Ib"])

    def test_only_the_groups_that_fail_alone_are_failures(self):
        work = [self.group("sound", "kvstore::a"), self.group("faulty", "kvstore::b")]

        def run(command, *_, **__):
            return int("faulty" in pathlib.Path(command[command.index("--") - 1]).read_text()), ""

        patches = {"groups": lambda *_: work, "run_captured": run, "FOLDER": self.folder, "ROOT": self.folder}
        with mock.patch.multiple(clang_tidy, sources_for=list, say=mock.Mock(), **patches):
            counts = clang_tidy.tidy({}, 1)

        self.assertEqual((counts.passed, [name for name, _ in counts.failures]), (1, ["tidy faulty.cc"]))


if __name__ == "__main__":
    unittest.main()
