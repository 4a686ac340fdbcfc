#!/usr/bin/env python3
"""The code behind ./dev. Each command prints the commands that it runs."""

import argparse
import os
import sys

from benchmarks import bench
from building import cmake_build, scaffold, tour
from ci import pipeline
from ci.suites import Tier
from client_libraries import all_clients
from common.core import Counts, Failure
from external_suites import kafka, kubernetes, raft
from installing import system_packages
from linting import linters, stats
from releasing import artifacts, audit, changelog
from testing import chaos, coverage, fuzzing, manual_examples, runner, simulator

CORES_HELP = "run every real server with this many cores, and keep moving connections between them"


def parser():
    top = argparse.ArgumentParser(prog="./dev", description="Builds, tests and runs kvstore.")
    commands = top.add_subparsers(dest="command", metavar="COMMAND")

    def command(name, text):
        return commands.add_parser(name, help=text, description=text)

    add = command("setup", "install missing dependencies with apt and the clients' package managers")
    add.add_argument("--server", action="store_true", help="only what ./dev run and a release build need")
    add.add_argument("--optimized", action="store_true", help="with --server: also for ./dev build optimized")
    add = command("build", "build a preset (release fills bin/)")
    add.add_argument("preset", nargs="?", default="release")
    add.add_argument("targets", nargs="*")
    add = command("test", "run the unit tests and a real server for each feature, or the tests with a name")
    add.add_argument("--all", action="store_true", help="also all process tests, the clients and the manual's examples")
    add.add_argument("name", nargs="?", help="a module, a test script, a part of its name, clients, readme or examples")
    add.add_argument("pattern", nargs="?", help="a --gtest_filter, or a part of a test's name or a page's path")
    add.add_argument("--seed", type=int, help="repeat with this KVSTORE_SEED")
    add.add_argument("--rewrite", action="store_true", help="update the golden scripts")
    presets = ["dev", "checked", "release", "optimized", "asan", "tsan", "fuzz"]
    add.add_argument("--preset", default="dev", choices=presets)
    add.add_argument("--repeat", type=int, default=1, help="run them this many times")
    add.add_argument("--cores", type=int, help=CORES_HELP)
    add = command("lint", "check layers, source rules, promises, format, changed clients; --tidy adds clang-tidy")
    add.add_argument("--tidy", action="store_true", help="clang-tidy on new files and changed lines")
    add.add_argument("--all", action="store_true", help="clang-tidy on every file, and all clients")
    add.add_argument("--base", help="what --tidy compares with [the newest release]")
    add.add_argument("--minutes", type=int, default=30, help="--tidy fails if it takes longer")
    add.add_argument("paths", nargs="*", help="files for --tidy")
    add = command("format", "apply clang-format")
    add.add_argument("paths", nargs="*")
    add = command("sim", "run the simulator: one seed, or fresh ones")
    add.add_argument("seed", nargs="?", type=int)
    add.add_argument("--seeds", type=int, default=None)
    add.add_argument("--preset", default="dev", choices=["dev", "checked", "asan"], help="checked has debug assertions")
    add = command("chaos", "inject faults into real nodes under load, then run kvstore verify")
    add.add_argument("--minutes", type=float, help="5 by default, and 120 for a soak")
    add.add_argument("--soak", action="store_true", help="five secured nodes with backups, feeds and a standby")
    add.add_argument("--sabotage", choices=chaos.SABOTAGES, help="damage a soak on purpose, which must then fail")
    add.add_argument("--seed", type=int, help="which faults; the next round takes the next one")
    add.add_argument("--cores", type=int, help=CORES_HELP)
    add = command("fuzz", "run a fuzz target, all, or list")
    add.add_argument("target")
    add.add_argument("--seconds", type=int, default=60)
    add = command("bench", "compare with other stores, or run one benchmark")
    add.add_argument("name", nargs="?")
    add.add_argument("arguments", nargs="*", help="passed to the benchmark")
    add = command("run", "build, start three nodes, load sample data and show a failover")
    add.add_argument("arguments", nargs="*", help="further flags of kvstore demo")
    add = command("coverage", "measure the line coverage of unit, simulator and process tests")
    add.add_argument("module", nargs="?", help="only this one, by its own unit tests")
    add.add_argument("--unit", action="store_true", help="only unit tests")
    add.add_argument("--min", type=float, default=0, help="fail below so many percent of lines")
    command("scan", "scan the HTTP API of a node for common OWASP vulnerabilities")
    command("stats", "count lines, tests and assertions per module")
    add = command("new", "create a module, an ADR or a change note")
    add.add_argument("kind", choices=["module", "adr", "change"])
    add.add_argument("words", nargs="+")
    raft.add_commands(command)
    all_clients.add_commands(command)
    kubernetes.add_commands(command)
    changelog.add_commands(command)
    add = command("package", "build the server and client packages")
    add.add_argument("--check", action="store_true", help="also install them in fresh roots, and use them there")
    command("connector", "build the Kafka connector, as build/kafka/kvstore-kafka")
    command("image", "build the container image with buildah, and run it and the Compose files")
    command("audit", "check what we ship against published advisories")
    add = command("ci", "run the gate: ./dev test --all, linters, instruction counts, stored seeds and sanitizers")
    add.add_argument("suites", nargs="*", help="only these; tools/ci/suites.py lists them")
    add.add_argument("--after-test", action="store_true", help="leave out what ./dev test runs")
    add.add_argument("--full", action="store_true", help="run what the gate leaves out, unless it has passed already")
    add.add_argument("--status", action="store_true", help="list what --full would run; exit code 1 if anything is due")
    return top


