"""Long commands yield, read a view, lock only their keys, and stream their copies.

KVSTORE_LONG=1 gives the collections of LargestCollections a million elements, or KVSTORE_ELEMENTS.
"""

import os
import pathlib
import select
import threading
import unittest

from harness.cluster import metric
from harness.redis_scripts import SLOW_PROGRAMS, ScriptCase
from harness.server import RedisError, encode_command

MIB = 1 << 20
PATIENT = ("--resp-script-timeout", "10m")
# About a tenth of a second, in which a script yields many times.
SPIN = "for i = 1, 2e7 do end "
ENDLESS = "while true do end"


def has_reply(client):
    return bool(select.select([client.socket], [], [], 0)[0])


def fill(redis, words, count, element):
    """Sends `words` with the arguments that `element` returns for each number."""
    for begin in range(0, count, 2000):
        redis(*words, *(word for number in range(begin, min(begin + 2000, count)) for word in element(number)))


def forget_peak_memory(node):
    """Returns: the resident bytes of its program and libraries, which are part of the system's file cache."""
    process = pathlib.Path(f"/proc/{node.process.pid}")
    (process / "clear_refs").write_text("5")
    return int((process / "status").read_text().split("RssFile:")[1].split()[0]) << 10


class LongCase(ScriptCase):
    def during(self, client, words, step):
        """Calls `step` until the command has its reply. Returns: the reply, and the number of calls."""
        client.send_raw(encode_command(*words))
        count = 0
        while not has_reply(client):
            step(count := count + 1)
        return client.read(), count

    def start_long(self, client, leader, *commands):
        before = metric(leader, SLOW_PROGRAMS)
        client.send_raw(b"".join(encode_command(*words) for words in commands))
        self.reach(lambda: metric(leader, SLOW_PROGRAMS) > before, "the command to run")


class LongReads(LongCase):
    def test_long_reads_let_other_clients_run(self):
        node = self.started("--cores", "1")
        reader, other = self.client(node), self.client(node)
        fill(other, ["SADD", "set"], 20_000, lambda number: [number])
        other("COPY", "set", "same")
        other("MSET", "x", "ab" * 4000, "y", "ba" * 5000)
        reads = {
            ("SINTERCARD", 60, *["set", "same"] * 30): 20_000,
            ("LCS", "x", "y", "LEN"): 8000,
        }
        for words, expected in reads.items():

            def yields(words=words, expected=expected):
                reply, count = self.during(reader, words, lambda _: other("PING"))
                self.assertEqual(reply, expected)
                return count > 5

            with self.subTest(words[0]):
                self.assertTrue(any(yields() for _ in range(5)))

    def test_a_long_read_on_a_follower_shows_one_moment(self):
        nodes = self.cluster(3)
        self.make_leader(nodes, nodes[2])
        reader, writer = self.client(nodes[0]), self.client(nodes[2])
        fill(writer, ["SADD", "a"], 20_000, lambda number: [number])
        fill(writer, ["SADD", "other"], 20_000, lambda number: [-1 - number])
        writer("SADD", "b", "first")

        def move(count):
            writer.pipeline([("SMOVE", "a", "b", (count * 50 + more) % 20_000) for more in range(50)])

        # Without a view, it would miss the members that move while it reads `other`.
        members, _ = self.during(reader, ["SUNION", "b", *["other"] * 60, "a"], move)

        self.assertEqual(len(members), 40_001)
        self.assertEqual(sum(metric(node, SLOW_PROGRAMS) for node in nodes), 0)


