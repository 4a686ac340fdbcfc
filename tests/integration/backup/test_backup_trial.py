"""Four shards are archived while nodes with skewed clocks die. A new cluster then restores random seconds.

KVSTORE_TRIAL_SECONDS=300 is the full run, with 200 restores. KVSTORE_SEED chooses writes, faults and seconds.
"""

# mypy: allow-untyped-calls
import concurrent.futures
import contextlib
import dataclasses
import math
import os
import random
import threading
import time
import unittest

from harness.backups import BackupTestCase
from harness.chaos import clock as chaos_clock
from harness.cluster import BROKEN_CONNECTION, ClusterNode, wait_settled
from harness.server import Redis, RedisError, clean_environment

SECONDS = int(os.environ.get("KVSTORE_TRIAL_SECONDS", "12"))
SEED = int(os.environ.get("KVSTORE_SEED", time.time_ns() % 1_000_000))
SKEW = 0.4
SHARDS = "abcd"


@dataclasses.dataclass
class Step:
    changes: dict[str, str]  # an empty value deletes
    called: float
    returned: float = math.inf


class Writer:
    """Does one step after another, each once. A step leaves its number in every shard that it touches."""

    def __init__(self, number: int, nodes: list[ClusterNode]) -> None:
        self.name, self.nodes = f"/{number}.", nodes
        self.chance = random.Random(SEED + number)
        self.steps = [Step({}, 0)]

    def add_step(self) -> None:
        changes, number = {}, str(len(self.steps))
        for shard in self.chance.sample(SHARDS, self.chance.choice((1, 1, 1, 2))):
            changes[f"{shard}{self.name}step"] = number
            changes[f"{shard}{self.name}{self.chance.randrange(50)}"] = number * self.chance.randrange(4)
        self.steps.append(Step(changes, time.time()))

    def try_step(self, client: Redis, step: Step) -> bool:
        counter, number = next(iter(step.changes.items()))
        client("WATCH", counter)
        if client("GET", counter) == number.encode():
            client("UNWATCH")
            return True
        commands = [("SET", key, value) if value else ("DEL", key) for key, value in step.changes.items()]
        return isinstance(client.pipeline([("MULTI",), *commands, ("EXEC",)])[-1], list)

    def run(self, stopping: threading.Event) -> None:
        self.add_step()
        while not stopping.wait(0.02):
            with contextlib.suppress(RedisError, *BROKEN_CONNECTION), self.chance.choice(self.nodes).redis() as client:
                client("SELECT", 1)
                while self.chance.random() > 0.05 and self.try_step(client, self.steps[-1]):
                    self.steps[-1].returned = time.time()
                    self.add_step()


class Trial(BackupTestCase):
    def node(self, name: str, *flags: str, port: int | None = None) -> ClusterNode:
        node: ClusterNode = super().node(name, *flags, port=port)
        clock = chaos_clock.Clock(self.library, self.folder, name)
        clock.set_ahead({"n1": -SKEW, "n3": SKEW}.get(name, 0))
        node.environment = lambda: clean_environment() | clock.environment()  # type: ignore[assignment]
        return node

    def check_is_one_moment(self, copy: dict[str, str], writers: list[Writer], second: int) -> float:
        """Returns: by how many seconds the moment is at least before the one that was asked for."""
        model: dict[str, str] = {}
        earliest, latest = 0.0, second + SKEW
        for writer in writers:
            last = max(int(copy.get(f"{shard}{writer.name}step", 0)) for shard in SHARDS)
            for step in writer.steps[: last + 1]:
                model.update(step.changes)
            earliest = max(earliest, writer.steps[last].called)
            latest = min([latest, *(step.returned for step in writer.steps[last + 1:last + 2])])
        self.assertEqual(copy, {key: value for key, value in model.items() if value})
        self.assertLessEqual(earliest, latest, "it has a write without one that was answered before")
        return second - latest

    def suffer(self, nodes: list[ClusterNode], chance: random.Random, end: float) -> None:
        while time.time() < end:
            time.sleep(chance.uniform(1, min(8, SECONDS / 3)))  # duration: the load between two faults
            victims = chance.sample(nodes, chance.choice((1, 1, 1, 2, 3)))
            for node in victims:
                node.kill()
            time.sleep(chance.uniform(0, 2))  # duration: the length of the outage
            for node in victims:
                node.spawn()
            for node in victims:
                node.wait_ready()

    def test_every_restored_second_is_one_moment_of_the_writers(self) -> None:
        print(f"trial: seed {SEED}, {SECONDS} s")
        self.library, chance = chaos_clock.build(self.folder), random.Random(SEED)
        nodes = self.cluster(3, "--backup-interval", "2s", keeps_ports=True)
        self.create(nodes, "redis/1", split_at=list(SHARDS[1:]))
        wait_settled(*nodes)
        self.follow(nodes[0], "--every", f"{SECONDS // 3}s")
        writers, stopping = [Writer(number, nodes) for number in range(3)], threading.Event()
        begin = int(time.time()) + 2
        with concurrent.futures.ThreadPoolExecutor(len(writers)) as pool, contextlib.ExitStack() as stack:
            stack.callback(stopping.set)
            runs = [pool.submit(writer.run, stopping) for writer in writers]
            self.suffer(nodes, chance, begin + SECONDS)
        for run in runs:
            run.result()
        self.wait_archived(nodes[0])
        self.assertEqual(self.status(nodes[0])["gaps"], 0)
        for node in nodes:
            node.kill()

        new, ages = self.node("new").start(), []
        self.cli(new, "backup", "verify", "--from", self.place)
        for second in chance.sample(range(begin, begin + SECONDS), SECONDS * 2 // 3):
            when = time.strftime("%FT%TZ", time.gmtime(second))
            self.cli(new, "backup", "restore", "--from", self.place, "--to-time", when, "--keyspace", "redis/1")
            ages.append(self.check_is_one_moment(self.contents(new, "redis/1"), writers, second))
            self.assertLess(new.http("DELETE", "/v1/keyspaces/redis%2F1").status, 300)
        steps = sum(len(writer.steps) for writer in writers)
        self.assertGreater(steps, SECONDS)
        ages.sort()
        print(f"trial: {steps} steps, {len(ages)} restores; early {ages[len(ages) // 2]:.1f} s, worst {ages[-1]:.1f}")


if __name__ == "__main__":
    unittest.main()
