"""The files of deploy/proxies, with their addresses replaced, in front of three nodes."""

import asyncio
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import queue
import re
import signal
import socket
import subprocess
import threading
import unittest

import grpc
import websockets
from external_suites import proxies
from harness.cluster import free_ports, leader_of, status, wait_settled
from harness.grpc_client import Grpc
from harness.peer_links import Links
from harness.security import PLAIN, SecurityTestCase, basic, bearer
from harness.server import ROOT, Http, Redis, RedisError, encode_command, key_path
from harness.waiting import TIMEOUT_SECONDS

CLIENT = "127.0.0.9"  # not trusted, unlike the proxies' 127.0.0.1
ENVOY_ROUTE_TIMEOUT_SECONDS = 15
NODE_FLAGS = ("--cores", "1", "--insecure", "--trusted-proxies", "127.0.0.1")
SHOP = "spiffe://example.org/shop"


class BehindProxy:
    """The tests that each proxy must pass."""

    file = ""
    flags = ("--proxy-protocol", "--shutdown-delay", "3s")
    has_grpc_port = False
    names_redis_clients = True

    def start(self, *flags):
        self.nodes = self.cluster(3, *NODE_FLAGS, *self.flags, *flags, keeps_ports=True)
        self.start_proxy()

    def start_proxy(self):
        self.http_port, grpc_port, self.resp_port = free_ports(3)
        self.grpc_port = grpc_port if self.has_grpc_port else self.http_port
        ports = {"0.0.0.0": (self.http_port, self.grpc_port, self.resp_port)}
        ports |= {f"10.0.0.{i}": (n.http_port, n.grpc_port, n.resp_port) for i, n in enumerate(self.nodes, 1)}

        def replace(found):
            return f"127.0.0.1{found[2]}{ports[found[1]][('8080', '9090', '6379').index(found[3])]}"

        text = self.config_text()
        self.config = self.folder / self.file
        self.config.write_text(re.sub(r"(\d+\.0\.0\.\d)(:|, port_value: )(\d+)", replace, text))
        self.assertNotRegex(self.config.read_text(), r"\b1?0\.0\.0\.\d")
        log_path = self.folder / "proxy.log"
        with log_path.open("wb") as log:
            self.proxy = subprocess.Popen(
                self.proxy_command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )
        self.addCleanup(self.stop_proxy)

        def serves():
            self.assertIsNone(self.proxy.poll(), log_path.read_text())
            with Redis(self.resp_port) as redis:
                return redis("PING") and self.request("GET", "/readyz").status == 200

        self.reach(serves, "the proxy")
        self.grpc = Grpc(self.grpc_port)
        self.addCleanup(self.grpc.channel.close)

    def config_text(self):
        return (ROOT / "deploy/proxies" / self.file).read_text()

    def stop_proxy(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.proxy.pid, signal.SIGKILL)
        self.proxy.wait()

    @contextlib.contextmanager
    def out_of_service(self, node):
        """A proxy that polls /readyz needs no help."""
        yield

    def request(self, *arguments):
        with contextlib.closing(Http(self.http_port)) as client:
            client.connection.source_address = (CLIENT, 0)
            return client.request(*arguments)

    def write_and_read_http(self, key):
        answer = self.request("PUT", key_path(key), {"value": key})
        self.assertIn(answer.status, (200, 201), answer.data)
        answer = self.request("GET", key_path(key))
        self.assertEqual(answer.status, 200, answer.data)
        self.assertEqual(answer.json()["value"], key)

    def write_and_read_grpc(self, key):
        self.grpc.Put(key=key.encode(), value=key.encode())
        self.assertEqual(self.grpc.Get(key=key.encode()).record.value, key.encode())

    def wait_in_rotation(self, node):
        """Through each port, since a proxy may check each of them separately."""

        def redis_port():
            with Redis(self.resp_port) as redis:
                return f"tcp_port:{node.resp_port}\r".encode() in redis("INFO", "server")

        number = status(node)["node_number"]
        self.reach(lambda: self.request("GET", "/v1/status").json()["node_number"] == number, "HTTP to reach the node")
        self.reach(redis_port, "Redis to reach the node")

    def test_nodes_restart_in_turn_without_a_failed_request(self):
        self.start()
        done = threading.Event()
        written = {"h1": [], "h2": [], "g1": [], "g2": []}

        def load(name):
            step = self.write_and_read_http if name.startswith("h") else self.write_and_read_grpc
            for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
                step(key := f"{name}/{number}")
                written[name].append(key)

        def wait_for_progress():
            before = {name: len(keys) for name, keys in written.items()}

            def has_progressed():
                for client in filter(concurrent.futures.Future.done, clients):
                    client.result()
                return all(len(keys) > before[name] + 10 for name, keys in written.items())

            self.eventually(has_progressed)

        with concurrent.futures.ThreadPoolExecutor(len(written)) as pool:
            clients = [pool.submit(load, name) for name in written]
            try:
                for node in self.nodes:
                    wait_for_progress()
                    with self.out_of_service(node):
                        self.assertEqual(node.terminate(), 0)
                        wait_for_progress()
                        node.start()
                        wait_settled(*self.nodes)
                    self.wait_in_rotation(node)
                wait_for_progress()
            finally:
                done.set()
                for client in clients:
                    client.result()

        keys = [key.encode() for each in written.values() for key in each]
        with Redis(self.resp_port) as redis:
            self.assertEqual(redis.pipeline([["GET", key] for key in keys]), keys)
        print(f"{self.file}: {2 * len(keys)} requests, none failed")

    def test_watches_outlast_a_silence_and_keys_pass_unchanged(self):
        self.start()
        connection = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=30)
        self.addCleanup(connection.close)
        connection.request("GET", "/v1/watch/w")
        events = connection.getresponse()
        self.assertEqual(events.status, 200)
        requests = queue.Queue()
        self.addCleanup(requests.put, None)
        requests.put({"watch": 1, "start": {"range": {"prefix": b"w"}}})
        stream = self.grpc.Watch(iter(requests.get, None))
        self.addCleanup(stream.cancel)
        self.assertTrue(next(stream).started)
        key = "w//a b%2F?"

        async def watch_over_websocket():
            url = f"ws://127.0.0.1:{self.http_port}/v1/watch/w"
            async with websockets.connect(url, proxy=None, ping_interval=None) as client:
                self.assertEqual(json.loads(await client.recv())["event"], "ready")
                await asyncio.sleep(ENVOY_ROUTE_TIMEOUT_SECONDS + 2)  # duration: a timeout must be able to pass
                self.write_and_read_http(key)
                while (message := json.loads(await client.recv()))["event"] == "progress":
                    pass
                return message["events"][0]["key"]

        self.assertEqual(asyncio.run(asyncio.wait_for(watch_over_websocket(), 60)), key)
        self.assertIn(key.encode(), next(line for line in events if b'"key"' in line))
        self.assertEqual(next(each for each in stream if each.events).events[0].record.key, key.encode())
        self.assertIn(self.request("PUT", "/v1/keys/large", {"value": "x" * (2 << 20)}).status, (200, 201))

    def test_long_keys_pass(self):
        self.start()
        # The URLs have 58 KiB, and gRPC takes the longest key that a node allows.
        for key in ("k" * (58 << 10), " " * ((58 << 10) // 3)):
            self.write_and_read_http(key)
            self.assertLess(self.request("DELETE", key_path(key)).status, 300)
            self.assertEqual(self.request("GET", key_path(key)).status, 404)
        self.write_and_read_grpc("g" * (64 << 10))

    def test_nodes_see_the_client_and_forged_headers_give_no_rights(self):
        self.start(*PLAIN, "--security-mesh-identity")
        self.secure(*self.nodes)
        user = {"name": "shop", "spiffe_id": SHOP, "roles": [{"role": "admin"}]}
        self.admin(self.nodes[0], "POST", "/v1/security/users", user)
        forged = {"X-Forwarded-For": "127.0.0.77", "X-Forwarded-Client-Cert": f"URI={SHOP}"}
        # They work for a program on a trusted address, so it is the proxy that must remove them.
        for node in self.nodes:
            self.eventually(lambda node=node: node.http("GET", "/v1/keys", None, forged).status == 200)
        forged["X-Forwarded-For"] = "127.0.0.66"

        self.assertEqual(self.request("GET", "/v1/keys", None, forged).status, 401)
        with self.assertRaises(grpc.RpcError) as refused:
            self.grpc_as(self, forged).Get(key=b"a")
        self.assertEqual(refused.exception.code(), grpc.StatusCode.UNAUTHENTICATED)
        owner = bearer((self.nodes[0].data_dir / "admin.key").read_text().split()[1])
        self.assertEqual(self.nodes[0].http("GET", "/v1/keys", None, owner).status, 200)
        for _ in range(2 * len(self.nodes)):
            with contextlib.closing(Http(self.http_port)) as local:
                self.assertEqual(local.request("GET", "/v1/keys", None, owner).status, 401)
            with Redis(self.resp_port) as redis:
                self.assertIn("WRONGPASS", str(redis.pipeline([["AUTH", owner["Authorization"].split()[1]]])))

        self.assertEqual(self.request("GET", "/v1/keys", None, forged | basic("shop", "wrong")).status, 401)
        with socket.create_connection(("127.0.0.1", self.resp_port), 20, (CLIENT, 0)) as redis:
            redis.sendall(encode_command("AUTH", "shop", "wrong"))
            self.assertIn(b"WRONGPASS", redis.recv(1000))

        def refusals():
            lines = [line for node in self.nodes for line in self.admin(node, "GET", "/v1/audit?user=shop")["lines"]]
            return {(e["protocol"], e["address"]) for e in map(json.loads, lines) if e["event"] == "refusal"}

        expected = {("http", CLIENT), ("redis", CLIENT if self.names_redis_clients else "127.0.0.1")}
        self.eventually(lambda: len(refusals()) >= len(expected))
        self.assertEqual(refusals(), expected)


class Haproxy(BehindProxy, SecurityTestCase):
    file = "haproxy.cfg"

    def proxy_command(self):
        return ["/usr/sbin/haproxy", "-f", self.config]

    def start_with_links(self, *flags):
        self.links = Links()
        self.addCleanup(self.links.close)
        self.nodes = [self.node(f"n{i}", *NODE_FLAGS, *self.flags, *flags) for i in (1, 2, 3)]
        addresses = {node: self.links.add(node) for node in self.nodes}
        listed = ",".join(f"{node.name}={address}" for node, address in addresses.items())
        for node, address in addresses.items():
            node.spawn("--initial-cluster", listed, "--advertise", address)
        for node in self.nodes:
            node.wait_ready()
        wait_settled(*self.nodes)
        self.start_proxy()

    def connect_to(self, node):
        """Returns: a connection that the proxy has passed to `node`."""

        def attempt():
            redis = self.enterContext(Redis(self.resp_port, timeout=TIMEOUT_SECONDS))
            return f"tcp_port:{node.resp_port}\r".encode() in redis("INFO", "server") and redis

        return self.reach(attempt, f"a connection to {node.name}")

    def read_count(self):
        with Redis(self.resp_port) as redis:
            return int(redis("GET", "count"))

    def test_redis_clients_of_a_node_that_is_cut_off_go_on_through_the_others(self):
        """Like ioredis, node-redis and Lettuce, these clients connect again only when their connection is closed."""
        self.start_with_links("--resp-close-isolated", "5s")
        for total, role in enumerate(("leader", "follower"), 1):
            leader = self.reach(lambda: leader_of(self.nodes), "a leader")
            alone = next(node for node in self.nodes if (node is leader) == (role == "leader"))
            others = [self.connect_to(node) for node in self.nodes if node is not alone]
            idle, subscriber, blocked = (self.connect_to(alone) for _ in range(3))
            self.assertEqual(idle("INCR", "count"), total)
            subscriber("SUBSCRIBE", "news")
            blocked.send_raw(encode_command("BLPOP", "jobs", 0))

            self.links.isolate(alone)

            for redis in (idle, subscriber, blocked):
                with self.assertRaises(ConnectionError, msg=role):
                    while True:
                        self.assertIsInstance(redis.read(), RedisError)
            for redis in others:
                self.assertEqual(redis("PING"), "PONG")
                self.eventually(lambda redis=redis: redis("SET", role, "written"))
            # The proxy sends new connections to the node until its next check fails.
            counts = self.eventually(lambda: [self.read_count() for _ in range(2 * len(self.nodes))])
            self.assertEqual(set(counts), {total})
            self.links.isolate()
            wait_settled(*self.nodes)
            self.wait_in_rotation(alone)


class Envoy(BehindProxy, SecurityTestCase):
    file = "envoy.yaml"

    def proxy_command(self):
        return [proxies.envoy(), "-c", self.config, "--concurrency", "2", "--disable-hot-restart", "-l", "warn"]


class Nginx(BehindProxy, SecurityTestCase):
    file = "nginx.conf"
    flags = ()
    has_grpc_port = True
    names_redis_clients = False

    def proxy_command(self):
        return ["/usr/sbin/nginx", "-p", self.folder, "-e", "stderr", "-c", self.config]

    def workers(self):
        return set(pathlib.Path(f"/proc/{self.proxy.pid}/task/{self.proxy.pid}/children").read_text().split())

    def reload(self, text):
        before = self.workers()
        self.config.write_text(text)
        self.proxy.send_signal(signal.SIGHUP)
        self.reach(lambda: not before & self.workers(), "the old workers to end")

    @contextlib.contextmanager
    def out_of_service(self, node):
        """The steps of the manual."""
        text = self.config.read_text()
        self.reload(re.sub(rf"(:({node.http_port}|{node.grpc_port}|{node.resp_port}));", r"\1 down;", text))
        yield
        self.reload(text)


if __name__ == "__main__":
    unittest.main()
