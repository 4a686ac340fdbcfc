"""Scripts, hashes and sets under bad input, faults and access rules; SET IFEQ and its relatives."""

import hashlib
import random
import select
import unittest

import grpc
from harness.grpc_client import Grpc
from harness.redis_scripts import TINY_BUDGET, WRITES, ProgramTestCase, ScriptCase
from harness.security import PLAIN, SecurityTestCase, grant
from harness.server import RedisError, encode_command
from harness.threads import in_threads

ENDLESS = WRITES + "while true do end"
INCREMENT = "return redis.call('incr', KEYS[1])"
# More than fit in a key's own record.
PAGED = [f"member-{number}" for number in range(1000)]


class BadScripts(ScriptCase):
    def test_an_endless_script_is_stopped_and_keeps_nothing(self):
        node = self.started("--resp-script-timeout", "200ms")
        self.assert_stopped(
            node,
            "resp.script_timeout",
            "while true do end",
            "while true do pcall(function() while true do end end) end",
            "xpcall(function() while true do end end, function() while true do end end)",
            "while true do coroutine.resume(coroutine.create(function() while true do end end)) end",
            "local function again() return again() end again()",
            "while true do redis.call('hincrby', 'hash', 'a', 1) end",
            "string.find(string.rep('a', 3000), string.rep('a-', 8) .. 'b')",
        )

    def test_a_stopped_script_undoes_its_whole_transaction(self):
        redis = self.client(self.started("--resp-script-timeout", "200ms"))

        replies = redis.pipeline([["MULTI"], ["SET", "before", 1], ["EVAL", ENDLESS, 0], ["SET", "after", 1], ["EXEC"]])

        self.assertIsInstance(replies[-1], RedisError)
        self.assertEqual(redis("DBSIZE"), 0)

    def test_a_script_that_allocates_without_end_is_stopped_and_keeps_nothing(self):
        node = self.started("--resp-script-bytes-max", "8MiB")
        self.assert_stopped(
            node,
            "resp.script_bytes_max",
            "local t = {} while true do t[#t + 1] = {} end",
            "local s = 'x' while true do s = s .. s end",
            "return string.rep('x', 2^30)",
            "local t = {} while true do pcall(function() t[#t + 1] = string.rep('x', 1e5) .. #t end) end",
        )

    def test_a_loop_over_a_costly_command_is_stopped_in_time(self):
        node = self.started("--resp-script-timeout", "200ms")
        redis = self.client(node, 1)
        redis("MSET", "x", "a" * 3000, "y", "b" * 3000)
        script = "for i = 1, 5000 do redis.call('lcs', 'x', 'y', 'len') end"
        self.assertRaisesRegex(RedisError, "script_timeout", redis, "EVAL", script, 0)

    def test_a_pipeline_of_scripts_with_few_costly_steps_lets_other_clients_run(self):
        node = self.started("--cores", "1")
        busy, other = self.client(node), self.client(node)
        # About 30 ms in 500 steps, which are too few for a report. All of them together take a minute.
        script = b"local s = '" + bytes(16_000) + b"' for i = 1, 200 do local _ = s < s end"
        busy.send_raw(encode_command("EVALSHA", busy("SCRIPT", "LOAD", script), 0) * 2000)
        self.eventually(lambda: b"cmdstat_evalsha" in other("INFO", "commandstats"))

        self.assertEqual(other("PING"), "PONG")

        self.assertLess(len(busy.socket.recv(1 << 20)), 400 * len(b"$-1\r\n"))

    def test_scripts_that_run_together_share_the_memory_limit(self):
        node = self.started("--cores", "1", "--resp-script-bytes-max", "16MiB", "--resp-script-timeout", "10m")
        self.cli(node, "keyspace", "create", "redis/1", "--split-at", "n")
        script = "local t = {} for i = 1, 10 do t[i] = string.rep(i, 1e6) end while true do end"
        clients = {(client := self.client(node, 1)).socket: client for _ in range(16)}
        for number, client in enumerate(clients.values()):
            client.send_raw(encode_command("EVAL", script, 2, f"a{number}", f"z{number}"))

        answered, _, _ = select.select(list(clients), [], [], 60)

        self.assertRegex(str(clients[answered[0]].read()), "^BUSY other scripts")

    def test_a_killed_script_over_shards_does_not_run_again(self):
        node = self.started("--resp-script-timeout", "10m")
        self.cli(node, "keyspace", "create", "redis/1", "--split-at", "n")
        running, redis = self.client(node, 1), self.client(node, 1)
        script = (
            "local done = redis.call('get', 'a') redis.log(redis.LOG_WARNING, 'has read') "
            "while not done do end return redis.call('set', 'z', 1)"
        )
        running.send_raw(encode_command("EVAL", script, 2, "a", "z"))
        self.eventually(lambda: "has read" in node.log())

        self.assertEqual(redis.pipeline([("SET", "a", 1), ("SCRIPT", "KILL")]), ["OK", "OK"])

        self.assertRegex(str(running.read()), "killed by user")
        self.assertIsNone(redis("GET", "z"))

    def test_a_script_with_too_many_keys_for_one_log_entry_keeps_nothing(self):
        node = self.started()
        script = "for i = 1, 1050000 do redis.call('exists', i) end redis.call('set', 'a', 1)"
        self.assertRaisesRegex(RedisError, "at most 1048576", self.client(node), "EVAL", script, 0)
        self.assertEqual(self.client(node.restart_after_kill())("DBSIZE"), 0)

    def test_a_script_can_read_the_version(self):
        redis = self.client(self.started())
        self.assertIn(b"redis_version:7.4.0", redis("EVAL", "return redis.call('info', 'server')", 0))
        self.assertRaisesRegex(RedisError, "only the section", redis, "EVAL", "return redis.call('info', 'all')", 0)

    def test_messages_of_a_transaction_and_its_scripts_keep_their_order(self):
        node = self.started()
        listener = self.client(node)
        listener("SUBSCRIBE", "c")
        script = "redis.call('publish', 'c', ARGV[1])"
        steps = [("PUBLISH", "c", n) if n % 2 else ("EVAL", script, 0, n) for n in range(5)]

        self.client(node).pipeline([("MULTI",), *steps, ("EXEC",)])

        self.assertEqual([listener.read()[2] for _ in steps], b"0 1 2 3 4".split())

    def test_a_reply_that_is_too_large_keeps_nothing(self):
        repeats = "local t = {string.rep('x', 2^20)} for i = 1, 20 do t = {t, t} end return t"
        self.assert_stopped(self.started(), "reply has more than", repeats)

    def test_recursion_and_the_sandbox_give_errors_and_change_no_later_script(self):
        redis = self.client(self.started())
        deep = "local t = {} for i = 1, 20000 do t = {t} end "
        errors = {
            "local function f() return 1 + f() end return f()": "stack overflow",
            "local function f() string.gsub('a', 'a', f) end f()": "stack overflow",
            "local t = setmetatable({}, {__index = function(t, k) return t[k] end}) return t.a": "stack overflow",
            deep + "return cjson.encode(t)": "nesting",
            "return cjson.decode(string.rep('[', 100000))": "nested",
            "return unpack({}, 1, 2^31 - 1)": "too many results",
            **{f"return {name}": "nonexistent global" for name in ("io", "debug", "package", "require")},
            "return os.getenv('HOME')": "nil value",
            **{f"return {name}": "nonexistent global" for name in ("dofile", "getfenv", "setfenv", "newproxy")},
            "return loadstring(string.dump(function() end))()": "nil value",
            "leak = 1": "readonly table",
            "rawset(_G, 'leak', 1)": "readonly table",
            "rawset(string, 'upper', string.lower)": "readonly table",
            "getmetatable('').__index = {}": "readonly table",
            "redis.call = nil": "readonly table",
            "return redis.call('eval', 'return 1', 0)": "not allowed from script",
            "return redis.call('config', 'set', 'maxmemory', 1)": "not allowed from script",
            "return redis.call('subscribe', 'a')": "not allowed from script",
            "return (": "Error compiling script",
        }
        for script, error in errors.items():
            with self.subTest(script):
                self.assertRaisesRegex(RedisError, error, redis, "EVAL", script, 0)
        self.assertEqual(redis("EVAL", "return {('a'):upper(), redis.call('ping')}", 0), [b"A", "PONG"])
        self.assertRaisesRegex(RedisError, "nonexistent global", redis, "EVAL", "return leak", 0)

        for script in (deep + "return t", "local t = {} t[1] = t return t"):
            redis.send_raw(encode_command("EVAL", script, 0))
            while (line := redis.line()) == b"*1":
                pass
            self.assertEqual([line, redis("PING")], [b"-ERR reached lua stack limit", "PONG"])

    def test_a_script_that_raises_an_error_keeps_its_earlier_writes(self):
        redis = self.client(self.started())
        self.assertRaisesRegex(RedisError, "on purpose", redis, "EVAL", WRITES + "error('on purpose')", 0)
        self.assertEqual(redis("EXISTS", "written", "hash"), 2)

    def test_a_node_stops_in_order_during_a_script(self):
        node = self.started("--resp-script-timeout", "10m")
        self.start_slow_script(node, node, ENDLESS)

        self.assertEqual(node.terminate(), 0)

        self.assertEqual(self.client(node.start())("DBSIZE"), 0)


