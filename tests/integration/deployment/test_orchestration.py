"""What a StatefulSet and its operator need: equal flags on all nodes, rejoining, and safe stops."""

import base64
import socket
import time
import unittest
from typing import Any

from harness.cluster import ClusterNode, free_ports, status, voters
from harness.quorum import QuorumTestCase
from harness.server import ERROR, OK, clean_environment

MEMBERS = "/v1/cluster/members"


class Orchestration(QuorumTestCase):
    def pods(self, count: int, founders: int, *flags: str) -> list[ClusterNode]:
        ports = free_ports(count)
        listed = ",".join(f"p{i}=127.0.0.1:{ports[i]}" for i in range(founders))
        shared = ["--initial-cluster", listed, "--join", ",".join(f"127.0.0.1:{port}" for port in ports), *flags]
        return [self.node(f"p{i}", *shared, port=port) for i, port in enumerate(ports)]

    def start_all(self, nodes: list[ClusterNode]) -> list[ClusterNode]:
        for node in nodes:
            node.spawn()
        return [node.wait_ready() for node in nodes]

    def numbers(self, node: ClusterNode) -> dict[str, int]:
        return {one["name"]: one["id"] for one in node.http("GET", MEMBERS).json().get("members", [])}

    def verdict(self, node: ClusterNode, name: str) -> Any:
        return node.http("GET", f"{MEMBERS}/{name}/stoppable").json()

    def test_a_removed_node_stays_out_while_it_runs_and_rejoins_at_a_start(self) -> None:
        a, b, c, d = self.start_all(self.pods(4, 3, "--rejoin"))
        self.wait_connected(a, d)
        self.cli(a, "put", "city", "Utrecht")
        self.cli(a, "node", "decommission", "p3")
        self.eventually(lambda: "at its next start" in d.log())
        self.assertNotIn("p3", self.numbers(a))
        d.kill()
        # As after a crash in the middle of the move.
        (d.data_dir / "wal").rename(d.data_dir / "removing/wal")
        self.assertEqual(status(d.start())["node_number"], 5)
        self.assertEqual(len(list(d.data_dir.glob("removed-*/wal"))), 1)

        self.eventually(lambda: self.verdict(a, "p1").get("stoppable"))
        b.terminate()
        self.eventually(lambda: a.http("DELETE", f"{MEMBERS}/2").status == 200, seconds=90)
        self.wait_connected(a, c, d)
        b.spawn()
        self.eventually(lambda: self.numbers(a).get("p1") == 6)
        self.assertTrue(b.is_running())
        self.assertEqual(self.cli(d, "get", "city").strip(), "Utrecht")

    def test_a_removed_node_keeps_its_data_once_it_is_recovered(self) -> None:
        a, b = self.start_all(self.pods(2, 2, "--rejoin"))
        self.wait_healthy(a, b)
        self.wait_replicas(a, b)
        self.cli(a, "put", "city", "Utrecht")
        a.kill()
        b.kill()
        moved = a.data_dir / "removing/shards"
        moved.mkdir(parents=True)
        self.assertIn("move them back", self.recover(a, "--yes", expect=ERROR))
        moved.rmdir()
        self.recover(a, "--yes")
        a.start()
        self.eventually(lambda: a.http("GET", "/v1/keys/city").status == 200)

    def test_a_sole_founder_with_an_empty_volume_founds_no_second_cluster(self) -> None:
        a, b, _ = self.start_all(self.pods(3, 1))
        self.eventually(lambda: self.verdict(b, "p0").get("stoppable"))
        self.cli(a, "put", "city", "Utrecht")
        a.terminate()
        a.data_dir = a.folder / "empty"
        self.assertEqual(self.cli(a.start(), "get", "city").strip(), "Utrecht")

    def test_a_node_is_stoppable_while_every_shard_and_ring_can_do_without_it(self) -> None:
        a, _, c = nodes = self.cluster(3)
        self.eventually(lambda: self.verdict(a, "n2") == {"stoppable": True, "reasons": []})
        self.assertEqual(a.http("GET", f"{MEMBERS}/n9/stoppable").status, 404)
        self.create(nodes)
        self.eventually(lambda: self.verdict(a, "n3").get("stoppable"))
        c.terminate()
        self.assertFalse(self.verdict(a, "n2")["stoppable"])
        for what in ("shard 1", "quorum keyspace 'redis/1'"):
            reason = f"{what} would have 1 of 3 replicas and needs 2; n3 does not respond"
            self.eventually(lambda: reason in self.verdict(a, "n2")["reasons"])
        self.eventually(lambda: self.verdict(a, "n3")["stoppable"])
        c.start()
        self.eventually(lambda: self.verdict(a, "n2")["stoppable"])

    def test_a_node_in_its_shutdown_delay_does_not_count_for_another_stop(self) -> None:
        a, _, c = self.cluster(3, "--shutdown-delay", "10m")
        self.eventually(lambda: self.verdict(a, "n2").get("stoppable"))
        c.process.terminate()
        reason = "shard 1 would have 1 of 3 replicas and needs 2; n3 is stopping or does not respond"
        for asked in (a, c):
            self.eventually(lambda: reason in self.verdict(asked, "n2").get("reasons", []))

    def test_a_learner_takes_replicas_only_once_it_is_promoted(self) -> None:
        first = self.node("n1").start()
        learner = self.node("n2", "--learner", "--join", first.peer_address).start()
        self.cli(learner, "put", "city", "Utrecht")
        self.assertEqual(first.http("GET", MEMBERS).json()["members"][1]["role"], "learner")
        self.cli(first, "member", "promote", "n2")
        self.eventually(lambda: voters(first) == [1, 2])

    def test_without_an_id_the_data_directory_names_the_node_and_then_the_host(self) -> None:
        self.started("--id", "web7").terminate()
        self.assertEqual(status(self.started())["node_id"], "web7")
        host, address = socket.gethostname(), f"127.0.0.1:{free_ports(1)[0]}"
        flags = ("--initial-cluster", f"{host}={address}", "--peer-addr", address)
        pod = self.node("pod")
        pod.flags = list(flags)
        self.assertEqual(status(pod.start())["node_id"], host)

    def test_a_stopping_node_serves_on_for_its_delay(self) -> None:
        node = self.started("--shutdown-delay", "10m")
        node.process.terminate()
        self.eventually(lambda: "delaying the shutdown" in node.log())
        answers = [node.http("GET", path).status for path in ("/readyz", "/livez", "/v1/keys")]
        self.assertEqual(answers, [503, 200, 200])
        node.kill()
        node.start("--shutdown-delay", "1s")
        began = time.monotonic()
        self.assertEqual(node.terminate(), OK)
        self.assertGreaterEqual(time.monotonic() - began, 0.9)

    def test_nodes_with_certificates_start_secured_together(self) -> None:
        authority = self.folder / "authority"
        self.offline("cert", "create-ca", "--dir", authority)
        self.offline("cert", "create-ca", "--dir", authority, "--overwrite", expect=ERROR)
        (self.folder / "password").write_text("correct-horse\n")
        nodes = self.pods(4, 3, "--security-bootstrap", "always", "--security-plain-clients", "allow")
        for node in nodes:
            for _ in range(2):
                self.offline(
                    "cert", "create-node", node.name, "--dir", node.folder, "--ca-dir", authority, "--overwrite"
                )
            node.flags += [f"--tls-cert={node.name}.crt", f"--tls-key={node.name}.key", f"--tls-ca={authority}/ca.crt"]
            node.environment = lambda: clean_environment() | {"KVSTORE_PASSWORD_FILE": "../password"}
        login = {"Authorization": "Basic " + base64.b64encode(b"admin:correct-horse").decode()}
        for node in self.start_all(nodes):
            self.assertEqual(node.http("GET", "/v1/keys").status, 401)
            self.eventually(lambda: node.http("GET", "/v1/keys", headers=login).status == 200)


if __name__ == "__main__":
    unittest.main()
