"""`resp.password_file`, which takes the place of Redis' `requirepass`."""

import unittest

from harness.cluster import ClusterNode, wait_settled
from harness.etcd_client import EtcdTestCase
from harness.security import basic, grant
from harness.server import CONFIG_INVALID, RedisError, Server

REPLACED = "has replaced the password"
EXPOSED = "admits clients without TLS"


class PasswordTestCase(EtcdTestCase):
    def setting(self, content: bytes = b"secret\n", name: str = "password") -> tuple[str, str]:
        (self.folder / name).write_bytes(content)
        return "--resp-password-file", str(self.folder / name)

    def login(self, node: Server, password: str = "secret") -> str:
        with node.redis() as redis:
            return str(redis.pipeline([["AUTH", password]])[0])

    def assert_closed(self, node: Server) -> None:
        with node.redis() as redis, self.assertRaisesRegex(RedisError, "^NOAUTH"):
            redis("GET", "k")
        for port in (node.http_port, node.grpc_port):
            self.assertEqual(node.http("GET", "/v1/keys/k", port=port).status, 401)
        with self.fails("UNAUTHENTICATED", "Authentication required"):
            self.grpc_as(node, {}).Get(key=b"k")
        with self.fails("INVALID_ARGUMENT", "user name is empty"):
            self.etcd(node).Range(key=b"k")


class OneNode(PasswordTestCase):
    def test_the_password_allows_what_applications_and_exporters_need_and_nothing_works_without(self) -> None:
        node = self.node("n1", *self.setting()).start()
        self.assert_closed(node)
        self.assertIn(EXPOSED, node.log())
        self.assertNotIn("secret", node.log())
        self.assertRegex(self.login(node, "wrong"), "^WRONGPASS")
        library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"
        with node.redis() as redis, node.redis() as subscriber:
            subscriber("HELLO", 2, "AUTH", "default", "secret")
            subscriber("SUBSCRIBE", "news")
            for line in ("AUTH secret", "INFO all", "CONFIG GET *", "SLOWLOG GET 1", "LATENCY LATEST", "CLIENT LIST",
                         "SELECT 15", "SET k v", "CONFIG SET notify-keyspace-events Ex", "SCRIPT FLUSH", "FLUSHALL",
                         "PUBLISH news hello"):  # fmt: skip
                redis(*line.split())
            self.assertEqual(subscriber.read(), [b"message", b"news", b"hello"])
            self.assertEqual(redis("EVAL", "return redis.call('incr', KEYS[1])", 1, "n"), 1)
            self.assertEqual(redis("FUNCTION", "LOAD", library), b"lib")
            with self.assertRaisesRegex(RedisError, "resp.password_file"):
                redis("CONFIG", "SET", "requirepass", "other")
            with self.assertRaisesRegex(RedisError, "^NOPERM"):
                redis("ACL", "SETUSER", "eve")
        self.assertEqual(node.http("GET", "/v1/keys/n?keyspace=redis/15", None, basic("default", "secret")).status, 200)

    def test_an_existing_store_follows_the_file_at_each_start_and_stays_closed_without_it(self) -> None:
        node = self.node("n1").start()
        node.http("PUT", "/v1/keys/k", {"value": "v"})
        for content, password, is_replaced in (
            (b"secret", "secret", False),
            (b"\xef\xbb\xbfsecret\r\n", "secret", False),
            ("secret\r\n".encode("utf-16"), "secret", False),
            (b" two words \nignored\n", " two words ", True),
        ):
            node.kill()
            node.start(*self.setting(content))
            self.assertEqual((self.login(node, password), REPLACED in node.log()), ("OK", is_replaced))
        self.assertRegex(self.login(node, "secret"), "^WRONGPASS")
        self.assertEqual(self.redis_as(node, basic("default", " two words "))("GET", "k"), b"v")
        node.restart_after_kill()
        self.assert_closed(node)
        self.assertIn("requires TLS", self.login(node, " two words "))

    def test_a_start_ends_every_other_password_of_the_user(self) -> None:
        node = self.node("n1", *self.setting()).start()
        self.command("user", "grant", "default", "--role", "admin", "--data-dir", str(node.data_dir))
        self.redis_as(node, basic("default", "secret"))("ACL", "SETUSER", "default", ">second")
        self.assertEqual(self.login(node, "second"), "OK")

        node.restart_after_kill()

        self.assertRegex(self.login(node, "second"), "^WRONGPASS")
        self.assertEqual(self.login(node), "OK")

    def test_an_unusable_file_stops_the_start(self) -> None:
        def assert_refused(flags: tuple[str, ...], text: str) -> None:
            self.assert_refuses_to_start(self.node("n1", *flags), CONFIG_INVALID, "resp.password_file", text)

        assert_refused(("--resp-password-file", str(self.folder / "missing")), "missing")
        assert_refused((*self.setting(), "--insecure"), "--insecure does not apply")
        for content, text in ((b"", "empty"), (b"\r\n", "empty"), (b"\xef\xbb\xbf\n", "empty"),
                              (b"x" * 513, "1 to 512"), (b"kvs_x", "kvs_")):  # fmt: skip
            assert_refused(self.setting(content), text)

    def test_a_secured_store_keeps_its_users_and_may_keep_requiring_tls(self) -> None:
        node = self.secured()
        self.add_user(node, "default", grant("read", "public:"))
        node.kill()
        node.start(*self.setting())
        redis = self.redis_as(node, basic("default", "secret"))
        self.assertIsNone(redis("GET", "public:1"))
        self.assertRaisesRegex(RedisError, "^NOPERM", redis, "GET", "private")
        self.admin(node, "PATCH", "/v1/security/users/default", {"disabled": True})
        node.kill()
        node.start(*self.setting())
        self.assertRegex(self.login(node), "^WRONGPASS")
        self.assertIn("kvstore user enable default", node.log())

        strict = self.node("strict", *self.setting(), "--security-plain-clients", "refuse").start()
        self.assertIn("requires TLS", self.login(strict))
        self.assertNotIn(EXPOSED, strict.log())


