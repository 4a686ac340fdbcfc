"""Redis writes through followers: failovers, mixed pipelines and transactions.

KVSTORE_KILLS=N sets how often the leader is killed.
"""

import collections
import operator
import os
import random
import threading
import unittest

from harness.cluster import leader_of, metric, shard_records, status, wait_settled
from harness.redis_scripts import ProgramTestCase
from harness.redis_sessions.basic import Sessions
from harness.server import encode_command
from harness.threads import in_threads

CORES = ("--cores", "2", "--connection-placement", "spread")
KILLS = int(os.environ.get("KVSTORE_KILLS", "2"))
SYNCS = "kvstore_wal_syncs_total"
INCREMENT = "return redis.call('incr', KEYS[1])"


class Failover(ProgramTestCase):
    def test_increments_through_a_follower_count_exactly_while_leaders_are_killed(self):
        nodes = self.cluster(3, *CORES)
        counts = [0] * 4
        # The clients move, because a node that keeps failing gets the leadership back after ever longer pauses.
        for round_number in range(KILLS):
            wait_settled(*nodes)
            leader = self.reach(lambda: leader_of(nodes), "a leader")
            follower = [node for node in nodes if node is not leader][round_number % 2]
            self.count_through(leader.kill, follower, counts)
            leader.start()

    def test_increments_at_the_leader_count_exactly_while_it_is_paused_and_replaced(self):
        nodes = self.cluster(3, *CORES)
        wait_settled(*nodes)
        leader = self.reach(lambda: leader_of(nodes), "a leader")
        others = [node for node in nodes if node is not leader]

        def pause_until_replaced():
            leader.pause()
            try:
                self.reach(lambda: leader_of(others), "another leader")
            finally:
                leader.resume()

        self.count_through(pause_until_replaced, leader, [0] * 4)

    def count_through(self, fault, node, counts):
        is_over = threading.Event()

        def count(number):
            redis, key = self.client(node), f"n{number}"
            increment = ("INCR", key)
            script = ("EVAL", INCREMENT, 1, key)
            mixes = ([increment], [increment] * 20, [increment, ("GET", key)] * 5, [increment, script])
            while not is_over.is_set():
                for command, reply in zip(mixes[number], redis.pipeline(mixes[number]), strict=True):
                    counts[number] += command[0] != "GET"
                    self.assertIn(reply, (counts[number], b"%d" % counts[number]))

        def wait_for_progress():
            goals = [done + 40 for done in counts]
            self.reach(lambda: is_over.is_set() or all(map(operator.gt, counts, goals)), "progress")

        def disturb():
            wait_for_progress()
            fault()
            wait_for_progress()

        def work(number):
            try:
                count(number) if number < len(counts) else disturb()
            finally:
                is_over.set()

        in_threads(len(counts) + 1, work)


class Pipelines(ProgramTestCase):
    def test_messages_of_commands_and_scripts_keep_their_order_between_writes(self):
        nodes = self.cluster(3, *CORES)
        subscriber = self.client(nodes[0])
        subscriber("SUBSCRIBE", "c")
        reader = self.client(nodes[1], 1)
        chance = random.Random(1)
        publishers = (("PUBLISH", "c"), ("EVAL", "redis.call('publish', 'c', ARGV[1])", 0))
        for node in nodes:
            commands = []
            for number in range(100):
                commands += chance.sample([("GET", "k"), ("HSET", "h", "f", 1), ("PING",)], chance.randrange(2))
                commands += [("SET", node.name, number), (*chance.choices(publishers, (4, 1))[0], number)]
            self.client(node, 1).send_raw(b"".join(encode_command(*command) for command in commands))

            for number in range(100):
                self.assertEqual(int(subscriber.read()[2]), number)
                self.assertGreaterEqual(int(reader("GET", node.name)), number)

    def test_each_write_between_reads_stays_in_the_history(self):
        nodes = self.cluster(3, *CORES)
        self.client(nodes[0]).pipeline([command for n in range(10) for command in (("SET", "u", n), ("GET", "u"))])
        last = nodes[0].http("GET", "/v1/keys/u").json()["mod_revision"]

        for node in nodes:
            past = [node.http("GET", f"/v1/keys/u?revision={last - 9 + n}").json()["value"] for n in range(10)]
            self.assertEqual(past, list("0123456789"))

    def test_large_reads_between_writes_stay_out_of_the_log(self):
        node = self.cluster(3, *CORES)[0]
        value = b"v" * 1_000_000
        self.client(node)("SET", "large", value)
        before = metric(node, "kvstore_wal_bytes_written_total")

        replies = self.client(node).pipeline([("INCR", "n"), ("GET", "large")] * 20)

        self.assertTrue(replies == [reply for number in range(20) for reply in (number + 1, value)])
        self.assertLess(metric(node, "kvstore_wal_bytes_written_total") - before, 3 * len(value))

    def test_padding_between_reads_stays_out_of_the_log(self):
        node = self.cluster(3, *CORES)[0]
        before = metric(node, "kvstore_wal_bytes_written_total")

        replies = self.client(node).pipeline([("SET", "x", 1), ("GET", "x"), ("SETRANGE", "padded", 10_000_000, "x")])

        self.assertEqual(replies[-1], 10_000_001)
        self.assertLess(metric(node, "kvstore_wal_bytes_written_total") - before, 1_000_000)

    def test_the_order_shard_lets_reads_and_scripts_of_several_shards_share_commits(self):
        node = self.cluster(3, *CORES, "--resp-pipeline-order", "shard")[0]
        self.cli(node, "keyspace", "create", "redis/1", "--split-at", "m")
        redis = self.client(node, 1)
        redis("MSET", "a", 0, "z", 0)
        commands = [("INCR", "a"), ("GET", "z"), ("EVAL", INCREMENT, 1, "z"), ("GET", "a")] * 100
        before = metric(node, SYNCS)

        replies = redis.pipeline(commands)

        self.assertEqual(list(map(int, replies)), [n + step for n in range(100) for step in (1, 0, 1, 1)])
        self.assertLess(metric(node, SYNCS) - before, 50)


