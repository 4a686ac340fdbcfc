"""Shards that split and merge on real nodes: under load, with kills, backups, erasure and encryption."""

# mypy: allow-untyped-calls
import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import random
import subprocess
import threading
import unittest
from collections.abc import Callable, Iterator
from typing import Any

from harness import redis_frameworks
from harness.backups import BackupTestCase
from harness.cluster import metric, shard_records, status, wait_settled
from harness.contract import Contract
from harness.erasure import PRIVATE, files_with
from harness.grpc_case import GrpcTestCase
from harness.redis_scripts import ProgramTestCase
from harness.server import BINARY, RedisError, Server, clean_environment, encode_command

AUTO = ("--default-split", "auto")
KEY_COUNT = 200
MOVE = "redis.call('decrby', KEYS[1], 3); redis.call('incrby', KEYS[2], 3); return 1"


def key_of(number: int) -> str:
    return f"k{number:03}"


def bounds_of(node: Server, keyspace: str = "default") -> list[str]:
    return [shard["start"] for shard in shard_records(node) if shard["keyspace"] == keyspace][1:]


class Split(BackupTestCase, GrpcTestCase, ProgramTestCase):
    def change(self, node: Server, kind: str, key: str) -> None:
        answer = node.http("POST", f"/v1/keyspaces/default/{kind}", {"key": key})
        self.assertEqual(answer.status, 200, answer.data)

    @contextlib.contextmanager
    def running(self, *steps: Callable[[int], None]) -> Iterator[None]:
        """Calls each step with 1, 2, ... in a thread of its own. A failure in one fails the test."""
        stop = threading.Event()

        def repeat(step: Callable[[int], None]) -> None:
            for turn in itertools.count(1):
                step(turn)
                if stop.wait(0.002):
                    return

        with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
            ends = [pool.submit(repeat, step) for step in steps]
            try:
                yield
            finally:
                stop.set()
            for end in ends:
                end.result()

    def test_no_request_fails_during_fifty_splits_and_twenty_merges(self) -> None:
        self.check_changes_under_load(self.cluster(3, *AUTO, "--cores", "2"), [])

    @unittest.skipUnless(os.environ.get("KVSTORE_LONG") == "1", "KVSTORE_LONG=1 runs it, after `./dev ci redis`")
    def test_bullmq_runs_each_job_once_during_the_same_changes(self) -> None:
        nodes = self.cluster(3, *AUTO, "--cores", "2")
        worker, producer = (f"redis://127.0.0.1:{node.resp_port}" for node in nodes[:2])
        queue = self.enterContext(redis_frameworks.RunningQueue(redis_frameworks.QUEUES["BullMQ"], worker, [producer]))
        queue.run(1, 1)

        bounds = [f"bull:mail:{letter}" for letter in "2acefimnsw"]
        self.check_changes_under_load(nodes, bounds, lambda _: queue.run(4, 4))

        self.assertEqual(sorted(map(int, queue.reports["sent"])), list(range(queue.count)))
        self.assertEqual(queue.other_lines, [])
        self.assertGreater(queue.count, 70)

    def check_changes_under_load(self, nodes: list[Server], bounds: list[str], *more: Callable[[int], None]) -> None:
        """Splits 50 times, also at `bounds`, and merges 20 times. `more` are further clients."""
        counting, banking, queueing = (self.client(node) for node in nodes)
        rpc = self.connect(nodes[1])
        start = nodes[0].http("POST", "/v1/snapshot").json()["position"]
        lease = nodes[0].http("POST", "/v1/leases", {"ttl_seconds": 600}).json()["lease"]
        counts: collections.Counter[str] = collections.Counter()
        accounts = [key_of(number) + "-account" for number in range(0, KEY_COUNT, 10)]

        def count(turn: int) -> None:
            keys = [key_of((turn * 7 + at % 5) % KEY_COUNT) + "-count" for at in range(15)]
            expected = []
            for key in keys:
                counts[key] += 1
                expected += [counts[key], b"%d" % counts[key]]
            self.assertEqual(counting.pipeline([[word, key] for key in keys for word in ("INCR", "GET")]), expected)

        def transfer(turn: int) -> None:
            giver, taker = random.Random(turn).sample(accounts, 2)
            self.assertEqual(banking("EVAL", MOVE, 2, giver, taker), 1)
            replies = banking.pipeline([["MULTI"], ["DECR", giver], ["INCR", taker], ["EXEC"]])
            self.assertIsInstance(replies[-1], list)
            self.assertEqual(sum(int(value or 0) for value in banking("MGET", *accounts)), 0)

        def queue(turn: int) -> None:
            key = key_of(turn % KEY_COUNT) + "-queue"
            replies = queueing.pipeline([["RPUSH", key, turn, "b"], ["HSET", key + "h", turn, 1], ["LPOP", key, 2]])
            self.assertEqual(replies, [2, 1, [b"%d" % turn, b"b"]])

        def put(turn: int) -> None:
            key = key_of(turn % KEY_COUNT)
            written = nodes[2].http("PUT", f"/v1/keys/{key}-leased", {"value": str(turn), "lease": lease})
            self.assertIn(written.status, (200, 201), written.data)
            self.assertEqual(rpc.Get(key=f"{key}-leased".encode()).record.value, b"%d" % turn)
            rpc.Put(key=f"{key}-rpc".encode(), value=b"v")
            self.assertEqual(nodes[0].http("POST", f"/v1/leases/{lease}/keep").status, 200)

        chooser = random.Random(1)
        keys = [*bounds, *map(key_of, chooser.sample(range(KEY_COUNT), 50 - len(bounds)))]
        chooser.shuffle(keys)
        with self.running(count, transfer, queue, put, *more):
            for number, key in enumerate(keys):
                self.change(nodes[number % 3], "split", key)
                if number % 5 >= 3:
                    self.change(nodes[number % 2], "merge", keys[number - 2])

        self.assertEqual(len(bounds_of(nodes[0])), 30)
        self.assertEqual(nodes[1].http("DELETE", f"/v1/leases/{lease}").status, 204)
        self.assertEqual(counting("KEYS", "*-leased"), [])
        self.check_watched_counts(nodes[2], start, counts)

    def check_watched_counts(self, node: Server, position: str, counts: collections.Counter[str]) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=30)
        self.addCleanup(connection.close)
        connection.request("GET", f"/v1/watch/?position={position}")
        seen: collections.Counter[str] = collections.Counter()
        for line in connection.getresponse():
            for event in json.loads(line[6:]).get("events", []) if line.startswith(b"data: ") else []:
                if event["key"].endswith("-count"):
                    seen[event["key"]] += 1
                    self.assertEqual(event["value"], str(seen[event["key"]]))
            if seen.total() == counts.total():
                break
        self.assertEqual(seen, counts)

    def test_kills_during_splits_lose_no_acknowledged_write(self) -> None:
        nodes = self.cluster(3, *AUTO, keeps_ports=True)
        acknowledged: list[str] = []

        def write(turn: int) -> None:
            with contextlib.suppress(OSError, RedisError), nodes[0].redis() as client:
                key = f"{key_of(turn % KEY_COUNT)}-{turn}"
                client("SET", key, "v")
                acknowledged.append(key)

        def reshard(turn: int) -> None:
            target = "/v1/keyspaces/default/" + ("merge" if turn // 4 % 2 else "split")
            with contextlib.suppress(OSError, http.client.HTTPException):
                nodes[0].http("POST", target, {"key": key_of(20 + turn % 4 * 40)}, {"Kvstore-Timeout": "2s"})

        with self.running(write, reshard):
            for node in (*nodes, *nodes):
                before = bounds_of(nodes[0])
                self.reach(lambda before=before: bounds_of(nodes[0]) != before, "a split or merge", 120)
                node.restart_after_kill()
                self.wait_healthy(*nodes)

        for node in nodes:
            client = self.client(node)
            self.eventually(lambda client=client: client("EXISTS", *acknowledged) == len(acknowledged))

    def test_a_node_that_missed_a_whole_split_does_not_report_a_dropped_keyspace(self) -> None:
        nodes = self.cluster(4, *AUTO, "--default-history", "0", "--sharding-parent-lifetime", "1s")
        voters = next(shard["voters"] for shard in shard_records(nodes[0]) if shard["keyspace"] == "default")
        away = next(node for node in nodes if status(node)["node_number"] not in voters)
        other = next(node for node in nodes if node is not away)
        client = self.client(away)
        client("SET", "k", "1")
        away.pause()
        self.eventually(lambda: other.http("POST", "/v1/keyspaces/default/split", {"key": "m"}).status in (200, 409))
        self.reach(lambda: "closed" not in other.http("GET", "/v1/cluster/shards").json(), "the parent's removal")
        client.send_raw(encode_command("INCR", "k"))

        away.resume()

        self.assertNotIn("dropped", str(client.read()))
        self.eventually(lambda: client("GET", "k"))

    def test_a_growing_keyspace_splits_and_spreads_evenly_over_new_nodes(self) -> None:
        flags = (*AUTO, "--sharding-split-bytes", "1MiB", "--default-history", "0", "--sharding-parent-lifetime", "1s")
        nodes = self.cluster(3, *flags)
        client = self.client(nodes[0])
        values = {os.urandom(8).hex(): os.urandom(4000) for _ in range(3000)}
        for key, value in values.items():
            client("SET", key, value)
        for name in ("n4", "n5"):
            nodes.append(self.node(name, "--join", nodes[0].peer_address, *flags).start())

        def is_even() -> bool:
            listed = nodes[0].http("GET", "/v1/cluster/shards").json()
            shards = [shard for shard in listed["shards"] if shard["keyspace"] == "default"]
            sizes = [sum(shard["bytes"] for shard in shards if node in shard["voters"]) for node in range(1, 6)]
            is_done = "closed" not in listed and all(shard["bytes"] < 1.2 * 2**20 for shard in shards)
            return is_done and all(abs(size * 5 / sum(sizes) - 1) < 0.2 for size in sizes)

        self.eventually(is_even, seconds=240)
        self.assertEqual(self.client(nodes[4])("MGET", *values), list(values.values()))

    def test_a_merge_moves_only_the_upper_shard(self) -> None:
        nodes = self.cluster(6, *AUTO, "--default-history", "0", "--sharding-parent-lifetime", "1s")
        self.client(nodes[0])("MSET", "a", os.urandom(100_000), "z", os.urandom(100_000))
        self.change(nodes[0], "split", "m")

        def voters() -> list[list[int]]:
            return [sorted(shard["voters"]) for shard in shard_records(nodes[0]) if shard["keyspace"] == "default"]

        self.reach(lambda: sorted(itertools.chain(*voters())) == [1, 2, 3, 4, 5, 6], "a replica on each node", 120)
        lower, _ = voters()

        self.change(nodes[0], "merge", "m")

        self.eventually(lambda: voters() == [lower])

    def block_a_child(self, nodes: list[Server]) -> pathlib.Path:
        """Splits at "m", with a file in the way of one replica of the lower child."""
        wait_settled(*nodes)
        [parent] = (shard for shard in shard_records(nodes[0]) if shard["keyspace"] == "default")
        other = next(node for node in nodes if status(node)["node_number"] != parent["leader"])
        obstacle = other.data_dir / "shards" / str(parent["id"] + 1)
        obstacle.touch()  # where the lower child's directory belongs
        self.change(nodes[0], "split", "m")
        return obstacle

    def test_a_request_that_waits_for_a_split_does_not_keep_its_node_from_stopping(self) -> None:
        nodes = self.cluster(3, *AUTO)
        self.block_a_child(nodes)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            request = pool.submit(nodes[0].http, "POST", "/v1/keyspaces/default/split", {"key": "c"})
            self.eventually(lambda: "has not created its replica" in self.cli(nodes[0], "shard", "list"), seconds=60)

            self.assertEqual(nodes[0].terminate(), 0)

            self.assertEqual(request.result().json()["effect"], "unknown")

    def test_the_list_says_why_a_child_with_a_missing_replica_does_not_split(self) -> None:
        nodes = self.cluster(3, *AUTO)
        obstacle = self.block_a_child(nodes)

        nodes[0].http("POST", "/v1/keyspaces/default/split", {"key": "c"}, {"Kvstore-Timeout": "1s"})

        self.eventually(lambda: "has not created its replica" in self.cli(nodes[0], "shard", "list"), seconds=60)
        obstacle.unlink()
        self.eventually(lambda: bounds_of(nodes[0]) == ["c", "m"], seconds=60)

    def test_backups_around_splits_restore_and_an_erasure_reaches_every_file(self) -> None:
        node = self.node("one", *AUTO, "--lsm-compression", "none", "--wal-segment-bytes", "1MiB").start()
        client = self.client(node)
        client("MSET", *itertools.chain(*((key_of(number), "first") for number in range(KEY_COUNT))))
        client("SET", "k105-private", PRIVATE)
        self.follow(node, "--every", "24h")
        states = []
        for turn, (kind, key) in enumerate((("split", "k100"), ("split", "k150"), ("merge", "k100"))):
            self.change(node, kind, key)
            client("MSET", *itertools.chain(*((key_of(number), turn) for number in range(turn, KEY_COUNT, 7))))
            client("DEL", key_of(99 + turn))
            self.cli(node, "backup", "create", f"b{turn}", "--incremental")
            states.append(self.contents(node))
        self.assertEqual(len(node.http("POST", "/v1/admin/backup/list", {}).json()["spans"]), 1)

        self.cli(node, "erase", "--prefix", "k105-", "--backups")
        self.assertEqual(files_with(node, PRIVATE), [])
        self.cli(node, "backup", "verify")

        for turn, state in enumerate(states):
            self.cli(node, "backup", "restore", f"b{turn}", "--keyspace", "default", "--as", f"r{turn}")
            del state["k105-private"]
            self.assertEqual(self.contents(node, f"r{turn}"), state)
        self.assertEqual(bounds_of(node, "r1"), ["k100", "k150"])

    def test_encrypted_children_are_whole_after_a_kill(self) -> None:
        (self.folder / "key").write_text(os.urandom(32).hex())
        (self.folder / "key").chmod(0o600)
        key = ("--encryption-key", f"file:{self.folder / 'key'}")
        node = self.node("one", *AUTO, *key, "--cores", "2").start()
        fields = {f"field{number}".encode(): os.urandom(100) for number in range(3000)}
        for name in ("a", "z"):
            self.client(node)("HSET", name, *itertools.chain(*fields.items()))
        self.change(node, "split", "m")

        client = self.client(node.restart_after_kill())

        self.assertEqual([client("HMGET", name, *fields) for name in "az"], [list(fields.values())] * 2)
        self.assertEqual(client("DBSIZE"), 2)
        self.assertIn("old key is destroyed", self.cli(node, "encryption", "rotate"))
        self.assertEqual(node.terminate(), 0)
        command: list[Any] = [BINARY, "verify-data", node.data_dir, *key]
        verified = subprocess.run(command, env=clean_environment(), capture_output=True, text=True, check=False)
        self.assertIn("no damage", verified.stdout, verified.stderr)

    def test_a_recovered_node_serves_its_children_and_splits_again(self) -> None:
        nodes = self.cluster(3, *AUTO)
        self.client(nodes[0])("MSET", "a", "1", "z", "1")
        self.change(nodes[0], "split", "m")
        self.client(nodes[0])("MSET", "a", "2", "z", "2")
        wait_settled(*nodes)
        for node in nodes:
            node.terminate()

        self.recover(nodes[0], "--yes")
        survivor = self.node("n1", port=nodes[0].peer_port).start()

        self.change(survivor, "split", "t")
        self.assertEqual(self.contents(survivor), {"a": "2", "z": "2"})

    def test_the_commands_select_a_keyspace_and_merge_at_a_binary_bound(self) -> None:
        node = self.node("one").start()
        self.create([node], "other", split="auto")
        self.assertEqual(node.http("POST", "/v1/keyspaces/other/split", {"key_base64": "AP8A"}).status, 200)
        listed = json.loads(self.cli(node, "shard", "list", "--keyspace", "other", "-o", "json"))
        lower, upper = (str(shard["id"]) for shard in listed["shards"])

        self.assertNotIn("closed", self.cli(node, "shard", "list", "--keyspace", "default"))
        self.assertIn("keyspace list", self.cli(node, "shard", "list", "--keyspace", "none", expect=1))
        self.assertIn("first of its keyspace", self.cli(node, "shard", "merge", "--shard", lower, expect=1))
        self.assertIn("either", self.cli(node, "shard", "merge", "m", "--shard", upper, expect=2))
        elsewhere = self.cli(node, "shard", "merge", "--shard", upper, "--keyspace", "default", expect=1)
        self.assertIn(f"no shard {upper} in keyspace 'default'", elsewhere)
        self.assertIn("other: 1", self.cli(node, "shard", "merge", "--shard", upper))

    def test_the_commands_say_what_to_do(self) -> None:
        node = self.node("one", "--sharding-split-bytes", "1MiB").start()
        client = self.client(node)
        self.assertIn("keyspace change default --split auto", self.cli(node, "shard", "split", "m", expect=1))
        client("SET", "large", os.urandom(3 << 19))
        self.eventually(lambda: metric(node, "kvstore_shards_oversized") == 1)
        self.assertIn("--split auto", self.cli(node, "doctor"))

        self.assertIn("auto or off", self.cli(node, "keyspace", "change", "default", "--split", "on", expect=1))
        self.assertIn("split auto", self.cli(node, "keyspace", "change", "default", "--split", "auto"))
        self.eventually(lambda: "one key or collection" in self.cli(node, "shard", "list"))
        self.assertIn("default: 2", self.cli(node, "shard", "split", "m"))
        Contract().check("GET", "/v1/cluster/shards", node.http("GET", "/v1/cluster/shards"))
        self.assertIn("default: 1", self.cli(node, "shard", "merge", "m"))
        self.assertIn("no shard begins", self.cli(node, "shard", "merge", "m", expect=1))
        self.cli(node, "keyspace", "create", "ring", "--replication", "quorum", "--split", "auto", expect=1)
        self.create([node], "redis/1", split="auto")
        self.assertIn("redis/1: 2", self.cli(node, "shard", "split", "m", "--keyspace", "redis/1"))
        for flush in ("FLUSHDB", "FLUSHALL"):
            self.assertIn("on its own", str(client.pipeline([["MULTI"], [flush], ["EXEC"]])))
        self.assertEqual(client("DBSIZE"), 1)


if __name__ == "__main__":
    unittest.main()
