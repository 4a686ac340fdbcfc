"""Long scripts delay no split and no timeout, and a write that waits for a deletion delays no other."""

import select
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.cluster import wait_settled
from harness.redis_scripts import ScriptCase
from harness.server import RedisError, encode_command

# It locks its key for ARGV[1] seconds.
HOLD = """
local count, began = redis.call('INCR', KEYS[1]), os.clock()
while os.clock() - began < tonumber(ARGV[1]) do end
return count"""


def has_reply(client):
    return bool(select.select([client.socket], [], [], 0)[0])


class LongWaits(ScriptCase):
    def with_keyspace(self, *flags, **options):
        node = self.node("n1", "--cores", "1", *flags).start()
        self.assertEqual(node.http("POST", "/v1/keyspaces", {"name": "redis/1", **options}).status, 201)
        wait_settled(node)
        return node

    def test_a_shard_splits_while_scripts_always_hold_locks(self):
        node = self.with_keyspace(split="auto")
        has_split = threading.Event()

        def repeat(*words):
            redis, counts = self.client(node, 1), []
            while not has_split.is_set():
                counts.append(redis(*words))
            return counts

        with ThreadPoolExecutor(3) as pool:
            try:
                # The first is longer than one attempt to drain the shard. The INCR waits for it.
                commands = (("EVAL", HOLD, 1, "a", 2.6), ("EVAL", HOLD, 1, "z", 0.3), ("INCR", "a"))
                loops = [pool.submit(repeat, *words) for words in commands]
                self.reach(lambda: self.client(node, 1)("EXISTS", "z"), "the scripts to run")
                answer = node.http("POST", "/v1/keyspaces/redis%2F1/split", {"key": "m"})
            finally:
                has_split.set()

        self.assertEqual(answer.status, 200, answer.data)
        slow, fast, plain = (loop.result() for loop in loops)
        for counts in (slow + plain, fast):
            self.assertEqual(sorted(counts), list(range(1, len(counts) + 1)))

    def test_a_script_across_shards_that_has_timed_out_does_not_run_again(self):
        node = self.with_keyspace("--resp-script-timeout", "300ms", split_at=["m"])
        running, writer = self.client(node, 1), self.client(node, 1)
        script = "redis.call('GET', 'a') redis.call('GET', 'z') redis.log(redis.LOG_WARNING, 'began') while true do end"

        running.send_raw(encode_command("EVAL", script, 2, "a", "z"))
        while not has_reply(running):
            writer("INCR", "a")

        reply = running.read()
        self.assertIsInstance(reply, RedisError)
        self.assertIn("script_timeout", str(reply))
        self.eventually(lambda: "began" in node.log())
        self.assertEqual(node.log().count("began"), 1)

    def test_small_writes_pass_a_large_one_that_waits_for_the_deletion_of_pages(self):
        node = self.with_keyspace()
        large, small = self.client(node, 1), self.client(node, 1)
        for _ in range(10):
            large("RPUSH", "list", *[b"v" * 600] * 2000)

        def count_passing_writes():
            # The second copy adds its pages while those of the first are being deleted.
            large.pipeline([("COPY", "list", "copy", "REPLACE"), ("DEL", "copy"), ("COPY", "list", "copy")])
            large.send_raw(encode_command("RPUSH", "other", *[b"v" * 1000] * 20))
            count = 0
            while not has_reply(large):
                count += small("HINCRBY", "hash", "field", 1) > 0
            self.assertIsInstance(large.read(), int)
            return count

        self.assertTrue(any(count_passing_writes() >= 10 for _ in range(8)))


if __name__ == "__main__":
    unittest.main()
