"""The process of one library's runner."""

# mypy: allow-untyped-calls
import asyncio
import itertools
import json
from typing import Any

from harness.server import clean_environment

LINE_BYTES_MAX = 70_000_000
EXIT_SECONDS = 30


class Runner:
    def __init__(self, name: str, process: asyncio.subprocess.Process) -> None:
        assert process.stdin and process.stdout
        self.name = name
        self._process = process
        self._input = process.stdin
        self._numbers = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[dict[str, Any]]] = {}
        self._reading = asyncio.create_task(self._read(process.stdout))

    @classmethod
    async def start(cls, name: str, command: list[str], nobody: str | None) -> "Runner":
        """Names `nobody` as the HTTP proxy, which clients must not use for loopback."""
        env = {key: value for key, value in clean_environment().items() if not key.lower().endswith("_proxy")}
        env |= dict.fromkeys(("http_proxy", "https_proxy") if nobody else (), f"http://{nobody}")
        env["GRPC_VERBOSITY"] = "NONE"
        pipe = asyncio.subprocess.PIPE
        process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, env=env, limit=LINE_BYTES_MAX)
        return cls(name, process)

    async def ask(self, request: dict[str, Any], seconds: float) -> dict[str, Any]:
        assert not self._reading.done(), "the runner has ended"
        number = next(self._numbers)
        answer = self._waiting[number] = asyncio.Future[dict[str, Any]]()
        self._input.write(json.dumps({"id": number, **request}).encode() + b"\n")
        await asyncio.wait([answer], timeout=seconds)
        assert answer.done(), f"the call hangs: no answer after {seconds:.1f} s"
        return answer.result()

    async def stop(self) -> int:
        """Returns: its exit code."""
        self._input.close()
        try:
            await asyncio.wait_for(self._process.wait(), EXIT_SECONDS)
        except TimeoutError:
            self._process.kill()
        await self._reading
        return await self._process.wait()

    async def _read(self, output: asyncio.StreamReader) -> None:
        why = "the runner has ended"
        try:
            async for line in output:
                answer = json.loads(line)
                self._waiting.pop(answer["id"]).set_result(answer)
        except (ValueError, KeyError) as error:
            why = f"the runner wrote something that is no answer: {error!r}"
        for waiting in self._waiting.values():
            waiting.set_result({"error": "Crash", "message": why})
