"""How clients reach the etcd API: many streams, WebSockets, and unusual headers."""

import asyncio
import base64
import contextlib
import http.client
import json
import threading
import unittest

import grpc
from harness.etcd_client import CALL_SECONDS, EtcdTestCase, methods
from harness.security import grant
from websockets.asyncio.client import connect
from websockets.exceptions import ConnectionClosed, InvalidStatus

WATCH_A = {"create_request": {"key": "YQ=="}}


def open_watches(client, count):
    """Each has a stream of its own, and needs no thread."""
    path, _, request, response = methods()["Watch"]
    method = client.channel.unary_stream(path, request.SerializeToString, response.FromString)
    return [method(request(create_request={"key": b"a"}), timeout=CALL_SECONDS) for _ in range(count)]


async def receive(socket):
    return json.loads(await asyncio.wait_for(socket.recv(), CALL_SECONDS))


async def ask(socket, request):
    await socket.send(json.dumps(request))
    return await receive(socket)


def asynchronous(test):
    return lambda self: asyncio.run(test(self))


class Streams(EtcdTestCase):
    def test_thousands_of_watch_streams_do_not_block_other_calls(self):
        client = self.etcd(self.node("n1").start())
        watches = []
        # In steps: this library does not start its queued calls when the server raises the limit of streams.
        for _ in range(10):
            opened = open_watches(client, 300)
            self.assertTrue(all(next(watch).created for watch in opened))
            client.Range(key=b"a", timeout=20)
            watches += opened
        client.Put(key=b"a", value=b"1")
        self.assertEqual({next(watch).events[0].kv.value for watch in watches}, {b"1"})

    def test_idle_keep_alive_streams_do_not_block_other_calls(self):
        client = self.etcd(self.node("n1").start())
        streams = [self.keep_alive_stream(client) for _ in range(1_100)]
        client.Range(key=b"a", timeout=20)
        self.assertFalse(any(stream.done() for stream in streams))

    def keep_alive_stream(self, client):
        ended = threading.Event()
        self.addCleanup(ended.set)
        return client.LeaseKeepAlive(iter(ended.wait, True))

    def test_a_stream_beyond_the_memory_for_clients_is_refused(self):
        client = self.etcd(self.node("n1", "--limits-client-bytes-max", "16MiB").start())
        client.revision()
        watches = open_watches(client, 2_500)
        with self.fails("RESOURCE_EXHAUSTED", "raise limits.client_bytes_max"):
            next(watches[-1])
        client.Put(key=b"a", value=b"1")
        self.assertEqual([len(next(watches[0]).events) for _ in range(2)], [0, 1])
        for watch in watches[:500]:
            watch.cancel()
        self.eventually(lambda: self.can_watch(client))

    def can_watch(self, client):
        try:
            return next(open_watches(client, 1)[0]).created
        except grpc.RpcError:
            return False

    def test_the_authority_may_be_a_url_as_with_etcdctl_3_4(self):
        node = self.node("n1").start()
        for authority in (f"http://127.0.0.1:{node.grpc_port}", "#initially=[a:2379;b:2379]"):
            client = self.etcd(node)
            client.close()
            options = [("grpc.default_authority", authority), ("grpc.enable_http_proxy", 0)]
            client.channel = grpc.insecure_channel(f"127.0.0.1:{node.grpc_port}", options)
            self.assertTrue(client.Status().version)
            client.Defragment()


