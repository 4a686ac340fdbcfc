"""Takes the steps of one vector with one runner."""

import asyncio
import itertools
import json
import sys
import time
from collections.abc import Awaitable, Iterable
from typing import Any

from fault_proxy import Network
from harness.client_runner import Runner
from harness.vector_values import difference, expand
from vector_cluster import Cluster

Step = dict[str, Any]

TIMEOUT_MS = 40_000
# How late an answer may be on a busy machine. It is less than the clients' default timeout.
SLACK_SECONDS = 4
EVENTUALLY_SECONDS = 30
FOR_THE_HARNESS = {"expect", "save", "eventually", "other_language"}
NAMING_FIELDS = ("as", "client", "handle", "lease")
ERRORS = """NotFound Conflict Unavailable DeadlineExceeded UnknownOutcome Unauthenticated PermissionDenied
InvalidArgument TooLarge Busy Compacted LeaseLost Closed Unsupported Internal""".split()
CODES = {name: f"KVSTORE-{number}" for number, name in enumerate(ERRORS, 1001)} | {"ReadOnly": "KVSTORE-1017"}
PLAYS = itertools.count()


async def all_of(work: Iterable[Awaitable[None]]) -> None:
    """Lets all of it end before a failure is raised, so that nothing runs into the next vector."""
    for outcome in await asyncio.gather(*work, return_exceptions=True):
        if outcome is not None:
            raise outcome


class Play:
    """A step that fails raises AssertionError."""

    def __init__(self, cluster: Cluster, runner: Runner, other: Runner, keyspace: str) -> None:
        self._cluster = cluster
        self._runner = runner
        self._other = other
        self._number = next(PLAYS)
        self._network = Network()
        self._names = cluster.facts | {"keyspace": keyspace}
        self._endings: dict[str, tuple[Runner, Step]] = {}
        self._early_errors: dict[str, Step] = {}

    async def run(self, steps: list[Step]) -> None:
        await self._network.start([node.port for node in self._cluster.nodes])
        path = f"/{self._names['keyspace']}?discover=off&timeout={TIMEOUT_MS}ms"
        relays = ",".join(self._network.addresses)
        self._names |= {"relay": self._network.addresses, "relays": relays, "path": path}
        try:
            await self._take({"do": "open", "as": "main", "url": "kvstore://${relays}${path}"}, 0)
            await self._take({"do": "open", "as": "direct", "url": "kvstore://${nodes}${path}"}, 0)
            try:
                await self._take_all(steps, 0)
            finally:
                self._network.heal()
                for runner, ending in reversed(self._endings.values()):
                    await runner.ask(ending, TIMEOUT_MS / 1000 + SLACK_SECONDS)
            await self._take({"count": "connections", "expect": 0, "eventually": True}, 0)
        finally:
            await self._network.stop()

    async def _take_all(self, steps: list[Step], i: int) -> None:
        for step in steps:
            if "together" in step:
                await all_of(self._take_all(each, i) for each in step["together"])
            elif "at_once" in step:
                await all_of(self._take_all(step["steps"], each) for each in range(step["at_once"]))
            elif "in_turn" in step:
                for each in range(step["in_turn"]):
                    await self._take_all(step["steps"], each)
            else:
                await self._take(step, i)

    async def _take(self, written: Step, i: int) -> None:
        step = await asyncio.to_thread(expand, written, self._names | {"i": i})
        end = time.monotonic() + (EVENTUALLY_SECONDS if step.get("eventually") else 0)
        try:
            while wrong := difference(step.get("expect", {}), answer := await self._answer(step)):
                assert time.monotonic() < end, wrong
                await asyncio.sleep(0.1)
        except AssertionError as error:
            raise AssertionError(f"{error}\n    in {json.dumps(written):.300}") from None
        if "save" in step:
            self._names[step["save"]] = answer

    async def _answer(self, step: Step) -> Any:
        network, marker = self._network, step.get("with", "").encode()
        match step:
            case {"do": _}:
                return await self._call(step)
            case {"count": "connections"}:
                return len(network.connections)
            case {"count": "streams"}:
                return network.open_streams(marker)
            case {"count": "requests"}:
                return len(network.nodes_sent(marker))
            case {"count": "faults"}:
                return network.struck
            case {"sleep_ms": pause}:
                await asyncio.sleep(pause / 1000)
            case {"fault": "kill"}:
                await asyncio.to_thread(self._cluster.kill, self._cluster.nodes[network.nodes_sent(marker)[-1]])
            case {"fault": "cut"}:
                network.cut()
                network.heal()
            case {"fault": "heal"}:
                network.heal()
            case {"fault": "hold" | "stall" | "garbage" | "bad-message" | "lose-answer" | "older" | "newer"}:
                network.set_fault(step["fault"], step.get("nodes", [0, 1, 2]), marker, step.get("times", sys.maxsize))
            case _:
                raise AssertionError("the harness knows no such step")
        return {}

    async def _call(self, step: Step) -> Step:
        runner, action = self._other if step.get("other_language") else self._runner, step["do"]
        request = {name: value for name, value in step.items() if name not in FOR_THE_HARNESS}
        if action != "open" and "handle" not in request:
            request = {"client": "main", "timeout_ms": TIMEOUT_MS} | request
        request |= {field: f"{request[field]}-{self._number}" for field in NAMING_FIELDS if field in request}
        if action == "next" and request["handle"] in self._early_errors:
            return self._early_errors[request["handle"]]
        allowed_ms = request.get("cancel_ms") or request.get("timeout_ms") or TIMEOUT_MS
        answer = await runner.ask(request, allowed_ms / 1000 + SLACK_SECONDS)
        if error := answer.get("error"):
            assert error not in CODES or answer.get("code") == CODES[error], f"{error} has code {answer.get('code')}"
            if action in ("scan", "watch", "read_feed"):
                self._early_errors[request["as"]] = answer
                return {}
        elif action == "open":
            self._endings[request["as"]] = runner, {"do": "close", "client": request["as"]}
        elif action in ("scan", "watch", "read_feed", "lease", "lock"):
            self._endings[request["as"]] = runner, {"do": "end", "handle": request["as"]}
        elif action == "end":
            self._endings.pop(request["handle"], None)
        return answer
