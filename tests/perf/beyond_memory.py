"""./dev bench beyond_memory: an ordered load of ten times the memory, and random GETs of it.

It prints the bytes that reach the disk for each byte loaded, and the CPU time of a GET while the
files are in the page cache. Kvrocks and RocksDB's db_bench get the same rows and memory.
It fails if a figure is above twice its target.
"""

# mypy: allow-untyped-calls
import argparse
import dataclasses
import os
import pathlib
import random
import re
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Any

from harness.conda import install
from servers import Installed, Measured, free_ports
from soak import connect, value_of

MEMORY_MIB = 64
KEY_COUNT = 640_000
KEY_BYTES = 16
VALUE_BYTES = 1_000
BATCH_KEYS = 500
CLIENTS = 50
PIPELINES = (1, 16)
GETS = 50_000  # in each round
IDLE_SHARE = 0.05  # of a CPU

WRITTEN_TARGET = 2.6
KVROCKS_TARGET = 0.8
DB_BENCH_TARGET = 2.0


@dataclasses.dataclass
class Figures:
    written: float  # for each byte loaded
    gets: dict[int, list[float]] = dataclasses.field(default_factory=dict)  # µs in each round, by pipeline

    def get(self, pipeline: int) -> float:
        return statistics.median(self.gets[pipeline])


class Kvrocks(Measured):
    def __init__(self, program: str, folder: pathlib.Path) -> None:
        (port,) = free_ports(1)
        super().__init__(
            [program, "--bind", "127.0.0.1", "--port", port, "--dir", folder, "--log-dir", "stdout", "--workers", 1,
             "--rocksdb.block_cache_size", MEMORY_MIB, "--rocksdb.compression", "lz4"],
            folder,
        )  # fmt: skip
        self.port = port

    def start(self) -> "Kvrocks":
        self.spawn()
        self.wait(lambda: "Ready to accept connections" in self.log_path.read_text())
        return self


def key_of(number: int) -> bytes:
    return b"key:%012d" % number  # as redis-benchmark makes them


def written_bytes(node: Any) -> int:
    lines = pathlib.Path(f"/proc/{node.process.pid}/io").read_text().splitlines()
    return int(dict(line.split(": ") for line in lines)["write_bytes"])


def wait_until_idle(node: Any) -> None:
    """Compactions belong to the load that caused them."""
    last = (-1.0, 0)
    while True:
        now = (node.cpu_seconds(), written_bytes(node))
        if now[0] - last[0] < 2 * IDLE_SHARE and now[1] - last[1] < 1 << 20:
            return
        last = now
        time.sleep(2)


def load(node: Any, *flush: str) -> Figures:
    before = written_bytes(node)
    with connect(node) as client:
        for first in range(0, KEY_COUNT, BATCH_KEYS):
            keys = map(key_of, range(first, first + BATCH_KEYS))
            assert set(client.pipeline([("SET", key, value_of(key, VALUE_BYTES)) for key in keys])) == {"OK"}
        client(*flush)
        wait_until_idle(node)
        for key in map(key_of, random.sample(range(KEY_COUNT), 1_000)):
            assert client("GET", key) == value_of(key, VALUE_BYTES), key
    return Figures((written_bytes(node) - before) / (KEY_COUNT * (KEY_BYTES + VALUE_BYTES)))


def read(node: Any, pipeline: int) -> float:
    """Returns: the server's CPU time for each GET, in µs."""
    options = {"-p": node.port, "-c": CLIENTS, "-P": pipeline, "-n": GETS, "-r": KEY_COUNT}
    words = [str(word) for option in options.items() for word in option]
    before = node.cpu_seconds()
    subprocess.run(["redis-benchmark", *words, "GET", "key:__rand_int__"], check=True, capture_output=True)
    return float(node.cpu_seconds() - before) / GETS * 1e6


