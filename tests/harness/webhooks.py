"""A webhook receiver that records requests and fails on demand."""

# mypy: allow-untyped-calls, no-warn-return-any
import base64
import contextlib
import dataclasses
import http.server
import json
import ssl
import threading
import time
from collections.abc import Callable
from typing import Any

from harness.feeds import Json, Site, SitesTestCase, brief

SECRET = "whsec_" + base64.b64encode(b"the secret of these tests").decode()
HANG, CLOSE = -1, -2


@dataclasses.dataclass
class Request:
    path: str
    headers: dict[str, str]
    body: bytes
    tls_version: str | None
    status: int = 0
    arrived_at: float = dataclasses.field(default_factory=time.monotonic)

    @property
    def batches(self) -> list[list[str]]:
        return [brief(batch["events"]) for batch in json.loads(self.body)["batches"]]


class Receiver(http.server.ThreadingHTTPServer):
    """`answer` gives the status for a request, or HANG or CLOSE."""

    def __init__(self, tls: ssl.SSLContext | None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}/hook?shop=1"
        self.answer: Callable[[Request], int] = lambda _: 204
        self.response_headers = {"Location": "/elsewhere"}
        self.response_body = b""
        self.requests: list[Request] = []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def accepted(self) -> list[str]:
        done = [request for request in self.requests if request.status // 100 == 2]
        return [event for request in done for batch in request.batches for event in batch]

    def stop(self) -> None:
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Receiver

    def do_POST(self) -> None:
        version = self.connection.version() if isinstance(self.connection, ssl.SSLSocket) else None
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        request = Request(self.path, dict(self.headers), body, version)
        request.status = self.server.answer(request)
        self.server.requests.append(request)
        if request.status == HANG:
            self.rfile.read()
        if request.status in (HANG, CLOSE):
            self.close_connection = True
            return
        self.send_response_only(request.status)
        for name, value in self.server.response_headers.items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(self.server.response_body)))
        self.end_headers()
        self.wfile.write(self.server.response_body)

    do_GET = do_POST

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            super().handle()

    def log_message(self, *_: Any) -> None:
        pass


def in_turn(*statuses: int) -> Callable[[Request], int]:
    """These, and then success."""
    remaining = iter(statuses)
    return lambda _: next(remaining, 200)


class WebhookTestCase(SitesTestCase):
    """Each test has a feed whose name is its prefix."""

    eu: Site

    @classmethod
    def setUpClass(cls) -> None:
        cls.eu = cls.shared_site("eu", "--feeds-allowed-hosts", "127.0.0.1", secured=True)

    def receiver(self, tls: ssl.SSLContext | None = None) -> Receiver:
        receiver = Receiver(tls)
        self.addCleanup(receiver.stop)
        return receiver

    def create(self, name: str, url: str, status: int = 0, login: Any = None, **options: str) -> Json:
        body = {"prefix": name, "start": "now", "webhook": url, "secret": SECRET, **options}
        made = self.eu.call("PUT", f"/v1/feeds/{name}", body, status, login)
        if not status:
            self.addCleanup(self.eu.call, "DELETE", f"/v1/feeds/{name}")
        return made

    def expect(self, receiver: Receiver, *events: str) -> None:
        self.eventually(lambda: len(receiver.accepted()) >= len(events))
        self.assertEqual(receiver.accepted(), list(events))
