"""The simulator runs that CI and ./dev sim ask for."""

import unittest
from unittest import mock

import dev_ci
import dev_sim
from dev_common import ROOT, Counts


class SimulatorRuns(unittest.TestCase):
    def setUp(self):
        self.commands = []
        quiet = {name: mock.Mock() for name in ("build", "say", "show")}
        quiet["run_storm"] = lambda *_: Counts()
        self.enterContext(mock.patch.multiple(dev_sim, run_captured=self.simulate, **quiet))

    def simulate(self, command, *_):
        """Stands in for a program whose seeds all hold and miss a rare state."""
        self.commands.append(command)
        return 0, "never       log-not-continued, log-lost\n1 passed, 0 failed\n"

    def test_ci_runs_every_workload_and_may_miss_a_rare_state(self):
        for job in dev_ci.all_jobs(full=False):
            if job.suite == "seeds":
                self.assertFalse(job.run().failures)

        ran = [ROOT / command[command.index("--workload") + 1] for command in self.commands]
        self.assertCountEqual(ran, (ROOT / "tests" / "sim").glob("*.workload"))

    def test_thousands_of_seeds_fail_when_they_miss_a_rare_state(self):
        self.assertEqual(dev_sim.clusters(seeds=10_000).failures, [("no seed reached the state log-lost", "")])


if __name__ == "__main__":
    unittest.main()
