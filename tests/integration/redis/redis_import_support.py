"""A redis-server as the source of `kvstore import-redis`, a load of all types, and an independent comparison."""

# mypy: allow-untyped-calls
import pathlib
import random
import subprocess
import threading
from typing import Any

from harness.cluster import ClusterTestCase, free_ports
from harness.conda import redis_server
from harness.server import BINARY, Redis, RedisError, Server, assert_no_crash, clean_environment
from harness.waiting import TIMEOUT_SECONDS, assert_eventually, wait_until

DATABASES = (0, 3)
SCRIPT = "redis.call('incr', KEYS[1]) return redis.call('rpush', KEYS[2], redis.call('time')[2])"
Command = tuple[Any, ...]


def library(name: str, result: int) -> str:
    return f"#!lua name={name}\nredis.register_function('{name}', function() return {result} end)"


class SourceServer:
    def __init__(self, folder: pathlib.Path, *flags: str) -> None:
        self.port = self.resp_port = free_ports(1)[0]
        self.folder = folder / f"source-{self.port}"
        self.folder.mkdir()
        self.url = f"redis://127.0.0.1:{self.port}"
        self.words = [redis_server(), "--bind", "127.0.0.1", "--port", str(self.port), "--save", ""]
        self.words += ["--repl-diskless-sync-delay", "0", "--repl-backlog-size", "64mb", *flags]

    def start(self) -> None:
        log = self.folder / "log"
        with log.open("wb") as output:
            self.process = subprocess.Popen(self.words, cwd=self.folder, stdout=output, stderr=output)
        wait_until(lambda: "Ready to accept connections" in log.read_text(), "redis-server to start")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def redis(self) -> Redis:
        return Redis(self.port, timeout=TIMEOUT_SECONDS)

    def save(self) -> pathlib.Path:
        with self.redis() as client:
            client("SAVE")
        return self.folder / "dump.rdb"


def random_writes(chance: random.Random) -> list[Command]:
    """Most of them give another result if they are applied twice, or not at all."""
    n, other, text = chance.randrange(5), chance.randrange(5), f"v{chance.randrange(300)}"
    choices: list[list[Command]] = [
        [("INCR", f"counter:{n}")],
        [("APPEND", f"text:{n}", text)],
        [("SET", f"session:{text}", n, "EX", 3600)],
        [("SET", f"lock:{n}", text, "NX", "PX", 30), ("PEXPIRE", f"lock:{n}", 3_600_000, "GT")],
        [("DEL", f"lock:{n}")],
        [("MSETNX", f"pair:{text}", 1, f"pair:{n}:{text}", 2)],
        [("SETBIT", f"bits:{n}", chance.randrange(999), 1), ("PFADD", f"hll:{n}", text), ("PFCOUNT", f"hll:{n}")],
        [("HINCRBY", f"hash:{n}", text, 1), ("HINCRBYFLOAT", f"hash:{n}", "sum", 0.5), ("EXPIRE", f"hash:{n}", 999)],
        [("SADD", f"set:{n}", text, n, other), ("SPOP", f"set:{other}")],
        [("ZINCRBY", f"zset:{n}", 0.1, text), ("GEOADD", f"geo:{n}", n, other, text)],
        [("ZUNIONSTORE", "zset:all", 2, f"zset:{n}", f"zset:{other}"), ("ZPOPMIN", f"zset:{n}")],
        [("RPUSH", f"list:{n}", text, text), ("LMOVE", f"list:{n}", f"list:{other}", "LEFT", "RIGHT")],
        [("XADD", f"stream:{n}", "MAXLEN", "~", 100, "LIMIT", 200, "*", "job", text)],
        [("XGROUP", "CREATE", f"stream:{n}", "g", 0)],
        [("XREADGROUP", "GROUP", "g", other, "STREAMS", f"stream:{n}", ">")],
        [("XAUTOCLAIM", f"stream:{n}", "g", "rescuer", 0, 0, "COUNT", 2)],
        [("MULTI",), ("INCR", "counter:multi"), ("LPOP", f"list:{n}"), ("PUBLISH", "news", text), ("EXEC",)],
        [("EVAL", SCRIPT, 2, "counter:script", f"list:{n}")],
        [("COPY", f"hash:{n}", "copy", "REPLACE"), ("RENAME", "copy", f"copy:{n}")],
    ]
    rare: list[list[Command]] = [
        [("MOVE", f"list:{n}", chance.choice(DATABASES))],
        [("COPY", f"hash:{n}", "from-afar", "DB", chance.choice(DATABASES), "REPLACE")],
        [("FUNCTION", "LOAD", "REPLACE", library(f"f{n}", other))],
        [("FUNCTION", "DELETE", f"f{n}")],
    ]
    return [("SELECT", chance.choice(DATABASES)), *chance.choice(rare if chance.random() < 0.01 else choices)]


