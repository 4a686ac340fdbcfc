"""./dev bench clients [LANGUAGE...]: a client's CPU time for a call, beside that of the language's plain gRPC stub."""

# mypy: allow-untyped-calls
import argparse
import itertools
import json
import subprocess
import sys
import tempfile

from harness.server import Server

RATIO_MAX = 1.2
ROUND_CALLS = 640
WARM_UP_ROUNDS = 5


def play_round(process: subprocess.Popen[bytes]) -> int:
    """Returns: the CPU microseconds of the process so far."""
    assert process.stdin and process.stdout
    process.stdin.write(b"\n")
    return int(process.stdout.readline() or sys.exit(f"{process.args!r} has failed"))


def measure(command: list[str], load: list[str], rounds: int) -> tuple[float, float]:
    """Returns: the microseconds of a call by stub and client. They take short turns, so both meet the same noise.

    All CPU time after the warm-up counts. A median of rounds would hide garbage collection and background work.
    """

    def start(way: str) -> subprocess.Popen[bytes]:
        return subprocess.Popen([*command, way, *load], bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    with start("stub") as stub, start("client") as client:
        times = [
            {each: play_round(each) for each in ((stub, client) if number % 2 else (client, stub))}
            for number in range(WARM_UP_ROUNDS + rounds)
        ]
    warm, last, calls = times[WARM_UP_ROUNDS - 1], times[-1], rounds * ROUND_CALLS
    return (last[stub] - warm[stub]) / calls, (last[client] - warm[client]) / calls


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("benches", type=json.loads, help=argparse.SUPPRESS)
    parser.add_argument("--pairs", type=int, default=3, help="pairs of new processes; the median ratio counts")
    parser.add_argument("--rounds", type=int, default=16, help=f"of {ROUND_CALLS} calls, for each process")
    options = parser.parse_args()
    worst = 0.0
    with tempfile.TemporaryDirectory(prefix="kvstore-bench-") as folder:
        server = Server(folder, "--cores", "1", "--durability", "memory", "--default-engine", "memory").start()
        try:
            assert server.http("PUT", "/v1/keys/bench", {"value": "v" * 100}).status in (200, 201)
            print("| client | call | concurrency | stub, µs | client, µs | ratio | range |\n" + "|---" * 7 + "|")
            for name, call, at_once in itertools.product(options.benches, ("get", "put"), ("1", "64")):
                command = [*options.benches[name], f"127.0.0.1:{server.grpc_port}"]
                load = [call, str(ROUND_CALLS), at_once]
                pairs = [measure(command, load, options.rounds) for _ in range(options.pairs)]
                ranked = sorted((client / stub, stub, client) for stub, client in pairs)
                ratio, stub, client = ranked[len(ranked) // 2]
                figures = f"{stub:.0f} | {client:.0f} | {ratio:.2f} | {ranked[0][0]:.2f} to {ranked[-1][0]:.2f}"
                print(f"| {name} | {call} | {at_once} | {figures} |", flush=True)
                worst = max(worst, ratio)
        finally:
            server.kill()
    print(f"the highest ratio is {worst:.2f}, and the target is at most {RATIO_MAX}")
    return 0 if worst <= RATIO_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
