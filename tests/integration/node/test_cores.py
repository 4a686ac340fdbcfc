"""A node on several threads: what only real cores can show."""

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import re
import resource
import shutil
import socket
import subprocess
import threading
import time
import unittest

from harness.cluster import ClusterTestCase, wait_settled
from harness.feeds import SitesTestCase, brief
from harness.server import (
    BINARY, BROKEN_CONNECTION, CONFIG_INVALID, CORES, OK, DidNotStart, RedisError, ServerTestCase,
    clean_environment, encode_command,
)  # fmt: skip
from harness.waiting import WaitTimeout, wait_until

SHUFFLED = ("--cores", "4", "--connection-placement", "shuffle")
IN_MEMORY = ("--default-engine", "memory", "--durability", "memory")
SECONDS = float(os.environ.get("KVSTORE_SECONDS", "1.5"))


def metric(server, name):
    """The value of each series of that name."""
    text = server.http("GET", "/metrics").data.decode()
    return [float(value) for value in re.findall(rf"^{name}(?:{{.*}})? (\S+)$", text, re.MULTILINE)]


def side_by_side(server, *clients):
    """Calls each client again and again on a connection of its own. Returns: how often each ran."""
    end = time.monotonic() + SECONDS

    def repeat(client):
        with server.redis() as redis:
            for count in itertools.count(1):
                client(redis, count)
                if time.monotonic() >= end:
                    return count

    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        return list(pool.map(repeat, clients))


def count_until_it_ends(server, database, begun):
    """Returns: the last count that was acknowledged."""
    last = 0
    with contextlib.suppress(*BROKEN_CONNECTION, RedisError), server.redis() as redis:
        redis("SELECT", database)
        while True:
            last = redis("INCR", "n")
            begun.set()
    return last


def count_in(server, database):
    with server.redis() as redis:
        redis("SELECT", database)
        return int(redis("GET", "n") or 0)


