"""Six Redis libraries in Sentinel mode, and the two stores that they run on.

tools/external_suites/redis.py installs them.
A client program gets its library's name and its roles as arguments, and the addresses in SENTINELS. With REDIS_USER
and REDIS_PASSWORD it logs in and uses TLS. It changes no other setting. Each role repeats one step, with 100 ms between
steps, and prints `UNIX_MILLISECONDS ROLE VALUE` for a result or `UNIX_MILLISECONDS ROLE-error TEXT` for an exception:

    count    INCR count:NAME
    listen   SUBSCRIBE news
    pop      BLPOP jobs:NAME 30
"""

# mypy: allow-untyped-calls
import collections
import contextlib
import itertools
import os
import pathlib
import re
import ssl
import subprocess
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from harness.cluster import TRANSIENT, ClusterNode, free_ports, wait_settled
from harness.conda import redis_server
from harness.peer_links import Links
from harness.redis_frameworks import INSTALLED, ROOT
from harness.server import Redis
from harness.waiting import assert_eventually, wait_until

SOURCES = ROOT / "tests/conformance/redis/failover"
BUILT = INSTALLED / "failover"
NODE = ("node", INSTALLED / "js/failover_client.mjs")
# The options halve the CPU time of a short run.
JAVA = ("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{BUILT}:{BUILT}/*", "FailoverClient")
LIBRARIES: dict[str, Sequence[str | pathlib.Path]] = {
    "redis-py": (INSTALLED / "bin/python", SOURCES / "redis_py_client.py"),
    "ioredis": NODE,
    "node-redis": NODE,
    "go-redis": (BUILT / "go-client",),
    "Jedis": JAVA,
    "Lettuce": JAVA,
}
SERVICE = "mymaster"
DOWN_AFTER_MS = 3000
REPORT = re.compile(r"(\d{13}) (\S+) (.*)")


class Store(contextlib.ExitStack):
    """Three servers and three Sentinels. Closing it ends them."""

    host = "127.0.0.1"

    def __init__(self) -> None:
        super().__init__()
        self.ports = free_ports(3)
        self.sentinel_ports = free_ports(3)
        self.tls: ssl.SSLContext | None = None
        self.login: tuple[str, ...] = ()

    def sentinels(self) -> str:
        """The Sentinel beside the entry node comes first, which is the worst case for clients when that node fails."""
        first = self.entry()
        return ",".join(f"{self.host}:{self.sentinel_ports[(first + index) % 3]}" for index in range(3))

    def ask(self, port: int, *words: object) -> Any:
        with Redis(port) as redis:
            if self.tls:
                redis.reader.close()
                redis.socket = self.tls.wrap_socket(redis.socket, server_hostname=self.host)
                redis.reader = redis.socket.makefile("rb")
            if self.login:
                redis("AUTH", *self.login)
            return redis(*words)

    def entry(self, without: int | None = None) -> int:
        """Waits until the Sentinels name the same server, ignoring one that is out of service. Returns: its index."""
        others = [index for index in range(3) if index != without]
        addresses = {(self.host.encode(), b"%d" % self.ports[index]): index for index in others}

        def agreed() -> Any:
            words = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", SERVICE)
            named = {tuple(self.ask(self.sentinel_ports[index], *words) or ()) for index in others}
            return len(named) == 1 and named <= addresses.keys() and named.pop()

        return addresses[assert_eventually(agreed, "the Sentinels to name one server", ignore=TRANSIENT)]

    def kill(self, index: int) -> None:
        """Kills a server and the Sentinel beside it, as the loss of a machine does."""
        raise NotImplementedError

    def restart(self, index: int) -> None:
        """Returns when the store can lose another server."""
        raise NotImplementedError


class Nodes(Store):
    """A kvstore cluster. With `links`, the nodes reach each other through them."""

    def __init__(self, folder: pathlib.Path, host: str = Store.host, links: Links | None = None) -> None:
        super().__init__()
        self.host = host
        self.nodes = [ClusterNode(folder, f"n{index + 1}", port) for index, port in enumerate(free_ports(3))]
        peers = {node: links.add(node) if links else node.peer_address for node in self.nodes}
        members = ",".join(f"{node.name}={address}" for node, address in peers.items())
        for node, port, sentinel in zip(self.nodes, self.ports, self.sentinel_ports, strict=True):
            node.flags += ["--initial-cluster", members, "--advertise", peers[node]]
            node.flags += ["--shutdown-delay", "0s"]  # a node would take wait_settled() for a load balancer
            node.flags += ["--resp-addr", f"127.0.0.1:{port}", "--sentinel-addr", f"127.0.0.1:{sentinel}"]
            if host != Store.host:
                node.flags += ["--advertise-resp", f"{host}:{port}", "--advertise-sentinel", f"{host}:{sentinel}"]
            self.callback(node.kill)

    def start(self) -> None:
        for node in self.nodes:
            node.spawn()
        for node in self.nodes:
            node.wait_ready()
        wait_settled(*self.nodes)
        self.entry()

    def kill(self, index: int) -> None:
        self.nodes[index].kill()

    def restart(self, index: int) -> None:
        self.nodes[index].start()
        wait_settled(*self.nodes)


