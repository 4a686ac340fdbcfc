"""./dev bench mass_expiry: the CPU time for each key that expires in a shard larger than memory.

It fails if the costs at 60,000 and at 600,000 keys differ by more than a factor of 1.5.
"""

import argparse
import os
import pathlib
import statistics
import sys
import tempfile
import time
from typing import Any

from servers import Installed
from soak import TIMEOUT_SECONDS, Series, connect

COUNTS = (60_000, 600_000)
FACTOR_MAX = 1.5
BUDGET = "64MiB"
OTHER_ROWS = Series("other", range(24_000), 4_000)
KEYS_A_SECOND = 8_000  # written, at least
SETTLING_SECONDS = 12
IDLE_SECONDS = 3


def measure(node: Any, client: Any, count: int) -> tuple[float, float]:
    """Returns: the microseconds of CPU for each key, and the share of a core that is used afterwards."""
    client("SET", "lasting", "1", "EX", 1_000_000)
    moment = time.time() + SETTLING_SECONDS + count / KEYS_A_SECOND
    Series("expiring", range(count), 20).write(client, "PXAT", int(moment * 1000))
    OTHER_ROWS.write(client)  # these push the keys out of memory
    client("SAVE")
    if time.time() > moment - 1:
        raise RuntimeError("the keys began to expire before all were written; the machine is too busy")
    time.sleep(moment - 0.1 - time.time())
    before = node.cpu_seconds()
    while client("DBSIZE") > len(OTHER_ROWS.numbers) + 1:
        if time.time() > moment + TIMEOUT_SECONDS:
            raise RuntimeError(f"the keys were not deleted within {TIMEOUT_SECONDS} s")
        time.sleep(0.1)
    spent = node.cpu_seconds() - before
    time.sleep(SETTLING_SECONDS)
    before = node.cpu_seconds()
    time.sleep(IDLE_SECONDS)
    return spent / count * 1e6, (node.cpu_seconds() - before) / IDLE_SECONDS


def run_once(binary: str, count: int) -> float:
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as name:
        node: Any = Installed(binary, pathlib.Path(name), "--lsm-memory-bytes", BUDGET)
        try:
            with connect(node.start()) as client:
                cost, idle = measure(node, client, count)
        finally:
            node.stop()
    print(f"{count:7,} keys: {cost:.1f} µs of CPU each; afterwards {idle:.1%} of a core", flush=True)
    return cost


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    runs = [[run_once(os.path.abspath(options.binary), count) for count in COUNTS] for _ in range(options.runs)]
    costs = [statistics.median(column) for column in zip(*runs, strict=True)]
    factor = max(costs) / min(costs)
    print(f"medians {costs[0]:.1f} and {costs[1]:.1f} µs: a factor of {factor:.2f}, at most {FACTOR_MAX} allowed")
    return 0 if factor <= FACTOR_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
