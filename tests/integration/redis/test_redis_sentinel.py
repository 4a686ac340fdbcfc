"""The Sentinel port, and nodes that close their connections. tests/conformance/redis has real libraries."""

import contextlib
import unittest

from harness.cluster import free_ports, leader_of, wait_settled
from harness.peer_links import Links
from harness.security import PLAIN, SecurityTestCase, grant
from harness.server import BROKEN_CONNECTION, Redis, RedisError

MASTER = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")


def serves(port):
    with contextlib.suppress(*BROKEN_CONNECTION), Redis(port) as client:
        return client("PING") == "PONG"
    return False


def named_port(node):
    with contextlib.suppress(RedisError, *BROKEN_CONNECTION), Redis(node.sentinel_port) as client:
        return int(client(*MASTER)[1])
    return None


class Sentinel(SecurityTestCase):
    def with_sentinel(self, name, *flags):
        [port] = free_ports(1)
        node = self.node(name, "--sentinel-addr", f"127.0.0.1:{port}", *flags)
        node.sentinel_port = port
        node.keep_ports()
        return node

    def three(self, *flags):
        self.links = self.enterContext(contextlib.closing(Links()))
        nodes = [self.with_sentinel(f"n{number}", *flags) for number in (1, 2, 3)]
        addresses = {node: self.links.add(node) for node in nodes}
        listed = ",".join(f"{node.name}={address}" for node, address in addresses.items())
        for node, address in addresses.items():
            node.flags += ["--initial-cluster", listed, "--advertise", address]
            node.spawn()
        for node in nodes:
            node.wait_ready()
        wait_settled(*nodes)
        return nodes

    def agreed_entry(self, nodes):
        """Waits until all of them name the same one of them."""

        def find():
            ports = {named_port(node) for node in nodes}
            return next((node for node in nodes if ports == {node.resp_port}), None)

        return self.reach(find, "one entry node")

    def test_the_entry_node_changes_when_it_is_killed_or_stopped_and_at_no_other_time(self):
        nodes = self.three()
        first = self.agreed_entry(nodes)
        others = [node for node in nodes if node is not first]
        subscriber = self.enterContext(Redis(others[0].sentinel_port))
        self.assertEqual(len(subscriber("SENTINEL", "SENTINELS", "mymaster")), 2)
        subscriber("SUBSCRIBE", "+switch-master")
        target = next(node for node in nodes if node is not leader_of(nodes))
        self.cli(first, "move-leader", target.name)
        others[1].kill()
        others[1].start()
        wait_settled(*nodes)
        self.assertIs(self.agreed_entry(nodes), first)

        first.kill()

        second = self.agreed_entry(others)
        event = f"mymaster 127.0.0.1 {first.resp_port} 127.0.0.1 {second.resp_port}"
        self.assertEqual(subscriber.read(), [b"message", b"+switch-master", event.encode()])
        first.start()
        self.assertIn(named_port(first), (None, second.resp_port))
        self.assertIs(self.agreed_entry(nodes), second)
        second.terminate()
        self.agreed_entry([node for node in nodes if node is not second])

    def test_a_node_that_is_cut_off_closes_its_connections_until_it_has_contact(self):
        nodes = self.three("--resp-close-isolated", "2s", "--cores", "2", "--connection-placement", "spread")
        entry = self.agreed_entry(nodes)
        others = [node for node in nodes if node is not entry]
        bystanders = [self.enterContext(Redis(node.resp_port)) for node in others]
        idle, subscriber, blocked = (self.enterContext(Redis(entry.resp_port)) for _ in range(3))
        watcher = self.enterContext(Redis(entry.sentinel_port))
        subscriber("SUBSCRIBE", "news")
        blocked.send_raw(b"BLPOP jobs 0\r\n")
        self.eventually(lambda: b"blocked_clients:1" in idle("INFO", "clients"))

        self.links.isolate(entry)

        for client in (idle, subscriber, blocked, watcher):
            self.assertRaises(BROKEN_CONNECTION, client.read)
        self.assertFalse(serves(entry.resp_port) or serves(entry.sentinel_port))
        self.assertEqual([entry.http("GET", path).status for path in ("/livez", "/readyz")], [200, 503])
        successor = self.agreed_entry(others)
        self.assertEqual([client("INCR", "n") for client in bystanders], [1, 2])
        self.links.isolate()
        self.eventually(lambda: serves(entry.resp_port))
        self.assertIs(self.agreed_entry(nodes), successor)

    def test_a_shard_without_a_leader_closes_no_connection(self):
        nodes = self.three("--resp-close-isolated", "1s")
        self.cli(nodes[0], "keyspace", "create", "redis/1", "--replication-factor", "1")
        holder = self.reach(lambda: leader_of(nodes, "redis/1"), "a leader")
        node = next(node for node in nodes if node is not holder)
        client = self.enterContext(Redis(node.resp_port))
        client("SELECT", 1)

        holder.kill()

        self.assertRaises(RedisError, client, "SET", "a", 1)  # after seconds of waiting for a leader
        self.assertEqual(client("PING"), "PONG")

    def test_the_port_has_the_logins_of_the_redis_port(self):
        node = self.with_sentinel("n1", *PLAIN).start()
        early = self.enterContext(Redis(node.sentinel_port))
        address = early(*MASTER)
        self.secure(node)
        self.add_user(node, "app", grant("read"))

        self.assertRaisesRegex(RedisError, "NOAUTH", early, *MASTER)
        self.assertRaisesRegex(RedisError, "NOAUTH", early, "SUBSCRIBE", "+switch-master")
        self.assertRaisesRegex(RedisError, "WRONGPASS", early, "AUTH", "app", "wrong")
        self.assertEqual(early.pipeline([("AUTH", "app", "app"), MASTER]), ["OK", address])
        self.admin(node, "DELETE", "/v1/security/users/app")
        self.assertRaisesRegex(RedisError, "NOAUTH", early, *MASTER)

    def test_a_client_that_reads_no_replies_cannot_fill_the_memory(self):
        node = self.with_sentinel("n1", *PLAIN).start()
        self.secure(node)
        client = self.enterContext(Redis(node.sentinel_port, timeout=1))

        with self.assertRaises(TimeoutError):
            for _ in range(100):
                client.send_raw(b"PING\r\n" * 200_000)

    def test_a_node_without_a_log_names_its_advertised_address(self):
        flags = ("--durability", "memory", "--advertise-resp", "cache.example:7000", "--sentinel-name", "cache")
        node = self.with_sentinel("n1", *flags).start()

        with Redis(node.sentinel_port) as client:
            self.assertEqual(client("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache"), [b"cache.example", b"7000"])

    def test_settings_that_cannot_work_are_refused(self):
        for flags, words in (
            (("--sentinel-name", "jobs"), "add --sentinel-addr"),
            (("--sentinel-addr", "0.0.0.0:26379"), "--insecure"),
            (("--sentinel-addr", "127.0.0.1:0", "--sentinel-name", "two words"), "letters, digits"),
        ):
            with self.subTest(flags):
                self.assert_refuses_to_start(self.server(*flags), 3, words)


if __name__ == "__main__":
    unittest.main()
