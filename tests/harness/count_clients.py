"""Connections that send a request and check its reply without blocking, for servers that are stopped meanwhile."""

import contextlib
import re
import socket
import struct

# What is sent, and the exact reply. For gRPC, the message to send and the first bytes of the reply's message.
# For HTTP, the request and the first bytes of the response's body.
Exchange = tuple[bytes, bytes]

DATA, HEADERS, RST_STREAM, SETTINGS, GOAWAY = 0, 1, 3, 4, 7
END_STREAM = ACK = 1
END_HEADERS = 4
FRAME_HEAD_BYTES = 9
MESSAGE_HEAD_BYTES = 5


class WrongReply(Exception):
    """The server sent an error, or something else than the expected reply."""


class Connection:
    """Speaks the Redis protocol."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setblocking(False)
        self.expected = self.received = b""

    def close(self) -> None:
        self.socket.close()

    def send(self, exchanges: list[Exchange]) -> None:
        self.expected = b"".join(reply for _, reply in exchanges)
        self.received = b""
        self.socket.sendall(b"".join(request for request, _ in exchanges))

    def receive(self) -> None:
        with contextlib.suppress(BlockingIOError):
            if not (data := self.socket.recv(1 << 16)):
                raise WrongReply(f"the server closed the connection after {self.received[-200:]!r}")
            self.received += data

    def is_answered(self) -> bool:
        self.receive()
        if not self.expected.startswith(self.received):
            raise WrongReply(f"expected {self.expected[:300]!r}, received {self.received[:300]!r}")
        return self.received == self.expected


class HttpConnection(Connection):
    """Sends one HTTP/1.1 request at a time."""

    def is_answered(self) -> bool:
        self.receive()
        head, _, body = self.received.partition(b"\r\n\r\n")
        length = re.search(rb"\r\ncontent-length: (\d+)", head, re.IGNORECASE)
        if not length or not body or len(body) < int(length[1]):
            return False
        if not head.startswith(b"HTTP/1.1 200 ") or not body.startswith(self.expected):
            raise WrongReply(f"expected 200 and {self.expected!r}, received {self.received[:600]!r}")
        return True


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


class GrpcConnection(Connection):
    """Calls KvService.Put, one call at a time. A gRPC library would send from threads, at times of its own.

    It has no flow control, so all its requests together must fit the initial window of 64 KiB.
    """

    FIELDS = (
        (b":authority", b"localhost"), (b":path", b"/kvstore.v1.KvService/Put"),
        (b"content-type", b"application/grpc"), (b"te", b"trailers"),
    )  # fmt: skip
    POST_AND_HTTP = b"\x83\x86"
    FIRST_DYNAMIC_INDEX = 62

    def __init__(self, port: int) -> None:
        super().__init__(port)
        self.stream = -1
        self.message = b""
        self.is_open = False
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, b""))

    def headers(self) -> bytes:
        """The first call adds the fields to the HPACK table, and later ones refer to it, as libraries do."""
        if self.stream == 1:
            return b"".join(b"\x40%c%b%c%b" % (len(name), name, len(value), value) for name, value in self.FIELDS)
        return bytes(0x80 | self.FIRST_DYNAMIC_INDEX + at for at in reversed(range(len(self.FIELDS))))

    def send(self, exchanges: list[Exchange]) -> None:
        [(request, self.expected)] = exchanges
        self.stream += 2
        self.message = b""
        self.is_open = True
        head = frame(HEADERS, END_HEADERS, self.stream, self.POST_AND_HTTP + self.headers())
        self.socket.sendall(head + frame(DATA, END_STREAM, self.stream, struct.pack(">BI", 0, len(request)) + request))

    def is_answered(self) -> bool:
        self.receive()
        while len(self.received) >= (end := FRAME_HEAD_BYTES + int.from_bytes(self.received[:3], "big")):
            self.take_frame(self.received[3], self.received[4], self.received[FRAME_HEAD_BYTES:end])
            self.received = self.received[end:]
        return not self.is_open

    def take_frame(self, kind: int, flags: int, payload: bytes) -> None:
        if kind in (RST_STREAM, GOAWAY):
            raise WrongReply(f"HTTP/2 frame of type {kind}: {payload!r}")
        if kind == SETTINGS and not flags & ACK:
            self.socket.sendall(frame(SETTINGS, ACK, 0, b""))
        if kind == DATA:
            self.message += payload
        if kind == HEADERS and flags & END_STREAM:
            # A call that fails ends without a message.
            if not self.message[MESSAGE_HEAD_BYTES:].startswith(self.expected):
                raise WrongReply(f"the call ended with the message {self.message!r} and the trailers {payload!r}")
            self.is_open = False
