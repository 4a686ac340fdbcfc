"""The tiers of suites, and the passes that ./dev ci --full keeps."""

import contextlib
import io
import os
import pathlib
import signal
import subprocess
import tempfile
import unittest
from unittest import mock

import dev
from ci import costs, pass_cache, pipeline, suites
from ci.scheduler import Job, with_needs
from ci.suites import SUITES, Tier, names_of
from common import core
from common.core import CLANG_TIDY, TIMEOUT_FACTOR, Counts, git_paths
from testing import runner


class Tiers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.known = suites.all_jobs()

    def graph_of(self, *tiers):
        return with_needs(pipeline.jobs_of(names_of(*tiers), self.known), self.known)

    def test_every_job_has_its_own_name_and_runs_in_a_tier(self):
        self.assertEqual({job.suite for job in self.known}, set(SUITES))
        in_tiers = self.graph_of(Tier.TEST, Tier.ALL, Tier.GATE, Tier.FULL)
        self.assertCountEqual([job.name for job in in_tiers], [job.name for job in self.known])

    def test_all_runs_every_script_and_module(self):
        names = {job.name.split()[0] for job in self.graph_of(Tier.TEST, Tier.ALL)}
        self.assertLessEqual({*(path.stem for path in runner.test_scripts()), *runner.test_modules()}, names)

    def run_command(self, line):
        """Returns: the suites that it would run, and the packages that it would install."""
        with mock.patch.multiple(pipeline, install=mock.DEFAULT, run_graph=mock.DEFAULT) as mocks:
            mocks["run_graph"].return_value = Counts()
            with mock.patch.object(dev.system_packages, "install"):
                self.assertEqual(dev.main(line.split()), 0)
        return {job.suite for job in mocks["run_graph"].call_args.args[0]}, set(mocks["install"].call_args.args[0])

    def test_each_command_runs_its_tiers(self):
        lines = ("test", "test --all", "ci", "ci --after-test")
        test, every, gate, rest = (self.run_command(line)[0] for line in lines)
        self.assertEqual(test, {"dev-build", "unit", "smoke"})
        self.assertEqual(every - test, set(names_of(Tier.ALL)))
        self.assertEqual(gate - every, set(names_of(Tier.GATE)))
        self.assertEqual(gate - rest, {"unit"})

    def test_only_all_installs_what_the_clients_need(self):
        self.assertIn("libclang-rt-19-dev", self.run_command("test --all")[1] - self.run_command("test")[1])

    def test_the_gate_builds_one_server(self):
        names = [job.name for job in self.graph_of(Tier.TEST, Tier.ALL, Tier.GATE)]
        self.assertEqual([name for name in names if name.endswith(" server")], ["build dev server"])

    def test_tests_need_no_further_package_source(self):
        for suite in {job.suite for job in self.graph_of(Tier.TEST, Tier.ALL)}:
            self.assertNotIn(CLANG_TIDY, suites.packages_of(suite))

    def test_every_cached_suite_has_inputs_that_exist(self):
        if not git_paths():
            self.skipTest("this tree has no git history")
        self.assertEqual([name for name, suite in SUITES.items() if suite.inputs], names_of(Tier.FULL))
        paths = {path.removeprefix(":!") for suite in SUITES.values() for path in suite.inputs}
        self.assertEqual([path for path in paths if not git_paths(path)], [])


