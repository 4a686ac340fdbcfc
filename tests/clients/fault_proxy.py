"""Relays of plain HTTP/2 between clients and nodes, which make the faults of api/vectors/README.md."""

import asyncio
import collections
import contextlib
import functools
import random

PREFACE_BYTES = 24
HEAD_BYTES = 9
DATA, HEADERS, RESET = 0, 1, 3
END_STREAM = 1
UNKNOWN_FIELD = b"\xf8\x7f\x01"  # number 2047, with the value 1
KEPT_REQUESTS = 10_000
KEPT_BYTES = 2048
STALL_BYTES = 300_000


def with_unknown_field(payload: bytes) -> bytes:
    """Changes only a frame that is one small gRPC message."""
    size = int.from_bytes(payload[1:5], "big")
    if size + 5 != len(payload) or not 0 < size < KEPT_BYTES:
        return payload
    return b"\0" + (size + len(UNKNOWN_FIELD)).to_bytes(4, "big") + payload[5:] + UNKNOWN_FIELD


class Network:
    """One relay for each node. A fault holds for the nodes that it names, until heal()."""

    def __init__(self) -> None:
        self.addresses: list[str] = []
        self.connections: set[Connection] = set()
        self.requests: collections.deque[tuple[int, bytes]] = collections.deque(maxlen=KEPT_REQUESTS)
        self.faults: dict[int, str] = {}
        self.marker = b""
        self.times = 0
        self.struck = 0
        self.healed = asyncio.Event()
        self._servers: list[asyncio.Server] = []
        self._tasks: set[asyncio.Task[None]] = set()

    async def start(self, ports: list[int]) -> None:
        for node, port in enumerate(ports):
            server = await asyncio.start_server(functools.partial(self._accept, node, port), "127.0.0.1", 0)
            self._servers.append(server)
            self.addresses.append(f"127.0.0.1:{server.sockets[0].getsockname()[1]}")

    async def stop(self) -> None:
        for server in self._servers:
            server.close()
        self.cut()
        self.heal()
        await asyncio.gather(*self._tasks)

    def set_fault(self, fault: str, nodes: list[int], marker: bytes, times: int) -> None:
        self.faults |= dict.fromkeys(nodes, fault)
        self.marker, self.times, self.struck = marker, times, 0

    def strikes(self, node: int, fault: str) -> bool:
        if self.faults.get(node) != fault or self.struck >= self.times:
            return False
        self.struck += 1
        return True

    def heal(self) -> None:
        self.faults.clear()
        self.healed.set()
        self.healed = asyncio.Event()

    def cut(self) -> None:
        for connection in self.connections:
            connection.cut()

    def open_streams(self, marker: bytes) -> int:
        return sum(marker in request for each in self.connections for request in each.streams.values())

    def nodes_sent(self, marker: bytes) -> list[int]:
        """The node of each request with these bytes, oldest first."""
        return [node for node, request in self.requests if marker in request]

    def _accept(self, node: int, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connection = Connection(self, node, writer)
        self.connections.add(connection)
        task = asyncio.create_task(connection.relay(reader, port))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)


class Connection:
    def __init__(self, network: Network, node: int, client: asyncio.StreamWriter) -> None:
        self.streams: dict[int, bytes] = {}  # the open ones, with the start of their last request
        self._network = network
        self._node = node
        self._writers = [client]
        self._doomed: set[int] = set()
        self._answered: collections.Counter[int] = collections.Counter()

    def cut(self) -> None:
        self.streams.clear()
        for writer in self._writers:
            writer.transport.abort()

    async def relay(self, from_client: asyncio.StreamReader, port: int) -> None:
        with contextlib.suppress(OSError, EOFError):
            from_node, to_node = await asyncio.open_connection("127.0.0.1", port)
            self._writers.append(to_node)
            to_node.write(await from_client.readexactly(PREFACE_BYTES))
            await asyncio.gather(self._pump(from_client, to_node, True), self._pump(from_node, self._writers[0], False))
        self.cut()
        self._network.connections.discard(self)

    def _strikes(self, fault: str) -> bool:
        return self._network.strikes(self._node, fault)

    async def _pump(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, is_request: bool) -> None:
        with contextlib.suppress(OSError, EOFError):
            while True:
                head = await reader.readexactly(HEAD_BYTES)
                payload = await reader.readexactly(int.from_bytes(head[:3], "big"))
                kind, stream = head[3], int.from_bytes(head[5:], "big")
                if self._strikes("hold"):
                    await self._network.healed.wait()
                ends = kind == RESET or (not is_request and kind == HEADERS and head[4] & END_STREAM)
                if ends:
                    self.streams.pop(stream, None)
                if not is_request and stream in self._doomed and (ends or kind == DATA):
                    if self._strikes("lose-answer"):
                        break
                if kind == DATA and payload:
                    payload = self._request(stream, payload) if is_request else await self._answer(stream, payload)
                frame = len(payload).to_bytes(3, "big") + head[3:] + payload
                if writer.is_closing():
                    break
                is_garbled = not is_request and self._strikes("garbage")
                writer.write(random.Random(stream).randbytes(64) if is_garbled else frame)
                await writer.drain()
        self.cut()

    def _request(self, stream: int, payload: bytes) -> bytes:
        self.streams[stream] = payload[:KEPT_BYTES]
        self._network.requests.append((self._node, payload[:KEPT_BYTES]))
        if self._network.marker and self._network.marker in payload:
            self._doomed.add(stream)
        return with_unknown_field(payload) if stream in self._doomed and self._strikes("older") else payload

    async def _answer(self, stream: int, payload: bytes) -> bytes:
        self._answered[stream] += len(payload)
        if self._answered[stream] > STALL_BYTES and self._strikes("stall"):
            await self._network.healed.wait()
        if stream in self._doomed and self._strikes("bad-message"):
            return payload[:5] + b"\xff" * (len(payload) - 5)
        return with_unknown_field(payload) if self._strikes("newer") else payload
