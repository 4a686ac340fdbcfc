"""Plays api/vectors/client.json with all runners side by side, on one cluster whose leaders are killed."""

import argparse
import asyncio
import concurrent.futures
import json
import pathlib
import resource
import sys
import tempfile
import threading
import time
from collections.abc import Iterator

from harness.client_runner import Runner
from harness.server import ROOT
from vector_cluster import Cluster
from vector_play import Play, Step

# Vectors mostly wait, so each runner plays several at once, in a keyspace each.
LANES = 3
THREADS = 64


class Trial:
    def __init__(self, cluster: Cluster, runners: list[Runner]) -> None:
        self.passed = 0
        self.failed: list[str] = []
        self._cluster = cluster
        self._runners = runners

    async def run(self, vectors: list[Step], is_calm: bool) -> None:
        keyspaces = [f"{runner.name}-{lane}" for runner in self._runners for lane in range(LANES)]
        await asyncio.gather(*(asyncio.to_thread(self._cluster.add_keyspace, name) for name in keyspaces))
        if any(vector.get("keyspace") == "many" for vector in vectors):
            self._cluster.load_many()
        self._cluster.wait_ready()
        await self._play_phase([vector for vector in vectors if vector.get("calm")])
        stopped = threading.Event()
        killer = asyncio.create_task(
            asyncio.to_thread(self._cluster.kill_leaders, [] if is_calm else keyspaces, stopped)
        )
        try:
            await self._play_phase([vector for vector in vectors if not vector.get("calm")])
        finally:
            stopped.set()
            await killer

    def fail(self, name: str, why: object) -> None:
        self.failed.append(name)
        print(f"FAILED {name}: {why}", flush=True)

    async def _play_phase(self, vectors: list[Step]) -> None:
        await self._play_all([vector for vector in vectors if not vector.get("heavy")])
        # One runner after the other: together they would starve the nodes of CPU time.
        for index, runner in enumerate(self._runners):
            await self._lane(index, f"{runner.name}-0", (vector for vector in vectors if vector.get("heavy")))

    async def _play_all(self, vectors: list[Step]) -> None:
        lanes = []
        for index, runner in enumerate(self._runners):
            queue = reversed(vectors)  # the long ones first
            lanes += [self._lane(index, f"{runner.name}-{lane}", queue) for lane in range(LANES)]
        await asyncio.gather(*lanes)

    async def _lane(self, index: int, keyspace: str, queue: Iterator[Step]) -> None:
        runner, other = self._runners[index], self._runners[index - 1]
        for vector in queue:
            name, begin = f"{runner.name} {vector['id']} ({vector['name']})", time.monotonic()
            try:
                await asyncio.to_thread(self._cluster.empty, keyspace)
                await Play(self._cluster, runner, other, vector.get("keyspace", keyspace)).run(vector["steps"])
            except AssertionError as error:
                self.fail(name, error)
            else:
                self.passed += 1
                print(f"ok {name} in {time.monotonic() - begin:.1f} s", flush=True)


async def play(cluster: Cluster, commands: dict[str, list[str]], vectors: list[Step], is_calm: bool) -> Trial:
    asyncio.get_running_loop().set_default_executor(concurrent.futures.ThreadPoolExecutor(THREADS))
    runners = [await Runner.start(name, command, cluster.facts["nobody"]) for name, command in commands.items()]
    trial = Trial(cluster, runners)
    try:
        await trial.run(vectors, is_calm)
    finally:
        for runner in runners:
            if code := await runner.stop():
                trial.fail(f"{runner.name} leaves nothing behind", f"the runner's exit code is {code}")
    return trial


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runners", type=json.loads, help="their commands by name, as JSON")
    parser.add_argument("report", type=pathlib.Path)
    parser.add_argument("--only", default="")
    parser.add_argument("--calm", action="store_true")
    options = parser.parse_args()
    vectors = {str(each["id"]): each for each in json.loads((ROOT / "api/vectors/client.json").read_text())}
    chosen = options.only.split(",") if options.only else list(vectors)
    if not vectors.keys() >= set(chosen):
        parser.error(f"--only takes numbers from 1 to {len(vectors)}, with commas")
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with tempfile.TemporaryDirectory(prefix="kvstore-vectors-") as folder:
        cluster = Cluster(pathlib.Path(folder))
        try:
            cluster.start()
            trial = asyncio.run(play(cluster, options.runners, [vectors[each] for each in chosen], options.calm))
        finally:
            cluster.stop()
    print(f"{cluster.kills} nodes were killed")
    options.report.write_text(json.dumps({"passed": trial.passed, "failed": trial.failed, "skipped": []}))
    return 1 if trial.failed else 0


if __name__ == "__main__":
    sys.exit(main())
