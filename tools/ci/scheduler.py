"""Runs a graph of jobs, each in a process of its own.

Jobs that compute share one slot for each CPU, and run at a low priority. Jobs that mostly wait,
such as tests of real servers, share four slots for each CPU, and get the CPU when they need it.
Among the jobs that are ready, the one with the longest chain of work after it starts first.
"""

import contextlib
import dataclasses
import functools
import os
import pathlib
import pickle
import re
import signal
import sys
import time
import traceback
from collections.abc import Callable, Sequence
from typing import NoReturn

from common.core import Counts, Failure, say, timeout_factor

WAITING_SLOTS_PER_CPU = 4
COMPUTE_NICENESS = 15
JOB_SECONDS_MAX = 3600
CLEANUP_SECONDS = 10
END_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT)
LOG_LINES_SHOWN = 300
PROGRESS_SECONDS = 20.0
POLL_SECONDS = 0.02


@dataclasses.dataclass
class Job:
    name: str
    suite: str
    # Fails by raising Failure, or through what it returns. None is success without a test to count.
    run: Callable[[], Counts | None]
    # The jobs that must pass first.
    needs: Sequence[str] = ()
    waits: bool = False
    slots: int = 1
    # An estimate, which decides only the order.
    seconds: float = 10
    # Two jobs that name the same lock never run at the same time.
    locks: Sequence[str] = ()
    env: dict[str, str] = dataclasses.field(default_factory=dict)
    # Runs only the given tests again.
    retry: Callable[[list[str]], Counts] | None = None


@dataclasses.dataclass
class Result:
    job: Job
    counts: Counts
    wall_seconds: float = 0
    cpu_seconds: float = 0


# Called as soon as a job ends, and again after its retry.
OnResult = Callable[[Result], None]


def ignore(_: Result) -> None:
    pass


def with_needs(chosen: Sequence[Job], known: Sequence[Job]) -> list[Job]:
    """Returns: `chosen`, and the jobs of `known` that they need."""
    by_name = {job.name: job for job in known}
    found = {job.name: job for job in chosen}
    unread = list(chosen)
    while unread:
        for name in unread.pop().needs:
            if name not in found:
                found[name] = by_name[name]
                unread.append(by_name[name])
    return list(found.values())


def longest_first(jobs: Sequence[Job]) -> list[Job]:
    by_name = {job.name: job for job in jobs}
    assert len(by_name) == len(jobs), "two jobs have the same name"

    @functools.cache
    def chain_seconds(name: str) -> float:
        return by_name[name].seconds + max((chain_seconds(job.name) for job in jobs if name in job.needs), default=0)

    return sorted(jobs, key=lambda job: -chain_seconds(job.name))


def next_job(ready: Sequence[Job], running: Sequence[Job], cpus: int) -> Job | None:
    """The first job of `ready` that may start now. No waiting job overtakes one that needs more slots."""
    held = {lock for job in running for lock in job.locks}
    unlocked = [job for job in ready if held.isdisjoint(job.locks)]
    waiting = next((job for job in unlocked if job.waits), None)
    used = sum(job.slots for job in running if job.waits)
    if waiting and (used == 0 or used + waiting.slots <= cpus * WAITING_SLOTS_PER_CPU):
        return waiting
    if sum(job.slots for job in running if not job.waits) < cpus:
        return next((job for job in unlocked if not job.waits), None)
    return None


def run_jobs(jobs: Sequence[Job], folder: pathlib.Path, cpus: int, on_result: OnResult = ignore) -> list[Result]:
    """Runs every job whose needs passed. Then it retries, one job at a time, the tests that only timed out."""
    timeout_factor()  # A wrong value fails here, and not in every job.
    folder.mkdir(parents=True, exist_ok=True)
    results = run_once(jobs, folder, cpus, on_result)
    for result in results:
        job, counts = result.job, result.counts
        if job.retry and counts.timeouts:
            run = functools.partial(job.retry, list(counts.timeouts.values()))
            [second] = run_once([dataclasses.replace(job, name=f"{job.name} (retry)", run=run, needs=())], folder, cpus)
            if second.counts.passed and not second.counts.failures and not second.counts.skips:
                counts.failures = [failure for failure in counts.failures if failure[0] not in counts.timeouts]
                counts.flaky += counts.timeouts
                counts.passed += second.counts.passed
            else:
                counts.failures += [failure for failure in second.counts.failures if failure not in counts.failures]
            on_result(result)
    return results


def run_once(jobs: Sequence[Job], folder: pathlib.Path, cpus: int, on_result: OnResult = ignore) -> list[Result]:
    pending = longest_first(jobs)
    results: dict[str, Result] = {}
    running: dict[int, tuple[Job, float]] = {}
    # A run without tests that wait has nothing to make room for.
    niceness = COMPUTE_NICENESS if any(job.waits for job in jobs) else 0
    begin = time.monotonic()
    # Jobs inherit these handlers. A signal that the caller ignores, as under nohup, stays ignored.
    handlers = {
        number: signal.signal(number, signal.default_int_handler)
        for number in END_SIGNALS
        if number == signal.SIGTERM or signal.getsignal(number) != signal.SIG_IGN
    }
    try:
        while True:
            passed = {name for name, result in results.items() if not result.counts.failures}
            ready = [job for job in pending if passed.issuperset(job.needs)]
            if job := next_job(ready, [job for job, _ in running.values()], cpus):
                pending.remove(job)
                # A signal must not come between the start of a job and its entry in `running`.
                signal.pthread_sigmask(signal.SIG_BLOCK, END_SIGNALS)
                running[start(job, folder, 0 if job.waits else niceness)] = (job, time.monotonic())
                signal.pthread_sigmask(signal.SIG_UNBLOCK, END_SIGNALS)
            elif running:
                result = finish_one(running, folder)
                results[result.job.name] = result
                on_result(result)
                announce(result, folder, f"[{len(results)}/{len(jobs)} {(time.monotonic() - begin) / 60:4.1f} min]")
            else:
                break
    finally:
        interrupt(list(running))
        for number, handler in handlers.items():
            signal.signal(number, handler)
    assert not pending or len(passed) < len(results), f"{pending[0].name} needs a job that is not in the graph"
    blocked = [Result(job, Counts(skips=[(job.name, "a job that it needs failed")])) for job in pending]
    return [*results.values(), *blocked]


