"""Takes a call to its end: deadline, repeats and the final error."""

import math
import weakref
from collections.abc import Awaitable, Callable
from time import monotonic

from . import _errors as errors
from ._failure import Failure
from ._limits import Gate
from ._link import TRUSTED_SECONDS, Link
from ._lock_queues import LockQueues
from ._nodes import CHANCE, CLOSED, Node, Nodes
from ._operations import seconds_of
from ._routes import Route
from ._runtime import Runtime
from ._settings import Settings
from ._upkeep import Upkeep
from ._version import __version__
from ._writes import RequestIds, Write, keep_doubt

# Gets a connection and its seconds. Raises Failure.
type Attempt[T] = Callable[[Link, float], Awaitable[T]]

ATTEMPT_SECONDS_MIN = 0.25
# With less time left, a repeat would only turn a clear refusal into an unknown outcome.
REPEAT_SECONDS_MIN = 0.05
PAUSE_SECONDS_MIN = 0.02
PAUSE_SECONDS_MAX = 1
# A busy shard may remember a request id for only seconds.
DOUBT_SECONDS_MAX = 10
PASSING_ERRORS = (errors.UnavailableError, errors.DeadlineExceededError, errors.BusyError)


def share_of(left: float) -> float:
    """The time of one attempt, so that a hung node costs only a part of the deadline."""
    return left / 3 if left > 3 * ATTEMPT_SECONDS_MIN else min(left, ATTEMPT_SECONDS_MIN)


def backoff(count: int) -> float:
    return CHANCE.uniform(0.5, 1) * min(PAUSE_SECONDS_MIN * (1 << min(count, 10)), PAUSE_SECONDS_MAX)


class Core:
    """What a client shares with its sessions."""

    def __init__(self, runtime: Runtime, settings: Settings) -> None:
        self.runtime = runtime
        self.settings = settings
        self.ids = RequestIds()
        self.is_closed = False
        self.reset()

    def reset(self) -> None:
        """Makes all that a forked process must not share with its parent."""
        self.gate = Gate(self.runtime)
        self.lock_queues = LockQueues(self.runtime)
        self.closing = self.runtime.flag()
        # The upkeep must not keep this object alive.
        runtime, owner = self.runtime, weakref.ref(self)
        self.nodes: Nodes = Nodes(
            runtime,
            self.settings,
            lambda: runtime.spawn(lambda: upkeep.run(owner)),
            lambda node: runtime.spawn(lambda: upkeep.connect(node)),
        )
        upkeep: Upkeep = Upkeep(runtime, self.settings, self.nodes, self.closing)
        self.upkeep: Upkeep = upkeep

    def deadline(self, timeout: float | None, given_id: str | None = None) -> float:
        """Begins every call. `given_id` is the caller's id of a write."""
        if self.is_closed:
            raise keep_doubt(errors.ClosedError(CLOSED), given_id)
        try:
            self.runtime.check()
        except errors.ClosedError as error:
            raise keep_doubt(error, given_id) from None
        return monotonic() + (self.settings.timeout if timeout is None else seconds_of(timeout, "timeout"))

    def wait_deadline(self, timeout: float | None) -> float:
        """Begins a call that waits for others. With 0 it does not wait, and with None it has no limit."""
        if timeout is not None and timeout != 0:
            return self.deadline(timeout)
        self.deadline(None)  # Raises if the client cannot be used.
        return math.inf if timeout is None else monotonic()

    async def call[T](
        self,
        attempt: Attempt[T],
        deadline: float,
        size: int | None = 0,
        write: Write | None = None,
        repeats: Repeats | None = None,
        is_long_lived: bool = False,
        route: Route | None = None,
    ) -> T:
        """With None for its `size` in bytes, the call takes none of the client's places.

        `is_long_lived` is for an attempt that leaves a stream open.
        """
        gate, nodes, user = self.gate, self.nodes, object()
        if size is not None and not gate.try_enter(size):
            try:
                await gate.enter(size, deadline)
            except errors.BusyError as error:
                raise keep_doubt(error, write.given_id if write else None) from None
        try:
            while True:
                now = monotonic()
                if now >= deadline or self.is_closed:
                    raise (repeats or Repeats(self, write, now)).error()
                node = nodes.pick(now, repeats.tried if repeats else None, route)
                try:
                    link = nodes.link(node, is_long_lived)
                except errors.ClosedError as error:
                    if self.is_closed:
                        continue
                    raise keep_doubt(error, write.given_id if write else None) from None
                link.users.add(user)
                link.used_at = now
                try:
                    left = deadline - now if now < link.trusted_until else await self._connect(node, link, deadline)
                    used = nodes.asking(node, link, route) if route and route.asks and not repeats else link
                    result = await attempt(used, share_of(left) if write is None or write.has_id else left)
                    break
                except Failure as failure:
                    repeats = repeats or Repeats(self, write, now)
                    repeats.note(node, link, failure)
                finally:
                    link.users.discard(user)
                if not await repeats.wait(deadline):
                    raise repeats.error()
        finally:
            if size is not None:
                gate.leave(size)
        link.trusted_until = now + TRUSTED_SECONDS
        if node.failures:
            nodes.answered(node)
        if write and not write.has_id:
            write.done_without_id()
        return result

    async def _connect(self, node: Node, link: Link, deadline: float) -> float:
        """Returns: the seconds that are left."""
        try:
            await link.prove(share_of(deadline - monotonic()))
        except Failure:
            self.nodes.replace_if_stuck(node, link)
            raise
        return deadline - monotonic()

    async def close(self) -> None:
        self.is_closed = True
        self.closing.set()
        await self.nodes.close()
        await self.runtime.stop()


