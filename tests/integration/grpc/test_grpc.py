"""The gRPC API, used through the official Python client."""

import concurrent.futures
import itertools
import queue
import re
import subprocess
import time
import unittest
from typing import Any

import grpc
from google.protobuf import descriptor_pb2

from harness.cluster import leader_of, metric
from harness.grpc_case import Code, GrpcTestCase, outcomes_of, put, read, scanned
from harness.grpc_client import error_of, load, name_of
from harness.server import OK, cpu_seconds, key_path


class OneNode(GrpcTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.one = self.started()
        self.client = self.connect(self.one)

    def test_all_protocols_see_the_same_keys(self) -> None:
        key = bytes(range(256))
        began = time.time()
        written = self.client.Put(key=key, value=b"\0\xff", ttl_ms=60_000)
        with self.one.redis() as redis:
            self.assertEqual(redis("GET", key), b"\0\xff")
            left, age = redis("TTL", key), time.time() - began
            self.assertIn(left, range(59 - int(age), 61))
            redis("SET", "a", "from redis")
        self.assertEqual(self.one.http("GET", key_path(key)).json()["mod_revision"], written.revision)
        self.assertEqual(self.client.Get(key=b"a").record.value, b"from redis")
        self.assertAlmostEqual(self.client.Get(key=key).record.expires_at_ms / 1000, began + 60, delta=age + 1)
        self.assertFalse(self.client.Get(key=b"none").HasField("record"))
        self.assertEqual(metric(self.one, 'kvstore_requests_total{protocol="grpc"}'), 4)
        url = f"http://127.0.0.1:{self.one.grpc_port}/v1/keys/a"
        self.assertIn(b"from redis", subprocess.check_output(["curl", "-s", "--http2-prior-knowledge", url]))
        expecting = ["-X", "PUT", "-d", '{"value":"v"}', "-H", "Expect: 100-continue", "--expect100-timeout", "20"]
        heads = subprocess.check_output(["curl", "-si", "--http2-prior-knowledge", *expecting, url])
        self.assertRegex(heads, rb"^HTTP/2 100\s+HTTP/2 200")

    def test_conditions_previous_records_and_the_past(self) -> None:
        first = self.client.Put(key=b"a", value=b"1", only_if={"present": False})
        self.assertTrue(first.created)
        for test in ({"present": False}, {"revision": 99}, {"value": b"2"}, {"version_count": 2}):
            with self.fails(Code.FAILED_PRECONDITION, "CONFLICT"):
                self.client.Delete(key=b"a", only_if=test)
            self.assertEqual(self.error.revision, first.revision)
        second = self.client.Put(key=b"a", value=b"2", only_if={"revision": first.revision}, previous=True)
        self.assertEqual((second.created, second.previous.value), (False, b"1"))
        self.assertEqual(self.client.Delete(key=b"a", previous=True).previous.value, b"2")
        self.assertFalse(self.client.Delete(key=b"a").deleted)
        self.assertEqual(self.client.Get(key=b"a", revision=first.revision).record.value, b"1")

    def test_wrong_requests_are_told_why_and_do_nothing(self) -> None:
        with self.fails(Code.NOT_FOUND, "NOT_FOUND", "nowhere"):
            self.client.Put(key=b"a", call={"keyspace": "nowhere"})
        with self.fails(Code.RESOURCE_EXHAUSTED, "TOO_LARGE", "limits.key_bytes_max"):
            self.client.Put(key=bytes(70_000))
        for wrong in ({"only_if": {}}, {"ttl_ms": 2**64 - 1}, {"call": {"sessions": ["ä"]}}):
            with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT"):
                self.client.Put(key=b"a", **wrong)
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", "all"):
            self.client.DeleteRange()
        with self.fails(Code.UNIMPLEMENTED, "UNIMPLEMENTED", "reflection"):
            self.client.channel.unary_unary("/example.Service/Method")(b"")
        raw = self.client.channel.stream_unary("/kvstore.v1.KvService/Put")
        with self.fails(Code.UNIMPLEMENTED, "UNIMPLEMENTED", "field 15 of kvstore.v1.Call"):
            raw(iter([b"\x12\x01a\x0a\x02\x78\x01"]))
        for messages in ([], [b"\x12\x01a"] * 2, [b"\x12\x05a"], [b"\x10\x01"], [b"\x0a\x03\x0a\x01\xff"]):
            with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT"):
                raw(iter(messages))
        with self.fails(Code.RESOURCE_EXHAUSTED, "TOO_LARGE", "fields"):
            self.client.channel.unary_unary("/kvstore.v1.TransactionService/Execute")(b"\x1a\x00" * 5_000_000)
        self.assertEqual(scanned(self.client), [])

    def test_scans_and_deletes_ranges_over_several_shards(self) -> None:
        self.cli(self.one, "keyspace", "create", "parts", "--split-at", "k1,k2")
        call = {"keyspace": "parts"}
        keys = [b"k%04d" % number for number in range(2500)]
        outcomes_of(self.client, [put(key, bytes(2000)) for key in [b"j", *keys, b"l"]], **call)
        self.assertEqual(scanned(self.client, call=call, range={"prefix": b"k"}), keys)
        some = {"prefix": b"k", "start": b"k0900", "end": b"k2100"}
        self.assertEqual(scanned(self.client, call=call, range=some, reverse=True, keys_only=True), keys[2099:899:-1])
        *_, last = self.client.Scan(call=call, range=some, limit=1001)
        self.assertEqual(scanned(self.client, call=call, range=last.rest), keys[1901:2100])
        self.assertEqual([page.count for page in self.client.Scan(call=call, range=some, count_only=True)], [1200])
        for empty in ({"prefix": b"k", "start": b"l"}, {"start": b"k2", "end": b"k1"}):
            self.assertEqual(scanned(self.client, call=call, range=empty), [])
            self.assertEqual(self.client.DeleteRange(call=call, range=empty).deleted, 0)
        self.assertEqual(self.client.DeleteRange(call=call, range=some).deleted, 1200)
        self.assertEqual(self.client.DeleteRange(call=call, all=True).deleted, 1302)

    def test_operations_of_a_batch_keep_their_order_and_fail_alone(self) -> None:
        self.client.Put(key=b"n", value=b"5", ttl_ms=60_000)
        told = outcomes_of(self.client, [
            read(b"a"), put(b"a", b"x"), {"key": b"a", "append": b"y"}, read(b"a"), {"key": b"n", "increment": -7},
            {"key": b"a", "increment": 1}, {"key": b"a"}, put(bytes(70_000)), put(b"a", only_if={"present": False}),
            {"key": b"a", "remove": {}, "previous": True}, read(b"n"),
        ])  # fmt: skip
        reasons = [name_of(outcome.error, "reason")[7:] for outcome in told if outcome.HasField("error")]
        self.assertEqual(reasons, ["WRONG_TYPE", "INVALID_ARGUMENT", "TOO_LARGE", "CONFLICT"])
        self.assertEqual([outcome.index for outcome in told], list(range(11)))
        self.assertEqual([told[i].record.value for i in (0, 3, 9, 10)], [b"", b"xy", b"xy", b"-2"])
        self.assertEqual([told[i].number for i in (2, 4, 9)], [2, -2, 1])
        self.assertNotEqual(told[10].record.expires_at_ms, 0)

    def test_a_batch_stream_answers_each_of_many_requests_once(self) -> None:
        requests = ({"number": number, "operations": [{"key": b"n", "increment": 1}]} for number in range(5000))
        replies = list(self.client.Batch(requests))
        self.assertEqual(sorted(reply.number for reply in replies), list(range(5000)))
        self.assertEqual(sorted(reply.outcomes[0].number for reply in replies), list(range(1, 5001)))

    def test_execute_is_atomic_among_competitors(self) -> None:
        def add_one(_: int) -> None:
            while True:
                seen = self.client.Get(key=b"a").record
                value = b"%d" % (int(seen.value or 0) + 1)
                reply = self.client.Execute(conditions=[{"key": b"a", "test": {"revision": seen.revision}}],
                                            then=[put(b"a", value), put(b"b", value)],
                                            otherwise=[read(b"a"), read(b"b")])  # fmt: skip
                if reply.conditions_held:
                    return
                self.assertEqual(reply.outcomes[0].record.value, reply.outcomes[1].record.value)

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(add_one, range(100)))
        self.assertEqual(self.client.Get(key=b"b").record.value, b"100")

    def test_reflection_describes_every_service_that_it_lists(self) -> None:
        messages, _ = load()
        for version in ("v1", "v1alpha"):
            method = self.client.channel.stream_stream(
                f"/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo",
                messages.ServerReflectionRequest.SerializeToString, messages.ServerReflectionResponse.FromString,
            )  # fmt: skip
            (listed,) = method(iter([messages.ServerReflectionRequest(list_services="")]))
        names = [service.name for service in listed.list_services_response.service]
        self.assertEqual(len(names), 12)
        asked = [{"file_containing_symbol": name} for name in [*names, "no.Such"]]
        *found, missing = self.client.ServerReflectionInfo(asked)
        for reply in found:
            files = [descriptor_pb2.FileDescriptorProto.FromString(file)
                     for file in reply.file_descriptor_response.file_descriptor_proto]  # fmt: skip
            self.assertLessEqual(set(files[0].dependency), {file.name for file in files})
        self.assertEqual(missing.error_response.error_code, Code.NOT_FOUND.value[0])

    def test_a_stop_tells_health_watchers_and_ends_open_streams(self) -> None:
        self.assertEqual(name_of(self.client.Check(service="kvstore.v1.KvService"), "status"), "SERVING")
        with self.fails(Code.NOT_FOUND, "NOT_FOUND"):
            self.client.Check(service="other")
        health = getattr(self.client, "Health.Watch")()
        requests: queue.Queue[Any] = queue.Queue()
        self.addCleanup(requests.put, None)
        batch = self.client.Batch(iter(requests.get, None))
        requests.put({"operations": [put(b"a")]})
        self.assertEqual((name_of(next(health), "status"), next(batch).outcomes[0].changed), ("SERVING", True))

        self.assertEqual(self.one.terminate(), OK)

        self.assertEqual(name_of(next(health), "status"), "NOT_SERVING")
        with self.fails(Code.UNAVAILABLE, "UNAVAILABLE", "stopping"):
            next(batch)


