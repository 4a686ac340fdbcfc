"""Applications that use Redis database 1 during a soak, and check each response.

Each has a model of its keys that lasts for the whole run. `step()` raises WrongResult if the cluster
contradicts it, and `check_all()` compares all of it while no other client runs.
"""

# mypy: allow-untyped-calls, allow-untyped-defs, no-check-untyped-defs
import base64
import collections
import contextlib
import random

import grpc  # type: ignore[import-untyped]

from harness.chaos.clients import OUTCOME_UNKNOWN, WANDERS, Client, HttpClient, Refused, RespClient, Unknown
from harness.chaos.grpc_client import GrpcClient
from harness.random_commands import RandomCommands
from harness.server import BROKEN_CONNECTION, RedisError

KEYSPACE = "redis/1"
DATABASE = 1
ACCOUNTS = [f"bank:{number:02}" for number in range(40)]
QUEUES = ["jobs:a", "jobs:m", "jobs:z"]
JOBS = [b"job %04d " % number * 4 for number in range(1500)]
ORDERS = [f"order:{number:04}" for number in range(1000)]
# Transactions, scripts and queries cross these bounds from the start. The rows split by their size.
BOUNDS = ["bank:13", "bank:27", "jobs:n", "mix:m", "order:0500"]
ROW_BYTES = 2000
LARGE_ROW_BYTES = 200_000
LARGE_ROW_EVERY = 1000
NOT_SERVED = (Refused, Unknown, RedisError, *BROKEN_CONNECTION)
TRANSFER = "redis.call('DECRBY', KEYS[1], ARGV[1]) return redis.call('INCRBY', KEYS[2], ARGV[1])"
# Values are slices of this text, which hardly compresses.
TEXT = base64.b64encode(random.Random(1).randbytes(3 << 20))


class WrongResult(AssertionError):
    pass


def expect(condition, message):
    if not condition:
        raise WrongResult(message)


class Versions:
    """The versions that the keys of one writer can have. Version 0 is a missing key."""

    def __init__(self):
        self.last = 0
        self.current = collections.Counter()
        # A write with an unknown outcome can take effect at any later time, but only once.
        self.uncertain = collections.defaultdict(set)

    def begin_write(self, key):
        self.last += 1
        self.uncertain[key].add(self.last)
        return self.last

    def end_write(self, key, version, reply):
        if not isinstance(reply, RedisError):
            self.read(key, version)
        elif OUTCOME_UNKNOWN not in str(reply):
            self.uncertain[key].remove(version)

    def read(self, key, version):
        possible = {self.current[key], *self.uncertain[key]}
        expect(version in possible, f"{key} has version {version}, and not one of {sorted(possible)}")
        self.uncertain[key].discard(version)
        self.current[key] = version


class Application(Client):
    """Goes to the next node after an error. `steps` counts the steps that had none."""

    pause_seconds = 0.05
    steps = 0

    def one_operation(self):
        if self.random.random() < WANDERS:
            self.next_node(rest=0)
        with contextlib.suppress(*NOT_SERVED):
            self.attempt(self.step)
            self.steps += 1

    def attempt(self, action):
        try:
            self.connection = self.connection or self.connect(self.nodes[self.at])
            action()
        except NOT_SERVED as error:
            with self.history.lock:
                self.history.refusals[f"{type(self).__name__}: {error!r}"] += 1
            self.next_node()
            raise
        return True

    def fill(self):
        """The actions that write its first data. Each may be repeated."""
        return []

    def check_all(self):
        """The actions that check all its keys."""
        return []


def raise_first_error(replies):
    for reply in replies:
        if isinstance(reply, RedisError):
            raise reply
    return replies


class RedisApplication(Application, RespClient):
    def connect(self, node):
        with contextlib.ExitStack() as stack:
            connection = stack.enter_context(super().connect(node))
            connection("SELECT", DATABASE)
            stack.pop_all()
        return connection

    def transaction(self, *commands):
        *_, replies = raise_first_error(self.connection.pipeline([("MULTI",), *commands, ("EXEC",)]))
        return raise_first_error(replies)


