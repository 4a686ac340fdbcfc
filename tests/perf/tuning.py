"""./dev bench tuning: the disk that compression saves, and how well the model of memory predicts and divides.

`misses` and `division` take minutes of light load, since the model learns for a minute and moves 5 % a minute.
"""

# mypy: allow-untyped-calls, no-warn-return-any
import argparse
import concurrent.futures
import itertools
import random
import time
from collections.abc import Callable, Iterator
from typing import Any

from feeds import sites
from harness.debian_index import read_index
from harness.feeds import Site

KEYS = 100_000
VALUE_BYTES = 300
MEMORY = "16MiB"  # for about 45,000 keys
Choice = Callable[[], int]
# Databases of Redis, with their choice of keys and their reads a second.
Loads = dict[int, tuple[Choice, int]]


def uniform() -> int:
    return random.randrange(KEYS)


def zipf() -> int:
    return int(KEYS ** random.random()) - 1


def hot_set() -> int:
    """19 reads in 20 go to a quarter of the keys."""
    return random.randrange(KEYS // 4 if random.random() < 0.95 else KEYS)


def scan() -> Choice:
    return itertools.cycle(range(KEYS)).__next__


def key_of(number: int) -> str:
    """The order of the keys says nothing about their use."""
    return f"key:{number * 7919 % KEYS:06}"


def send(site: Site, database: int, commands: list[Any]) -> None:
    with site.node.redis() as client:
        for first in range(0, len(commands), 1000):
            client.pipeline([("SELECT", database), *commands[first:first + 1000]])


def compression(_: argparse.Namespace) -> Iterator[str]:
    index = read_index()
    with sites() as test:
        site = test.site("compression")
        site.cli("keyspace", "change", "default", "--history", "0s")
        send(site, 0, [("SET", key, value) for key, value in index.items()])
        yield f"{len(index):,} packages of Debian, {sum(map(len, [*index, *index.values()])) / 1e6:.1f} MB"
        sizes = {}
        for kind in ("lz4", "none", "zstd", "zstd-dict"):
            site.cli("keyspace", "change", "default", "--compression", kind)
            began = time.monotonic()
            site.cli("compact")
            seconds = time.monotonic() - began
            node = site.node
            node.terminate()
            sizes[kind] = sum(path.stat().st_size for path in node.data_dir.glob("**/*.sst"))
            node.start()
            site.settle()
            change = 100 * (sizes[kind] / sizes["lz4"] - 1)
            yield f"{kind}: {sizes[kind] / 1e6:.1f} MB, {change:+.0f} % against lz4; compacted in {seconds:.1f} s"


def read_under(tuning: str, loads: Loads, seconds: int) -> Any:
    """Returns: the node's figures of the last minute."""
    with sites() as test:
        site = test.site(tuning, "--lsm-memory-bytes", MEMORY, "--tuning", tuning)
        for database in loads:
            site.cli("keyspace", "create", f"redis/{database}", "--history", "0s")
            send(site, database, [("SET", key_of(n), random.randbytes(VALUE_BYTES)) for n in range(KEYS)])
        site.cli("compact", "--command-timeout", "5m")
        began = time.monotonic()
        for turn in range(4 * seconds):
            for database, (choose, rate) in loads.items():
                send(site, database, [("GET", key_of(choose())) for _ in range(rate // 4)])
            time.sleep(max(0, began + (turn + 1) / 4 - time.monotonic()))
        return site.call("GET", "/v1/tuning")["nodes"][0]


def misses(_: argparse.Namespace) -> Iterator[str]:
    choices = {"uniform": uniform, "zipf": zipf, "hot set": hot_set, "scan": scan()}
    with concurrent.futures.ThreadPoolExecutor(len(choices)) as pool:
        runs = {name: pool.submit(read_under, "advise", {1: (each, 1000)}, 360) for name, each in choices.items()}
        for name, run in runs.items():
            seen = run.result()
            yield f"{name}: {seen['miss_percent']} % missed, {seen['predicted_miss_percent']} % predicted"


def division(options: argparse.Namespace) -> Iterator[str]:
    skews = {"hot set": hot_set, "zipf": zipf}
    with concurrent.futures.ThreadPoolExecutor(2 * len(skews)) as pool:
        runs = {
            (name, mode): pool.submit(read_under, mode, {1: (each, 800), 2: (scan(), 200)}, 60 * options.minutes)
            for name, each in skews.items()
            for mode in ("advise", "auto")
        }
        for name in skews:
            without, with_auto = (runs[name, mode].result()["miss_percent"] for mode in ("advise", "auto"))
            yield (f"{name} beside a scan: {without} % missed with advise, {with_auto} % with auto: "
                   f"{100 * (1 - with_auto / without):.0f} % fewer (target 30 %)")  # fmt: skip


def main() -> None:
    parts = {part.__name__: part for part in (compression, misses, division)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", help=f"some of {', '.join(parts)} [all]")
    parser.add_argument("--minutes", type=int, default=16, help="length of `division` [16]")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(parts):
        parser.error(f"no part is called '{min(unknown)}'; there are {', '.join(parts)}")
    for name in options.parts or parts:
        for line in parts[name](options):
            print(f"{name}: {line}", flush=True)


if __name__ == "__main__":
    main()
