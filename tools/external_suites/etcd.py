"""./dev conformance etcd: kvstore beside etcd 3.7, and under the tests and clients of etcd and Kubernetes.

It also runs kube-apiserver, Patroni and the clients for Python, Node.js and Java.
"""

import dataclasses
import pathlib
import shutil
import subprocess

from ci.scheduler import Job
from client_libraries import go_client
from common.core import BUILD, ROOT, Failure, environment, run, run_captured
from external_suites import kubernetes, redis
from installing.virtualenvs import python_packages
from testing.runner import Run, script_jobs

SOURCES = ROOT / "tests/conformance/etcd"
INSTALLED = BUILD / "etcd"
MODULE = INSTALLED / "go"
COMMON_TESTS = ("main", "kv", "txn", "lease", "watch", "compact")
WANTED = ("patroni==4.1.5", "python-etcd==0.4.5", "psycopg2-binary==2.9.13", "etcd3gw==2.8.0", "aetcd==1.0.0")


def packages() -> list[str]:
    applications = [*redis.packages(), "postgresql-15"]  # the first has Node.js, Java and Maven
    return [*go_client.packages(), *applications]


def graph() -> list[Job]:
    programs = Job("build etcd", "etcd", build_programs, slots=2)
    suites = Job("build the suites of etcd and Kubernetes", "etcd", build_suites, [programs.name], slots=2)
    applications = Job("install etcd applications", "etcd", install_applications, [programs.name])
    return [
        programs, *tests("test_beside_etcd", programs), *tests("test_etcd_auth", programs),
        *tests("test_etcd_scenarios", programs), *tests("test_etcd_restore", programs),
        suites, *tests("test_etcd_suites", suites),
        applications, *tests("test_etcd_applications", applications),
        *script_jobs("etcd", [SOURCES / "test_etcd_cluster_sizes.py"], Run("release")),
    ]  # fmt: skip


def tests(script: str, need: Job) -> list[Job]:
    jobs = script_jobs("etcd", [SOURCES / f"{script}.py"], Run("release"))
    return [dataclasses.replace(job, needs=[need.name, *job.needs]) for job in jobs]


def go(*words: str | pathlib.Path) -> None:
    go_client.go(*words, cwd=MODULE)


def build_programs() -> None:
    if unformatted := run_captured([go_client.toolchain() / "gofmt", "-l", SOURCES / "go"], 60)[1]:
        raise Failure(f"run gofmt -w on these:\n{unformatted}")
    shutil.rmtree(MODULE, ignore_errors=True)
    shutil.copytree(SOURCES / "go", MODULE)
    for name, package in (("etcd", "go.etcd.io/etcd/server/v3"), ("etcdctl", "go.etcd.io/etcd/etcdctl/v3"),
                          ("etcdutl", "go.etcd.io/etcd/etcdutl/v3"), ("check", "./check")):  # fmt: skip
        go("build", "-o", INSTALLED / name, package)
    go("vet", "./check", "./node")


def source_of(module: str) -> pathlib.Path:
    go("mod", "download", module)
    command = ["go", "list", "-m", "-f", "{{.Dir}}", module]
    found = subprocess.check_output(command, cwd=MODULE, env=environment(go_client.settings()), text=True)
    return pathlib.Path(found.strip())


def build_suites() -> None:
    """Both suites start etcd themselves, so they are copied and get our code for that step."""
    for name in COMMON_TESTS:
        file = f"common/{name}_test.go"
        shutil.copyfile(source_of("go.etcd.io/etcd/tests/v3") / file, MODULE / file)
    go("test", "-mod=mod", "-vet=off", "-c", "-o", INSTALLED / "common.test", "./common")
    copy = INSTALLED / "apiserver"
    shutil.rmtree(copy, ignore_errors=True)
    run(["cp", "-r", "--no-preserve=mode", source_of("k8s.io/apiserver"), copy])
    shutil.copy(SOURCES / "go/testserver/test_server.go", copy / "pkg/storage/etcd3/testserver")
    go("mod", "edit", f"-replace=k8s.io/apiserver={copy}")
    go("test", "-mod=mod", "-vet=off", "-c", "-o", INSTALLED / "storage.test", "k8s.io/apiserver/pkg/storage/etcd3")


def install_applications() -> None:
    kubernetes.provide("rig")
    python_packages("etcd/python", WANTED)
    for language in ("js", "java"):
        shutil.copytree(SOURCES / language, INSTALLED / language, dirs_exist_ok=True)
    run(["npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts"], cwd=INSTALLED / "js")
    java = INSTALLED / "java"
    redis.copy_jars(java, java)
    run(["javac", "-proc:none", "-Xlint:all,-classfile", "-Werror", "-cp", f"{java}/*", java / "Scenario.java"])
