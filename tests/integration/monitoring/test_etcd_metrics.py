"""The series of etcd's standard alerts follow what happens in the cluster."""

import re
import subprocess
import unittest

import grpc
from harness.cluster import wait_settled
from harness.etcd_client import EtcdTestCase
from harness.metrics import scrape, total

# Those of etcd's contrib/mixin, but for the two that docs/reference/etcd.md lists as missing.
IN_ALERTS = (
    "etcd_server_has_leader", "etcd_server_leader_changes_seen_total", "etcd_server_proposals_failed_total",
    "etcd_disk_wal_fsync_duration_seconds_bucket", "etcd_mvcc_db_total_size_in_bytes",
    "etcd_server_quota_backend_bytes", "etcd_network_peer_round_trip_time_seconds_bucket",
    "etcd_network_peer_sent_failures_total", "grpc_server_handled_total", "grpc_server_handling_seconds_bucket",
)  # fmt: skip
PUT = {"grpc_service": "etcdserverpb.KV", "grpc_method": "Put", "grpc_type": "unary"}
WATCH = {"grpc_service": "etcdserverpb.Watch", "grpc_method": "Watch", "grpc_type": "bidi_stream"}


class EtcdMetrics(EtcdTestCase):
    def reaches(self, node, wanted, name, **labels):
        self.reach(lambda: total(node, name, **labels) == wanted, f"{name} {labels} = {wanted} on {node.name}")

    def assert_promtool_accepts(self, node):
        page = node.http("GET", "/metrics").data
        lint = subprocess.run(["promtool", "check", "metrics"], input=page, capture_output=True, check=False)
        # This released name keeps its unit.
        self.assertEqual([line for line in lint.stderr.splitlines() if b"clock_distance_milli" not in line], [])

    def test_calls_watches_leases_and_size_of_one_node(self):
        node = self.node("n1", "--cores", "2").start()
        self.assertEqual([name for name, _, _ in scrape(node) if re.match("etcd_|grpc_", name)], [])
        client = self.etcd(node)
        for number in range(3):
            client.Put(key=b"k%d" % number, value=b"v" * 500_000)
        self.assertRaises(grpc.RpcError, client.Put, key=b"k", lease=7)
        self.assertEqual(total(node, "grpc_server_handled_total", grpc_code="OK", **PUT), 3)
        self.assertEqual(total(node, "grpc_server_handled_total", grpc_code="NotFound", **PUT), 1)
        self.assertEqual(total(node, "grpc_server_handling_seconds_count", **PUT), 4)
        self.assertGreater(total(node, "grpc_server_handling_seconds_sum", **PUT), 0)
        self.assertEqual(total(node, "etcd_server_proposals_failed_total"), 0)
        self.assertGreaterEqual(total(node, "etcd_disk_wal_fsync_duration_seconds_count"), 3)
        self.reaches(node, 1, "etcd_server_is_leader")
        self.eventually(lambda: total(node, "etcd_mvcc_db_total_size_in_bytes") > 1_500_000)
        self.eventually(lambda: total(node, "etcd_server_quota_backend_bytes"))
        self.assertAlmostEqual(
            total(node, "etcd_server_quota_backend_bytes") / total(node, "kvstore_disk_free_bytes"), 1, delta=0.5
        )

        first, second = self.watch(client, key=b"a"), self.watch(client, key=b"b")
        added = first.create(key=b"c")
        leases = [client.LeaseGrant(TTL=600).ID for _ in range(2)]
        self.assertEqual([total(node, f"kvstore_etcd_{name}") for name in ("watch_streams", "watchers")], [2, 3])
        self.reaches(node, 2, "kvstore_etcd_leases")
        self.assert_promtool_accepts(node)
        first.send(cancel_request={"watch_id": added.watch_id})
        second.close()
        client.LeaseRevoke(ID=leases[0])
        for name in ("watch_streams", "watchers", "leases"):
            self.reaches(node, 1, f"kvstore_etcd_{name}")
        # A client that leaves must not look like a failure to the alerts.
        self.reaches(node, 1, "grpc_server_handled_total", grpc_code="Canceled", **WATCH)
        self.assertEqual(total(node, "grpc_server_handled_total", **WATCH), 1)
        self.assertEqual(total(node, "grpc_server_started_total", **WATCH), 2)

    def test_a_lost_leader_a_lost_majority_and_the_recovery(self):
        nodes = self.cluster(3, keeps_ports=True)
        self.etcd(nodes[0]).Put(key=b"a")
        wait_settled(*nodes)
        for node in nodes:
            self.reaches(node, 1, "etcd_server_has_leader")
        observer, other, leader = nodes
        client = self.etcd(observer)
        ids = {member.name: f"{member.ID:x}" for member in client.MemberList().members}
        client.MoveLeader(targetID=int(ids[leader.name], 16))  # so that balancing does not move it
        self.reaches(leader, 1, "etcd_server_is_leader")
        client.Put(key=b"b")
        self.eventually(lambda: set(IN_ALERTS) <= {name for name, _, _ in scrape(observer)})
        self.eventually(lambda: total(observer, "etcd_network_peer_round_trip_time_seconds_sum", To=ids[other.name]))
        self.assert_promtool_accepts(observer)

        def failures(node):
            return total(observer, "etcd_network_peer_sent_failures_total", To=ids[node.name])

        changes = total(observer, "etcd_server_leader_changes_seen_total")
        before = failures(leader), failures(other)
        leader.kill()
        self.eventually(lambda: total(observer, "etcd_server_leader_changes_seen_total") > changes)
        self.eventually(lambda: failures(leader) > before[0])
        self.assertEqual(failures(other), before[1])
        self.reaches(observer, 1, "etcd_server_has_leader")

        other.kill()
        self.reaches(observer, 0, "etcd_server_has_leader")
        self.assertEqual(total(observer, "etcd_server_is_leader"), 0)
        client.metadata = [("hasleader", "true")]
        self.assertRaises(grpc.RpcError, client.Put, key=b"c")
        self.assertEqual(total(observer, "etcd_server_proposals_failed_total"), 1)
        self.assertEqual(total(observer, "grpc_server_handled_total", grpc_code="Unavailable", **PUT), 1)

        other.start()
        self.reaches(observer, 1, "etcd_server_has_leader")


if __name__ == "__main__":
    unittest.main()
