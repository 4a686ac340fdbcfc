"""Records the profile for ./dev build optimized, by running typical loads on instrumented servers.

Code that no load runs is only optimized as in a release build. Add a load for each feature whose speed matters.
"""

import contextlib
import dataclasses
import hashlib
import os
import pathlib
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence

from common.core import BUILD, ROOT, Failure, run, say, timeout_factor
from common.ports import free_ports
from common.server_command import server_command

FOLDER = BUILD / "profiles"
TIMEOUT_SECONDS = 600
KEYS = 50_000
SHARDS = 32
KEY = "key:__rand_int__"
SHARDED_DATABASE, QUORUM_DATABASE = 1, 2
# Arguments of redis-benchmark, with the number of commands.
PLAIN_LOADS = (
    ("-t set,get -d 100 -P 16", 150_000),
    ("-t set,get -d 100 -P 1", 10_000),
)
OTHER_LOADS = (
    ("-t set,get -d 100 -P 64", 200_000),
    ("-t set,get -d 1024 -P 16", 50_000),
    ("-t set,get -d 100000 -c 4", 300),
    ("-t incr -P 16", 50_000),
    ("-t mset,ping -P 4", 5_000),
    (f"-P 16 SET {KEY} value EX 2", 50_000),
    (f"-P 16 SET {KEY} value NX", 20_000),
    (f"-P 4 MGET {KEY} {KEY} {KEY} {KEY}", 20_000),
    (f"-P 16 EXISTS {KEY}", 20_000),
    (f"-P 16 EXPIRE {KEY} 600", 10_000),
    (f"-P 16 APPEND {KEY} more", 10_000),
    (f"-P 16 DEL {KEY}", 20_000),
    ("SCAN 0 COUNT 100", 1_000),
)
PROGRAM_LOADS = (
    ("-P 16 HSET hash:__rand_int__ field __rand_int__", 50_000),
    ("-P 16 HGET hash:__rand_int__ field", 50_000),
    ("-P 16 HINCRBY large field:__rand_int__ 1", 50_000),
    ("-P 16 SADD members __rand_int__", 20_000),
    ("-P 16 LPUSH list:__rand_int__ job:__rand_int__", 50_000),
    ("-P 16 RPOP list:__rand_int__", 50_000),
    ("-P 16 LPUSH queue job:__rand_int__", 20_000),
    ("-P 16 RPOP queue", 20_000),
    ("-P 16 ZADD zset:__rand_int__ __rand_int__ member", 50_000),
    ("-P 16 ZADD scores __rand_int__ member:__rand_int__", 20_000),
    ("-P 16 ZRANGE scores 0 9 WITHSCORES", 10_000),
    ("-P 16 ZPOPMIN scores", 10_000),
    ("-P 1 HSET hash:__rand_int__ field __rand_int__", 20_000),
    ("-P 1 LPUSH list:__rand_int__ job:__rand_int__", 10_000),
    ("-P 1 RPOP list:__rand_int__", 10_000),
    ("-P 1 ZADD zset:__rand_int__ __rand_int__ member", 10_000),
    ("-P 1 EVAL return(redis.call('get',KEYS[1])or(redis.call('set',KEYS[1],1,'px',50))) 1 lock:__rand_int__", 10_000),
    ("-P 16 EVAL return(redis.call('incr',KEYS[1])) 1 counter:__rand_int__", 30_000),
)
SHARDED_LOADS = (
    ("-t set -d 100 -P 16", 100_000),
    ("-t mset -d 100 -c 16", 4_000),
    (f"-P 4 MGET {KEY} {KEY} {KEY} {KEY}", 10_000),
    (f"-P 16 HSET {KEY}:hash field __rand_int__", 30_000),
    (f"-c 16 EVAL redis.call('set',KEYS[1],1);return(redis.call('get',KEYS[2])) 2 {KEY} {KEY}", 5_000),
)


def path_for_sources() -> pathlib.Path:
    """The name changes with the sources. A build by an outdated profile would be correct, but slower."""
    digest = hashlib.sha256(pathlib.Path(__file__).read_bytes())
    sources = [path for suffix in ("h", "cc") for path in ROOT.glob(f"src/**/*.{suffix}")]
    for path in sorted([*sources, *ROOT.glob("cmake/*")]):
        if not path.stem.endswith(("_test", "_fuzz", "_bench")) and "testing" not in path.relative_to(ROOT).parts:
            digest.update(path.read_bytes())
    return FOLDER / f"{digest.hexdigest()[:16]}.profdata"


@dataclasses.dataclass
class Node:
    name: str
    ports: dict[str, int]

    def address(self, protocol: str) -> str:
        return f"127.0.0.1:{self.ports[protocol]}"


def new_nodes(*names: str) -> list[Node]:
    """Linux could give a port that it chose to another socket before the node listens, or while it restarts."""
    protocols = ("http", "grpc", "resp", "peer")
    return [Node(name, dict(zip(protocols, free_ports(len(protocols))))) for name in names]


