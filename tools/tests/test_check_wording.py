"""check_wording.py finds jargon in what users read, and in the names and comments of newer C++ files."""

import unittest
from unittest import mock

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


class NewerCode(unittest.TestCase):
    def problems(self, text: str, *older_names: str) -> list[tuple[int, str]]:
        return list(check_wording.problems_of_code(text, older_names))

    def test_old_names_and_words_within_names_are_rejected(self) -> None:
        self.assertEqual(
            self.problems("Proof a{1'000};\nKeyRights b(patience_ms, 'x');"),
            [(1, "'Proof': use Credential"), (2, "'KeyRights': use permissions"), (2, "'patience_ms': use timeout")],
        )

    def test_literals_includes_and_longer_words_pass(self) -> None:
        text = '#include <a/patience.h>\nHolder copyrights("Proof", R"(a " Hold)", amend);'
        self.assertEqual(self.problems(text), [])

    def test_a_name_of_an_older_file_may_be_used_but_not_declared_again(self) -> None:
        self.assertEqual(self.problems("wait(Finder::kPatience);", "kPatience"), [])
        self.assertEqual(self.problems("constexpr int kPatience = 1;", "kPatience"), [(1, "'kPatience': use timeout")])

    def test_comments_are_checked_for_unmistakable_words_only(self) -> None:
        text = "int a;\n// The lease runs out after `patience`. Runs on the home\n// core, and begins anew.\n"
        self.assertEqual(
            self.problems(text),
            [(2, "'home core': use main core or worker core"), (3, "'anew': use again, rebuilt or recreated")],
        )

    def test_a_clone_without_the_release_has_no_newer_files(self) -> None:
        with mock.patch.object(check_wording, "RELEASED", "0" * 40):
            self.assertEqual(list(check_wording.problems_of_newer_files(["src/kv/kv.cc"])), [])


if __name__ == "__main__":
    unittest.main()