class Load(threading.Thread):
    """Writes to a source until its `with` block ends. Error replies, such as BUSYGROUP, are part of the load."""

    def __init__(self, source: SourceServer, seed: int = 1) -> None:
        super().__init__()
        self.client, self.chance = source.redis(), random.Random(seed)
        self.stopping = threading.Event()
        self.rounds = 0

    def write(self, count: int) -> None:
        self.client.pipeline([words for _ in range(count) for words in random_writes(self.chance)])

    def run(self) -> None:
        while not self.stopping.wait(0.02):
            self.write(20)
            self.rounds += 1

    def wait_for_rounds(self, count: int) -> None:
        goal = self.rounds + count
        wait_until(lambda: self.rounds >= goal, "more writes")

    def __enter__(self) -> "Load":
        self.write(500)
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        self.join()
        self.client.close()


def fill_large_keys(redis: Redis) -> None:
    """Each needs several commands."""
    names = [f"{number:0100}" for number in range(4000)]
    redis("RPUSH", "large:list", *names)
    redis("SADD", "large:set", *names)
    redis("HSET", "large:hash", *(word for name in names for word in (name, "v")))
    redis("ZADD", "large:zset", *(word for at, name in enumerate(names) for word in (at / 3, name)))
    redis.pipeline([("XADD", "large:stream", "*", "name", name) for name in names])
    redis("XGROUP", "CREATE", "large:stream", "g", 0)
    redis("XREADGROUP", "GROUP", "g", "c", "COUNT", 10, "STREAMS", "large:stream", ">")
    redis("EXPIRE", "large:list", 3600)


def pairs(words: list[Any]) -> dict[Any, Any]:
    return dict(zip(words[::2], words[1::2], strict=True))


def value_of(redis: Redis, key: bytes) -> Any:
    kind = redis("TYPE", key)
    if kind == "stream":
        groups = [pairs(group) for group in redis("XINFO", "GROUPS", key)]
        pending = [[one[:2] for one in redis("XPENDING", key, group[b"name"], "-", "+", 10**6)] for group in groups]
        return redis("XRANGE", key, "-", "+"), [group[b"last-delivered-id"] for group in groups], pending
    if kind == "zset":
        return [(name, float(score)) for name, score in pairs(redis("ZRANGE", key, 0, -1, "WITHSCORES")).items()]
    if kind == "hash":
        return pairs(redis("HGETALL", key))
    if kind == "set":
        return set(redis("SMEMBERS", key))
    if kind == "list":
        return redis("LRANGE", key, 0, -1)
    return redis("PFCOUNT" if key.startswith(b"hll:") else "GET", key)


def data_of(server: SourceServer | Server) -> dict[Any, Any]:
    """Read with ordinary commands, so it shares nothing with the comparison of the import."""
    with server.redis() as redis:
        libraries = (pairs(one)[b"library_code"] for one in redis("FUNCTION", "LIST", "WITHCODE"))
        data: dict[Any, Any] = {"libraries": sorted(libraries)}
        for database in DATABASES:
            redis("SELECT", database)
            for key in redis.scan_all("*"):
                data[database, key] = value_of(redis, key), redis("PEXPIRETIME", key)
        return data


class RunningImport:
    def __init__(self, folder: pathlib.Path, words: list[str]) -> None:
        self.log = folder / "import-log"
        with self.log.open("wb") as output:
            self.process = subprocess.Popen(words, cwd=folder, env=clean_environment(), stdout=output, stderr=output)

    def wait_until_following(self) -> "RunningImport":
        def follows() -> bool:
            assert self.process.poll() is None, self.log.read_text()
            return "following the source" in self.log.read_text()

        assert_eventually(follows, "the import to follow")
        return self

    def wait(self, expect: int = 0) -> str:
        """Returns: what it printed."""
        code, text = self.process.wait(2 * TIMEOUT_SECONDS), self.log.read_text()
        assert_no_crash(code, text)
        assert code == expect, f"exit code {code}:\n{text}"
        return text

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class ImportTestCase(ClusterTestCase):
    def source(self, *flags: str) -> SourceServer:
        source = SourceServer(self.folder, *flags)
        self.addCleanup(source.kill)
        source.start()
        return source

    def start_import(self, target: SourceServer | Server, *words: object) -> RunningImport:
        address = f"127.0.0.1:{target.resp_port}"
        running = RunningImport(self.folder, [BINARY, "import-redis", *map(str, words), "--resp-addr", address])
        self.addCleanup(running.kill)
        return running

    def run_import(self, target: SourceServer | Server, *words: object, expect: int = 0) -> str:
        return self.start_import(target, *words).wait(expect)

    def send(self, server: SourceServer | Server, *commands: Command) -> Any:
        """Returns: the last reply."""
        with server.redis() as redis:
            replies = redis.pipeline(commands)
        self.assertEqual([reply for reply in replies if isinstance(reply, RedisError)], [])
        return replies[-1]

    def assert_same_data(self, source: SourceServer, target: Server) -> None:
        theirs, ours = data_of(source), data_of(target)
        different = [key for key in theirs.keys() | ours.keys() if theirs.get(key) != ours.get(key)]
        shown = "".join(f"\n{key}: {theirs.get(key)!r:.500}\nhere: {ours.get(key)!r:.500}" for key in different[:3])
        self.assertEqual(different, [], shown)
