"""What people load in one go through Redis clients: tens of megabytes, a million keys."""

import threading
import unittest

from harness.cluster import ClusterTestCase, leader_of
from harness.server import RedisError, encode_command

MANY = 1_000_000


class RedisBulk(ClusterTestCase):
    def load(self, client, count):
        """Returns: what EXEC answers to `count` values of 10 kB."""
        commands = [("MULTI",), *(("SET", f"key{i}", b"v" * 10_000) for i in range(count)), ("EXEC",)]
        return client.pipeline(commands)[-1]

    def test_one_transaction_of_80_megabytes_survives_a_crash(self):
        node = self.started("--default-engine", "memory")
        with node.redis(timeout=120) as client:
            self.assertEqual(self.load(client, 8_000), ["OK"] * 8_000)
        node.restart_after_kill()
        with node.redis(timeout=120) as client:
            self.assertEqual(client("DBSIZE"), 8_000)
            self.assertEqual(client("DEL", *(f"key{i}" for i in range(8_000))), 8_000)

    def test_a_cluster_says_what_it_takes(self):
        nodes = self.cluster(3)
        leader = self.reach(lambda: leader_of(nodes), "a leader")
        for node in (leader, next(node for node in nodes if node is not leader)):
            with node.redis(timeout=120) as client:
                self.assertRegex(str(self.load(client, 4_000)), "a cluster accepts at most .* divide it into several")
                self.assertEqual(client("DBSIZE"), 0)
                answer = self.load(client, 3_100)
                for _ in range(3):  # 30 MB can stall a leader on a busy machine
                    if "leadership was lost" in str(answer) or "the leader was replaced" in str(answer):
                        answer = self.load(client, 3_100)
                self.assertEqual(answer, ["OK"] * 3_100)
                self.eventually(lambda c=client: c("FLUSHDB"))
                keys = [b"%d" % i for i in range(100_001)]
                with self.assertRaisesRegex(RedisError, "100001 operations .* divide it into several"):
                    client("MSET", *(word for key in keys for word in (key, b"1")))
                client("MSET", *(word for key in keys[:1000] for word in (key, b"1")))
                self.assertEqual(client("DEL", *keys), 1000)

    def test_a_million_keys_in_one_command(self):
        node = self.started("--default-engine", "memory", "--default-history", "0")
        keys = [b"%d" % i for i in range(MANY)]
        with node.redis(timeout=120) as client:
            self.assertEqual(client("MSET", *(word for key in keys for word in (key, b"1"))), "OK")
            self.assertEqual(client("DBSIZE"), MANY)
            commands = [("MULTI",), *(("SET", key, b"1") for key in keys), ("EXEC",)]
            request = b"".join(encode_command(*words) for words in commands)
            # The server reads on while its replies are taken.
            sender = threading.Thread(target=client.send_raw, args=(request,))
            sender.start()
            self.assertEqual([client.read() for _ in commands][-1].count("OK"), MANY)
            sender.join()
            self.assertEqual(client("DEL", *keys, *keys), MANY)
            with self.assertRaisesRegex(RedisError, "divide it into several"):
                client("MSET", *(word for key in [*keys, *keys[:50_000]] for word in (key, b"1")))


if __name__ == "__main__":
    unittest.main()
