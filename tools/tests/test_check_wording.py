"""check_wording.py finds jargon in what users read, and nowhere else."""

import unittest

import check_wording


def problems(path, text):
    return list(check_wording.problems_of(path, text))


class Wording(unittest.TestCase):
    def test_a_problem_names_the_line_and_the_standard_term(self):
        text = "```\ncode\n```\nPatience is 5 s. Then end the\nupgrade.\n"
        self.assertEqual(
            problems("docs/a.md", text),
            [(4, "'Patience': use timeout"), (4, "'end the upgrade': use finalize the upgrade")],
        )

    def test_code_links_and_ordinary_english_pass(self):
        text = "`stand-in` [a](b.md#heir) --founder Their desktop runs out\nof memory.\n```\nanew\n```\n"
        self.assertEqual(problems("docs/a.md", text), [])

    def test_only_the_messages_of_a_source_file_are_checked(self):
        skipped = 'Census census("census", \'"\');  // made anew\nstatic_assert(a, "no landmark");\n'
        for message in ('f("the lease runs "\n  "out");', 'f("made\\nanew");', 'f(R"(a "heir" here)");'):
            with self.subTest(message):
                self.assertEqual([line for line, _ in problems("src/kv/a.cc", skipped + message)], [3])

    def test_texts_for_contributors_are_not_checked(self):
        for path in ("README.md", "docs/start/a.md", "clients/go/README.md", "api/openapi.yaml", "src/kv/a.h"):
            self.assertTrue(check_wording.is_checked(path), path)
        for path in ("docs/adr/a.md", "docs/internals/a.md", "src/kv/a_test.cc", "src/kv/testing/a.cc"):
            self.assertFalse(check_wording.is_checked(path), path)


if __name__ == "__main__":
    unittest.main()
