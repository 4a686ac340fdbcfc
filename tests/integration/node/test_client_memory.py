"""Pipelines of any shape are answered, and requests and replies stay within one memory budget."""

import contextlib
import gzip
import itertools
import json
import pathlib
import re
import socket
import threading
import time
import unittest

import grpc

from harness.cluster import ClusterTestCase, metric
from harness.grpc_client import Grpc
from harness.grpc_streams import Watcher
from harness.server import RedisError, encode_command

MIB = 1024 * 1024
VALUE = b"v" * MIB
IN_MEMORY = ("--default-engine", "memory", "--default-history", "0")
SMALL_BUDGET = ("--limits-client-bytes-max", "64MiB")
EVICTIONS = "kvstore_client_memory_evictions_total"
HTTP_GET = b"GET /v1/keys/large HTTP/1.1\r\nAccept: application/octet-stream\r\n\r\n"


def with_body(line, kind, body):
    return b"%b HTTP/1.1\r\nContent-Type: application/%b\r\nContent-Length: %d\r\n\r\n%b" % (
        line, kind, len(body), body)  # fmt: skip


def read_answer(reader):
    """Returns: the status and the body."""
    status = int(reader.readline().split()[1])
    headers = dict(line.split(b": ", 1) for line in iter(reader.readline, b"\r\n"))
    return status, reader.read(int(headers[b"Content-Length"]))


