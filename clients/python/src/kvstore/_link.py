"""One connection to one node, and the methods that can be called on it."""

import copy
import random
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from time import monotonic

from google.protobuf.message import DecodeError, Message

from ._errors import TooLargeError, UnavailableError
from ._failure import Failure
from ._pb import admin_pb2, cluster_pb2, feed_pb2, kv_pb2, lease_pb2, query_pb2, transaction_pb2, watch_pb2
from ._routes import ROUTE_FIELD
from ._runtime import OnTrailers, RawStream, Runtime
from ._settings import Address, Metadata, Settings
from ._version import __version__

MESSAGE_BYTES_MAX = 32 << 20
# After a longer silence, a balancer may have dropped the connection without a word.
TRUSTED_SECONDS = 60
RENEW_SECONDS = 600
CHANNEL_OPTIONS: dict[str, int | str] = {
    "grpc.enable_retries": 0,
    "grpc.enable_channelz": 0,
    "grpc.service_config_disable_resolution": 1,
    "grpc.use_local_subchannel_pool": 1,
    "grpc.max_receive_message_length": MESSAGE_BYTES_MAX,
    "grpc.initial_reconnect_backoff_ms": 100,
    "grpc.max_reconnect_backoff_ms": 1000,
    "grpc.keepalive_time_ms": 20_000,
    "grpc.keepalive_timeout_ms": 5000,
    "grpc.http2.ping_timeout_ms": 5000,
    "grpc.http2.max_pings_without_data": 0,
    "grpc.primary_user_agent": f"kvstore-python/{__version__}",
}


@dataclass(frozen=True, slots=True)
class Method[Reply: Message]:
    path: str
    reply: type[Reply]

    def decode(self, data: bytes) -> Reply:
        try:
            return self.reply.FromString(data)
        except DecodeError, TypeError, UnicodeDecodeError:
            raise Failure.broken(f"the response is not a {self.reply.__name__}") from None


GET = Method("/kvstore.v1.KvService/Get", kv_pb2.GetResponse)
PUT = Method("/kvstore.v1.KvService/Put", kv_pb2.PutResponse)
DELETE = Method("/kvstore.v1.KvService/Delete", kv_pb2.DeleteResponse)
DELETE_RANGE = Method("/kvstore.v1.KvService/DeleteRange", kv_pb2.DeleteRangeResponse)
SCAN = Method("/kvstore.v1.KvService/Scan", kv_pb2.ScanResponse)
BATCH = Method("/kvstore.v1.KvService/Batch", kv_pb2.BatchResponse)
EXECUTE = Method("/kvstore.v1.TransactionService/Execute", transaction_pb2.ExecuteResponse)
EXECUTE_ATOMIC = Method("/kvstore.v1.TransactionService/ExecuteAtomic", transaction_pb2.ExecuteResponse)
INTERACT = Method("/kvstore.v1.TransactionService/Interact", transaction_pb2.InteractResponse)
SNAPSHOT = Method("/kvstore.v1.TransactionService/Snapshot", transaction_pb2.SnapshotResponse)
WATCH = Method("/kvstore.v1.WatchService/Watch", watch_pb2.WatchResponse)
GRANT_LEASE = Method("/kvstore.v1.LeaseService/GrantLease", lease_pb2.GrantLeaseResponse)
KEEP_LEASE = Method("/kvstore.v1.LeaseService/KeepLease", lease_pb2.KeepLeaseResponse)
REVOKE_LEASE = Method("/kvstore.v1.LeaseService/RevokeLease", lease_pb2.RevokeLeaseResponse)
LIST_NODES = Method("/kvstore.v1.ClusterService/ListNodes", cluster_pb2.ListNodesResponse)
READ_FEED = Method("/kvstore.v1.FeedService/Read", feed_pb2.ReadFeedResponse)
ACKNOWLEDGE_FEED = Method("/kvstore.v1.FeedService/Acknowledge", feed_pb2.AcknowledgeFeedResponse)
QUERY = Method("/kvstore.v1.QueryService/Query", query_pb2.QueryResponse)
INVOKE = Method("/kvstore.v1.AdminService/Invoke", admin_pb2.InvokeResponse)
HEALTH_PATH = "/grpc.health.v1.Health/Check"


