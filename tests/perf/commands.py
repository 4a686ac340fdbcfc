"""./dev bench commands: the CPU time of common Redis commands, untuned, beside Redis with `appendfsync always`."""

# mypy: allow-untyped-calls
import argparse
import contextlib
import functools
import pathlib
import random
import statistics
import sys
from collections.abc import Iterator, Sequence
from typing import Any

import run
from command_loads import COMMON, DATA, KEYS, LARGE_KEYS, SINGLE, WORDS, Load
from default_nodes import Node, move_leader, started
from harness.conda import redis_server
from harness.server import Redis as Client, RedisError, encode_command
from installed import running, settle, verdict
from peers import Store, tree_cpu_seconds
from redis_tables import CLIENTS
from servers import Redis
from tables import caption, head

LOADS = COMMON | SINGLE
# The highest geometric mean of the CPU time, as a multiple of Redis's, by the number of nodes.
MEAN_TARGETS = {1: 0.9, 3: 1.4}
REPLY_SECONDS = 120

# The bytes of a pipeline, and its number of commands.
Pipeline = tuple[bytes, int]


def pipelines(load: Load, options: argparse.Namespace, chance: random.Random) -> list[Pipeline]:
    """One round. A pipeline has whole mixes, and every connection gets the same number of pipelines."""
    mixes = max(1, options.pipeline // (load.commands.count(";") + 1))
    limits = {"key": KEYS, "other": KEYS, "large": LARGE_KEYS, "member": 50_000, "number": 1_000_000}
    limits = {name: limit for name, limit in limits.items() if f"{{{name}}}" in load.commands}

    def pipeline() -> Pipeline:
        commands = []
        for _ in range(mixes):
            drawn: dict[str, object] = {name: chance.randrange(limit) for name, limit in limits.items()}
            if "{new_kb16}" in load.commands:
                drawn["new_kb16"] = chance.randbytes(8192).hex()
            text = load.commands.format(**WORDS, **drawn)
            commands += [encode_command(*command.split()) for command in text.split(";")]
        return b"".join(commands), len(commands)

    waves = max(1, round(options.operations * load.share / options.pipeline / CLIENTS))
    return [pipeline() for _ in range(waves * CLIENTS)]


def check(reply: Any) -> None:
    if isinstance(reply, RedisError):
        raise reply


class Target:
    """The connections to one store. They send their pipelines together, so the client's speed matters little."""

    def __init__(self, stack: contextlib.ExitStack, servers: Sequence[Any]) -> None:
        self.store = Store([server.process.pid for server in servers], [servers[0].port])
        self.clients = [stack.enter_context(Client(servers[0].port, REPLY_SECONDS)) for _ in range(CLIENTS)]

    def fill(self, commands: list[list[str]]) -> None:
        for reply in self.clients[0].pipeline(commands):
            check(reply)
        settle(self.store)

    def measure(self, work: list[Pipeline]) -> list[float]:
        """Returns: each process's CPU µs for one command, including the background work that follows."""
        before = list(map(tree_cpu_seconds, self.store.pids))
        for first in range(0, len(work), CLIENTS):
            wave = list(zip(self.clients, work[first:first + CLIENTS], strict=True))
            for client, (data, _) in wave:
                client.send_raw(data)
            for client, (_, count) in wave:
                for _ in range(count):
                    check(client.read())
        settle(self.store)
        total = sum(count for _, count in work)
        return [(tree_cpu_seconds(pid) - at) / total * 1e6 for pid, at in zip(self.store.pids, before, strict=True)]


def compare(load: Load, options: argparse.Namespace, ours: Target, peer: Target) -> tuple[float, float, float]:
    """Returns: the medians of our busiest node, of all our nodes, and of the peer."""
    chance = random.Random(load.commands)
    rounds = []
    for _ in range(options.rounds):
        work = pipelines(load, options, chance)
        nodes = ours.measure(work)
        rounds.append((max(nodes), sum(nodes), sum(peer.measure(work))))
    busiest, total, redis = (statistics.median(each[at] for each in rounds) for at in range(3))
    return busiest, total, redis


def table(node_count: int, options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption(
        "One node" if node_count == 1 else "Through a follower of three nodes",
        f"{CLIENTS} connections, pipelines of {options.pipeline}, medians of {options.rounds} rounds. "
        "Server CPU µs for each command. The ratio is that of the busiest node to one Redis 8.8.",
    )
    yield head("load", "busiest node", "all nodes", "Redis", "ratio", "target")
    folder.mkdir(parents=True, exist_ok=True)
    nodes = [Node(folder, f"node{number}", [options.binary]) for number in range(node_count)]
    ratios = {}
    with contextlib.ExitStack() as stack:
        stack.enter_context(started(nodes))
        if node_count > 1:
            move_leader(nodes, nodes[-1])
        ours = Target(stack, nodes)
        peer = Target(stack, stack.enter_context(running(Redis(folder / "redis", "always", redis_server()))))
        missing = dict(DATA)
        for name in options.loads:
            load = LOADS[name]
            if load.data in missing:
                commands = missing.pop(load.data)()
                ours.fill(commands)
                peer.fill(commands)
            busiest, total, redis = compare(load, options, ours, peer)
            ratios[name] = ratio = busiest / redis
            goal = f"≤ {load.target}: {verdict(ratio <= load.target)}" if load.target and node_count == 1 else ""
            yield f"| {name} | {busiest:.2f} | {total:.2f} | {redis:.2f} | {ratio:.2f} | {goal} |"
    if common := [ratio for name, ratio in ratios.items() if name in COMMON]:
        mean, most = statistics.geometric_mean(common), MEAN_TARGETS[node_count]
        goal = f"≤ {most}: {verdict(mean <= most)}" if len(common) == len(COMMON) else ""
        yield f"| geometric mean of {len(common)} common loads | | | | **{mean:.2f}** | {goal} |"


SECTIONS = {"node": functools.partial(table, 1), "follower": functools.partial(table, 3)}


def main() -> int:
    groups = {"common": list(COMMON), "single": list(SINGLE)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("loads", nargs="*", metavar="LOAD", help="only these, of " + ", ".join([*groups, *LOADS]))
    parser.add_argument("--only", choices=SECTIONS, help="one node, or through a follower [both]")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--operations", type=int, default=40_000, help="of a round; fewer for large values")
    parser.add_argument("--pipeline", type=int, default=16)
    options = parser.parse_args()
    options.loads = [name for word in options.loads or groups for name in groups.get(word, [word])]
    if unknown := set(options.loads) - set(LOADS):
        parser.error(f"unknown load '{min(unknown)}'; available loads: {', '.join([*groups, *LOADS])}")
    options.only = [options.only] if options.only else list(SECTIONS)
    options.binary = str(pathlib.Path(run.BINARY).absolute())
    run.report(options, SECTIONS)
    return 0


if __name__ == "__main__":
    sys.exit(main())
