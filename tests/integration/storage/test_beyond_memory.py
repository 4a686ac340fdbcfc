"""The default engine with more data than memory: kills during cuts, and failing syncs.

KVSTORE_TRIAL_SECONDS=7200 makes the crash trial as long as a release wants it.
"""

import contextlib
import os
import pathlib
import random
import subprocess
import threading
import time
import unittest

from harness.server import Redis, RedisError, Server, ServerTestCase
from harness.waiting import TIMEOUT_SECONDS, assert_eventually

SMALL = ("--lsm-memory-bytes", "2MiB", "--wal-segment-bytes", "1MiB")
TRIAL_SECONDS = float(os.environ.get("KVSTORE_TRIAL_SECONDS", "8"))
KEYS = 12_000
STEP_KEYS = 40
# About twice the memory budget. A busy machine takes longer than TRIAL_SECONDS for them.
STEPS_MIN = 300

Rows = dict[bytes, bytes]


def changes_of(seed: int, step: int) -> tuple[bool, list[tuple[bytes, bytes | None]]]:
    """Whether a step flushes the database first, and what it then sets and deletes."""
    dice = random.Random(seed * 1_000_003 + step)
    keys = (b"key%06d" % dice.randrange(KEYS) for _ in range(STEP_KEYS))
    changes = [(key, None if dice.random() < 0.1 else dice.randbytes(dice.randrange(40, 600))) for key in keys]
    return dice.random() < 0.0005, changes


def commands_of(seed: int, step: int) -> list[tuple[bytes | str, ...]]:
    flushes, changes = changes_of(seed, step)
    commands: list[tuple[bytes | str, ...]] = [("MULTI",), *([("FLUSHDB",)] if flushes else [])]
    for key, value in changes:
        lifetime = ("EX", "100000") if value and value[0] < 32 else ()
        commands.append(("DEL", key) if value is None else ("SET", key, value, *lifetime))
    return [*commands, ("SET", "step", str(step)), ("EXEC",)]


class Trial:
    """Writes numbered transactions. The state of a node is right if it is that after one of them."""

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.rows: Rows = {}
        self.step = self.acknowledged = 0

    def write(self, server: Server, steps: int = 10**9) -> None:
        """Ends early when the server goes or refuses."""
        with contextlib.suppress(OSError, EOFError, RedisError), server.redis() as client:
            for step in range(self.acknowledged + 1, self.acknowledged + 1 + steps):
                if not isinstance(client.pipeline(commands_of(self.seed, step))[-1], list):
                    return
                self.acknowledged = step

    def check(self, test: unittest.TestCase, server: Server) -> None:
        with server.redis() as client:
            found = int(client("GET", "step") or 0)
            test.assertIn(found - self.acknowledged, (0, 1), f"seed {self.seed}")
            for step in range(self.step + 1, found + 1):
                flushes, changes = changes_of(self.seed, step)
                if flushes:
                    self.rows = {}
                for key, value in changes:
                    if value is None:
                        self.rows.pop(key, None)
                    else:
                        self.rows[key] = value
            self.step = self.acknowledged = found
            keys = sorted(client.scan_all("key*"))
            test.assertEqual(keys, sorted(self.rows), f"seed {self.seed}, step {found}")
            for first in range(0, len(keys), 500):
                some = keys[first:first + 500]
                test.assertTrue(client("MGET", *some) == [self.rows[key] for key in some], f"seed {self.seed}")


def load(client: Redis, count: int, size: int) -> None:
    for first in range(0, count, 500):
        client("MSET", *(word for i in range(first, first + 500) for word in (f"key{i:07}", b"%*d" % (size, i))))


