"""Which files may be compiled together."""

import pathlib
import tempfile
import unittest

import batches


def source(name: str, text: str) -> batches.Source:
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder) / name
        path.write_text(text, encoding="utf-8")
        return batches.Source(path)


def unnamed(text: str) -> str:
    return f"namespace kvstore {{\nnamespace {{\n\n{text}\n}}  // namespace\n}}  // namespace kvstore\n"


class Batches(unittest.TestCase):
    def together(self, first: str, second: str) -> bool:
        return len(batches.batches([source("a.cc", first), source("b.cc", second)])) == 1

    def test_files_without_names_of_their_own_are_compiled_together(self) -> None:
        self.assertTrue(self.together("int a() { return 1; }\n", "int b() { return 2; }\n"))

    def test_files_that_give_one_name_to_two_things_are_not(self) -> None:
        constant = "constexpr int kMax = 1;\n"
        self.assertFalse(self.together(unnamed(constant), unnamed(constant)))

    def test_a_name_behind_the_end_of_a_function_counts_too(self) -> None:
        first = unnamed("int one() {\n    return 1;\n}\n\nint two() {\n    return 2;\n}\n")
        self.assertFalse(self.together(first, unnamed("bool two() {\n    return true;\n}\n")))

    def test_a_name_that_another_file_uses_for_something_else_keeps_them_apart(self) -> None:
        self.assertFalse(self.together(unnamed("int number();\n"), "int x = number(3);\n"))

    def test_a_member_with_the_same_name_does_not(self) -> None:
        self.assertTrue(self.together(unnamed("int number();\n"), "int x = y.number();\n"))

    def test_macros_keep_files_apart(self) -> None:
        self.assertFalse(self.together("#define CHECKED(x) x\n", "int y = CHECKED(2);\n"))

    def test_a_batch_ends_at_its_bound(self) -> None:
        sources = [source(f"f{n}.cc", "\n") for n in range(batches.FILES_MAX + 1)]
        self.assertEqual([batches.FILES_MAX, 1], [len(batch) for batch in batches.batches(sources)])


class Levels(unittest.TestCase):
    def test_the_longest_entry_decides(self) -> None:
        names = ("cli/a.cc", "cli/stress/a.cc", "raft/a.cc", "raft/a_test.cc", "raft/testing/a.cc", "unlisted/a.cc")
        kinds = [batches.kind_of(batches.ROOT / "src" / name) for name in names]
        self.assertEqual(kinds, ["none", "light", "full", "test", "testing", "light"])

    def test_every_entry_matches_a_file(self) -> None:
        self.assertEqual([prefix for prefix in batches.LEVELS if not any(batches.ROOT.glob(f"src/{prefix}*"))], [])


if __name__ == "__main__":
    unittest.main()
