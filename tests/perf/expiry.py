"""./dev bench expiry: how late keys are deleted on three nodes while their leader changes.

Reads hide a key from its end on. DBSIZE counts it until it is deleted, so that shows the delay.
"""

import argparse
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Any

import redis

from clusters import Ours

BATCH = 2_000
LOADED_A_SECOND = 30_000  # at least
LATE_MAX = 1.0


def load(client: Any, count: int, first: float, seconds: float) -> None:
    for start in range(0, count, BATCH):
        commands = client.pipeline(transaction=False)
        for number in range(start, min(start + BATCH, count)):
            commands.execute_command("SET", number, "v", "PXAT", int((first + seconds * number / count) * 1000))
        commands.execute()
    if time.time() > first:
        raise RuntimeError("the keys began to end before all were written; the machine is too busy")


def move_leader(cluster: Any, binary: str) -> "subprocess.Popen[bytes]":
    leader = cluster.leader()
    name = f"n{(cluster.nodes.index(leader) + 1) % len(cluster.nodes) + 1}"
    words = [binary, "move-leader", name, "--shard", str(leader.shard()["shard"]), "--endpoints",
             f"127.0.0.1:{leader.http_port}"]
    return subprocess.Popen(words, stdout=subprocess.DEVNULL)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--moves", type=int, default=5)
    options = parser.parse_args()
    binary, count, seconds = os.path.abspath(options.binary), options.keys, options.seconds
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as name:
        nodes = Ours(binary, pathlib.Path(name) / "ours", "lsm", history="10m")  # type: ignore[no-untyped-call]
        with nodes as cluster:
            client = redis.Redis("127.0.0.1", cluster.leader().port)
            first = time.time() + 2 + count / LOADED_A_SECOND
            load(client, count, first, seconds)
            moves: list[subprocess.Popen[bytes]] = []
            late, early, left = 0.0, 0.0, count
            while left > 0 and late < 10 * LATE_MAX:
                if len(moves) < options.moves and time.time() > first + seconds * (len(moves) + 0.5) / options.moves:
                    moves.append(move_leader(cluster, binary))
                left, now = client.dbsize(), time.time()
                # The oldest key that is left was due at `due`.
                due = first + seconds * (count - left) / count
                late, early = max(late, now - due), max(early, due - now if left < count else 0)
                time.sleep(0.02)
            moved = sum(move.wait() == 0 for move in moves)
    print(f"{count:,} keys over {seconds:.0f} s, {moved} leader changes: at most {late * 1000:.0f} ms late, "
          f"{early * 1000:.0f} ms early")  # fmt: skip
    return 0 if late <= LATE_MAX and moved == options.moves else 1


if __name__ == "__main__":
    sys.exit(main())
