"""The promised speeds, and the load of ./dev bench report that decides each."""

from typing import NamedTuple


class Target(NamedTuple):
    """In `limits`, `rate` is a minimum per second, and each latency a maximum in ms."""

    label: str
    load: str
    limits: dict[str, float]


def is_met(figure: str, measured: float, limit: float) -> bool:
    return measured >= limit if figure == "rate" else measured < limit


TARGETS = {
    "one_node": [
        Target("GET, 16 clients", "latency-get", {"p99": 1}),
        Target("SET, 16 clients", "latency-set", {"p99": 5}),
        Target("GET, pipeline 16", "get-16/kvstore", {"rate": 500_000, "p99": 5}),
        Target("SET, pipeline 16", "set-16/kvstore", {"rate": 100_000}),
        Target("GET of 1 KB, 8 clients, pipeline 16", "1kb-get", {"rate": 200_000, "p95": 1}),
        Target("SET of 1 KB, 8 clients, pipeline 16", "1kb-set", {"rate": 80_000, "p95": 2}),
        Target("MSET of 10 × 1 KB", "1kb-mset", {"rate": 120_000, "p95": 8}),
        Target("gRPC scan of 100 × 1 KB, 8 clients", "1kb-scan", {"rate": 50_000, "p95": 5}),
        Target("gRPC transaction of 5 × 1 KB", "1kb-txn", {"rate": 25_000, "p95": 12}),
    ],
    "nodes": [
        Target("3 nodes, GET", "nodes-3-get", {"rate": 200_000}),
        Target("3 nodes, SET", "nodes-3-set", {"rate": 50_000}),
        Target("5 nodes, GET", "nodes-5-get", {"rate": 400_000}),
        Target("5 nodes, SET", "nodes-5-set", {"rate": 80_000}),
        Target("7 nodes, GET", "nodes-7-get", {"rate": 600_000}),
        Target("7 nodes, SET", "nodes-7-set", {"rate": 100_000}),
    ],
    "quorum": [
        Target("90% reads", "quorum-uniform-90", {"rate": 6868, "mean": 0.1454}),
        Target("50% reads", "quorum-uniform-50", {"rate": 4005, "mean": 0.2493}),
        Target("10% reads", "quorum-uniform-10", {"rate": 11_107, "mean": 0.08985}),
        Target("hot keys, 90% reads", "quorum-hot-90", {"rate": 5548, "mean": 0.1798}),
        Target("hot keys, 50% reads", "quorum-hot-50", {"rate": 3872, "mean": 0.2577}),
        Target("hot keys, 10% reads", "quorum-hot-10", {"rate": 11_154, "mean": 0.0893}),
        Target("10 clients, 90% reads", "quorum-ten-90", {"rate": 15_615, "mean": 0.6401}),
        Target("10 clients, 50% reads", "quorum-ten-50", {"rate": 27_921, "mean": 0.3578}),
        Target("10 clients, 10% reads", "quorum-ten-10", {"rate": 30_777, "mean": 0.3245}),
        Target("put of 1 KB", "quorum-1kb", {"mean": 0.1013}),
        Target("put of 10 KB", "quorum-10kb", {"mean": 0.1653}),
        Target("replication, sequential keys", "replication-sequential", {"mean": 0.1921}),
        Target("replication, random keys", "replication-random", {"mean": 0.2028}),
    ],
    "embedded": [
        Target("5 million operations", "embedded", {"rate": 1_335_051}),
        Target("their gets", "embedded-reads", {"p50": 84e-6, "p95": 1.667e-3, "p99": 3.291e-3}),
        Target("their puts", "embedded-writes", {"p50": 1e-3, "p95": 20.875e-3, "p99": 38.75e-3}),
        Target("25 seconds", "embedded-long", {"rate": 1_278_587, "mean": 2.97e-3, "max": 11.306}),
    ],
}
