"""Leases, and their renewal in the background."""

import functools
import itertools
import math
import os
import threading
from contextlib import suppress
from time import monotonic

from ._core import ATTEMPT_SECONDS_MIN, Core
from ._errors import KVStoreError, LeaseLostError
from ._link import GRANT_LEASE, KEEP_LEASE, REVOKE_LEASE, Link
from ._operations import ttl_ms_of
from ._pb import lease_pb2
from ._scope import Scope

# Shares of the time to live, counted from when the last successful renewal was sent.
RENEW_AT = 1 / 3
LOST_AT = 0.9
# The share by which a renewal may come early to join others, and the pause after a failed one.
EARLY = 1 / 12
NAP_SECONDS_MAX = 60
RENEWED_AT_ONCE_MAX = 100_000


class Lease:
    """A lifetime that keys can share. The client renews it until it is released.

    Leaving its `with` block releases it, and raises LeaseLostError if it was lost before.
    """

    def __init__(self, scope: Scope, keeper: Keeper, lease_id: int, ttl_seconds: float, sent_at: float) -> None:
        self.id = lease_id
        self._scope = scope
        self._keeper = keeper
        self._ttl = ttl_seconds
        self._sent_at = sent_at
        self._pid = os.getpid()
        self._ended = scope.core.runtime.flag()
        self._end_reason = ""
        self._ended_at = 0.0
        self._last_error = "no answer"
        self._is_released = False

    @property
    def lost(self) -> bool:
        """Becomes true before the server can let the lease run out, and stays so."""
        if self._pid != os.getpid():
            return True
        if monotonic() >= self._time_of(LOST_AT):
            self._end(f"it was not renewed in time: {self._last_error}")
        return bool(self._end_reason)

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until `lost` is true, or for `timeout` seconds. Returns `lost`."""
        end = math.inf if timeout is None else monotonic() + timeout
        while not self.lost and monotonic() < end:
            await self._ended.wait(min(end, self._time_of(LOST_AT)) - monotonic())
        return self.lost

    async def release(self, *, timeout: float | None = None) -> None:
        """Ends the lease and deletes its keys. If that fails, it runs out by itself."""
        if self._is_released or self._pid != os.getpid():
            return
        self._is_released = True
        self._end("it was released")
        core, request = self._scope.core, lease_pb2.RevokeLeaseRequest(lease=self.id)
        self._scope.read(request)  # Twice is the same as once, so it needs no id.
        with suppress(LeaseLostError):
            deadline = core.deadline(timeout)
            reply = await core.call(lambda link, seconds: link.call(REVOKE_LEASE, request, seconds), deadline)
            self._scope.note(request, reply)

    async def __aenter__[L: Lease](self: L) -> L:
        return self

    async def __aexit__(self, kind: object, *_: object) -> None:
        was_lost = self.lost and not self._is_released and self._pid == os.getpid()
        await self._release_quietly()
        if was_lost and kind is None:
            raise LeaseLostError(
                f"lease {self.id} was lost {monotonic() - self._ended_at:.1f} s ago: {self._end_reason}"
            )

    async def _release_quietly(self) -> None:
        with suppress(KVStoreError):
            await self.release()

    async def _verify(self, deadline: float) -> None:
        """Runs after each renewal, for what else can end it."""

    def _time_of(self, share: float) -> float:
        return self._sent_at + share * self._ttl

    def _end(self, reason: str) -> None:
        if not self._end_reason:
            self._end_reason, self._ended_at = reason, min(monotonic(), self._time_of(LOST_AT))
            self._ended.set()
            self._keeper.forget(self)


class Keeper:
    """Renews the leases of a client. Those that are due together share a message."""

    def __init__(self, core: Core) -> None:
        self._core = core
        self.reset()

    def reset(self) -> None:
        """A forked process leaves the leases to its parent."""
        self._lock = threading.Lock()
        self._due: dict[Lease, float] = {}  # infinite while its renewal is under way
        self._changed = self._core.runtime.flag()
        self._wake_at = math.inf
        self._is_running = False
        self._is_closed = False

    async def grant[L: Lease](self, kind: type[L], scope: Scope, ttl_seconds: float, deadline: float) -> L:
        request = lease_pb2.GrantLeaseRequest(ttl_ms=ttl_ms_of(ttl_seconds))
        # Without an id each attempt gets a lease with all its time. One whose answer is lost just runs out.
        scope.read(request)

        async def attempt(link: Link, seconds: float) -> L:
            sent_at = monotonic()
            reply = await link.call(GRANT_LEASE, request, min(seconds, max(ttl_seconds / 2, ATTEMPT_SECONDS_MIN)))
            return kind(scope, self, reply.lease, ttl_seconds, sent_at)

        lease = await self._core.call(attempt, deadline)
        self._plan(lease, lease._time_of(RENEW_AT))
        return lease

    def forget(self, lease: Lease) -> None:
        with self._lock:
            self._due.pop(lease, None)

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
            leases = list(self._due)
        for lease in leases:
            lease._end("the client was closed")
        self._changed.set()

    def _plan(self, lease: Lease, due: float) -> None:
        with self._lock:
            if self._is_closed or lease._end_reason:
                return
            self._due[lease] = due
            if due < self._wake_at:
                self._changed.set()
            if not self._is_running:
                self._is_running = True
                self._core.runtime.spawn(self._run)

    async def _run(self) -> None:
        while True:
            with self._lock:
                self._changed.clear()
                if self._is_closed or not self._due:
                    self._is_running = False
                    return
                now = monotonic()
                if min(self._due.values()) <= now:
                    soon = (each for each, due in self._due.items() if due <= now + each._ttl * EARLY)
                    leases = list(itertools.islice(soon, RENEWED_AT_ONCE_MAX))
                    self._due.update(dict.fromkeys(leases, math.inf))
                    self._core.runtime.spawn(functools.partial(self._renew, leases))
                self._wake_at = min(now + NAP_SECONDS_MAX, *self._due.values())
            await self._changed.wait(self._wake_at - now)

    async def _renew(self, leases: list[Lease]) -> None:
        by_id = {lease.id: lease for lease in leases if not lease.lost}
        if not by_id:
            return
        request = lease_pb2.KeepLeaseRequest(call={"keyspace": self._core.settings.keyspace}, leases=list(by_id))

        async def attempt(link: Link, seconds: float) -> None:
            sent_at = monotonic()
            reply = await link.call(KEEP_LEASE, request, seconds)
            for each in by_id.keys() & reply.gone:
                by_id[each]._end("it expired or was revoked")
            for each in by_id.keys() & reply.kept:
                if not by_id[each].lost:
                    by_id[each]._sent_at = sent_at

        try:
            # It takes no place, so that a full client keeps its leases.
            await self._core.call(attempt, min(lease._time_of(LOST_AT) for lease in by_id.values()), None)
        except KVStoreError as error:
            for lease in leases:
                lease._last_error = str(error)
        for lease in by_id.values():
            self._plan(lease, max(lease._time_of(RENEW_AT), monotonic() + lease._ttl * EARLY))
        renewed_at = monotonic()
        for lease in by_id.values():
            with suppress(KVStoreError):
                await lease._verify(renewed_at + lease._ttl * RENEW_AT)
