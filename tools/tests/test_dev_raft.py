"""What fetches the judges of the consensus core, and what CI makes of their verdicts."""

import concurrent.futures
import pathlib
import stat
import tempfile
import unittest

from external_suites import raft, raft_go


class GoTool(unittest.TestCase):
    def test_a_go_without_the_latest_fixes_is_not_used(self):
        major, minor, patch = map(int, raft_go.GO_NEEDED.split("."))
        self.assertTrue(raft_go.is_new_enough(f"go{major}.{minor}.{patch}\n"))
        self.assertTrue(raft_go.is_new_enough(f"go{major}.{minor + 1}.0"))
        for version in (f"go{major}.{minor}.{patch - 1}", "go1.19", "devel"):
            self.assertFalse(raft_go.is_new_enough(version), version)

    def test_the_reason_of_a_failed_download_is_one_line(self):
        output = '{\n\t"Path": "m",\n\t"Error": "m: dial tcp: \\"refused\\""\n}\n'
        self.assertEqual(raft_go.reason_of(output), 'm: dial tcp: \\"refused\\"')
        self.assertEqual(raft_go.reason_of("go: downloading a\nno space left\n"), "no space left")
        self.assertEqual(raft_go.reason_of(""), "no reason given")

    def test_a_kept_toolchain_can_be_run(self):
        with tempfile.TemporaryDirectory() as folder:
            fetched = pathlib.Path(folder) / "fetched"
            for name in ("bin/go", "pkg/tool/linux_amd64/compile", "src/fmt/print.go"):
                path = fetched / name
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text("")
                path.chmod(0o444)
            kept = pathlib.Path(folder) / "go"

            raft_go.keep_toolchain(fetched, kept)

            self.assertTrue((kept / "bin/go").stat().st_mode & stat.S_IXUSR)
            self.assertTrue((kept / "pkg/tool/linux_amd64/compile").stat().st_mode & stat.S_IXUSR)
            self.assertFalse((kept / "src/fmt/print.go").stat().st_mode & stat.S_IXUSR)

    def test_jobs_that_need_the_toolchain_at_once_share_one_copy(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for number in range(100):
            (folder / f"fetched/{number}").mkdir(parents=True)

        def keep(_):
            raft_go.keep_toolchain(folder / "fetched", folder / "go")
            (folder / "go/0/in-use").touch()
            return len(list((folder / "go").iterdir()))

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            self.assertEqual(list(pool.map(keep, range(4))), [100] * 4)
        raft_go.keep_toolchain(folder / "fetched", folder / "go")
        self.assertTrue((folder / "go/0/in-use").exists())


class Gates(unittest.TestCase):
    def test_what_cannot_be_fetched_is_a_skip_and_what_fails_is_a_failure(self):
        def unavailable():
            raise raft_go.Unavailable("no network")

        counts = raft.outcome("corpus", "again", unavailable)
        counts.add(raft.outcome("worlds", "again", lambda: 0))
        counts.add(raft.outcome("bugs", "./dev mutants raft", lambda: 1))

        self.assertEqual(counts.passed, 1)
        self.assertEqual(counts.skips, [("raft corpus", "no network")])
        self.assertEqual(counts.failures, [("raft bugs: exit code 1", "./dev mutants raft")])


if __name__ == "__main__":
    unittest.main()
