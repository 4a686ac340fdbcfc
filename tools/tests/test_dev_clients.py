"""The checks of the client libraries fail when they should."""

import pathlib
import tempfile
import unittest
from unittest import mock

from client_libraries import all_clients
from common.core import Failure
from harness.vector_values import difference, expand
from testing import client_readmes


class Vectors(unittest.TestCase):
    def test_values_are_spelt_out(self) -> None:
        step = {"value": {"hex": "ff", "times": 2}, "by": "${a.0}", "ops": {"item": {"key": "${i:02}"}, "to": 1}}
        self.assertEqual(expand(step, {"a": [7]}), {"value": "ffff", "by": "7", "ops": [{"key": "3030"}]})

    def test_wrong_answers_are_noticed(self) -> None:
        for wanted, got in (
            ([{}], [{"error": "Busy"}]),
            ({"error": "Busy"}, {}),
            ({"record": None}, {"record": {}}),
            ([1], [1, 1]),
            ({"above": "10"}, "9"),
            ({"lacks": "secret"}, "a secret"),
            (True, 1),
        ):
            self.assertIsNotNone(difference(wanted, got), wanted)
        self.assertIsNone(difference({"a": {"any_of": [1, 2]}}, {"a": 2, "b": 3}))


class Readmes(unittest.TestCase):
    def test_output_must_be_what_is_shown(self) -> None:
        client_readmes.compare("page", ["a  ...", "b"], "a\t12\nb\n")
        for output in ("a 1\n", "a 1\nb\nc\n", "a 1\n2\nb\n"):
            self.assertRaises(Failure, client_readmes.compare, "page", ["a ...", "b"], output)

    def test_a_line_of_dots_matches_any_lines(self) -> None:
        for output in ("a\nb\n", "a\n1\n2\nb\n"):
            client_readmes.compare("page", ["a", "...", "b"], output)
        self.assertRaises(Failure, client_readmes.compare, "page", ["a", "...", "b"], "a\n1\n")


class Generate(unittest.TestCase):
    def test_a_check_finds_stale_code_and_only_generating_mends_it(self) -> None:
        def write(root: pathlib.Path, text: str = "new") -> list[str]:
            (root / "gen").mkdir()
            (root / "gen/file").write_text(text)
            return ["gen"]

        write(root := pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), "old")
        with mock.patch.multiple(all_clients, ROOT=root, libraries=lambda: {"one": mock.Mock(generate=write)}):
            failures = [len(all_clients.generate(only_check).failures) for only_check in (True, True, False, True)]
        self.assertEqual(failures, [1, 1, 0, 0])
