"""GET /v1/watch with real clients: server-sent events over HTTP/1.1 and HTTP/2, and WebSocket."""

import asyncio
import http.client
import json
import re
import socket
import subprocess
import time
import unittest
from collections.abc import Iterable, Iterator
from typing import Any

import websockets

from harness.cluster import ClusterTestCase
from harness.waiting import wait_until
from http_support import SPACE, ShardsTestCase

Event = dict[str, Any]
MEBIBYTE = 1 << 20


def keys_of(event: Event) -> list[str]:
    return sorted(change["key"] for change in event["events"])


def lines_of(response: http.client.HTTPResponse) -> Iterator[bytes]:
    """An event that never arrives is a wrong result, not a timeout to retry."""
    try:
        yield from response
    except TimeoutError:
        raise AssertionError("an expected event did not arrive") from None


class HttpWatch(ShardsTestCase):
    def parse(self, lines: Iterable[bytes]) -> Iterator[Event]:
        """The data of each whole event, with its name as a WebSocket gives it."""
        schema = self.contract.document["paths"]["/v1/watch/{prefix}"]["get"]["responses"]["200"]
        fields: dict[str, str] = {}
        for line in lines:
            if line != b"\n":
                name, _, text = line.decode().removesuffix("\n").partition(": ")
                fields[name] = text
                continue
            data = json.loads(fields["data"])
            self.contract.check_value(schema["content"]["text/event-stream"]["schema"], data, "event")
            self.assertEqual(fields["id"], data["position"])
            if fields.get("event") != "progress":
                yield {"event": fields.get("event", "change"), **data}
            fields = {}

    def watch(self, target: str = f"?{SPACE}", last: str = "") -> Iterator[Event]:
        """The events behind `ready`, whose position is noted as `self.begin`."""
        connection = http.client.HTTPConnection("127.0.0.1", self.node.http_port, timeout=30)
        connection.request("GET", "/v1/watch/" + target, headers={"Last-Event-ID": last} if last else {})
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
        response = connection.getresponse()
        self.addCleanup(response.close)
        self.assertEqual((response.status, response.getheader("Content-Type")), (200, "text/event-stream"))
        events = self.parse(lines_of(response))
        ready = next(events)
        self.assertEqual(ready["event"], "ready")
        self.begin = ready["position"]
        return events

    def metric(self, name: str) -> float:
        found = re.search(rf"^{name} (\S+)$", self.node.http("GET", "/metrics").data.decode(), re.MULTILINE)
        assert found is not None, name
        return float(found[1])

    def test_a_transaction_over_shards_is_one_event_behind_a_snapshot(self) -> None:
        self.put_all({"before": "1"})
        position = self.call("POST", "/v1/snapshot")["position"]
        self.put_all({"a": "1", "m": "1", "z": "1"})
        everything = self.watch(f"?{SPACE}&position={position}")
        some = self.watch(f"m?{SPACE}")

        many = {f"{letter}{i:04}": "v" * 100 for letter in "amz" for i in range(1000)}
        self.put_all(many)

        self.assertEqual(keys_of(next(everything)), ["a", "m", "z"])
        self.assertEqual(keys_of(next(everything)), sorted(many))
        self.assertEqual(keys_of(next(some)), [key for key in many if key.startswith("m")])

    def test_a_malformed_websocket_frame_gets_its_close_code_although_more_follows(self) -> None:
        handshake = (b"GET /v1/watch/ HTTP/1.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                     b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n")  # fmt: skip
        for head, code in ((b"\x82" + b"\xff" * 13, 1009), (b"\x81\x01x", 1002), (b"\xf3\x80", 1002)):
            with socket.create_connection(("127.0.0.1", self.node.http_port), timeout=30) as client:
                client.sendall(handshake)
                with client.makefile("rb") as reader:
                    self.assertIn(b" 101 ", reader.readline())
                    client.sendall(head + bytes(200_000))
                    self.assertRegex(reader.read(), b"(?s)\x88." + code.to_bytes(2, "big"))

    def test_a_flush_is_told_as_a_range(self) -> None:
        events = self.watch("")
        patience = time.monotonic() + 30

        # In its first moments a shard tells it key by key.
        change = {"type": "delete"}
        while change["type"] == "delete" and time.monotonic() < patience:
            with self.node.redis() as redis:
                redis.pipeline([("SET", "a", "1"), ("FLUSHDB",)])
            _, change = (next(events)["events"][0] for _ in range(2))

        self.assertEqual((change["type"], change["key"], change["end"]), ("clear", "", ""))

    def test_last_event_id_goes_on_over_a_stop_and_a_crash(self) -> None:
        events = self.watch()
        self.put_all({"a1": "", "z1": ""})
        self.assertEqual(keys_of(next(events)), ["a1", "z1"])

        self.assertEqual(self.node.terminate(), 0)
        (end,) = events
        self.assertEqual((end["event"], end["status"]), ("end", 503))
        self.node.start()
        self.put_all({"a2": "", "m2": ""})
        self.put_all({"m3": "", "z3": ""})
        second = next(self.watch(last=end["position"]))
        self.node.restart_after_kill()
        third = next(self.watch(f"?{SPACE}&position={end['position']}", last=second["position"]))

        self.assertEqual([keys_of(second), keys_of(third)], [["a2", "m2"], ["m3", "z3"]])

    def test_a_reader_that_stops_holds_little_and_loses_nothing(self) -> None:
        events = self.watch()

        for i in range(100):
            self.put_all({"a": str(i).ljust(200_000)})

        self.assertLess(self.metric("kvstore_client_memory_bytes"), MEBIBYTE)
        self.assertEqual([int(next(events)["events"][0]["value"]) for _ in range(100)], list(range(100)))

    def test_a_reader_that_history_leaves_behind_is_told_so(self) -> None:
        events = self.watch()
        for i in range(100):
            self.put_all({"a": str(i).ljust(200_000)})
        late = self.call("POST", "/v1/snapshot")["position"]
        self.put_all({"a": "last"})

        self.assertEqual(self.node.http("PATCH", "/v1/keyspaces/parts", {"history": "1s"}).status, 200)

        def is_compacted() -> bool:
            self.node.http("POST", "/v1/admin/compact")
            return bool(self.node.http("HEAD", f"/v1/watch/?{SPACE}&position={late}").status != 200)

        wait_until(is_compacted, "the history to be compacted")

        *changes, end = events
        self.assertEqual([int(each["events"][0]["value"]) for each in changes], list(range(len(changes))))
        self.assertEqual((end["event"], end["status"]), ("end", 410))
        self.assertEqual(self.call("GET", f"/v1/watch/a?position={self.begin}", status=410)["title"], "compacted")

    def test_curl_watches_over_http2(self) -> None:
        url = f"http://127.0.0.1:{self.node.http_port}/v1/watch/?{SPACE}"
        command = ["curl", "-sSN", "--noproxy", "*", "--max-time", "60", "--http2-prior-knowledge", url]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as curl:
            assert curl.stdout is not None
            events = self.parse(curl.stdout)
            self.assertEqual(next(events)["event"], "ready")

            self.put_all({"a": "é" * MEBIBYTE, "z": "1"})
            values = {change["key"]: change["value"] for change in next(events)["events"]}
            self.assertTrue(values == {"a": "é" * MEBIBYTE, "z": "1"})

            self.assertEqual(self.node.terminate(), 0)
            self.assertEqual([event["status"] for event in events], [503])
        self.assertEqual(curl.returncode, 0)

    def test_a_websocket_gets_the_same_events_unless_a_foreign_page_opens_it(self) -> None:
        url = f"ws://127.0.0.1:{self.node.http_port}/v1/watch/?{SPACE}"

        async def talk() -> None:
            with self.assertRaisesRegex(websockets.InvalidHandshake, "403"):
                await websockets.connect(url, proxy=None, additional_headers={"Origin": "https://evil.example"})
            async with websockets.connect(url, proxy=None) as brief:
                await brief.recv()
            self.assertEqual(brief.close_code, 1000)

            async with websockets.connect(url, proxy=None, max_size=None) as client:
                events = self.watch()
                self.assertEqual(json.loads(await client.recv()), {"event": "ready", "position": self.begin})
                await client.send("ignored")
                await (await client.ping())
                self.put_all({"a": "é" * MEBIBYTE, "z": "1"})
                message = json.loads(await client.recv())
                self.assertEqual((message["event"], keys_of(message)), ("change", ["a", "z"]))
                self.assertTrue(all(change in message["events"] for change in next(events)["events"]))

                self.node.process.terminate()
                (end,) = [json.loads(text) async for text in client]
                self.assertEqual((end["event"], end["status"]), ("end", 503))
            self.assertEqual(client.close_code, 1001)

        try:
            asyncio.run(asyncio.wait_for(talk(), 60))
        except TimeoutError:
            self.fail("an expected message did not arrive")


class Outage(ClusterTestCase):
    def test_an_event_source_is_invited_to_reconnect(self) -> None:
        node, other = self.cluster(2)
        other.kill()
        hurry, events = {"Kvstore-Timeout": "200ms"}, {"Accept": "text/event-stream"}

        self.assertIn(node.http("GET", "/v1/watch/a", headers=hurry).status, (503, 504))
        answer = node.http("GET", "/v1/watch/a", headers=hurry | events)
        self.assertEqual((answer.status, answer.headers["content-type"]), (200, "text/event-stream"))
        self.assertRegex(answer.data.decode(), r'\Aretry: \d+\nevent: end\ndata: {.*"status":50[34].*}\n\n\Z')
        self.assertEqual(node.http("GET", "/v1/watch/a?position=nonsense", headers=events).status, 400)


if __name__ == "__main__":
    unittest.main()