class Training:
    """Every process that it starts adds its counts to `folder`."""

    def __init__(self, program: pathlib.Path, folder: pathlib.Path) -> None:
        self.program = str(program)
        self.folder = folder
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("KVSTORE_")}
        self.env |= {"LLVM_PROFILE_FILE": f"{folder}/%m.profraw", "HOME": str(folder), "XDG_CONFIG_HOME": str(folder)}

    def call(self, *words: str, attempts: int = 3) -> None:
        """Tries again, because a slow machine may elect a new leader in the middle of a load."""
        for _ in range(attempts):
            done = subprocess.run(
                ["timeout", "--foreground", str(TIMEOUT_SECONDS * timeout_factor()), *words],
                env=self.env, cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True, check=False,
            )  # fmt: skip
            if done.returncode == 0:
                return
            time.sleep(0.5)
        logs = "".join(path.read_text(errors="replace")[-1000:] for path in sorted(self.folder.glob("*.log")))
        output = (done.stdout[-1000:] + done.stderr[-1000:]).decode(errors="replace")
        raise Failure(f"training failed at `{' '.join(words)}`:\n{output}\nThe servers' logs end with:\n{logs}")

    def cli(self, node: Node, *words: str, attempts: int = 3) -> None:
        self.call(self.program, *words, "--endpoints", node.address("http"), attempts=attempts)

    def redis(self, node: Node, loads: Sequence[tuple[str, int]], database: int = 0, share: int = 1) -> None:
        for words, count in loads:
            target = f"-h 127.0.0.1 -p {node.ports['resp']} --dbnum {database}"
            self.call(*f"redis-benchmark -q {target} -r {KEYS} -n {count // share} {words}".split())

    def stress(self, node: Node, share: int = 1) -> None:
        for protocol, port, pipeline in (("resp", "resp", 16), ("grpc", "grpc", 4), ("rest", "http", 1)):
            target = f"--protocol {protocol} --endpoints {node.address(port)} --pipeline {pipeline}"
            self.call(self.program, *f"stress {target} --keys 2000 --operations {30_000 // share}".split())

    def create_keyspaces(self, node: Node) -> None:
        splits = ",".join(f"key:{KEYS * part // SHARDS:012}" for part in range(1, SHARDS))
        self.cli(node, "keyspace", "create", f"redis/{SHARDED_DATABASE}", "--split-at", splits)
        self.cli(node, "keyspace", "create", f"redis/{QUORUM_DATABASE}", "--replication", "quorum")

    @contextlib.contextmanager
    def running(self, nodes: Sequence[Node], *flags: str) -> Iterator[None]:
        """A server writes its counts only when it stops cleanly."""
        members = ",".join(f"{node.name}={node.address('peer')}" for node in nodes)
        with contextlib.ExitStack() as stack:
            servers = []
            for node in nodes:
                words = server_command(self.program, node.name, "--id", node.name, *flags, **node.ports)
                words += ["--initial-cluster", members] if len(nodes) > 1 else []
                log = stack.enter_context(open(self.folder / f"{node.name}.log", "ab"))
                server = subprocess.Popen(words, env=self.env, cwd=self.folder, stdout=log, stderr=log)
                servers.append(stack.enter_context(server))
                stack.callback(server.kill)
            for node in nodes:
                self.cli(node, "put", "ready", "yes", attempts=120)
            yield
            for server in servers:
                server.terminate()
            if any(server.wait(TIMEOUT_SECONDS * timeout_factor()) != 0 for server in servers):
                raise Failure("training failed: a server did not stop cleanly")


def train(training: Training) -> None:
    alone = new_nodes("alone")
    with training.running(alone, "--cores", "2"):
        training.create_keyspaces(alone[0])
        training.redis(alone[0], [*PLAIN_LOADS * 2, *OTHER_LOADS, *PROGRAM_LOADS])
        training.redis(alone[0], PLAIN_LOADS, SHARDED_DATABASE)
        training.stress(alone[0])
        training.cli(alone[0], "save")
        training.cli(alone[0], "export")
        training.redis(alone[0], PLAIN_LOADS)
    # Recovery, data beyond memory, and connections on another core than their shard.
    with training.running(alone, "--cores", "2", "--connection-placement", "spread"):
        training.redis(alone[0], PLAIN_LOADS, share=2)
    with training.running(alone, "--lsm-memory-bytes", "4MiB"):
        training.redis(alone[0], PLAIN_LOADS, share=4)
    cluster = new_nodes("n1", "n2", "n3")
    with training.running(cluster):
        training.create_keyspaces(cluster[0])
        for node in cluster:
            training.redis(node, PLAIN_LOADS, share=3)
            training.stress(node, share=15)
            training.redis(node, SHARDED_LOADS, SHARDED_DATABASE)
        training.redis(cluster[0], PROGRAM_LOADS, share=20)
        training.redis(cluster[0], PLAIN_LOADS, SHARDED_DATABASE, share=4)
        training.redis(cluster[0], PLAIN_LOADS, QUORUM_DATABASE, share=8)


def record(program: pathlib.Path, profile: pathlib.Path) -> None:
    """Replaces all older profiles."""
    say("recording a profile: about a minute of load on servers that listen on 127.0.0.1")
    for number in (signal.SIGTERM, signal.SIGHUP):  # so that the servers are stopped, as after Ctrl-C
        signal.signal(number, signal.default_int_handler)
    FOLDER.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=FOLDER) as name:
        folder = pathlib.Path(name)
        train(Training(program, folder))
        run(["llvm-profdata-19", "merge", "-o", folder / "merged", *folder.glob("*.profraw")])
        for older in FOLDER.glob("*.profdata"):
            older.unlink()
        (folder / "merged").rename(profile)