def run_db_bench(folder: pathlib.Path, *flags: str) -> tuple[float, int]:
    """Returns: its seconds of CPU, and the bytes that it wrote."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(
        ["db_bench", f"--db={folder}", f"--num={KEY_COUNT}", f"--key_size={KEY_BYTES}", f"--value_size={VALUE_BYTES}",
         f"--cache_size={MEMORY_MIB << 20}", "--bloom_bits=10", "--compression_type=lz4", "--compression_ratio=1",
         *flags],
        check=True, capture_output=True, text=True,
    )  # fmt: skip
    assert all(found == asked for found, asked in re.findall(r"(\d+) of (\d+) found", done.stdout)), done.stdout
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    seconds = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    return seconds, (after.ru_oublock - before.ru_oublock) * 512


def read_with_db_bench(folder: pathlib.Path) -> float:
    """The difference of two runs leaves out its start, and the filling of its cache."""
    flags = ("--benchmarks=readrandom", "--use_existing_db", "--readonly")
    short, long = (run_db_bench(folder, *flags, f"--reads={count}")[0] for count in (GETS, 3 * GETS))
    return (long - short) / (2 * GETS) * 1e6


def measure(ours: Any, kvrocks: Any, folder: pathlib.Path, rounds: int) -> list[Figures]:
    nodes = [(ours, load(ours, "SAVE")), (kvrocks, load(kvrocks, "FLUSHMEMTABLE"))]
    _, written = run_db_bench(folder / "db_bench", "--benchmarks=fillseq,flush")
    library = Figures(written / (KEY_COUNT * (KEY_BYTES + VALUE_BYTES)))
    for table in folder.rglob("*.sst"):
        table.read_bytes()  # the kernel may have dropped some pages
    for node, _ in nodes:
        for _ in range(2):
            read(node, max(PIPELINES))  # fills its memory
    for _ in range(rounds):
        cost = read_with_db_bench(folder / "db_bench")
        for pipeline in PIPELINES:
            library.gets.setdefault(pipeline, []).append(cost)
            for node, figures in nodes:
                figures.gets.setdefault(pipeline, []).append(read(node, pipeline))
    return [*(figures for _, figures in nodes), library]


def report(ours: Figures, kvrocks: Figures, library: Figures) -> bool:
    """Returns: whether all figures are within twice their targets. Either peer will do."""
    print(f"disk bytes for each byte: {ours.written:.2f} (target {WRITTEN_TARGET}); "
          f"Kvrocks {kvrocks.written:.2f}, db_bench {library.written:.2f}")  # fmt: skip
    shares = [ours.written / WRITTEN_TARGET]
    for pipeline in PIPELINES:
        cost, of_kvrocks, of_library = (figures.get(pipeline) for figures in (ours, kvrocks, library))
        print(f"GET at pipeline {pipeline}: {cost:.1f} µs; "
              f"{cost / of_kvrocks:.2f} of Kvrocks' {of_kvrocks:.1f} (target {KVROCKS_TARGET}), "
              f"{cost / of_library:.2f} of db_bench's {of_library:.1f} (target {DB_BENCH_TARGET})")  # fmt: skip
        shares.append(min(cost / of_kvrocks / KVROCKS_TARGET, cost / of_library / DB_BENCH_TARGET))
    return max(shares) <= 2


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--kvrocks", help="its program; by default 2.14 from conda-forge")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    flags = ("--lsm-memory-bytes", f"{MEMORY_MIB}MiB", "--default-history", "0", "--cores", "1")
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as name:
        folder = pathlib.Path(name)
        ours: Any = Installed(os.path.abspath(options.binary), folder / "ours", *flags)
        kvrocks: Any = Kvrocks(options.kvrocks or install("kvrocks", "2.14"), folder / "kvrocks")
        try:
            figures = measure(ours.start(), kvrocks.start(), folder, options.rounds)
        finally:
            ours.stop()
            kvrocks.stop()
    return 0 if report(*figures) else 1


if __name__ == "__main__":
    sys.exit(main())
