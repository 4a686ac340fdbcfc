"""Six unmodified libraries in Sentinel mode, all at once, while the entry node fails. `./dev ci redis` runs them.

Each library counts, subscribes and waits in BLPOP. The tests assert no times: `./dev bench failover` measures those.

    KVSTORE_LONG=1     also on Redis with real Sentinels, which shows whether a failure is the fault of a library
"""

import itertools
import os
import ssl
import subprocess
import unittest

from harness.cluster import wait_settled
from harness.peer_links import Links
from harness.redis_failover import Clients, Nodes, RealSentinels
from harness.redis_scripts import ProgramTestCase
from harness.security import SecurityTestCase

# With default settings, the other libraries wait for a frozen node or its Sentinel, as they do with Redis.
LEAVE_A_FROZEN_NODE = ("redis-py", "go-redis", "Jedis")


class SentinelTestCase(ProgramTestCase):
    def start_store(self, store):
        self.store = self.enterContext(store)
        store.start()

    def start_clients(self, variables=None):
        self.tokens = map(str, itertools.count())
        self.clients = self.enterContext(Clients(self.folder))
        self.clients.start(self.store, ("count", "listen", "pop"), variables)
        self.check_all_roles_work()

    def check_all_roles_work(self, without=None):
        """Also checks that no acknowledged INCR is lost, and leaves each client blocked in BLPOP."""
        port, token = self.store.ports[self.store.entry(without)], next(self.tokens)
        self.clients.wait_counting()

        def has_message(client):
            # A message is not kept for a subscriber that is still reconnecting.
            return token in client.values("listen") or self.store.ask(port, "PUBLISH", "news", token) < 0

        self.clients.wait_all(has_message, "a message to reach each subscriber")
        for name in self.clients.running:
            self.store.ask(port, "RPUSH", f"jobs:{name}", token)
        self.clients.wait_all(lambda client: token in client.values("pop"), "each BLPOP to return a job")
        self.clients.wait_counting()

        for name, client in self.clients.running.items():
            replies = [int(value) for value in client.values("count")]
            self.assertEqual([(a, b) for a, b in itertools.pairwise(replies) if b <= a], [], name)
            self.assertGreaterEqual(int(self.store.ask(port, "GET", f"count:{name}")), replies[-1], name)

    def check_kill(self):
        entry = self.store.entry()
        self.store.kill(entry)
        self.check_all_roles_work(without=entry)
        return entry


class Failover(SentinelTestCase):
    def lead(self, index):
        self.make_leader(self.store.nodes, self.store.nodes[index % 3])

    def test_clients_go_on_after_the_entry_node_is_killed(self):
        self.start_store(Nodes(self.folder))
        self.start_clients()

        for leader_offset in (0, 1):
            self.lead(self.store.entry() + leader_offset)
            self.store.restart(self.check_kill())

    def test_clients_leave_an_entry_node_that_is_cut_off_from_its_peers(self):
        links = Links()
        self.addCleanup(links.close)
        self.start_store(Nodes(self.folder, links=links))
        self.start_clients()

        for leader_offset in (0, 1):
            entry = self.store.entry()
            self.lead(entry + leader_offset)
            links.isolate(self.store.nodes[entry])
            self.check_all_roles_work(without=entry)
            links.isolate()
            wait_settled(*self.store.nodes)
            self.check_all_roles_work()

    def test_a_rolling_restart_loses_and_repeats_no_write(self):
        self.start_store(Nodes(self.folder))
        self.start_clients()

        # The entry node goes first, so that its successor is restarted too.
        first = self.store.entry()
        for index in (first, (first + 1) % 3, (first + 2) % 3):
            self.assertEqual(self.store.nodes[index].terminate(), 0)
            self.store.restart(index)
            self.check_all_roles_work()

        for name, client in self.clients.running.items():
            replies = client.values("count")
            self.assertLessEqual(int(replies[-1]), len(replies) + len(client.values("count-error")), name)

    def test_a_frozen_entry_node_is_replaced_and_no_write_is_lost_when_it_resumes(self):
        self.start_store(Nodes(self.folder))
        self.start_clients()
        entry = self.store.entry()

        self.store.nodes[entry].pause()
        self.store.entry(without=entry)
        self.clients.wait_counting(names=LEAVE_A_FROZEN_NODE)
        self.store.nodes[entry].resume()

        wait_settled(*self.store.nodes)
        self.check_all_roles_work()


class Secured(SentinelTestCase, SecurityTestCase):
    def test_clients_go_on_with_tls_a_login_and_host_names(self):
        self.start_store(Nodes(self.folder, host="localhost"))
        self.start_clients(self.require_security())

        self.check_kill()

    def require_security(self):
        """Follows docs/operate/security.md. Returns: the environment of the clients."""
        endpoints = ",".join(f"127.0.0.1:{node.http_port}" for node in self.store.nodes)

        def kvstore(words, stdin=""):
            return self.command(*words.split(), "--endpoints", endpoints, stdin=stdin)

        kvstore("security enable --save-as test")
        kvstore("user add shop --role writer --password-stdin", stdin="password-of-shop")
        kvstore("security status --wait 1m")
        kvstore("security require")
        kvstore("security status --wait 1m")
        ca, trust_store = self.folder / "ca.crt", self.folder / "trusted.p12"
        ca.write_text(kvstore("cert ca"))
        subprocess.run(
            ["keytool", "-importcert", "-noprompt", "-file", ca, "-keystore", trust_store, "-storepass", "public"],
            capture_output=True, check=True,
        )  # fmt: skip
        self.store.tls = ssl.create_default_context(cafile=ca)
        self.store.login = ("shop", "password-of-shop")
        return {
            "REDIS_USER": "shop",
            "REDIS_PASSWORD": "password-of-shop",
            "SSL_CERT_FILE": str(ca),
            "NODE_EXTRA_CA_CERTS": str(ca),
            "JAVA_TOOL_OPTIONS": f"-Djavax.net.ssl.trustStore={trust_store} -Djavax.net.ssl.trustStorePassword=public",
        }


if os.environ.get("KVSTORE_LONG"):

    class OnRedis(SentinelTestCase):
        def test_clients_go_on_after_the_master_is_killed(self):
            self.start_store(RealSentinels(self.folder))
            self.start_clients()

            self.check_kill()


if __name__ == "__main__":
    unittest.main()