class LongScripts(LongCase):
    def test_a_read_only_script_blocks_no_write(self):
        nodes = self.cluster(3, *PATIENT)
        self.make_leader(nodes, nodes[2])
        for entry in (nodes[0], nodes[2]):
            running, redis = self.client(entry), self.client(entry)
            script = "redis.call('get', 'a') redis.call('hlen', 'h') " + ENDLESS
            self.start_long(running, nodes[2], ("EVAL_RO", script, 0))

            self.assertEqual([redis("SET", "a", 1), redis("HSET", "h", entry.name, 1)], ["OK", 1])
            self.assertEqual(redis("EVAL", SPIN + "return redis.call('incr', 'a')", 0), 2)

            self.eventually(lambda redis=redis: redis("SCRIPT", "KILL") == "OK")
            self.assertRegex(str(running.read()), "killed by user")

    def test_a_read_only_script_sees_one_moment(self):
        node = self.started()
        running, redis = self.client(node, 1), self.client(node, 1)
        fill(redis, ["RPUSH", "list"], 3000, lambda number: [number])
        redis("MSET", "a", 0, "b", 0, "key0", 0)

        def change(count):
            steps = [("SET", "a", count), ("SET", "b", count), ("LMOVE", "list", "list", "LEFT", "RIGHT")]
            redis.pipeline([["MULTI"], *steps, ("RENAME", f"key{count - 1}", f"key{count}"), ["EXEC"]])

        script = (
            "local a = redis.call('get', 'a') " + SPIN + "return {a, redis.call('get', 'b'), redis.call('dbsize'), "
            "redis.call('keys', 'key*'), redis.call('exists', 'key' .. a + 1), redis.call('lrange', 'list', 0, -1)}"
        )
        (a, b, size, keys, has_next, elements), _ = self.during(running, ["EVAL_RO", script, 0], change)

        self.assertEqual([b, size, keys, has_next], [a, 4, [b"key" + a], 0])
        self.assertEqual(list(map(int, elements)), [(int(a) + at) % 3000 for at in range(3000)])
        self.assertEqual(metric(node, "kvstore_program_conflicts_total"), 0)

    def test_a_read_only_script_ends_although_its_views_are_lost(self):
        node = self.started("--cores", "1")
        running, redis = self.client(node), self.client(node)
        script = "local first = redis.call('strlen', 0) " + SPIN + "return first - redis.call('strlen', 17)"

        def replace_more_than_a_view_keeps(count):
            redis.pipeline([["MULTI"], *(("SETRANGE", key, MIB + count, "x") for key in range(18)), ["EXEC"]])

        def flush(count):
            redis("EVAL", "redis.call('flushdb') redis.call('mset', 0, ARGV[1], 17, ARGV[1])", 0, "x" * (count % 100))

        for change in (replace_more_than_a_view_keeps, flush):
            change(0)
            self.assertEqual(self.during(running, ["EVAL_RO", script, 0], change)[0], 0)

    def test_a_script_that_writes_blocks_only_its_keys(self):
        node = self.started("--cores", "1", *PATIENT)
        running, redis, waiting = self.client(node), self.client(node), self.client(node)
        # So many that some share a batch with the script.
        others = [self.client(node) for _ in range(40)]
        running.send_raw(encode_command("EVAL", "redis.call('incr', 'a') " + ENDLESS, 0) + encode_command("INCR", "a"))
        for other in others:
            other.send_raw(encode_command("HINCRBY", "other", "count", 1))

        self.assertEqual(sorted(other.read() for other in others), list(range(1, 41)))
        self.assertEqual([redis("EVAL", SPIN + "return redis.call('incr', 'b')", 0), redis("INCR", "b")], [1, 2])
        waiting.send_raw(encode_command("INCR", "a"))
        self.assertEqual([redis("INCR", "b"), redis("EVAL", "return redis.call('get', 'a')", 0)], [3, None])
        self.assertFalse(has_reply(waiting) or has_reply(running))

        redis("SCRIPT", "KILL")
        self.assertRegex(str(running.read()), "killed by user")
        self.assertEqual({running.read(), waiting.read()}, {1, 2})

    def test_a_script_ends_although_others_keep_writing_its_keys(self):
        node = self.started()
        running, redis = self.client(node), self.client(node)
        script = "local a = redis.call('get', 'a') or 0 " + SPIN + "return redis.call('set', 'a', a + 1e6)"

        reply, count = self.during(running, ["EVAL", script, 0], lambda _: redis("INCR", "a"))

        self.assertEqual([reply, int(redis("GET", "a"))], ["OK", 1_000_000 + count])

    def test_scripts_that_lock_keys_in_opposite_orders_all_end(self):
        node = self.started()
        clients = [self.client(node) for _ in range(4)]
        script = "redis.call('incr', KEYS[1]) for i = 1, 5e6 do end return redis.call('incr', KEYS[2])"
        for number, client in enumerate(clients):
            client.send_raw(encode_command("EVAL", script, 2, *("ab" if number % 2 else "ba")))

        self.assertEqual(sorted(client.read() for client in clients), [1, 2, 3, 4])
        self.assertEqual(clients[0]("MGET", "a", "b"), [b"4", b"4"])

    def test_a_store_lets_other_keys_be_written_and_ends_while_its_source_changes(self):
        node = self.started()
        running, redis = self.client(node), self.client(node)
        fill(redis, ["SADD", "a"], 30_000, lambda number: [number])

        def yields():
            reply, count = self.during(running, ["SUNIONSTORE", "all", *["a"] * 10], lambda _: redis("INCR", "other"))
            self.assertEqual(reply, 30_000)
            return count > 5

        self.assertTrue(any(yields() for _ in range(5)))
        reply, _ = self.during(running, ["SUNIONSTORE", "all", "a"], lambda count: redis("SADD", "a", -count))
        self.assertEqual([reply >= 30_000, redis("SINTERCARD", 2, "a", "all")], [True, reply])


