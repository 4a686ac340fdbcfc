"""Random Redis commands that change collections of every type."""

import random
from typing import Any

Command = tuple[Any, ...]
MOVE = "redis.call('RPUSH', KEYS[2], redis.call('LPOP', KEYS[1]) or 'none') return redis.call('HINCRBY', KEYS[3], 1, 1)"


class RandomCommands:
    """Each type has a key in each of two shards. Some commands fail, which is fine."""

    def __init__(self, seed: int, prefix: str = "") -> None:
        self.prefix = prefix
        self.random = random.Random(seed)

    def key(self, kind: str) -> str:
        return self.prefix + self.random.choice("az") + kind

    def text(self) -> bytes:
        number = self.random.randrange(60)
        return b"%d" % number + (b"", b"\xff\0", b"-" * 300)[number % 3]

    def texts(self, each: int = 1) -> list[bytes]:
        return [self.text() for _ in range(each * self.random.choice((1, 2, 25)))]

    def command(self) -> Command:
        key, text, pick, small = self.key, self.text, self.random.choice, self.random.randrange(-4, 8)
        kind, side, count = pick("hslzx"), pick(("LEFT", "RIGHT")), abs(small) + 1
        scored = [word for member in self.texts() for word in (self.random.randrange(-9, 9) / 2, member)]
        return pick((
            ("HSET", key("h"), *self.texts(2)), ("HSET", key("h"), *self.texts(2)), ("HDEL", key("h"), *self.texts()),
            ("HSETEX", key("h"), "EX", 9000, "FIELDS", 1, text(), ""), ("HINCRBY", key("h"), "n", small),
            ("HEXPIRE", key("h"), pick((0, 9000)), "FIELDS", 2, text(), text()), ("HSETNX", key("h"), text(), ""),
            ("HPERSIST", key("h"), "FIELDS", 1, text()), ("HGETDEL", key("h"), "FIELDS", 1, text()),
            ("SADD", key("s"), *self.texts()), ("SADD", key("s"), *self.texts()), ("SREM", key("s"), *self.texts()),
            ("SPOP", key("s"), pick((1, 99))), ("SMOVE", key("s"), key("s"), text()),
            (pick(("SUNIONSTORE", "SDIFFSTORE")), key("s"), key("s"), key("s")),
            ("RPUSH", key("l"), *self.texts()), ("LPUSH", key("l"), *self.texts()), ("LSET", key("l"), small, text()),
            (pick(("LPOP", "RPOP")), key("l"), count), ("LINSERT", key("l"), "BEFORE", text(), text()),
            ("LREM", key("l"), small, text()), ("LTRIM", key("l"), small, -count),
            ("LMOVE", key("l"), key("l"), side, "LEFT"), ("SORT", key("s"), "ALPHA", "STORE", key("l")),
            ("ZADD", key("z"), *scored), ("ZADD", key("z"), *scored), ("ZINCRBY", key("z"), "inf", text()),
            ("ZREM", key("z"), *self.texts()), ("ZPOPMIN", key("z"), count), ("ZREMRANGEBYRANK", key("z"), small, 5),
            ("ZREMRANGEBYSCORE", key("z"), small, 3), ("ZUNIONSTORE", key("z"), 2, key("z"), key("s")),
            ("XADD", key("x"), "*", *self.texts(2)), ("XADD", key("x"), "MAXLEN", 9, "*", "n", text()),
            ("XADD", key("x"), f"{count}-*", "n", ""), ("XDEL", key("x"), f"{count}-0"),
            ("XTRIM", key("x"), "MAXLEN", count), ("XGROUP", "CREATE", key("x"), "g", 0, "MKSTREAM"),
            ("XREADGROUP", "GROUP", "g", "c", "STREAMS", key("x"), ">"),
            ("RENAME", key(kind), key(kind)), ("COPY", key(kind), key(kind), "REPLACE"), ("EXPIRE", key(kind), 9000),
            ("DEL", key(kind)), ("SET", self.prefix + "a-string", text()),
            ("EVAL", MOVE, 3, key("l"), key("l"), key("h")),
            ("EVAL", "redis.call('RPUSH', KEYS[1], 'x') error('stop')", 1, key("l")),
        ))  # fmt: skip

    def pipeline(self) -> list[Command]:
        commands = [self.command() for _ in range(self.random.randrange(1, 20))]
        return [("MULTI",), *commands, ("EXEC",)] if self.random.random() < 0.3 else commands
