"""./dev bench scale: how the server's CPU time per operation changes with shards, cores and nodes."""

import argparse
import contextlib
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Iterator, Sequence

import tables
from harness.mixed_cluster import released_program
from harness.released import V0_3_0
from scale_cluster import Cluster, Cost, filled_clusters
from scale_rows import LOADS, ROWS, Layout, Row, Scope, reference_of

CURRENT, BASELINE = "current", "baseline"

# By load, and then by CURRENT or BASELINE.
Results = dict[str, dict[str, Cost]]


@contextlib.contextmanager
def profiled(cluster: Cluster, path: str) -> Iterator[None]:
    pids = ",".join(str(node.process.pid) for node in cluster.nodes)
    # perf starts the command once it records, and ends with it.
    command = ["perf", "record", "--quiet", "--no-buildid", "--pid", pids, "--output", path, "sh", "-c", "echo; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
        if perf.stdout is None or not perf.stdout.readline():
            sys.exit("perf record failed; check kernel.perf_event_paranoid and the path of --perf")
        yield


def measure(clusters: dict[Layout, dict[str, Cluster]], names: Sequence[str], options: argparse.Namespace) -> Results:
    """Returns: the median of the rounds. The loads and programs take turns, so that all meet the same noise."""
    with contextlib.ExitStack() as stack:
        runners = {
            (name, side): stack.enter_context(cluster.clients(LOADS[name]))
            for name in names
            for side, cluster in clusters[LOADS[name].layout].items()
        }
        for (name, _), run_round in runners.items():
            run_round(LOADS[name].warm_up_seconds)
        if options.perf:
            stack.enter_context(profiled(clusters[LOADS[names[0]].layout][CURRENT], options.perf))
        rounds = [{case: run(options.seconds) for case, run in runners.items()} for _ in range(options.rounds)]
    results: Results = {name: {} for name in names}
    for name, side in runners:
        results[name][side] = {scope: statistics.median(each[name, side][scope] for each in rounds) for scope in Scope}
    return results


def measure_all(programs: dict[str, str], names: Sequence[str], options: argparse.Namespace) -> Results:
    """Measures each load together with those that it is compared with, and prints its cost as soon as it is known."""
    print(tables.head("load", "program", *(f"{scope.value}, µs" for scope in Scope), "shards led by a node"))
    references = {name: reference_of(name) for name in names}
    results: Results = {}
    for shared in dict.fromkeys(LOADS[reference].layout for reference in references.values()):
        related = [name for name in names if LOADS[references[name]].layout == shared]
        with filled_clusters(programs, {LOADS[name].layout for name in related}) as clusters:
            for reference in dict.fromkeys(references[name] for name in related):
                costs = measure(clusters, [name for name in related if references[name] == reference], options)
                for name, by_side in costs.items():
                    print_costs(name, by_side, clusters[LOADS[name].layout])
                results |= costs
    return results


def print_costs(name: str, costs: dict[str, Cost], clusters: dict[str, Cluster]) -> None:
    for side, cost in costs.items():
        led = [len(ranges) for ranges in clusters[side].led_ranges()]
        figures = " | ".join(f"{cost[scope]:.3f}" for scope in Scope)
        print(f"| {name} | {side} | {figures} | {min(led)} to {max(led)} |", flush=True)


def find_ratio(row: Row, results: Results, side: str) -> float | None:
    cost = results.get(row.load, {}).get(side)
    reference = results.get(row.reference or row.load, {}).get(side if row.reference else BASELINE)
    if cost is None or reference is None:
        return None
    ratio = cost[row.scope] / reference[row.scope]
    return 1 / ratio if row.is_capacity else ratio


def print_rows(results: Results) -> None:
    lines = []
    for row in ROWS:
        if (ratio := find_ratio(row, results, CURRENT)) is None:
            continue
        baseline = find_ratio(row, results, BASELINE)
        kind, bound = ("capacity", "at least") if row.is_capacity else ("cost", "at most")
        is_met = ratio >= row.target if row.is_capacity else ratio <= row.target
        lines.append(
            f"| {row.title} | {kind}, {row.scope.value} | {f'{baseline:.2f}' if baseline else '-'} | {ratio:.2f} "
            f"| {bound} {row.target} | {'yes' if is_met else 'no'} |"
        )
    if lines:
        print("", tables.head("comparison", "ratio of", BASELINE, CURRENT, "target", "met"), *lines, sep="\n")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("loads", nargs="*", metavar="LOAD", help="the default is all: " + ", ".join(LOADS))
    parser.add_argument("--baseline", metavar="PROGRAM", help=f"or `none`; the default is release {V0_3_0.number}")
    parser.add_argument("--seconds", type=float, default=0.3, help="of a round")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--perf", metavar="FILE", help="record a profile of the current program under one load")
    options = parser.parse_args()
    if unknown := [name for name in options.loads if name not in LOADS]:
        parser.error(f"unknown load {unknown[0]}; choose from {', '.join(LOADS)}")
    if options.perf and len(options.loads) != 1:
        parser.error("--perf needs exactly one load")
    if options.seconds <= 0 or options.rounds <= 0:
        parser.error("--seconds and --rounds must be positive")
    return options


def main() -> None:
    options = parse_options()
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as folder:
        try:
            baseline = options.baseline or released_program(V0_3_0, pathlib.Path(folder))
        except unittest.SkipTest as missing:
            sys.exit(f"{missing}; set KVSTORE_RELEASED, or pass --baseline PROGRAM or --baseline none")
        programs = {} if baseline == "none" else {BASELINE: os.path.abspath(baseline)}
        programs[CURRENT] = os.path.abspath(os.environ["KVSTORE_BIN"])
        print_rows(measure_all(programs, options.loads or list(LOADS), options))


if __name__ == "__main__":
    main()
