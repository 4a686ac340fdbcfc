"""Runs the programs of examples/redis-frameworks against any address. tools/external_suites/redis.py installs them."""

import contextlib
import dataclasses
import os
import pathlib
import re
import select
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "examples/redis-frameworks/README.md"
INSTALLED = ROOT / "build/redis-applications"
WAIT_SECONDS = 120
REPORT = re.compile(r"\b(queued|sent|ended) ([\w-]+)$")


@dataclasses.dataclass(frozen=True)
class Queue:
    """The commands of a recipe, as the page shows them."""

    worker: str
    producer: str


QUEUES = {
    "Celery": Queue("celery --app celery_mail worker --concurrency 4", "python celery_mail.py"),
    "RQ": Queue('rq worker --url "$REDIS_URL" mail', "python rq_mail.py"),
    "BullMQ": Queue("node bullmq_mail.mjs work", "node bullmq_mail.mjs"),
    "Sidekiq": Queue("sidekiq --require ./sidekiq_mail.rb", "ruby sidekiq_mail.rb"),
    "Redisson": Queue("java RedissonMail work", "java RedissonMail"),
}
SPRING_SESSION = "java visits.Visits --server.address=127.0.0.1 --server.port=$PORT"


class Programs(contextlib.ExitStack):
    """Running programs, and what they have reported. Closing it ends them."""

    def __init__(self) -> None:
        super().__init__()
        self.reports: dict[str, list[str]] = {"queued": [], "sent": [], "ended": []}
        self.other_lines: list[str] = []
        # By the descriptor of a program's output: its command, and its unfinished line.
        self.commands: dict[int, str] = {}
        self.rests: dict[int, str] = {}

    def start(self, command: str, url: str, **variables: str) -> int:
        """Returns: the descriptor of its input."""
        variables |= {
            "REDIS_URL": url,
            "PATH": f"{INSTALLED}/bin:{os.environ['PATH']}",
            "PYTHONUNBUFFERED": "1",
            "CLASSPATH": f".:{INSTALLED}/jars/*",
            # These halve the CPU time of a short run.
            "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
        }
        process = subprocess.Popen(
            ["sh", "-c", f"exec {command}"], cwd=INSTALLED / "recipes", env=os.environ | variables,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )  # fmt: skip
        self.enter_context(process)
        self.callback(process.kill)
        assert process.stdin and process.stdout
        self.commands[process.stdout.fileno()] = command
        return process.stdin.fileno()

    def read_until(self, check: Callable[[], object], what: str) -> None:
        """Fails if a program exits, or after WAIT_SECONDS."""
        end = time.monotonic() + WAIT_SECONDS
        while not check():
            ready = select.select(list(self.commands), [], [], max(0, end - time.monotonic()))[0]
            if time.monotonic() >= end:
                raise self.failure(f"waited {WAIT_SECONDS} s for {what}")
            for output in ready:
                self.read(output)

    def read(self, output: int) -> None:
        text = os.read(output, 1 << 16).decode(errors="replace")
        if not text:
            self.on_exit(output)
        *lines, self.rests[output] = (self.rests.get(output, "") + text).split("\n")
        for line in lines:
            if report := REPORT.search(line):
                self.reports[report[1]].append(report[2])
            else:
                self.other_lines.append(line)

    def on_exit(self, output: int) -> None:
        raise self.failure(f"`{self.commands[output]}` has exited")

    def failure(self, message: str) -> AssertionError:
        waiting = sorted(set(self.reports["queued"]) - set(self.reports["sent"]))
        lines = [f"{message}; jobs that were acknowledged and have not run: {waiting}", *self.other_lines[-60:]]
        return AssertionError("\n".join(lines))


class RunningQueue(Programs):
    """A worker and its producers. Jobs are numbered from 0."""

    def __init__(self, queue: Queue, worker_url: str, producer_urls: Sequence[str]) -> None:
        super().__init__()
        self.start(queue.worker, worker_url)
        self.inputs = [self.start(queue.producer, url) for url in producer_urls]
        self.count = 0

    def submit(self, count: int, unfinished_max: int) -> Iterator[int]:
        """Yields after it has handed each job to a producer, and ends when all are acknowledged and have run."""
        queued, sent = self.reports["queued"], self.reports["sent"]
        for index in range(count):
            self.read_until(lambda: self.count - len(sent) < unfinished_max, "a job to run")
            os.write(self.inputs[self.count % len(self.inputs)], b"%d\n" % self.count)
            self.count += 1
            yield index
        self.read_until(lambda: min(len(queued), len(sent)) >= self.count, "the last jobs to run")

    def run(self, count: int, unfinished_max: int) -> None:
        for _ in self.submit(count, unfinished_max):
            pass
