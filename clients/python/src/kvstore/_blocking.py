"""The blocking client. Its methods take their signatures and documentation from those of the asyncio client."""

import copy
import functools
import inspect
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Concatenate, Self, Unpack

from . import _forks, aio
from ._client import LONG_TIMEOUT_SECONDS, Acquiring
from ._operations import WrongTypeError
from ._results import Event, FeedBatch, Record
from ._settings import DEFAULT_ENDPOINTS, Options, parse_url
from ._threads import Threads, finish


def adapted[**P, Made, T](
    method: Callable[Concatenate[Any, P], Made], adapt: Callable[[Made], T]
) -> Callable[Concatenate[Any, P], T]:
    """Returns: a method that calls `method` of `self._inner`, and hands its result to `adapt`."""

    @functools.wraps(method)
    def call(self: Any, /, *arguments: P.args, **keywords: P.kwargs) -> T:
        return adapt(method(self._inner, *arguments, **keywords))

    return call


def blocking[**P, T](method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate[Any, P], T]:
    return adapted(method, finish)


class Transaction:
    """Its reads show one moment and its own writes. After one call has failed, all later ones fail too."""

    def __init__(self, inner: aio.Transaction) -> None:
        self._inner = inner

    get = blocking(aio.Transaction.get)
    get_record = blocking(aio.Transaction.get_record)
    get_many = blocking(aio.Transaction.get_many)
    scan = blocking(aio.Transaction.scan)
    put = blocking(aio.Transaction.put)
    delete = blocking(aio.Transaction.delete)


class Iteration[T]:
    def __init__(self, take: Callable[[], Coroutine[Any, Any, T]], close: Callable[[], None]) -> None:
        self._take = take
        self.close = close

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        try:
            return finish(self._take())
        except StopAsyncIteration:
            raise StopIteration from None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Scan(Iteration[Record]):
    """The records of a range. It reads on only as they are taken, and ends when it is closed or dropped."""

    def __init__(self, inner: aio.Scan) -> None:
        super().__init__(inner.__anext__, inner.close)


class Watch(Iteration[Event]):
    """The changes of some keys, each once. Another thread may close it, which ends the iteration."""

    def __init__(self, inner: aio.Watch) -> None:
        super().__init__(inner.__anext__, inner.close)
        self._inner = finish(inner.__aenter__())

    poll = blocking(aio.Watch.poll)


class FeedReader(Iteration[FeedBatch]):
    """The batches of a change feed. Another thread may acknowledge them, or close it, which ends the iteration."""

    def __init__(self, inner: aio.FeedReader) -> None:
        super().__init__(inner.__anext__, inner.close)
        self._inner = finish(inner.__aenter__())

    poll = blocking(aio.FeedReader.poll)
    acknowledge = blocking(aio.FeedReader.acknowledge)


class Lease:
    __doc__ = aio.Lease.__doc__

    def __init__(self, acquiring: Acquiring[Any]) -> None:
        self._inner: aio.Lease = finish(acquiring.__aenter__())
        self.id = self._inner.id

    @property
    def lost(self) -> bool:
        """Becomes true before the server can let the lease run out, and stays so."""
        return self._inner.lost

    wait_lost = blocking(aio.Lease.wait_lost)
    release = blocking(aio.Lease.release)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        finish(self._inner.__aexit__(*exception))


class Lock(Lease):
    __doc__ = aio.Lock.__doc__
    _inner: aio.Lock

    @property
    def token(self) -> int:
        """Higher for each holder. Let what the lock protects refuse tokens below the highest that it has seen."""
        return self._inner.token


class OnThreads(aio.KVStoreClient):
    _runtime = Threads


class KVStoreClient:
    """A client for all threads of a process. It connects at its first call."""

    def __init__(self, endpoints: Sequence[str] = DEFAULT_ENDPOINTS, **options: Unpack[Options]) -> None:
        self._inner = OnThreads(endpoints, **options)
        _forks.follow(self._inner._core, self._inner._keeper)

    @classmethod
    def from_url(cls, url: str, **options: Unpack[Options]) -> Self:
        """Takes `kvstore://user@host:9090,host2:9090/keyspace?tls=ca.pem`. Keywords win over the URL."""
        endpoints, named = parse_url(url)
        return cls(endpoints, **(named | options))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    close = blocking(aio.KVStoreClient.close)
    get = blocking(aio.KVStoreClient.get)
    get_record = blocking(aio.KVStoreClient.get_record)
    put = blocking(aio.KVStoreClient.put)
    delete = blocking(aio.KVStoreClient.delete)
    delete_prefix = blocking(aio.KVStoreClient.delete_prefix)
    increment = blocking(aio.KVStoreClient.increment)
    batch = blocking(aio.KVStoreClient.batch)
    execute = blocking(aio.KVStoreClient.execute)
    snapshot = blocking(aio.KVStoreClient.snapshot)
    scan = adapted(aio.KVStoreClient.scan, Scan)
    query = blocking(aio.KVStoreClient.query)
    query_page = blocking(aio.KVStoreClient.query_page)
    watch = adapted(aio.KVStoreClient.watch, Watch)
    read_feed = adapted(aio.KVStoreClient.read_feed, FeedReader)
    create_feed = blocking(aio.KVStoreClient.create_feed)
    get_feed = blocking(aio.KVStoreClient.get_feed)
    list_feeds = blocking(aio.KVStoreClient.list_feeds)
    pause_feed = blocking(aio.KVStoreClient.pause_feed)
    resume_feed = blocking(aio.KVStoreClient.resume_feed)
    skip_feed = blocking(aio.KVStoreClient.skip_feed)
    reset_feed = blocking(aio.KVStoreClient.reset_feed)
    drop_feed = blocking(aio.KVStoreClient.drop_feed)
    lease = adapted(aio.KVStoreClient.lease, Lease)
    lock = adapted(aio.KVStoreClient.lock, Lock)

    def session(self, token: str | None = None) -> Self:
        """Returns a client on the same connections, whose weaker reads show all that it or `token` has seen."""
        session = copy.copy(self)
        session._inner = self._inner.session(token)
        return session

    @property
    def token(self) -> str:
        """What this session has seen, for `session` in any process and language."""
        return self._inner.token

    def transact[T](self, function: Callable[[Transaction], T], *, timeout: float | None = LONG_TIMEOUT_SECONDS) -> T:
        """May run `function` several times, and commits the writes of its last run. An exception writes nothing."""

        async def run(transaction: aio.Transaction) -> T:
            result = function(Transaction(transaction))
            if inspect.iscoroutine(result):
                result.close()
                raise WrongTypeError("the function of a blocking transaction must not be async; use kvstore.aio")
            return result

        return finish(self._inner.transact(run, timeout=timeout))

    def transactional[T, **P](self, function: Callable[Concatenate[Transaction, P], T]) -> Callable[P, T]:
        """May run the decorated function several times, as `transact` does."""

        @functools.wraps(function)
        def run(*arguments: P.args, **keywords: P.kwargs) -> T:
            return self.transact(lambda transaction: function(transaction, *arguments, **keywords))

        return run