class Cluster(PasswordTestCase):
    def restart(self, node: ClusterNode, *flags: str) -> None:
        self.assertEqual(node.terminate(), 0)
        node.start(*flags)

    def assert_all_accept(self, nodes: list[ClusterNode], password: str) -> None:
        for node in nodes:
            self.eventually(lambda node=node: self.login(node, password) == "OK")

    def test_a_new_cluster_has_one_password_which_the_last_node_to_start_sets(self) -> None:
        nodes = self.cluster(3, *self.setting(), "--security-bootstrap", "public")
        self.assert_all_accept(nodes, "secret")
        for node in nodes:
            self.assert_closed(node)
            self.assertNotIn(REPLACED, node.log())
        redis = self.redis_as(nodes[0], basic("default", "secret"))
        self.restart(nodes[1])
        self.assertEqual(redis("PING"), "PONG")

        self.restart(nodes[2], *self.setting(b"other\n", "other"))

        self.assertIn(REPLACED, nodes[2].log())
        self.assert_all_accept(nodes, "other")
        self.assertRegex(self.login(nodes[0]), "^WRONGPASS")

    def test_a_node_that_was_down_while_the_cluster_was_relaxed_closes_it_again(self) -> None:
        setting = self.setting()
        *others, late = self.cluster(3, *setting, settled=False)
        late.terminate()
        self.command("security", "relax", "--data-dir", str(others[0].data_dir))
        for node in others:
            node.terminate()
            node.flags = [flag for flag in node.flags if flag not in setting]

        late.spawn()
        self.eventually(lambda: "waiting to secure the cluster" in late.log())
        for node in others:
            node.spawn()

        self.assert_closed(late.wait_ready())

    def test_the_first_node_with_the_setting_closes_an_existing_cluster(self) -> None:
        nodes = self.cluster(3)
        nodes[0].http("PUT", "/v1/keys/k", {"value": "v"})
        self.restart(nodes[0], *self.setting())
        for node in nodes:
            self.assert_closed(node)
        for node in nodes[1:]:
            self.restart(node, *self.setting())
        wait_settled(*nodes)
        for node in nodes:
            self.assertEqual(self.redis_as(node, basic("default", "secret"))("GET", "k"), b"v")


if __name__ == "__main__":
    unittest.main()