def encode(request: Message) -> bytes:
    data = request.SerializeToString()
    if len(data) > MESSAGE_BYTES_MAX:
        message = f"the request has {len(data)} bytes, and {MESSAGE_BYTES_MAX} are allowed; split it"
        raise Failure(TooLargeError, message, may_pass=False)
    return data


class Link:
    """Its calls are single attempts, and raise Failure."""

    def __init__(self, runtime: Runtime, settings: Settings, address: Address, name: Address) -> None:
        """`name` is what the certificate must name."""
        options = CHANNEL_OPTIONS | {"grpc.enable_http_proxy": int(not address.is_local)}
        if name != address:
            options |= {"grpc.default_authority": str(name), "grpc.ssl_target_name_override": name.host}
        self.channel = runtime.channel(f"dns:///{address}", settings.credentials, list(options.items()))
        self.address = address
        # A set needs no lock, so that a finalizer may leave it.
        self.users: set[object] = set()
        self.made_at = self.used_at = monotonic()
        self.renew_at = self.made_at + RENEW_SECONDS * random.SystemRandom().uniform(0.8, 1.2)
        self.trusted_until = 0.0
        self.on_trailers: OnTrailers | None = None
        self._settings = settings

    def asking_for_hint(self, take: Callable[[str], None]) -> Link:
        """Returns a view for one attempt. If that succeeds, `take` gets its routing hint, or else empty text."""
        view = copy.copy(self)
        view.on_trailers = lambda trailers: take(",".join(value for name, value in trailers if name == ROUTE_FIELD))
        return view

    def metadata(self) -> Metadata:
        login = self._settings.metadata
        return (*(login or ()), (ROUTE_FIELD, "1")) if self.on_trailers else login

    async def prove(self, seconds: float) -> None:
        """Waits for any answer. So a write is never in doubt only because no connection came about."""
        try:
            await self.channel.call(HEALTH_PATH, b"", seconds, None)
        except Failure as failure:
            if failure.may_pass:
                raise Failure(UnavailableError, f"not connected: {failure.message}") from None
        self.trusted_until = monotonic() + TRUSTED_SECONDS

    async def call[Reply: Message](self, method: Method[Reply], request: Message, seconds: float) -> Reply:
        data = await self.channel.call(method.path, encode(request), seconds, self.metadata(), self.on_trailers)
        return method.decode(data)

    def open[Reply: Message](
        self, method: Method[Reply], request: Message | None, seconds: float | None = None
    ) -> Stream[Reply]:
        data = None if request is None else encode(request)
        return Stream(self, method, self.channel.open(method.path, data, seconds, self.metadata()))


class Stream[Reply: Message]:
    """Closes itself when it fails, is interrupted or is dropped."""

    def __init__(self, link: Link, method: Method[Reply], raw: RawStream) -> None:
        self.link = link
        self._method = method
        self._raw = raw
        link.users.add(raw)

    def send(self, request: Message) -> None:
        self._raw.send(encode(request))

    async def read(self, seconds: float | None) -> Reply:
        """Each last reply says that it is the last, so an end is a failure."""
        if (reply := await self.read_or_end(seconds)) is None:
            self.close()
            raise Failure.broken("the response ended early")
        return reply

    async def read_or_end(self, seconds: float | None) -> Reply | None:
        """Returns None if the server has ended the stream without an error."""
        try:
            data = await self._raw.read(seconds)
            if data is None and self.link.on_trailers:
                self.link.on_trailers(await self._raw.trailers())
            return None if data is None else self._method.decode(data)
        except BaseException:
            self.close()
            raise

    async def finish(self) -> None:
        """Waits for the end of a stream that has a deadline. Servers limit how many calls a client may cancel."""
        with suppress(Failure):
            await self.read(None)

    def close(self) -> None:
        if self._raw in self.link.users:
            self.link.users.discard(self._raw)
            self._raw.cancel()

    __del__ = close
