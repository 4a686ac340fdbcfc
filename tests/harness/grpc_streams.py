"""Streams of the gRPC API that a test drives step by step."""

import queue
import time
import uuid
from typing import Any

from harness.grpc_client import Grpc

SPLITS = ("--split-at", "h,p")
PARTS = {"keyspace": "parts"}


def request_id(at_ms: int | None = None) -> str:
    """A UUID of version 7."""
    ms = int(time.time() * 1000) if at_ms is None else at_ms
    random = uuid.uuid4().int & ((1 << 76) - 1)
    return str(uuid.UUID(int=ms << 80 | 7 << 76 | random))


class Stream:
    """Both directions of one call."""

    def __init__(self, client: Grpc, method: str, seconds: float = 120) -> None:
        self.requests: queue.SimpleQueue[dict[str, Any] | None] = queue.SimpleQueue()
        self.replies = getattr(client, method)(iter(self.requests.get, None), timeout=seconds)

    def send(self, **request: Any) -> None:
        self.requests.put(request)

    def next(self) -> Any:
        return next(self.replies)

    def ask(self, **request: Any) -> Any:
        self.send(**request)
        return self.next()

    def close(self) -> None:
        self.requests.put(None)
        self.replies.cancel()


class Watcher(Stream):
    """One watch. `position` is where to go on behind the transactions that it has given."""

    def __init__(self, client: Grpc, seconds: float = 120, **start: Any) -> None:
        super().__init__(client, "Watch", seconds)
        self.first = self.ask(watch=1, start=start)
        self.position: str = self.first.position
        self.marks = 0

    def read(self) -> tuple[list[list[Any]], Any]:
        """Returns: the transactions up to the next position, and the last reply."""
        transactions: list[list[Any]] = [[]]
        while True:
            reply = self.next()
            for event in reply.events:
                transactions[-1].append(event)
                transactions += [] if event.more else [[]]
            if reply.position or reply.ended:
                self.position = reply.position or self.position
                return transactions[:-1], reply

    def so_far(self) -> list[list[Any]]:
        """All transactions that were acknowledged, and not given yet."""
        self.marks += 1
        self.send(watch=1, mark=self.marks)
        found = []
        while True:
            transactions, reply = self.read()
            assert not reply.ended, reply
            found += transactions
            if reply.mark == self.marks:
                return found
