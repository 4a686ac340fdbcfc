#!/usr/bin/env python3
"""The code behind ./dev. Each command prints the commands that it runs."""

import argparse
import os
import sys

import dev_audit
import dev_bench
import dev_build
import dev_chaos
import dev_ci
import dev_clients
import dev_coverage
import dev_examples
import dev_fuzz
import dev_kafka
import dev_kubernetes
import dev_lint
import dev_new
import dev_package
import dev_raft
import dev_release
import dev_setup
import dev_sim
import dev_stats
import dev_test
import dev_tour
from dev_common import Counts, Failure
from suites import Tier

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
    add = command("chaos", "inject faults into three real nodes under load, then run kvstore verify")
    add.add_argument("--minutes", type=float, default=5)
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
    add = command("coverage", "measure the code coverage of the unit tests")
    add.add_argument("module", nargs="?", help="only this one, by its own tests")
    add.add_argument("--min", type=float, default=0, help="fail below so many percent of lines")
    command("scan", "scan the HTTP API of a node for common OWASP vulnerabilities")
    command("stats", "count lines, tests and assertions per module")
    add = command("new", "create a module, an ADR or a change note")
    add.add_argument("kind", choices=["module", "adr", "change"])
    add.add_argument("words", nargs="+")
    dev_raft.add_commands(command)
    dev_clients.add_commands(command)
    dev_kubernetes.add_commands(command)
    dev_release.add_commands(command)
    add = command("package", "build the server and client packages")
    add.add_argument("--check", action="store_true", help="also install them in fresh roots, and use them there")
    command("connector", "build the Kafka connector, as build/kafka/kvstore-kafka")
    command("image", "build the container image with buildah, and run it and the Compose files")
    command("audit", "check what we ship against published advisories")
    add = command("ci", "run the gate: ./dev test --all, linters, instruction counts, stored seeds and sanitizers")
    add.add_argument("suites", nargs="*", help="only these; tools/suites.py lists them")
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
    counts = dev_lint.lint()
    counts.add(dev_clients.lint(dev_clients.LANGUAGES if options.all else dev_clients.changed(options.base)))
    if options.tidy or options.all:
        paths, base = options.paths, options.base
        counts.add(dev_lint.tidy(options.all, base, paths, options.minutes))
    return counts


def test(options: argparse.Namespace) -> Counts:
    settings = dev_test.test_settings(options.preset, options.seed, options.rewrite)
    if options.all and (options.name or options.preset != "dev"):
        raise Failure("--all runs every test of the preset dev; leave it out to choose a test or a preset")
    if options.name in {"clients", "examples", "readme"} and (settings or options.preset != "dev"):
        raise Failure(f"'{options.name}' takes no --preset, --seed or --rewrite; KVSTORE_BIN names another server")
    if options.name in {"clients", "readme"} and options.pattern:
        raise Failure(f"'{options.name}' takes no pattern; ./dev clients runs single checks")
    if options.name == "readme":
        return dev_clients.readmes()
    if options.name == "examples":
        dev_clients.provide_server()
        return dev_examples.check(options.pattern or "")
    if options.name != "clients" and (options.name or options.preset != "dev"):
        return dev_test.test(options.name, dev_test.Run(options.preset, options.pattern, settings), options.repeat)
    tiers = [Tier.TEST, Tier.ALL] if options.all else [Tier.TEST]
    counts = Counts()
    for _ in range(options.repeat):
        counts.add(dev_ci.only("clients") if options.name else dev_ci.run_tiers(*tiers, settings=settings))
    return counts


def set_up_clients() -> None:
    dev_clients.libraries()


def simulate(options):
    seeds = options.seeds or (100 if options.seed is None else 1)
    return dev_sim.simulate(options.preset, seeds, options.seed)


def ci(options: argparse.Namespace) -> Counts | int:
    if options.after_test and (options.suites or options.full or options.status):
        raise Failure("--after-test runs the rest of the gate; use it without suites, --full and --status")
    if options.status:
        return dev_ci.status(options.suites)
    if options.full:
        return dev_ci.full(options.suites)
    if options.suites:
        return dev_ci.only(*options.suites)
    return dev_ci.run_tiers(*([] if options.after_test else [Tier.TEST]), Tier.ALL, Tier.GATE)


def packages_for(options: argparse.Namespace) -> list[str]:
    """What a command needs at its start. Suites install their own packages."""
    if options.command == "run" or getattr(options, "server", False):
        return dev_setup.SERVER_PACKAGES + (dev_setup.PROFILE_PACKAGES if getattr(options, "optimized", False) else [])
    if options.command in {"build", "sim", "test"}:
        runs_pages = getattr(options, "name", None) in {"examples", "readme"}
        return dev_build.packages_for(options.preset) + (dev_setup.PROCESS_PACKAGES if runs_pages else [])
    return dev_setup.DEVELOPMENT_PACKAGES


def dispatch(options):
    """Runs a command. Returns Counts, an exit code, or None for success."""
    command = options.command
    if command == "ci":
        return ci(options)
    if command not in {"connector", "new", "release", "stats"}:
        dev_setup.install(packages_for(options), verbose=command == "setup")
    if getattr(options, "cores", None):
        os.environ.update(dev_test.cores_settings(options.cores))
    if command == "build":
        return dev_build.build(options.preset, options.targets)
    if command == "test":
        return test(options)
    if command == "run":
        return dev_tour.serve(options.arguments)
    if command == "conformance" and options.suite != "raft":
        return dev_ci.only(options.suite)
    if command == "kubernetes" and options.step == "check":
        return dev_ci.only("operator", "charts")
    if command == "bench" and options.name in ("clients", "locks"):
        return dev_clients.bench(options.name, options.arguments)
    if command == "bench" and options.name == "kafka":
        return dev_kafka.bench(options.arguments)
    if command == "bench":
        return dev_bench.bench(options.name, options.arguments)
    actions = {
        "setup": lambda: None if options.server else set_up_clients(),
        "audit": dev_audit.audit,
        "connector": dev_kafka.build,
        "image": lambda: dev_ci.only("image"),
        "clients": lambda: dev_clients.check(options),
        "kubernetes": lambda: dev_kubernetes.dispatch(options),
        "package": lambda: dev_ci.only("packages") if options.check else dev_package.package(),
        "generate": lambda: dev_clients.generate(options.check),
        "lint": lambda: lint(options),
        "format": lambda: dev_lint.format_sources(options.paths),
        "sim": lambda: simulate(options),
        "chaos": lambda: dev_chaos.chaos(options.minutes, options.seed),
        "fuzz": lambda: dev_fuzz.fuzz(options.target, options.seconds),
        "coverage": lambda: dev_coverage.coverage(options.module, options.min),
        "scan": lambda: dev_ci.only("scan"),
        "release": lambda: dev_release.dispatch(options),
        "stats": dev_stats.stats,
        "new": lambda: dev_new.new(options.kind, options.words),
        **dev_raft.actions(options),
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
