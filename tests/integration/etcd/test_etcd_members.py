"""etcd's member list and health probes. tests/conformance/etcd has the larger clusters."""

import unittest

from harness.cluster import wait_settled
from harness.etcd_client import ALL, EtcdTestCase
from harness.security import grant

DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")
LIVENESS = (
    "/health?serializable=true", "/health?exclude=NOSPACE&serializable=true", "/livez", "/livez/serializable_read",
    "/readyz/serializable_read", "/readyz/data_corruption", "/readyz?exclude=linearizable_read",
)  # fmt: skip
READINESS = ("/health", "/health?serializable=false", "/readyz/linearizable_read", "/readyz?exclude=data_corruption")


class Members(EtcdTestCase):
    def assert_probes(self, node, targets, status):
        for target in targets:
            self.eventually(lambda target=target: node.http("GET", target, None, {"Host": "pod"}).status == status)

    def test_five_voters_survive_two_failures_and_stay_live_after_a_third(self):
        nodes = self.cluster(5)
        client = self.etcd(nodes[4])
        client.Put(key=b"a")
        wait_settled(*nodes)
        self.assertEqual(len(client.voters()), 5)
        self.assertEqual(nodes[4].http("GET", "/v1/keyspaces/etcd").json()["replication_factor"], 5)

        for node in nodes[:2]:
            node.kill()
        for node in nodes[2:]:
            self.assert_probes(node, READINESS, 200)
        client.Put(key=b"b")

        nodes[2].kill()
        self.assert_probes(nodes[4], READINESS, 503)
        self.assert_probes(nodes[4], LIVENESS, 200)

    def test_a_header_has_the_term_of_a_new_leader_at_once(self):
        nodes = self.cluster(3)
        self.etcd(nodes[0]).Put(key=b"a")
        wait_settled(*nodes)
        before = self.etcd(nodes[0]).Status()
        *followers, leader = sorted(nodes, key=lambda node: self.etcd(node).Status().header.member_id == before.leader)
        client, other = (self.etcd(node) for node in followers)

        def has_new_leader():
            client.Range(key=b"a", serializable=True)
            return other.Status().raftTerm > before.raftTerm

        leader.kill()
        self.eventually(has_new_leader)
        client.Put(key=b"b")

        self.assertGreater(client.Put(key=b"c").header.raft_term, before.raftTerm)

    def test_nodes_beyond_a_chosen_factor_are_learners_and_report_the_outage(self):
        nodes = self.cluster(3, "--replication-factor", "1")
        voters = self.etcd(nodes[0]).voters()
        self.assertEqual(len(voters), 1)
        *learners, voter = sorted(nodes, key=lambda node: node.name in voters)
        for node in nodes:
            self.assertEqual(self.etcd(node).Status().isLearner, node in learners)
            self.assert_probes(node, ["/readyz/non_learner"], 200 if node is voter else 503)
            self.assert_probes(node, READINESS, 200)

        voter.kill()
        for node in learners:
            self.assertEqual(node.http("GET", "/health").json(), {"health": "false", "reason": "RAFT NO LEADER"})

    def test_only_the_default_factor_lets_five_nodes_shrink(self):
        nodes = self.cluster(5)
        node = nodes[0]
        self.etcd(node).Put(key=b"a")
        self.cli(node, "keyspace", "change", "etcd", "--replication-factor", "5")
        self.assertIn("needs 5 replicas", self.cli(node, "node", "decommission", "n5", expect=6))

        for chosen, kept in (({}, 3), ({"replication_factor": 5}, None), ({}, 3)):
            self.eventually(lambda: node.http("DELETE", "/v1/keyspaces/etcd").status == 404)
            created = node.http("POST", "/v1/keyspaces", {"name": "etcd", "etcd": True, **chosen}).json()
            self.assertEqual((created["replication_factor"], created.get("replication_factor_min")), (5, kept))
        self.cli(node, "keyspace", "change", "etcd", "--history", "2h")
        self.cli(node, "node", "decommission", "n5")

    def test_probes_create_no_keyspace_and_can_exclude_the_space_alarm(self):
        node = self.node("n1", "--default-engine", "memory").start()
        answer = node.http("GET", "/readyz/linearizable_read?verbose")
        self.assertEqual(answer.data, b"[+]linearizable_read ok\nok\n")
        self.assert_probes(node, LIVENESS + READINESS, 200)
        for target in ("/v1/keyspaces/etcd", "/livez/linearizable_read"):
            self.assertEqual(node.http("GET", target).status, 404)

        self.etcd(node).Put(key=b"a", value=b"v" * 2_000_000)
        with node.redis() as redis:
            redis("CONFIG", "SET", "maxmemory", "1mb")
        self.eventually(lambda: node.http("GET", "/health").json()["reason"] == "ALARM NOSPACE")
        self.assert_probes(node, ["/health?exclude=CORRUPT&exclude=NOSPACE", "/livez/serializable_read"], 200)


class Permissions(EtcdTestCase):
    def client_of(self, node, header):
        client = self.etcd(node)
        client.metadata = [("authorization", header["Authorization"])]
        return client

    def test_maintenance_calls_need_no_permission_on_keys_whatever_others_do(self):
        node = self.secured()
        root = self.client_of(node, self.admins[node])
        observer = self.client_of(node, self.add_user(node, "watcher", {"verbs": ["observe"]}))
        operator = self.client_of(node, self.add_user(node, "mover", {"verbs": ["operate"]}))
        stranger = self.client_of(node, self.add_user(node, "stranger", grant("read")))
        for _ in ("before any other call", "right after one"):
            for client in (observer, operator):
                self.assertEqual(client.voters(), {"n1"})
                self.assertEqual((client.Status().leader, list(client.Alarm().alarms)), (1, []))
            operator.MoveLeader(targetID=1)
            with self.fails(*DENIED):
                observer.MoveLeader(targetID=1)
            with self.fails(*DENIED):
                stranger.MemberList()
            lease = root.LeaseGrant(TTL=600).ID
        for name, request in (
            ("Range", {"key": b"a"}),
            ("Range", ALL | {"count_only": True}),
            ("Put", {"key": b"a"}),
            ("DeleteRange", ALL),
            ("Txn", {"compare": [{"key": b"a"}]}),
            ("Compact", {"revision": 1}),
            ("HashKV", {}),
            ("Leader", {"name": b"a"}),
            ("LeaseGrant", {"TTL": 5}),
            ("LeaseRevoke", {"ID": lease}),
            ("LeaseTimeToLive", {"ID": lease}),
            ("LeaseLeases", {}),
            ("RoleGet", {"role": "of-stranger"}),
            ("Begin", {}),
            ("Cancel", {}),
        ):
            for client in (observer, operator):
                with self.subTest(name), self.fails(*DENIED):
                    getattr(client, name)(**request)
        with self.fails(*DENIED):
            next(operator.LeaseKeepAlive([{"ID": lease}]))
        self.assertIn(DENIED[1], self.stream(operator).create(**ALL).cancel_reason)
        self.assertEqual(node.http("GET", "/health").status, 200)


if __name__ == "__main__":
    unittest.main()