class UnderPressure(GrpcTestCase):
    def test_replies_are_bounded_however_often_a_large_value_is_named(self) -> None:
        value = bytes(16 << 20)
        # Between cores, such an outcome is bounded by the budget alone, and fails as a whole.
        client = self.connect(self.started("--cores", "1"), compression=grpc.Compression.Gzip)
        client.Put(key=b"large", value=value)
        self.assertTrue(client.Get(key=b"large").record.value == value)
        for first in ([], [put(b"a")]):
            told = outcomes_of(client, [*first, *[read(b"large")] * 1000, read(b"none")])
            self.assertEqual([outcome.HasField("error") for outcome in told[-1001:]], [False, *[True] * 999, False])
        reply = client.Execute(then=[read(b"large"), put(b"large", previous=True)])
        self.assertEqual(name_of(reply.outcomes[1].error, "effect"), "EFFECT_DONE")
        self.assertEqual(client.Get(key=b"large").record.value, b"v")

    def test_a_read_without_room_in_the_reply_does_not_copy_its_value(self) -> None:
        node = self.started("--cores", "2", "--connection-placement", "shuffle")
        client = self.connect(node, compression=grpc.Compression.Gzip)
        client.Put(key=b"large", value=bytes(16 << 20))

        def cpu_of_reads(count: int) -> float:
            began = cpu_seconds(node)
            for _ in range(2):  # the connection moves between the cores
                outcomes_of(client, [read(b"large")] * count)
            return cpu_seconds(node) - began

        self.assertLess(cpu_of_reads(500), 5 * cpu_of_reads(2))

    def test_the_reply_to_a_write_never_costs_its_connection(self) -> None:
        client = self.connect(self.started("--limits-client-bytes-max", "16MiB", "--cores", "1"))
        client.Put(key=b"large", value=bytes(1 << 20))
        operations = [{"key": b"n", "increment": 1}, *[read(b"large")] * 20]
        self.assertEqual(client.Execute(then=operations).outcomes[0].number, 1)
        self.assertEqual(outcomes_of(client, operations)[0].number, 2)

    def test_one_connection_does_not_hold_the_core(self) -> None:
        node = self.started("--cores", "1")
        client = self.connect(node, compression=grpc.Compression.Gzip)
        request = load()[0].BatchRequest(operations=[read(b"none")] * 10_000).SerializeToString()
        method = client.channel.stream_stream("/kvstore.v1.KvService/Batch")
        with node.redis() as other, concurrent.futures.ThreadPoolExecutor(8) as pool:
            began, longest = cpu_seconds(node), 0.0
            streams = [pool.submit(lambda: len(list(method(iter([request] * 20))))) for _ in range(8)]
            while not all(stream.done() for stream in streams):
                # From after the request is sent until the node answers, so a stall of this process adds nothing.
                other.send_raw(b"INFO cpu\r\n")
                before = cpu_seconds(node)
                system, user = map(float, re.findall(rb"used_cpu_(?:sys|user):(\S+)", other.read()))
                longest = max(longest, system + user - before)
        self.assertEqual([stream.result() for stream in streams], [20] * 8)
        self.assertLess(longest, (cpu_seconds(node) - began) / 5)