class Order(ServerTestCase):
    def test_a_pipeline_reads_its_own_writes_and_none_behind_them(self):
        def client(redis, count):
            key, values = f"k{redis('CLIENT', 'ID')}", [b"%d.%d" % (count, i) for i in range(20)]
            replies = redis.pipeline([c for v in values for c in (("SET", key, v), ("GET", key))])
            self.assertEqual(replies[1::2], values)

        for engine in ("memory", "lsm"):
            with self.subTest(engine):
                server = self.started(*SHUFFLED, "--default-engine", engine, data_dir=self.folder / engine)
                side_by_side(server, *[client] * 4)

    def test_no_reader_sees_a_part_of_a_command(self):
        server = self.started("--cores", "3", "--connection-placement", "spread", *IN_MEMORY)
        padding = [word for i in range(200) for word in (f"pad{i}", "")]

        def write(redis, count):
            redis.pipeline([("MSET", "x", -1, "x", count, *padding, "y", count)])

        def read(redis, _):
            values = [int(v or 0) for v in redis.pipeline([("GET", "x"), ("GET", "y")] * 200)]
            self.assertEqual(values, sorted(values))
            self.assertGreaterEqual(values[0], 0)

        side_by_side(server, write, read, read)

    def test_no_reader_sees_a_part_of_an_edit_of_a_large_value(self):
        server = self.started("--cores", "3", "--connection-placement", "spread", *IN_MEMORY)
        last = 20_000

        def write(redis, count):
            redis("BITFIELD", "k", "SET", "u8", 0, count % 256, "SET", "u8", 8 * last, count % 256)
            redis("APPEND", "k", "x") if count % 2 else redis("EXPIRE", "k", 1000 + count)

        def read(redis, _):
            for value in filter(None, redis.pipeline([("GET", "k")] * 10)):
                self.assertEqual((value[0], value[last + 1:].strip(b"x")), (value[last], b""))

        side_by_side(server, write, read, read)

    def test_monitor_and_slowlog_show_the_commands_of_all_cores_in_order(self):
        server = self.started("--cores", "3", "--connection-placement", "spread", *IN_MEMORY)
        with server.redis() as monitor, server.redis() as one, server.redis() as two, server.redis() as three:
            self.assertEqual(one("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 20), "OK")
            self.assertEqual(monitor("MONITOR"), "OK")

            for number, redis in enumerate([one, two, three] * 30):
                redis("ECHO", number)

            lines = (line for line in iter(monitor.read, None) if '"ECHO"' in line)
            self.assertEqual([int(line.split('"')[3]) for line in itertools.islice(lines, 90)], list(range(90)))
            self.assertEqual([int(entry[3][1]) for entry in two("SLOWLOG", "GET", -1)], list(range(89, 69, -1)))

    def test_reads_go_on_while_their_database_is_dropped_again_and_again(self):
        server = self.started(*SHUFFLED, *IN_MEMORY)

        def drop(_, __):
            server.http("DELETE", "/v1/keyspaces/redis%2F1")

        def use(redis, _):
            for reply in redis.pipeline([("SELECT", 1), ("SET", "k", "v"), *[("GET", "k")] * 100]):
                if isinstance(reply, RedisError):
                    self.assertRegex(str(reply), "dropped|closing|no keyspace|has just moved off|not visible")
                else:
                    self.assertIn(reply, ("OK", b"v", None))

        side_by_side(server, drop, use, use, use)

        self.assertEqual(server.terminate(), OK)

    def test_every_list_of_clients_is_complete_while_they_move(self):
        server = self.started(*SHUFFLED, *IN_MEMORY)
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(server.redis()) for _ in range(20)]
            ids = sorted(client("CLIENT", "ID") for client in clients)
            while sum(metric(server, "kvstore_core_connections_moved_total")) < 40:
                for client in clients:
                    listed = re.findall(rb"^id=(\d+)", client("CLIENT", "LIST"), re.MULTILINE)
                    self.assertEqual([int(number) for number in listed], ids)


class Load(ServerTestCase):
    def load_until_a_connection_moves(self, server, busy):
        # Each pipeline takes longer than the interval at which the server checks its load.
        # A longer LCS would run on the core of its shard.
        busy[0]("MSET", "a", "a" * 2000, "b", "b" * 2000)
        end = time.monotonic() + 60
        while not sum(metric(server, "kvstore_core_connections_moved_total")):
            if time.monotonic() > end:
                raise WaitTimeout("no connection has moved")
            for client in busy:
                client.send_raw(encode_command("LCS", "a", "b", "LEN") * 6)
            self.assertEqual({client.read() for client in busy * 6}, {0})

    def test_connections_with_slow_commands_spread(self):
        """There are no other connections, which could move in their place."""
        server = self.started("--cores", "2", "--connection-placement", "eager", *IN_MEMORY)
        self.load_until_a_connection_moves(server, [self.enterContext(server.redis(timeout=60)) for _ in range(4)])

    def test_connections_that_all_came_to_one_core_spread_when_it_gets_busy(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        server = self.started("--cores", "2", "--connection-placement", "eager", *IN_MEMORY)
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(server.redis(timeout=60)) for _ in range(min(9_000, most // 2))]
            busy = clients[:4]
            self.load_until_a_connection_moves(server, busy)

            self.assertEqual({client("PING") for client in clients}, {"PONG"})  # so all are accepted
            self.assertIn(b"connected_clients:%d\r" % len(clients), busy[0]("INFO", "clients"))
        self.assertEqual(len(metric(server, "kvstore_core_busy_seconds_total")), 2)

    def test_stress_shares_its_operations_among_cores(self):
        done = subprocess.run(
            [BINARY, "stress", "--cores", "3", "--operations", "20000", "--keys", "100"],
            capture_output=True, text=True, timeout=120, check=True, env=clean_environment(),
        )  # fmt: skip
        self.assertIn("20,000", done.stdout)


class SharedThread(ServerTestCase):
    def test_a_worker_cores_thread_sleeps_at_low_load_and_runs_again_at_high_load(self):
        server = self.started("--cores", "2", "--connection-placement", "eager")
        threads = pathlib.Path(f"/proc/{server.process.pid}/task").iterdir()
        [worker] = [thread for thread in threads if (thread / "comm").read_text() == "core-1\n"]
        redis = self.enterContext(server.redis(timeout=60))
        redis("SELECT", 1)
        redis("MSET", "a", "a" * 3000, "b", "b" * 3000)

        def wakes_worker(*command):
            before = (worker / "status").read_text().split("voluntary_ctxt_switches", 1)[1]
            redis.pipeline([command] * 5)
            return (worker / "status").read_text().split("voluntary_ctxt_switches", 1)[1] != before

        wait_until(lambda: not wakes_worker("SET", "k", "v"), "the worker core to share the main thread")
        busy_before = metric(server, "kvstore_core_busy_seconds_total")[1]
        redis("SET", "k", "w")
        self.assertGreater(metric(server, "kvstore_core_busy_seconds_total")[1], busy_before)

        deadline = time.monotonic() + 60
        while not wakes_worker("LCS", "a", "b", "LEN"):
            self.assertLess(time.monotonic(), deadline, "the worker core has not returned to its thread")
        self.assertEqual(redis("GET", "k"), b"w")


class StartAndStop(ServerTestCase):
    def test_any_number_of_cores_finds_what_another_has_acknowledged(self):
        server = self.server("--connection-placement", "shuffle")
        databases, counts = range(4), [0] * 4
        for cores, is_killed in ((8, True), (1, False), (2, False), (8, False), (1, True)):
            server.start("--cores", str(cores))
            for database, count in zip(databases, counts, strict=True):
                self.assertIn(count_in(server, database), (count, count + 1))
            events = [threading.Event() for _ in databases]
            with concurrent.futures.ThreadPoolExecutor(len(databases)) as pool:
                counting = pool.map(count_until_it_ends, itertools.repeat(server), databases, events)
                has_begun = all(event.wait(30) for event in events)
                code = server.kill() if is_killed else server.terminate()
                counts = list(counting)
            self.assertTrue(has_begun)
            self.assertEqual(code, None if is_killed else OK)

    @unittest.skipIf(CORES, "the number of cores is given")
    def test_the_default_cores_are_the_cpus_that_the_process_may_use(self):
        cpu = min(os.sched_getaffinity(0))
        server = self.server().start(preexec_fn=lambda: os.sched_setaffinity(0, {cpu}))

        self.assertEqual(len(metric(server, "kvstore_core_busy_seconds_total")), 1)

    def test_cores_leave_the_files_their_share_of_descriptors(self):
        def limit():
            resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))

        with self.assertRaises(DidNotStart) as refused:
            self.server("--cores", "22").start(preexec_fn=limit)
        self.assertEqual(refused.exception.code, CONFIG_INVALID)
        self.assertIn("22 cores need a limit of 264 open files", refused.exception.output)

        server = self.server("--cores", "21", "--default-engine", "memory").start(preexec_fn=limit)
        with contextlib.ExitStack() as stack:
            first = stack.enter_context(server.redis())
            for _ in range(250):
                stack.enter_context(socket.create_connection((server.host, server.resp_port)))
            self.assertEqual(first("PING"), "PONG")
            time.sleep(0.5)  # duration: the server must not accept the connections above its limit

            self.assertEqual(first.pipeline([("SELECT", 9), ("SET", "a", 1), ("SAVE",)]), ["OK"] * 3)

    def test_more_cores_than_cpus_get_a_warning_and_none_are_refused(self):
        server = self.started("--cores", str(min(len(os.sched_getaffinity(0)) + 1, 256)))

        self.assertIn("exceeds the number of usable CPUs", server.log())
        self.assert_refuses_to_start(self.server("--cores", "0"), CONFIG_INVALID, "--cores", "1 to 256")


class Streams(SitesTestCase):
    """The main core makes these responses, and another core may have the connection."""

    def test_feeds_and_pulling_links_deliver_on_every_core(self):
        source = self.site("us", "--cores", "4", "--connection-placement", "spread")
        target = self.site("eu")
        names = "abcd"
        streams = {}
        for name in names:
            source.call("PUT", f"/v1/feeds/{name}", {"prefix": name, "start": "now"})
            target.link(name, source.url, "pull", name)
        for name in names:
            streams[name] = self.read(source, name)

        for count in range(200):
            source.pipeline([("SET", name, count) for name in names])

        for name in names:
            self.assertEqual(brief(streams[name].take(200)), [f"put {name}={count}" for count in range(200)])
            self.assert_converged(target, source, name, name, {"": "199"})


class Cluster(ClusterTestCase):
    def add_up(self, node, keys):
        """Each of several clients adds one to every key, again and again. Returns: how often."""

        def add(redis, _):
            replies = redis.pipeline([("SELECT", 1), *[("INCR", key) for key in keys], ("MGET", *keys)])
            self.assertEqual([reply for reply in replies if isinstance(reply, RedisError)], [])

        return sum(side_by_side(node, add, add))

    def test_shards_on_all_cores_replicate_and_fill_a_node_that_lost_them(self):
        nodes = self.cluster(3, "--cores", "3", "--connection-placement", "shuffle")
        self.cli(nodes[0], "keyspace", "create", "redis/1", "--split-at", "b,c,d", "--engine", "memory")
        wait_settled(*nodes)
        keys = ["a", "b", "c", "d"]
        count = self.add_up(nodes[1], keys)

        self.assertEqual(nodes[2].terminate(), OK)
        shutil.rmtree(nodes[2].data_dir / "wal")
        nodes[2].start("--cores", "2")

        def shows_all():
            with nodes[2].redis() as redis:
                replies = redis.pipeline([("SELECT", 1), ("MGET", *keys)])
            damaged = metric(nodes[2], "kvstore_replication_damaged_replicas")
            here = [s for s in nodes[2].http("GET", "/v1/status").json()["shards"] if s["keyspace"] == "redis/1"]
            return replies[1] == [b"%d" % count] * 4 and damaged == [0] and [s["keys"] for s in here] == [1] * 4

        self.eventually(shows_all, seconds=90)
        self.assertEqual([node.terminate() for node in nodes], [OK] * 3)

    def test_a_node_sends_two_states_at_a_time_from_all_its_cores(self):
        (first,) = self.cluster(1, "--cores", "4", "--default-engine", "memory", "--cluster-state-rate", "100000")
        with first.redis() as redis:
            for database in range(4):
                redis.pipeline([("SELECT", database), ("SET", "k", os.urandom(2_000_000))])
        joined = [self.node(name, "--join", first.peer_address).start() for name in ("n2", "n3")]

        def count_streams():
            return sum(len(list(node.data_dir.glob("shards/*/incoming"))) for node in joined)

        self.eventually(lambda: count_streams() >= 2)
        time.sleep(2)  # duration: no third transfer must begin

        self.assertEqual(count_streams(), 2)


if __name__ == "__main__":
    unittest.main()
