"""The house rules, each on a line that breaks it and on one that only looks so."""

import unittest

import check_source


class CheckSource(unittest.TestCase):
    def messages(self, rule, text, path="src/kv/x.cc"):
        return [message for _, message in rule(path, text)]

    def test_refuses_two_awaits_in_one_statement(self):
        self.assertTrue(self.messages(check_source.rule_await, "f(co_await a(), co_await b());"))
        self.assertFalse(self.messages(check_source.rule_await, "x = co_await a();\ny = co_await b();"))

    def test_keeps_front_ends_from_kv(self) -> None:
        for text in ("kv::Kv* all;", "admin.kv", "access::KvHandle h;", "a.authorize_kv(c)", "a.unchecked_kv()"):
            self.assertTrue(self.messages(check_source.rule_banned, text, "src/frontend/rest/x.cc"), text)
            self.assertFalse(self.messages(check_source.rule_banned, text, "src/services/x.cc"), text)
        self.assertFalse(self.messages(check_source.rule_banned, "event.kv()", "src/frontend/etcd/x.cc"))

    def test_limits_the_product_files_of_a_folder(self):
        files = [f"src/kv/{n}.cc" for n in range(40)] + ["src/kv/a_test.cc", "src/kv/README.md", "src/kv/in/a.h"]
        self.assertEqual(list(check_source.crowded_folders(files)), [])
        self.assertIn("src/kv: 41 product files", next(check_source.crowded_folders([*files, "src/kv/a.h"])))

    def test_refuses_an_await_as_the_range_of_a_loop(self):
        self.assertTrue(self.messages(check_source.rule_await, "for (const a::B& b : co_await all()) {"))
        self.assertFalse(self.messages(check_source.rule_await, "for (const a::B& b : all) { co_await f(b); }"))

    def test_refuses_a_lambda_in_an_await(self):
        self.assertTrue(self.messages(check_source.rule_await, "co_await run([&] { return 1; });"))

    def test_refuses_a_braced_initializer_in_an_await(self):
        self.assertTrue(self.messages(check_source.rule_await, "co_await open(p, Options{.a = 1});"))
        self.assertFalse(self.messages(check_source.rule_await, "co_await open(p, options);"))

    def test_refuses_a_sleep_without_a_reason_in_a_test(self):
        path = "tests/integration/test_x.py"
        self.assertTrue(self.messages(check_source.rule_sleep, "pass  # duration: x\ntime.sleep(1)  # why", path))
        self.assertFalse(self.messages(check_source.rule_sleep, "time.sleep(1)  # duration: the partition", path))

    def test_refuses_an_import_of_a_test_file(self):
        for text in ("from test_grpc import put", "    import os, test_tls", "from compat.test_a import A"):
            self.assertIn("imports a test file", self.messages(check_source.rule_imports, text, "tests/a.py")[0])
        for text in ("from testing.runner import test_scripts", "import py_test_runner", "# import test_tls"):
            self.assertFalse(self.messages(check_source.rule_imports, text, "tests/a.py"), text)

    def test_refuses_an_edit_of_the_import_path(self):
        for text in ("sys.path.insert(0, a)", "  sys.path += [a]", "site.addsitedir(a)", "from sys import argv, path"):
            self.assertIn("edits the import path", self.messages(check_source.rule_imports, text, "tests/a.py")[0])
            self.assertFalse(self.messages(check_source.rule_imports, text, "tools/py_test_runner.py"), text)
        self.assertFalse(self.messages(check_source.rule_imports, "os.path.join(a)  # not sys.path", "tests/a.py"))

    def test_refuses_a_catch_that_the_compiler_would_drop(self):
        self.assertTrue(self.messages(check_source.rule_banned, "} catch (const E&) {"))
        self.assertFalse(self.messages(check_source.rule_banned, "} catch (const E&) {", "src/config/x.cc"))

    def test_refuses_a_decision_by_the_text_of_an_error(self):
        for text in ('why.message().find("x")', 'why.message() == "x"', "why.message() != kText"):
            self.assertTrue(self.messages(check_source.rule_message, text), text)
            self.assertFalse(self.messages(check_source.rule_message, text, "src/kv/x_test.cc"), text)
        self.assertFalse(self.messages(check_source.rule_message, "why.message() != before.message()"))

    def test_names_what_to_use_instead(self):
        found = self.messages(check_source.rule_banned, "std::mutex m;")
        self.assertIn("one core per object", found[0])
        self.assertTrue(self.messages(check_source.rule_banned, "std::set<Connection*> open_;"))
        self.assertFalse(self.messages(check_source.rule_banned, "std::map<int, Connection*> open_;"))
        self.assertFalse(self.messages(check_source.rule_banned, "std::mutex m;", "src/posix/x.cc"))

    def test_does_not_read_comments_and_literals(self):
        for text in ("// std::mutex", '"std::mutex"', 'R"(std::mutex)"', "'\"' + x; // std::mutex"):
            self.assertFalse(self.messages(check_source.rule_banned, text), text)

    def test_sees_code_behind_a_quote_character(self):
        self.assertTrue(self.messages(check_source.rule_banned, "c == '\"' || std::mutex('\"')"))

    def test_asks_for_the_issue_of_a_todo(self):
        self.assertTrue(self.messages(check_source.rule_leftovers, "// TODO: later"))
        self.assertFalse(self.messages(check_source.rule_leftovers, "// TODO(#12): split, needs raft"))

    def test_tells_code_in_a_comment_from_an_example(self):
        self.assertTrue(self.messages(check_source.rule_leftovers, "// run(a, b);\n"))
        self.assertFalse(self.messages(check_source.rule_leftovers, "//     run(a, b);\n"))

    def test_wants_one_title_a_document(self):
        self.assertFalse(self.messages(check_source.rule_text, "# One\n```\n# code\n```\n", "a.md"))
        self.assertTrue(self.messages(check_source.rule_text, "# One\n# Two\n", "a.md"))

    def test_bounds_the_length_of_files(self):
        self.assertTrue(self.messages(check_source.rule_length, "\n" * 401, "src/kv/x.h"))
        self.assertFalse(self.messages(check_source.rule_length, "\n" * 1200, "src/kv/x_test.cc"))

    def test_misses_what_comments_and_documents_send_readers_to(self):
        for text in ("// See GONE.md, section 4.", "// Format: docs/internals/gone.md.", "// (strong/gone.h)"):
            self.assertTrue(self.messages(check_source.rule_cited, text), text)
        for text in ("// See README.md.", "// docs/internals/raft.md", '#include "gone/x.h"', 'f("a/gone.md");'):
            self.assertFalse(self.messages(check_source.rule_cited, text), text)
        link = "[here](../internals/%s.md#a-part)"
        self.assertFalse(self.messages(check_source.rule_cited, link % "raft", "docs/reference/a.md"))
        self.assertTrue(self.messages(check_source.rule_cited, link % "gone", "docs/reference/a.md"))

    def test_wants_pragma_once(self):
        self.assertTrue(self.messages(check_source.rule_header, "#ifndef X\n", "src/kv/x.h"))
        self.assertFalse(self.messages(check_source.rule_header, "#pragma once\n", "src/kv/x.h"))


if __name__ == "__main__":
    unittest.main()
