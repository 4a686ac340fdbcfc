"""The scheduler, the retry of timeouts, and the choice of what CI runs."""

import contextlib
import functools
import io
import os
import pathlib
import random
import signal
import subprocess
import sys
import tempfile
import textwrap
import unittest
from unittest import mock

from ci import costs, scheduler, suites
from ci.scheduler import Job, Result, longest_first, next_job, run_jobs, with_needs
from common.core import TIMEOUT_FACTOR, Counts, Failure, run_captured
from harness.waiting import wait_until
from testing import fuzzing, runner


def job(name, run=lambda: Counts(passed=1), **fields):
    return Job(name, "suite", run, **fields)


class InFolder(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.printed = self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def run_jobs(self, *jobs):
        return {result.job.name: result for result in run_jobs(jobs, self.folder, 2)}


class Order(unittest.TestCase):
    def test_the_longest_chain_starts_first(self):
        jobs = [job("alone", seconds=50), job("build", seconds=10), job("test", seconds=45, needs=["build"])]
        self.assertEqual([each.name for each in longest_first(jobs)], ["build", "alone", "test"])

    def test_needs_are_added_through_other_needs(self):
        jobs = [job("a"), job("b", needs=["a"]), job("c", needs=["b"]), job("d")]
        self.assertCountEqual([each.name for each in with_needs(jobs[2:3], jobs)], "abc")

    def test_tests_that_wait_run_beside_a_build(self):
        running = [job("build", slots=2), *(job(str(number), waits=True) for number in range(7))]
        ready = [job("unit"), job("script", waits=True)]
        self.assertEqual(next_job(ready, running, 2).name, "script")
        self.assertIsNone(next_job(ready, [*running, job("eighth", waits=True)], 2))

    def test_a_wide_job_is_not_overtaken(self):
        ready = [job("wide", waits=True, slots=8), job("small", waits=True)]
        self.assertIsNone(next_job(ready, [job("running", waits=True)], 2))
        self.assertEqual(next_job(ready, [], 1).name, "wide")

    def test_random_graphs_finish_within_their_slots_and_locks(self):
        for seed in range(200):
            draw, running = random.Random(seed), []
            ready = [
                job(str(n), waits=draw.random() < 0.5, slots=draw.choice([1, 2, 8]), locks=draw.sample("abcde", n % 2))
                for n in range(20)
            ]
            while ready:
                if chosen := next_job(ready, running, 2):
                    ready.remove(chosen)
                    running.append(chosen)
                else:
                    running.pop(draw.randrange(len(running)))
                locks = [lock for each in running for lock in each.locks]
                self.assertEqual(len(locks), len(set(locks)), seed)
                self.assertLessEqual(sum(each.slots for each in running if each.waits), 8, seed)
                self.assertLessEqual(len([each for each in running if not each.waits]), 2, seed)


class Running(InFolder):
    def test_all_failures_are_reported_with_their_logs(self):
        def refuse():
            subprocess.run(["echo", "what the compiler said"], check=True)
            raise Failure("exit code 1")

        results = self.run_jobs(
            job("build", refuse), job("test", needs=["build"]), job("other"),
            job("bug", lambda: 1 / 0), job("killed", lambda: os.kill(os.getpid(), 9)),
        )  # fmt: skip

        self.assertEqual({name for name, each in results.items() if each.counts.failures}, {"build", "bug", "killed"})
        self.assertEqual(results["test"].counts, Counts(skips=[("test", "a job that it needs failed")]))
        self.assertEqual(results["other"].counts.passed, 1)
        for text in ("what the compiler said", "ZeroDivisionError"):
            self.assertIn(text, self.printed.getvalue())

    def test_a_job_that_hangs_fails(self):
        with mock.patch("ci.scheduler.JOB_SECONDS_MAX", 1), mock.patch.dict(os.environ, {TIMEOUT_FACTOR: "1"}):
            [(message, _)] = self.run_jobs(job("hangs", signal.pause))["hangs"].counts.failures
        self.assertRegex(message, r"hangs: still running after \d+ s")

    def test_the_timeout_factor_extends_the_limits_of_a_job_and_of_its_commands(self):
        def run():
            self.assertGreater(signal.alarm(0), 3600)
            self.assertEqual(run_captured(["sleep", "0.4"], 0.3), (0, ""))

        result = self.run_jobs(job("slow", run, env={TIMEOUT_FACTOR: "100"}))["slow"]
        self.assertEqual(result.counts.failures, [])

    def test_a_wrong_timeout_factor_is_refused_before_any_job(self):
        for text in ("0", "-1", "1.5", "101"):
            with mock.patch.dict(os.environ, {TIMEOUT_FACTOR: text}), self.assertRaisesRegex(Failure, "whole number"):
                self.run_jobs(job("any"))

    def test_cpu_time_includes_child_processes(self):
        def compute():
            subprocess.run([sys.executable, "-c", "import time\nwhile time.process_time() < 0.2: pass"], check=True)

        self.assertGreaterEqual(self.run_jobs(job("a", compute))["a"].cpu_seconds, 0.2)

    def test_processes_that_a_job_leaves_behind_are_ended(self):
        reader, writer = os.pipe()

        def leave():
            subprocess.Popen(["sleep", "3000"], pass_fds=[writer], process_group=0)

        self.run_jobs(job("a", leave))
        os.close(writer)

        with open(reader, "rb") as pipe:
            self.assertEqual(pipe.read(), b"")

    def test_a_closed_terminal_ends_the_jobs_and_removes_their_data(self):
        def work():
            with tempfile.TemporaryDirectory(prefix="data", dir=self.folder):
                run_captured(["sh", "-c", f"kill -HUP {os.getppid()}; exec sleep 3000"], 3000)

        self.addCleanup(signal.signal, signal.SIGHUP, signal.signal(signal.SIGHUP, signal.SIG_DFL))
        with self.assertRaises(KeyboardInterrupt), mock.patch("ci.scheduler.CLEANUP_SECONDS", 60):
            self.run_jobs(job("a", work))

        self.assertEqual(list(self.folder.glob("data*")), [])


class Retries(InFolder):
    def outcome(self, first_time, second_time="pass", method="test_a(self)"):
        script = self.folder / "test_made_up.py"
        script.write_text(textwrap.dedent(f"""
            import pathlib, subprocess, sys, unittest
            from harness.waiting import assert_eventually, wait_until
            class A(unittest.TestCase):
                def test_ab(self): pass
                {"@classmethod" if "cls" in method else ""}
                def {method}:
                    mark = pathlib.Path("{self.folder}/ran")
                    if mark.exists():
                        {second_time}
                        return
                    mark.touch()
                    exec({first_time!r})
        """))
        (self.folder / "ran").unlink(missing_ok=True)
        with mock.patch.object(runner, "BUILD", self.folder):
            run = functools.partial(runner.run_script, script, runner.Run("dev"), (0, 1))
            counts = self.run_jobs(job("a", run, retry=run))["a"].counts
        return counts.passed, len(counts.failures), len(counts.flaky)

    def test_a_timeout_is_retried_and_reported_as_flaky(self):
        for timeout in ("wait_until(list, 'x', 0)", "raise TimeoutError", "raise subprocess.TimeoutExpired('x', 1)"):
            self.assertEqual(self.outcome(timeout), (2, 0, 1), timeout)
        self.assertEqual(self.outcome("raise TimeoutError", method="setUpClass(cls)"), (1, 0, 1))

    def test_a_second_timeout_fails(self):
        self.assertEqual(self.outcome("raise TimeoutError", "raise TimeoutError"), (1, 1, 0))
        self.assertEqual(self.outcome("raise TimeoutError", "self.skipTest('no root')"), (1, 1, 0))

    def test_a_wrong_result_is_never_retried(self):
        for wrong in (
            "self.fail('lost')",
            "assert_eventually(list, 'the key', 0)",
            "self.addCleanup(self.fail, 'a node crashed'); raise TimeoutError",
            "with self.subTest(): self.fail('lost')\nraise TimeoutError",
            "try: self.fail('lost')\nfinally: raise TimeoutError",
            "import threading; client = threading.Thread(); client.start(); client.join(); raise TimeoutError",
        ):
            self.assertEqual(self.outcome(wrong), (1, 1, 0), wrong)

    def test_a_failure_shows_the_logs_of_its_servers(self):
        self.outcome(
            "import tempfile; pathlib.Path(tempfile.mkdtemp(), 'log-1').write_text('no ' + 'leader'); self.fail()"
        )
        self.assertIn("no leader", self.printed.getvalue())

    def test_the_parts_of_a_script_run_each_test_once(self):
        script = self.folder / "test_made_up.py"
        classes = (f"class {name}(unittest.TestCase):\n def test_a(self): self.fail()\n" for name in "ABCDE")
        script.write_text("import unittest\n" + "".join(classes))
        with mock.patch.object(runner, "BUILD", self.folder):
            parts = [runner.run_script(script, runner.Run("dev"), (index, 2)) for index in range(2)]
        self.assertCountEqual([name.split(".")[1] for part in parts for name, _ in part.failures], "ABCDE")


class Budgets(InFolder):
    def test_a_suite_fails_only_far_above_its_budget(self):
        def check(seconds):
            results = [Result(job(name), Counts(), cpu_seconds=seconds / 2) for name in "ab"]
            return len(costs.check_budgets(results, {"suite": 10}).failures)

        self.assertEqual([check(11), check(31)], [0, 1])
        self.assertIn("over its budget", self.printed.getvalue())

    def test_the_table_names_every_suite_and_no_unknown_job(self):
        jobs = suites.all_jobs()
        self.assertEqual({each.suite for each in jobs}, set(costs.table()["budgets"]))
        self.assertLessEqual(set(costs.table()["jobs"]), {each.name.partition(" #")[0] for each in jobs})


class Reports(InFolder):
    def test_a_build_shows_its_progress_while_it_runs(self):
        shown = self.folder / "shown"

        def build():
            print("[1/9] Building a\n[2/9] Building b")
            wait_until(shown.exists, "the progress is shown")

        def say(text):
            if text == "running: build [2/9]":
                shown.touch()

        with mock.patch.multiple(scheduler, PROGRESS_SECONDS=0, say=say):
            self.run_jobs(job("build", build))
        self.assertTrue(shown.exists())

    def test_a_fuzz_failure_is_reported_with_its_input(self):
        output = '#1 NEW\n{"msg":"assertion failed","condition":"x"}\n  #0 0x1 in f\nSUMMARY: signal\nBase64: AP8=\n'
        self.assertEqual(
            fuzzing.finding(output),
            '{"msg":"assertion failed","condition":"x"}; SUMMARY: signal; Base64: AP8=; see build/fuzz/crashes',
        )


if __name__ == "__main__":
    unittest.main()
