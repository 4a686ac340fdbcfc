"""./dev bench counts: counts the server's instructions per command, and fails above those in counts.toml."""

# mypy: allow-untyped-calls
import argparse
import base64
import contextlib
import dataclasses
import hashlib
import itertools
import os
import pathlib
import random
import shutil
import signal
import sys
import tempfile
import uuid
from collections.abc import Callable, Iterator, Sequence

from count_nodes import INSTRUMENT, STOP, LockStep, instructions_in, prepare
from default_nodes import SHARDED_DATABASE, Refused, create_shards, key_of, move_leader, started
from harness import count_limits
from harness.count_clients import Connection, Exchange, GrpcConnection, HttpConnection, WrongReply
from harness.server import DidNotStart, encode_command
from harness.waiting import WaitTimeout, wait_until

ROOT = pathlib.Path(__file__).resolve().parents[2]
CONNECTIONS = 50
KEYS = 20_000
VALUE_BYTES = 100
MGET_KEYS = 10
HTTP_VALUE_BYTES = 1024
HTTP_TRANSACTION_KEYS = 5
# A row's header grows during its first overwrites. The counts are for rows that have been through that.
FILL_PASSES = 3
# In one step, every connection sends one pipeline and receives its replies.
STEPS = {1: 60, 16: 20}
WARM_UP_STEPS = 2
PASSWORD = "of-the-benchmark"
TEXT = random.Random(0).randbytes(KEYS).hex().encode()
OK = b"+OK\r\n"
SCRIPT = b"if redis.call('get', KEYS[1]) then return redis.call('set', KEYS[1], ARGV[1]) end"
SCRIPT_SHA = hashlib.sha1(SCRIPT).hexdigest()
SMALL_LENGTH = 4
ELEMENT = b"job:0000000000"
HYPERLOGLOGS = 10
SPARSE_ELEMENTS, DENSE_ELEMENTS = 100, 5000
DENSE_COUNT = 4985  # as Redis estimates it
LIST_TURNS = itertools.cycle(range(KEYS))

# Makes the request for the key with this number.
Command = Callable[[int, random.Random], Exchange]


def value_of(key: int, size: int = VALUE_BYTES) -> bytes:
    return TEXT[key:key + size]


def bulk_of(key: int) -> bytes:
    return b"$%d\r\n%b\r\n" % (VALUE_BYTES, value_of(key))


def get(key: int, _: random.Random) -> Exchange:
    return encode_command(b"GET", key_of(key)), bulk_of(key)


def mget(key: int, chance: random.Random) -> Exchange:
    keys = [key, *chance.sample(range(KEYS), MGET_KEYS - 1)]
    return encode_command(b"MGET", *map(key_of, keys)), b"*%d\r\n" % len(keys) + b"".join(map(bulk_of, keys))


def put(key: int, _: random.Random) -> Exchange:
    return encode_command(b"SET", key_of(key), value_of(key)), OK


def mset(key: int, chance: random.Random) -> Exchange:
    keys = [key, *chance.sample(range(KEYS), MGET_KEYS - 1)]
    return encode_command(b"MSET", *(word for each in keys for word in (key_of(each), value_of(each)))), OK


def get_or_put(key: int, chance: random.Random) -> Exchange:
    return chance.choice((get, put))(key, chance)


