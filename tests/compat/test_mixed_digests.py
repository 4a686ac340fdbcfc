"""The last release and the current program turn the same log into the same data.

The commands are random. KVSTORE_SEED chooses others, and KVSTORE_ROUNDS runs more of them.
"""

import collections
import contextlib
import json
import os
import random
import subprocess
import unittest

from harness.cluster import metric, status
from harness.etcd_client import Etcd, put
from harness.feeds import Site
from harness.mixed_cluster import MixedClusterTestCase
from harness.redis_peer import Client
from harness.redis_sessions.basic import DATABASES, SHARDS, Sessions
from harness.redis_sessions.fields import FieldSessions
from harness.redis_sessions.lists import ListSessions
from harness.redis_sessions.programs import ProgramSessions
from harness.redis_sessions.search import SearchSessions
from harness.redis_sessions.streams import StreamSessions
from harness.redis_sessions.strings import StringSessions
from harness.released import RELEASES
from harness.server import BINARY, clean_environment

RELEASE = RELEASES[-1]
SEED = int(os.environ.get("KVSTORE_SEED", 1))
ROUNDS = int(os.environ.get("KVSTORE_ROUNDS", 4))
SESSIONS = (Sessions, StringSessions, ProgramSessions, ListSessions, FieldSessions, SearchSessions, StreamSessions)
REDIS_COMMANDS, HTTP_REQUESTS, ETCD_REQUESTS = 150, 25, 10  # in each round
# Each must succeed under both leaders. Otherwise equal digests would prove little.
REQUIRED_WRITES = set(b"SET INCR APPEND EXPIRE EXEC EVAL HSET SADD RPUSH ZADD XADD GEOADD SETBIT PFADD".split())
COMPARED = ("digest", "revision", "keys", "keys_with_expiry")
IN_SHOP = "?keyspace=shop"


class RandomWrites:
    """Sends them through one node. `succeeded` has the names of the Redis commands that did."""

    def __init__(self, chance, node):
        self.chance, self.node, self.site = chance, node, Site(node)
        self.succeeded = set()

    def key(self):
        return f"{chr(self.chance.choice(SHARDS))}{self.chance.randrange(8)}"

    def document(self):
        total = self.chance.choice((self.chance.randrange(-5, 99), self.chance.random(), "text", None, [1]))
        return json.dumps({"total": total})

    def operation(self):
        return {"key": self.key()} | self.chance.choice((
            {"op": "put", "value": self.document()},
            {"op": "put", "value": self.document(), "ttl_seconds": 3600},
            {"op": "put", "value": "7", "expected": None},
            {"op": "increment", "by": self.chance.randrange(-9, 9)},
            {"op": "append", "value": " "},
            {"op": "delete"},
        ))  # fmt: skip

    def transaction(self):
        return {
            "all_or_nothing": self.chance.random() < 0.5,
            "conditions": [{"key": self.key(), "present": self.chance.random() < 0.5}],
            "operations": [self.operation() for _ in range(self.chance.randint(1, 4))],
            "otherwise": [self.operation()],
        }

    def redis(self, sessions, database):
        commands = [[b"SELECT", database], *sessions.pipeline(REDIS_COMMANDS)]
        with contextlib.closing(Client(self.node.resp_port)) as client:
            for words, (kind, reply) in zip(commands, client.pipeline(commands), strict=True):
                if kind == "-":
                    assert b"cluster version %d" % RELEASE.level not in reply, (words, reply)
                elif reply != b"QUEUED":
                    self.succeeded.add(words[0])

    def http(self):
        leases = [self.site.call("POST", f"/v1/leases{IN_SHOP}", {"ttl_seconds": 3600})["lease"] for _ in range(2)]
        for _ in range(HTTP_REQUESTS):
            key = f"/v1/keys/{self.key()}"
            method, path, body = self.chance.choice((
                ("PUT", key, {"value": self.document()}),
                ("PUT", key, {"value": self.document(), "lease": self.chance.choice(leases)}),
                ("DELETE", key, None),
                ("POST", "/v1/transaction", self.transaction()),
                ("POST", "/v1/transaction", self.transaction()),
            ))  # fmt: skip
            headers = self.chance.choice(({}, {"Idempotency-Key": self.chance.randbytes(16).hex()}))
            answer = self.node.http(method, path + IN_SHOP, body, headers)
            may_fail = {"PUT": (), "DELETE": (404,), "POST": (409, 412, 422)}[method]
            assert answer.status < 300 or answer.status in may_fail, (path, body, answer.data)
        self.site.call("POST", f"/v1/leases/{leases[0]}/keep{IN_SHOP}")
        self.site.call("DELETE", f"/v1/leases/{leases[1]}{IN_SHOP}")

    def etcd(self):
        with contextlib.closing(Etcd(self.node.grpc_port)) as etcd:
            leases = [etcd.LeaseGrant(TTL=3600).ID for _ in range(2)]
            for _ in range(ETCD_REQUESTS):
                key, other, value = self.key().encode(), self.key().encode(), self.chance.randbytes(20)
                etcd.Put(key=key, value=value, lease=self.chance.choice((0, *leases)))
                etcd.Txn(
                    compare=[{"key": other, "target": "VERSION", "result": "EQUAL", "version": 0}],
                    success=[put(other, value)],
                    failure=[{"request_delete_range": {"key": other, "range_end": other[:1] + b"9"}}],
                )
            etcd.Compact(revision=etcd.LeaseRevoke(ID=leases[0]).header.revision)

    def cache(self):
        for _ in range(4):
            self.site.put(self.key(), "v" * self.chance.randrange(200_000, 300_000), "cache")


