"""History, leases, watches and locks through outages. tests/conformance/etcd compares them with etcd's."""

import contextlib
import time
import unittest

from harness.etcd_client import EtcdTestCase, WatchStream

# A node used to give up on a shard after five seconds of silence and ten more without a leader.
GIVE_UP_SECONDS = 15


def sleep_until(moment):
    time.sleep(max(0, moment - time.monotonic()))  # duration: these rules are about time itself


class Outages(EtcdTestCase):
    def test_history_stays_until_it_is_compacted_and_doctor_names_the_command_for_an_older_keyspace(self):
        node = self.node("n1").start()
        self.etcd(node).Put(key=b"a")
        self.assertEqual(node.http("GET", "/v1/keyspaces/etcd").json()["history"], "3650d")
        self.assertNotIn("quiet watches", self.cli(node, "doctor"))

        self.cli(node, "keyspace", "change", "etcd", "--history", "1h")

        self.eventually(lambda: "`kvstore keyspace change etcd --history 3650d`" in self.cli(node, "doctor"))

    def test_a_restart_ends_a_native_lease_but_not_one_of_etcd(self):
        node = self.node("n1")
        node.keep_ports()
        client = self.etcd(node.start())
        lease = client.LeaseGrant(TTL=3).ID
        client.Put(key=b"registered", lease=lease)
        native = self.cli(node, "lease", "grant", "3s", "--keyspace", "etcd").split()[0]
        self.cli(node, "put", "native", "", "--lease", native, "--keyspace", "etcd")
        expiry = time.monotonic() + 3
        node.kill()
        sleep_until(expiry + 0.5)

        client = self.etcd(node.start())

        self.assertGreater(client.LeaseTimeToLive(ID=lease).TTL, 0)
        self.eventually(lambda: list(client.values()) == [b"registered"])
        self.assertEqual(next(client.LeaseKeepAlive([{"ID": lease}])).TTL, 3)
        self.eventually(lambda: not client.values())  # it still expires

    def test_watches_and_waiting_locks_outlast_a_lost_majority(self):
        nodes = self.cluster(3, keeps_ports=True)
        client, impatient = self.etcd(nodes[0]), self.etcd(nodes[0])
        impatient.metadata = [("hasleader", "true")]
        first = client.Put(key=b"a", value=b"1").header.revision
        streams = [self.enterContext(contextlib.closing(WatchStream(each, None))) for each in (client, impatient)]
        for stream in streams:
            stream.create(key=b"a")
        holder, waiter = (client.LeaseGrant(TTL=15).ID for _ in range(2))
        held = client.Lock(name=b"lock", lease=holder).key
        waiting = client.Lock(name=b"lock", lease=waiter, waits=False, timeout=None)
        self.eventually(lambda: len(client.values()) == 3)

        for node in nodes[1:]:
            node.kill()
        given_up = time.monotonic() + GIVE_UP_SECONDS
        late = self.enterContext(contextlib.closing(WatchStream(client, None)))
        self.assertTrue(late.create(key=b"a", start_revision=first).created)
        self.assertEqual(late.events(1)[0].kv.value, b"1")
        with self.fails("UNAVAILABLE", "no leader"):
            streams[1].receive()
        sleep_until(given_up + 1)
        for node in nodes[1:]:
            node.start()
        client.Put(key=b"a", value=b"2")

        for stream in (streams[0], late):
            self.assertEqual([event.kv.value for event in stream.events(1)], [b"2"])
        self.assertFalse(waiting.done())
        client.Unlock(key=held)
        self.assertEqual(waiting.result(30).key, b"lock/%x" % waiter)


if __name__ == "__main__":
    unittest.main()