def log_of(job: Job, folder: pathlib.Path) -> pathlib.Path:
    return folder / (re.sub(r"\W+", "-", job.name).strip("-") + ".log")


def start(job: Job, folder: pathlib.Path, niceness: int) -> int:
    """Returns: the id of the job's process, which leads a session of its own."""
    log = log_of(job, folder)
    log.with_suffix(".result").unlink(missing_ok=True)
    if job.seconds >= 60 and not job.waits:
        say(f"{job.name}: started; its output goes to {os.path.relpath(log)}")
    sys.stdout.flush()
    return os.fork() or run_in_child(job, log, niceness)


def run_in_child(job: Job, log: pathlib.Path, niceness: int) -> NoReturn:
    try:
        os.setsid()
        signal.pthread_sigmask(signal.SIG_UNBLOCK, END_SIGNALS)
        os.environ.update(job.env)
        signal.alarm(JOB_SECONDS_MAX * timeout_factor())
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        output = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
        os.dup2(output, 1)
        os.dup2(output, 2)
        sys.stdout = sys.stderr = open(output, "w", buffering=1, encoding="utf-8", errors="replace")
        os.nice(niceness)
        # Linux may share the CPUs among sessions first.
        with contextlib.suppress(OSError):
            pathlib.Path("/proc/self/autogroup").write_text(str(niceness))
        try:
            counts = job.run() or Counts()
        except Failure as failure:
            counts = Counts(failures=[(f"{job.name}: {failure}", "")])
        log.with_suffix(".result").write_bytes(pickle.dumps(counts))
        sys.stdout.flush()
        os._exit(0)
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(1)


def progress_of(job: Job, folder: pathlib.Path) -> str:
    """The job's name, with Ninja's last count of steps if it builds."""
    log = log_of(job, folder)
    steps = re.findall(r"(?m)^\[\d+/\d+\]", log.read_text(errors="replace")) if log.exists() else []
    return " ".join([job.name, *steps[-1:]])


def finish_one(running: dict[int, tuple[Job, float]], folder: pathlib.Path) -> Result:
    """Waits until a job ends, and takes it out of `running`. Shows progress meanwhile."""
    shown = time.monotonic()
    while (ended := os.wait4(-1, os.WNOHANG))[0] not in running:
        time.sleep(POLL_SECONDS)
        if time.monotonic() - shown >= PROGRESS_SECONDS:
            say("running: " + ", ".join(progress_of(job, folder) for job, _ in running.values()))
            shown = time.monotonic()
    pid, status, usage = ended
    job, started = running.pop(pid)
    kill_session(pid)
    code, seconds = os.waitstatus_to_exitcode(status), time.monotonic() - started
    result = log_of(job, folder).with_suffix(".result")
    if code == 0 and result.exists():
        counts = pickle.loads(result.read_bytes())
    else:
        how = f"still running after {seconds:.0f} s" if code == -signal.SIGALRM else f"ended with code {code}"
        counts = Counts(failures=[(f"{job.name}: {how}", "")])
    return Result(job, counts, seconds, usage.ru_utime + usage.ru_stime)


def interrupt(leaders: list[int]) -> None:
    """Ends jobs early. Each gets a moment to remove its temporary folders, which may be in memory."""
    end = time.monotonic() + CLEANUP_SECONDS
    for leader in leaders:
        os.kill(leader, signal.SIGTERM)
    for leader in leaders:
        while time.monotonic() < end and not os.waitid(os.P_PID, leader, os.WEXITED | os.WNOHANG | os.WNOWAIT):
            time.sleep(POLL_SECONDS)
        kill_session(leader)
        os.waitpid(leader, 0)


def kill_session(leader: int) -> None:
    """Ends a job and all that it started."""
    for pid in (int(name) for name in os.listdir("/proc") if name.isdigit()):
        with contextlib.suppress(OSError):
            if os.getsid(pid) == leader:
                os.kill(pid, signal.SIGKILL)


def announce(result: Result, folder: pathlib.Path, progress: str) -> None:
    job, counts = result.job, result.counts
    if counts.failures:
        log = log_of(job, folder)
        lines = log.read_text(errors="replace").splitlines()[-LOG_LINES_SHOWN:]
        say("\n".join([f"---- {job.name}: the end of {os.path.relpath(log)}", *lines, "----"]))
    outcome = "done" if counts == Counts() else counts.line()
    say(f"{progress} {job.name}: {outcome} in {result.wall_seconds:.0f} s")
