"""./dev conformance, lockstep, mutants and explore: what judges the consensus core."""

import argparse
import functools
import subprocess
from collections.abc import Callable

from building.cmake_build import build, manifest
from ci.scheduler import Job
from common.core import BUILD, ROOT, Counts, environment, fresh_seed, jobs, show
from external_suites.raft_go import Unavailable, corpus, oracle

PROGRAMS = BUILD / "checked" / "tests" / "conformance" / "raft"
CI_LOCKSTEP_STEPS = 100_000
CI_STORM_SEEDS = 1000


def program(name, *arguments, must_build=True):
    """Builds and runs one of the judging programs, its output passing through. Its exit code."""
    if must_build:
        build("checked", [name])
    return judge([PROGRAMS / name, *arguments])


def judge(command, settings=None):
    show(command, settings)
    words = [str(word) for word in command]
    return subprocess.run(words, cwd=ROOT, env=environment(settings), check=False).returncode


def conformance(must_build=True):
    deviations = ROOT / "tests" / "conformance" / "raft" / "deviations.txt"
    return program("raft_conformance", corpus(), deviations, must_build=must_build)


def lockstep(steps, seed, must_build=True):
    return program("raft_lockstep", oracle(), "--steps", steps, "--seed", seed, must_build=must_build)


def mutants(seeds):
    return program("raft_mutants", "--seeds", seeds)


def explore(arguments):
    return program("raft_explore", *arguments)


def storm(seeds):
    """The core's own storms, with other seeds for each run."""
    path = dict(manifest("checked", "test"))["raft"]
    first = fresh_seed()
    settings = {"KVSTORE_SEED": str(first), "KVSTORE_RAFT_SEEDS": str(seeds)}
    return judge([path, "--gtest_filter=RaftStorm.*", "--gtest_brief=1"], settings)


def graph() -> list[Job]:
    """All that judges the core. The suite `raft-etcd` needs etcd/raft and Go."""
    programs = ["raft_conformance", "raft_lockstep", "raft_mutants", "raft_explore", "kvstore_raft_test"]
    built = Job("build raft judges", "raft", functools.partial(build, "checked", programs), slots=jobs())
    gates: list[tuple[str, str, str, Callable[[], int]]] = [
        ("raft-etcd", "corpus", "./dev conformance raft", lambda: conformance(must_build=False)),
        ("raft-etcd", "lock-step", "./dev lockstep raft", lambda: lockstep(CI_LOCKSTEP_STEPS, 1, must_build=False)),
        ("raft", "planted bugs", "./dev mutants raft", lambda: judge([PROGRAMS / "raft_mutants", "--seeds", 400])),
        ("raft", "small worlds", "./dev explore raft", lambda: judge([PROGRAMS / "raft_explore"])),
        ("raft", "storms", "see KVSTORE_SEED above", lambda: storm(CI_STORM_SEEDS)),
    ]
    return [built, *(
        Job(f"raft {name}", suite, functools.partial(outcome, name, again, gate), [built.name])
        for suite, name, again, gate in gates
    )]  # fmt: skip


def outcome(name: str, again: str, gate: Callable[[], int]) -> Counts:
    try:
        code = gate()
    except Unavailable as unavailable:
        return Counts(skips=[(f"raft {name}", str(unavailable))])
    return Counts(passed=1) if code == 0 else Counts(failures=[(f"raft {name}: exit code {code}", again)])


def add_commands(command):
    """Hangs these commands into ./dev."""
    add = command("conformance", "run other projects' test suites: for Raft, for gRPC, or for the etcd API")
    add.add_argument("suite", choices=["raft", "grpc", "etcd"])
    add = command("mutants", "show that every planted bug is caught: raft")
    add.add_argument("suite", choices=["raft"])
    add.add_argument("--seeds", type=int, default=400)
    add = command("explore", "explore every state of a small cluster: raft")
    add.add_argument("suite", choices=["raft"])
    add.add_argument("arguments", nargs=argparse.REMAINDER, help="bounds, handed on to it")
    add = command("lockstep", "compare our Raft with etcd/raft, step by step: raft")
    add.add_argument("suite", choices=["raft"])
    add.add_argument("--steps", type=int, default=CI_LOCKSTEP_STEPS)
    add.add_argument("--seed", type=int, default=1)


def actions(options):
    return {
        "conformance": conformance,
        "mutants": lambda: mutants(options.seeds),
        "explore": lambda: explore(options.arguments),
        "lockstep": lambda: lockstep(options.steps, options.seed),
    }
