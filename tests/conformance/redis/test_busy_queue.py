"""The disk use of a node with a busy queue stays bounded, with the default history and continuous backups.

KVSTORE_QUEUE_SECONDS=3600 runs it for an hour on a node with default settings. Run this file directly then, because
./dev ends a script after 20 minutes. A shorter run lowers the node's limits, so that it reaches them.
"""

import contextlib
import os
import random
import time
import unittest

from harness.backups import BackupTestCase
from harness.server import RedisError

SECONDS = int(os.environ.get("KVSTORE_QUEUE_SECONDS", "30"))
# The first third of a run must fill the history, which lasts ten minutes.
DEFAULTS_SECONDS_MIN = 1800
LOW_LIMITS = ("--history-bytes-max", "16MiB", "--wal-segment-bytes", "1MiB", "--backup-interval", "200ms",
              "--snapshot-interval", "2")  # fmt: skip
JOB_BYTES = 2000
JOBS_PER_BATCH = 50
BATCHES_PER_SECOND = 10
BACKLOG = 100


def bytes_under(folder):
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += os.stat(os.path.join(parent, name)).st_size
    return total


class BusyQueue(BackupTestCase):
    def test_its_disk_use_stops_growing(self):
        node = self.started(*(() if SECONDS >= DEFAULTS_SECONDS_MIN else LOW_LIMITS))
        self.follow(node)
        redis = self.enterContext(node.redis(timeout=120))
        # Random, so that compression cannot hide a leak.
        chance = random.Random(1)
        redis("LPUSH", "waiting", *(chance.randbytes(JOB_BYTES) for _ in range(BACKLOG)))

        sizes, began = [], time.monotonic()
        for batch in range(SECONDS * BATCHES_PER_SECOND):
            due = began + batch / BATCHES_PER_SECOND
            time.sleep(max(0, due - time.monotonic()))  # duration: jobs arrive at a fixed rate
            self.run_jobs(redis, [chance.randbytes(JOB_BYTES) for _ in range(JOBS_PER_BATCH)])
            sizes.append(bytes_under(node.data_dir))
        self.wait_archived(node)

        third = len(sizes) // 3
        job_bytes = third * JOBS_PER_BATCH * JOB_BYTES
        middle, last, repository = max(sizes[third:-third]), max(sizes[-third:]), bytes_under(self.place)
        print(f"bytes of jobs in each third: {job_bytes:,}; node: {middle:,}, then {last:,}; backups: {repository:,}")
        self.assertEqual([redis("LLEN", "waiting"), redis("DBSIZE")], [BACKLOG, 1])
        self.assertLess(last - middle, job_bytes / 2)
        # The repository holds every write until its backup expires, but should store a job about once.
        self.assertLess(repository, 2 * 3 * job_bytes)
        self.assertIn("no gap", self.cli(node, "backup", "list"))

    def run_jobs(self, redis, jobs):
        replies = redis.pipeline([
            *(("LPUSH", "waiting", job) for job in jobs),
            *[("LMOVE", "waiting", "running", "RIGHT", "LEFT")] * len(jobs),
            *[("RPOP", "running")] * len(jobs),
        ])  # fmt: skip
        self.assertEqual([reply for reply in replies if reply is None or isinstance(reply, RedisError)], [])


if __name__ == "__main__":
    unittest.main()