class Rows(RedisApplication):
    """More strings than fit into memory, in pipelines that mix reads and writes. Also writes keys that expire."""

    def __init__(self, *arguments, count):
        super().__init__(*arguments)
        self.count = count
        self.versions = Versions()

    @staticmethod
    def key(number):
        return f"row:{number:06}"

    @staticmethod
    def value(number, version):
        start = (number * 7919 + version * 104729) % (len(TEXT) - LARGE_ROW_BYTES)
        end = start + (ROW_BYTES if number % LARGE_ROW_EVERY else LARGE_ROW_BYTES)
        return b"%d %b" % (version, TEXT[start:end])

    def send(self, plan):
        """`plan` has pairs of a row's number, and whether to write it."""
        written = [self.versions.begin_write(self.key(number)) if writes else None for number, writes in plan]
        replies = self.connection.pipeline([
            ("SET", self.key(number), self.value(number, version)) if version else ("GET", self.key(number))
            for (number, _), version in zip(plan, written, strict=True)
        ])  # fmt: skip
        for (number, _), version, reply in zip(plan, written, replies, strict=True):
            if version:
                self.versions.end_write(self.key(number), version, reply)
            elif not isinstance(reply, RedisError):
                seen = int(reply.split()[0]) if reply else 0
                self.versions.read(self.key(number), seen)
                expect(not reply or reply == self.value(number, seen), f"{self.key(number)} is corrupt: {reply}")
        raise_first_error(replies)

    def step(self):
        numbers = [self.random.randrange(self.count) for _ in range(8)]
        self.send([(self.random.choice(numbers), self.random.random() < 0.4) for _ in range(12)])
        self.connection("SET", f"session:{self.versions.last}", "x", "PX", self.random.randrange(1, 5000))

    def in_pages(self, writes):
        for first in range(0, self.count, 200):
            yield lambda first=first: self.send([(n, writes) for n in range(first, min(first + 200, self.count))])

    def fill(self):
        return self.in_pages(writes=True)

    def check_all(self):
        return self.in_pages(writes=False)


class Transfers:
    """Moves money between accounts of several shards. The balances add up to 0 at every moment."""

    def step(self):
        if self.random.random() < 0.3:
            self.audit()
        else:
            self.transfer(*self.random.sample(ACCOUNTS, 2), self.random.randrange(1, 100))

    def audit(self):
        balances = self.balances()
        expect(sum(int(balance or 0) for balance in balances) == 0, f"the balances do not add up to 0: {balances}")

    def check_all(self):
        return [self.audit]


class RedisTransfers(Transfers, RedisApplication):
    def transfer(self, payer, payee, amount):
        if self.random.random() < 0.5:
            self.connection("EVAL", TRANSFER, 2, payer, payee, amount)
        else:
            self.transaction(("DECRBY", payer, amount), ("INCRBY", payee, amount))

    def balances(self):
        return self.connection("MGET", *ACCOUNTS)


class HttpTransfers(Transfers, Application, HttpClient):
    def execute(self, operations):
        return self.request("POST", f"/v1/transaction?keyspace={KEYSPACE}", {"operations": operations}).json()

    def transfer(self, payer, payee, amount):
        self.execute([{"op": "increment", "key": key, "by": by} for key, by in ((payer, -amount), (payee, amount))])

    def balances(self):
        return [result.get("value") for result in self.execute([{"op": "get", "key": k} for k in ACCOUNTS])["results"]]


class GrpcTransfers(Transfers, Application, GrpcClient):
    def transfer(self, payer, payee, amount):
        then = [{"key": payer.encode(), "increment": -amount}, {"key": payee.encode(), "increment": amount}]
        self.call("Execute", call={"keyspace": KEYSPACE}, then=then)

    def balances(self):
        request = {"call": {"keyspace": KEYSPACE}, "operations": [{"key": k.encode(), "read": {}} for k in ACCOUNTS]}
        try:
            outcomes = [each for reply in self.connection.Batch([request], timeout=4) for each in reply.outcomes]
        except grpc.RpcError as error:
            raise Refused(error.details()) from error
        for outcome in outcomes:
            if outcome.HasField("error"):
                raise Refused(outcome.error.message)
        return [outcome.record.value for outcome in outcomes]


