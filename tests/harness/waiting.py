"""Waiting for a state. Tests never wait for a duration, except to inject a fault.

wait_until() is for a step on the way, such as a node that becomes ready. If nothing else fails,
./dev runs a test that timed out there once more, and reports it as flaky.
assert_eventually() is for the result under test, such as replicas that agree. It always fails.
"""

import time
from collections.abc import Callable
from typing import TypeVar

Value = TypeVar("Value")
Errors = tuple[type[BaseException], ...]

# Far above what any state needs, because the machine may be busy.
TIMEOUT_SECONDS = 60
POLL_SECONDS = 0.05


class WaitTimeout(AssertionError):
    """A state was not reached in time. tools/py_test_runner.py knows this class by its name."""


def wait_until(
    check: Callable[[], Value | None], what: str, seconds: float = TIMEOUT_SECONDS, ignore: Errors = (),
    poll_seconds: float = POLL_SECONDS,
) -> Value:
    """Calls `check` until it returns something true, and returns that. Errors in `ignore` count as false."""
    end = time.monotonic() + seconds
    while True:
        last: object
        try:
            last = result = check()
        except ignore as error:
            last, result = error, None
        if result:
            return result
        if time.monotonic() > end:
            raise WaitTimeout(f"waited {seconds} s for {what}; the last result was {last!r}")
        time.sleep(poll_seconds)


def assert_eventually(
    check: Callable[[], Value | None], what: str, seconds: float = TIMEOUT_SECONDS, ignore: Errors = ()
) -> Value:
    """Like wait_until(), but a timeout is a wrong result."""
    try:
        return wait_until(check, what, seconds, ignore)
    except WaitTimeout as timeout:
        raise AssertionError(str(timeout)) from None
