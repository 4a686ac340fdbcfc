"""Three nodes under faults of every kind: no answer is wrong, and nothing acknowledged is lost.

KVSTORE_CHAOS_SECONDS makes it longer; KVSTORE_SEED chooses the faults, and KVSTORE_CHAOS_ONLY=kill,wipe
leaves nothing but those kinds.
"""

import os
import time
import unittest

from harness.chaos.case import ChaosTestCase
from harness.chaos.clients import History
from harness.chaos.faults import Faults

SECONDS = int(os.environ.get("KVSTORE_CHAOS_SECONDS", "45"))


class ClusterFaults(ChaosTestCase):
    def test_histories_are_linearizable_and_replicas_agree_after_faults(self):
        seed = int(os.environ.get("KVSTORE_SEED", time.time_ns() % 1_000_000))
        self.storm(SECONDS, seed)

    def test_the_history_tells_of_faults_so_that_answers_are_judged_by_them(self):
        self.nodes, self.begin = [], time.monotonic()
        history = History(self.folder / "history.ndjson")
        self.addCleanup(history.close)
        faults = Faults([], None, history, 1, self.say, {})

        def silence():
            asked = {"client": 1, "operation": "write", "key": "k", "value": "v", "outcome": "unknown"}
            history.write(asked | {"call": time.monotonic_ns()})

        faults.kinds = [(silence, 1)]
        faults.one()
        history.file.flush()
        self.check_history(history)

    def test_every_kind_of_fault_can_be_had_here(self):
        """Skipped where not, with what is missing and why: those kinds did not come above."""
        self.nodes, self.missing = [], {}
        self.chaos_cluster(self.new_network(), seed=0)
        if self.missing:
            self.skipTest("; ".join(f"no {what}: {why}" for what, why in sorted(self.missing.items())))


if __name__ == "__main__":
    unittest.main()