class ScriptsOnClusters(ScriptCase):
    def led_cluster(self, *flags):
        """The last node leads `default`."""
        nodes = self.cluster(3, *flags)
        self.make_leader(nodes, nodes[2])
        return nodes

    def test_during_a_slow_script_reads_go_on_writes_of_its_keys_get_busy_and_any_node_can_kill_it(self):
        entry, other, leader = self.led_cluster("--resp-script-timeout", "10m")
        redis, other_database = self.client(other), self.client(other, 1)
        redis("HSET", "hash", "a", "old")
        self.assertRaisesRegex(RedisError, "^NOTBUSY", redis, "SCRIPT", "KILL")
        running = self.start_slow_script(entry, leader, ENDLESS)

        self.assertEqual([redis("GET", "written"), redis("HGET", "hash", "a")], [None, b"old"])
        self.assertEqual([other_database("SET", "a", 1), redis("SET", "other", 1)], ["OK", "OK"])
        writes = {self.client(other): ("SET", "written", 1), self.client(leader): ("HSET", "hash", "a", 2)}
        for writer, words in writes.items():
            writer.send_raw(encode_command(*words))
        for writer in writes:
            self.assertRegex(str(writer.read()), "^BUSY .*SCRIPT KILL")
        self.eventually(lambda: redis("SCRIPT", "KILL") == "OK")

        self.assertRegex(str(running.read()), "killed by user")
        self.assertEqual([redis("EXISTS", "written"), redis("HGET", "hash", "a")], [0, b"old"])
        self.assertEqual(running("SET", "written", 2), "OK")

    def test_a_script_whose_leader_is_killed_takes_effect_once(self):
        entry, other, leader = self.led_cluster()
        script = "redis.call('incr', 'first') for i = 1, 3e7 do end return redis.call('hincrby', 'hash', 'last', 1)"
        running = self.start_slow_script(entry, leader, script)

        leader.kill()

        self.assertEqual(running.read(), 1)
        redis = self.client(other)
        self.assertEqual(self.eventually(lambda: [redis("GET", "first"), redis("HGET", "hash", "last")]), [b"1"] * 2)

    def test_1000_concurrent_increments_count_1000_while_the_leader_is_killed(self):
        nodes = self.led_cluster()
        clients = [self.client(nodes[number % 2]) for number in range(20)]
        counts = []

        def increment(number):
            for _ in range(50):
                counts.append(count := clients[number]("EVAL", INCREMENT, 1, "counter"))
                if count == 300:
                    nodes[2].kill()

        in_threads(len(clients), increment)

        self.assertEqual(sorted(counts), list(range(1, 1001)))

    def test_a_leader_that_lacks_a_script_fetches_it_or_says_noscript(self):
        nodes = self.led_cluster()
        redis = self.client(nodes[0])
        sha = redis("SCRIPT", "LOAD", INCREMENT)
        self.assertEqual(sha.decode(), hashlib.sha1(INCREMENT.encode()).hexdigest())

        nodes[2].restart_after_kill()
        self.make_leader(nodes, nodes[2])
        self.assertEqual(redis("EVALSHA", sha, 1, "counter"), 1)

        for node in nodes:
            node.kill()
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_ready()
        self.make_leader(nodes, nodes[2])
        redis = self.client(nodes[0])
        self.assertRaisesRegex(RedisError, "^NOSCRIPT", redis, "EVALSHA", sha, 1, "counter")
        # Client libraries answer NOSCRIPT in this way.
        self.assertEqual(redis.pipeline([("SCRIPT", "LOAD", INCREMENT), ("EVALSHA", sha, 1, "counter")]), [sha, 2])

    def test_a_script_that_was_missing_is_found_once_another_node_has_it(self):
        entry, other, _ = self.led_cluster()
        redis, script = self.client(entry), "return 7"
        self.cli(entry, "keyspace", "create", "redis/1", "--split-at", "n")
        sha = hashlib.sha1(script.encode()).hexdigest()
        across = self.client(other, 1)
        self.assertRaisesRegex(RedisError, "^NOSCRIPT", across, "EVALSHA", sha, 2, "a", "z")

        self.assertEqual([redis("EVAL", script, 0), across("EVALSHA", sha, 2, "a", "z")], [7, 7])

    def test_scripts_and_transactions_over_shards_are_atomic(self):
        nodes = self.cluster(3, "--default-engine", "memory")
        self.cli(nodes[0], "keyspace", "create", "redis/1", "--split-at", "g,n,t")
        self.wait_healthy(*nodes)
        keys = ("a", "h", "p", "u")
        take = "return redis.call('hincrby', ARGV[1], 'balance', -7)"
        transfer = "redis.call('hincrby', ARGV[2], 'balance', 7) " + take
        total = "local n = 0 for _, k in ipairs(ARGV) do n = n + (redis.call('hget', k, 'balance') or 0) end return n"
        clients = [self.client(node, 1) for node in nodes * 2]

        def work(number):
            redis = clients[number]
            for _ in range(15):
                source, target = random.sample(keys, 2)
                in_multi = [["MULTI"], ["HINCRBY", target, "balance", 7], ["EVAL", take, 0, source], ["EXEC"]]
                reply = redis.pipeline(in_multi if number % 2 else [["EVAL", transfer, 0, source, target]])[-1]
                self.assertNotIsInstance(reply, RedisError)
                self.assertEqual(redis("EVAL_RO", total, 0, *keys), 0)

        in_threads(len(clients), work)


