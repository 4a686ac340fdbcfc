"""WATCH of a missing key, which another client then creates and deletes."""

import hashlib
import itertools
import unittest

from harness.cluster import leader_of
from harness.redis_scripts import ProgramTestCase

# Each creates K, and leaves it missing. Database 1 has K and "z" in one shard, and "a" in another.
CHANGES = (
    "SET K 1;DEL K",
    "SET K 1 PX 50",
    "SET K 1;RENAME K a",
    "SET a 1;RENAME a K;GETDEL K",
    "RPUSH K 1;LPOP K",
    "SADD K 1;FLUSHDB",
    "MULTI;SET K 1;DEL K;EXEC",
    "MULTI;SET a 1;SET K 1;DEL K;EXEC",
    "MULTI;HSET K f 1;HDEL K f;EXEC",
)
NO_CHANGES = ("SET K2 1;DEL K2", "DEL K;SET K 1 XX;LPOP K", "SET K2 1;FLUSHDB")
# The database and the command of a transaction: plain or a program, in one shard or two.
TRANSACTIONS = ((1, "SET z 1"), (1, "SET b 1"), (1, "HSET zh f 1"), (1, "HSET bh f 1"), (1, "HLEN zh"), (0, "SET z 1"))


def run(redis, commands):
    return [redis(*command.split()) for command in commands.split(";")][-1]


class MissingKeys(ProgramTestCase):
    def test_exec_fails_only_if_the_key_has_existed(self):
        nodes = self.cluster(3)
        self.cli(nodes[0], "keyspace", "create", "redis/1", "--split-at", "m", "--history", "0")
        self.wait_healthy(*nodes)
        other = self.client(nodes[0], 1)
        watchers = [(self.client(node), *one) for node, one in itertools.product(nodes[1:], TRANSACTIONS)]
        for number, commands in enumerate(CHANGES + NO_CHANGES):
            key = f"w{number}"
            for redis, _, _ in watchers:
                run(redis, f"SELECT 1;WATCH {key}")
            run(other, commands.replace("K", key))
            self.reach(lambda key=key: not other("EXISTS", key), "the key to be missing")
            failed = [run(redis, f"SELECT {db};MULTI;{command};EXEC") is None for redis, db, command in watchers]
            with self.subTest(commands):
                self.assertEqual(failed, [commands in CHANGES] * len(watchers))

    def test_a_watch_outlasts_a_split_a_merge_and_the_leader(self):
        nodes = self.cluster(3, "--default-split", "auto")
        entry = nodes[0]
        other = self.client(entry)
        watchers = {key: self.client(entry) for key in ("a", "a1", "a2", "a3", "z", "z1", "z2", "z3")}
        for key, redis in watchers.items():
            redis("WATCH", key)

        def reshard(kind):
            self.reach(lambda: entry.http("POST", f"/v1/keyspaces/default/{kind}", {"key": "m"}).status == 200, kind)

        run(other, "MSET a1 1 z1 1;DEL a1 z1")
        reshard("split")
        run(other, "MSET a2 1 z2 1;DEL a2 z2")
        reshard("merge")
        self.make_leader(nodes, nodes[2])
        nodes[2].kill()
        self.reach(lambda: leader_of(nodes[:2]) and other("SET", "ready", 1), "a new leader")
        run(other, "MSET a3 1 z3 1;DEL a3 z3")

        self.assertEqual([key for key, redis in watchers.items() if run(redis, "MULTI;INCR n;EXEC")], ["a", "z"])

    def test_a_failed_exec_over_two_shards_loads_no_script(self):
        node = self.started()
        self.cli(node, "keyspace", "create", "redis/1", "--split-at", "m")
        redis = self.client(node, 1)
        sha = hashlib.sha1(b"return(7)").hexdigest()
        transaction = f"MULTI;EVAL return(7) 1 a;EVALSHA {sha} 0;EXEC"

        self.assertIsNone(run(redis, "WATCH w;SET w 1;DEL w;" + transaction))
        self.assertEqual(redis("SCRIPT", "EXISTS", sha), [0])
        self.assertEqual(run(redis, "WATCH w;" + transaction), [7, 7])
        self.assertEqual(redis("SCRIPT", "EXISTS", sha), [1])

    def test_a_retry_with_a_request_id_may_watch_the_key_again(self):
        redis = self.client(self.started())
        for _ in range(2):
            self.assertEqual(run(redis, "WATCH w;CLIENT REQUEST once;MULTI;INCR n;EXEC"), [1])


if __name__ == "__main__":
    unittest.main()
