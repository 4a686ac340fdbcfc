#!/usr/bin/env python3
"""Commands for each CPU second of the busiest core: one core against several, and redis-server.

The load generator needs a share of the machine, so rates alone say little. Prints a Markdown table.
"""

import argparse
import dataclasses
import pathlib
import statistics
import sys
import tempfile
from typing import Any

import redis_tables
import run
from servers import Measured, Ours, Redis

# Least ratio to one core, by command and pipeline, for two cores and the memory engine.
TARGETS = {("get", 1): 1.9, ("get", 16): 1.8, ("get", 64): 1.7, ("set", 1): 1.8, ("set", 16): 1.5, ("set", 64): 1.15}
OPERATIONS = {1: 100_000, 16: 1_000_000, 64: 2_000_000}


@dataclasses.dataclass
class Cost:
    """CPU microseconds a command."""

    busiest: float
    total: float
    rate: float


def thread_seconds(server: Any) -> dict[str, float]:
    tasks = pathlib.Path(f"/proc/{server.process.pid}/task").glob("*/schedstat")
    return {task.parent.name: int(task.read_text().split()[0]) / 1e9 for task in tasks}


def measure(server: Measured, command: str, pipeline: int, operations: int) -> Cost:
    before = thread_seconds(server)
    sample = redis_tables.measure(server, ["-t", command], operations, pipeline=pipeline)
    spent = [seconds - before.get(thread, 0) for thread, seconds in thread_seconds(server).items()]
    return Cost(max(spent) / operations * 1e6, sum(spent) / operations * 1e6, sample.rate)


def median(costs: list[Cost]) -> Cost:
    return Cost(*(statistics.median(column) for column in zip(*map(dataclasses.astuple, costs), strict=True)))


def servers(options: argparse.Namespace, folder: pathlib.Path) -> list[Any]:
    """Ours on one core and on several; redis-server with one thread and with as many for sockets."""
    ours = [Ours(run.BINARY, folder / f"ours{i}", options.engine, options.durability) for i in range(2)]
    theirs = [Redis(folder / f"redis{i}", options.durability) for i in range(2)]
    ours[0].command += ["--cores", "1"]
    ours[1].command += ["--cores", str(options.cores), "--connection-placement", options.placement]
    theirs[1].command += ["--io-threads", str(options.cores), "--io-threads-do-reads", "yes"]
    return [*ours, *theirs]


def row(options: argparse.Namespace, all_servers: list[Any], command: str, pipeline: int) -> str:
    operations = int(OPERATIONS[pipeline] * options.scale)
    rounds = [[measure(s, command, pipeline, operations) for s in all_servers] for _ in range(options.rounds)]
    one, several, redis, threaded = (median(list(costs)) for costs in zip(*rounds, strict=True))
    has_target = options.cores == 2 and options.engine == "memory"
    cells = [
        command.upper(), str(pipeline), f"{one.busiest:.2f}", f"{several.busiest:.2f}",
        f"**{one.busiest / several.busiest:.2f}**", str(TARGETS[command, pipeline]) if has_target else "-",
        f"{several.total - one.total:+.2f}", f"{several.rate / one.rate:.2f}", f"{redis.busiest:.2f}",
        f"{threaded.busiest:.2f}",
    ]  # fmt: skip
    return "| " + " | ".join(cells) + " |"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cores", type=int, default=2)
    parser.add_argument("--engine", default="memory", choices=["memory", "lsm"])
    parser.add_argument("--durability", default="memory", choices=["memory", "interval", "always"])
    parser.add_argument("--placement", default="spread", choices=["load", "spread"])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1, help="factor of the operations of a run")
    options = parser.parse_args()
    print(f"Machine: {run.machine()}. Load average before the run: {run.load()}.\n")
    print(
        f"| command | pipeline | 1 core, µs | busiest of {options.cores}, µs | ratio | target "
        f"| more CPU in all, µs | ratio of rates | Redis, µs | its busiest of {options.cores}, µs |"
    )
    print("|---" * 10 + "|")
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as folder:
        all_servers = servers(options, pathlib.Path(folder))
        try:
            for server in all_servers:
                server.start()
            redis_tables.fill(all_servers)
            for command, pipeline in TARGETS:
                print(row(options, all_servers, command, pipeline), flush=True)
        finally:
            for server in all_servers:
                server.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
