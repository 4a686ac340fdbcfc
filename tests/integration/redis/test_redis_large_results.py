"""Stores, sorts and removals that write more than a request may hold, compared with a model."""

import random
import unittest

from harness.redis_scripts import ScriptCase
from harness.server import RedisError

COUNT = 36_000
FORWARD = ("EVAL", "return redis.call(unpack(ARGV))", 0)


def name(number):
    """All of them are too large for one pass of a sort."""
    return b"%08d" % number * 44


def fill(redis, words, elements):
    for begin in range(0, len(elements), 1000):
        redis(*words, *(word for element in elements[begin:begin + 1000] for word in element))


class LargeResults(ScriptCase):
    def setUp(self):
        super().setUp()
        self.node = self.started("--limits-command-bytes-max", "5MiB", "--resp-notify-keyspace-events", "EA")
        self.redis = self.client(self.node, 1)

    def assert_same(self, actual, expected):
        """A difference of such lists would take minutes to print."""
        self.assertTrue(actual == expected, f"{len(actual)} elements differ from the {len(expected)} expected")

    def scored(self, key):
        flat = self.redis("ZRANGE", key, 0, -1, "WITHSCORES")
        return list(zip(map(float, flat[1::2]), flat[::2]))

    def test_sets_are_combined(self):
        redis, one, other = self.redis, set(map(name, range(COUNT))), set(map(name, range(-500, COUNT, 9)))
        fill(redis, ["SADD", "one"], [[member] for member in one])
        fill(redis, ["SADD", "other"], [[member] for member in other])

        # So many inputs need several passes.
        self.assertEqual(redis("SUNIONSTORE", "all", *["one", "other"] * 4), len(one | other))
        self.assertEqual(redis("SDIFFSTORE", "one", "one", "other"), len(one - other))

        self.assert_same(set(redis("SMEMBERS", "all")), one | other)
        self.assert_same(set(redis("SMEMBERS", "one")), one - other)
        self.stop_and_verify(self.node)

    def test_sorted_sets_are_combined(self):
        redis, scores = self.redis, {name(number): number * 7 % 1000 for number in range(COUNT)}
        scores[b"x" * (5 << 20)] = 500  # too long for the index
        fill(redis, ["ZADD", "z"], [[score, member] for member, score in scores.items() if len(member) < 1000])
        redis = self.redis = self.client(self.restarted_without_limit(), 1)
        redis("ZADD", "z", 500, b"x" * (5 << 20))
        ordered = sorted((score, member) for member, score in scores.items())

        self.assertEqual(redis("ZUNIONSTORE", "sum", 4, *"zzzz"), len(scores))

        self.assert_same(self.scored("sum"), [(4 * score, member) for score, member in ordered])
        self.assertEqual(redis("ZSCORE", "sum", name(1)), b"28")
        self.stop_and_verify(self.node)

    def restarted_without_limit(self):
        self.assertEqual(self.node.terminate(), 0)
        self.node.flags = []
        return self.node.start()

    def test_a_range_replaces_its_source_and_places_are_sorted(self):
        redis = self.redis
        fill(redis, ["GEOADD", "z"], [[number / 1000, 0, name(number)] for number in range(COUNT)])
        ordered = self.scored("z")

        self.assertEqual(redis("ZRANGESTORE", "z", "z", 0, -2), COUNT - 1)

        self.assert_same(self.scored("z"), ordered[:-1])
        search = ("GEOSEARCH", "z", "FROMLONLAT", 0, 0, "BYRADIUS", 9000, "km")
        nearest = sorted(member for _, member in ordered[:-1])
        self.assert_same(redis(*search, "DESC"), nearest[::-1])
        self.assertEqual(redis(*search, "COUNT", 3), nearest[:3])
        self.stop_and_verify(self.node)

    def test_a_list_is_sorted(self):
        redis, elements = self.redis, [name(number * 7919 % 5000) for number in range(COUNT)]
        fill(redis, ["RPUSH", "list"], [[element] for element in elements])

        self.assertEqual(redis("SORT", "list", "ALPHA", "DESC", "STORE", "sorted"), COUNT)

        self.assert_same(redis("LRANGE", "sorted", 0, -1), sorted(elements, reverse=True))
        self.assert_same(redis("SORT", "list", "ALPHA", "LIMIT", COUNT - 20, 10), sorted(elements)[-20:-10])
        self.assert_same(redis("SORT", "list", "ALPHA", "BY", "none:*"), elements)
        self.stop_and_verify(self.node)

    def test_a_mass_pop_keeps_the_ttl_the_events_and_a_scan(self):
        redis, subscriber, members = self.redis, self.client(self.node), set(map(name, range(COUNT)))
        fill(redis, ["SADD", "set"], [[member] for member in members])
        redis("EXPIRE", "set", 1000)
        cursor, scanned = redis("SSCAN", "set", 0, "COUNT", 1000)
        subscriber("PSUBSCRIBE", "__keyevent@1__:*")

        steps = [("SADD", "set", "first"), ("SPOP", "set", COUNT // 2), ("SADD", "set", "last")]
        _, popped, _ = redis.pipeline([["MULTI"], *steps, ["EXEC"]])[-1]

        redis("SET", "end", 1)
        events = [subscriber.read()[2].split(b":")[1] for _ in range(4)]
        self.assertEqual(events, [b"sadd", b"spop", b"sadd", b"set"])
        self.assertEqual([len(set(popped)), redis("TTL", "set") > 0], [COUNT // 2, True])
        # The beginning of the old order loses its share, too.
        self.assertAlmostEqual(len(set(scanned) & set(popped)) / len(scanned), 0.5, delta=0.15)
        rest = redis("SSCAN", "set", cursor, "COUNT", COUNT)[1]
        self.assertEqual(set(scanned) & set(rest), set())
        self.assert_same({*scanned, *rest, *popped} - {b"first", b"last"}, members)
        redis = self.client(self.node.restart_after_kill(), 1)
        self.assert_same(set(redis("SMEMBERS", "set")), (members | {b"first", b"last"}) - set(popped))
        self.stop_and_verify(self.node)

    def test_scattered_elements_leave_a_list(self):
        redis, same = self.redis, name(-1)
        elements = [name(number) if number % 2 else same for number in range(COUNT)]
        fill(redis, ["RPUSH", "list"], [[element] for element in elements])
        redis("LTRIM", "list", 6000, -1)
        script = "redis.call('lrem', 'list', 0, ARGV[1]) return string.rep('x', 2^30)"
        self.assertRaisesRegex(RedisError, "script_bytes_max", redis, "EVAL", script, 0, same)
        self.assertEqual(redis("LLEN", "list"), COUNT - 6000)

        self.assertEqual(redis(*FORWARD, "LREM", "list", 0, same), COUNT // 2 - 3000)

        self.assert_same(redis("LRANGE", "list", 0, -1), elements[6001::2])
        self.stop_and_verify(self.node)

    def test_named_members_leave_a_sorted_set_in_any_order(self):
        redis = self.redis
        fill(redis, ["ZADD", "z"], [[number, name(number)] for number in range(6000)])
        removed = random.Random(1).sample(range(6000), 3000)

        self.assertEqual(redis("ZREM", "z", *map(name, removed)), 3000)

        self.assert_same(self.scored("z"), [(number, name(number)) for number in sorted({*range(6000)} - {*removed})])
        self.stop_and_verify(self.node)

    def test_a_consumer_with_scattered_entries_is_deleted(self):
        redis, consumers = self.redis, (name(1), name(2))
        redis("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
        script = (
            "for i = 1, 1000 do redis.call('xadd', 's', '*', 'f', i) "
            "redis.call('xreadgroup', 'group', 'g', ARGV[i % 2 + 1], 'streams', 's', '>') end"
        )
        for _ in range(COUNT // 1000):
            redis("EVAL", script, 0, *consumers)

        self.assertEqual(redis("XGROUP", "DELCONSUMER", "s", "g", consumers[0]), COUNT // 2)

        self.assertEqual(redis("XPENDING", "s", "g")[3], [[consumers[1], b"%d" % (COUNT // 2)]])
        self.assertEqual(redis("XLEN", "s"), COUNT)
        self.stop_and_verify(self.node)


if __name__ == "__main__":
    unittest.main()
