"""Random sessions with streams, mixed with the commands of lists.py.

Ids are given, and idle times are far from the limits that commands name, so no reply depends on the clock.
"""

import random
from collections.abc import Callable

from harness.redis_sessions.basic import Words
from harness.redis_sessions.lists import LONG_PREFIX, ListSessions
from harness.redis_sessions.programs import FORWARDERS

# The last byte of a key.
STREAM_KEYS = b"S"
GROUPS = (b"g", b"g", b"g", b"streams", LONG_PREFIX)
CONSUMERS = (b"ada", b"ada", b"bob", b"", LONG_PREFIX + b"1", LONG_PREFIX + b"2")
HOUR_MS = b"3600000"
# Adds enough entries for pages.
FILL = b"for ms = ARGV[1], ARGV[2] do redis.call('xadd', KEYS[1], ms, 'n', ms) end"


class StreamSessions(ListSessions):
    def __init__(self, chance: random.Random, shards: int = 1) -> None:
        super().__init__(chance, shards)
        self.last_ms = 1

    # ---- arguments ----

    def key(self, letter: int | None = None) -> bytes:
        key = super().key(letter)
        return key[:1] + STREAM_KEYS if self.chance.random() < 0.03 else key

    def stream(self) -> bytes:
        return self.key_of(STREAM_KEYS)

    def new_ms(self, step: int = 1) -> bytes:
        self.last_ms += step
        return b"%d" % self.last_ms

    def old_id(self) -> bytes:
        ms = max(self.last_ms - self.chance.randrange(self.chance.choice((3, 10, 100, 500))), 0)
        return self.rarely(b"%d" % ms + self.word(b"", b"", b"-0", b"-1"), b"x", b"1-", b"-", b"0")

    def old_ids(self) -> Words:
        return [self.old_id() for _ in range(self.chance.choice((1, 2, 8)))]

    def interval(self) -> Words:
        return [self.word(end, end, self.old_id(), b"(" + self.old_id()) for end in (b"-", b"+")]

    def group(self) -> bytes:
        return self.word(*GROUPS)

    def consumer(self) -> bytes:
        return self.word(*CONSUMERS)

    def optional(self, *words: bytes) -> Words:
        return self.pick([], [], list(words))

    def count_option(self) -> Words:
        return self.pick([], [b"COUNT", self.rarely(self.word(b"1", b"3", b"40"), b"0", b"-1", b"x")])

    def trim(self) -> Words:
        """Only exact trims, since `~` depends on how a server stores the entries."""
        length = [b"MAXLEN", *self.optional(b"="), self.rarely(self.word(b"5", b"100", b"300"), b"0", b"-1", b"x")]
        wrong = self.pick([*length, b"LIMIT", b"5"], [b"LIMIT", b"5"], [*length, b"MINID", b"1"])
        return wrong if self.chance.random() < 0.1 else self.pick(length, length, [b"MINID", self.old_id()])

    # ---- commands ----

    def add_entry(self) -> Words:
        ms = self.new_ms(self.chance.choice((0, 1, 1)))
        entry_id = self.rarely(ms + self.word(b"", b"-*", b"-*", b"-1"), b"0", b"x", b"1-1-*")
        fields = [word for _ in range(self.chance.randint(1, 3)) for word in (self.name(), self.field_value())]
        options = [*self.optional(b"NOMKSTREAM"), *(self.trim() if self.chance.random() < 0.15 else [])]
        return [b"XADD", self.stream(), *options, entry_id, *fields[: -1 if self.chance.random() < 0.03 else None]]

    def entries(self) -> Words:
        key = self.stream()
        last_id = self.word(self.new_ms(), self.old_id())
        # It must not fall below what a group has read, or Redis reports a negative lag.
        many = b"%d" % (9000 + 100 * self.last_ms)
        counters = self.optional(b"ENTRIESADDED", self.word(b"1", many, b"-1"))
        counters += self.optional(b"MAXDELETEDID", self.old_id())
        return self.one_of(
            *[self.add_entry] * 8,
            lambda: [b"EVAL", FILL, b"1", key, self.new_ms(), self.new_ms(self.chance.choice((5, 150)))],
            lambda: [b"XRANGE", key, *self.interval(), *self.count_option()],
            lambda: [b"XREVRANGE", key, *reversed(self.interval()), *self.count_option()],
            lambda: self.pick([b"XLEN", key], [b"XDEL", key, *self.old_ids()]),
            lambda: self.pick([b"XTRIM", key, *self.trim()], [b"XSETID", key, last_id, *counters]),
        )  # fmt: skip

    def stream_reads(self, *options: bytes) -> Words:
        keys = [self.stream() for _ in range(self.chance.choice((1, 1, 2)))]
        options = (*options, *self.count_option())
        if self.chance.random() < 0.3:
            ids = [self.word(self.old_id(), b"+", self.rarely(b"$", b">")) for _ in keys]
            return [b"XREAD", *options, b"STREAMS", *keys, *ids]
        ids = [self.rarely(self.word(b">", b">", b">", b"0", self.old_id()), b"$", b"+") for _ in keys]
        reader = [b"GROUP", self.group(), self.consumer(), *self.pick([], [], [], [b"NOACK"])]
        return [b"XREADGROUP", *reader, *options, b"STREAMS", *keys, *ids]

    def groups(self) -> Words:
        key, group = self.stream(), self.group()
        position = [self.word(b"0", b"$", self.old_id())]
        position += self.optional(b"ENTRIESREAD", self.word(b"0", b"-1", b"-2"))
        return self.pick(
            *[[b"XGROUP", b"CREATE", key, group, *position, *self.optional(self.rarely(b"MKSTREAM", b"FOO"))]] * 4,
            self.pick([b"XGROUP", b"SETID", key, group, *position], [b"XGROUP", b"DESTROY", key, group]),
            [b"XGROUP", self.word(b"CREATECONSUMER", b"DELCONSUMER"), key, group, self.consumer()],
            [b"XINFO", b"STREAM", key, *self.pick([], [b"FULL", *self.count_option()])],
            self.pick([b"XINFO", b"GROUPS", key], [b"XINFO", b"CONSUMERS", key, group]),
        )  # fmt: skip

    def pending(self) -> Words:
        key, group = self.stream(), self.group()
        idle = self.rarely(self.word(b"0", b"0", b"-1", HOUR_MS), b"x")
        claim = [
            *self.optional(*self.pick([b"IDLE", b"7200000"], [b"TIME", b"1000"], [b"TIME", b"-5"])),
            *self.optional(b"RETRYCOUNT", self.word(b"0", b"9", b"-1")),
            *self.optional(self.rarely(b"FORCE", b"FOO")),
            *self.optional(b"LASTID", self.old_id()),
        ]
        query = [*self.optional(b"IDLE", idle), *self.interval(), self.word(b"0", b"2", b"500")]
        query += self.optional(self.consumer())
        scan = [self.interval()[0], *self.count_option()]
        return self.pick(
            [b"XACK", key, group, *self.old_ids()],
            [b"XPENDING", key, group, *self.pick([], query, query)],
            [b"XCLAIM", key, group, self.consumer(), idle, *self.old_ids(), *claim, *self.optional(b"JUSTID")],
            [b"XAUTOCLAIM", key, group, self.consumer(), idle, *scan, *self.optional(b"JUSTID")],
        )  # fmt: skip

    def streams(self) -> Words:
        return self.one_of(self.entries, self.entries, self.stream_reads, self.groups, self.pending, self.pending)

    def blocking(self) -> Words:
        return self.stream_reads(b"BLOCK", self.rarely(b"1", b"x", b"-1"))

    def forwarded(self) -> Words:
        words = self.one_of(*[self.streams] * 9, self.blocking)
        # Scripts cannot nest, and the comparison of XINFO needs its original form.
        if words[0] in (b"EVAL", b"XINFO"):
            return self.forwarded()
        return [b"EVAL", self.chance.choice(FORWARDERS[:2]), b"0", *words]

    # ---- sessions ----

    def weights(self) -> dict[Callable[[], Words], int]:
        return super().weights() | {self.sets: 2, self.ordered: 5, self.streams: 500}

    def queued_makers(self) -> list[Callable[[], Words]]:
        return [self.strings, self.reads, self.several, self.forwarded, self.blocking, *[self.streams] * 10]