class MovesBetweenShards(ProgramTestCase):
    WORKERS, MOVES = 12, 30

    def test_workers_on_all_nodes_take_turns_and_move_each_job_once(self):
        nodes = self.cluster(3, *CORES)
        self.cli(nodes[0], "keyspace", "create", "redis/1", "--split-at", "m")
        redis = self.client(nodes[0], 1)
        jobs = [b"%d" % number for number in range(self.WORKERS * self.MOVES)]
        redis("RPUSH", "a:jobs", *jobs)
        before = metric(nodes[0], "kvstore_wal_entries_total")
        taken = []

        def work(number):
            worker = self.client(nodes[number % 3], 1)
            taken.extend([worker("LMOVE", "a:jobs", "x:doing", "LEFT", "RIGHT") for _ in range(self.MOVES)])

        in_threads(self.WORKERS, work)

        self.assertCountEqual(taken, jobs)
        self.assertEqual(redis("LRANGE", "x:doing", 0, -1), jobs)
        # A transaction has three entries. Conflicts between the cores would add over ten for each move.
        self.assertLess(metric(nodes[0], "kvstore_wal_entries_total") - before, 6 * len(jobs))

    def test_a_shard_that_is_down_does_not_hold_up_moves_between_the_others(self):
        nodes = self.cluster(3, "--cores", "1")
        self.cli(nodes[0], "keyspace", "create", "redis/1", "--split-at", "h,p", "--rf", "1")
        wait_settled(*nodes)
        by_number = {status(node)["node_number"]: node for node in nodes}
        lost, entry, last = (by_number[s["leader"]] for s in shard_records(nodes[0]) if s["keyspace"] == "redis/1")
        self.assertNotIn(lost, (entry, last))
        stuck, healthy = self.client(entry, 1), self.client(entry, 1)
        healthy("RPUSH", "k", "job")
        lost.kill()

        # Each waits ten seconds for the shard, so together they outlast the other client's timeout.
        stuck.send_raw(encode_command("PING") + encode_command("LMOVE", "a", "z", "LEFT", "LEFT") * 30)
        stuck.read()

        self.assertEqual(healthy("LMOVE", "k", "z", "LEFT", "LEFT"), b"job")

    def test_what_earlier_scripts_have_read_does_not_count_against_the_limit_of_a_later_one(self):
        node = self.started("--limits-command-bytes-max", "64MiB")
        self.cli(node, "keyspace", "create", "redis/1", "--split-at", "m")
        redis = self.client(node, 1)
        redis("SET", "large", b"v" * 7_000_000)
        read = ("EVAL", "return redis.call('strlen', 'large')", 2, "a", "z")
        write = "local v = string.rep('v', 1000000) for i = 1, 65 do redis.call('set', 'w' .. i, v) end return 1"

        replies = redis.pipeline([read, read, ("EVAL", write, 2, "a", "z")])

        self.assertEqual(replies, [7_000_000, 7_000_000, 1])