class MixedDigests(MixedClusterTestCase):
    release = RELEASE

    def test_replicas_are_equal_after_random_commands_under_each_leader(self):
        old, ours, _ = self.mixed_cluster(self.released, BINARY, self.released)
        self.create_keyspaces(ours)
        chance = random.Random(SEED)
        sessions = [kind(chance, len(SHARDS)) for kind in SESSIONS]

        for leader, follower in ((old, ours), (ours, old)):
            direct, forwarded = RandomWrites(chance, leader), RandomWrites(chance, follower)
            for number in range(ROUNDS):
                self.lead(leader)
                where = f"KVSTORE_SEED={SEED}, leader {leader.name}, round {number}"
                self.run_round((forwarded, direct)[number % 2], sessions, DATABASES[number // 2 % 2], where)
            self.assertEqual(REQUIRED_WRITES - direct.succeeded - forwarded.succeeded, set())
            for change in ("split", "merge"):
                Site(follower).call("POST", f"/v1/keyspaces/shop/{change}", {"key": "p4"})
                self.compare_replicas(f"after a {change}")

        self.assertEqual(self.upgrade()["level"], self.release.level)
        self.assertGreater(sum(metric(node, "kvstore_cache_evicted_keys_total") for node in self.nodes), 0)
        # The cluster repairs a replica that differs, which could hide it from the comparisons.
        self.assertEqual([metric(node, "kvstore_replication_digest_mismatches_total") for node in self.nodes], [0] * 3)
        self.verify_data({old: BINARY, ours: self.released})

    def test_the_comparison_notices_a_different_value(self):
        self.nodes = [self.mixed_node(name, BINARY).start() for name in ("a", "b")]
        for node in self.nodes:
            Site(node).settle()
            while status(node)["shards"][0]["applied_index"] < 10:
                Site(node).put("key", node.name)
        self.assertRaisesRegex(AssertionError, "replicas differ", self.compare_replicas, "two single nodes")

    def create_keyspaces(self, node):
        split_at = ("--split-at", ",".join(SHARDS[1:].decode()))
        for name, *flags in (
            (f"redis/{DATABASES[1]}", *split_at),
            ("shop", "--split", "auto", *split_at),
            ("etcd", "--etcd"),
            ("cache", "--engine", "memory", "--max-memory", "1MiB", "--eviction", "allkeys-lru"),
        ):
            self.cli(node, "keyspace", "create", name, *flags)
        for keyspace, field in (("shop", "total"), (f"redis/{DATABASES[1]}", "a")):
            self.cli(node, "table", "create", "records", "--all", "--keyspace", keyspace)
            self.cli(node, "index", "create", "records", "by_field", field, "--wait", "--keyspace", keyspace)
        Site(*self.nodes).settle()

    def run_round(self, writes, sessions, database, where):
        """Compares often, because a later write can replace a record that differs."""
        for each in sessions:
            writes.redis(each, database)
            self.compare_replicas(f"{where}, {type(each).__name__}")
        writes.http()
        writes.etcd()
        writes.cache()
        self.compare_replicas(where)

    def compare_replicas(self, where):
        def at_equal_indexes():
            found = collections.defaultdict(list)
            for node in self.nodes:
                for shard in status(node)["shards"]:
                    state = {name: shard[name] for name in COMPARED}
                    found[shard["keyspace"], shard["shard"], shard["applied_index"]].append(state)
            return all(len(states) == len(self.nodes) for states in found.values()) and found

        for shard, states in self.eventually(at_equal_indexes).items():
            self.assertEqual(states, states[:1] * len(states), f"replicas differ: {shard}, {where}")

    def verify_data(self, programs):
        """Digests omit index entries, so each program recomputes those that the other has written."""
        for node in programs:
            Site(node).call("POST", "/v1/admin/save")
        for node in self.nodes:
            node.kill()
        for node, program in programs.items():
            ended = subprocess.run(
                [program, "verify-data", node.data_dir], env=clean_environment(),
                capture_output=True, text=True, timeout=150, check=False,
            )  # fmt: skip
            self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)


if __name__ == "__main__":
    unittest.main()