class LargeCopies(LongCase):
    COUNT = 4000

    @staticmethod
    def element(number):
        return b"%08d" % number * 1500

    def start_with_list(self, *split):
        """The list has 48 MB, and a request may write 8 MiB."""
        node = self.started("--lsm-memory-bytes", "4MiB", "--limits-command-bytes-max", "8MiB")
        self.cli(node, "keyspace", "create", "redis/1", *split)
        redis = self.client(node, 1)
        for begin in range(0, self.COUNT, 50):
            redis("RPUSH", "a", *map(self.element, range(begin, begin + 50)))
        return node, redis

    def check_rename_and_copy(self, *split):
        node, redis = self.start_with_list(*split)
        other = self.client(node, 1)

        renamed, _ = self.during(redis, ["RENAME", "a", "z"], lambda _: other("INCR", "other"))
        # It reads and changes pages that were streamed.
        script = "redis.call('copy', 'z', 'b') redis.call('lset', 'b', 3000, 'new') return redis.call('rpop', 'b')"
        self.assertEqual([renamed, redis("EVAL", script, 2, "z", "b")], ["OK", self.element(self.COUNT - 1)])

        redis = self.client(node.restart_after_kill(), 1)
        self.assertEqual([redis("LLEN", key) for key in "abz"], [0, self.COUNT - 1, self.COUNT])
        self.assertEqual(redis("LRANGE", "b", 2999, 3000), [self.element(2999), b"new"])
        self.assertEqual(redis("LRANGE", "z", 0, -1), list(map(self.element, range(self.COUNT))))
        self.stop_and_verify(node)

    def test_a_collection_above_the_limit_of_a_request_is_renamed_and_copied(self):
        self.check_rename_and_copy()

    def test_the_same_between_shards(self):
        self.check_rename_and_copy("--split-at", "n")

    def test_a_script_that_is_stopped_after_a_copy_keeps_no_page(self):
        node = self.started("--resp-script-bytes-max", "8MiB")
        self.cli(node, "keyspace", "create", "redis/1", "--split-at", "n")
        redis = self.client(node, 1)
        redis("RPUSH", "a", *map(self.element, range(300)))
        for target in "bz":
            script = "redis.call('copy', KEYS[1], KEYS[2]) return string.rep('x', 2^30)"
            self.assertRaisesRegex(RedisError, "script_bytes_max", redis, "EVAL", script, 2, "a", target)

        self.assertEqual(redis("KEYS", "*"), [b"a"])
        self.stop_and_verify(node)


