"""./dev test and ./dev ci: runs suites as one graph of jobs."""

import dataclasses
import time
from collections.abc import Sequence

from ci import pass_cache
from ci.costs import run_graph
from ci.scheduler import Job, Result, with_needs
from ci.suites import SUITES, Tier, all_jobs, names_of, packages_of
from common.core import TIMEOUT_FACTOR, Counts, Failure, say, timeout_factor
from installing.system_packages import install

# With --full, tests of real servers take nearly all of the CPU for half an hour at a time. Other jobs wait for it.
FULL_TIMEOUT_FACTOR = 3


def jobs_of(suites: Sequence[str], known: Sequence[Job]) -> list[Job]:
    if unknown := set(suites) - SUITES.keys():
        raise Failure(f"no suite is called '{min(unknown)}'; there are {', '.join(sorted(SUITES))}")
    return [job for job in known if job.suite in suites]


def input_keys(jobs: Sequence[Job]) -> dict[str, str | None]:
    """By suite. Only Tier.FULL has keys, so the other tiers always run."""
    cached = {job.suite for job in jobs}.intersection(names_of(Tier.FULL))
    return {suite: pass_cache.key_of(SUITES[suite].inputs) for suite in cached}


def due(jobs: Sequence[Job]) -> list[Job]:
    keys = input_keys(jobs)
    return [job for job in jobs if not pass_cache.has_passed(keys.get(job.suite), job.name)]


def is_complete_pass(counts: Counts) -> bool:
    """A test that this machine had to skip has not passed. Those that need KVSTORE_LONG run in other jobs."""
    return not counts.failures and all("KVSTORE_LONG" in reason for _, reason in counts.skips)


def run(chosen: Sequence[Job], known: Sequence[Job]) -> Counts:
    begin = time.monotonic()
    graph = with_needs(chosen, known)
    # Packages come first: no system header may change under a build.
    install([name for suite in sorted({job.suite for job in graph}) for name in packages_of(suite)])
    keys = input_keys(graph)

    def store(result: Result) -> None:
        job = result.job
        if key := keys.get(job.suite):
            # After an edit during the run, it is unknown which version the job tested.
            is_unchanged = key == pass_cache.key_of(SUITES[job.suite].inputs)
            pass_cache.store(key, job.name, is_unchanged and is_complete_pass(result.counts))

    counts = run_graph(graph, on_result=store)
    say(f"took {(time.monotonic() - begin) / 60:.1f} min")
    return counts


def only(*suites: str, settings: dict[str, str] | None = None) -> Counts:
    known = all_jobs(settings)
    return run(jobs_of(suites, known), known)


def run_tiers(*tiers: Tier, settings: dict[str, str] | None = None) -> Counts:
    # The suite `process` includes the smoke tests.
    return only(*(name for name in names_of(*tiers) if name != "smoke" or Tier.ALL not in tiers), settings=settings)


def full(suites: Sequence[str]) -> Counts:
    """Runs the jobs of these suites, or of Tier.FULL, that have not passed on the current inputs."""
    longer = {TIMEOUT_FACTOR: str(max(FULL_TIMEOUT_FACTOR, timeout_factor()))}
    known = [job if job.waits else dataclasses.replace(job, env=job.env | longer) for job in all_jobs()]
    chosen = jobs_of(suites or names_of(Tier.FULL), known)
    left = due(chosen)
    say(f"{len(left)} of {len(chosen)} jobs are due")
    return run(left, known) if left else Counts()


def status(suites: Sequence[str]) -> int:
    """Lists what full() would run. Returns: the exit code, which is 1 if anything is due."""
    chosen = jobs_of(suites or names_of(Tier.FULL), all_jobs())
    left = due(chosen)
    for suite in sorted({job.suite for job in chosen}):
        count = len(jobs_of([suite], left))
        say(f"{suite:16} " + (f"due: {count} of {len(jobs_of([suite], chosen))} jobs" if count else "passed"))
    say(f"{len(left)} of {len(chosen)} jobs are due; ./dev ci --full runs them" if left else "nothing is due")
    return 1 if left else 0