class FullRuns(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = folder / "clone"
        subprocess.run(["git", "init", "-q", self.root], check=True)
        (self.root / "src").mkdir()
        self.source = self.root / "src/a b.cc"
        self.source.write_text("1")
        subprocess.run(["git", "-C", self.root, "add", "."], check=True)
        self.graph = [self.job("a")]
        self.enterContext(mock.patch.dict(os.environ, {"XDG_CACHE_HOME": str(folder), TIMEOUT_FACTOR: "1"}))
        os.environ.pop("KVSTORE_BIN", None)
        for module in (core, pass_cache):
            self.enterContext(mock.patch.object(module, "ROOT", self.root))
        self.enterContext(mock.patch.object(costs, "FOLDER", folder / "jobs"))
        self.enterContext(mock.patch.multiple(pipeline, all_jobs=lambda *_: self.graph, install=mock.Mock()))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def job(self, name, run=lambda: Counts(passed=1), suite="fuzz", **fields):
        return Job(name, suite, run, **fields)

    def due(self):
        return [job.name for job in pipeline.due(self.graph)]

    def test_a_job_that_passed_runs_again_only_by_name(self):
        self.assertEqual(pipeline.status([]), 1)
        self.assertEqual([pipeline.full([]).passed, pipeline.full([]).passed, pipeline.only("fuzz").passed], [1, 0, 1])
        self.assertEqual(pipeline.status([]), 0)

    def test_a_pass_holds_only_for_the_same_inputs(self):
        pipeline.full([])
        self.source.write_text("2")
        self.assertEqual(self.due(), ["a"])
        self.source.write_text("1")
        (self.root / "src/README.md").write_text("no input")
        self.assertEqual(self.due(), [])

    def test_new_files_moved_files_and_another_system_make_a_job_due(self):
        self.graph = [self.job("a", suite="sites")]
        for name in ("api/a", "cmd/a", "web/a", "tests/harness/a", "tests/sites/a"):
            pipeline.full([])
            (self.root / name).parent.mkdir(parents=True)
            (self.root / name).touch()
            self.assertEqual(self.due(), ["a"], name)
        pipeline.full([])
        with mock.patch.object(pass_cache, "codename", lambda: "another"):
            self.assertEqual(self.due(), ["a"])
        self.source.rename(self.source.with_name("b.cc"))
        self.assertEqual(self.due(), ["a"])

    def test_a_retry_that_passes_counts_and_a_long_test_may_be_skipped(self):
        first = Counts(failures=[("slow", "")], timeouts={"slow": "id"}, skips=[("long", "KVSTORE_LONG=1 runs it")])
        self.graph = [self.job("a", lambda: first, retry=lambda _: Counts(passed=1))]
        pipeline.full([])
        self.assertEqual(self.due(), [])

    def test_an_interrupted_run_keeps_its_passes(self):
        def interrupt():
            os.kill(os.getppid(), signal.SIGTERM)
            signal.pause()

        self.graph.append(self.job("b", interrupt, needs=["a"]))
        self.assertRaises(KeyboardInterrupt, pipeline.full, [])
        self.assertEqual(self.due(), ["b"])

    def test_a_failure_or_a_skipped_test_removes_a_pass(self):
        for outcome in (Counts(failures=[("a test", "")]), Counts(skips=[("a test", "needs root")])):
            for run in (Counts, lambda: outcome):
                self.graph = [self.job("a", run)]
                pipeline.only("fuzz")
            self.assertEqual(self.due(), ["a"])

    def test_an_edit_during_a_job_leaves_it_due(self):
        self.graph = [self.job("a", lambda: Counts(passed=self.source.write_text("2")))]
        pipeline.full([])
        self.assertEqual(self.due(), ["a"])
        self.source.write_text("1")
        self.assertEqual(self.due(), ["a"])

    def test_a_pass_with_another_server_or_fewer_tests_does_not_count(self):
        for variable in ("KVSTORE_BIN", "KVSTORE_ONLY"):
            with mock.patch.dict(os.environ, {variable: "other"}):
                pipeline.full([])
            self.assertEqual(self.due(), ["a"])

    def test_the_gate_always_runs(self):
        self.graph = [self.job("a", suite="lint")]
        self.assertEqual([pipeline.run_tiers(Tier.GATE).passed for _ in range(2)], [1, 1])
        self.assertFalse(pass_cache.folder().exists())

    def test_full_gives_more_time_only_to_jobs_of_low_priority(self):
        self.graph = [self.job("build", env={"A": "1"}), self.job("servers", waits=True)]
        run = self.enterContext(mock.patch.object(pipeline, "run_graph"))
        pipeline.full([])
        self.assertEqual([job.env for job in run.call_args.args[0]], [{"A": "1", TIMEOUT_FACTOR: "3"}, {}])
        pipeline.only("fuzz")
        self.assertEqual([job.env for job in run.call_args.args[0]], [{"A": "1"}, {}])