class RealSentinels(Store):
    """Redis with two replicas. The first server starts as the master."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__()
        self.folder = folder
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        for index in range(3):
            follow = [f"replicaof {self.host} {self.ports[0]}"] if index else []
            self.configure(self.ports[index], "appendonly yes", "repl-diskless-sync-delay 0", *follow)
            self.configure(
                self.sentinel_ports[index],
                f"sentinel monitor {SERVICE} {self.host} {self.ports[0]} 2",
                f"sentinel down-after-milliseconds {SERVICE} {DOWN_AFTER_MS}",
                # With the default, Sentinels that split their votes try again only after six minutes.
                f"sentinel failover-timeout {SERVICE} 10000",
            )

    def configure(self, port: int, *lines: str) -> None:
        (self.folder / str(port)).mkdir(parents=True)
        (self.folder / f"{port}/redis.conf").write_text("\n".join([f"bind {self.host}", f"port {port}", *lines, ""]))

    def spawn(self, port: int, *flags: str) -> None:
        with (self.folder / f"{port}/log").open("ab") as log:
            process = subprocess.Popen([redis_server(), "redis.conf", *flags], cwd=self.folder / str(port), stdout=log)
        self.processes[port] = self.enter_context(process)
        self.callback(process.kill)

    def start(self) -> None:
        for port in self.ports:
            self.spawn(port)
        wait_until(lambda: self.has_replicas(0), "two replicas", ignore=TRANSIENT)
        for port in self.sentinel_ports:
            self.spawn(port, "--sentinel")
        self.wait_monitored()

    def has_replicas(self, master: int) -> bool:
        return bool(self.ask(self.ports[master], "INFO", "replication").count(b"state=online") == 2)

    def wait_monitored(self) -> None:
        def is_healthy(port: int, kind: str, flags: bytes) -> bool:
            seen = [dict(zip(one[::2], one[1::2], strict=True)) for one in self.ask(port, "SENTINEL", kind, SERVICE)]
            return [(one[b"flags"], one.get(b"master-link-status", b"ok")) for one in seen] == [(flags, b"ok")] * 2

        def is_monitored() -> bool:
            return self.has_replicas(self.entry()) and all(
                is_healthy(port, "REPLICAS", b"slave") and is_healthy(port, "SENTINELS", b"sentinel")
                for port in self.sentinel_ports
            )

        wait_until(is_monitored, "the Sentinels to know all servers", ignore=TRANSIENT)

    def kill(self, index: int) -> None:
        for port in (self.ports[index], self.sentinel_ports[index]):
            self.processes[port].kill()
            self.processes[port].wait()

    def restart(self, index: int) -> None:
        self.spawn(self.ports[index], "--replicaof", self.host, str(self.ports[self.entry(without=index)]))
        self.spawn(self.sentinel_ports[index], "--sentinel")
        self.wait_monitored()


class Client:
    """A running client program, and what it has printed."""

    def __init__(self, process: subprocess.Popen[bytes], log: pathlib.Path) -> None:
        self.process = process
        self.log = log
        self.bytes_read = 0
        self.reports: dict[str, list[tuple[float, str]]] = collections.defaultdict(list)

    def read(self, kind: str) -> list[tuple[float, str]]:
        """Returns: the Unix time and the value of each report of that kind."""
        with self.log.open("rb") as log:
            log.seek(self.bytes_read)
            for line in itertools.takewhile(lambda line: line.endswith(b"\n"), log):
                self.bytes_read += len(line)
                if report := REPORT.match(line.decode(errors="replace")):
                    self.reports[report[2]].append((int(report[1]) / 1000, report[3]))
        return self.reports[kind]

    def values(self, kind: str) -> list[str]:
        return [value for _, value in self.read(kind)]

    def count_since(self, moment: float) -> int:
        return sum(at > moment for at, _ in self.read("count"))

    def longest_pause(self, since: float) -> float:
        """The longest time between two acknowledged INCRs, of which the second came after `since`."""
        times = [at for at, _ in self.read("count")]
        return max(after - before for before, after in itertools.pairwise(times) if after > since)


class Clients(contextlib.ExitStack):
    """A client of each library. Closing it ends them."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__()
        self.folder = folder
        self.running: dict[str, Client] = {}

    def start(self, store: Store, roles: Sequence[str], variables: Mapping[str, str] | None = None) -> None:
        environment = {**os.environ, "SENTINELS": store.sentinels(), **(variables or {})}
        for name, program in LIBRARIES.items():
            log = self.folder / f"{name}.log"
            with log.open("wb") as output:
                process = subprocess.Popen([*program, name, *roles], env=environment, stdout=output, stderr=output)
            self.enter_context(process)
            self.callback(process.kill)
            self.running[name] = Client(process, log)
        self.wait_counting()

    def wait_all(self, check: Callable[[Client], bool], what: str, names: Iterable[str] = LIBRARIES) -> None:
        """Fails with the last output of each client for which `check` stays false."""
        waiting = {name: self.running[name] for name in names}

        def is_done() -> bool:
            for name, client in list(waiting.items()):
                assert client.process.poll() is None, f"{name} has exited"
                if check(client):
                    del waiting[name]
            return not waiting

        try:
            assert_eventually(is_done, what)
        except AssertionError as failure:
            logs = "".join(f"\n--- {name}\n{client.log.read_text()[-2000:]}" for name, client in waiting.items())
            raise AssertionError(f"{failure}{logs}") from None

    def wait_counting(self, count: int = 10, names: Iterable[str] = LIBRARIES) -> None:
        now = time.time()
        self.wait_all(lambda client: client.count_since(now) >= count, f"{count} more INCRs of each client", names)
