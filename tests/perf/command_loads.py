"""The loads of ./dev bench commands: common Redis commands and mixes, and the keys that they need."""

import dataclasses
import hashlib
from collections.abc import Callable

KEYS = 1000
LARGE_KEYS = 100
VALUE = "v" * 100
LOCK_SCRIPT = (
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end "
    "return redis.call('set', KEYS[1], ARGV[1], 'px', 30000)"
)
# What a command may name in braces. There are also {key}, {other} and {large}, which are random below KEYS, KEYS
# and LARGE_KEYS, {member} below 50,000, and {number} below a million. The commands of a mix share their values.
# {new_kb16} differs everywhere each time, so that the history cannot store it as a patch.
WORDS = {
    "value": VALUE,
    "kb1": "v" * 1024,
    "kb16": "v" * 16384,
    "lock": hashlib.sha1(LOCK_SCRIPT.encode()).hexdigest(),
}


def each(command: str, count: int = KEYS) -> Callable[[], list[list[str]]]:
    return lambda: [command.format(key=key, **WORDS).split() for key in range(count)]


def elements(command: str, element: str, count: int) -> Callable[[], list[list[str]]]:
    def words(first: int) -> list[str]:
        return " ".join(element.format(key=key, **WORDS) for key in range(first, first + 100)).split()

    return lambda: [[*command.split(), *words(first)] for first in range(0, count, 100)]


DATA: dict[str, Callable[[], list[list[str]]]] = {
    "strings": each("SET string:{key} {value}"),
    "1kb": each("SET 1kb:{key} {kb1}"),
    "16kb": each("SET 16kb:{key} {kb16}", LARGE_KEYS),
    "hashes": each("HSET hash:{key} name ada mail ada@example.org role admin visits 0"),
    "large-hash": elements("HSET large-hash", "field:{key} 1000", 50_000),
    "list": elements("RPUSH list", "{value}", 1000),
    "sets": each("SADD set:{key} a b c d e f g h i {key}"),
    "large-set": elements("SADD large-set", "member:{key}", 50_000),
    "sorted-sets": each("ZADD sorted:{key} 1 a 2 b 3 c 4 d 5 e 6 f 7 g 8 h 9 i 10 j"),
    "ranking": elements("ZADD ranking", "{key} member:{key}", 50_000),
    "stream": each("XADD stream * job {value}"),
    "bitmap": each("SETBIT bitmap 999999 1", 1),
    "counted": elements("PFADD counted", "visitor:{key}", 5000),
    "visitors": elements("PFADD visitors", "visitor:{key}", 5000),
    "script": lambda: [["SCRIPT", "LOAD", LOCK_SCRIPT]],
}


@dataclasses.dataclass(frozen=True)
class Load:
    commands: str  # separated by semicolons
    data: str = ""
    share: float = 1  # of the usual number of operations
    target: float = 0  # the most CPU time on one node, as a multiple of Redis's


