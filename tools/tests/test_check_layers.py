"""The layer check, on small trees that break one rule each."""

import pathlib
import tempfile
import unittest

import check_layers

TABLE = """
[base]
uses = []

[raft]
uses = ["base"]
pure = true

[env]
uses = ["base"]

[posix]
uses = ["base", "env"]
external = ["sys/", "boost/asio"]

[sim]
uses = ["base", "env"]

[store]
uses = ["base", "env"]
tests_use = ["sim"]
folders = [["."], ["left", "right"], ["top"]]

[front.end]
uses = ["base"]
external = ["sys/ioctl.h"]
"""


class Tree:
    """A source tree in a temporary folder with the table above."""

    def __init__(self, files, table=TABLE):
        self.folder = tempfile.TemporaryDirectory()
        self.root = pathlib.Path(self.folder.name)
        self.write("tools/layers.toml", table)
        for path, text in {"src/base/a.h": "", "src/env/e.h": "", "src/sim/s.h": "", **files}.items():
            self.write(path, text)

    def write(self, path, text):
        target = self.root / path
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_text(text)

    def problems(self):
        rules = check_layers.Rules(self.root / "tools/layers.toml")
        found = list(rules.problems)
        source = self.root / "src"
        for path in sorted(source.rglob("*.[hc]*")):
            found += [message for _, message in check_layers.check_file(path, source, rules, set())]
        return found

    def build_problems(self):
        rules = check_layers.Rules(self.root / "tools/layers.toml")
        return [text for _, text in check_layers.check_build_lists(self.root / "src", rules)]


class CheckLayers(unittest.TestCase):
    def assert_one(self, files, part):
        problems = Tree(files).problems()
        self.assertEqual(len(problems), 1, problems)
        self.assertIn(part, problems[0])

    def test_accepts_what_the_table_allows(self):
        self.assertEqual(Tree({"src/store/s.cc": '#include "env/e.h"\n'}).problems(), [])

    def test_refuses_a_module_that_is_not_listed(self):
        self.assert_one({"src/env/x.cc": '#include "sim/s.h"\n'}, "env may not use sim")

    def test_orders_the_folders_of_a_module(self):
        headers = {f"src/store/{name}.h": "" for name in ("a", "left/l", "right/r", "top/t")}
        down = '#include "store/a.h"\n#include "store/left/l.h"\n#include "store/top/t.h"'
        self.assertEqual(Tree({**headers, "src/store/top/in/x.cc": down, "src/store/x_test.cc": down}).problems(), [])
        for path, target, words in (
            ("x.cc", "left/l.h", "store/. may not use store/left"),
            ("left/x.cc", "right/r.h", "store/left may not use store/right"),
            ("new/x.cc", "a.h", "add the folder 'new'"),
        ):
            self.assert_one({**headers, f"src/store/{path}": f'#include "store/{target}"'}, words)

    def test_ranks_an_internal_folder_as_its_parent(self):
        headers = {"src/store/internal/i.h": "", "src/store/left/l.h": '#include "store/internal/i.h"'}
        self.assert_one({**headers, "src/store/internal/x.cc": '#include "store/left/l.h"'}, "store/. may not use")

    def test_lets_tests_use_more(self):
        self.assertEqual(Tree({"src/store/s_test.cc": '#include "sim/s.h"\n'}).problems(), [])
        self.assert_one({"src/store/s.cc": '#include "sim/s.h"\n'}, "store may not use sim")

    def test_refuses_a_foreign_third_party_header(self):
        self.assert_one({"src/env/x.cc": "#include <boost/asio.hpp>\n"}, "belongs to posix alone")

    def test_gives_a_longer_prefix_a_further_home(self):
        self.assertEqual(Tree({"src/front/end/x.cc": "#include <sys/ioctl.h>\n"}).problems(), [])
        self.assert_one({"src/front/end/x.cc": "#include <sys/stat.h>\n"}, "belongs to posix")

    def test_refuses_impurity_in_a_pure_module(self):
        self.assert_one({"src/raft/x.h": "#include <mutex>\n"}, "in a pure module")
        self.assert_one({"src/raft/x.h": "auto t = steady_clock::now();\n"}, "'steady_clock'")

    def test_does_not_read_comments_as_impurity(self):
        self.assertEqual(Tree({"src/raft/x.h": "// no steady_clock here\n"}).problems(), [])

    def test_refuses_internal_and_testing_headers_of_others(self):
        files = {"src/base/internal/i.h": "", "src/env/x.cc": '#include "base/internal/i.h"\n'}
        self.assert_one(files, "internal to base")
        files = {"src/base/testing/t.h": "", "src/env/x.cc": '#include "base/testing/t.h"\n'}
        self.assert_one(files, "for tests only")

    def test_refuses_a_relative_path(self):
        self.assert_one({"src/base/b.h": '#include "a.h"\n'}, "no path below src/")

    def test_refuses_a_table_that_looks_upwards(self):
        table = '[a]\nuses = ["b"]\n[b]\nuses = []\n'
        problems = Tree({}, table).problems()
        self.assertTrue(any("stands no earlier" in p for p in problems), problems)

    def test_holds_the_build_lists_to_the_table(self):
        good = "kvstore_module(store DEPS base env EXTERNAL zstd TEST_DEPS sim)\n"
        self.assertEqual(Tree({"src/store/CMakeLists.txt": good}).build_problems(), [])
        bad = "kvstore_module(store DEPS base posix)\n"
        self.assertIn("'posix'", Tree({"src/store/CMakeLists.txt": bad}).build_problems()[0])
        bad = "kvstore_module(base TEST_DEPS sim)\n"
        self.assertIn("'sim'", Tree({"src/base/CMakeLists.txt": bad}).build_problems()[0])

    def test_refuses_a_module_file_under_another_name(self):
        bad = "kvstore_module(sture DEPS base)\n"
        self.assertIn("does not call", Tree({"src/store/CMakeLists.txt": bad}).build_problems()[0])


