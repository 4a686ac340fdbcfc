"""./dev bench security: what logins, TLS and encryption cost one node, beside the same node without them."""

import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import resource
import secrets
import selectors
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import counts
import run
from installed import in_turn, running, verdict
from redis_tables import OPERATIONS, fill
from servers import Installed, Redis, free_ports

ONE_CORE = ("--cores", "1")
NEW_CLIENTS = 1000
FILL_KEYS = 1_000_000
PASSWORD = "of-the-benchmark"
TLS = ["--tls", "--cacert", "certs/ca.crt", "--cert", "certs/ada.crt", "--key", "certs/ada.key"]
# A server, and the words for redis-benchmark that lead to it.
Way = tuple[Any, list[str]]


def command(binary: str, *words: str, given: str = "") -> None:
    settings = os.environ | {"XDG_CONFIG_HOME": os.getcwd()}
    subprocess.run([binary, *words], input=given, env=settings, text=True, stdout=subprocess.DEVNULL, check=True)


def compare(rounds: int, ways: tuple[Way, Way], verb: str, operations: int, **how: int) -> tuple[float, float]:
    """Returns: CPU µs of the first way, and the median of what the second took more in the same round."""
    taken: tuple[list[float], list[float]] = ([], [])
    for turn in range(rounds):
        for side in (turn % 2, 1 - turn % 2):
            server, words = ways[side]
            taken[side].append(in_turn(1, (server,), [*words, "-t", verb], operations, **how)[0].cpu)
    return statistics.median(taken[0]), statistics.median(b - a for a, b in zip(*taken, strict=True))


def row(name: str, before: float, more: float, target: str = "") -> str:
    """`target` is a bound on the added cost, in µs or %."""
    percent = 100 * more / before
    if target:
        most, unit = target.split()
        target = f"≤ {target}: {verdict((percent if unit == '%' else more) <= float(most))}"
    return f"| {name} | {before:.2f} | {more:+.2f} | {percent:+.0f} % | {target} |"


def logins(binary: str, rounds: int) -> Iterator[str]:
    nodes = (Installed(binary, pathlib.Path.cwd() / name, *ONE_CORE) for name in ("open", "secured"))
    with running(*nodes) as (plain, secured):
        fill([plain, secured])
        there = ("--endpoints", f"127.0.0.1:{secured.http_port}")
        command(binary, "security", "enable", *there)
        rights = ("--role", "writer", "--keyspace", "default", "--prefix", "key:")
        command(binary, "user", "add", "ada", *rights, "--password-stdin", *there, given=PASSWORD)
        ways: tuple[Way, Way] = ((plain, []), (secured, ["--user", "ada", "-a", PASSWORD]))
        for verb in ("get", "set"):
            cost = compare(rounds, ways, verb, OPERATIONS[16], pipeline=16)
            yield row(f"permission on a prefix: {verb.upper()}, pipeline 16", *cost)


def with_certificate(binary: str) -> Installed:
    certs = pathlib.Path.cwd() / "certs"
    files = (f"--tls-cert={certs}/node1.crt", f"--tls-key={certs}/node1.key", f"--tls-ca={certs}/ca.crt")
    return Installed(binary, pathlib.Path.cwd() / "tls", *ONE_CORE, *files)


def transport(binary: str, rounds: int) -> Iterator[str]:
    peer = Redis(pathlib.Path.cwd() / "redis", "memory")
    port = str(free_ports(1)[0])
    peer.command += ["--tls-port", port, "--tls-cert-file", "../certs/node1.crt", "--tls-key-file",
                     "../certs/node1.key", "--tls-ca-cert-file", "../certs/ca.crt"]  # fmt: skip
    with running(with_certificate(binary), peer) as (ours, redis):
        fill([ours, redis])
        for pipeline in (1, 16):
            operations = 2 * OPERATIONS[pipeline]
            cost = compare(rounds, ((ours, []), (ours, TLS)), "get", operations, pipeline=pipeline)
            yield row(f"TLS: GET, pipeline {pipeline}", *cost, "2.5 µs")
            cost = compare(rounds, ((redis, []), (redis, [*TLS, "-p", port])), "get", operations, pipeline=pipeline)
            yield row(f"TLS on Redis: GET, pipeline {pipeline}", *cost)


