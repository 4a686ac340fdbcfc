"""Commands that wait for a state of the cluster with --wait."""

import concurrent.futures
import json
import time
import unittest

from harness.security import SecurityTestCase

ERROR, USAGE, UNAVAILABLE, DENIED, CONFLICT = 1, 2, 4, 5, 6


class Wait(SecurityTestCase):
    def ask(self, node, line, expect=0):
        return self.command(*line.split(), "--endpoints", f"127.0.0.1:{node.http_port}", expect=expect)

    def assert_waits_for(self, action, node, line, reason):
        """The command times out before `action`, and one that is still waiting succeeds after it."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.ask, node, f"{line} --wait 90s")
            start = time.monotonic()
            message = self.ask(node, f"{line} --wait 1s", UNAVAILABLE)
            self.assertGreaterEqual(time.monotonic() - start, 1)
            self.assertIn("timed out after 1s", message)
            self.assertIn(reason, message)
            self.assertFalse(waiting.done())
            action()
            return waiting.result()

    def test_health_waits_for_a_node_to_start_and_prints_one_result(self):
        (node,) = self.cluster(1, keeps_ports=True)
        node.kill()
        self.assertNotIn("timed out after", self.ask(node, "endpoint health", UNAVAILABLE))
        output = self.assert_waits_for(node.start, node, "endpoint health -o json", f"{node.http_port} is not ready")
        self.assertTrue(json.loads(output)["endpoints"][0]["healthy"])

    def test_node_status_waits_for_a_node_to_join(self):
        (first,) = self.cluster(1)
        second = self.node("n2", "--join", first.peer_address)
        self.assertIn("no node named 'n2'", self.ask(first, "node status n2", ERROR))
        output = self.assert_waits_for(second.start, first, "node status n2", "no node named 'n2'")
        self.assertRegex(output, r"n2 +active +alive")

    def test_stoppable_waits_until_the_cluster_can_lose_a_node(self):
        first, _, third = self.cluster(3)
        third.kill()
        self.assertRegex(self.ask(first, "node stoppable n3 --wait 90s"), r"n3 +true")
        self.assertRegex(self.ask(first, "node stoppable n2", ERROR), r"n2 +false +shard")
        output = self.assert_waits_for(third.start, first, "node stoppable -o json", "n2 is not stoppable")
        expected = [{"name": name, "stoppable": True, "reasons": []} for name in ("n1", "n2", "n3")]
        self.assertCountEqual(json.loads(output)["nodes"], expected)

    def test_security_commands_wait_for_every_node(self):
        first, _, third = self.cluster(3, keeps_ports=True)
        self.assertIn("security is not enabled", self.ask(first, "security status --wait 1ms", UNAVAILABLE))
        self.ask(first, "security enable")
        self.assertIn("TLS on 6 of 6 links", self.ask(first, "security status --wait 90s"))
        third.kill()
        self.ask(first, "node stoppable n3 --wait 90s")
        self.assertIn("a node is down", self.ask(first, "security status --wait 1ms", UNAVAILABLE))
        self.ask(first, "role grant monitor observe")
        self.assertIn("n3 does not have the newest rules", self.ask(first, "security status --wait 1ms", UNAVAILABLE))
        self.ask(first, "security require", CONFLICT)
        self.assertIn("logins are required", self.assert_waits_for(third.spawn, first, "security require", "n3"))

    def test_a_hung_node_does_not_extend_the_wait(self):
        (node,) = self.cluster(1)
        node.pause()
        self.addCleanup(node.resume)
        for line in ("endpoint health", "node status", "node stoppable", "security status"):
            start = time.monotonic()
            message = self.ask(node, f"{line} --wait 1s --command-timeout 20s", UNAVAILABLE)
            self.assertLess(time.monotonic() - start, 15, line)
            self.assertIn("timed out after 1s", message)
            self.assertNotIn("--command-timeout", message)

    def test_require_does_not_wait_on_an_open_cluster(self):
        (node,) = self.cluster(1)
        self.assertIn("security is not enabled", self.ask(node, "security require --wait 10s", CONFLICT))

    def test_node_status_only_warns_of_a_bad_time_as_released(self):
        (node,) = self.cluster(1)
        output = self.ask(node, "node status --wait soon")
        self.assertIn("warning: --wait must be a time", output)
        self.assertRegex(output, r"n1 +active")

    def test_a_missing_login_and_a_bad_time_fail_at_once(self):
        node = self.secured()
        self.assertNotIn("timed out", self.ask(node, "node stoppable --wait 1h", DENIED))
        for line in ("endpoint health", "node stoppable", "security status", "security require"):
            self.assertIn("--wait must be a time", self.ask(node, f"{line} --wait soon", USAGE))


if __name__ == "__main__":
    unittest.main()
