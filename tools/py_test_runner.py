#!/usr/bin/env python3
"""Runs one unittest file and writes what happened as JSON.

./dev calls this in a process of its own for each file, so that one that hangs or dies takes
nothing with it.
"""

import argparse
import importlib.util
import json
import pathlib
import subprocess
import sys
import threading
import unittest

LOGS_SHOWN = 4
LOG_LINES_SHOWN = 15


def is_timeout(error: BaseException) -> bool:
    """False also for a timeout that came while a wrong result was being handled."""
    is_wait = any(kind.__name__ == "WaitTimeout" for kind in type(error).__mro__)
    if not is_wait and not isinstance(error, (TimeoutError, subprocess.TimeoutExpired)):
        return False
    cause = error.__context__
    while cause is not None and not isinstance(cause, AssertionError):
        cause = cause.__context__
    return cause is None or is_timeout(cause)


class Result(unittest.TextTestResult):
    """Keeps the names of the tests that passed, and counts a failed subtest once."""

    logs: pathlib.Path | None = None

    def __init__(self, *arguments, **settings):
        super().__init__(*arguments, **settings)
        self.passed = []
        # For each failed test: whether all of its errors are timeouts.
        self.only_timed_out: dict[str, bool] = {}
        # Clients in threads collect wrong results for a check that a timeout skips, so such a test is not retried.
        self.has_threads = False
        threading.setprofile(self.note_thread)

    def note_thread(self, *_: object) -> None:
        sys.setprofile(None)
        self.has_threads = True

    def startTest(self, test):
        super().startTest(test)
        self.has_threads = threading.active_count() > 1

    def addSuccess(self, test):
        super().addSuccess(test)
        self.passed.append(test.id())

    def addFailure(self, test, err):
        super().addFailure(test, err)
        self.note_error(test, err[1])

    def addError(self, test, err):
        super().addError(test, err)
        self.note_error(test, err[1])

    def addSubTest(self, test, subtest, err):
        super().addSubTest(test, subtest, err)
        if err is not None:
            self.note_error(test, err[1])

    def note_error(self, test: unittest.TestCase, error: BaseException) -> None:
        if self.logs and test.id() not in self.only_timed_out:
            self.stream.write(server_logs(self.logs))
        may_retry = is_timeout(error) and not self.has_threads
        self.only_timed_out[test.id()] = self.only_timed_out.get(test.id(), True) and may_retry


def server_logs(folder: pathlib.Path) -> str:
    """The ends of the newest logs, which the test is about to remove."""
    try:
        paths = [path for pattern in ("*/log-*", "*/*/log-*") for path in folder.glob(pattern) if path.is_file()]
        newest = sorted(paths, key=lambda path: path.stat().st_mtime)[-LOGS_SHOWN:]
        ends = {path: path.read_text(errors="replace").splitlines(True)[-LOG_LINES_SHOWN:] for path in newest}
    except OSError as error:
        return f"-- the server logs cannot be read: {error}\n"
    return "".join(f"-- the end of {path.relative_to(folder)}\n{''.join(lines)}" for path, lines in ends.items())


def load(path):
    sys.path.insert(0, str(path.parent))
    spec = importlib.util.spec_from_file_location(path.stem, path)
    module = importlib.util.module_from_spec(spec)
    sys.modules[path.stem] = module
    spec.loader.exec_module(module)
    return unittest.defaultTestLoader.loadTestsFromModule(module)


def cases(suite):
    for item in suite:
        if isinstance(item, unittest.TestSuite):
            yield from cases(item)
        else:
            yield item


def names_of(test: unittest.TestCase) -> set[str]:
    """The values of --only that select a test."""
    return {test.id(), f"setUpClass ({test.id().rpartition('.')[0]})"}


def choose(tests: list[unittest.TestCase], options: argparse.Namespace) -> list[unittest.TestCase]:
    index, count = options.part
    classes = list(dict.fromkeys(type(test) for test in tests))[index::count]

    def is_named(test: unittest.TestCase) -> bool:
        return not options.only or not names_of(test).isdisjoint(options.only)

    return [test for test in tests if type(test) in classes and options.pattern in test.id() and is_named(test)]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", type=pathlib.Path)
    parser.add_argument("report", type=pathlib.Path)
    parser.add_argument("pattern", nargs="?", default="", help="keeps the tests whose id contains it")
    parser.add_argument("--part", type=int, nargs=2, default=[0, 1], metavar=("INDEX", "COUNT"), help="of the classes")
    parser.add_argument("--only", action="append", help="an id from the report's `timed_out`")
    parser.add_argument("--logs", type=pathlib.Path, help="show the server logs in this folder when a test fails")
    options = parser.parse_args()
    Result.logs = options.logs
    tests = list(cases(load(options.file.resolve())))
    if unknown := set(options.only or ()).difference(*map(names_of, tests)):
        parser.error(f"{options.file} has no test {min(unknown)}")
    suite = unittest.TestSuite(choose(tests, options))
    result = unittest.TextTestRunner(verbosity=2, resultclass=Result).run(suite)
    failed = [*result.only_timed_out, *(test.id() for test in result.unexpectedSuccesses)]
    # Those expected to fail did what they should.
    passed = len(result.passed) + len(result.expectedFailures)
    skipped = [(test.id(), reason) for test, reason in result.skipped]
    timed_out = [name for name, only in result.only_timed_out.items() if only and not name.startswith("tearDown")]
    document = {"passed": passed, "failed": sorted(failed), "skipped": skipped, "timed_out": timed_out}
    options.report.write_text(json.dumps(document))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