# These count in the geometric means.
COMMON = {
    "get": Load("GET string:{key}", "strings"),
    "get-missing": Load("GET missing:{key}"),
    "get-1kb": Load("GET 1kb:{key}", "1kb"),
    "mget": Load("MGET" + " string:{key} string:{other}" * 5, "strings", 0.5),
    "exists": Load("EXISTS string:{key}", "strings"),
    "ttl": Load("TTL string:{key}", "strings"),
    "set": Load("SET string:{key} {value}", "strings"),
    "set-1kb": Load("SET 1kb:{key} {kb1}", "1kb"),
    "set-ex": Load("SET cached:{key} {value} EX 3600"),
    "set-nx": Load("SET once:{number} {value} NX"),
    "mset": Load("MSET" + "".join(f" part{part}:{{key}} {{value}}" for part in range(10)), share=0.5),
    "incr": Load("INCR counter:{key}"),
    "incr-one-key": Load("INCR counter"),
    "append": Load("APPEND text:{key} x"),
    "getex": Load("GETEX string:{key} EX 3600", "strings"),
    "expire": Load("EXPIRE string:{key} 3600", "strings"),
    "set-del": Load("SET brief:{key} {value}; DEL brief:{key}"),
    "hget": Load("HGET hash:{key} mail", "hashes"),
    "hmget": Load("HMGET hash:{key} name mail role", "hashes"),
    "hgetall": Load("HGETALL hash:{key}", "hashes"),
    "hset": Load("HSET hash:{key} visits {number}", "hashes"),
    "hincrby": Load("HINCRBY hash:{key} visits 1", "hashes"),
    "hget-large": Load("HGET large-hash field:{member}", "large-hash"),
    "hset-large": Load("HSET large-hash field:{member} {number}", "large-hash"),
    "lpush": Load("LPUSH growing {value}"),
    "llen": Load("LLEN list", "list"),
    "lrange": Load("LRANGE list 0 99", "list", 0.2),
    "queue": Load("LPUSH queue {value}; RPOP queue"),
    "reliable-queue": Load("LPUSH jobs {number}; LMOVE jobs active RIGHT LEFT; LREM active 1 {number}"),
    "capped-list": Load("LPUSH recent:{large} {value}; LTRIM recent:{large} 0 19"),
    "sismember": Load("SISMEMBER set:{key} e", "sets"),
    "smembers": Load("SMEMBERS set:{key}", "sets"),
    "sinter": Load("SINTER set:{key} set:{other}", "sets", 0.5),
    "sadd-srem": Load("SADD set:{key} m{number}; SREM set:{key} m{number}", "sets"),
    "sadd-large": Load("SADD large-set member:{number}", "large-set"),
    "zadd": Load("ZADD sorted:{key} {number} e", "sorted-sets"),
    "zincrby": Load("ZINCRBY sorted:{key} 1 e", "sorted-sets"),
    "zscore-large": Load("ZSCORE ranking member:{member}", "ranking"),
    "zrank-large": Load("ZRANK ranking member:{member}", "ranking"),
    "zrange-large": Load("ZRANGE ranking 0 9 REV WITHSCORES", "ranking", 0.5),
    "delayed-jobs": Load("ZADD delayed {number} job:{number}; ZPOPMIN delayed"),
    "xadd": Load("XADD events MAXLEN ~ 1000 * job {value}"),
    "xrange": Load("XRANGE stream - + COUNT 10", "stream", 0.2),
    "getbit": Load("GETBIT bitmap {number}", "bitmap"),
    "publish": Load("PUBLISH channel {value}"),
    "lock-script": Load("EVALSHA {lock} 1 lock:{key} token", "script"),
    "cache": Load("GET string:{key}; " * 7 + "SET string:{other} {value}", "strings"),
    "session": Load("HGETALL hash:{key}; HSET hash:{key} visits {number}; EXPIRE hash:{key} 3600", "hashes"),
    "rate-limit": Load("MULTI; INCR rate:{key}; EXPIRE rate:{key} 60; EXEC"),
    "sliding-window": Load(
        "MULTI; ZREMRANGEBYRANK window:{key} 0 -10; ZADD window:{key} {number} {number}; ZCARD window:{key}; EXEC"
    ),
}
SINGLE = {
    "setbit-125kb": Load("SETBIT bitmap {number} 1", "bitmap", 0.5, target=2),
    "pfcount": Load("PFCOUNT counted", "counted", target=2),
    "expire-16kb": Load("EXPIRE 16kb:{large} 3600", "16kb", 0.5, target=2),
    "pfadd": Load("PFADD visitors guest:{number}", "visitors", 0.5, target=2),
    "set-16kb": Load("SET 16kb:{large} {new_kb16}", "16kb", 0.2, target=1.5),
    "zadd-50000": Load("ZADD ranking {number} member:{member}", "ranking", target=2),
}