def encryption(binary: str, rounds: int) -> Iterator[str]:
    key = pathlib.Path.cwd() / "data.key"
    key.touch(0o600)
    key.write_text(secrets.token_hex(32))

    def pair(*flags: str) -> contextlib.AbstractContextManager[tuple[Any, ...]]:
        sealed = Installed(binary, key.parent / "sealed", *ONE_CORE, *flags, f"--encryption-key=file:{key}")
        return running(Installed(binary, key.parent / "plain", *ONE_CORE, *flags), sealed)

    with pair() as (plain, sealed):
        fill([plain, sealed])
        for pipeline in (1, 16):
            cost = compare(rounds, ((plain, []), (sealed, [])), "set", OPERATIONS[pipeline], pipeline=pipeline)
            yield row(f"encryption: synced SET, pipeline {pipeline}", *cost, "3 %")
    with pair("--lsm-memory-bytes", "32MiB") as nodes:
        for verb, count, target in (("set", 2 * FILL_KEYS, "15 %"), ("get", FILL_KEYS // 5, "")):
            one, other = in_turn(rounds, nodes, ["-t", verb], count // rounds, pipeline=16, keys=FILL_KEYS)
            yield row(f"encryption: {verb.upper()}, data larger than memory", one.cpu, other.cpu - one.cpu, target)


def connect_all(port: int) -> None:
    """Begins every handshake before it goes on with any, and has each client answered once."""
    os.nice(19)
    context = ssl.create_default_context(cafile="certs/ca.crt")
    context.load_cert_chain("certs/ada.crt", "certs/ada.key")
    with selectors.DefaultSelector() as selector, contextlib.ExitStack() as closer:
        clients = []
        for _ in range(NEW_CLIENTS):
            plain = socket.create_connection(("127.0.0.1", port))
            plain.setblocking(False)
            client = context.wrap_socket(plain, server_hostname="localhost", do_handshake_on_connect=False)
            clients.append(closer.enter_context(client))
            selector.register(client, selectors.EVENT_READ, client)
        ready = clients
        while ready:
            for client in ready:
                with contextlib.suppress(ssl.SSLWantReadError):
                    client.do_handshake()
                    client.send(b"PING\r\n")
                    selector.unregister(client)
            ready = [key.data for key, _ in selector.select(30)] if selector.get_map() else []
        for client in clients:
            client.settimeout(30)
            if (answer := client.recv(100)) != b"+PONG\r\n":
                raise RuntimeError(f"a new client got {answer!r}")


def handshakes(binary: str) -> str:
    with running(with_certificate(binary)) as (node,), concurrent.futures.ProcessPoolExecutor(1) as pool:
        waits: list[float] = []
        with socket.create_connection(("127.0.0.1", node.port)) as other:
            begin = time.monotonic()
            storm = pool.submit(connect_all, node.port)
            while not storm.done():
                asked = time.monotonic()
                other.sendall(b"GET key\r\n")
                other.recv(100)
                waits.append(1e3 * (time.monotonic() - asked))
                time.sleep(max(0, asked + 0.005 - time.monotonic()))
            storm.result()
        p99 = statistics.quantiles(waits, n=100, method="inclusive")[-1]
        return (
            f"{NEW_CLIENTS:,} clients with certificates connect at once in {time.monotonic() - begin:.1f} s. Meanwhile "
            f"another client waits {p99:.1f} ms at p99 (≤ 10: {verdict(p99 <= 10)}), and {max(waits):.1f} ms at most."
        )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--before", help="an older program: only count instructions of both")
    options = parser.parse_args()
    options.binary = os.path.abspath(options.binary)
    options.before = options.before and os.path.abspath(options.before)
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    print(f"Machine: {run.machine()}. Load average before the run: {run.load()}.\n")
    with tempfile.TemporaryDirectory(prefix="kvstore-perf-") as name, contextlib.chdir(name):
        if options.before:
            old, new = (counts.measure(binary, ["get-16", "set-16"]) for binary in (options.before, options.binary))
            for verb in ("get", "set"):
                before, now = old[f"{verb}-16"], new[f"{verb}-16"]
                print(f"{verb.upper()}: {now:.0f} instructions, {before:.0f} before: {now / before - 1:+.1%}")
            return 0
        for words in ("create-ca", "create-node node1", "create-client ada"):
            command(options.binary, "cert", *words.split())
        print("| feature | CPU µs without | extra CPU µs | increase | target |\n" + "|---" * 5 + "|")
        for section in (logins, transport, encryption):
            for line in section(options.binary, options.rounds):
                print(line, flush=True)
        print("\n" + handshakes(options.binary))
    return 0


if __name__ == "__main__":
    sys.exit(main())