class ClientMemory(ClusterTestCase):
    def loaded(self, *flags):
        server = self.started(*flags)
        self.redis(server)("SET", "large", VALUE)
        return server

    def redis(self, server):
        return self.enterContext(server.redis(timeout=60))

    def web(self, server):
        connection = self.enterContext(socket.create_connection(("127.0.0.1", server.http_port), timeout=60))
        return connection, self.enterContext(connection.makefile("rb"))

    @contextlib.contextmanager
    def growing_less_than(self, server, size):
        before = server.memory_bytes()
        yield
        process = pathlib.Path(f"/proc/{server.process.pid}")
        # Builds with a sanitizer have no jemalloc, and keep freed memory.
        if "jemalloc" in (process / "maps").read_text():
            peak = int(re.search(r"VmHWM:\s+(\d+)", (process / "status").read_text())[1]) * 1024
            self.assertLess(peak - before, size)

    def test_pages_of_the_past_are_not_all_built_at_once(self):
        server = self.started("--limits-client-bytes-max", "16MiB")
        redis = self.redis(server)
        redis("FLUSHDB")  # raises the shard to the level that has files of history
        for letter in (b"a", b"b"):
            redis.pipeline([("SET", f"k{i}", letter * 100_000) for i in range(100)])
        redis("SAVE")
        time.sleep(1.5)  # duration: one round of trimming history from memory, which the API does not show
        clients = [self.web(server) for _ in range(100)]
        with self.growing_less_than(server, 500 * MIB):
            for connection, _ in clients:
                connection.sendall(b"GET /v1/keys?prefix=k&revision=101 HTTP/1.1\r\n\r\n")
            for connection, _ in clients:
                with contextlib.suppress(ConnectionError):
                    connection.recv(1)
        self.assertEqual(redis("STRLEN", "k0"), 100_000)

    def test_a_redis_pipeline_may_be_written_whole_before_it_is_read(self):
        # The writes that gather behind the reads are more than may be under way at once.
        redis = self.redis(self.loaded(*IN_MEMORY, "--limits-proposal-bytes-max", "16MiB"))
        redis.send_raw(encode_command("GET", "large") * 200 + encode_command("SET", "other", VALUE) * 50)
        self.assertTrue(all(redis.read() == VALUE for _ in range(200)))
        self.assertEqual([redis.read() for _ in range(50)], ["OK"] * 50)
        self.assertEqual(redis.pipeline([("ECHO", VALUE[:1000])] * 60_000).count(VALUE[:1000]), 60_000)

    def test_an_http_pipeline_may_be_written_whole_before_it_is_read(self):
        connection, reader = self.web(self.loaded(*IN_MEMORY))
        connection.sendall(HTTP_GET * 200 + with_body(b"PUT /v1/keys/large", b"octet-stream", VALUE) * 50)
        self.assertTrue(all(read_answer(reader) == (200, VALUE) for _ in range(200)))
        self.assertEqual([read_answer(reader)[0] for _ in range(50)], [200] * 50)

    def test_a_client_that_reads_while_it_writes_may_pass_any_amount(self):
        redis = self.redis(self.loaded(*IN_MEMORY, *SMALL_BUDGET))
        sender = threading.Thread(target=redis.send_raw, args=(encode_command("ECHO", VALUE) * 200,))
        sender.start()
        self.addCleanup(sender.join)
        self.assertTrue(all(redis.read() == VALUE for _ in range(200)))

    def test_reads_behind_a_write_do_not_pile_up(self):
        server = self.loaded(*IN_MEMORY)
        redis = self.redis(server)
        with self.growing_less_than(server, 300 * MIB):
            redis.send_raw(encode_command("SET", "a", "1") + b"GET large\r\n" * 1000)
            self.assertEqual([redis.read(), redis.read()], ["OK", VALUE])

    def test_large_replies_of_pipelined_scripts_do_not_pile_up(self):
        server = self.loaded(*SMALL_BUDGET)
        redis, other = self.redis(server), self.redis(server)
        script = encode_command("EVAL", "return redis.call('get', KEYS[1])", 1, "large")
        redis.send_raw(script * 100 + (b"MULTI\r\n" + script + b"EXEC\r\n") * 100)
        # Batches take turns, so without pacing the first connection's scripts all run meanwhile.
        for _ in range(200):
            other("EVAL", "return 1", 0)
        self.assertTrue(all(redis.read() == VALUE for _ in range(100)))
        self.assertTrue(all([redis.read() for _ in range(3)] == ["OK", "QUEUED", [VALUE]] for _ in range(100)))

    def test_every_node_of_a_cluster_paces_reads_and_refuses_a_huge_reply(self):
        nodes = self.cluster(3, *SMALL_BUDGET)
        self.eventually(lambda: self.redis(nodes[0])("SET", "large", VALUE))
        for node in nodes:
            redis = self.redis(node)
            redis.send_raw(encode_command("GET", "large") * 100)
            self.assertTrue(all(redis.read() == VALUE for _ in range(100)))
            with self.assertRaisesRegex(RedisError, "needs too much memory.*divide it"):
                redis("MGET", *["large"] * 1000)

    def test_a_pipeline_beyond_the_budget_ends_with_a_reason(self):
        server = self.loaded(*IN_MEMORY, "--limits-client-bytes-max", "16MiB")
        other = self.redis(server)
        with self.assertRaises(ConnectionError):
            self.redis(server).send_raw(encode_command("ECHO", VALUE) * 150)
        self.eventually(lambda: re.search("uses the most.*redis 127.*limits.client_bytes_max", server.log()))
        self.assertEqual(metric(server, EVICTIONS), 1)
        self.assertEqual(other("GET", "large"), VALUE)
        self.assertEqual(server.terminate(), 0)

    def test_the_protocols_share_the_budget(self):
        server = self.loaded(*IN_MEMORY, *SMALL_BUDGET)
        greedy = self.redis(server)
        greedy.pipeline([("MULTI",), *[("SET", "queued", VALUE)] * 55])
        self.assertGreater(metric(server, "kvstore_client_memory_bytes"), 55 * MIB)
        self.assertEqual(server.http("POST", "/v1/batch/get", {"keys": ["large"] * 12}).status, 200)
        self.assertRegex(str(greedy.read()), "BUSY .*limits.client_bytes_max")

    def large_answers(self, server):
        request = with_body(b"POST /v1/batch/get", b"json", json.dumps({"keys": ["large"] * 24}).encode())
        clients = [self.web(server) for _ in range(30)]
        with self.growing_less_than(server, 500 * MIB):
            for connection, _ in clients:
                connection.sendall(request)
            for _, reader in clients:
                reader.peek(1)
        answers = [read_answer(reader) for _, reader in clients]
        self.assertEqual({status for status, _ in answers}, {200, 429})
        return [body for status, body in answers if status == 200]

    def test_large_answers_of_many_clients_are_sent_whole_or_refused(self):
        bodies = self.large_answers(self.loaded(*SMALL_BUDGET, "--cores", "1"))
        self.assertEqual({len(json.loads(body)["results"]) for body in bodies}, {24})

    def test_on_several_cores_a_large_answer_is_cut_short_only_by_an_eviction(self):
        """Cores may pass the budget together for a moment. Then the largest connection is closed."""
        server = self.loaded(*SMALL_BUDGET, "--cores", "2")
        bodies = self.large_answers(server)
        whole = [body for body in bodies if len(body) > 24 * MIB]
        self.assertLessEqual(len(bodies) - len(whole), metric(server, EVICTIONS))
        self.assertEqual([len(json.loads(body)["results"]) for body in whole], [24] * len(whole))

    def grpc(self, server, **options):
        client = Grpc(server.grpc_port, **options)
        self.addCleanup(client.channel.close)
        return client

    def test_grpc_watches_share_a_large_value(self):
        server = self.started("--limits-client-bytes-max", "32MiB", "--default-engine", "memory")
        client = self.grpc(server)
        watchers = [Watcher(client, key=b"large") for _ in range(40)]
        for watcher in watchers:
            self.addCleanup(watcher.close)
        value = bytes(range(256)) * (3 * MIB // 256)
        self.redis(server)("SET", "large", value)
        for watcher in watchers:
            ((event,),), reply = watcher.read()
            self.assertTrue((event.record.key, event.record.value) == (b"large", value))
            self.assertTrue(reply.position and event.record.revision)
        self.assertEqual(metric(server, EVICTIONS), 0)

    def test_oversized_grpc_messages_take_bounded_memory(self):
        server = self.started(*IN_MEMORY, "--limits-client-bytes-max", "16MiB", "--cores", "1")
        plain, packed = self.grpc(server), self.grpc(server, compression=grpc.Compression.Gzip)
        with self.growing_less_than(server, 120 * MIB):
            # Above the budget, and above the limit for a message.
            for client, size in itertools.product((plain, packed), (20 * MIB, 40 * MIB)):
                with self.assertRaises(grpc.RpcError) as caught:
                    client.Put(key=b"k", value=bytes(size))
                self.assertEqual(caught.exception.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
                client.Put(key=b"k", value=b"small")
        self.assertEqual(metric(server, EVICTIONS), 0)

    def test_a_gzip_body_is_not_inflated(self):
        server = self.started(*IN_MEMORY, "--limits-client-bytes-max", "16MiB")
        body = gzip.compress(bytes(MIB)) * 1024
        with self.growing_less_than(server, 32 * MIB):
            self.assertEqual(server.http("PUT", "/v1/keys/k", body, {"Content-Encoding": "gzip"}).status, 415)

    def test_a_json_body_of_countless_values_is_not_parsed(self):
        server = self.started(*IN_MEMORY)
        body = b'{"keys":[' + b"0," * (15 * MIB) + b"0]}"
        with self.growing_less_than(server, 200 * MIB):
            self.assertEqual(server.http("POST", "/v1/batch/get", body).status, 413)
        self.assertEqual(server.http("PUT", "/v1/keys/a", body).status, 413)
        self.assertEqual(server.http("PUT", "/v1/keys/a", {"value": '\\",[{' * 200_000}).status, 201)

    def test_failed_conditions_of_a_batch_copy_no_value(self):
        server = self.loaded()
        items = [{"key": "large", "value": "new", "expected": "other"}] * 400
        with self.growing_less_than(server, 100 * MIB):
            self.assertEqual(server.http("POST", "/v1/batch/put", {"items": items}).status, 200)

    def test_short_changes_of_a_long_value_take_bounded_memory_also_at_a_start(self):
        server = self.loaded()
        with self.growing_less_than(server, 700 * MIB):
            self.assertEqual(self.redis(server).pipeline([("APPEND", "large", "x")] * 400)[-1], MIB + 400)
        with self.growing_less_than(server, 700 * MIB):
            server.restart_after_kill()
        self.assertEqual(self.redis(server)("STRLEN", "large"), MIB + 400)


if __name__ == "__main__":
    unittest.main()
