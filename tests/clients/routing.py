"""`routing.py RUNNERS REPORT`: every client sends keys to their leaders, in a cluster of five nodes.

Clients reach each node through a relay, which records where their requests go.
"""

# mypy: allow-untyped-calls
import asyncio
import itertools
import json
import pathlib
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

from fault_proxy import Network
from harness.client_runner import Runner
from harness.cluster import free_ports, shard_records, status, wait_settled
from harness.server import BROKEN_CONNECTION
from harness.vector_values import expand
from harness.waiting import wait_until
from vector_cluster import PATIENCE_SECONDS, Node
from vector_play import Step, all_of

NODE_COUNT = 5
# One in each shard of the keyspace `wide`.
PREFIXES = "abcde"
ROUNDS = itertools.count()


def gets(key: str) -> list[Step]:
    return [{"do": "get", "key": key}] * 3


def weak_gets(key: str) -> list[Step]:
    return [get | {"consistency": "eventual"} for get in gets(key)]


def writes(key: str) -> list[Step]:
    put: Step = {"do": "put", "key": key, "value": "1"}
    return [put, {"do": "delete", "key": key}, {"do": "increment", "key": key, "by": "1"}]


def several(key: str) -> list[Step]:
    ops = [*writes(key), *gets(key + "x")]
    return [{"do": "batch", "ops": ops}, {"do": "execute", "if": [], "then": ops, "else": []}]


