"""The lines that clang-tidy is asked about."""

import unittest

import support  # noqa: F401
from dev_tidy import changed_lines


class ChangedLines(unittest.TestCase):
    def test_takes_added_lines_and_leaves_out_files_that_only_lost_some(self) -> None:
        diff = "+++ b/a.cc\n@@ -1 +1 @@\n+@@ -9 +9 @@\n@@ -5,0 +6,3 @@ f()\n+++ b/b.h\n@@ -2,4 +1,0 @@\n"
        self.assertEqual(changed_lines(diff), {"a.cc": [(1, 1), (6, 8)]})


if __name__ == "__main__":
    unittest.main()
