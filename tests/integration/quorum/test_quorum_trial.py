"""Three nodes are killed and cut off under load.

KVSTORE_TRIAL_SECONDS=300 is the full run. KVSTORE_SEED chooses the faults.
"""

import itertools
import os
import random
import time
import unittest
from typing import Any

from harness.chaos.clients import History, running
from harness.cluster import ClusterNode
from harness.peer_links import Links
from harness.quorum import QuorumTestCase, RegisterClient

SECONDS = int(os.environ.get("KVSTORE_TRIAL_SECONDS", "15"))
SEED = int(os.environ.get("KVSTORE_SEED", time.time_ns() % 1_000_000))
EQUAL_SECONDS = 10
FAULTS = [("cut", 1), ("kill", 1), ("kill", 2), ("cut", 3)]


class Writer(RegisterClient):
    """Writes keys of its own at level `one` through one node, and a key that all sides write."""

    level = "one"

    def __init__(self, history: History, node: ClusterNode) -> None:
        super().__init__(history, [node], 0, stays=True)
        self.written: list[str] = []
        self.errors: list[str] = []

    def one_operation(self) -> None:
        self.serial += 1
        key = f"own{self.id}.{self.serial}"
        if self.do("write", key, value=key):
            self.written.append(key)
        self.do("write", "contested", value=key)
        self.stopping.wait(0.02)

    def ask(self, operation: str, key: str, asked: dict[str, Any]) -> Any:
        outcome, why, answer = super().ask(operation, key, asked)
        if outcome != "ok" and not why.startswith(("broken: Connection", "broken: BrokenPipe")):
            self.errors.append(why)
        return outcome, why, answer


class Trial(QuorumTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.chance = random.Random(SEED)
        self.links = Links()
        self.addCleanup(self.links.close)
        self.nodes = [self.node(f"n{i}", "--snapshot-interval", "5s") for i in (1, 2, 3)]
        addresses = {node: self.links.add(node) for node in self.nodes}
        listed = ",".join(f"{node.name}={address}" for node, address in addresses.items())
        with self.away(*self.nodes):
            for node, address in addresses.items():
                node.keep_ports()
                node.flags += ["--initial-cluster", listed, "--advertise", address]
        self.create(self.nodes, engine=self.chance.choice(("lsm", "memory")), grace="5s")
        history = self.new_history("one")
        self.writers = {node: Writer(history, node) for node in self.nodes}

    def check_writes_go_on(self, nodes: list[ClusterNode]) -> None:
        before = {node: len(self.writers[node].written) for node in nodes}
        self.eventually(lambda: all(len(self.writers[node].written) > count + 2 for node, count in before.items()))

    def suffer(self, kind: str, count: int) -> None:
        victims = self.chance.sample(self.nodes, count)
        killed, cut = (victims, []) if kind == "kill" else ([], victims)
        self.links.isolate(*cut)
        with self.away(*killed):
            time.sleep(self.chance.uniform(0.5, min(8, SECONDS / 6)))  # duration: the length of the fault
            self.check_writes_go_on([node for node in self.nodes if node not in killed])
        self.links.isolate()

    def check_equal_in_time(self) -> None:
        """Counts only the pauses between polls towards the deadline, and not the time in which the machine stalls."""
        for _ in range(EQUAL_SECONDS * 4):
            try:
                self.wait_equal(*self.nodes, seconds=0)
                return
            except AssertionError as error:
                last = error
            time.sleep(0.25)  # duration: one step towards the deadline
        self.fail(f"the replicas differ {EQUAL_SECONDS} s after healing: {last}")

    def test_writes_go_on_histories_are_linearizable_and_replicas_become_equal(self) -> None:
        print(f"trial: seed {SEED}, {SECONDS} s")
        history = self.new_history()
        clients = [RegisterClient(history, self.nodes, i % 3, SEED, stays=i < 3) for i in range(6)]
        clients += self.writers.values()
        faults = itertools.cycle(self.chance.sample(FAULTS, len(FAULTS)))
        with running(clients):
            # A busy machine gets more time to serve enough operations.
            while time.monotonic() < history.begin + SECONDS * (1 if history.outcomes["ok"] > 10 * SECONDS else 4):
                self.check_writes_go_on(self.nodes)
                time.sleep(self.chance.uniform(0.3, 1.5))  # duration: the time between faults
                self.suffer(*next(faults))
            healed = time.monotonic()
        self.check_equal_in_time()
        print(f"trial: equal {time.monotonic() - healed:.1f} s after healing; at quorum {dict(history.outcomes)}")

        self.assertEqual([client.failure for client in clients if client.failure], [])
        first, *others = (self.contents(node, "one") for node in self.nodes)
        for other in others:
            self.assertEqual(first.items() ^ other.items(), set())
        self.check_linearizable(history, self.nodes)
        self.assertGreater(history.outcomes["ok"], 10 * SECONDS, "too little was served")
        for writer in self.writers.values():
            self.assertEqual([key for key in writer.written if first.get(key) != key], [], "lost")
            self.assertEqual(writer.errors, [], "a running node did not take a write at `one`")


if __name__ == "__main__":
    unittest.main()
