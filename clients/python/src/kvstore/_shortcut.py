"""A cheap first attempt for the common call: one key, no session, and a connection that has answered lately.

It builds nothing that only a repeat needs. After a failure, Core goes on as if the attempt had been its own.
"""

from time import monotonic

from google.protobuf.message import Message

from ._core import Core, Repeats, share_of
from ._failure import Failure
from ._link import MESSAGE_BYTES_MAX, TRUSTED_SECONDS, Method
from ._pb import kv_pb2, types_pb2
from ._writes import Write

Request = kv_pb2.GetRequest | kv_pb2.PutRequest | kv_pb2.DeleteRequest
# Of key and value together, so that each length fits a varint of two bytes.
PAIR_BYTES_MAX = (1 << 14) - 1


def encode_pair(key: bytes, value: bytes) -> bytes:
    """The fields `key` and `value` of a PutRequest, without the cost of a message. A varint may be padded."""
    first, second = len(key), len(value)
    return b"\x12%c%c%b\x1a%c%c%b" % (first & 127 | 128, first >> 7, key, second & 127 | 128, second >> 7, value)


class Shortcut:
    def __init__(self, core: Core) -> None:
        self._core = core
        # A message may be encoded field by field, and `call` has the same number in each Request.
        call = types_pb2.Call(keyspace=core.settings.keyspace)
        self._read_head = kv_pb2.GetRequest(call=call if call.keyspace else None).SerializeToString()
        call.request_id = core.ids.new()
        encoded = kv_pb2.GetRequest(call=call).SerializeToString()
        self._before_id, self._after_id = encoded.split(call.request_id.encode())

    async def call[Reply: Message](
        self, method: Method[Reply], kind: type[Request], key: bytes, fields: bytes, deadline: float
    ) -> Reply | None:
        """`fields` is a `kind` without `call`. Returns: None if nothing was sent, and Core must make the call."""
        core, now, is_write = self._core, monotonic(), kind is not kv_pb2.GetRequest
        if now >= deadline or (is_write and now < core.ids.refused_until):
            return None
        if is_write:
            own_id = core.ids.new()
            data = b"".join((self._before_id, own_id.encode(), self._after_id, fields))
        else:
            own_id, data = "", self._read_head + fields
        gate, size = core.gate, len(data)
        if size > MESSAGE_BYTES_MAX or not gate.try_enter(size):
            return None
        try:
            # Routing comes last, since it uses up a refresh or a probe, which the call must then carry out.
            route = core.nodes.routes.find(now, (key,), "write" if is_write else "read")
            if not (ready := core.nodes.ready(now, route)):
                return None
            node, link = ready
            user = object()
            link.users.add(user)
            link.used_at = now
            try:
                used = core.nodes.asking(node, link, route) if route and route.asks else link
                seconds = share_of(deadline - now)
                data = await link.channel.call(method.path, data, seconds, used.metadata(), used.on_trailers)
                reply = method.decode(data)
                link.trusted_until = now + TRUSTED_SECONDS
                if node.failures:
                    core.nodes.answered(node)
                return reply
            except Failure as failure:
                request = kind.FromString(fields)
                write = Write(core.ids, request.call, None, own_id) if is_write else None
                repeats = Repeats(core, write, now)
                repeats.note(node, link, failure)
            finally:
                link.users.discard(user)
            return await self._repeat(method, request, deadline, write, repeats)
        finally:
            gate.leave(size)

    async def _repeat[Reply: Message](
        self, method: Method[Reply], request: Request, deadline: float, write: Write | None, repeats: Repeats
    ) -> Reply:
        if not await repeats.wait(deadline):
            raise repeats.error()
        core = self._core
        request.call.keyspace = core.settings.keyspace
        return await core.call(
            lambda link, seconds: link.call(method, request, seconds), deadline, None, write, repeats
        )
