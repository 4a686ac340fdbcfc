"""Wall clocks that are wrong and are set right: keys end when their clients said, all the same."""

import time
import unittest

from harness.chaos.clock import Clock, build as build_clock
from harness.chaos.disks import NotHere
from harness.cluster import ClusterTestCase, leader_of, metric
from harness.feeds import Site
from harness.security import PLAIN
from harness.server import clean_environment

HOUR = 3600
MONTH = 30 * 24 * HOUR


class ClocksThatWereWrong(ClusterTestCase):
    def setUp(self):
        super().setUp()
        try:
            self.library = build_clock(self.folder)
        except NotHere as why:
            self.skipTest(str(why))

    def give_clock(self, node):
        """Starts of `node` from now on have a clock that the test sets."""
        node.clock = Clock(self.library, self.folder, getattr(node, "name", "alone"))
        node.environment = lambda: clean_environment() | node.clock.environment()
        return node

    def node(self, name, *flags, port=None):
        return self.give_clock(super().node(name, *flags, port=port))

    def assert_ttl(self, client, key, seconds, since):
        """`key` got a TTL of `seconds` after the monotonic time `since`."""
        left = client("TTL", key)
        self.assertIn(left, range(seconds - 5 - int(time.monotonic() - since), seconds + 1))

    def write_with_wrong_clock(self, node, seconds):
        node.clock.set_ahead(seconds)
        time.sleep(0.05)  # duration: the clock is wrong for this long before the write
        with node.redis() as client:
            client("SET", "stamped", "wrong")
        node.clock.set_ahead(0)
        time.sleep(0.05)  # duration: the clock is right for this long before the next request

    def test_a_node_that_restarts_while_all_clocks_jump_ends_no_key(self):
        nodes = self.cluster(3)
        # Nodes must know each other's clocks before the jump: three rounds of pings to two peers.
        self.reach(lambda: all(metric(node, "kvstore_rpc_ping_seconds_count") >= 6 for node in nodes), "pings")
        leader = self.reach(lambda: leader_of(nodes), "a leader")
        follower = next(node for node in nodes if node is not leader)
        self.eventually(lambda: leader.http("PUT", "/v1/keys/k", {"value": "v", "ttl_seconds": 600}).status < 300)
        for node in nodes:
            node.clock.set_ahead(HOUR)
        follower.restart_after_kill()
        for _ in range(15):
            self.assertNotEqual(follower.http("GET", "/v1/keys/k").status, 404)
            time.sleep(0.2)  # duration: the key must not expire in these 3 s

    def test_a_node_of_a_secured_cluster_starts_with_a_clock_that_is_a_day_off(self):
        site = Site(*self.cluster(3, *PLAIN))
        site.secure()
        node = site.nodes[2]
        for seconds in (24 * HOUR, -24 * HOUR):
            node.kill()
            node.clock.set_ahead(seconds)
            node.start()
            self.eventually(lambda: node.http("PUT", "/v1/keys/k", {"value": "v"}, site.login).status < 300, 20)

    def test_an_only_copy_that_restarts_ahead_of_the_others_ends_no_key(self):
        nodes, path = self.cluster(3), "/v1/keys/k?keyspace=once"
        self.cli(nodes[0], "keyspace", "create", "once", "--replication-factor", "1")
        holder = self.reach(lambda: leader_of(nodes, "once"), "a leader")
        self.eventually(lambda: holder.http("PUT", path, {"value": "v", "ttl_seconds": 600}).status < 300)
        holder.terminate()
        holder.clock.set_ahead(HOUR)
        holder.start()
        self.eventually(lambda: holder.http("GET", path).status == 200)

    def test_a_lock_is_free_in_time(self):
        node = self.give_clock(self.server()).start()
        self.write_with_wrong_clock(node, HOUR)
        with node.redis() as client:
            begin = asked = time.monotonic()
            self.assertEqual(client("SET", "lock", "me", "EX", 2, "NX"), "OK")
            # The span starts between `begin` and `taken`, however long the machine stalls.
            taken = time.monotonic()
            while client("SET", "lock", "you", "EX", 2, "NX") is None:
                self.assertLess(asked - taken, 4)
                time.sleep(0.02)  # duration: paces the attempts while the TTL passes
                asked = time.monotonic()
            self.assertGreater(time.monotonic() - begin, 1.9)

    def test_a_span_outlives_a_clock_that_jumps(self):
        node = self.give_clock(self.server()).start()
        with node.redis() as client:
            begin = time.monotonic()
            client("SET", "k", "v", "EX", 60)
            self.write_with_wrong_clock(node, HOUR)
            self.assertEqual(client("GET", "k"), b"v")
            self.assert_ttl(client, "k", 60, begin)

    def test_a_date_is_judged_by_the_clock_of_now(self):
        node = self.give_clock(self.server())
        node.clock.set_ahead(MONTH)
        node.start()
        with node.redis() as client:
            client("SET", "stamped", "a month ahead")
        node.terminate()
        node.clock.set_ahead(0)
        node.start()
        begin, date = time.monotonic(), int(time.time()) + HOUR
        with node.redis() as client:
            client("SET", "c", "v", "EXAT", date)
            self.assertEqual(client("GET", "c"), b"v")
            self.assertEqual(client("EXPIRETIME", "c"), date)
            self.assert_ttl(client, "c", HOUR, begin)
            begin = time.monotonic()
            client("SET", "d", "v", "EX", 2)
            time.sleep(1)  # duration: half of the TTL
            if client("GET", "d") != b"v":
                self.assertGreater(time.monotonic() - begin, 1.9, "the key ended early")
            time.sleep(1.5)  # duration: the rest of the TTL
            self.assertIsNone(client("GET", "d"))

    def test_a_span_through_a_follower_is_counted_by_the_leader(self):
        nodes = self.cluster(3)
        leader = self.reach(lambda: leader_of(nodes), "a leader")
        self.write_with_wrong_clock(leader, HOUR)
        for node in nodes:
            with node.redis() as client:
                begin = time.monotonic()
                client("SET", f"s-{node.name}", "v", "EX", 600)
                self.assertEqual(client("GET", f"s-{node.name}"), b"v")
                self.assert_ttl(client, f"s-{node.name}", 600, begin)

    def test_a_node_with_a_wrong_clock_leads_nothing_and_says_so(self):
        nodes = self.cluster(3)
        wrong = self.reach(lambda: leader_of(nodes), "a leader")
        wrong.clock.set_ahead(-HOUR)
        other = self.eventually(lambda: leader_of([node for node in nodes if node is not wrong]))
        self.assertIsNot(other, wrong)
        self.eventually(lambda: "clock is far from" in wrong.log())
        self.wait_healthy(wrong)
        ready = wrong.http("GET", "/readyz")
        self.assertEqual(ready.status, 200)
        self.assertIn("behind the other nodes", ready.data.decode())
        self.eventually(lambda: abs(metric(wrong, "kvstore_clock_distance_milliseconds") + HOUR * 1000) < 500)

        def told(node):
            members = other.http("GET", "/v1/cluster/members").json()["members"]
            return next((m["disk"], m.get("clock")) for m in members if m["name"] == node.name)

        self.eventually(lambda: told(wrong) == ("ok", "wrong"))
        self.assertEqual(told(other), ("ok", None))
        with wrong.redis() as client:
            begin = time.monotonic()
            client("SET", "k", "v", "EX", 60)
            self.assert_ttl(client, "k", 60, begin)
            begin, date = time.monotonic(), int(time.time()) + 60
            client("SET", "dated", "v", "EXAT", date)
            self.assert_ttl(client, "dated", 60, begin)

        wrong.clock.set_ahead(0)
        self.eventually(lambda: "agrees with the others' again" in wrong.log())


if __name__ == "__main__":
    unittest.main()
