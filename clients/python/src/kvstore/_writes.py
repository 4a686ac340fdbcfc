"""Request ids, which make a repeated write happen once."""

import os
import re
from time import monotonic, time_ns

from ._errors import (
    BusyError,
    ClosedError,
    DeadlineExceededError,
    InvalidArgumentError,
    KVStoreError,
    UnavailableError,
    UnknownOutcomeError,
    UnsupportedError,
)
from ._failure import Failure
from ._pb import types_pb2

WITHOUT_IDS_SECONDS = 60
IDS_A_DRAW = 64
HEX = [f"{byte:02x}" for byte in range(256)]
SERVER_TIME = re.compile(r"the server's time is (\d{1,14}) ms")


def keep_doubt(error: KVStoreError, given_id: str | None) -> KVStoreError:
    """A write with the caller's id may have been sent before, so an error that is no answer leaves it unknown."""
    if not given_id or not isinstance(error, UnavailableError | DeadlineExceededError | BusyError | ClosedError):
        return error
    unknown = UnknownOutcomeError(
        f"the write may have been applied: {error}. Retry it with request_id={given_id!r} to find out"
    )
    unknown.request_id, unknown.attempts, unknown.node = given_id, error.attempts, error.node
    return unknown


class RequestIds:
    def __init__(self) -> None:
        self.clock_offset_ms = 0
        self.refused_until = 0.0
        # The process and the 256 ms that they are for, the digits of that time, and random digits for some ids.
        self._drawn: tuple[int, int, str, list[str]] = (0, 0, "", [])

    def new(self) -> str:
        """A UUID of version 7, by the server's clock as far as that is known.

        Each os.urandom hands the interpreter to another thread, so one draw serves many ids. A forked process or a
        restored image must not use the rest of it.
        """
        now = time_ns() // 1_000_000 + self.clock_offset_ms
        pid, period, head, tails = self._drawn
        try:
            tail = tails.pop()
        except IndexError:
            tail = ""
        if not tail or period != now >> 8 or pid != os.getpid():
            head = f"{now >> 16:08x}-{HEX[now >> 8 & 255]}"
            tail, *tails = os.urandom(9 * IDS_A_DRAW).hex(" ", 9).split()
            self._drawn = os.getpid(), now >> 8, head, tails
        return f"{head}{HEX[now & 255]}-7{tail[:3]}-8{tail[3:6]}-{tail[6:]}"

    def set_clock(self, failure: Failure) -> bool:
        """Returns: whether `failure` refuses an id for its time."""
        if found := SERVER_TIME.search(failure.message):
            self.clock_offset_ms = int(found[1]) - time_ns() // 1_000_000
        return found is not None


class Write:
    """What is known of one write over its attempts. It keeps the id in `call`."""

    __slots__ = ("_ids", "_mends", "call", "doubt_since", "given_id", "has_id")

    def __init__(self, ids: RequestIds, call: types_pb2.Call, given: str | None, sent_id: str = "") -> None:
        """`sent_id` is one of `ids` that an attempt has carried already."""
        self.call = call
        self.doubt_since = 0.0
        self.has_id = True
        self._ids = ids
        self.given_id = given
        self._mends = 2
        if given is not None:
            if not given or not isinstance(given, str):
                raise InvalidArgumentError(f"request_id must be a str that is not empty, not {given!r}")
            call.request_id = given
        elif sent_id:
            call.request_id = sent_id
        elif ids.refused_until and monotonic() < ids.refused_until:
            self.has_id = False
        else:
            call.request_id = ids.new()

    def doubt(self) -> None:
        self.doubt_since = self.doubt_since or monotonic()

    def is_forgotten(self, failure: Failure) -> bool:
        """Whether the application may have sent this id before, too long ago for the server to tell."""
        return self.given_id is not None and SERVER_TIME.search(failure.message) is not None

    def mend(self, failure: Failure) -> bool:
        """Changes or drops a refused id, if no attempt with it can have been done. Returns: whether it did."""
        is_mistimed = self._ids.set_clock(failure)
        if self.is_forgotten(failure):
            self.doubt()
        if self.given_id or self.doubt_since or not self.has_id or not self._mends:
            return False
        self._mends -= 1
        if is_mistimed:
            self.call.request_id = self._ids.new()
        elif failure.kind is UnsupportedError:
            self.call.request_id, self.has_id = "", False
        return is_mistimed or not self.has_id

    def done_without_id(self) -> None:
        """Only a success shows that the id was what the server refused."""
        if monotonic() >= self._ids.refused_until:
            self._ids.refused_until = monotonic() + WITHOUT_IDS_SECONDS

    def unknown(self, failure: Failure, why: str) -> KVStoreError:
        request_id = self.call.request_id
        if failure.told and failure.told.effect == types_pb2.EFFECT_DONE:
            error = UnknownOutcomeError(f"the write was applied, but its result is lost: {why}")
        else:
            can_ask = self.has_id and not SERVER_TIME.search(failure.message)
            advice = f"Retry it with request_id={request_id!r}" if can_ask else "Read its keys"
            error = UnknownOutcomeError(f"the write may have been applied: {why}. {advice} to find out")
        error.request_id = request_id or None
        return error


class WriteWithoutId(Write):
    """For a method that accepts no request ID. It is not retried if it may have been applied."""

    def __init__(self, ids: RequestIds) -> None:
        super().__init__(ids, types_pb2.Call(), None)
        self.call.request_id, self.has_id = "", False

    def done_without_id(self) -> None:
        """The server has refused no ID."""
