"""./dev kubernetes: the chart, the manifests, the operator and Terraform."""

import argparse
import dataclasses
import functools
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable

from building.cmake_build import RELEASE_SERVER, server_job_name
from ci.scheduler import Job
from client_libraries import all_clients, go_client
from common.core import BUILD, PYTHONPATH, ROOT, Counts, Failure, environment, run, run_captured, say
from external_suites import kafka
from installing.conda import Unavailable, conda_packages
from testing import client_readmes, reports
from testing.runner import Run, run_script

FOLDER = BUILD / "kubernetes"
CHART = ROOT / "k8s/helm/kvstore"
MANIFESTS = ROOT / "k8s/manifests"
OPERATOR = ROOT / "k8s/operator"
TESTS = ROOT / "tests/kubernetes"
# A rig ends with ./dev, however that ends.
IN_RIG = ["setpriv", "--pdeathsig=KILL", *client_readmes.ISOLATED, sys.executable]
# Debian lacks most of these programs. The names are those of conda-forge.
PACKAGES = {
    "chart": ["kubernetes-helm=4.2"],
    "terraform": ["opentofu=1.11", "terraform-provider-aws=6.46", "terraform-provider-helm=3.1",
                  "terraform-provider-kubernetes=3.1"],
    "rig": ["kubernetes-server=1.34", "kubernetes-client=1.34", "etcd", "kubernetes-helm=4.2"],
}


def add_commands(command: Callable[[str, str], argparse.ArgumentParser]) -> None:
    add = command("kubernetes", "check the chart, the operator and Terraform; see tests/kubernetes/README.md")
    add.add_argument("step", choices=["check", "test", "rig", "manifests"])
    add.add_argument("pattern", nargs="?", default="", help="for test: a part of a test's name")


def dispatch(options: argparse.Namespace) -> Counts | int:
    if options.step == "test":
        return test_in_rig(options.pattern)
    if options.step == "manifests":
        return write_manifests()
    return serve_rig()


def provide(group: str) -> dict[str, str]:
    """Installs a group of PACKAGES. Returns: variables that lead to it."""
    programs = conda_packages(FOLDER / group, PACKAGES[group])
    return {"PATH": f"{programs}:{os.environ['PATH']}"}


def render_manifests() -> dict[str, str]:
    """Returns: the files of k8s/manifests by name, which are the chart with its defaults."""
    command = ["helm", "template", "kvstore", str(CHART), "--skip-tests"]
    text = subprocess.check_output(command, env=environment(provide("chart")), text=True)
    text = re.sub(r"(?m)^ *(helm.sh/chart|app.kubernetes.io/managed-by): .*\n", "", text)
    files: dict[str, str] = {}
    for part in text.split("---\n# Source: kvstore/templates/")[1:]:
        name, document = part.split("\n", 1)
        files.setdefault(name, "# Made from k8s/helm/kvstore by `./dev kubernetes manifests`.\n")
        files[name] += f"---\n{document.strip()}\n"
    return files


def write_manifests() -> int:
    files = render_manifests()
    shutil.rmtree(MANIFESTS, ignore_errors=True)
    MANIFESTS.mkdir()
    for name, text in files.items():
        (MANIFESTS / name).write_text(text)
    return 0


def lint_operator() -> None:
    if unformatted := run_captured([go_client.toolchain() / "gofmt", "-l", OPERATOR], 60)[1]:
        raise Failure(f"gofmt -w mends these:\n{unformatted}")
    for words in (["mod", "tidy", "-diff"], ["vet", "./..."], ["run", go_client.STATICCHECK, "./..."]):
        go_client.go(*words, cwd=OPERATOR)


def test_operator() -> Counts:
    code, output = run_captured(["go", "test", "-vet=off", "-v", "./..."], 1200, go_client.settings(), OPERATOR)
    counts = Counts(passed=len(re.findall(r"(?m)^--- PASS", output)))
    if code != 0:
        say(output)
        counts.failures.append((f"operator: {reports.how_it_ended(code)}", "./dev kubernetes check"))
    return counts


def check_operator() -> Counts:
    lint_operator()
    return test_operator()


def check_group(group: str) -> Counts:
    return run_script(TESTS / f"test_{group}.py", Run("dev", None, provide(group)))