class LargestCollections(LongCase):
    """Three nodes with a budget of 64 MiB."""

    COUNT = int(os.environ.get("KVSTORE_ELEMENTS", 1_000_000 if os.environ.get("KVSTORE_LONG") == "1" else 12_000))
    BYTES_MAX = (64 + 100) * MIB
    # The key `t` is deleted after each. A command that changes much of a collection gets a copy there.
    COMMANDS = {
        "SADD": (
            "SMEMBERS k; SINTERCARD 2 k k; SINTER k k; SUNION k none; SDIFF k none; SRANDMEMBER k N; "
            "SRANDMEMBER k -N; SSCAN k 0 COUNT N; SUNIONSTORE t k; SINTERSTORE t k k; SDIFFSTORE t k; "
            "SORT k ALPHA LIMIT 0 1; DUMP k; MEMORY USAGE k; SMOVE k t none; SPOP k HALF"
        ),
        "HSET": "HGETALL k; HKEYS k; HVALS k; HRANDFIELD k N WITHVALUES; HSCAN k 0 COUNT N; DUMP k; RENAME k t",
        "RPUSH": (
            "LRANGE k 0 -1; LPOS k none; LINSERT k BEFORE none x; LREM k 0 none; SORT k ALPHA; "
            "SORT k ALPHA STORE t; COPY k t,LTRIM t 0 0; COPY k t,LREM t 0 same; LPOP k HALF"
        ),
        "ZADD": (
            "ZRANGE k 0 -1 WITHSCORES; ZRANGEBYSCORE k -inf +inf; ZRANDMEMBER k N; ZUNION 2 k k; ZINTER 2 k k; "
            "ZDIFF 1 k; ZINTERCARD 2 k k; ZUNIONSTORE t 1 k; ZINTERSTORE t 2 k k; ZDIFFSTORE t 1 k; "
            "ZRANGESTORE t k 0 -1; GEOSEARCH k FROMLONLAT 0 0 BYRADIUS 30000 km COUNT 1; "
            "COPY k t,ZREMRANGEBYRANK t 1 -1; ZPOPMIN k HALF"
        ),
        "XADD": (
            "XRANGE k - +; XREVRANGE k + -; XREAD STREAMS k 0; XINFO STREAM k FULL COUNT 0; "
            "XGROUP DELCONSUMER k g 0; XTRIM k MAXLEN 1"
        ),
    }

    def load(self, redis, adding):
        if adding == "XADD":
            redis("XGROUP", "CREATE", "k", "g", 0, "MKSTREAM")
            script = (
                "for i = 1, 2000 do redis.call('xadd', 'k', '*', 'f', i) end "
                "for i = 1, 400 do redis.call('xreadgroup', 'group', 'g', i % 2, 'count', 5, 'streams', 'k', '>') end"
            )
            for _ in range(0, self.COUNT, 2000):
                redis("EVAL", script, 0)
            return
        element = {
            "SADD": lambda number: [f"member:{number}"],
            "HSET": lambda number: [f"field:{number}", number],
            "RPUSH": lambda number: [f"item:{number}" if number % 2 else "same"],
            "ZADD": lambda number: [number, f"member:{number}"],
        }
        fill(redis, [adding, "k"], self.COUNT, element[adding])

    def reply_size(self, redis, command):
        """Does not parse the reply, which would take longer than the command."""
        sizes = {"N": self.COUNT, "-N": -min(self.COUNT, 1_000_000), "HALF": self.COUNT // 2}
        redis.send_raw(encode_command(*(sizes.get(word, word) for word in command.split())))
        last = redis.socket.recv(MIB)
        self.assertFalse(last.startswith(b"-"), last[:200])
        redis.send_raw(encode_command("PING"))
        size = len(last)
        while not last.endswith(b"+PONG\r\n"):
            more = redis.socket.recv(MIB)
            self.assertTrue(more, "the server closed the connection")
            size, last = size + len(more), last[-8:] + more
        return size

    def keep_writing(self, nodes, errors):
        clients, done = [self.client(node) for node in nodes], threading.Event()

        def write():
            while not done.wait(0.02):
                for client in clients:
                    replies = client.pipeline([("INCR", "count"), ("HINCRBY", "counts", "a", 1), ("GET", "count")])
                    errors.extend(reply for reply in replies if isinstance(reply, RedisError))

        thread = threading.Thread(target=write)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(done.set)
        return thread

    def check(self, adding):
        nodes = self.cluster(3, "--lsm-memory-bytes", "64MiB")
        self.make_leader(nodes, nodes[2])
        clients = [self.client(nodes[2]), self.client(nodes[0])]
        self.load(clients[0], adding)
        errors = []
        writer = self.keep_writing(nodes, errors)

        def elections():
            return sum(metric(node, "kvstore_raft_leader_elections_total") for node in nodes)

        for number, commands in enumerate(self.COMMANDS[adding].split("; ")):
            with self.subTest(commands):
                errors.clear()
                before = elections()
                code_bytes = [forget_peak_memory(node) for node in nodes]

                size = max(self.reply_size(clients[number % 2], command) for command in commands.split(","))

                self.assertEqual([elections(), errors, writer.is_alive()], [before, [], True])
                peaks = [node.peak_memory_bytes() - code for node, code in zip(nodes, code_bytes, strict=True)]
                self.assertLess(max(peaks), self.BYTES_MAX + size)
            clients[0]("DEL", "t")

    def test_sets(self):
        self.check("SADD")

    def test_hashes(self):
        self.check("HSET")

    def test_lists(self):
        self.check("RPUSH")

    def test_sorted_sets(self):
        self.check("ZADD")

    def test_streams(self):
        self.check("XADD")


if __name__ == "__main__":
    unittest.main()
