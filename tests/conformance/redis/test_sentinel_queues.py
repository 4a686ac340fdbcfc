"""Celery, BullMQ and Sidekiq in Sentinel mode while the entry node is killed. `./dev ci redis` runs them.

A producer queues a job for each line of its input, retries it after an error, and then prints `queued N`. A worker
prints `sent N`, but not while the file HOLD_FILE exists.

Celery and Sidekiq take a job with BRPOP. If the server dies between the pop and its reply, that job is gone, on Redis
too. So a kill loses nothing only while no pop is in flight, and otherwise at most one job for each popping connection.

A worker of Celery 5.7 sometimes crashes while it closes a broken connection, on Redis too. So it is restarted,
as a supervisor would.

    KVSTORE_LONG=1     also on Redis with real Sentinels
"""

import dataclasses
import os
import unittest

from harness.redis_failover import SOURCES, Nodes, RealSentinels
from harness.redis_frameworks import INSTALLED, Programs
from harness.server import ServerTestCase
from harness.waiting import wait_until

JOBS = 200


@dataclasses.dataclass(frozen=True)
class Framework:
    worker: str
    producer: str
    waiting_list: str
    jobs_held: int  # by a worker that finishes none
    unsafe_pops: int


CELERY = Framework("celery --app celery_jobs worker --concurrency 2", "python -m celery_jobs", "celery", 8, 1)
BULLMQ_PROGRAM = f"node {INSTALLED}/js/failover_jobs.mjs"
BULLMQ = Framework(f"{BULLMQ_PROGRAM} work", BULLMQ_PROGRAM, "bull:mail:wait", 2, 0)
SIDEKIQ_FILE = SOURCES / "sidekiq_jobs.rb"
SIDEKIQ = Framework(f"sidekiq --concurrency 2 --require {SIDEKIQ_FILE}", f"ruby {SIDEKIQ_FILE}", "queue:default", 2, 2)


class SupervisedPrograms(Programs):
    def __init__(self, worker, variables):
        super().__init__()
        self.worker, self.variables = worker, variables

    def start_worker(self):
        self.start(self.worker, "", **self.variables)

    def on_exit(self, output):
        if self.commands[output] != self.worker or self.worker != CELERY.worker:
            super().on_exit(output)
        del self.commands[output]
        self.start_worker()


class Queues(ServerTestCase):
    store_type = Nodes

    def test_celery(self):
        self.check(CELERY)

    def test_bullmq(self):
        self.check(BULLMQ)

    def test_sidekiq(self):
        self.check(SIDEKIQ)

    def check(self, framework):
        self.store = self.enterContext(self.store_type(self.folder))
        self.store.start()
        self.hold_file = self.folder / "hold"
        variables = {"SENTINELS": self.store.sentinels(), "HOLD_FILE": str(self.hold_file), "PYTHONPATH": str(SOURCES)}
        self.programs = self.enterContext(SupervisedPrograms(framework.worker, variables))
        self.programs.start_worker()
        self.input = self.programs.start(framework.producer, "", **variables)
        self.count = 0
        self.submit(10)
        self.wait_sent()

        for kill in (self.kill_with_busy_workers, self.kill_with_blocked_workers, self.kill_with_pops_in_flight):
            entry = self.store.entry()
            kill(framework, entry)
            self.store.restart(entry)

    def kill_with_busy_workers(self, framework, entry):
        """Jobs are running, waiting and being queued."""
        self.hold_file.touch()
        self.submit(20)
        self.wait_queued(self.count)
        waiting = ("LLEN", framework.waiting_list)
        wait_until(lambda: self.store.ask(self.store.ports[entry], *waiting) == 20 - framework.jobs_held, "the worker")
        self.kill_while_queuing(entry)
        self.hold_file.unlink()
        self.wait_sent()

    def kill_with_blocked_workers(self, framework, entry):
        self.store.kill(entry)
        self.submit(20)
        self.wait_sent()

    def kill_with_pops_in_flight(self, framework, entry):
        self.kill_while_queuing(entry)
        self.wait_sent(lost_max=framework.unsafe_pops)
        self.submit(10)
        self.programs.read_until(lambda: max(self.unsent(), default=0) < self.count - 10, "later jobs to run")
        print(f"{self.id()}: {len(self.unsent())} of {JOBS} jobs had not run after a kill with pops in flight")

    def kill_while_queuing(self, entry):
        self.submit(JOBS // 2)
        self.wait_queued(self.count - JOBS // 4)
        self.store.kill(entry)
        self.submit(JOBS // 2)

    def submit(self, count):
        os.write(self.input, b"".join(b"%d\n" % number for number in range(self.count, self.count + count)))
        self.count += count

    def unsent(self):
        return set(range(self.count)) - set(map(int, self.programs.reports["sent"]))

    def wait_queued(self, count):
        self.programs.read_until(lambda: len(self.programs.reports["queued"]) >= count, f"{count} jobs to be queued")

    def wait_sent(self, lost_max=0):
        self.wait_queued(self.count)
        self.programs.read_until(lambda: len(self.unsent()) <= lost_max, "the acknowledged jobs to run")


if os.environ.get("KVSTORE_LONG"):

    class OnRedis(Queues):
        store_type = RealSentinels


if __name__ == "__main__":
    unittest.main()
