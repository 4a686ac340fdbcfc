"""./dev bench gates: fails if one node, as installed, misses a promised speed. It needs an idle machine."""

# mypy: allow-untyped-calls
import csv
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import NamedTuple

from harness.server import Server

KEYS = 200_000
ROUNDS = 3
RATE_MIN = 100_000
COMPACTION_SECONDS_MAX = 5
KEY = "key:__rand_int__"
# Each command with its highest p99, in milliseconds.
COMMANDS = ((("SET", KEY, "v" * 100), 5), (("GET", KEY), 1), (("DEL", KEY), 5))


class Figure(NamedTuple):
    name: str
    value: float
    bound: float
    is_floor: bool = False

    def margin(self) -> float:
        return self.value - self.bound if self.is_floor else self.bound - self.value


def drive(server: Server, words: tuple[str, ...], count: int, pipeline: int) -> dict[str, str]:
    flags = f"-p {server.resp_port} -c 16 -r {KEYS} -n {count} -P {pipeline} --csv".split()
    table = subprocess.check_output(["redis-benchmark", *flags, *words], text=True, timeout=300)
    return next(csv.DictReader(table.splitlines()))


def measure(server: Server) -> Iterator[Figure]:
    """Asks for far fewer keys than there are, so that most deletions find theirs."""
    drive(server, COMMANDS[0][0], 3 * KEYS, pipeline=64)
    for words, p99_max in COMMANDS:
        single = drive(server, words, KEYS // 10, pipeline=1)
        yield Figure(f"{words[0]} p99, ms", float(single["p99_latency_ms"]), p99_max)
        piped = drive(server, words, KEYS // 2, pipeline=32)
        yield Figure(f"{words[0]} a second", float(piped["rps"]), RATE_MIN, is_floor=True)
    began = time.monotonic()
    answer = server.http("POST", "/v1/admin/compact")
    if answer.status != 200:
        raise SystemExit(f"the compaction failed: {answer.data!r}")
    yield Figure("compaction, s", time.monotonic() - began, COMPACTION_SECONDS_MAX)


def main() -> int:
    with tempfile.TemporaryDirectory(prefix="kvstore-gates-") as folder:
        server = Server(folder).start()
        try:
            rounds = [list(measure(server)) for _ in range(ROUNDS)]
        finally:
            server.kill()
    medians = [sorted(figures)[ROUNDS // 2] for figures in zip(*rounds)]
    for figure in medians:
        bound = f"at {'least' if figure.is_floor else 'most'} {figure.bound:,}"
        print(f"{figure.name:16}{figure.value:14,.2f}  {bound:18}{'ok' if figure.margin() >= 0 else 'MISSED'}")
    return int(any(figure.margin() < 0 for figure in medians))


if __name__ == "__main__":
    sys.exit(main())
