"""The test suites of redis-py and RQ pass as they do on Redis. `KVSTORE_LONG=1 ./dev ci redis` installs and runs them.

A test may fail only if it also fails on Redis 8.8, or if client_suites.txt gives the reason.
KVSTORE_ONLY=TEXT selects tests, as `pytest -k` does.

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
import unittest
from xml.etree import ElementTree

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parents[2] / folder) for folder in ("tests/integration", "tests/perf", "tools")]

from dev_readme import ISOLATED  # noqa: E402
from peer_programs import install  # noqa: E402
from support import BINARY, ROOT  # noqa: E402

INSTALLED = ROOT / "build/redis-client-suites"
ONLY = os.environ.get("KVSTORE_ONLY", "")
RUN_SECONDS = 1000
# The other files test redis-py itself, or need modules, TLS, Sentinel or a cluster.
REDIS_PY_FILES = [
    *(f"tests/test_{name}.py" for name in "cache function multiprocessing".split()),
    *(
        f"tests/{folder}test_{name}.py"
        for folder in ("", "test_asyncio/")
        for name in "commands encoding hash lock pipeline pubsub scripting".split()
    ),
]
REDIS_PY_MARKS = "not (onlycluster or redismod or ssl or replica or cp_integration)"


def listed_patterns():
    lines = (HERE / "client_suites.txt").read_text().splitlines()
    return [line.partition(" -- ")[0] for line in lines if not line.startswith("#")]


def run_suite(package, arguments, redis_program=None):
    """Runs it on kvstore, or on `redis_program`. Returns: the tests that passed, and the errors of the others."""
    with tempfile.TemporaryDirectory(prefix="kvstore-suite-") as folder:
        report = pathlib.Path(folder, "report.xml")
        pytest = ["pytest", "-q", "--tb=line", "--timeout=60", f"--junitxml={report}", "-k", ONLY, *arguments]
        script = f"cd {shlex.quote(str(INSTALLED / package))}; {shlex.join(pytest)} >&2; true"
        if package == "rq":
            script = f"export PYTHONPATH={shlex.quote(str(INSTALLED / 'rq-needs'))}; {script}"
        if redis_program:
            script = (
                f"{shlex.quote(redis_program)} --daemonize yes --save ''; "
                f"until redis-cli PING; do sleep 0.1; done; {script}"
            )
        session = [ROOT / "tests/clients/readme_session.py", "none" if redis_program else "server"]
        ended = subprocess.run(
            [*ISOLATED, sys.executable, *session, json.dumps([["sh", "-c", script]]), "outputs.json"],
            env=os.environ | {"KVSTORE_BIN": os.path.abspath(BINARY), "PATH": f"{INSTALLED}/bin:{os.environ['PATH']}"},
            cwd=folder, capture_output=True, text=True, errors="replace", timeout=RUN_SECONDS, check=False,
        )  # fmt: skip
        if not report.exists():
            raise AssertionError(f"the suite of {package} did not run:\n{ended.stderr[-4000:]}")
        passed, errors = set(), {}
        for case in ElementTree.parse(report).iter("testcase"):
            name = f"{package}: {case.get('classname')}.{case.get('name')}"
            if problems := [*case.iter("failure"), *case.iter("error")]:
                errors[name] = problems[0].get("message", "").partition("\n")[0][:200]
            elif case.find("skipped") is None:
                passed.add(name)
        return passed, errors


class SuiteCase(unittest.TestCase):
    def compare(self, package, *arguments):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            on_redis = pool.submit(run_suite, package, arguments, install("redis-server", "8.8"))
            passed, errors = run_suite(package, arguments)
        passed_on_redis, errors_on_redis = on_redis.result()
        self.assertGreater(len(passed_on_redis), 10 * len(errors_on_redis), errors_on_redis)

        print(
            f"{package}: {len(passed)} pass and {len(errors)} fail; "
            f"on Redis, {len(passed_on_redis)} pass and {len(errors_on_redis)} fail"
        )
        patterns = listed_patterns()
        unexpected = [
            f"{name} -- {error}"
            for name, error in errors.items()
            if name not in errors_on_redis and not any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)
        ]
        self.assertFalse(unexpected, "\n".join(["", *unexpected]))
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
