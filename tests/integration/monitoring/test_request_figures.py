"""The rates and times of reads and writes, in /metrics, the log, INFO and the console's series."""

import json
import re
import unittest

from harness.etcd_client import EtcdTestCase, put
from harness.grpc_client import Grpc
from harness.metrics import total
from harness.server import encode_command


def info(redis, section):
    return dict(re.findall(r"(?m)^(\w+):(.*)\r$", redis("INFO", section).decode()))


class ReadsAndWrites(EtcdTestCase):
    def assert_figures(self, node, protocol, reads, writes):
        for operation, count in (("read", reads), ("write", writes)):
            labels = {"protocol": protocol, "operation": operation}
            self.assertEqual(total(node, "kvstore_data_requests_total", **labels), count, labels)
            self.assertGreater(total(node, "kvstore_data_request_duration_seconds", quantile="0.99", **labels), 0)

    def test_every_protocol_counts_and_times_them_apart(self):
        node = self.started("--cores", "2")
        with node.redis() as redis:
            for _ in range(2000):
                redis("GET", "a")
            self.assertGreater(total(node, "kvstore_request_duration_seconds", protocol="resp", quantile="0.99"), 0)
            redis("SET", "a", "1")
            redis.pipeline([("PING",), ("SET", "a", "2"), ("SET", "b", "2"), ("GET", "a"), ("LPUSH", "l", "x")])
            redis.pipeline([("MULTI",), ("INCR", "a"), ("GET", "a"), ("EXEC",)])
        self.assert_figures(node, "resp", reads=2002, writes=5)

        node.http("PUT", "/v1/keys/a", {"value": "v"})
        node.http("GET", "/v1/keys/a")
        node.http("POST", "/v1/batch/get", {"keys": ["a"]})
        node.http("GET", "/v1/status")
        self.assert_figures(node, "http", reads=2, writes=1)

        calls = Grpc(node.grpc_port)
        self.addCleanup(calls.channel.close)
        calls.Put(key=b"a", value=b"v")
        calls.Get(key=b"a")
        calls.Delete(key=b"a")
        list(calls.Batch([{"operations": [{"key": b"a", "read": {}}]}]))
        self.assert_figures(node, "grpc", reads=2, writes=2)

        etcd = self.etcd(node)
        etcd.Put(key=b"a")
        etcd.Txn(success=[put(b"b")])
        etcd.Txn(success=[{"request_range": {"key": b"a"}}])
        etcd.Range(key=b"a")
        etcd.Status()
        self.assert_figures(node, "etcd", reads=2, writes=2)

    def test_the_log_has_a_p99_only_of_what_happened(self):
        node = self.started("--log-performance-interval", "200ms")

        def find_line(redis, command, has, lacks):
            redis(*command)
            lines = (json.loads(line) for line in node.log().splitlines() if '"msg":"performance"' in line)
            return next((line for line in lines if has in line and lacks not in line), None)

        with node.redis() as redis:
            line = self.eventually(lambda: find_line(redis, ("GET", "a"), "read_p99_ms", "write_p99_ms"), 20)
            self.assertGreater(min(line["read_p99_ms"], line["read_requests_per_second"]), 0)
            self.assertEqual(line["write_requests_per_second"], 0)
            line = self.eventually(lambda: find_line(redis, ("SET", "a", "1"), "write_p99_ms", "read_p99_ms"), 20)
            for name in ("write_p99_ms", "write_requests_per_second", "log_bytes", "log_syncs"):
                self.assertGreater(line[name], 0, name)


