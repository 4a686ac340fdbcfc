"""Removes two hangs from RQ's suite, on Redis and on kvstore alike. Each Python process of the suite loads it."""

# mypy: ignore-errors
import atexit
import multiprocessing.util

from redis.client import PubSub

POLL_SECONDS = 0.05
run_in_thread = PubSub.run_in_thread


def run_with_short_polls(self, sleep_time=0.0, **options):
    """A worker that stops sends UNSUBSCRIBE, and only then tells its subscriber thread to end.

    If the thread reads the reply in between, it starts another poll of 60 s, and the worker waits for it.
    """
    return run_in_thread(self, min(sleep_time, POLL_SECONDS), **options)


PubSub.run_in_thread = run_with_short_polls


@atexit.register
def end_workers():
    """A failed test can leave workers. This runs before the handler of multiprocessing.util, which waits for them."""
    for child in multiprocessing.active_children():
        child.kill()