class Repeats:
    """The failed attempts of one call."""

    def __init__(self, core: Core, write: Write | None, begin: float) -> None:
        self.tried: set[Node] = set()
        self._core = core
        self._write = write
        self._begin = begin
        self._count = 0
        self._node: str | None = None
        self._reasons: dict[str, str] = {}
        self._last = self._telling = Failure(errors.DeadlineExceededError, "no time was left to send it", False)
        self._has_renewed_login = False

    def note(self, node: Node, link: Link, failure: Failure) -> None:
        nodes = self._core.nodes
        self._count += 1
        self._node = str(node.address)
        self._reasons[self._node] = failure.message
        self._last = failure.with_traceback(None)
        # A node that took the call tells more than one that could not be reached.
        if self._count == 1 or failure.told or failure.may_be_done or not failure.may_pass:
            self._telling = failure
        self.tried = {node} if node in self.tried else self.tried | {node}
        if failure.may_be_done and self._write:
            self._write.doubt()
        if not failure.may_pass or failure.kind is errors.BusyError:
            nodes.answered(node)
            return
        nodes.failed(node)
        if failure.told is None:
            link.trusted_until = 0

    async def wait(self, deadline: float) -> bool:
        """Returns: whether to make another attempt now."""
        core, write, failure = self._core, self._write, self._last
        if write and write.doubt_since:
            if not write.has_id:
                return False
            deadline = min(deadline, write.doubt_since + DOUBT_SECONDS_MAX)
        if failure.kind is errors.UnauthenticatedError and not self._has_renewed_login:
            self._has_renewed_login = True
            return self._renew_login()
        if not failure.may_pass:
            return write is not None and write.mend(failure)
        pause = backoff(self._count - 1) if self._count > 1 else 0
        if failure.told and failure.kind is errors.BusyError:
            pause = max(pause, failure.told.retry_after_ms / 1000)
        while not await core.closing.wait(min(pause, deadline - monotonic())):
            if monotonic() + REPEAT_SECONDS_MIN >= deadline:
                break
            if core.gate.may_repeat(monotonic()):
                return True
            pause = backoff(self._count + 2)
        return False

    def _renew_login(self) -> bool:
        try:
            return self._core.settings.renew_login()
        except Exception as cause:  # of the application's function, which must not hide an unknown outcome
            raise self.error() from cause

    def error(self) -> errors.KVStoreError:
        failure, write, why = self._telling, self._write, self._why()
        if write and write.doubt_since and not failure.is_conclusive:
            error = write.unknown(failure, why)
        else:
            error = errors.ClosedError(why) if self._core.is_closed else failure.error(why)
        error.attempts, error.node = self._count, self._node
        error.request_id = (write.call.request_id or None) if write else None
        return keep_doubt(error, write.given_id if write else None)

    def _why(self) -> str:
        failure = self._telling
        if self._core.is_closed:
            return CLOSED
        if failure.may_pass:
            reasons = "; ".join(f"{node}: {reason}" for node, reason in self._reasons.items())
            return f"gave up after {monotonic() - self._begin:.2f} s and attempt {self._count} ({reasons})"
        if failure.kind is errors.UnsupportedError and "quorum keyspace" not in failure.message:
            return f"{failure.message} (client {__version__}; `kvstore status` shows the version of {self._node})"
        if failure.kind is errors.UnauthenticatedError and self._core.settings.user:
            return f"{failure.message} (user {self._core.settings.user!r})"
        return failure.message
