"""Webhooks, with a receiver that checks each request with the Standard Webhooks library."""

import base64
import contextlib
import dataclasses
import http.server
import json
import ssl
import sys
import threading
import unittest
from collections.abc import Callable
from typing import Any

from feed_support import Json, SitesTestCase, brief
from security_support import bearer, grant
from support import ROOT

sys.path.append(str(ROOT / "tools"))
from dev_venv import python_packages  # noqa: E402

LIBRARY = python_packages("webhooks", ("standardwebhooks==1.4.2",))
sys.path.append(str(next(LIBRARY.glob("lib/python*/site-packages"))))
from standardwebhooks import Webhook, WebhookVerificationError  # noqa: E402

SECRET = "whsec_" + base64.b64encode(b"the secret of these tests").decode()
HANG, CLOSE = -1, -2


@dataclasses.dataclass
class Request:
    path: str
    headers: dict[str, str]
    body: bytes
    tls_version: str | None
    status: int = 0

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
        self.send_response(request.status)
        self.send_header("Location", "/elsewhere")
        self.send_header("Content-Length", "0")
        self.end_headers()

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


class Webhooks(WebhookTestCase):
    def test_requests_are_signed_and_the_secret_can_be_changed(self) -> None:
        receiver, new_secret = self.receiver(), "whsec_" + base64.b64encode(b"another secret of the tests").decode()
        self.eu.put("a1", "é")
        self.create("a", receiver.url, start="copy")
        self.eu.redis("MSET", "a2", "x", "a3", "y")

        self.expect(receiver, "copy a1=é", "copied", "put a2=x", "put a3=y")
        self.assertEqual(receiver.requests[-1].batches[-1], ["put a2=x", "put a3=y"])
        for request in receiver.requests:
            self.assertEqual(Webhook(SECRET).verify(request.body, request.headers)["feed"], "a")
            self.assertEqual((request.path, request.headers["Content-Type"]), ("/hook?shop=1", "application/json"))
        self.eu.call("GET", "/v1/feeds/a/events", status=409)

        self.eu.call("POST", "/v1/feeds/a/resume", {"secret": new_secret})
        self.eu.put("a4")
        self.eventually(lambda: "put a4=v" in receiver.accepted())
        last = receiver.requests[-1]
        Webhook(new_secret).verify(last.body, last.headers)
        with self.assertRaises(WebhookVerificationError):
            Webhook(SECRET).verify(last.body, last.headers)

    def test_a_backlog_comes_in_order_in_requests_of_at_most_500_events(self) -> None:
        receiver = self.receiver()
        self.create("b", receiver.url)
        self.eu.call("POST", "/v1/feeds/b/pause")
        for _ in range(12):
            self.eu.pipeline([("INCR", "b")] * 100)

        self.eu.call("POST", "/v1/feeds/b/resume")

        self.expect(receiver, *(f"put b={number}" for number in range(1, 1201)))
        self.assertLessEqual(max(sum(map(len, request.batches)) for request in receiver.requests), 500)
        self.assertEqual(len({request.headers["webhook-id"] for request in receiver.requests}), len(receiver.requests))

    def test_tls_1_2_works_with_a_private_ca_and_with_no_other(self) -> None:
        self.eu.cli("cert", "create-ca", "--dir", self.folder)
        self.eu.cli("cert", "create-node", "shop", "--hosts", "127.0.0.1", "--dir", self.folder)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.maximum_version = ssl.TLSVersion.TLSv1_2
        tls.load_cert_chain(self.folder / "shop.crt", self.folder / "shop.key")
        receiver = self.receiver(tls)
        self.create("c-trusted", receiver.url, webhook_cacert=(self.folder / "ca.crt").read_text())
        self.create("c-other", receiver.url, webhook_cacert=self.eu.ca)
        self.create("c-system", receiver.url)

        self.eu.redis("MSET", "c-trusted", "v", "c-other", "v", "c-system", "v")

        for name in ("c-other", "c-system"):
            self.eu.await_state(f"feeds/{name}", "failing", "certificate")
        self.expect(receiver, "put c-trusted=v")
        self.assertEqual([request.tls_version for request in receiver.requests], ["TLSv1.2"])

    def test_a_failed_request_is_repeated_with_the_same_id_and_body(self) -> None:
        receivers = {status: self.receiver() for status in (500, 429, CLOSE)}
        for status, receiver in receivers.items():
            receiver.answer = in_turn(status)
            self.create(f"d{status}", receiver.url, prefix="d")

        self.eu.put("d")

        for status, receiver in receivers.items():
            self.expect(receiver, "put d=v")
            first, second = ((request.headers["webhook-id"], request.body) for request in receiver.requests)
            self.assertEqual(first, second)
            self.assertNotIn("last_error", self.eu.await_state(f"feeds/d{status}", "active"))

    def test_a_receiver_that_hangs_delays_no_write_and_no_other_feed(self) -> None:
        slow, fast = self.receiver(), self.receiver()
        slow.answer = in_turn(HANG)
        self.create("e-slow", slow.url, prefix="e")
        self.create("e-fast", fast.url, prefix="e")
        self.eu.put("e1")
        self.eventually(lambda: slow.requests)

        self.eu.put("e2")

        self.expect(fast, "put e1=v", "put e2=v")
        self.assertEqual(len(slow.requests), 1)

    def test_a_redirect_is_not_followed(self) -> None:
        receiver = self.receiver()
        receiver.answer = lambda _: 307
        self.create("f", receiver.url)

        self.eu.put("f")

        self.eu.await_state("feeds/f", "failing", "redirects are not followed")
        self.eventually(lambda: len(receiver.requests) > 1)
        self.assertEqual({request.path for request in receiver.requests}, {"/hook?shop=1"})

    def test_status_410_pauses_the_feed_and_loses_nothing(self) -> None:
        receiver = self.receiver()
        receiver.answer = in_turn(410)
        self.create("g", receiver.url)
        self.eu.put("g1")

        self.eu.await_state("feeds/g", "paused", "410")
        self.eu.put("g2")
        self.assertEqual(len(receiver.requests), 1)
        self.eu.cli("feed", "resume", "g")

        self.expect(receiver, "put g1=v", "put g2=v")

    def test_skip_passes_only_the_batch_that_is_refused_and_is_audited(self) -> None:
        receiver = self.receiver()
        receiver.answer = lambda request: 422 if b"poison" in request.body else 200
        self.create("h", receiver.url)
        self.eu.call("POST", "/v1/feeds/h/skip", status=409)
        self.eu.call("POST", "/v1/feeds/h/pause")
        for words in (("SET", "h1", "v"), ("MSET", "h2", "poison", "h3", "v"), ("SET", "h4", "v")):
            self.eu.redis(*words)
        self.eu.call("POST", "/v1/feeds/h/resume")

        self.expect(receiver, "put h1=v")
        self.eventually(lambda: receiver.requests[-1].batches == [["put h2=poison", "put h3=v"]])
        self.eu.await_state("feeds/h", "failing", "422")
        # The refusal is stored shortly after the receiver has sent it.
        skipped = self.eventually(lambda: self.eu.node.http("POST", "/v1/feeds/h/skip", None, self.eu.login)
                                  .json().get("skipped_events"))  # fmt: skip

        self.assertEqual(skipped, 2)
        self.expect(receiver, "put h1=v", "put h4=v")
        self.assertIn("POST /v1/feeds/h/skip", str(self.eu.call("GET", "/v1/audit")))

    def test_only_allowed_hosts_are_called(self) -> None:
        receiver = self.receiver()
        refused = self.create("i", receiver.url.replace("127.0.0.1", "localhost"), 400)
        self.assertIn("feeds.allowed_hosts", refused["detail"])
        self.create("i", receiver.url.replace("//", "//user:password@"), 400)
        self.create("i", receiver.url, 400, secret="short")

        site = self.site("own", "--feeds-allowed-hosts", f"127.0.0.1:{receiver.server_port}")
        body = {"webhook": receiver.url, "secret": SECRET, "start": "now"}
        site.call("PUT", "/v1/feeds/other-port", body | {"webhook": self.receiver().url}, 400)
        site.call("PUT", "/v1/feeds/i", body)
        (node := site.node).kill()
        at = node.flags.index("--feeds-allowed-hosts")
        del node.flags[at:at + 2]
        node.start()
        site.put("i")

        site.await_state("feeds/i", "failing", "feeds.allowed_hosts")
        self.assertEqual(receiver.requests, [])

    def test_a_cluster_that_requires_tls_sends_webhooks(self) -> None:
        receiver, site = self.receiver(), self.site("tls", "--feeds-allowed-hosts", "127.0.0.1", secured=True)
        site.call("PUT", "/v1/feeds/k", {"prefix": "k", "start": "now", "webhook": receiver.url, "secret": SECRET})
        node = site.node
        node.terminate()
        node.flags[node.flags.index("--security-plain-clients") + 1] = "refuse"
        node.start()

        site.cli("put", "k1", "v")

        self.expect(receiver, "put k1=v")

    def test_nothing_is_sent_while_the_creator_may_not_read_the_keys(self) -> None:
        receiver = self.receiver()
        creator = bearer(self.eu.add_key("creator", {"verbs": ["operate"]}, grant("read", "j")))
        self.create("j", receiver.url, login=creator)
        self.eu.put("j1")
        self.expect(receiver, "put j1=v")

        self.eu.call("PUT", "/v1/security/roles/of-creator", {"grants": [{"verbs": ["operate"]}]})
        self.eu.put("j2")

        self.eu.await_state("feeds/j", "failing", "creator")
        self.assertNotIn("put j2=v", receiver.accepted())
        self.eu.cli("feed", "resume", "j")  # It now sends with the permissions of this caller.
        self.eventually(lambda: "put j2=v" in receiver.accepted())


if __name__ == "__main__":
    unittest.main()
