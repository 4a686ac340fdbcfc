"""./dev chaos: real processes under faults, for as long as wanted."""

import argparse
import random
import sys

from building.cmake_build import build
from ci.scheduler import Job
from common.core import BUILD, ROOT, Counts, Failure, run, say
from testing.runner import Run, run_script, script_jobs

TEST = ROOT / "tests/integration/cluster/test_cluster_faults.py"
# A cluster and a history of its own for each round: what failed is small enough to look at.
ROUND_SECONDS = 300
SOAK = ROOT / "tests/soak/test_soak.py"
SABOTAGES = ("write", "standby")


def dispatch(options: argparse.Namespace) -> Counts | int:
    if options.minutes is not None and options.minutes <= 0:
        raise Failure("--minutes must be above 0")
    if options.soak:
        return soak(options.minutes or 120, options.seed, options.sabotage)
    if options.sabotage:
        raise Failure("--sabotage needs --soak")
    counts: Counts = chaos(options.minutes or 5, options.seed)
    return counts


def soak(minutes: float, seed: int | None, sabotage: str | None) -> int:
    """Shows its progress, since it takes hours. Returns: the exit code."""
    build("release", ["kvstore"])
    settings = {
        "PYTHONPATH": f"{ROOT / 'tests'}:{ROOT / 'tools'}",
        "KVSTORE_BIN": str(BUILD / "release/kvstore"),
        "KVSTORE_SOAK_SECONDS": f"{minutes * 60:g}",
        "KVSTORE_SOAK_SABOTAGE": sabotage or "",
    } | ({} if seed is None else {"KVSTORE_SEED": str(seed)})
    return run([sys.executable, SOAK, "--verbose", "Soak"], settings, check=False)


def graph() -> list[Job]:
    """The suite `soak`: a short soak, and those that must fail."""
    return script_jobs("soak", [SOAK], Run("release"))


def chaos(minutes, seed=None):
    """Rounds with rising seeds, until the time is over. Returns Counts."""
    build("release", ["kvstore"])
    first = random.SystemRandom().randrange(1, 1_000_000) if seed is None else seed
    counts, left = Counts(), int(minutes * 60)
    while left > 0:
        seconds = min(left, ROUND_SECONDS)
        counts.add(one_round(first, seconds))
        first, left = first + 1, left - seconds
    return counts


def one_round(seed, seconds):
    settings = {"KVSTORE_CHAOS_SECONDS": str(seconds), "KVSTORE_SEED": str(seed)}
    say(f"chaos: seed {seed} for {seconds} s")
    counts = run_script(TEST, Run("release", None, settings))
    hint = f"./dev chaos --minutes {seconds / 60:g} --seed {seed}"
    counts.failures = [(f"{name} (seed {seed})", hint) for name, _ in counts.failures]
    return counts
