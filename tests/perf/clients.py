"""./dev bench clients [LANGUAGE...]: a client's CPU time for a call, beside that of the language's plain gRPC stub."""

# mypy: allow-untyped-calls
import argparse
import itertools
import json
import statistics
import subprocess
import sys
import tempfile

from support import Server

RATIO_MAX = 1.2
RUN_SECONDS_MAX = 300


def measure(command: list[str], load: list[str], rounds: int) -> tuple[float, float, float]:
    """Stub and client take turns, so that both meet the same noise. Returns: the medians of both, and of the ratios."""
    costs: dict[str, list[float]] = {"stub": [], "client": []}
    for number in range(rounds):
        for way in sorted(costs, reverse=number % 2 == 0):
            costs[way].append(float(subprocess.check_output([*command, way, *load], timeout=RUN_SECONDS_MAX)))
    ratios = [client / stub for stub, client in zip(costs["stub"], costs["client"], strict=True)]
    return statistics.median(costs["stub"]), statistics.median(costs["client"]), statistics.median(ratios)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("benches", type=json.loads, help=argparse.SUPPRESS)
    parser.add_argument("--calls", type=int, default=3200)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    worst = 0.0
    with tempfile.TemporaryDirectory(prefix="kvstore-bench-") as folder:
        server = Server(folder, "--cores", "1", "--durability", "memory", "--default-engine", "memory").start()
        try:
            assert server.http("PUT", "/v1/keys/bench", {"value": "v" * 100}).status in (200, 201)
            print("| client | call | at once | stub, µs | client, µs | ratio |\n|---|---|---|---|---|---|")
            for name, call, at_once in itertools.product(options.benches, ("get", "put"), ("1", "64")):
                command = [*options.benches[name], f"127.0.0.1:{server.grpc_port}"]
                stub, client, ratio = measure(command, [call, str(options.calls), at_once], options.rounds)
                print(f"| {name} | {call} | {at_once} | {stub:.0f} | {client:.0f} | {ratio:.2f} |", flush=True)
                worst = max(worst, ratio)
        finally:
            server.kill()
    print(f"the highest ratio is {worst:.2f}, and the target is at most {RATIO_MAX}")
    return 0 if worst <= RATIO_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
