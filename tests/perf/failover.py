"""./dev bench failover: the pause of six Redis libraries in Sentinel mode, beside Redis with real Sentinels."""

# mypy: allow-untyped-calls
import argparse
import pathlib
import random
import statistics
import sys
import time
from collections.abc import Iterator

import run
from harness.cluster import shard_records, status, wait_settled
from harness.redis_failover import DOWN_AFTER_MS, LIBRARIES, Clients, Nodes, RealSentinels, Store
from harness.waiting import wait_until
from installed import verdict
from tables import caption, head

PEER = "Redis 8.8"


def pauses_after_kill(store: Store, clients: Clients) -> dict[str, float]:
    entry = store.entry()
    if isinstance(store, Nodes):
        lead_all(store, entry)
    # The random count varies the time between the kill and the last heartbeat.
    clients.wait_counting(random.randrange(20, 40))
    killed_at = time.time()
    store.kill(entry)
    store.entry(without=entry)
    clients.wait_counting(20)
    return {name: client.longest_pause(killed_at) for name, client in clients.running.items()}


def lead_all(store: Nodes, entry: int) -> None:
    """Makes the entry node the leader of every shard, so that its death also costs an election."""
    node = store.nodes[entry]
    for shard in shard_records(node):
        target = f"/v1/cluster/shards/{shard['id']}/leader"
        wait_until(lambda: bool(node.http("POST", target, {"node": node.name}).status == 200), f"POST {target}")
    number = status(node)["node_number"]
    wait_until(lambda: all(shard["leader"] == number for shard in shard_records(node)), f"{node.name} to lead")
    wait_settled(*store.nodes)


def measure(store: Nodes | RealSentinels, folder: pathlib.Path) -> dict[str, float]:
    """Each round has new servers and clients, because Sentinels delay a failover that follows another."""
    with store, Clients(folder) as clients:
        store.start()
        clients.start(store, ["count"])
        pauses = pauses_after_kill(store, clients)
    return pauses


def cell(seconds: list[float]) -> str:
    return f"{statistics.median(seconds):.1f} ({min(seconds):.1f} to {max(seconds):.1f})"


def kill(options: argparse.Namespace, folder: pathlib.Path) -> Iterator[str]:
    yield caption(
        "The longest pause after a kill",
        "All six libraries run at once with default settings, and each sends INCR about ten times a second. The "
        "server that they use gets SIGKILL. In kvstore, that node also leads every shard. Redis has two replicas and "
        f"three Sentinels with `down-after-milliseconds {DOWN_AFTER_MS}`, and loses one Sentinel with its master. "
        f"Cells are seconds between two acknowledged INCRs: the median and the range of {options.rounds} rounds.",
    )
    ours: list[dict[str, float]] = []
    theirs: list[dict[str, float]] = []
    for number in range(options.rounds):
        for store, rounds in ((Nodes, ours), (RealSentinels, theirs)):
            place = folder / f"{store.__name__}-{number}"
            place.mkdir(parents=True)
            rounds.append(measure(store(place), place))
    yield head("library", "kvstore", PEER, "target")
    for name in LIBRARIES:
        own, peer = ([pauses[name] for pauses in rounds] for rounds in (ours, theirs))
        is_shorter = statistics.median(own) < statistics.median(peer)
        yield f"| {name} | {cell(own)} | {cell(peer)} | shorter: {verdict(is_shorter)} |"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    options.only, options.binary = ["kill"], run.BINARY
    run.report(options, {"kill": kill})
    return 0


if __name__ == "__main__":
    sys.exit(main())
