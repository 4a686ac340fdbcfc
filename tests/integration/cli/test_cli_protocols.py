"""The command line and the stress test over gRPC, beside HTTP."""

import contextlib
import re
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from subprocess import PIPE
from typing import Any

import grpc

from harness.cluster import ClusterTestCase, free_ports
from harness.server import BINARY, Server, clean_environment


def run(*words: str | int) -> tuple[int, bytes]:
    ended = subprocess.run([BINARY, *map(str, words)], env=clean_environment(), capture_output=True, timeout=120,
                           check=False)  # fmt: skip
    return ended.returncode, ended.stdout


def requests_of(node: Server, protocol: str) -> int:
    found = re.search(rb'^kvstore_requests_total\{protocol="%s"\} (\d+)' % protocol.encode(),
                      node.http("GET", "/metrics").data, re.MULTILINE)  # fmt: skip
    assert found is not None
    return int(found[1])


class Protocols(ClusterTestCase):
    def mock(self, methods: dict[str, Any], *options: tuple[str, int]) -> str:
        """Returns: the endpoint of a KvService with these methods."""
        service = grpc.method_handlers_generic_handler("kvstore.v1.KvService", methods)
        server = grpc.server(ThreadPoolExecutor(2), [service], options=options)
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        self.addCleanup(server.stop, 0)
        return f"127.0.0.1:{port}"

    def test_commands_print_the_same_over_grpc_and_over_http(self) -> None:
        commands = (
            ("put", "a", "1", "--ttl", "1h"), ("put", "a", "2", "--if-absent"), ("put", "a", "3", "--prev"),
            ("put", "b", "", "--prev"), ("get", "b", "-e"), ("get", "c", "-e"), ("incr", "a", "-5"), ("incr", "b"),
            ("incr", "n", 2**63 - 1), ("incr", "n"), ("get", "a", "--consistency", "eventual"),
            ("get", "a", "--consistency", "wrong"), ("get", "a", "--keyspace", "none"), ("put", "k" * 70_000, "v"),
            ("scan",), ("scan", "k", "--reverse", "--limit", 1500), ("scan", "--count"),
            ("scan", "--count", "--limit", 5),
            ("scan", "--from", "k1", "--to", "k3", "--keys-only"), ("scan", "--from", "z", "--to", "a"),
            ("delete", "n", "--keyspace", ""), ("delete", "n", "k" * 70_000), ("delete", "n"), ("delete", "n"),
            ("put", "t", "v", "--ttl", 99_999_999_999), ("scan", "large", "--reverse"),
            ("delete", "a", "a", "z", "none"),
        )  # fmt: skip
        outputs = {}
        for protocol in ("auto", "rest"):
            node = self.started(data_dir=self.folder / protocol)
            self.cli(node, "keyspace", "create", "redis/1", "--split-at", "k2")
            with node.redis() as redis:
                redis("SELECT", 1)
                redis.pipeline([("SET", b"k%d\xff" % number, number) for number in range(2500)] + [("SET", "z", "")])
                redis.pipeline([("SET", f"large{number}", "v" * 2_000_000) for number in range(5)])
            shared = ("--endpoints", f"127.0.0.1:{node.http_port}", "--protocol", protocol)
            outputs[protocol] = [
                run(*words, *shared, *(() if "--keyspace" in words else ("--keyspace", "redis/1")))
                for words in commands
            ]
            scans = sum(words[0] == "scan" for words in commands)
            self.assertTrue(requests_of(node, "grpc") > scans if protocol == "auto" else requests_of(node, "grpc") == 0)
        for words, over_grpc, over_http in zip(commands, outputs["auto"], outputs["rest"], strict=True):
            self.assertTrue(over_grpc == over_http, f"{str(words)[:80]}: {over_grpc!r:.200} {over_http!r:.200}")

    def test_a_node_without_a_majority_is_left_for_the_next_endpoint(self) -> None:
        nodes, alone = self.cluster(3), self.started(data_dir=self.folder / "alone")
        for node in nodes[1:]:
            node.kill()
        with alone.redis() as redis:
            redis("SET", "a", "there")
        endpoints = ",".join(f"127.0.0.1:{port}" for port in (*free_ports(1), nodes[0].http_port, alone.http_port))
        self.assertEqual(run("get", "a", "--endpoints", endpoints, "--command-timeout", "30s"), (0, b"there\n"))

    def test_a_slow_pipe_does_not_count_towards_the_timeout(self) -> None:
        node = self.started()
        with node.redis() as redis:
            redis.pipeline([("SET", number, "v" * 100) for number in range(3000)])
        shared = ("--endpoints", f"127.0.0.1:{node.http_port}", "--command-timeout", "4s")
        with contextlib.ExitStack() as stack:
            commands = [
                stack.enter_context(subprocess.Popen([BINARY, *words, *shared], stdin=PIPE, stdout=PIPE))
                for words in (("scan",), ("scan", "--protocol", "rest"), ("export",), ("put", "late"))
            ]
            time.sleep(5)  # duration: the pipes stall for longer than the timeout
            lines = [command.communicate(b"", timeout=60)[0].count(b"\n") for command in commands]
        self.assertEqual(lines, [3000, 3000, 3000, 1])

    def test_keys_near_the_size_limit_work(self) -> None:
        shared = ("--endpoints", f"127.0.0.1:{self.started().http_port}")
        key = "é" * 30_000
        for words, expected in (
            (("get", key, "-e"), (3, b"")), (("put", key, "1", "--if-absent", "--ttl", "1h"), (0, b"OK\n")),
            (("put", key, "2", "--if-absent"), (6, b"")), (("put", key, "3", "--prev"), (0, b"1\n")),
            (("incr", key, "4"), (0, b"7\n")), (("get", key), (0, b"7\n")), (("delete", key), (0, b"1\n")),
        ):  # fmt: skip
            self.assertEqual(run(*words, *shared), expected, (words[0], *words[2:]))

    def test_stress_connects_again_when_a_proxy_ends_its_connection(self) -> None:
        peers = set()

        def answer(_request: bytes, context: Any) -> bytes:
            peers.add(context.peer())
            return b""

        methods = dict.fromkeys(("Get", "Put"), grpc.unary_unary_rpc_method_handler(answer))
        methods["Batch"] = grpc.stream_stream_rpc_method_handler(lambda requests, _: requests)
        endpoint = self.mock(methods, ("grpc.max_connection_age_ms", 500))
        code, output = run("stress", "--protocol", "grpc", "--endpoints", endpoint, "--seconds", 3, "--keys", 10,
                           "--clients", 1, "--pipeline", 4)  # fmt: skip
        self.assertEqual(code, 0, output)
        self.assertGreater(len(peers), 2)

    def test_stress_goes_over_each_protocol(self) -> None:
        node = self.started()
        for protocol, counted, port, pipeline in (
            ("grpc", "grpc", node.grpc_port, 8), ("rest", "http", node.http_port, 1),
            ("resp", None, node.resp_port, 8),
        ):  # fmt: skip
            asked = ("stress", "--protocol", protocol, "--operations", 2000, "--keys", 100, "--pipeline", pipeline)
            code, output = run(*asked, "--cores", 2, "--endpoints", f"127.0.0.1:{port}")
            self.assertEqual(code, 0, output)
            self.assertIn(b"2,000 in", output)
            if counted:
                self.assertGreaterEqual(requests_of(node, counted), 2100)
            self.assertEqual(run(*asked, "--endpoints", f"127.0.0.1:{free_ports(1)[0]}")[0], 4)
        for wrong in (("--protocol", "etcd"), ("--endpoints", ":1"), ("--protocol", "rest", "--pipeline", 2),
                      ("--protocol", "grpc", "--embedded"), ("--protocol", "grpc", "--resp-addr", ":1")):  # fmt: skip
            self.assertEqual(run("stress", *wrong)[0], 2, wrong)


if __name__ == "__main__":
    unittest.main()
