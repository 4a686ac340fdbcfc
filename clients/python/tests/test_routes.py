"""The cache of routing hints."""

import json
import pathlib
import time
import unittest
from unittest import mock

from servers import FakeTestCase

from kvstore._routes import HINTS_MAX, Route, RouteTable

VECTORS = pathlib.Path(__file__).resolve().parents[3] / "api/vectors/routes.json"


class Routes(unittest.TestCase):
    def test_the_shared_vectors(self) -> None:
        for vector in json.loads(VECTORS.read_bytes()):
            table, now = RouteTable(), 0.0
            for step in vector["steps"]:
                now += step.get("after_ms", 0) / 1000
                if "hint" in step:
                    self.assertEqual(table.learn(now, step["hint"]), step["sender"], step)
                    continue
                route = table.find(now, [key.encode() for key in step["keys"]], step["access"]) or Route((), False)
                self.assertEqual(step | {"nodes": "+".join(route.nodes), "asks": route.asks}, step, vector["name"])

    def test_the_table_is_bounded(self) -> None:
        table = RouteTable()
        for i in range(HINTS_MAX + 1):
            table.learn(0, f"1;2;2;leader;{i:04x};{i + 1:04x}")
            self.assertEqual(table.destination(b"\0\0", "write"), "2" if i < HINTS_MAX else "")


class Probes(FakeTestCase):
    """The hint names a leader whose ID no node has given yet. Only the second node is due for a probe."""

    def setUp(self) -> None:
        fakes = [self.fake(Get=[{}]), self.fake(Get=[{}])]
        self.probed = fakes[1]
        self.store = self.client(*fakes, discover=False)
        self.nodes = self.store._inner._core.nodes
        while not all(each.requests["Get"] for each in fakes):
            self.store.get("a")
        self.probed.requests.clear()
        first, self.second = self.nodes.given
        first.rank, self.second.rank = 0, 1
        only_first = mock.patch("kvstore._nodes.NODES_IN_USE", 1)
        only_first.start()
        self.addCleanup(only_first.stop)
        self.nodes.answered(first)
        self.store.get("a")
        self.nodes.routes.learn(time.monotonic(), "1;2;2;leader;;")
        first.probe_at = float("inf")

    def test_a_node_that_has_failed_once_gets_its_probe(self) -> None:
        self.nodes.failed(self.second)
        self.second.probe_at = 0

        self.store.get("a")

        self.assertEqual((len(self.probed.requests["Get"]), self.second.failures), (1, 0))

    def test_a_call_that_waits_for_a_place_keeps_its_probe(self) -> None:
        self.second.probe_at = 0

        with mock.patch.object(self.store._inner._core.gate, "try_enter", return_value=False):
            self.store.get("a")

        self.assertEqual(len(self.probed.requests["Get"]), 1)
