"""Clients see the same on etcd 3.7 and on kvstore through restarts and outages. go/check/scenarios.go has the steps."""

import concurrent.futures
import subprocess
import textwrap
import unittest

from harness.etcd_client import EtcdTestCase
from harness.etcd_peer import INSTALLED, addresses, etcd_cluster

LEASES_AND_LOCKS = """
    at the start: [created]
    after the outage: [service/0 service/1 service/2 service/abandoned]
    next event: [DELETE service/abandoned]
    it came after more than half a TTL: true
    one TTL later: [service/0 service/1 service/2]
    the lock's queue is the same: true
    waiters that have passed the holder: 0
    calls of the Lock service have failed: {}
    next holders: [mutex0 service1 mutex2 service3]
"""


def observe(scenario, nodes):
    """Runs a scenario, and stops and starts the nodes that it names. Returns: its other lines."""
    by_address, seen = {addresses([node]): node for node in nodes}, []
    command = [INSTALLED / "check", "scenario", scenario, addresses(nodes)]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen(command, text=True, **pipes) as client:
        try:
            for line in client.stdout:
                if not line.startswith("! "):
                    seen.append(line)
                    continue
                action, *named = line.split()[1:]
                for address in named:
                    getattr(by_address[address], "spawn" if action == "start" else action)()
                for address in named if action == "start" else ():
                    by_address[address].wait_ready()
                print("done", file=client.stdin, flush=True)
        finally:
            client.kill()
    return "".join(seen)


class Scenarios(EtcdTestCase):
    maxDiff = None

    def assert_both_show(self, scenario, expected, size=3):
        stores = {
            "etcd": self.enterContext(etcd_cluster(self.folder, size)),
            "kvstore": self.cluster(size, keeps_ports=True),
        }
        with concurrent.futures.ThreadPoolExecutor() as threads:
            runs = {name: threads.submit(observe, scenario, nodes) for name, nodes in stores.items()}
        for name, run in runs.items():
            with self.subTest(name):
                self.assertEqual(run.result(), textwrap.dedent(expected).lstrip())

    def test_idle_watchers_resume_after_a_rolling_restart(self):
        self.assert_both_show("rolling-restart", """
            at the start: [[created] [created] [created] [created]]
            after the restart: [[PUT config/a] [PUT config/a] [PUT config/a] [PUT config/a]]
            other keys: 603
        """)  # fmt: skip

    def test_only_a_watch_that_requires_a_leader_ends_without_a_majority(self):
        self.assert_both_show("watches-without-leader", f"""
            at the start: [[created] [created] [created] [created]]
            with hasleader: [ended: etcdserver: no leader]
            new watches of old revisions: [{" ".join(["[created PUT key/old]"] * 3)}]
            after the outage: [{" ".join(["[PUT key/new]"] * 6)}]
        """)  # fmt: skip

    def test_leases_and_waiting_locks_outlast_a_stop_of_all_nodes(self):
        self.assert_both_show("leases-without-nodes", LEASES_AND_LOCKS.format("true"))

    def test_leases_and_waiting_locks_outlast_a_lost_majority(self):
        self.assert_both_show("leases-without-majority", LEASES_AND_LOCKS.format("false"))

    def test_five_nodes_lose_their_leader_and_one_more(self):
        self.assert_both_show("lose-two", """
            at the start: [[created] [created]]
            survivor: [key/0 key/leased] members 5 health true
            survivor: [key/0 key/1 key/leased] members 5 health true
            survivor: [key/0 key/1 key/2 key/leased] members 5 health true
            events: [[PUT key/0 PUT key/1 PUT key/2] [PUT key/0 PUT key/1 PUT key/2]]
            on a node that has returned: [key/0 key/1 key/2 key/leased]
        """, size=5)  # fmt: skip


if __name__ == "__main__":
    unittest.main()