class Info(EtcdTestCase):
    def test_commands_have_durations_and_a_wait_is_left_out(self):
        with self.started("--cores", "2").redis() as redis:

            def run():
                redis("GET", "a")
                redis.pipeline([("MULTI",), ("SET", "a", "1"), ("EXEC",)])
                lines = info(redis, "commandstats")
                return all("usec=0," not in lines[f"cmdstat_{name}"] for name in ("get", "set", "exec"))

            self.eventually(run, 20)
            redis("BLPOP", "none", "0.5")
            fields = dict(pair.split("=") for pair in info(redis, "commandstats")["cmdstat_blpop"].split(","))
            self.assertLess(int(fields["usec"]), 400_000)
            self.assertEqual(fields["usec_per_call"], fields["usec"] + ".00")

    def test_the_bytes_are_those_that_the_clients_sent_and_received(self):
        node = self.started("--cores", "2")
        commands = [
            ("SET", "a", "v" * 100_000), ("GET", "a"), ("GET", "b"), ("PING",), ("SET", "b", "1"), ("SET", "c", "1"),
            ("NOSUCH",), ("RPUSH", "l", "x"), ("LRANGE", "l", 0, -1), ("MULTI",), ("INCR", "b"), ("EXEC",),
            ("EVAL", "return 1", 0), ("PUBLISH", "news", "text"), ("MGET", "a", "b"), ("ECHO", "end"),
        ]  # fmt: skip
        sent = received = 0

        def exchange(client, request, end):
            nonlocal sent, received
            client.send_raw(request)
            reply = b""
            while not reply.endswith(end):
                reply += client.socket.recv(1 << 20)
            sent, received = sent + len(request), received + len(reply)

        with node.redis() as redis, node.redis() as subscriber:
            exchange(subscriber, encode_command("SUBSCRIBE", "news"), b":1\r\n")
            exchange(redis, b"".join(encode_command(*words) for words in commands), b"end\r\n")
            exchange(subscriber, b"", b"text\r\n")
            exchange(redis, encode_command("GET", "c"), b"1\r\n1\r\n")
            stats = info(redis, "stats")
        self.assertIn(int(stats["total_net_input_bytes"]) - sent, (0, len(encode_command("INFO", "stats"))))
        self.assertEqual(int(stats["total_net_output_bytes"]), received)

    def test_the_memory_figures_agree(self):
        node = self.started("--default-engine", "memory")
        with node.redis() as redis:
            redis("CONFIG", "SET", "maxmemory", 512 << 20)
            memory = info(redis, "memory")
        self.assertEqual(memory["maxmemory_human"], "512 MiB")
        self.assertRegex(memory["used_memory_peak_human"], r"[\d.]+ [MG]iB")
        self.assertAlmostEqual(int(memory["used_memory_peak"]) / node.peak_memory_bytes(), 1, delta=0.2)
        if "allocator_allocated" in memory:  # builds with sanitizers have no jemalloc
            ratio = int(memory["used_memory_rss"]) / int(memory["allocator_allocated"])
            self.assertAlmostEqual(float(memory["mem_fragmentation_ratio"]) / ratio, 1, delta=0.2)


class SeriesCopies(EtcdTestCase):
    def test_the_series_of_a_node_outlast_its_death_and_its_restart(self):
        *others, victim = self.cluster(3, keeps_ports=True)

        def memory_by_time(node):
            body = node.http("GET", f"/v1/cluster/series?names=memory&window=4m&node={victim.name}").json()
            values = [each["values"] for each in body["series"][0]["nodes"]] or [[]]
            return {body["from_ms"] + at * body["step_ms"]: value for at, value in enumerate(values[0]) if value}

        # The older of two samples has had time to reach the other nodes.
        before = self.eventually(lambda: (seen := memory_by_time(victim)) and len(seen) >= 2 and seen)
        time_ms, value = sorted(before.items())[-2]
        victim.kill()
        for node in others:
            self.assertEqual(memory_by_time(node).get(time_ms), value)
            self.assertEqual(node.http("GET", "/v1/cluster/series").json()["missing"], [victim.name])
        victim.start()
        self.eventually(lambda: memory_by_time(victim).get(time_ms) == value)


if __name__ == "__main__":
    unittest.main()