class Collections(ProgramTestCase):
    def test_a_hash_can_be_larger_than_the_memory_budget(self):
        self.check_large_hash(self.started(*TINY_BUDGET), 50_000)

    def test_too_many_random_picks_are_refused(self):
        redis = self.client(self.started())
        redis.pipeline([("SADD", "s", "a"), ("HSET", "h", "a", 1)])
        for words in ("SRANDMEMBER", "s"), ("HRANDFIELD", "h"):
            self.assertRaisesRegex(RedisError, "at most 1000000", redis, *words, -(10**18))

    def test_a_large_mget_works_behind_a_hash_write(self):
        redis = self.client(self.started())
        redis("SET", "big", bytes(1 << 20))
        replies = redis.pipeline([("HSET", "h", "a", 1), ("MGET", *["big"] * 60)])
        self.assertEqual([len(value) for value in replies[1]], [1 << 20] * 60)

    def test_a_pipelined_sort_does_not_see_the_write_behind_it(self):
        redis = self.client(self.started("--cores", "1"))
        redis("RPUSH", "ids", 1)

        replies = redis.pipeline([("SET", "a", 1), ("SORT_RO", "ids"), ("DEL", "ids")])

        self.assertEqual(replies, ["OK", [b"1"], 1])

    def test_small_hashes_keep_the_order_of_their_fields(self):
        redis = self.client(self.started())
        redis.pipeline([("HSET", "h", "z", 1, "a", 2, "m", 3), ("HDEL", "h", "a"), ("HSET", "h", "a", 4, "z", 5)])
        self.assertEqual(redis("HGETALL", "h"), b"z 5 m 3 a 4".split())

    def test_an_element_that_is_too_large_changes_nothing(self):
        redis = self.client(self.started("--limits-value-bytes-max", "1MiB"))
        large = bytes(2 << 20)
        self.assertRaisesRegex(RedisError, "value_bytes_max", redis, "HSET", "h", "small", 1, "large", large)
        self.assertRaisesRegex(RedisError, "value_bytes_max", redis, "SADD", "s", "small", large)
        self.assertRaisesRegex(RedisError, "at most", redis, "SADD", "k" * 20_000, "small")
        self.assertEqual(redis("DBSIZE"), 0)

    def test_every_protocol_refuses_to_read_a_collection_as_a_string(self):
        node = self.started()
        redis, client = self.client(node), Grpc(node.grpc_port)
        self.addCleanup(client.channel.close)
        redis.pipeline([("HSET", "hash", "a", 1), ("SADD", "set", *PAGED), ("SET", "string", 1)])

        for key in ("hash", "set"):
            for name, *rest in ("GET",), ("INCR",), ("APPEND", "x"), ("GETSET", "x"), ("SETRANGE", 0, "x"), ("GETDEL",):
                self.assertRaisesRegex(RedisError, "^WRONGTYPE", redis, name, key, *rest)
            self.assertEqual(node.http("GET", f"/v1/keys/{key}").status, 409)
            with self.assertRaises(grpc.RpcError) as refused:
                client.Get(key=key.encode())
            self.assertEqual(refused.exception.code(), grpc.StatusCode.FAILED_PRECONDITION)
        for words in ("HSET", "set", "a", 1), ("SADD", "hash", "a"), ("HGET", "string", "a"), ("SCARD", "string"):
            self.assertRaisesRegex(RedisError, "^WRONGTYPE", redis, *words)

        self.assertEqual([redis("HGETALL", "hash"), redis("SCARD", "set")], [[b"a", b"1"], len(PAGED)])
        self.assertEqual(redis("MGET", "hash", "set", "string"), [None, None, b"1"])

    def test_a_quorum_keyspace_refuses_collections_and_scripts(self):
        node = self.started()
        self.cli(node, "keyspace", "create", "redis/2", "--replication", "quorum")
        redis = self.client(node, 2)
        for words in ("HSET", "h", "a", 1), ("SADD", "s", 1), ("EVAL", INCREMENT, 1, "n"):
            self.assertRaisesRegex(RedisError, "quorum", redis, *words)
        self.assertEqual(redis("EXISTS", "h", "s", "n"), 0)

    def test_writes_that_compare_the_value(self):
        redis = self.client(self.started())
        steps = [
            ("SET k a IFEQ a", None), ("SET k a IFNE a", "OK"), ("SET k b IFNE a", None), ("SET k b IFEQ x", None),
            ("SET k b IFEQ a EX 1000", "OK"), ("SET k c IFEQ x GET", b"b"), ("SET k c IFEQ b GET KEEPTTL", b"b"),
            ("PERSIST k", 1), ("SET k d IFNE x", "OK"), ("DELIFEQ k x", 0), ("DELEX k IFEQ x", 0),
            ("DELEX k IFNE d", 0), ("GET k", b"d"), ("DELIFEQ k d", 1), ("DELEX k IFNE x", 0), ("DELEX k", 0),
            ("SET k e", "OK"), ("DELEX k IFEQ e", 1), ("SET k f", "OK"), ("DELEX k IFNE x", 1), ("SET k g", "OK"),
            ("DELEX k", 1),
        ]  # fmt: skip
        commands, expected = [text.split() for text, _ in steps], [reply for _, reply in steps]
        in_scripts = [["EVAL", "return redis.call(unpack(ARGV))", 0, *words] for words in commands]

        self.assertEqual(redis.pipeline(commands), expected)
        self.assertEqual(redis.pipeline([["MULTI"], *commands, ["EXEC"]])[-1], expected)
        self.assertEqual(redis.pipeline(in_scripts), expected)

        redis("HSET", "h", "a", 1)
        for text in ("SET h a IFEQ a", "SET h a IFNE a", "DELIFEQ h a", "DELEX h IFNE a"):
            self.assertRaisesRegex(RedisError, "^WRONGTYPE|string type", redis, *text.split())
        for text in ("SET k a IFEQ", "SET k a NX IFEQ a", "SET k a IFEQ a XX", "SET k a IFEQ a IFNE b", "DELEX k A b"):
            self.assertRaisesRegex(RedisError, "^ERR", redis, *text.split())
        self.assertEqual(redis("KEYS", "*"), [b"h"])