class Jobs(RedisApplication):
    """Moves jobs between long lists of several shards. Each job is in exactly one list at every moment."""

    def step(self):
        if self.random.random() < 0.05:
            self.audit()
        else:
            moves = [("LMOVE", *self.random.sample(QUEUES, 2), "LEFT", "RIGHT") for _ in range(3)]
            raise_first_error(self.connection.pipeline(moves))

    def queued_jobs(self):
        return [job for jobs in self.transaction(*(("LRANGE", key, 0, -1) for key in QUEUES)) for job in jobs]

    def audit(self):
        check_jobs(self.queued_jobs())

    def fill(self):
        return [lambda: self.transaction(("DEL", QUEUES[0]), ("RPUSH", QUEUES[0], *JOBS))]

    def check_all(self):
        return [self.audit]


def check_jobs(jobs):
    counts = collections.Counter(jobs)
    counts.subtract(JOBS)
    wrong = {job: count for job, count in counts.items() if count}
    expect(not wrong, f"jobs are missing or repeated: {wrong}")


class Standby(Jobs):
    """Reads the copy of the link. While that is consistent, it has whole transactions."""

    pause_seconds = 0.5

    def is_consistent(self):
        links = self.nodes[0].http("GET", "/v1/links").json().get("links", [])
        return bool(links) and all(link.get("ordered") and link.get("consistent") for link in links)

    def step(self):
        was_consistent = self.is_consistent()
        balances, jobs = self.connection("MGET", *ACCOUNTS), self.queued_jobs()
        if not (was_consistent and self.is_consistent()):
            raise Refused("the copy is not consistent")
        expect(sum(int(balance or 0) for balance in balances) == 0, f"the standby has half a transfer: {balances}")
        check_jobs(jobs)

    def fill(self):
        return []

    def check_all(self):
        return []


class Orders(RedisApplication):
    """Changes hashes through Redis, and finds them through an index over HTTP."""

    CUSTOMERS = 50

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.versions = Versions()

    def write(self, key):
        version = self.versions.begin_write(key)
        [reply] = self.connection.pipeline([("HSET", key, "version", version, "customer", self.customer(version))])
        self.versions.end_write(key, version, reply)
        raise_first_error([reply])

    def customer(self, version):
        return f"c{version % self.CUSTOMERS}" if version else None

    def query(self, customer):
        body = {"sql": f"select key, version from orders where customer = '{customer}'"}
        answer = self.nodes[self.at].http("POST", f"/v1/query?keyspace={KEYSPACE}", body)
        if answer.status != 200 or answer.json()["has_more"]:
            raise Refused(answer.data[:300])
        found = {row["key"]: int(row["version"]) for row in answer.json()["rows"]}
        for key, version in found.items():
            self.versions.read(key, version)
        expected = {key for key in ORDERS if self.customer(self.versions.current[key]) == customer}
        missing = {key for key in expected - set(found) if not self.versions.uncertain[key]}
        expect(not missing and set(found) <= expected, f"the orders of {customer} are {expected}, and not {found}")

    def step(self):
        if self.random.random() < 0.2:
            self.query(f"c{self.random.randrange(self.CUSTOMERS)}")
        else:
            self.write(self.random.choice(ORDERS))

    def check_all(self):
        return [lambda number=number: self.query(f"c{number}") for number in range(self.CUSTOMERS)]


class Collections(RedisApplication):
    """Changes collections of every type at random. A feed, the standby and the restore must have the results."""

    PREFIX = "mix:"
    pause_seconds = 0.2

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.commands = RandomCommands(self.random.randrange(1 << 30), self.PREFIX)

    def step(self):
        self.connection.pipeline(self.commands.pipeline())