class Trial:
    """Nodes are named by their index. A check fails at the first error that a client returns."""

    def __init__(self) -> None:
        self.network = Network()
        self.nodes: list[Node] = []
        self.runners: list[Runner] = []
        self.verdicts: dict[str, bool] = {}
        self._indexes: dict[int, int] = {}

    async def start(self, folder: pathlib.Path) -> None:
        ports, peers = free_ports(NODE_COUNT), free_ports(NODE_COUNT)
        await self.network.start(ports)
        listed = ",".join(f"n{i}=127.0.0.1:{port}" for i, port in enumerate(peers))
        for i, relay in enumerate(self.network.addresses):
            flags = ("--initial-cluster", listed, "--cores", "2", "--advertise-grpc", relay, "--zone", f"z{i}")
            self.nodes.append(node := Node(folder, f"n{i}", peers[i], *flags))
            node.port = ports[i]
            node.spawn()
        for i, node in enumerate(self.nodes):
            node.wait_ready()
            self._indexes[status(node)["node_number"]] = i
        wait_settled(*self.nodes)
        await self.post("/v1/keyspaces", {"name": "wide", "split_at": list(PREFIXES[1:]), "split": "auto"})

    async def post(self, target: str, body: Step) -> None:
        def is_done() -> bool:
            return self.nodes[0].http("POST", target, body).status in (200, 201, 409)

        await asyncio.to_thread(lambda: wait_until(is_done, target, PATIENCE_SECONDS, BROKEN_CONNECTION))

    def shard(self, key: str, keyspace: str = "wide") -> Any:
        shards = [each for each in shard_records(self.nodes[0]) if each["keyspace"] == keyspace]
        return max((each for each in shards if each["start"] <= key), key=lambda each: str(each["start"]))

    def leader(self, key: str, keyspace: str = "wide") -> set[int]:
        return {self._indexes.get(self.shard(key, keyspace)["leader"], -1)}

    def replicas(self, key: str, keyspace: str = "wide") -> set[int]:
        return {self._indexes[each] for each in self.shard(key, keyspace)["voters"]}

    async def move_leader(self, key: str) -> int:
        """Returns: the new leader, which is not node 0."""

        def try_moving() -> int:
            # The balancer may move replicas meanwhile, so each try chooses again.
            heir = max(self.replicas(key) - self.leader(key))
            target = f"/v1/cluster/shards/{self.shard(key)['id']}/leader?wait=5s"
            return heir if self.nodes[0].http("POST", target, {"node": f"n{heir}"}).status == 200 else 0

        return await asyncio.to_thread(lambda: wait_until(try_moving, "a leader", PATIENCE_SECONDS, BROKEN_CONNECTION))

    async def call(self, runner: Runner, request: Step) -> None:
        answer = await runner.ask(expand(request | {"timeout_ms": 30_000}, {}), PATIENCE_SECONDS)
        assert not answer.get("error"), answer

    async def expect(
        self, what: str, client: str, calls: Callable[[str], list[Step]], wanted: Callable[[str], set[int]],
        prefixes: str = PREFIXES,
    ) -> None:  # fmt: skip
        """Makes concurrent calls until, over some rounds, those of each prefix reach exactly the wanted nodes."""

        async def reach(runner: Runner) -> None:
            end = time.monotonic() + PATIENCE_SECONDS
            while True:
                keys = [f"{prefix}/{next(ROUNDS)}/" for prefix in prefixes]
                for _ in range(12 // len(keys)):
                    await all_of(self.call(runner, call | {"client": client}) for key in keys for call in calls(key))
                seen = [set(self.network.nodes_sent(key.encode())) for key in keys]
                if seen == (right := [await asyncio.to_thread(wanted, key) for key in keys]):
                    return
                assert time.monotonic() < end, f"calls reach {seen}, not {right}"
                await asyncio.sleep(0.4)

        begin = time.monotonic()
        errors = await asyncio.gather(*map(reach, self.runners), return_exceptions=True)
        for runner, error in zip(self.runners, errors, strict=True):
            self.verdicts[f"{runner.name}: {what}"] = error is None
            if error:
                print(f"FAILED {runner.name}: {error!r}")
        print(f"{what}: {time.monotonic() - begin:.1f} s", flush=True)


async def check_all(trial: Trial) -> None:
    first, every = trial.network.addresses[0], ",".join(trial.network.addresses)
    urls = {
        "given": f"{every}/wide?discover=off",
        "discovering": f"{first}/wide",
        "balanced": f"{first}/wide?discover=off",
        "zoned": f"{every}/wide?zone=z1",
        "narrow": f"{every}?discover=off",
    }
    for runner, (name, url) in itertools.product(trial.runners, urls.items()):
        await trial.call(runner, {"do": "open", "as": name, "url": f"kvstore://{url}"})
    expect, leader = trial.expect, trial.leader
    await expect("reads reach leaders", "given", gets, leader)
    await expect("writes reach leaders", "given", writes, leader)
    await expect("batches and transactions reach discovered leaders", "discovering", several, leader)
    await expect("without discovery, only the given address is used", "balanced", gets, lambda _: {0})
    await expect("calls stay in the preferred zone", "zoned", gets, lambda _: {1})
    await expect("weak reads use all replicas", "given", weak_gets, trial.replicas, "a")
    await expect("writes of an only shard reach its leader", "narrow", writes, lambda k: leader(k, "default"), "a")
    await expect("reads of an only shard use all replicas", "narrow", gets, lambda k: trial.replicas(k, "default"), "a")
    await trial.post("/v1/keyspaces/wide/split", {"key": "m"})
    heir = await trial.move_leader("z")
    await expect("calls follow a split and a new leader", "given", gets, leader, "ez")
    trial.nodes[heir].kill()
    await expect("calls leave a dead leader", "given", writes, leader, "z")
    await asyncio.to_thread(trial.nodes[heir].start)
    # If a replica was being moved when the node died, the new one has replaced the dead node's.
    await expect(
        "calls return to a restarted leader", "given", gets, lambda k: {heir} & trial.replicas(k) or leader(k), "z",
    )
    for runner, name in itertools.product(trial.runners, urls):
        await trial.call(runner, {"do": "close", "client": name})


async def play(folder: pathlib.Path, commands: dict[str, list[str]]) -> dict[str, bool]:
    """Returns: whether each check has passed."""
    trial = Trial()
    try:
        await trial.start(folder)
        trial.runners = [await Runner.start(name, command, None) for name, command in commands.items()]
        await check_all(trial)
    finally:
        for runner in trial.runners:
            trial.verdicts[f"{runner.name} leaves nothing behind"] = await runner.stop() == 0
        for node in trial.nodes:
            node.kill()
        await trial.network.stop()
    return trial.verdicts


def main(commands: str, report: str) -> None:
    with tempfile.TemporaryDirectory(prefix="kvstore-routing-") as folder:
        verdicts = asyncio.run(play(pathlib.Path(folder), json.loads(commands)))
    failed = [check for check, has_passed in verdicts.items() if not has_passed]
    pathlib.Path(report).write_text(json.dumps({"passed": sum(verdicts.values()), "failed": failed, "skipped": []}))


if __name__ == "__main__":
    main(*sys.argv[1:])
