"""The test suites of redis-py and RQ pass as they do on Redis. `./dev ci redis` installs and runs them.

A test may fail only if it also fails on Redis 8.8, or if client_suites.txt gives the reason.
KVSTORE_ONLY=TEXT selects tests, as `pytest -k` does. KVSTORE_NO_REDIS=1 leaves out the run on Redis.

The suites empty the server on port 6379 and try other addresses, so each run has a network namespace of its own.
"""

import concurrent.futures
import fnmatch
import json
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile
import time
import unittest
from xml.etree import ElementTree

from harness.conda import redis_server
from harness.server import BINARY, ROOT
from testing.client_readmes import ISOLATED

HERE = pathlib.Path(__file__).resolve().parent
INSTALLED = ROOT / "build/redis-client-suites"
PROGRAM = os.path.abspath(BINARY)
ONLY = os.environ.get("KVSTORE_ONLY", "")
COMPARES_WITH_REDIS = not os.environ.get("KVSTORE_NO_REDIS")
RUN_SECONDS = 600
TEST_SECONDS = 30
# The other files test redis-py itself, or need modules, TLS, Sentinel or a cluster.
REDIS_PY_FILES = [
    *(f"tests/test_{name}.py" for name in "cache function multiprocessing".split()),
    *(
        f"tests/{folder}test_{name}.py"
        for folder in ("", "test_asyncio/")
        for name in "commands encoding hash lock monitor pipeline pubsub scripting".split()
    ),
]
REDIS_PY_MARKS = "not (onlycluster or redismod or ssl or replica or cp_integration)"
# These tests create users, which needs `kvstore security enable` and a login.
WITH_USERS = "test_acl_ or test_auth or filter_by_user or redacts_credentials or test_failed_entry"
PASSWORD = "only-for-tests"
ADD_USER = shlex.join([PROGRAM, "user", "add", "default", "--role", "admin", "--password-stdin"])
SECURE = f"{shlex.quote(PROGRAM)} security enable; echo {PASSWORD} | {ADD_USER}"
NOT_RUN = "not run: "


def listed(is_run=True):
    """Returns: the entries of client_suites.txt that are expected to fail, or those that are not run."""
    lines = [line for line in (HERE / "client_suites.txt").read_text().splitlines() if not line.startswith("#")]
    chosen = [line.removeprefix(NOT_RUN) for line in lines if line.startswith(NOT_RUN) != is_run]
    return [line.partition(" -- ")[0] for line in chosen]


def run_suite(package, arguments, *, selection="", prepare="true", server="server"):
    """Runs it after the shell command `prepare`. Returns: the tests that passed, and the errors of the others."""
    skipped = [entry.removeprefix(f"{package}: ") for entry in listed(is_run=False) if entry.startswith(f"{package}: ")]
    keywords = " and ".join([f"({part})" for part in (ONLY, selection) if part] + [f"not {name}" for name in skipped])
    with tempfile.TemporaryDirectory(prefix="kvstore-suite-") as folder:
        report = pathlib.Path(folder, "report.xml")
        pytest = ["pytest", "-q", "--tb=line", f"--timeout={TEST_SECONDS}", f"--junitxml={report}", "-k", keywords]
        pytest += ["-o", f"cache_dir={folder}/cache", *arguments]
        if package == "rq":
            pytest = ["env", f"PYTHONPATH={HERE / 'rq_site'}", *pytest]
        script = f"set -e; {prepare}; cd {shlex.quote(str(INSTALLED / package))}; {shlex.join(pytest)} >&2 || true"
        session = [ROOT / "tests/clients/readme_session.py", server, json.dumps([["sh", "-c", script]]), "outputs.json"]
        environment = {"KVSTORE_BIN": PROGRAM, "PATH": f"{INSTALLED}/bin:{os.environ['PATH']}"}
        ended = subprocess.run(
            [*ISOLATED, sys.executable, *session], env=os.environ | environment,
            cwd=folder, capture_output=True, text=True, errors="replace", timeout=RUN_SECONDS, check=False,
        )  # fmt: skip
        if not report.exists():
            raise AssertionError(f"the suite of {package} did not run:\n{ended.stderr[-4000:]}")
        return read_report(package, report)


def read_report(package, report):
    passed, errors = set(), {}
    for case in ElementTree.parse(report).iter("testcase"):
        name = f"{package}: {case.get('classname')}.{case.get('name')}"
        if problems := [*case.iter("failure"), *case.iter("error")]:
            errors[name] = problems[0].get("message", "").partition("\n")[0][:200]
        elif case.find("skipped") is None:
            passed.add(name)
    return passed - errors.keys(), errors


def run_on_redis(package, arguments):
    start = f"{shlex.quote(redis_server())} --daemonize yes --save ''"
    return run_suite(package, arguments, prepare=f"{start}; until redis-cli PING; do sleep 0.1; done", server="none")


def run_on_kvstore(package, arguments):
    if package != "redis":
        return run_suite(package, arguments)
    passed, errors = run_suite(package, arguments, selection=f"not ({WITH_USERS})")
    login = f"--redis-url=redis://default:{PASSWORD}@localhost:6379/0"
    more_passed, more_errors = run_suite(package, [login, *arguments], selection=WITH_USERS, prepare=SECURE)
    return passed | more_passed, errors | more_errors


def report_run(server, run, package, arguments):
    began = time.monotonic()
    passed, errors = run(package, arguments)
    print(f"{package} on {server}: {len(passed)} pass and {len(errors)} fail in {time.monotonic() - began:.0f} s")
    return passed, errors


class SuiteCase(unittest.TestCase):
    def compare(self, package, *arguments):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            on_redis = COMPARES_WITH_REDIS and pool.submit(report_run, "Redis", run_on_redis, package, arguments)
            passed, errors = report_run("kvstore", run_on_kvstore, package, arguments)
        passed_on_redis, errors_on_redis = on_redis.result() if on_redis else (set(), {})
        for name, error in errors_on_redis.items():
            print(f"fails on Redis: {name} -- {error}")

        def is_listed(name):
            return any(fnmatch.fnmatchcase(name.partition("[")[0], pattern) for pattern in listed())

        only_here = sorted(errors.keys() - errors_on_redis.keys())
        unexpected = [f"{name} -- {errors[name]}" for name in only_here if not is_listed(name)]
        unexpected += [f"{name} -- passes; remove it from client_suites.txt" for name in passed if is_listed(name)]
        self.assertFalse(unexpected, "\n".join(["", *unexpected]))
        self.assertTrue(passed or errors, "no test has run")
        if on_redis and not ONLY:
            self.assertGreater(len(passed_on_redis), 10 * len(errors_on_redis))
            # The suites skip the tests of commands that are newer than the version that we report.
            self.assertGreater(len(passed), len(passed_on_redis) / 2)


class RedisPy(SuiteCase):
    def test_its_suite(self):
        self.compare("redis", "-m", REDIS_PY_MARKS, *REDIS_PY_FILES)


class Rq(SuiteCase):
    def test_its_suite(self):
        self.compare("rq", "tests")


if __name__ == "__main__":
    unittest.main()