class BeyondMemory(ServerTestCase):
    def test_kills_at_any_moment_of_cuts_and_starts_lose_nothing(self) -> None:
        trial = Trial(int(os.environ.get("KVSTORE_SEED", random.randrange(10**6))))
        dice = random.Random(trial.seed)
        engine = "memory" if trial.seed % 4 == 3 else "lsm"
        server = self.started(*SMALL, "--default-history", "5s", "--default-engine", engine)
        end, kills = time.monotonic() + TRIAL_SECONDS, 0
        while time.monotonic() < end + (TIMEOUT_SECONDS if trial.step < STEPS_MIN else 0):
            writer = threading.Thread(target=trial.write, args=(server,))
            writer.start()
            time.sleep(dice.uniform(0.1, 1.8))  # duration: the kill comes at a random moment of the load
            server.kill()
            writer.join()
            while dice.random() < 0.3:
                server.spawn()
                time.sleep(dice.uniform(0, 0.15))  # duration: the kill comes at a random moment of the start
                server.kill()
            trial.check(self, server.start())
            kills += 1
        print(f"seed {trial.seed}: {server.starts - 1} kills, {kills} of them under load, {trial.step} transactions")
        self.assertTrue(list(server.data_dir.glob("shards/16/engine/*.sst")))

    # RocksDB removes the tables of an ingestion that fails, although its manifest may name them.
    def test_a_manifest_that_cannot_be_synced_loses_nothing(self) -> None:
        for error in ("EIO", "ENOSPC"):
            server = self.started(*SMALL, data_dir=self.folder / error)
            trial = Trial(1)
            trial.write(server, 60)
            manifest = max(server.data_dir.glob("shards/16/engine/MANIFEST-*"))
            with subprocess.Popen(
                ["strace", "-f", "-p", str(server.process.pid), "-P", manifest, "-o", self.folder / "calls",
                 "-e", "trace=fsync,fdatasync", "-e", f"inject=fsync,fdatasync:error={error}"],
                stderr=subprocess.PIPE, text=True,
            ) as tracer:  # fmt: skip
                assert tracer.stderr is not None
                if "attached" not in tracer.stderr.readline():
                    self.skipTest("this process may not trace another")
                trial.write(server, 3)
                server.http("POST", "/v1/admin/save")
                server.kill()
            self.assertIn("INJECTED", (self.folder / "calls").read_text())
            trial.check(self, server.start())
            trial.write(server, 60)
            trial.check(self, server.restart_after_kill())
            server.kill()

    def test_a_small_shard_keeps_few_files_and_frees_what_was_deleted(self) -> None:
        server = self.started("--default-history", "0")

        def check_few_and_small() -> bool:
            sizes = {file.name: file.stat().st_size for file in server.data_dir.glob("shards/16/engine/*.sst")}
            self.assertTrue(len(sizes) <= 4 and sum(sizes.values()) <= 100_000, sizes)
            return True

        def expect_few_and_small() -> None:
            assert_eventually(check_few_and_small, "few and small tables", ignore=(FileNotFoundError, AssertionError))

        with server.redis() as client:
            for number in range(12):
                client.pipeline([("SET", "a", number), ("SAVE",)])
            expect_few_and_small()
            self.assertEqual(server.http("POST", "/v1/admin/compact").status, 200)
            client.pipeline([*(("SET", key, os.urandom(1000)) for key in range(5000)), ("SAVE",)])
            self.assertEqual(client.pipeline([("DEL", *range(5000)), ("SAVE",)]), [5000, "OK"])
            expect_few_and_small()

    def test_compaction_threads_grow_with_the_cores(self) -> None:
        for cores, expected in ((1, 1), (8, 4)):
            server = self.started("--cores", str(cores))
            names = [path.read_text() for path in pathlib.Path(f"/proc/{server.process.pid}/task").glob("*/comm")]
            self.assertEqual(sum(name.startswith("rocksdb:low") for name in names), expected, names)
            server.kill()

    def test_a_command_that_reads_many_cold_keys_and_writes_none_keeps_the_cache(self) -> None:
        server = self.started("--lsm-memory-bytes", "8MiB", "--default-history", "0")
        with server.redis() as client:
            load(client, 20_000, 1500)
            client("SAVE")
            self.assertEqual(client("MSETNX", *(word for i in range(20_000) for word in (f"key{i:07}", ""))), 0)
        time.sleep(1.5)  # duration: rows are trimmed once a second, and these must stay
        self.assertGreater(server.http("GET", "/v1/status").json()["shards"][-1]["memory_bytes"], 4 << 20)

    def test_thirty_times_the_budget_is_written_and_read_in_little_memory(self) -> None:
        server = self.started(*SMALL, "--default-history", "0")
        with server.redis() as client:
            load(client, 30_000, 2000)
            self.assertEqual(client("GET", "key0000007"), b"%2000d" % 7)
            self.assertEqual(len(client.scan_all("*")), 30_000)
            replies = client.pipeline([c for i in range(500) for c in (("GET", f"key{i:07}"), ("DEL", f"key{i:07}"))])
        self.assertEqual(replies, [reply for i in range(500) for reply in (b"%2000d" % i, 1)])
        shards = server.http("GET", "/v1/status").json()["shards"]
        self.assertLess(sum(shard["memory_bytes"] for shard in shards), 16 << 20)

    def test_small_commands_that_write_much_keep_to_the_budget(self) -> None:
        server = self.started(*SMALL, "--default-history", "0")
        with server.redis() as client:
            client("SET", "large", b"x" * (1 << 20))
            self.assertEqual(client.pipeline([("COPY", "large", f"copy{i}") for i in range(500)]), [1] * 500)
        status = pathlib.Path(f"/proc/{server.process.pid}/status").read_text()
        self.assertLess(int(status.split("VmHWM:")[1].split()[0]) >> 10, 300, "MiB")


if __name__ == "__main__":
    unittest.main()