def parse(words):
    """Like parse_args, but what run and bench hand on is not looked into."""
    top = parser()
    if words[0] not in {"run", "bench"} or words[1:2] in (["-h"], ["--help"]):
        return top.parse_args(words)
    options = top.parse_args(words[:1])
    rest = words[1:]
    if words[0] == "bench" and rest and not rest[0].startswith("-"):
        options.name = rest.pop(0)
    options.arguments = rest
    return options


def lint(options):
    counts = linters.lint()
    counts.add(all_clients.lint(all_clients.LANGUAGES if options.all else all_clients.changed(options.base)))
    if options.tidy or options.all:
        paths, base = options.paths, options.base
        counts.add(linters.tidy(options.all, base, paths, options.minutes))
    return counts


def test(options: argparse.Namespace) -> Counts:
    settings = runner.test_settings(options.preset, options.seed, options.rewrite)
    if options.all and (options.name or options.preset != "dev"):
        raise Failure("--all runs every test of the preset dev; leave it out to choose a test or a preset")
    if options.name in {"clients", "examples", "readme"} and (settings or options.preset != "dev"):
        raise Failure(f"'{options.name}' takes no --preset, --seed or --rewrite; KVSTORE_BIN names another server")
    if options.name in {"clients", "readme"} and options.pattern:
        raise Failure(f"'{options.name}' takes no pattern; ./dev clients runs single checks")
    if options.name == "readme":
        return all_clients.readmes()
    if options.name == "examples":
        all_clients.provide_server()
        return manual_examples.check(options.pattern or "")
    if options.name != "clients" and (options.name or options.preset != "dev"):
        return runner.test(options.name, runner.Run(options.preset, options.pattern, settings), options.repeat)
    tiers = [Tier.TEST, Tier.ALL] if options.all else [Tier.TEST]
    counts = Counts()
    for _ in range(options.repeat):
        counts.add(pipeline.only("clients") if options.name else pipeline.run_tiers(*tiers, settings=settings))
    return counts


def set_up_clients() -> None:
    all_clients.libraries()


def simulate(options):
    seeds = options.seeds or (100 if options.seed is None else 1)
    return simulator.simulate(options.preset, seeds, options.seed)


def ci(options: argparse.Namespace) -> Counts | int:
    if options.after_test and (options.suites or options.full or options.status):
        raise Failure("--after-test runs the rest of the gate; use it without suites, --full and --status")
    if options.status:
        return pipeline.status(options.suites)
    if options.full:
        return pipeline.full(options.suites)
    if options.suites:
        return pipeline.only(*options.suites)
    return pipeline.run_tiers(*([] if options.after_test else [Tier.TEST]), Tier.ALL, Tier.GATE)


def packages_for(options: argparse.Namespace) -> list[str]:
    """What a command needs at its start. Suites install their own packages."""
    if options.command == "run" or getattr(options, "server", False):
        for_profile = system_packages.PROFILE_PACKAGES if getattr(options, "optimized", False) else []
        return system_packages.SERVER_PACKAGES + for_profile
    if options.command in {"build", "sim", "test"}:
        runs_pages = getattr(options, "name", None) in {"examples", "readme"}
        return cmake_build.packages_for(options.preset) + (system_packages.PROCESS_PACKAGES if runs_pages else [])
    return system_packages.DEVELOPMENT_PACKAGES


def dispatch(options):
    """Runs a command. Returns Counts, an exit code, or None for success."""
    command = options.command
    if command == "ci":
        return ci(options)
    if command not in {"connector", "new", "release", "stats"}:
        system_packages.install(packages_for(options), verbose=command == "setup")
    if getattr(options, "cores", None):
        os.environ.update(runner.cores_settings(options.cores))
    if command == "build":
        return cmake_build.build(options.preset, options.targets)
    if command == "test":
        return test(options)
    if command == "run":
        return tour.serve(options.arguments)
    if command == "conformance" and options.suite != "raft":
        return pipeline.only(options.suite)
    if command == "kubernetes" and options.step == "check":
        return pipeline.only("operator", "charts")
    if command == "bench" and options.name in ("clients", "locks"):
        return all_clients.bench(options.name, options.arguments)
    if command == "bench" and options.name == "kafka":
        return kafka.bench(options.arguments)
    if command == "bench":
        return bench.bench(options.name, options.arguments)
    actions = {
        "setup": lambda: None if options.server else set_up_clients(),
        "audit": audit.audit,
        "connector": kafka.build,
        "image": lambda: pipeline.only("image"),
        "clients": lambda: all_clients.check(options),
        "kubernetes": lambda: kubernetes.dispatch(options),
        "package": lambda: pipeline.only("packages") if options.check else artifacts.package(),
        "generate": lambda: all_clients.generate(options.check),
        "lint": lambda: lint(options),
        "format": lambda: linters.format_sources(options.paths),
        "sim": lambda: simulate(options),
        "chaos": lambda: chaos.dispatch(options),
        "fuzz": lambda: fuzzing.fuzz(options.target, options.seconds),
        "coverage": lambda: coverage.coverage(options.module, options.min, options.unit),
        "scan": lambda: pipeline.only("scan"),
        "release": lambda: changelog.dispatch(options),
        "stats": stats.stats,
        "new": lambda: scaffold.new(options.kind, options.words),
        **raft.actions(options),
    }
    return actions[command]()


def main(words):
    if words[:1] == ["help"] or not words:
        parser().print_help()
        return 0
    options = parse(words)
    try:
        outcome = dispatch(options)
    except Failure as failure:
        print(f"./dev {options.command}: {failure}", file=sys.stderr)
        if options.command in {"test", "ci"}:
            Counts(failures=[(str(failure), "")]).report()
        return 1
    except KeyboardInterrupt:
        return 130
    if isinstance(outcome, Counts):
        outcome.report()
        return 1 if outcome.failures else 0
    return outcome or 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