class CheckNames(unittest.TestCase):
    def problems(self, files: dict[str, str]) -> list[str]:
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            for name, text in {"layers.toml": TABLE, **files}.items():
                (root / name).parent.mkdir(parents=True, exist_ok=True)
                (root / name).write_text(text)
            rules = check_layers.Rules(root / "layers.toml")
            found = check_layers.check_names([root / name for name in files], root, rules, set())
            return [f"{line}: {problem}" for _, line, problem in found]

    def test_refuses_each_way_to_name_a_module_that_is_not_listed(self) -> None:
        for text, name in (
            ("sim::World world;", "sim::World"),
            ("const ::kvstore::sim::World* world;", "::kvstore::sim::World"),
            ("using sim::World;", "sim::World"),
            ("using namespace sim;", "sim"),
            ("using namespace kvstore::sim;", "kvstore::sim"),
            ("namespace fake = sim;", "sim"),
            ("namespace sim = kvstore::sim;", "kvstore::sim"),
            ("namespace kvstore::sim { class World; }", "kvstore::sim"),
            ("f(sim::\n    World());", "sim::World"),
            ("f('\"', sim::World(), '\"');", "sim::World"),
        ):
            self.assertEqual(self.problems({"env/x.cc": "\n" + text}), [f"2: env may not use sim ({name})"], text)

    def test_knows_a_nested_module_by_its_last_name(self) -> None:
        self.assertEqual(self.problems({"env/x.cc": "end::Door"}), ["1: env may not use front.end (end::Door)"])

    def test_accepts_what_the_table_allows(self) -> None:
        self.assertEqual(self.problems({"store/x.cc": "env::A store::B", "store/x_test.cc": "sim::World"}), [])
        self.assertTrue(self.problems({"store/x.cc": "sim::World"}))

    def test_ignores_what_only_looks_like_a_module(self) -> None:
        for text in (
            '// sim::World\nf("sim::World", R"x(\nsim::World)x");',
            "boost::sim::World a; ::sim::World b; boost::\n    sim::World c; my_sim::World d; sim.run();",
            "namespace sim = boost::sim;\nsim::World world;",
        ):
            self.assertEqual(self.problems({"env/x.cc": text}), [], text)

    def test_lets_a_nested_namespace_hide_a_module_in_its_own_module_only(self) -> None:
        files = {"env/a.h": "namespace kvstore::env::sim {}", "env/b.cc": "sim::File file;"}
        self.assertEqual(self.problems(files), [])
        self.assertTrue(self.problems({**files, "env/c.cc": "kvstore::sim::World world;"}))
        self.assertTrue(self.problems({**files, "posix/c.cc": "sim::World world;"}))




class FolderCycles(unittest.TestCase):
    def cycles(self, includes: dict[str, str]) -> list[str]:
        tree = Tree({f"src/env/{path}": f'#include "env/{target}"\n' for path, target in includes.items()})
        rules = check_layers.Rules(tree.root / "tools/layers.toml")
        return list(check_layers.check_folder_cycles(tree.root / "src", rules))

    def test_accepts_layers(self) -> None:
        self.assertEqual(self.cycles({"a/x.h": "b/x.h", "b/x.h": "e.h", "b/y.h": "b/x.h"}), [])

    def test_names_an_include_for_each_step(self) -> None:
        (found,) = self.cycles({"a/x.h": "a/b/x.h", "a/b/x.h": "c/x.h", "c/x.cc": "a/x.h"})
        for step in ("a/x.h includes env/a/b/x.h", "a/b/x.h includes env/c/x.h", "c/x.cc includes env/a/x.h"):
            self.assertIn(step, found)

    def test_finds_several_cycles(self) -> None:
        self.assertEqual(len(self.cycles({"x.h": "a/x.h", "a/x.h": "e.h", "y.h": "b/x.h", "b/x.h": "e.h"})), 2)

    def test_counts_an_internal_folder_as_its_parent(self) -> None:
        self.assertEqual(self.cycles({"x.h": "internal/deep/i.h", "internal/deep/i.h": "e.h"}), [])
        self.assertEqual(len(self.cycles({"internal/deep/i.h": "a/x.h", "a/internal/i.h": "e.h"})), 1)

    def test_ignores_tests_and_planted_bugs(self) -> None:
        self.assertEqual(self.cycles({"a/x.h": "e.h", "x_test.cc": "a/x.h", "testing/t.h": "a/x.h"}), [])
        self.assertEqual(self.cycles({"x.h": "a/x.h", "a/x.cc": "planted_bugs.h"}), [])


if __name__ == "__main__":
    unittest.main()
