"""`changing_names.py RUNNERS REPORT`: every client follows a name whose addresses change.

It must be the first process of new network, mount and process namespaces, where it has an /etc/hosts of its own.
"""

# mypy: allow-untyped-calls
import asyncio
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

from harness.client_runner import Runner
from harness.server import Server

NAME = "db.test"
KEY = b"where".hex()
# Clients look a name up again after 30 s at the latest.
PATIENCE_SECONDS = 100


class Node(Server):
    """A cluster of its own, whose one key tells its address."""

    def __init__(self, folder: pathlib.Path, address: str) -> None:
        super().__init__(tempfile.mkdtemp(dir=folder), "--cores", "1")
        self.address = address
        assert self.start().http("PUT", "/v1/keys/where", {"value": address}).status == 201

    def command(self, *more: str) -> list[str]:
        words: list[str] = super().command(*more)
        words[words.index("--grpc-addr") + 1] = f"{self.address}:9090"
        return words


async def reaches(runner: Runner, client: str, node: Node) -> bool:
    begin = time.monotonic()
    while time.monotonic() < begin + PATIENCE_SECONDS:
        answer = await runner.ask({"do": "get", "client": client, "key": KEY}, PATIENCE_SECONDS)
        if answer.get("record", {}).get("value") == node.address.encode().hex():
            print(f"ok {runner.name}, discover={client}: {node.address} after {time.monotonic() - begin:.1f} s")
            return True
        await asyncio.sleep(0.2)
    print(f"{runner.name}, discover={client}: {answer}")
    return False


async def play(folder: pathlib.Path, commands: dict[str, list[str]]) -> dict[str, bool]:
    """Returns: whether each check has passed."""
    first, second, third = (Node(folder, f"127.0.0.{number}") for number in (2, 3, 4))
    runners = [await Runner.start(name, command, None) for name, command in commands.items()]
    verdicts: dict[str, bool] = {}

    def point_to(*nodes: Node) -> None:
        (folder / "hosts").write_text("".join(f"{node.address} {NAME}\n" for node in nodes))

    async def expect(what: str, node: Node, *clients: str) -> None:
        checks = {f"{r.name}, discover={c}: {what}": reaches(r, c, node) for r in runners for c in clients}
        verdicts.update(zip(checks, await asyncio.gather(*checks.values()), strict=True))

    for runner in runners:
        for each in ("on", "off"):
            await runner.ask({"do": "open", "as": each, "url": f"kvstore://{NAME}?discover={each}"}, PATIENCE_SECONDS)
            answer = await runner.ask({"do": "get", "client": each, "key": KEY, "timeout_ms": 300}, PATIENCE_SECONDS)
            assert "error" in answer, answer
    point_to(first)
    await expect("a name that was unknown", first, "on", "off")
    point_to(second)
    first.kill()
    await expect("a name that has left a dead node", second, "on", "off")
    point_to(second, third)
    await expect("a further address of a name", third, "on")
    for runner in runners:
        for each in ("on", "off"):
            await runner.ask({"do": "close", "client": each}, PATIENCE_SECONDS)
        verdicts[f"{runner.name} leaves nothing behind"] = await runner.stop() == 0
    second.kill()
    third.kill()
    return verdicts


def main(commands: str, report: str) -> None:
    assert os.getpid() == 1, "start it by ./dev clients names"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory(prefix="kvstore-names-", ignore_cleanup_errors=True) as name:
        folder = pathlib.Path(name)
        for file, text in {"hosts": "", "resolv.conf": "nameserver 127.0.0.1\n"}.items():
            (folder / file).write_text(text)
            subprocess.run(["mount", "--bind", folder / file, f"/etc/{file}"], check=True)
        verdicts = asyncio.run(play(folder, json.loads(commands)))
    failed = [check for check, has_passed in verdicts.items() if not has_passed]
    pathlib.Path(report).write_text(json.dumps({"passed": sum(verdicts.values()), "failed": failed, "skipped": []}))


if __name__ == "__main__":
    main(*sys.argv[1:])
