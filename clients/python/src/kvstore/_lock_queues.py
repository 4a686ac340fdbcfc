"""A client's waiters for each lock, in order of arrival."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from ._runtime import Flag, Runtime


class LockQueues:
    """Only the first waiter contacts the server, so a release wakes one waiter for each client.

    The server alone decides who holds the lock.
    """

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._lock = threading.Lock()
        self._queues: dict[bytes, dict[Flag, None]] = {}

    @contextmanager
    def join(self, name: bytes) -> Iterator[Flag]:
        """Yields a flag that is set once all earlier waiters have left."""
        turn = self._runtime.flag()
        with self._lock:
            queue = self._queues.setdefault(name, {})
            queue[turn] = None
            next(iter(queue)).set()
        try:
            yield turn
        finally:
            with self._lock:
                del queue[turn]
                if queue:
                    next(iter(queue)).set()
                else:
                    del self._queues[name]
