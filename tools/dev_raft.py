"""./dev conformance, lockstep, mutants and explore: what judges the consensus core."""

import argparse
import concurrent.futures
import subprocess

from dev_build import build, manifest
from dev_common import BUILD, ROOT, Counts, environment, jobs, say, seed_of_tree, show
from dev_raft_go import Unavailable, corpus, oracle

PROGRAMS = BUILD / "dev" / "tests" / "conformance" / "raft"
CI_LOCKSTEP_STEPS = 100_000
CI_STORM_SEEDS = 1000


def program(name, *arguments):
    """Builds and runs one of the judging programs, its output passing through. Its exit code."""
    build("dev", [name])
    return judge([PROGRAMS / name, *arguments])


def judge(command, settings=None):
    show(command, settings)
    words = [str(word) for word in command]
    return subprocess.run(words, cwd=ROOT, env=environment(settings), check=False).returncode


def conformance():
    deviations = ROOT / "tests" / "conformance" / "raft" / "deviations.txt"
    return program("raft_conformance", corpus(), deviations)


def lockstep(steps, seed):
    return program("raft_lockstep", oracle(), "--steps", steps, "--seed", seed)


def mutants(seeds):
    return program("raft_mutants", "--seeds", seeds)


def explore(arguments):
    return program("raft_explore", *arguments)


def storm(seeds):
    """The core's own storms, with other seeds for each commit."""
    build("dev", ["kvstore_raft_test"])
    path = dict(manifest("dev", "test"))["raft"]
    first = seed_of_tree()
    settings = {"KVSTORE_SEED": str(first), "KVSTORE_RAFT_SEEDS": str(seeds)}
    return judge([path, "--gtest_filter=RaftStorm.*", "--gtest_brief=1"], settings)


def gates():
    """All that judges the core, within CI's budget: a few minutes. Returns Counts."""
    return run_gates((
        ("etcd/raft corpus", "./dev conformance raft", conformance),
        (
            "lock-step with etcd/raft",
            "./dev lockstep raft",
            lambda: lockstep(CI_LOCKSTEP_STEPS, 1),
        ),
        ("planted bugs", "./dev mutants raft", lambda: mutants(400)),
        ("small worlds", "./dev explore raft", lambda: explore([])),
        ("storms with seeds of this commit", "see KVSTORE_SEED above", lambda: storm(CI_STORM_SEEDS)),
    ))  # fmt: skip


def run_gates(named):
    """Side by side: each of them keeps one core busy."""
    counts = Counts()
    with concurrent.futures.ThreadPoolExecutor(jobs()) as pool:
        tasks = [(name, again, pool.submit(gate)) for name, again, gate in named]
        for name, again, task in tasks:
            counts.add(outcome(name, again, task))
    return counts


def outcome(name, again, task):
    try:
        code = task.result()
    except Unavailable as unavailable:
        say(f"skipped: {name}: {unavailable}")
        return Counts(skips=[(f"raft {name}", str(unavailable))])
    return Counts(passed=1) if code == 0 else Counts(failures=[(f"raft {name}: exit code {code}", again)])


def add_commands(command):
    """Hangs these commands into ./dev."""
    add = command("conformance", "be judged by other projects: etcd's raft scripts, or buf and the grpc clients")
    add.add_argument("suite", choices=["raft", "grpc"])
    add = command("mutants", "show that every planted bug is caught: raft")
    add.add_argument("suite", choices=["raft"])
    add.add_argument("--seeds", type=int, default=400)
    add = command("explore", "walk every state of a small world: raft")
    add.add_argument("suite", choices=["raft"])
    add.add_argument("arguments", nargs=argparse.REMAINDER, help="bounds, handed on to it")
    add = command("lockstep", "run our core beside the real etcd/raft: raft")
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