def unless_unavailable(name: str, check: Callable[[], Counts]) -> Counts:
    try:
        return check()
    except Unavailable as reason:
        return Counts(skips=[(name, str(reason))])


def graph() -> list[Job]:
    def job(name: str, suite: str, check: Callable[[], Counts]) -> Job:
        return Job(name, suite, functools.partial(unless_unavailable, name, check), locks=["conda"])

    go = all_clients.build_job_name("go")  # It fetches the toolchain.
    built = job("build rig", "kubernetes", build_rig)
    return [
        Job("operator", "operator", check_operator, [go], slots=2),
        job("chart", "charts", functools.partial(check_group, "chart")),
        job("terraform", "charts", functools.partial(check_group, "terraform")),
        dataclasses.replace(built, needs=[go], slots=2),
        dataclasses.replace(
            job("rig", "kubernetes", functools.partial(test_in_rig, "")),
            needs=[built.name, kafka.BUILD_JOB, server_job_name("release")], waits=True, env=RELEASE_SERVER,
        ),
    ]  # fmt: skip


def build_rig() -> Counts:
    """The slow part of prepare_rig(), ahead of need."""
    provide("terraform")
    provide("rig")
    go_client.go("build", "-o", os.devnull, ".", cwd=OPERATOR)
    return Counts()


def prepare_rig() -> dict[str, str]:
    if os.geteuid() != 0 or client_readmes.missing_namespaces("rig"):
        raise Unavailable("the rig needs root, and a machine that gives it namespaces")
    provide("terraform")
    settings = provide("rig") | {
        "KVSTORE_RIG_IMAGES": str(images := fresh_folder("images")),
        "PYTHONPATH": f"{PYTHONPATH}:{ROOT}/clients/python/src",
    }
    all_clients.provide_server("release")
    go_client.go("build", "-o", images / "operator/usr/bin/kvstore-operator", ".", cwd=OPERATOR)
    kafka.build()
    run([ROOT / "deploy/docker/kafka-rootfs.sh", kafka.FOLDER, images / "kafka"])
    for variable, name in (("KVSTORE_BIN", "server"), ("KVSTORE_NEXT_BIN", "next")):
        if variable in os.environ:
            run([ROOT / "deploy/docker/rootfs.sh", os.environ[variable], images / name])
    return settings


def fresh_folder(name: str) -> pathlib.Path:
    shutil.rmtree(FOLDER / name, ignore_errors=True)
    (FOLDER / name).mkdir()
    return FOLDER / name


def test_in_rig(pattern: str) -> Counts:
    """Each script has a rig of its own. They run side by side, since they mostly wait."""
    scripts = [path for path in sorted(TESTS.glob("test_rig_*.py"))
               if any(pattern in name for name in (path.stem, *re.findall(r"def (test_\w+)", path.read_text())))]
    if not scripts:
        raise Failure(f"no script tests/kubernetes/test_rig_*.py, and no test in them, has '{pattern}' in its name")
    settings, running, counts = prepare_rig(), {}, Counts()
    for script in scripts:
        folder = fresh_folder(script.stem)
        say(f"{script.stem}: logs go to {folder.relative_to(ROOT)}")
        command = [*IN_RIG, f"{ROOT}/tools/py_test_runner.py", str(script), f"{folder}/report.json", pattern]
        with open(folder / "test.log", "wb") as log:
            variables = environment(settings | {"KVSTORE_RIG_FOLDER": str(folder)})
            running[folder] = subprocess.Popen(command, env=variables, stdout=log, stderr=log)
    for folder, process in running.items():
        counts.add(reports.from_unittest(folder.name, process.wait(), "", folder / "report.json"))
        say((folder / "test.log").read_text())
    counts.failures = [(name, "./dev kubernetes test NAME") for name, _ in counts.failures]
    return counts


def serve_rig() -> int:
    variables = environment(prepare_rig() | {"KVSTORE_RIG_FOLDER": str(fresh_folder("by-hand"))})
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [*IN_RIG, str(TESTS / "rig.py"), str(listener.fileno())]
        return subprocess.call(command, env=variables, pass_fds=[listener.fileno()], process_group=0)
