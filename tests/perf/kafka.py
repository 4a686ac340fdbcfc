"""./dev bench kafka: how fast kvstore-kafka catches up, and its lag under a steady load.

One node, one broker, the connector and the load all run on this machine.
"""

# mypy: allow-untyped-calls, no-warn-return-any
import argparse
import contextlib
import os
import pathlib
import random
import re
import subprocess
import tempfile
import threading
import time

from harness.kafka_broker import Broker, Connector
from harness.server import Server
from harness.waiting import wait_until

PIPELINE = 1000
TICK_SECONDS = 0.005


def create_feed(node: Server, name: str) -> None:
    answer = node.http("PUT", f"/v1/feeds/{name}", {"prefix": f"{name}:", "start": "now"})
    assert answer.status in (200, 201), answer.data


def start_connector(stack: contextlib.ExitStack, node: Server, broker: Broker, name: str) -> Connector:
    flags = ["--feed", name, "--topic", name, "--endpoints", f"127.0.0.1:{node.grpc_port}", "--brokers", broker.address]
    connector = Connector(node.folder / f"{name}.log", flags, {})
    stack.callback(connector.kill)
    return connector.await_readiness()


def catch_up(node: Server, broker: Broker, name: str, options: argparse.Namespace) -> str:
    """The time counts from the start of the process."""
    create_feed(node, name)
    with node.redis() as client:
        for first in range(0, options.changes, PIPELINE):
            numbers = range(first, min(first + PIPELINE, options.changes))
            client.pipeline([("SET", f"{name}:{n}", random.randbytes(options.value_bytes)) for n in numbers])
    with contextlib.ExitStack() as stack:
        begin = time.monotonic()
        connector = start_connector(stack, node, broker, name)
        wait_until(lambda: connector.metric("records_total") == options.changes, "all changes", 600)
        seconds = time.monotonic() - begin
        status = pathlib.Path(f"/proc/{connector.process.pid}/status").read_text()
        ticks = pathlib.Path(f"/proc/{connector.process.pid}/stat").read_text().split()[13:15]
    microseconds = 1e6 * sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") / options.changes
    megabytes = int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) / 1024
    cost = f"the connector used {microseconds:.1f} µs of CPU per change, and {megabytes:.0f} MiB"
    return f"{options.changes / seconds:,.0f} changes/s (target 50,000); {cost}"


def write_steadily(node: Server, options: argparse.Namespace) -> None:
    """Each value starts with the time at which its write was due, so a stall counts as lag."""
    begin, sent, total = time.monotonic(), 0, options.rate * options.seconds
    with node.redis() as client:
        while sent < total:
            time.sleep(TICK_SECONDS)
            due = range(sent, min(total, int((time.monotonic() - begin) * options.rate)))
            stamps = ((n, str(begin + n / options.rate).ljust(options.value_bytes)) for n in due)
            client.pipeline([("SET", f"steady:{n}", stamp) for n, stamp in stamps])
            sent += len(due)


def lag(node: Server, broker: Broker, options: argparse.Namespace) -> str:
    """From the write to its arrival at a consumer with read_committed."""
    create_feed(node, "steady")
    with contextlib.ExitStack() as stack:
        start_connector(stack, node, broker, "steady")
        command = [*broker.consumer_command("steady"), "-u", "-c", str(options.rate * options.seconds + 1)]
        consumer = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
        stack.callback(consumer.kill)
        assert consumer.stdout
        node.http("PUT", "/v1/keys/steady:first", {"value": "the consumer is ready"})
        consumer.stdout.readline()
        threading.Thread(target=write_steadily, args=[node, options], daemon=True).start()
        lags = sorted(time.monotonic() - float(line) for line in consumer.stdout)
    median, p99, worst = (1000 * lags[int(share * (len(lags) - 1))] for share in (0.5, 0.99, 1))
    return f"p50 {median:.0f} ms, p99 {p99:.0f} ms (target 300), max {worst:.0f} ms"


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench kafka", description=__doc__)
    parser.add_argument("--changes", type=int, default=500_000, help="the backlog")
    parser.add_argument("--value-bytes", type=int, default=256)
    parser.add_argument("--rate", type=int, default=1000, help="writes a second, for the lag")
    parser.add_argument("--seconds", type=int, default=30)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        broker = Broker(stack.enter_context(tempfile.TemporaryDirectory()), java_flags=())
        stack.callback(broker.kill)
        broker.start()
        node = Server(stack.enter_context(tempfile.TemporaryDirectory()))
        stack.callback(node.kill)
        node.start()
        print(f"load average {os.getloadavg()[0]:.1f}", flush=True)
        print("catch-up, cold broker:", catch_up(node, broker, "cold", options), flush=True)
        print("catch-up, warm broker:", catch_up(node, broker, "warm", options), flush=True)
        print(f"lag at {options.rate:,} writes/s:", lag(node, broker, options))


if __name__ == "__main__":
    main()
