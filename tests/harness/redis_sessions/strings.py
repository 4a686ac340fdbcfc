"""Random sessions with bitmaps, HyperLogLogs and functions, mixed with the commands of basic.py."""

import itertools
from collections.abc import Callable

from harness.redis_sessions.basic import Sessions, Words
from harness.redis_sessions.programs import FORWARDERS

# The PFCOUNT of one key changes the value in Redis, so it gets a copy.
COUNT_A_COPY = (
    b"redis.call('copy', KEYS[1], 'counted') local count = redis.pcall('pfcount', 'counted')"
    b" redis.call('del', 'counted') return count"
)
# Near 1,700 elements the servers may choose different encodings. These counts stay away from that.
SPARSE_ELEMENTS, DENSE_ELEMENTS = 800, 2500

FUNCTIONS = (b"count", b"peek", b"fail", b"Other")
LIBRARIES = (
    b"#!lua name=one\nlocal step = 1\n"
    b"redis.register_function('count', function(keys) return redis.call('incrby', keys[1], step) end)\n"
    b"redis.register_function{function_name='peek', flags={'no-writes'}, description='reads',"
    b" callback=function(keys, args) return {redis.call('get', keys[1]), redis.pcall('del', keys[1]), args} end}",
    b"#!lua name=one\nredis.register_function('count', function(keys) return redis.call('decr', keys[1]) end)",
    b"#!lua name=two\nredis.register_function('Other', function(keys, args) return {#keys, #args} end)\n"
    b"redis.register_function('fail', function(keys) redis.call('set', keys[1], 'kept') error('on purpose') end)",
    b"#!lua name=three\nredis.register_function('PEEK', function() return cjson.encode({1}) end)",
    b"#!lua name=broken\nreturn redis.call('ping')",
    b"#!lua name=broken\nnot Lua",
    b"#!lua name=broken\n",
    b"#!lua name=a-b\n",
    b"#!js name=one\n",
    b"return 1",
)


class StringSessions(Sessions):
    # ---- arguments ----

    def bit_offset(self) -> bytes:
        return self.chance.choice((b"0", b"1", b"7", b"8", b"61", b"130", b"2500", b"-1", b"4294967296", b"x"))

    def bit_range(self) -> Words:
        ends = [self.chance.choice((self.place(), b"9", b"70", b"-70", b"-9999")) for _ in range(2)]
        return self.pick([], ends[:1], ends, ends, [*ends, b"BIT"], [*ends, b"bit"], [*ends, b"BYTE"], [*ends, b"x"])

    def field_steps(self) -> Words:
        def step() -> Words:
            kind = self.chance.choice((b"u1", b"u8", b"i5", b"i16", b"u63", b"i64") * 5 + (b"u64", b"x"))
            field = [kind, self.chance.choice((b"0", b"3", b"#1", b"#4", b"77") * 5 + (b"-1",))]
            number = self.chance.choice((b"0", b"1", b"-1", b"200", b"-40000", b"4611686018427387904") * 5 + (b"x",))
            overflow = [b"OVERFLOW", self.chance.choice((b"WRAP", b"SAT", b"FAIL") * 5 + (b"x",))]
            return self.pick([b"GET", *field], [b"SET", *field, number], [b"INCRBY", *field, number], overflow)

        return list(itertools.chain(*(step() for _ in range(self.chance.randrange(5)))))

    def sketch(self) -> bytes:
        """A key that no command on strings uses. The servers notice different damage."""
        return self.key()[:1] + self.chance.choice((b"8", b"9", b"0"))

    def elements(self) -> Words:
        if self.chance.random() < 0.02:
            return [b"element-%d" % number for number in range(DENSE_ELEMENTS)]
        count = self.chance.choice((0, 1, 1, 3, 100))
        return [b"%d" % number * (number % 7) for number in self.chance.sample(range(SPARSE_ELEMENTS), count)]

    # ---- commands ----

    def bitmaps(self) -> Words:
        key, bit = self.any_key(), self.chance.choice((b"0", b"1") * 5 + (b"2", b"x"))
        return self.one_of(
            lambda: [b"SETBIT", key, self.bit_offset(), bit],
            lambda: [b"GETBIT", key, self.bit_offset()],
            lambda: [b"BITCOUNT", key, *self.bit_range()],
            lambda: [b"BITPOS", key, bit, *self.bit_range()],
            lambda: [b"BITOP", self.chance.choice((b"AND", b"or", b"XOR", b"NOT", b"x")), self.key(), *self.keys(3)],
            lambda: [b"BITFIELD", key, *self.field_steps()],
            lambda: [b"BITFIELD_RO", key, *self.field_steps()],
        )  # fmt: skip

    def hyperloglogs(self) -> Words:
        key = self.sketch()
        others = [self.key() if self.chance.random() < 0.1 else self.sketch() for _ in range(2)]
        return self.one_of(
            lambda: [b"PFADD", key, *self.elements()],
            lambda: [b"PFADD", key, *self.elements()],
            lambda: [b"PFCOUNT", key, *others[: self.chance.randint(1, 2)]],
            lambda: [b"PFMERGE", key, *others[: self.chance.randint(0, 2)]],
            lambda: [b"EVAL", COUNT_A_COPY, b"1", key],
            lambda: self.pick([b"GET", key], [b"DEL", key], [b"EXPIRE", key, b"1000"]),
        )  # fmt: skip

    def forwarded(self) -> Words:
        return [b"EVAL", self.chance.choice(FORWARDERS), b"0", *self.bitmaps()]

    def function_calls(self) -> Words:
        call, count = self.chance.choice((b"FCALL", b"FCALL", b"FCALL_RO")), self.pick(*[[b"1"]] * 9, [b"3"], [b"x"])
        return [call, self.chance.choice(FUNCTIONS), *count, self.key(), self.value()]

    def libraries(self) -> Words:
        load = [b"LOAD", *self.pick([], [b"REPLACE"], [b"REPLACE"]), self.chance.choice(LIBRARIES)]
        return [b"FUNCTION"] + self.pick(
            load, load, load, load, [b"DELETE", self.chance.choice((b"one", b"three"))], [b"STATS"], [b"KILL"],
            [b"LIST", *self.pick([], [b"WITHCODE"], [b"LIBRARYNAME", b"T*"], [b"x"])], [b"FLUSH", b"x"],
        )  # fmt: skip

    # ---- sessions ----

    def weights(self) -> dict[Callable[[], Words], int]:
        return super().weights() | {
            self.bitmaps: 90,
            self.hyperloglogs: 40,
            self.forwarded: 10,
            self.function_calls: 20,
            self.libraries: 10,
        }

    def queued_makers(self) -> list[Callable[[], Words]]:
        return [*super().queued_makers(), self.bitmaps, self.bitmaps, self.hyperloglogs, self.function_calls]
