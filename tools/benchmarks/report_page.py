"""Renders the results of ./dev bench report. The prose of the page is in benchmarks/report_page.template."""

import pathlib
import re
import statistics
import textwrap
from collections.abc import Iterable, Sequence

from benchmarks.bar_chart import ratio_chart
from benchmarks.raw_results import Results
from benchmarks.speed_targets import TARGETS, Target, is_met

PAGE_COLUMNS = 120
TEMPLATE = pathlib.Path(__file__).with_suffix(".template")
BEGIN, END = "<!-- benchmarks: begin -->", "<!-- benchmarks: end -->"
BUSY_WARNING = "> **Do not rely on these figures.** Other programs were using the machine during the run.\n\n"

# Workloads and their labels.
REDIS = {
    "get": "GET",
    "get-16": "GET, pipeline 16",
    "set": "SET",
    "set-16": "SET, pipeline 16",
    "set-16-1kb": "SET of 1 KB, pipeline 16",
}
ETCD = {
    "etcd-get-1": "get, 1 client",
    "etcd-get-64": "get, 64 clients",
    "etcd-put-1": "put, 1 client",
    "etcd-put-64": "put, 64 clients",
}
SHARDS = {
    "shards-get": "GET, pipeline 16",
    "shards-set": "SET, pipeline 16",
    "shards-mget": "MGET of 10 keys",
    "shards-mset": "MSET of 10 keys",
}
HEADLINES = {
    "set-16": "One node, `SET`, pipeline of 16",
    "get-16": "One node, `GET`, pipeline of 16",
    "etcd-put-64": "Three nodes, put, 64 etcd clients",
    "etcd-get-64": "Three nodes, linearizable get, 64 etcd clients",
}


class MissingMarkers(Exception):
    """The README has no place for the figures."""


def rounded(value: float, digits: int = 3) -> str:
    return f"{float(f'{value:.{digits}g}'):,.10g}"


def quantity(figure: str, value: float, digits: int = 3) -> str:
    if figure == "rate":
        return f"{rounded(value, digits)}/s"
    scale, unit = (1, "ms") if value >= 0.05 else (1e3, "µs") if value >= 1e-3 else (1e6, "ns")
    return f"{rounded(value * scale, digits)} {unit}"


def table(names: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    head, *body = (f"| {' | '.join(row)} |" for row in (names, *rows))
    return "\n".join([head, "|---" * len(names) + "|", *body])


def peer_table(results: Results, workloads: dict[str, str]) -> str:
    rows = []
    for workload, label in workloads.items():
        rates, tails = results.by_store(workload, "rate"), results.by_store(workload, "p99")
        cells = [f"{rounded(rate)} ({rounded(tails[store], 2)})" for store, rate in rates.items()]
        ratios = f"**{results.ratio(workload, 'rate'):.2f}**", f"{results.ratio(workload, 'cpu'):.2f}"
        rows.append([label, *cells, *ratios])
    return table(["workload", *rates, "throughput ratio", "CPU ratio"], rows)


def shard_cost(results: Results, workload: str, shards: int) -> str:
    return rounded(results.median(f"{workload}/{shards}", "cpu") / results.median(f"{workload}/1", "cpu"), 2)


def shard_table(results: Results) -> str:
    rows = []
    for workload, label in SHARDS.items():
        costs = [f"{shard_cost(results, workload, shards)}×" for shards in (16, 256)]
        rows.append([label, f"{rounded(results.median(f'{workload}/1', 'cpu'), 2)} µs", *costs])
    return table(["workload", "1 shard", "16 shards", "256 shards"], rows)


def verdicts(results: Results, target: Target) -> dict[str, bool]:
    return {name: is_met(name, results.median(target.load, name), limit) for name, limit in target.limits.items()}


def target_row(results: Results, target: Target) -> list[str]:
    limits, outcomes = [], []
    for figure, met in verdicts(results, target).items():
        limits.append(("" if figure == "rate" else f"{figure} ") + quantity(figure, target.limits[figure], digits=7))
        outcomes.append(f"{quantity(figure, results.median(target.load, figure))} {'met' if met else '**missed**'}")
    return [target.label, "; ".join(limits), "; ".join(outcomes)]


def short_version(results: Results) -> str:
    """Keeps the release and the commit, without the compiler and libraries."""
    return re.sub(r",.*\)", ")", results.setup["version"])


def page(results: Results) -> str:
    met = [each for targets in TARGETS.values() for target in targets for each in verdicts(results, target).values()]
    return TEMPLATE.read_text().format(
        setup=results.setup,
        version=short_version(results),
        date=results.date,
        warning=BUSY_WARNING if results.was_busy else "",
        redis=peer_table(results, REDIS),
        memory=", ".join(f"{size:.0f} in {store}" for store, size in results.by_store("memory", "bytes").items()),
        etcd=peer_table(results, ETCD),
        leased=rounded(results.median("leased-get", "rate")),
        shards=shard_table(results),
        met=sum(met),
        missed=met.count(False),
        targets={
            group: table(["workload", "target", "result"], (target_row(results, target) for target in targets))
            for group, targets in TARGETS.items()
        },
        usual_spread=statistics.median(results.spreads()),
        widest_spread=max(results.spreads()),
    )


def chart(results: Results) -> str:
    groups = {
        "One node: throughput relative to the faster of Redis and Valkey": REDIS,
        "Three nodes: throughput relative to etcd": ETCD,
    }
    return ratio_chart("Throughput of kvstore relative to other stores", {
        heading: {label: results.ratio(workload, "rate") for workload, label in workloads.items()}
        for heading, workloads in groups.items()
    })  # fmt: skip


def headlines(results: Results) -> str:
    rows = []
    for workload, label in HEADLINES.items():
        peer, rate = results.best_peer(workload, "rate")
        ours = results.median(f"{workload}/kvstore", "rate")
        rows.append([label, quantity("rate", ours), f"{peer}: {quantity('rate', rate)}"])
    method = (
        f"These figures are for {short_version(results)}, {results.setup['build']}. It has default settings, and all "
        f"nodes and clients share one {results.setup['cores']}-core machine. Both stores of a row get the same client "
        "and 100-byte values, and sync every write."
    )
    limits = (
        f"Without pipelining, `SET` reaches {results.ratio('set', 'rate'):.1f} and `GET` "
        f"{results.ratio('get', 'rate'):.1f} times the rate of the faster of Redis and Valkey. With 16 shards instead "
        f"of one, a pipelined read needs {shard_cost(results, 'shards-get', 16)} times the CPU time and a write "
        f"{shard_cost(results, 'shards-set', 16)} times; with 256 shards, {shard_cost(results, 'shards-get', 256)} and "
        f"{shard_cost(results, 'shards-set', 256)} times."
    )
    figures = table(["Workload", "kvstore", "Compared with"], rows)
    parts = textwrap.fill(method, PAGE_COLUMNS), figures, textwrap.fill(limits, PAGE_COLUMNS)
    return (BUSY_WARNING if results.was_busy else "") + "\n\n".join(parts)


def files(results: Results, readme: str) -> dict[str, str]:
    """Returns: the new text of each file, by its path from the root of the tree."""
    before, _, rest = readme.partition(BEGIN)
    _, end, after = rest.partition(END)
    if not end:
        raise MissingMarkers(f"add {BEGIN} and {END} to README.md, then run ./dev bench report --render")
    return {
        "docs/reference/benchmarks.md": page(results),
        "docs/reference/benchmarks.svg": chart(results),
        "README.md": f"{before}{BEGIN}\n{headlines(results)}\n{END}{after}",
    }