class AccessRules(SecurityTestCase):
    def test_the_leader_checks_each_call_of_a_script_for_its_caller(self):
        nodes = self.cluster(3, *PLAIN)
        self.secure(*nodes)
        root = self.redis_as(nodes[0], self.admins[nodes[0]])
        root.pipeline([("HSET", "secret", "a", 1), ("SADD", "secrets", "a"), ("SADD", "public", "a")])
        channels = {"verbs": ["publish"], "channel": "own.*"}
        grants = grant("read write", "own"), grant("read", "public"), grant("write", "drop"), channels
        ada = self.add_user(nodes[0], "ada", *grants)
        forward = "return redis.call(unpack(ARGV))"
        refused = (
            "HGET secret a", "HSET secret a 2", "DEL secret", "TYPE secret", "SPOP public", "SMOVE public own a",
            "SUNIONSTORE own secrets", "COPY secret own", "RENAME own-set secret", "KEYS *", "RANDOMKEY", "FLUSHDB",
            "PUBLISH other x", "LPOP public", "LMOVE public own LEFT LEFT", "ZMPOP 2 own public MIN",
            "ZUNIONSTORE own 1 secrets", "ZUNIONSTORE public 1 own", "RPOP drop", "ZPOPMIN drop", "ZINCRBY drop 1 a",
            "HGETDEL drop FIELDS 1 a", "HGETEX drop FIELDS 1 a", "HEXPIRE public 9 FIELDS 1 a", "SORT secrets",
            "SORT public BY secret*", "SORT_RO public ALPHA GET secret*->a", "SORT public ALPHA STORE secret",
            "GEORADIUS own 0 0 1 m STORE secret",
        )  # fmt: skip

        # Two of these nodes forward to the leader.
        for node in nodes:
            redis = self.eventually(lambda node=node: self.redis_as(node, ada))
            self.eventually(lambda redis=redis: redis("EVAL", forward, 0, "SUNIONSTORE", "own-set", "public") == 1)
            self.assertEqual(redis("EVAL", forward, 0, "PUBLISH", "own.news", "x"), 0)
            for text in refused:
                with self.subTest(text, node=node.name):
                    self.assertRaisesRegex(RedisError, "NOPERM|can't", redis, "EVAL", forward, 0, *text.split())
            for text in ("HGET secret a", "SPOP public", "SINTER own-set secrets", "SCRIPT KILL", "SCRIPT FLUSH"):
                self.assertRaisesRegex(RedisError, "^NOPERM", redis, *text.split())
            self.assertEqual(redis("SORT", "public", "BY", "own*", "GET", "#"), [b"a"])
            for text in ("SORT_RO public BY secret*", "MOVE public 1", "MOVE own-set 1", "COPY own-set own DB 1"):
                self.assertRaisesRegex(RedisError, "^NOPERM", redis, *text.split())
            checks = "return {redis.acl_check_cmd('get', 'public'), redis.acl_check_cmd('set', 'public', 1)}"
            self.assertEqual(redis("EVAL", checks, 0), [1, None])

        self.assertEqual(sorted(root("KEYS", "*")), [b"own-set", b"public", b"secret", b"secrets"])
        self.assertEqual([root("HGET", "secret", "a"), root("SCARD", "public")], [b"1", 1])


if __name__ == "__main__":
    unittest.main()