class Gateway(EtcdTestCase):
    def socket(self, node, route, **options):
        return connect(f"ws://127.0.0.1:{node.http_port}/v3/{route}", max_size=None, proxy=None, **options)

    async def assert_closes(self, socket, code):
        with self.assertRaises(ConnectionClosed):
            await receive(socket)
        self.assertEqual(socket.close_code, code)

    @asynchronous
    async def test_a_websocket_takes_requests_during_the_stream(self):
        node = self.node("n1").start()
        client = self.etcd(node)
        async with self.socket(node, "watch") as socket:
            self.assertTrue((await ask(socket, WATCH_A))["result"]["created"])
            client.Put(key=b"a", value=bytes(200_000))
            event = (await receive(socket))["result"]["events"][0]
            self.assertEqual(base64.b64decode(event["kv"]["value"]), bytes(200_000))
            await socket.send("")
            await socket.send(json.dumps(WATCH_A).encode() * 2)
            self.assertEqual([(await receive(socket))["result"]["watch_id"] for _ in range(2)], ["1", "2"])
            await socket.send(['{"cancel_request":', '{"watch_id":1}}'])
            self.assertTrue((await receive(socket))["result"]["canceled"])

        lease = client.LeaseGrant(TTL=60).ID
        async with self.socket(node, "lease/keepalive") as socket:
            for _ in range(3):
                self.assertEqual((await ask(socket, {"ID": lease}))["result"]["TTL"], "60")

        client.Campaign(name=b"a", lease=lease, value=b"me")
        async with self.socket(node, "election/observe") as socket:
            self.assertEqual((await ask(socket, {"name": "YQ=="}))["result"]["kv"]["value"], "bWU=")
            await socket.send("ignored")
            await asyncio.wait_for(await socket.ping(), CALL_SECONDS)

    @asynchronous
    async def test_bad_input_ends_a_websocket_with_the_reason(self):
        node = self.node("n1").start()
        for route in ("watch", "lease/keepalive", "election/observe"):
            for text, reason in (("nope", "invalid JSON at byte 0"), ("{}" * 10_001, "at most 10,000 objects")):
                async with self.socket(node, route) as socket:
                    await socket.send(text)
                    self.assertIn(reason, (await receive(socket))["error"]["message"])
                    await self.assert_closes(socket, 1000)
        async with self.socket(node, "watch") as socket:
            await socket.send(" " * 2**20)
            self.assertIn("result", await ask(socket, WATCH_A))
            with contextlib.suppress(ConnectionClosed):  # The server need not wait for the last fragment.
                await socket.send([" " * 2**20, " "])
            await self.assert_closes(socket, 1009)
        for status, route, origin in (("405", "kv/put", None), ("403", "watch", "https://other.example")):
            with self.assertRaisesRegex(InvalidStatus, status):
                await self.socket(node, route, origin=origin)

    @asynchronous
    async def test_a_websocket_logs_in_by_subprotocol_header_or_cookie(self):
        node = self.secured()
        self.add_user(node, "ada", grant("read write", keyspace="etcd"))
        token = self.etcd(node).Authenticate(name="ada", password="ada").token
        cookie = {"additional_headers": {"Cookie": f"theme=dark; token={token}"}}
        for refusal, options in (
            ("", {"subprotocols": ["Bearer", token]}),
            ("", {"additional_headers": {"Authorization": token}}),
            ("", cookie),
            ("", cookie | {"origin": f"http://127.0.0.1:{node.http_port}"}),
            ("user name is empty", cookie | {"origin": "http://127.0.0.1:1"}),
            ("user name is empty", {}),
            ("invalid auth token", {"subprotocols": ["Bearer", "wrong"]}),
        ):
            async with self.socket(node, "watch", **options) as socket:
                reason = (await ask(socket, WATCH_A))["result"].get("cancel_reason", "")
                self.assertEqual(reason.rpartition(": ")[2], refusal, options)
                self.assertEqual(socket.subprotocol, "Bearer" if "subprotocols" in options else None)

    def test_the_error_that_ends_a_stream_has_http_status(self):
        node = self.node("n1").start()
        posting = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=CALL_SECONDS)
        self.addCleanup(posting.close)
        posting.request("POST", "/v3/watch", json.dumps(WATCH_A))
        with posting.getresponse() as lines:
            self.assertIn("result", json.loads(lines.readline()))
            node.terminate()
            error = json.loads(lines.readline())["error"]
        self.assertEqual((error["http_code"], error.get("http_status")), (503, "Service Unavailable"))

    def test_a_python_client_keeps_the_socket_of_its_watch(self):
        """Patroni shuts that socket down to restart its watch."""
        posting = http.client.HTTPConnection("127.0.0.1", self.node("n1").start().http_port, timeout=CALL_SECONDS)
        self.addCleanup(posting.close)
        posting.request("POST", "/v3/watch", json.dumps(WATCH_A))
        with posting.getresponse() as lines:
            self.assertIn("result", json.loads(lines.readline()))
            self.assertIsNotNone(posting.sock)

    def test_a_connection_serves_further_requests_after_a_stream(self):
        posting = http.client.HTTPConnection("127.0.0.1", self.node("n1").start().http_port, timeout=CALL_SECONDS)
        self.addCleanup(posting.close)
        posting.connect()
        first = posting.sock
        for path in ("/v3/maintenance/snapshot", "/v3/maintenance/status") * 2:
            posting.request("POST", path, "{}")
            with posting.getresponse() as response:
                self.assertEqual((response.status, bool(response.read())), (200, True))
        self.assertIs(posting.sock, first)

    @asynchronous
    async def test_a_stop_ends_websockets_that_wait_for_a_request(self):
        node = self.node("n1").start()
        async with self.socket(node, "watch") as watch, self.socket(node, "lease/keepalive") as keep_alive:
            await ask(watch, WATCH_A)
            await ask(keep_alive, {"ID": 1})
            await asyncio.to_thread(node.terminate)
            for socket in (watch, keep_alive):
                self.assertEqual((await receive(socket))["error"]["http_code"], 503)
                await self.assert_closes(socket, 1001)


if __name__ == "__main__":
    unittest.main()
