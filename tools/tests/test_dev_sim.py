"""The simulator runs that CI and ./dev sim ask for."""

import pathlib
import tempfile
import unittest
from unittest import mock

from common.core import ROOT, Failure
from testing import simulator


class SimulatorRuns(unittest.TestCase):
    def setUp(self):
        self.commands = []
        quiet = {name: mock.Mock() for name in ("build", "say", "show")}
        quiet["manifest"] = lambda *_: [("sim", "sim_storm")]
        self.enterContext(mock.patch.multiple(simulator, run_captured=self.simulate, **quiet))

    def simulate(self, command, *_):
        """Stands in for a program whose seeds all hold and miss a rare state."""
        self.commands.append(command)
        return 0, "never       log-not-continued, log-lost\n1 passed, 0 failed\n"

    def commands_of(self, suite):
        self.commands = []
        for job in simulator.graph():
            if job.suite == suite:
                self.assertFalse(job.run().failures)
        return self.commands

    def store(self, text):
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "seeds.txt")
        path.write_text(text)
        self.enterContext(mock.patch.object(simulator, "STORED_SEEDS", path))

    def test_both_suites_run_every_workload_and_may_miss_a_rare_state(self):
        for suite in ("seeds", "fresh-seeds"):
            ran = {ROOT / word for command in self.commands_of(suite) for word in command if word.endswith(".workload")}
            self.assertCountEqual(ran, (ROOT / "tests/sim").glob("*.workload"))

    def test_only_fresh_seeds_differ_between_runs(self):
        self.assertEqual(self.commands_of("seeds"), self.commands_of("seeds"))
        self.assertNotEqual(self.commands_of("fresh-seeds"), self.commands_of("fresh-seeds"))

    def test_a_seed_that_fails_joins_the_stored_ones_once(self):
        self.store("\ufeff# a comment\r\nci 1 5")
        output = "seed 3: lost\nseed 70: stale read\nseed 81 to 99: their process died\n"
        with mock.patch.object(simulator, "run_captured", lambda *_: (1, output)):
            for _ in range(2):
                self.assertTrue(simulator.run_seeds("dev", "ci", range(1, 100)).failures)
        self.assertEqual(simulator.stored_seeds(), {"ci": [range(1, 6), range(70, 71), range(81, 100)]})
        ran = [" ".join(command[-3:]) for command in self.commands_of("seeds")]
        self.assertEqual(ran, ["1 --seeds 5", "70 --seeds 1", "81 --seeds 19"])

    def test_a_wrong_line_of_the_stored_seeds_is_named(self):
        for line in ("ci 7", "unknown 1 1", "ci 1 0"):
            self.store(f"ci 1 1\n{line}\n")
            self.assertRaisesRegex(Failure, "seeds.txt:2", simulator.stored_seeds)

    def test_thousands_of_seeds_fail_when_they_miss_a_rare_state(self):
        failures = simulator.run_seeds("dev", "ci", range(10_000)).failures
        self.assertEqual(failures, [("no seed reached the state log-lost", "")])


if __name__ == "__main__":
    unittest.main()
