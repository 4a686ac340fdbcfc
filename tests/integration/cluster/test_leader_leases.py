"""Leader leases with real processes. The rules are tested in src/replication/strong/leader_leases_test.cc."""

import unittest

from harness.cluster import ClusterTestCase, leader_of, metric
from harness.server import encode_command

READS = 500


class LeaderLeases(ClusterTestCase):
    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(3, "--cluster-leader-leases")
        with self.nodes[0].redis() as client:
            client("SET", "key", "old")

    def test_reads_on_the_leader_send_no_messages(self):
        def frames_per_read():
            leader = leader_of(self.nodes)
            with leader.redis() as client:
                before = metric(leader, "kvstore_rpc_frames_sent_total")
                self.assertEqual({client("GET", "key") for _ in range(READS)}, {b"old"})
                return (metric(leader, "kvstore_rpc_frames_sent_total") - before) / READS

        # Without a lease, each read takes two frames. A leader that waits for a CPU drops its lease for a moment.
        self.reach(lambda: frames_per_read() < 1, "reads by a lease")

    def test_a_leader_that_was_paused_serves_no_stale_read(self):
        paused = leader_of(self.nodes)
        others = [node for node in self.nodes if node is not paused]
        with paused.redis(timeout=60) as waiting, others[0].redis(timeout=60) as writer:
            self.assertEqual(waiting("GET", "key"), b"old")
            paused.pause()
            self.reach(lambda: leader_of(others), "another leader")
            self.reach(lambda: writer.pipeline([("SET", "key", "new")]) == ["OK"], "a write")
            waiting.send_raw(encode_command("GET", "key"))
            paused.resume()

            self.assertNotEqual(waiting.read(), b"old")


if __name__ == "__main__":
    unittest.main()
