"""./dev bench locks [LANGUAGE...]: the server's CPU time for the handover of a lock, with few and with many waiters."""

# mypy: allow-untyped-calls
import argparse
import asyncio
import itertools
import json
import pathlib
import sys
import tempfile
from typing import Any

from harness.client_runner import Runner
from harness.server import Server

FEW, MANY = 2, 150
RATIO_MAX = 2
HOLD_SECONDS = 0.005
TIMEOUT_SECONDS = 600
NUMBERS = itertools.count()


def cpu_seconds(server: Server) -> float:
    assert server.process
    threads = pathlib.Path(f"/proc/{server.process.pid}/task").glob("*/schedstat")
    return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e9


async def ask(runner: Runner, request: dict[str, Any]) -> None:
    answer = await runner.ask(request, TIMEOUT_SECONDS)
    assert "error" not in answer, answer


async def take_turns(runner: Runner, count: int) -> None:
    lock = {"do": "lock", "client": "c", "name": b"job".hex(), "ttl_ms": 60_000, "timeout_ms": TIMEOUT_SECONDS * 1000}
    for _ in range(count):
        handle = f"lock{next(NUMBERS)}"
        await ask(runner, lock | {"as": handle})
        await asyncio.sleep(HOLD_SECONDS)
        await ask(runner, {"do": "end", "handle": handle})


async def measure(server: Server, runner: Runner, waiters: int, handovers: int) -> float:
    """Returns: the server's CPU milliseconds for one handover."""
    each = max(handovers // waiters, 1)
    before = cpu_seconds(server)
    await asyncio.gather(*(take_turns(runner, each) for _ in range(waiters)))
    return (cpu_seconds(server) - before) * 1000 / (each * waiters)


async def compare(server: Server, name: str, command: list[str], handovers: int) -> float:
    """Prints a row of the table. Returns: its ratio."""
    runner = await Runner.start(name, command, None)
    try:
        await ask(runner, {"do": "open", "as": "c", "url": f"kvstore://127.0.0.1:{server.grpc_port}?discover=off"})
        await take_turns(runner, 1)
        few, many = [await measure(server, runner, waiters, handovers) for waiters in (FEW, MANY)]
        await ask(runner, {"do": "close", "client": "c"})
    finally:
        await runner.stop()
    print(f"| {name} | {few:.2f} | {many:.2f} | {many / few:.2f} |", flush=True)
    return many / few


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runners", type=json.loads, help=argparse.SUPPRESS)
    parser.add_argument("--handovers", type=int, default=MANY, help="for each number of waiters")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="kvstore-bench-") as folder:
        server = Server(folder, "--cores", "1").start()
        try:
            print(f"| client | {FEW} waiters, ms | {MANY} waiters, ms | ratio |\n|---|---|---|---|")
            worst = max(asyncio.run(compare(server, name, command, options.handovers))
                        for name, command in options.runners.items())  # fmt: skip
        finally:
            server.kill()
    print(f"the highest ratio is {worst:.2f}, and the target is at most {RATIO_MAX}")
    return 0 if worst <= RATIO_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