class Transactions(ProgramTestCase):
    def test_they_give_the_same_replies_alone_and_behind_a_program(self):
        node = self.started()
        alone, behind = self.client(node, 1), self.client(node, 2)
        sessions = Sessions(random.Random(1))
        makers = (sessions.strings, sessions.reads, sessions.several, sessions.expiry)
        for _ in range(500):
            queued = [sessions.chance.choice(makers)() for _ in range(3)]
            # These replies depend on the clock.
            queued = [words for words in queued if not words[0].endswith((b"TTL", b"TIME", b"OBJECT"))]
            commands = [("HSET", "h", "f", 1), ("MULTI",), *queued, ("EXEC",)]

            one_by_one = [alone.pipeline([command])[0] for command in commands]

            self.assertEqual(repr(behind.pipeline(commands)), repr(one_by_one), queued)

    def test_a_read_of_an_overlong_key_finds_nothing(self):
        redis = self.client(self.started())

        replies = redis.pipeline([("MULTI",), ("GET", "k" * 70_000), ("SET", "y", 1), ("EXEC",)])

        self.assertEqual(replies[-1], [None, "OK"])

    def test_short_replies_about_many_values_do_not_count_against_the_limit_of_a_command(self):
        redis = self.client(self.started("--limits-command-bytes-max", "4MiB"))
        keys = [f"k{number}" for number in range(24)]
        for key in keys:
            redis("SET", key, "v" * 500_000)

        self.assertEqual(redis.pipeline([("HSET", "h", "f", 1), ("EXISTS", *keys)])[-1], len(keys))

    def test_short_reads_in_them_cost_no_notification(self):
        node = self.started("--resp-notify-keyspace-events", "E$")
        subscriber = self.client(node)
        subscriber("SUBSCRIBE", "__keyevent@0__:set")
        writes = [command for _ in range(30) for command in (("SET", "k", "v" * 100_000), ("TTL", "k"), ("TTL", "x"))]

        self.client(node).pipeline([("MULTI",), *writes, ("EXEC",), ("SET", "last", 1)])

        self.assertEqual(list(iter(lambda: subscriber.read()[2], b"last")), [b"k"] * 30)

    def test_their_replies_may_exceed_the_limit_of_a_program(self):
        redis, value = self.client(self.started()), b"v" * (15 << 20)
        for key in "abcd":
            redis("SET", key, value)

        replies = redis.pipeline([("MULTI",), ("TTL", "a"), *(("SET", key, 1, "GET") for key in "abcd"), ("EXEC",)])

        self.assertTrue(replies[-1] == [-1, *[value] * 4])

    def test_short_replies_about_large_values_move_no_values_between_nodes(self):
        nodes = self.cluster(3, *CORES)
        self.make_leader(nodes, nodes[0])
        keys = [f"k{number}" for number in range(700)]
        writer, writes = self.client(nodes[0]), [("SET", key, "v" * 100_000) for key in keys]
        # On a busy machine, so much data can cost the node its leadership.
        self.reach(lambda: set(map(str, writer.pipeline(writes))) == {"OK"}, "all values to be stored")
        redis = self.client(nodes[1])

        for name, rest, reply in (("TTL", (), -1), ("STRLEN", (), 100_000), ("GETBIT", (1,), 1)):
            commands = [("MULTI",), *((name, key, *rest) for key in keys), ("EXEC",)]
            self.assertEqual(collections.Counter(map(str, redis.pipeline(commands)[-1])), {str(reply): len(keys)})
        padded = [("MULTI",), ("EXISTS", "a"), *(("SETRANGE", key, 16_000_000, "x") for key in "ab"), ("EXEC",)]
        self.assertEqual(redis.pipeline(padded)[-1], [0, 16_000_001, 16_000_001])

    def test_a_command_on_large_sets_of_two_shards_needs_few_calls(self):
        node = self.cluster(3, *CORES)[0]
        self.cli(node, "keyspace", "create", "redis/1", "--split-at", "m")
        redis = self.client(node, 1)
        for key, first in (("a", 0), ("x", 10_000)):
            redis("SADD", key, *(f"member:{number}" for number in range(first, first + 30_000)))
        before = metric(node, "kvstore_rpc_calls_sent_total")

        self.assertEqual(redis("SINTERCARD", 2, "a", "x"), 20_000)

        self.assertLess(metric(node, "kvstore_rpc_calls_sent_total") - before, 400)


if __name__ == "__main__":
    unittest.main()