def put_any_size(key: int, chance: random.Random) -> Exchange:
    size = chance.randint(VALUE_BYTES // 2, VALUE_BYTES * 3 // 2)
    return encode_command(b"SET", key_of(key), value_of(key, size)), OK


def put_with_ttl(key: int, chance: random.Random) -> Exchange:
    return encode_command(b"SET", key_of(key), value_of(key), b"EX", chance.randint(3600, 7200)), OK


def expire(key: int, chance: random.Random) -> Exchange:
    return encode_command(b"EXPIRE", key_of(key), chance.randint(3600, 7200)), b":1\r\n"


def multi(key: int, chance: random.Random) -> Exchange:
    """Four commands, counted as one."""
    commands = encode_command(b"MULTI"), put(key, chance)[0], expire(key, chance)[0], encode_command(b"EXEC")
    return b"".join(commands), b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:1\r\n"


def put_new(key: int, chance: random.Random) -> Exchange:
    return encode_command(b"SET", key_of(chance.randrange(KEYS, 10**12)), value_of(key)), OK


def hget(key: int, _: random.Random) -> Exchange:
    return encode_command(b"HGET", b"hash:%d" % key, b"text"), bulk_of(key)


def hset(key: int, chance: random.Random) -> Exchange:
    return encode_command(b"HSET", b"hash:%d" % key, b"number", chance.randrange(10**6)), b":0\r\n"


def lpush_and_rpop(_key: int, _: random.Random) -> Exchange:
    """Both commands, counted as one. Keys take turns, so that no other connection changes the list in between."""
    key = b"list:%d" % next(LIST_TURNS)
    push, pop = encode_command(b"LPUSH", key, ELEMENT), encode_command(b"RPOP", key)
    return push + pop, b":%d\r\n$%d\r\n%b\r\n" % (SMALL_LENGTH + 1, len(ELEMENT), ELEMENT)


def zadd(key: int, chance: random.Random) -> Exchange:
    return encode_command(b"ZADD", b"zset:%d" % key, chance.randrange(10**6), b"ada"), b":0\r\n"


def pfcount(key: int, _: random.Random) -> Exchange:
    return encode_command(b"PFCOUNT", b"counted:%d" % (key % HYPERLOGLOGS)), b":%d\r\n" % DENSE_COUNT


def pfadd_known(key: int, _: random.Random) -> Exchange:
    """The element is counted already, so nothing is stored."""
    return encode_command(b"PFADD", b"sparse:%d" % (key % HYPERLOGLOGS), key % SPARSE_ELEMENTS), b":0\r\n"


def evalsha(key: int, chance: random.Random) -> Exchange:
    return encode_command(b"EVALSHA", SCRIPT_SHA, 1, key_of(key), value_of(chance.randrange(KEYS))), OK


def grpc_put(key: int, _: random.Random) -> Exchange:
    """A PutRequest has the key in field 2 and the value in field 3. A PutResponse begins with its revision."""
    return b"\x12%c%b\x1a%c%b" % (len(key_of(key)), key_of(key), VALUE_BYTES, value_of(key)), b"\x08"


def grpc_put_with_id(key: int, chance: random.Random) -> Exchange:
    """As the libraries send it. Field 1 is the Call, whose field 5 is the request ID, here without a time."""
    request, reply = grpc_put(key, chance)
    request_id = str(uuid.UUID(int=chance.getrandbits(128), version=4)).encode()
    return b"\x0a%c\x2a%c%b%b" % (len(request_id) + 2, len(request_id), request_id, request), reply


def http_request(method_and_path: bytes, body: bytes) -> bytes:
    fields = b"Host: localhost\r\nContent-Type: application/json\r\nContent-Length: %d" % len(body)
    return b"%b HTTP/1.1\r\n%b\r\n\r\n%b" % (method_and_path, fields, body)


def http_items(members: bytes, keys: list[int]) -> bytes:
    item = b'{%b"key":"%b","value":"%b"}'
    return b",".join(item % (members, key_of(key), value_of(key, HTTP_VALUE_BYTES)) for key in keys)


def http_put(key: int, _: random.Random) -> Exchange:
    body = b'{"value":"%b"}' % value_of(key, HTTP_VALUE_BYTES)
    return http_request(b"PUT /v1/keys/" + key_of(key), body), b'{"revision":'


def http_batch(_key: int, chance: random.Random) -> Exchange:
    body = b'{"items":[%b]}' % http_items(b"", chance.sample(range(KEYS), MGET_KEYS))
    return http_request(b"POST /v1/batch/put", body), b"{"


def http_transaction(_key: int, chance: random.Random) -> Exchange:
    body = b'{"operations":[%b]}' % http_items(b'"op":"put",', chance.sample(range(KEYS), HTTP_TRANSACTION_KEYS))
    return http_request(b"POST /v1/transaction", body), b"{"


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    # None is SAVE, which is counted per row.
    command: Command | None
    pipeline: int = 16
    # Sends the command once for every key before the count.
    rewrites_first: bool = False
    # Indexes of the leader, and of the node that the clients use. Node 0 is counted.
    leader: int = 0
    entry: int = 0


@dataclasses.dataclass(frozen=True)
class Scenario:
    """Cases that share their servers. Add a case at the end, because it changes the data for those after it."""

    cases: Sequence[Case]
    nodes: int = 1
    flags: Sequence[str] = ()
    # Returns: the command with which each connection begins.
    set_up: Callable[[LockStep], bytes] | None = None


def add_user(servers: LockStep) -> bytes:
    node = servers.nodes[0]
    password = node.call("POST", "/v1/security/enable")["password"]
    admin = {"Authorization": "Basic " + base64.b64encode(f"admin:{password}".encode()).decode()}
    wait_until(lambda: bool(node.http("POST", "/v1/security/require", None, admin).status == 200), "required logins")
    grant = {"verbs": ["read", "write"], "keyspace": "default", "prefix": "key:"}
    node.call("PUT", "/v1/security/roles/prefix", {"grants": [grant]}, admin)
    node.call("POST", "/v1/security/users", {"name": "ada", "password": PASSWORD, "roles": [{"role": "prefix"}]}, admin)
    # The node remembers this login, so the connections need not each hash the password.
    with node.redis(timeout=60) as client:
        client("AUTH", "ada", PASSWORD)
    return bytes(encode_command("AUTH", "ada", PASSWORD))


def add_shards(servers: LockStep) -> bytes:
    create_shards(servers.nodes, KEYS)
    return bytes(encode_command("SELECT", SHARDED_DATABASE))


def add_hashes_and_script(servers: LockStep) -> bytes:
    with servers.nodes[0].redis(timeout=60) as client:
        client("SCRIPT", "LOAD", SCRIPT)
        hashes = [("HSET", b"hash:%d" % key, "text", value_of(key), "number", 0) for key in range(KEYS)]
        for at in range(0, KEYS, 1000):
            client.pipeline(hashes[at:at + 1000])
    return b""


def add_lists_and_sorted_sets(servers: LockStep) -> bytes:
    members = [word for pair in enumerate(("ada", "bob", "eve", "joe")) for word in pair]
    with servers.nodes[0].redis(timeout=60) as client:
        for at in range(0, KEYS, 1000):
            client.pipeline([("RPUSH", b"list:%d" % key, *[ELEMENT] * SMALL_LENGTH) for key in range(at, at + 1000)])
            client.pipeline([("ZADD", b"zset:%d" % key, *members) for key in range(at, at + 1000)])
    return b""


def add_hyperloglogs(servers: LockStep) -> bytes:
    with servers.nodes[0].redis(timeout=60) as client:
        for key in range(HYPERLOGLOGS):
            client("PFADD", b"counted:%d" % key, *range(DENSE_ELEMENTS))
            client("PFADD", b"sparse:%d" % key, *range(SPARSE_ELEMENTS))
    return b""


def add_feed_of_other_keyspace(servers: LockStep) -> bytes:
    servers.nodes[0].call("POST", "/v1/keyspaces", {"name": "other"})
    servers.nodes[0].call("PUT", "/v1/feeds/other", {"keyspace": "other"})
    return b""


SCENARIOS = (
    Scenario([
        Case("get-16", get),
        Case("set-16", put),
        Case("get-1", get, pipeline=1),
        Case("set-1", put, pipeline=1),
        Case("mget", mget, pipeline=1),
        Case("mix", get_or_put),
        Case("grpc-put", grpc_put, pipeline=1),
        Case("cut", None),
        Case("set-sizes", put_any_size, rewrites_first=True),
        Case("set-ttl", put_with_ttl, rewrites_first=True),
        Case("set-new", put_new),
    ]),
    Scenario([Case("user-get", get), Case("user-set", put)], flags=["--security-plain-clients=allow"], set_up=add_user),
    Scenario([
        Case("shards-get", get),
        Case("shards-set", put),
        Case("shards-mset", mset, pipeline=1),
    ], set_up=add_shards),
    Scenario([
        Case("leader-get", get),
        Case("leader-set", put),
        Case("follower-set", put, leader=1, entry=1),
        Case("forwarded-set", put, leader=1),
    ], nodes=3),
    Scenario([Case("hget", hget), Case("hset", hset), Case("evalsha", evalsha)], set_up=add_hashes_and_script),
    Scenario([Case("lpush-rpop", lpush_and_rpop), Case("zadd", zadd)], set_up=add_lists_and_sorted_sets),
    Scenario([Case("set-near-feed", put)], set_up=add_feed_of_other_keyspace),
    Scenario([Case("pfcount", pfcount), Case("pfadd-known", pfadd_known)], set_up=add_hyperloglogs),
    Scenario([Case("expire", expire), Case("multi", multi, pipeline=1)]),
    Scenario([Case("grpc-put-id", grpc_put_with_id, pipeline=1)]),
    Scenario([
        Case("http-put", http_put, pipeline=1),
        Case("http-batch", http_batch, pipeline=1),
        Case("http-txn", http_transaction, pipeline=1),
    ]),
)  # fmt: skip
NAMES = [case.name for scenario in SCENARIOS for case in scenario.cases]


class Load:
    """The connections of one case, which send in lock-step."""

    def __init__(self, servers: LockStep, case: Case, greeting: bytes, closer: contextlib.ExitStack) -> None:
        self.servers = servers
        self.case = case
        self.chance = random.Random(case.name)
        node = servers.nodes[case.entry]
        others: dict[str, tuple[type[Connection], int | None]] = {
            "grpc": (GrpcConnection, node.grpc_port),
            "http": (HttpConnection, node.http_port),
        }
        kind, port = others.get(case.name.partition("-")[0], (Connection, node.resp_port))
        self.connections = [closer.enter_context(contextlib.closing(kind(port or 0))) for _ in range(CONNECTIONS)]
        if greeting:
            self.exchange([[(greeting, OK)]] * CONNECTIONS)

    def exchange(self, pipelines: list[list[Exchange]]) -> None:
        used = self.connections[: len(pipelines)]
        for connection, pipeline in zip(used, pipelines):
            connection.send(pipeline)
        self.servers.run_until(lambda: all([connection.is_answered() for connection in used]))

    def send(self, keys: list[int]) -> None:
        assert self.case.command
        exchanges = [self.case.command(key, self.chance) for key in keys]
        pipelines = [exchanges[at:at + self.case.pipeline] for at in range(0, len(keys), self.case.pipeline)]
        for at in range(0, len(pipelines), CONNECTIONS):
            self.exchange(pipelines[at:at + CONNECTIONS])

    def send_for_every_key(self) -> None:
        self.send(self.chance.sample(range(KEYS), KEYS))

    def send_steps(self, steps: int) -> int:
        """Returns: the number of commands."""
        count = steps * CONNECTIONS * self.case.pipeline
        self.send(self.chance.choices(range(KEYS), k=count))
        return count

    def warm_up(self) -> None:
        if self.case.rewrites_first:
            self.send_for_every_key()
        if self.case.command:
            self.send_steps(WARM_UP_STEPS)

    def run(self) -> int:
        """Returns: the number of commands or rows."""
        if self.case.command:
            return self.send_steps(STEPS[self.case.pipeline])
        self.exchange([[(encode_command("SAVE"), OK)]])
        return KEYS


def count_case(load: Load, profiles: pathlib.Path | None) -> float:
    load.servers.request(INSTRUMENT)
    operations = load.run()
    profile = load.servers.dump()
    load.servers.request(STOP)
    if profiles:
        shutil.copy(profile, profiles / f"{load.case.name}.callgrind")
    return instructions_in(profile) / operations


def run_scenario(
    scenario: Scenario, names: Sequence[str], programs: pathlib.Path, profiles: pathlib.Path | None
) -> Iterator[tuple[str, float]]:
    """Runs also the cases before the chosen ones, uncounted, so that a count does not depend on the choice."""
    last = max(at for at, case in enumerate(scenario.cases) if case.name in names)
    with tempfile.TemporaryDirectory(dir=programs) as folder, contextlib.ExitStack() as stack:
        servers = LockStep(programs, pathlib.Path(folder), scenario.nodes, *scenario.flags)
        with servers.running_freely():
            stack.enter_context(started(servers.nodes))
            greeting = scenario.set_up(servers) if scenario.set_up else b""
        leader = None
        for at, case in enumerate(scenario.cases[: last + 1]):
            if scenario.nodes > 1 and case.leader != leader:
                leader = case.leader
                with servers.running_freely():
                    move_leader(servers.nodes, servers.nodes[leader])
            if at == 0:
                filler = Load(servers, Case("fill", put), greeting, stack)
                for _ in range(FILL_PASSES):
                    filler.send_for_every_key()
            with contextlib.ExitStack() as closer:
                load = Load(servers, case, greeting, closer)
                load.warm_up()
                if case.name in names:
                    yield case.name, count_case(load, profiles)
                else:
                    load.run()


def measure(binary: str, names: Sequence[str], profiles: pathlib.Path | None = None) -> dict[str, float]:
    """Returns: instructions per command, except for cases that timed out or whose set-up failed."""
    counts = {}
    with tempfile.TemporaryDirectory(prefix="kvstore-counts-") as folder:
        prepare(binary, pathlib.Path(folder))
        for scenario in SCENARIOS:
            if not (chosen := [case.name for case in scenario.cases if case.name in names]):
                continue
            try:
                for name, count in run_scenario(scenario, chosen, pathlib.Path(folder), profiles):
                    counts[name] = count
                    print(f"counted {name}: {count:,.1f}", file=sys.stderr, flush=True)
            except (TimeoutError, WaitTimeout, DidNotStart, Refused) as problem:
                print(f"not counted: {', '.join(n for n in chosen if n not in counts)}: {problem}", file=sys.stderr)
            except WrongReply as wrong:
                raise SystemExit(f"FAILED: wrong reply in or before {chosen[len(counts.keys() & chosen)]}: {wrong}")
    return counts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", help="only these, of " + ", ".join(NAMES))
    parser.add_argument("--update", action="store_true", help="store the counts in counts.toml")
    parser.add_argument("--profile", type=pathlib.Path, metavar="DIR", help="keep the files for callgrind_annotate")
    options = parser.parse_args()
    if unknown := set(options.cases) - set(NAMES):
        parser.error(f"unknown case '{min(unknown)}'; available cases: {', '.join(NAMES)}")
    if options.profile:
        options.profile.mkdir(parents=True, exist_ok=True)
    names = [name for name in NAMES if name in (options.cases or NAMES)]
    binary = os.environ.get("KVSTORE_BIN", str(ROOT / "build/dev/kvstore"))
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # Stopped servers must not stay behind.
    limits = count_limits.read()
    counts = count_limits.lowest_counts(
        names, {} if options.update else limits, lambda due: measure(binary, due, options.profile)
    )
    if options.update:
        count_limits.update(counts, NAMES)
        limits = count_limits.read()
    verdicts = {name: count_limits.judge(counts.get(name), limits.get(name)) for name in names}
    for name, (_, text) in verdicts.items():
        print(f"{name:14}{counts.get(name, 0):10,.1f}  {text}")
    return 0 if all(passes for passes, _ in verdicts.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
