"""What probes and balancers hear of a node from its first second to its last."""

import signal
import time
import unittest

from harness.cluster import ClusterTestCase, free_ports, metric


class Health(ClusterTestCase):
    def test_a_founder_that_waits_for_others_is_alive_and_not_ready(self):
        http_port, port, absent = free_ports(3)
        listed = f"n1=127.0.0.1:{port},n2=127.0.0.1:{absent}"
        first = self.node("n1", "--initial-cluster", listed, port=port)
        first.spawn("--http-addr", f"127.0.0.1:{http_port}")

        def ask(path):
            return first.http("GET", path, port=http_port)

        self.eventually(lambda: ask("/livez").status == 200)
        self.eventually(lambda: b"waiting for the other nodes" in ask("/readyz").data)
        self.assertEqual(ask("/readyz").status, 503)
        self.assertEqual(ask("/v1/keys/a").json()["effect"], "none")

    def test_a_node_without_a_majority_is_not_ready_and_shows_what_it_knows(self) -> None:
        survivor, *others = nodes = self.cluster(3)
        self.wait_replicas(*nodes)
        self.wait_healthy(*nodes)
        for node in others:
            node.kill()

        self.eventually(lambda: survivor.http("GET", "/readyz").status == 503)

        self.eventually(lambda: metric(survivor, "kvstore_shards_without_leader") == 2)
        self.assertIn("n3", self.cli(survivor, "node", "status"))

    def test_whoever_watches_learns_of_a_stop_before_the_ports_close(self):
        node = self.started()
        heard = []
        # The node serves on for twice the longer of the last two pauses, unless that has passed already.
        for pause in (0, 0, 0, 2.5):
            time.sleep(pause)  # duration: the probe interval, from which the node derives its delay
            heard.append(node.http("GET", "/readyz").status)

        node.process.send_signal(signal.SIGTERM)
        # Probes that overtook the signal would shorten that time.
        self.eventually(lambda: "delaying the shutdown" in node.log())
        heard.append(node.http("GET", "/readyz").status)

        self.assertEqual(heard, [200] * 4 + [503])
        self.assertEqual(node.process.wait(30), 0)


if __name__ == "__main__":
    unittest.main()
