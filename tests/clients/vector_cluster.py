"""Three real nodes with users, certificates and sample data, whose leaders can be killed."""

# mypy: allow-untyped-calls
import contextlib
import itertools
import pathlib
import subprocess
import threading
import time
from typing import Any

from harness.cluster import ClusterNode, free_ports, leader_of
from harness.security import basic
from harness.server import BINARY, BROKEN_CONNECTION, clean_environment
from harness.waiting import WaitTimeout, wait_until

PATIENCE_SECONDS = 90
KILL_PAUSE_SECONDS = 3
DOWN_SECONDS = 1
MANY_KEYS = 100_000
BATCH_KEYS = 5_000
PASSWORD = "sésame: open/@"


class Node(ClusterNode):
    """Keeps its gRPC port over restarts."""

    port = 0

    def command(self, *more: str) -> list[str]:
        words: list[str] = super().command(*more)
        words[words.index("--grpc-addr") + 1] = f"127.0.0.1:{self.port}"
        return words


class Cluster:
    """`facts` has what vectors may name as ${...}. Its methods block, and may be called from any thread."""

    def __init__(self, folder: pathlib.Path) -> None:
        peers = {f"n{i}": port for i, port in enumerate(free_ports(3))}
        listed = ",".join(f"{name}=127.0.0.1:{port}" for name, port in peers.items())
        flags = ("--initial-cluster", listed, "--cores", "1", "--default-engine", "memory")
        self.nodes = [Node(folder, name, port, *flags) for name, port in peers.items()]
        for node in self.nodes:
            node.port = free_ports(1)[0]
        addresses = [f"127.0.0.1:{node.port}" for node in self.nodes]
        self.facts: dict[str, Any] = {"node": addresses, "nodes": ",".join(addresses), "password": PASSWORD}
        self.facts["nobody"] = f"127.0.0.1:{free_ports(1)[0]}"
        self.kills = 0
        self._folder = folder
        self._one_down = threading.Lock()

    def start(self) -> None:
        for node in self.nodes:
            node.spawn()
        for node in self.nodes:
            node.wait_ready()
        self._secure()
        self._forget_history()

    def stop(self) -> None:
        for node in self.nodes:
            node.kill()

    def ask(self, method: str, target: str, body: Any = None, login: dict[str, str] | None = None) -> Any:
        """Repeats a request on one node after the other, until it succeeds."""
        return self._until(self.nodes, (200, 201), method, target, body, login).json()

    def add_keyspace(self, name: str) -> None:
        self._until(self.nodes, (201, 409), "POST", "/v1/keyspaces", {"name": name, "split_at": ["h", "p"]})

    def empty(self, keyspace: str) -> None:
        while items := self.ask("GET", f"/v1/keys?keyspace={keyspace}&keys_only=true")["keys"]:
            keys = [item.get("key") or {"key_base64": item["key_base64"]} for item in items]
            self.ask("POST", f"/v1/batch/delete?keyspace={keyspace}", {"keys": keys})

    def load_many(self) -> None:
        self.add_keyspace("many")
        for first in range(0, MANY_KEYS, BATCH_KEYS):
            items = [{"key": f"many/{i:06}", "value": "v" * 20} for i in range(first, first + BATCH_KEYS)]
            self.ask("POST", "/v1/batch/put?keyspace=many", {"items": items})

    def wait_ready(self) -> None:
        for node in self.nodes:
            self._until([node], (200,), "GET", "/readyz")

    def kill(self, node: Node) -> None:
        """Returns when the node is back, so that a majority always runs."""
        with self._one_down:
            node.kill()
            self.kills += 1
            time.sleep(DOWN_SECONDS)  # duration: the length of the outage
            node.start()
            self.wait_ready()

    def kill_leaders(self, keyspaces: list[str], stopped: threading.Event) -> None:
        for keyspace in itertools.cycle(keyspaces):
            if leader := leader_of(self.nodes[self.kills % 3:] + self.nodes, keyspace):
                self.kill(leader)
            seen = -1
            while seen != self.kills:  # a kill by a vector counts as this round's
                seen = self.kills
                if stopped.wait(KILL_PAUSE_SECONDS):
                    return

    def _until(self, nodes: list[Node], statuses: tuple[int, ...], *request: Any) -> Any:
        turns = itertools.cycle(nodes)
        node, last = nodes[0], "no node answered"

        def attempt() -> Any:
            nonlocal node, last
            node = next(turns)
            answer = node.http(*request)
            last = f"{answer.status} {answer.data[:500]!r}"
            return answer if answer.status in (*statuses, 400) else None

        with contextlib.suppress(WaitTimeout):
            answer: Any = wait_until(attempt, "a response", PATIENCE_SECONDS, BROKEN_CONNECTION)
            if answer.status in statuses:
                return answer
        raise AssertionError(f"the cluster refuses {request[:2]}: {last}\n{node.log()[-2000:]}")

    def _secure(self) -> None:
        """Logins are judged but not required, since the relays can read only plain connections."""
        self.wait_ready()
        password = self.ask("POST", "/v1/security/enable")["password"]
        admin = basic("admin", password)
        roles = [{"role": "writer", "keyspace": "*", "prefix": "own/"}]
        self.ask("POST", "/v1/security/users", {"name": "shop", "password": PASSWORD, "roles": roles}, admin)
        self.facts["api_key"] = self.ask("POST", "/v1/security/keys", {"name": "job", "roles": roles}, admin)["key"]
        login = ("--user", "admin", "--context", "none", "--endpoints", f"127.0.0.1:{self.nodes[0].http_port}")
        for name, words in {"certs": ("create-client", "shop", *login), "other_certs": ("create-ca",)}.items():
            self.facts[name] = str(self._folder / name)
            subprocess.run(
                [BINARY, "cert", *words, "--dir", self.facts[name]], check=True, stdout=subprocess.DEVNULL,
                env=clean_environment() | {"KVSTORE_PASSWORD": password}, timeout=PATIENCE_SECONDS,
            )  # fmt: skip

    def _forget_history(self) -> None:
        self.ask("POST", "/v1/keyspaces", {"name": "brief", "history": "1s"})
        self.ask("PUT", "/v1/keys/a?keyspace=brief", {"value": "1"})
        position = self.facts["forgotten"] = self.ask("POST", "/v1/snapshot?keyspace=brief")["position"]

        def is_compacted() -> bool:
            target = f"/v1/watch/?keyspace=brief&position={position}"
            behind = [node for node in self.nodes if node.http("HEAD", target).status != 410]
            for node in behind:
                self.ask("PUT", "/v1/keys/a?keyspace=brief", {"value": "2"})
                node.http("POST", "/v1/admin/compact")
            return not behind

        wait_until(is_compacted, "a history of one second to be compacted", PATIENCE_SECONDS)
