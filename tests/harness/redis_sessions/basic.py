"""Random sessions of Redis clients: commands on strings, keys and the server, with arguments good and bad.

A session is a list of `Turn`s: what one of its two connections sends at once, as one pipeline. The same
session always comes of the same random numbers.
"""

import dataclasses
import itertools
import random
from collections.abc import Callable

Words = list[bytes]

DATABASES = (0, 5)
# A letter for each shard of a database that is split at g, n and t.
SHARDS = b"ahpu"
NUMBERS = (b"0", b"1", b"-7", b"41", b"9223372036854775807", b"-9223372036854775808")
TEXTS = (b"", b"text", b"2.5", b"1e3", b" 1", b"01", b"abc" * 11, b"\x00\xff\r\n$1", b"x" * 300)
FAR = 4102444800  # a date far ahead, in seconds
SOON_MS = 40  # after which a key has gone when the next session begins


@dataclasses.dataclass
class Turn:
    connection: int
    commands: list[Words]


class Sessions:
    """Sessions for databases that have one shard each, or one for each letter of SHARDS."""

    # In a cluster, each connection goes to another node, and the first node leads the last of DATABASES.
    uses_followers = False

    def __init__(self, chance: random.Random, shards: int = 1) -> None:
        self.chance = chance
        self.letters = SHARDS if shards > 1 else SHARDS[:1]
        self.is_divided = shards > 1
        self.letter = self.letters[0]

    # ---- arguments ----

    def key(self, letter: int | None = None) -> bytes:
        """Mostly of the shard that the command is about."""
        if letter is None and self.is_divided and self.chance.random() < 0.3:
            letter = self.chance.choice(self.letters)
        return bytes([letter or self.letter]) + self.chance.choice((b"1", b"2", b"3", b"4"))

    def any_key(self) -> bytes:
        """Of any shard."""
        return self.key(self.chance.choice(self.letters))

    def keys(self, most: int = 4) -> Words:
        return [self.key() for _ in range(self.chance.randint(1, most))]

    def value(self) -> bytes:
        return self.chance.choice(NUMBERS + TEXTS)

    def number(self) -> bytes:
        return self.chance.choice((b"1", b"-3", b"10", b"9223372036854775807", b"x", b"1.5", b""))

    def place(self) -> bytes:
        return self.chance.choice((b"0", b"1", b"3", b"-1", b"-4", b"100", b"x"))

    def lifetime(self) -> Words:
        """EX, PX and so on, of SET and GETEX."""
        return self.pick(
            [b"EX", b"1000"], [b"PX", b"1000000"], [b"EXAT", b"%d" % FAR], [b"PXAT", b"%d" % (FAR * 1000)],
            [b"EX", b"0"], [b"EX", b"-1"], [b"PX", b"x"], [b"EX"], [b"EXAT", b"1"], [b"EX", b"9223372036854775807"],
        )  # fmt: skip

    def pick(self, *options: Words) -> Words:
        return self.chance.choice(options)

    def pick_rarely(self, *options: Words) -> Words:
        """Usually no words."""
        nothing: Words = []
        return self.pick(*[nothing] * 20, *options)

    def one_of(self, *makers: Callable[[], Words]) -> Words:
        return self.chance.choice(makers)()

    # ---- commands, each a list of words ----

    def strings(self) -> Words:
        key, value = self.any_key, self.value
        return self.one_of(
            lambda: [b"SET", key(), value()],
            lambda: [b"SET", key(), value(), *self.set_options()],
            lambda: [b"SETNX", key(), value()],
            lambda: [b"SETEX", key(), self.chance.choice((b"1000", b"0", b"x")), value()],
            lambda: [b"PSETEX", key(), self.chance.choice((b"1000000", b"-1", b"x")), value()],
            lambda: [b"GETSET", key(), value()],
            lambda: [b"GETDEL", key()],
            lambda: [b"SET", key(), value(), *self.comparison(), *self.pick([], [b"GET"])],
            lambda: [b"DELEX", key(), *self.pick([], self.comparison())],
            lambda: [b"GETEX", key(), *self.pick([], [b"PERSIST"], self.lifetime(), [b"KEEPTTL"])],
            lambda: [b"APPEND", key(), value()],
            lambda: [b"SETRANGE", key(), self.place(), value()],
            lambda: [b"INCR", key()],
            lambda: [b"DECR", key()],
            lambda: [b"INCRBY", key(), self.number()],
            lambda: [b"DECRBY", key(), self.number()],
            lambda: [b"INCRBYFLOAT", key(), self.chance.choice((b"0.1", b"-2", b"1e3", b"inf", b"x", b"3.0"))],
        )  # fmt: skip

    def comparison(self) -> Words:
        return [self.chance.choice((b"IFEQ", b"IFNE")), self.value()]

    def set_options(self) -> Words:
        condition = self.pick([], [b"NX"], [b"XX"], [b"NX", b"XX"])
        return condition + self.pick([], [b"GET"], [b"KEEPTTL"]) + self.pick([], [], self.lifetime(), [b"FOO"])

    def reads(self) -> Words:
        key = self.any_key
        return self.one_of(
            lambda: [b"GET", key()],
            lambda: [b"MGET", *(key() for _ in range(self.chance.randint(1, 5)))],
            lambda: [b"GETRANGE", key(), self.place(), self.place()],
            lambda: [b"SUBSTR", key(), self.place(), self.place()],
            lambda: [b"STRLEN", key()],
            lambda: [b"LCS", self.key(), self.key(), *self.pick([], [b"LEN"], [b"IDX"], [b"IDX", b"LEN"])],
            lambda: [b"EXISTS", *(key() for _ in range(self.chance.randint(1, 5)))],
            lambda: [b"TOUCH", *(key() for _ in range(self.chance.randint(1, 5)))],
            lambda: [b"TYPE", key()],
            lambda: [self.chance.choice((b"TTL", b"PTTL", b"EXPIRETIME", b"PEXPIRETIME")), key()],
            lambda: [b"OBJECT", self.chance.choice((b"REFCOUNT", b"ENCODING", b"FREQ", b"IDLETIME", b"FOO")), key()],
            lambda: [b"DUMP", key()],
            lambda: [b"MEMORY", b"USAGE", key()],
        )  # fmt: skip

    def several(self) -> Words:
        """What changes several keys together."""
        key, value = self.key, self.value
        return self.one_of(
            lambda: [b"MSET", *itertools.chain(*((k, value()) for k in self.keys()))],
            lambda: [b"MSET", key(), value(), key()],
            lambda: [b"MSETNX", *itertools.chain(*((k, value()) for k in self.keys(2)))],
            lambda: [b"MSETEX", b"2", key(), value(), key(), value(), *self.set_options()],
            lambda: [b"DEL", *self.keys()],
            lambda: [b"UNLINK", *self.keys()],
            lambda: [b"RENAME", key(), key()],
            lambda: [b"RENAMENX", key(), key()],
            lambda: [b"COPY", key(), key(), *self.pick([], [b"REPLACE"], [b"FOO"], [b"DB", b"99"])],
        )  # fmt: skip

    def expiry(self) -> Words:
        key = self.any_key()
        # Two spans that are alike end at one moment or not, as the machine pleases: only dates are compared.
        presence = self.pick([], [], [b"NX"], [b"XX"], [b"NX", b"XX"], [b"FOO"])
        condition = self.pick(presence, [b"GT"], [b"LT"], [b"XX", b"GT"], [b"NX", b"GT"], [b"GT", b"LT"])
        return self.one_of(
            lambda: [b"EXPIRE", key, self.chance.choice((b"1000", b"2000", b"0", b"-1", b"x")), *presence],
            lambda: [b"PEXPIRE", key, self.chance.choice((b"1000000", b"-1", b"9223372036854775807")), *presence],
            lambda: [b"EXPIREAT", key, self.chance.choice((b"%d" % FAR, b"%d" % (FAR + 5), b"1")), *condition],
            lambda: [b"PEXPIREAT", key, b"%d" % (FAR * 1000 + self.chance.randrange(5)), *condition],
            lambda: [b"PERSIST", key],
        )  # fmt: skip

    def walks(self) -> Words:
        pattern = self.chance.choice((b"*", b"a*", b"?1", b"[a-h]2", b"none*", b"\\a1", b"[^a]*", b""))
        return self.one_of(
            lambda: [b"KEYS", pattern],
            lambda: [b"SCAN", b"0", b"COUNT", b"1000", b"MATCH", pattern],
            lambda: [b"SCAN", b"0", b"COUNT", b"1000", b"TYPE", self.chance.choice((b"string", b"list"))],
            lambda: [b"SCAN", b"x"],
            lambda: [b"DBSIZE"],
            lambda: [b"RANDOMKEY"],
        )  # fmt: skip

    def connection(self) -> Words:
        """Redis 8.8 does not answer a failed AUTH within a pipeline, so test_redis_oracle.py sends that alone."""
        return self.pick(
            [b"PING"], [b"PING", b"\r\n"], [b"ECHO", b"a"], [b"AUTH", b"default", b"x"],
            [b"CLIENT", b"SETNAME", b"one"], [b"CLIENT", b"GETNAME"], [b"CLIENT", b"SETNAME", b"a b"],
            [b"CLIENT", b"ID"], [b"CLIENT", b"NO-EVICT", b"on"], [b"CLIENT", b"UNPAUSE"], [b"CLIENT", b"FOO"],
            [b"READONLY"], [b"READWRITE"],
            [b"CLIENT", b"KILL", b"MAXAGE", self.chance.choice((b"100000", b"0", b"x"))],
            [b"HELLO", b"2"], [b"HELLO", b"3"], [b"HELLO", b"9"], [b"SELECT", b"99"], [b"SELECT", b"x"],
            [b"NOSUCH", b"a"], [b"GET"], [b"SET", b"a"], [b"UNWATCH"],
        )  # fmt: skip

    def server(self) -> Words:
        return self.pick(
            [b"SAVE"], [b"LASTSAVE"], [b"TIME"], [b"INFO"], [b"INFO", b"keyspace"], [b"CONFIG", b"GET", b"maxmemory"],
            [b"CONFIG", b"SET", b"maxmemory", b"x"], [b"CONFIG", b"RESETSTAT"], [b"COMMAND", b"COUNT"],
            [b"COMMAND", b"GETKEYS", b"MSET", b"a", b"1", b"b", b"2"], [b"FUNCTION", b"FLUSH"], [b"SLOWLOG", b"LEN"],
            [b"LATENCY", b"RESET"], [b"WAIT", b"0", b"10"], [b"WAIT", b"x", b"0"],
            [b"FLUSHDB", self.chance.choice((b"ASYNC", b"SYNC", b"FOO"))], [b"FLUSHALL"], [b"BGREWRITEAOF"],
            [b"SHUTDOWN", b"FOO"], [b"RESTORE", b"a1", b"0", b"bad"], [b"COMPACTLOG"], [b"BGSAVE", b"FOO"],
            [b"SAVETOFILE"], [b"LOADFROMFILE"],
            [b"REMOVE", b"none"], [b"COMMAND", b"GETKEYSANDFLAGS", b"RENAME", b"a", b"b"],
        )  # fmt: skip

    # ---- sessions ----

    def weights(self) -> dict[Callable[[], Words], int]:
        return {
            self.strings: 30,
            self.reads: 25,
            self.several: 12,
            self.expiry: 10,
            self.walks: 5,
            self.connection: 3,
            self.server: 1,
        }

    def command(self) -> Words:
        makers = self.weights()
        return self.chance.choices(list(makers), list(makers.values()))[0]()

    def queued_makers(self) -> list[Callable[[], Words]]:
        return [self.strings, self.strings, self.reads, self.several, self.expiry]

    def transaction(self) -> list[Words]:
        """MULTI to EXEC, of one shard or of any, with what may stand there."""
        self.letter = self.chance.choice(self.letters)
        everywhere = self.letters
        if self.is_divided and self.chance.random() < 0.5:
            self.letters = bytes([self.letter])
        makers = self.queued_makers()
        queued = [self.chance.choice(makers)() for _ in range(self.chance.randint(0, 6))]
        self.letters = everywhere
        watched = [[b"WATCH", *self.keys(2)]] if self.chance.random() < 0.3 else []
        end = [b"DISCARD"] if self.chance.random() < 0.1 else [b"EXEC"]
        return [*watched, [b"MULTI"], *queued, end]

    def pipeline(self, length: int) -> list[Words]:
        commands: list[Words] = []
        while len(commands) < length:
            self.letter = self.chance.choice(self.letters)
            kind = self.chance.random()
            if kind < 0.08:
                commands += self.transaction()
            elif kind < 0.1:
                commands.append([b"SELECT", b"%d" % self.chance.choice(DATABASES)])
            elif kind < 0.11:
                commands.append([b"RESET"])
            else:
                commands.append(self.command())
        return commands

    def watched_by_others(self) -> list[Turn]:
        """A key is watched by one connection, and perhaps changed by the other."""
        key = self.key(self.letters[0])
        self.letter = self.letters[0]
        change = self.pick([b"SET", key, b"other"], [b"GET", key], [b"DEL", key], [b"EXPIRE", key, b"100"])
        home = [b"SELECT", b"0"]
        return [
            Turn(0, [home, self.pick([b"SET", key, b"1"], [b"DEL", key]), [b"WATCH", key], [b"GET", key]]),
            Turn(1, [home, change]),
            Turn(0, [[b"MULTI"], [b"APPEND", key, b"2"], [b"GET", key], [b"EXEC"], [b"GET", key]]),
        ]

    def session(self) -> list[Turn]:
        """Returns: its turns. Keys that end soon are not used again in it."""
        turns = [Turn(i, [[b"HELLO", self.chance.choice((b"2", b"3"))]]) for i in range(2)]
        for _ in range(self.chance.randint(1, 3)):
            if self.chance.random() < 0.2:
                turns += self.watched_by_others()
            else:
                turns.append(Turn(self.chance.randrange(2), self.pipeline(self.chance.choice((1, 10, 60)))))
        if self.chance.random() < 0.3:
            span = b"%d" % SOON_MS
            soon = [[b"PEXPIRE", self.any_key(), span], [b"SET", self.any_key(), b"v", b"PX", span]]
            turns.append(Turn(0, soon))
        return turns
