"""The checks of the manual find wrong examples and broken links."""

import os
import unittest
from unittest import mock

import check_links
from common.core import Failure
from testing import client_readmes, manual_examples


class Examples(unittest.TestCase):
    def run_page(self, text):
        if client_readmes.missing_namespaces("examples"):
            self.skipTest("this machine gives no namespaces")
        with mock.patch.dict(os.environ, KVSTORE_BIN="/bin/false"):
            manual_examples.run_steps(manual_examples.steps_of_page("docs/start/a.md", text), "none")

    def test_blocks_share_a_shell_and_can_save_files(self):
        self.run_page(
            "<!-- file: a.py -->\n```python\nprint('it\\'s')\n```\n"
            "```console\n$ X=1\n$ false  # exit code 1\n```\n"
            "1. In a list:\n   ```console\n   $ python3 a.py; \\\n     echo $X >&2\n   it's\n   1\n   ```\n"
        )

    def test_a_page_can_use_the_example_programs(self):
        self.run_page("```console\n$ test -s examples/recipes/retry.py\n```\n")

    def test_the_readmes_of_examples_and_connectors_are_run(self):
        pages = set(manual_examples.pages())
        self.assertLessEqual({"examples/recipes/README.md", "connectors/graphql/README.md"}, pages)

    def test_a_page_continues_a_chain_of_pages_up_to_the_named_sections(self):
        text = manual_examples.with_earlier_examples("<!-- examples continue: docs/operate/scale.md#add-a-node -->")
        headings = [line for line in text.splitlines() if line.startswith("## ")]
        self.assertEqual(headings, ["## Start the cluster", "## Add a node"])
        for target in ("docs/operate/scale.md#missing", "docs/operate#add-a-node"):
            with self.subTest(target), self.assertRaises(Failure):
                manual_examples.with_earlier_examples(f"<!-- examples continue: {target} -->")

    def test_a_wrong_example_fails(self):
        blocks = ("$ echo a\nb", "$ false", "$ false | cat", "$ true # exit code 1", "$ exit", "$ kvstore server &")
        for block in blocks:
            with self.subTest(block), self.assertRaises(Failure):
                self.run_page(f"```console\n{block}\n$ true\n```\n")

    def test_only_an_unavailable_server_counts_as_a_timeout(self):
        for code in (1, 4):
            with self.subTest(code), self.assertRaises(Failure) as raised:
                self.run_page(f"```console\n$ (exit {code})\n```\n")
            self.assertEqual(isinstance(raised.exception, client_readmes.Timeout), code == 4)

    def test_an_example_that_would_not_run_is_refused(self):
        for block in ("console\nmake", "sh\nmake", "\nmake", "text\n$ make"):
            with self.subTest(block), self.assertRaises(Failure):
                manual_examples.steps_of_page("docs/develop/a.md", f"```{block}\n```\n")
        self.assertEqual(manual_examples.steps_of_page("docs/operate/a.md", "```sh\nmake\n```\n"), [])


class Links(unittest.TestCase):
    def test_links_are_relative_to_their_page_and_code_has_none(self):
        text = "[a](../b.md#c) [site](https://example.com/x) `[d](e)`\n```\n[f](g)\n```\n[h](#i)\n"
        self.assertEqual(list(check_links.links_of("docs/x/a.md", text)), [(1, "docs/b.md#c"), (5, "docs/x/a.md#i")])

    def test_headings_give_the_anchors_of_github(self):
        text = "# `SET`, and [TTL](a.md)\n## Use\n## Use\n```\n# comment\n```\n"
        self.assertEqual(check_links.anchors_of(text), {"set-and-ttl", "use", "use-1"})

    def test_a_missing_file_or_heading_is_a_problem(self):
        self.assertIsNone(check_links.problem_of("README.md#kvstore"))
        self.assertIn("does not exist", check_links.problem_of("docs/gone.md"))
        self.assertIn("has no heading", check_links.problem_of("README.md#gone"))


if __name__ == "__main__":
    unittest.main()
