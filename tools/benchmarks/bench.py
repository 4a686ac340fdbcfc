"""./dev bench: the release build, measured."""

import os
import sys

from building.cmake_build import build, manifest, provide_optimized_server
from client_libraries import go_client
from client_libraries.all_clients import provide_server
from common.core import BIN, BUILD, ROOT, Failure, run
from external_suites import etcd, redis
from external_suites.grpc import build_cpp
from external_suites.raft_go import new_enough_go
from installing import toolchains
from installing.system_packages import BENCH_PACKAGES, install
from testing import instruction_counts

# What a script of tests/perf needs besides.
MORE_PACKAGES = {
    "cluster": ["etcd-server", "etcd-client", "linux-perf"],
    "feeds": instruction_counts.PACKAGES,
    "grpc": ["etcd-server", "nghttp2-client"],
    "security": instruction_counts.PACKAGES,
}
LOAD_SOURCES = ROOT / "tests/perf/clusterload"


def bench(name, arguments):
    """Without a name, tests/perf/run.py compares with peers; a name picks one benchmark."""
    if name == "counts":
        install(instruction_counts.PACKAGES)
        provide_server()
        return run([sys.executable, ROOT / "tests/perf/counts.py", *arguments], check=False)
    if name == "beyond_memory":
        install(["redis-tools", "rocksdb-tools"])
        provide_optimized_server()
        return run([sys.executable, ROOT / "tests/perf/beyond_memory.py", *arguments], check=False)
    if name == "redis":
        install([toolchains.NODE, redis.SIDEKIQ_PACKAGE])
        redis.install_libraries()
        provide_optimized_server()
        return run([sys.executable, ROOT / "tests/perf/redis_programs.py", *arguments], check=False)
    if name == "failover":
        return failover(arguments)
    if name == "etcd":
        etcd.build_programs()
        provide_optimized_server()
        return run([sys.executable, ROOT / "tests/perf/etcd_api.py", *arguments], check=False)
    if name in ("commands", "peers"):
        provide_optimized_server()
        return run([sys.executable, ROOT / f"tests/perf/{name}.py", *arguments], check=False)
    if name == "report":
        return report(arguments)
    if name == "scale":
        return scale(arguments)
    install([*BENCH_PACKAGES, *MORE_PACKAGES.get(name, [])])
    build("release")
    programs = {path.rsplit("/", 1)[1]: path for _, path in manifest("release", "bench")}
    scripts = {path.stem: path for path in sorted((ROOT / "tests/perf").glob("*.py"))}
    scripts["grpc"] = scripts.pop("grpc_calls")  # a file of that name would hide the package
    env = {"KVSTORE_BIN": str(BIN / "kvstore"), "KVSTORE_ROOT": str(ROOT)}
    if name is None:
        if "run" not in scripts:
            raise Failure("there is no tests/perf/run.py yet; " + known(programs, scripts))
        return run([sys.executable, scripts["run"], *arguments], env=env, check=False)
    if name == "cluster":
        env["KVSTORE_LOAD"] = str(load_generator())
    if name == "grpc":
        env["KVSTORE_GRPC_LOAD"] = str(load_generator("native"))
        env["KVSTORE_PEER"] = str(build_cpp(ROOT / "tests/perf/grpc_peer.cc", ("kv",), "-O2"))
    if name in scripts:
        return run([sys.executable, scripts[name], *arguments], env=env, check=False)
    chosen = [path for program, path in sorted(programs.items()) if name in program]
    if not chosen:
        raise Failure(f"no benchmark is called '{name}'; " + known(programs, scripts))
    return max(run([path, *arguments], env=env, check=False) for path in chosen)


def failover(arguments: list[str]) -> int:
    if not {"--help", "-h"} & set(arguments):
        install(redis.library_packages())
        redis.install_libraries()
        redis.build_failover_clients()
        provide_optimized_server()
    return run([sys.executable, ROOT / "tests/perf/failover.py", *arguments], check=False)


def report(arguments: list[str]) -> int:
    command = [sys.executable, ROOT / "tests/perf/report.py"]
    if {"--render", "--help", "-h"} & set(arguments):
        return run([*command, *arguments], check=False)
    if "KVSTORE_BIN" not in os.environ:
        command += ["--build", "the packaged server"]
    provide_optimized_server()
    tools = {
        "KVSTORE_LOAD": str(load_generator()),
        "KVSTORE_GRPC_LOAD": str(load_generator("native")),
        "KVSTORE_GO": new_enough_go(),
    }
    return run([*command, *arguments], env=tools, check=False)


def scale(arguments: list[str]) -> int:
    generator = BUILD / "scaleload"
    if not {"--help", "-h"} & set(arguments):
        install(["zstd", *go_client.packages(), *(["linux-perf"] if "--perf" in arguments else [])])
        if "KVSTORE_BIN" not in os.environ:
            build("release", ["kvstore"])
        go_client.go("build", "-o", generator, ".", cwd=ROOT / "tests/perf/scaleload")
    env = {
        "KVSTORE_BIN": os.path.abspath(os.environ.get("KVSTORE_BIN", BUILD / "release/kvstore")),
        "KVSTORE_SCALE_LOAD": str(generator),
    }
    return run([sys.executable, ROOT / "tests/perf/scale.py", *arguments], env=env, check=False)


def load_generator(package="."):
    """The program that drives clusters. Go builds only what has changed."""
    program = BUILD / ("clusterload" if package == "." else f"{package}load")
    run([new_enough_go(), "build", "-o", program, f"./{package}"], cwd=LOAD_SOURCES, env={"GOTOOLCHAIN": "local"})
    return program


def known(programs, scripts):
    return "there are " + (", ".join([*sorted(programs), *sorted(scripts)]) or "none")
