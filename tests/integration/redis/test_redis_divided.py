"""Redis clients on a database of several shards, through every node of a cluster at once."""

import concurrent.futures
import random
import time
import unittest
from collections.abc import Callable

from harness.cluster import ClusterNode, ClusterTestCase
from harness.server import Redis, RedisError
from harness.threads import in_threads

KEYS = ("a", "h", "p", "u")  # one in each shard
SECONDS = 1.5
ROUNDS_MIN = 20


class DividedCase(ClusterTestCase):
    def divided(self, count: int, *flags: str) -> list[ClusterNode]:
        nodes: list[ClusterNode] = self.cluster(count, "--default-engine", "memory", *flags)
        self.cli(nodes[0], "keyspace", "create", "redis/1", "--split-at", "g,n,t")
        self.wait_healthy(*nodes)
        return nodes

    def client(self, node: ClusterNode) -> Redis:
        redis: Redis = node.redis()
        self.addCleanup(redis.close)
        redis("SELECT", 1)
        return redis

    def repeat_together(self, nodes: list[ClusterNode], *actions: Callable[[Redis], None]) -> None:
        """Repeats each action on a connection of its own. TRYAGAIN promises that nothing was done."""
        end = time.monotonic() + SECONDS

        def repeat(action: Callable[[Redis], None], redis: Redis) -> None:
            rounds = 0
            while rounds < ROUNDS_MIN or time.monotonic() < end:
                try:
                    action(redis)
                    rounds += 1
                except RedisError as error:
                    if not str(error).startswith("TRYAGAIN") or time.monotonic() > end + 60:
                        raise

        clients = [self.client(nodes[i % len(nodes)]) for i in range(len(actions))]
        in_threads(len(actions), lambda i: repeat(actions[i], clients[i]))

    def check_no_mixture(self, nodes: list[ClusterNode]) -> None:
        def write(redis: Redis) -> None:
            value = random.getrandbits(60)
            redis("MSET", *(word for key in random.sample(KEYS, len(KEYS)) for word in (key, value)))

        def delete(redis: Redis) -> None:
            self.assertIn(redis("DEL", *KEYS), (0, len(KEYS)))

        def read(redis: Redis) -> None:
            values = redis("MGET", *KEYS)
            self.assertEqual(len(set(values)), 1, values)
            self.assertIn(redis("EXISTS", *KEYS), (0, len(KEYS)))

        self.repeat_together(nodes, write, write, delete, read, read, read)


class SharedCluster(DividedCase):
    nodes: list[ClusterNode]

    @classmethod
    def setUpClass(cls) -> None:
        holder = DividedCase()
        holder.setUp()
        cls.addClassCleanup(holder.doCleanups)
        cls.nodes = holder.divided(3)

    def tearDown(self) -> None:
        for node in self.nodes:
            node.check_no_crash()
        self.eventually(lambda: self.client(self.nodes[0])("FLUSHDB"))

    def test_mget_never_shows_half_of_an_mset_on_a_cluster(self) -> None:
        self.check_no_mixture(self.nodes)

    def test_transfers_under_watch_keep_the_sum(self) -> None:
        nodes = self.nodes
        self.client(nodes[0])("MSET", *(word for key in KEYS for word in (key, 100)))
        outcomes = []

        def transfer(redis: Redis) -> None:
            source, target = random.sample(KEYS, 2)
            redis("WATCH", source, target)
            had = [int(redis("GET", key)) for key in (source, target)]
            amount = random.randint(1, 9)
            redis.pipeline([("MULTI",), ("SET", source, had[0] - amount), ("SET", target, had[1] + amount)])
            outcomes.append(redis("EXEC"))

        def audit(redis: Redis) -> None:
            redis.pipeline([("MULTI",), *(("GET", key) for key in KEYS)])
            self.assertEqual(sum(map(int, redis("EXEC"))), 100 * len(KEYS))

        self.repeat_together(nodes, transfer, transfer, transfer, audit)

        audit(self.client(nodes[1]))
        self.assertIn(["OK", "OK"], outcomes)

    def test_a_key_that_is_renamed_over_shards_is_always_in_one_place(self) -> None:
        nodes = self.nodes
        self.client(nodes[0])("SET", KEYS[0], "token")

        def move(redis: Redis) -> None:
            redis.pipeline([("RENAME", *random.sample(KEYS, 2))])

        def look(redis: Redis) -> None:
            self.assertEqual(redis("EXISTS", *KEYS), 1)

        self.repeat_together(nodes, move, move, look, look)

    def test_a_request_that_is_sent_to_every_node_happens_once(self) -> None:
        clients = [self.client(node) for node in self.nodes]
        for number in range(1, 6):
            commands = [("CLIENT", "REQUEST", f"r{number}"), ("MULTI",), ("INCR", "a"), ("INCR", "u"), ("EXEC",)]
            for redis in clients:
                self.assertEqual(redis.pipeline(commands)[-1], [number, number])
        self.assertEqual(clients[0]("MGET", "a", "u"), [b"5", b"5"])


class RedisDivided(DividedCase):
    def test_a_script_may_name_more_than_it_could_read(self) -> None:
        redis = self.client(self.divided(1, "--limits-command-bytes-max", "16MiB")[0])
        for key in KEYS:
            redis("SET", key, bytes(5 << 20))

        self.assertEqual(redis("EVAL", "return redis.call('STRLEN', KEYS[1])", 4, *KEYS), 5 << 20)

    def test_mget_never_shows_half_of_an_mset_on_one_core(self) -> None:
        self.check_no_mixture(self.divided(1, "--cores", "1"))

    def test_mget_never_shows_half_of_an_mset_on_several_cores(self) -> None:
        self.check_no_mixture(self.divided(1, "--cores", "3", "--connection-placement", "spread"))

    def test_a_transaction_that_waits_for_a_lock_outlasts_a_move_of_the_leader(self) -> None:
        nodes = self.divided(3)
        self.wait_replicas(*nodes, keyspace="redis/1")

        def move() -> None:
            for node in nodes:
                self.cli(node, "move-leader", node.name)

        def write(redis: Redis) -> set[str]:
            answers = set()
            while not moves.done():
                answers.add(str(redis.pipeline([("MSET", *(word for key in KEYS for word in (key, 1)))])[0]))
            return answers

        with concurrent.futures.ThreadPoolExecutor(13) as pool:
            moves = pool.submit(move)
            answers = set().union(*pool.map(write, [self.client(node) for node in nodes * 4]))
        moves.result()
        self.assertEqual({answer for answer in answers if not answer.startswith("TRYAGAIN")}, {"OK"})

    def test_a_transaction_that_returns_too_much_says_so_and_shows_no_empty_value(self) -> None:
        redis = self.client(self.divided(1)[0])
        value = bytes(8 << 20)
        redis("SET", "u", value)
        reply = redis.pipeline([("MULTI",), ("GET", "a"), *[("GET", "u")] * 9, ("EXEC",)])[-1]
        replies = reply[1:] if isinstance(reply, list) else [reply]
        self.assertEqual([one for one in replies if not isinstance(one, RedisError) and one != value], [])
        self.assertIsInstance(replies[-1], RedisError)

    def test_del_takes_any_number_of_keys(self) -> None:
        redis = self.client(self.divided(1)[0])
        for count in (20_000, 100_001):
            keys = [f"{KEYS[i % len(KEYS)]}{i}" for i in range(count)]
            redis("MSET", keys[0], 1, keys[1], 1, keys[-1], 1)
            self.assertEqual(redis("DEL", *keys), 3)


if __name__ == "__main__":
    unittest.main()
