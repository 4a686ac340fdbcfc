"""Every planted bug needs a name of its own, a branch and a test."""

import unittest

from check_planted_bugs import problems

FILES = {
    "src/a/planted_bugs.h": 'inline constexpr PlantedBug kSkips{\n    "skips"};',
    "src/a/a.cc": "if (planted_bug(bugs::kSkips)) {",
    "src/a/a_test.cc": "const ScopedPlantedBug bug(bugs::kSkips);",
}


class PlantedBugs(unittest.TestCase):
    def test_a_bug_with_a_branch_and_a_test_passes(self):
        self.assertEqual(list(problems(FILES)), [])

    def test_a_comment_is_no_test(self):
        [problem] = problems(FILES | {"src/a/a_test.cc": "// bugs::kSkips"})
        self.assertIn("no test plants kSkips", problem)

    def test_a_bug_without_a_branch_fails(self):
        [problem] = problems(FILES | {"src/a/a.cc": ""})
        self.assertIn("no code uses kSkips", problem)

    def test_two_modules_cannot_share_a_name(self):
        self.assertIn("also called 'skips'", next(problems(FILES | {"src/b/planted_bugs.h": 'PlantedBug kB{"skips"}'})))