class SeveralCoresAndNodes(GrpcTestCase):
    def test_a_connection_goes_on_while_it_moves_between_cores(self) -> None:
        client = self.connect(self.started("--cores", "2", "--connection-placement", "shuffle"))
        end = time.monotonic() + 1.5
        for number in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
            client.Put(key=b"a", value=b"%d" % number)
            self.assertEqual(client.Get(key=b"a").record.value, b"%d" % number)
            self.assertEqual(name_of(client.Check(), "status"), "SERVING")
            time.sleep(0.002)  # duration: paces the load

    def test_any_node_serves_and_a_lost_majority_is_no_invitation_to_repeat(self) -> None:
        nodes = self.cluster(3)
        clients = [self.connect(node) for node in nodes]
        for number, (writer, reader) in enumerate(itertools.permutations(clients, 2)):
            session = writer.Put(key=b"a", value=b"%d" % number).session
            for call in ({}, {"consistency": "CONSISTENCY_EVENTUAL", "sessions": ["", session]}):
                self.assertEqual(reader.Get(key=b"a", call=call).record.value, b"%d" % number)
        leader = self.reach(lambda: leader_of(nodes), "a leader")
        for node in nodes:
            if node is not leader:
                node.pause()
                self.addCleanup(node.resume)

        client = clients[nodes.index(leader)]
        with self.assertRaises(grpc.RpcError) as caught:
            client.Put(key=b"a", value=b"doubtful")

        # Where the leader has stepped down first, nothing was proposed.
        answer = caught.exception.code(), name_of(error_of(caught.exception), "effect")
        self.assertIn(answer, [(Code.UNKNOWN, "EFFECT_UNKNOWN"), (Code.UNAVAILABLE, "EFFECT_NONE")])
        self.eventually(lambda: name_of(client.Check(), "status") == "NOT_SERVING")


if __name__ == "__main__":
    unittest.main()
