"""From an open cluster to a secured one: stages, users, keys, Redis' ACL, and revoking."""

import contextlib
import hashlib
import json
import re
import resource
import time
import unittest
from typing import Any

import redis

from harness.security import PLAIN, SecurityTestCase, basic, bearer, grant
from harness.server import CONFIG_INVALID, CORRUPTION, Redis, RedisError, cpu_seconds, encode_command
from harness.waiting import assert_eventually, wait_until

USAGE = 2
DENIED = 5
CONFLICT = 6


class Stages(SecurityTestCase):
    def test_the_commands_of_the_manual(self) -> None:
        node = self.node("n1", *PLAIN).start()
        at = f"--endpoints=127.0.0.1:{node.http_port}"
        old = self.enterContext(node.redis())
        self.assertIn("security enable", self.command("user", "add", "ada", at, expect=CONFLICT))
        self.assertRegex(self.command("security", "enable", at), r"admin / \w{4}-")
        self.assertEqual(old("SET", "k", "v"), "OK")
        self.assertEqual(node.http("POST", "/v1/security/users", {"name": "eve"}).status, 403)
        self.assertRegex(self.command("security", "status", at), r"127.0.0.1 +redis +- +no")
        self.assertIn("an idle client may still be connected", self.command("security", "status", at))
        added = self.command("user", "add", "ada", "--role", "writer", "--keyspace", "default", "--prefix", "cart:", at)
        ada = {"KVSTORE_USER": "ada", "KVSTORE_PASSWORD": re.findall(r"password  (\S+)", added)[0]}
        key = re.findall(r"kvs_\S+", self.command("key", "create", "ci", "--role", "reader", "--expires", "90d", at))[0]

        def is_refused_during_a_try() -> bool:
            began = time.monotonic()
            self.command("security", "require", "--try", "2s", at)
            if "NOAUTH" in str(old.pipeline([("GET", "k")])):
                return True
            self.assertGreater(time.monotonic() - began, 1.99, "a client without a login was served during the try")
            return False

        assert_eventually(is_refused_during_a_try, "a refusal before the try expires")
        self.assertEqual(self.eventually(lambda: old("GET", "k")), b"v")
        self.command("security", "confirm", at, expect=CONFLICT)
        self.command("security", "require", "--try", "10m", at)
        self.command("security", "confirm", at)

        self.command("put", "cart:1", "v", at, **ada)
        self.assertIn("lacks the permission 'write'", self.command("put", "k", "v", at, expect=DENIED, **ada))
        self.assertEqual(self.command("get", "k", at, KVSTORE_API_KEY=key).strip(), "v")
        self.assertIn("--user", self.command("get", "k", at, "--context", "none", expect=DENIED))
        self.assertIn("writer in default on cart:*", self.command("user", "list", at))
        self.assertIn("no access on 1 of 1 nodes", self.command("user", "disable", "ada", at))
        self.command("get", "cart:1", at, expect=DENIED, **ada)
        self.command("key", "revoke", "ci", at)
        self.command("get", "k", at, expect=DENIED, KVSTORE_API_KEY=key)
        lines = [json.loads(line) for line in self.command("audit", "show", "--user", "ada", at).splitlines()]
        self.assertEqual({line["event"] for line in lines}, {"login", "refusal"})
        self.assertIn("unchanged", self.command("audit", "verify", at))
        self.assertNotIn(ada["KVSTORE_PASSWORD"], node.log())

    def test_the_audit_command_logs_in_with_user(self) -> None:
        node = self.secured()
        self.admin(node, "POST", "/v1/security/users", {"name": "eve", "password": "pw", "roles": [{"role": "admin"}]})
        file = self.folder / "password"
        file.touch(0o600)
        file.write_text("pw")
        at = f"--endpoints=127.0.0.1:{node.http_port}"
        eve = ("--user", "eve", "--password-file", str(file), at)

        def users(*flags: str, **variables: Any) -> set[str]:
            lines = self.command("audit", "show", *flags, **variables).splitlines()
            return {json.loads(line).get("user") for line in lines}

        self.assertIn("unchanged", self.command("audit", "verify", *eve))
        self.command("audit", "keyspace", "default", "writes", *eve)
        self.assertLessEqual({"admin", "eve"}, users(*eve))
        self.assertEqual(users("--filter-user", "admin", *eve), {"admin"})
        self.assertEqual(users("--user", "admin", "--password-file", str(file), at, KVSTORE_USER="eve"), {"admin"})
        self.assertIn("does not apply", self.command("audit", "verify", "--filter-user", "admin", *eve, expect=USAGE))

    def test_nobody_is_locked_out(self) -> None:
        node = self.node("n1").start()
        self.admins[node] = basic("admin", node.http("POST", "/v1/security/enable").json()["password"])
        self.assertIn("TLS", self.admin(node, "POST", "/v1/security/require", expect=412)["detail"])
        self.admin(node, "DELETE", "/v1/security/users/admin", expect=412)
        self.admin(node, "PATCH", "/v1/security/users/admin", {"revoke": [{"role": "admin"}]}, expect=412)
        root = self.redis_as(node, self.admins[node])
        self.assertRaisesRegex(RedisError, "would have a password", root, "ACL", "SETUSER", "admin", "resetpass")
        owner = ("--data-dir", str(node.data_dir))
        self.command("user", "passwd", "admin", "--password-stdin", *owner, stdin="\ufeffnew secret\r\n")
        self.admin(node, "GET", "/v1/security", expect=401)
        self.admins[node] = basic("admin", "new secret")
        self.admin(node, "GET", "/v1/security")
        self.eventually(lambda: self.command("security", "require", *owner))
        self.assertIn("requires TLS", self.admin(node, "GET", "/v1/keys/k", expect=401)["detail"])
        self.command("security", "relax", *owner)
        self.assertEqual(node.http("GET", "/v1/keys/k").status, 404)

    def test_a_restart_never_opens_a_node(self) -> None:
        node = self.secured()
        node.restart_after_kill()
        self.assertEqual(node.http("GET", "/v1/keys/k").status, 401)
        self.admin(node, "GET", "/v1/keys/k", expect=404)
        node.kill()
        node.flags.append("--insecure")
        self.assert_refuses_to_start(node, CONFIG_INVALID, "remove it")
        node.flags.pop()
        copies = [node.data_dir / name for name in ("policy", "policy-copy")]
        for path in copies:
            path.write_bytes(b"damaged")
        self.assert_refuses_to_start(node, CORRUPTION, "remove policy and policy-copy")
        self.assertIn("the data is intact", self.command("verify-data", str(node.data_dir), expect=CORRUPTION))
        for path in copies:
            path.unlink()
        self.assertEqual(node.start().http("GET", "/v1/keys/k").status, 401)
        self.eventually(copies[0].exists)

    def test_a_secured_directory_without_any_rules_does_not_start(self) -> None:
        node = self.node("n1").start()
        node.terminate()
        (node.data_dir / "secured").touch()
        for _ in range(2):
            self.assert_refuses_to_start(node, CORRUPTION, "access rules are gone")

    def test_rules_that_would_grant_too_much_are_refused(self) -> None:
        node = self.secured()
        for roles, words in (
            ([{"role": "writer", "prefx": "a"}], "prefix"),
            ([{"role": "wrter"}], "role list"),
            ([{"role": "admin", "keyspace": "shop"}], "whole cluster"),
        ):
            self.assertIn(
                words, self.admin(node, "POST", "/v1/security/users", {"name": "ada", "roles": roles}, 400)["detail"]
            )
        self.admin(node, "POST", "/v1/security/users", {"name": "a\nb"}, 400)
        self.admin(node, "PUT", "/v1/security/roles/reader", {"grants": [grant("write")]}, 400)
        self.add_user(node, "ada")
        self.assertIn("user revoke", self.admin(node, "DELETE", "/v1/security/roles/of-ada", expect=400)["detail"])
        self.assertIn("built in", self.admin(node, "DELETE", "/v1/security/roles/reader", expect=400)["detail"])

    def test_a_saved_context_follows_its_password_and_slips_get_a_note(self) -> None:
        node = self.node("n1").start()
        at = f"--endpoints=127.0.0.1:{node.http_port}"
        self.command("security", "enable", at, "--save-as", "shop")
        for login in (at, f"--data-dir={node.data_dir}"):
            self.assertIn("'shop' has the new password", self.command("user", "passwd", "admin", login))
            self.assertEqual(self.command("user", "whoami", at.replace("127.0.0.1", "localhost")), "admin\n")
        said = self.command("user", "add", "ada", "--role", "reader", "--keyspace", "shpo", "--prefix", "cart:*", at)
        self.assertRegex(said, r"not a pattern.*\n.*no keyspace 'shpo'")
        self.assertNotIn("note", self.command("user", "grant", "ada", "--role", "reader", "--keyspace", "default", at))
        self.assertNotIn("context", self.command("user", "passwd", "ada", at))
        self.assertNotIn("context", self.command("get", "k", at, expect=DENIED, KVSTORE_USER="ada:wrong"))
        self.command("user", "whoami", at)

    def test_a_context_with_the_same_name_is_copied_before_it_is_replaced(self) -> None:
        contexts, saved = self.folder / "config/kvstore/contexts", []
        for name in ("a", "b", "c"):
            at = f"--endpoints=127.0.0.1:{self.node(name).start().http_port}"
            said = self.command("security", "enable", at, "--save-as", "shop")
            self.assertEqual(f"shop.json.{len(saved)}" in said, bool(saved), said)
            saved.append((contexts / "shop.json").read_text())
        for number in (1, 2):
            copy = contexts / f"shop.json.{number}"
            self.assertEqual((copy.read_text(), copy.stat().st_mode & 0o777), (saved[number - 1], 0o600))

    def test_stress_logs_in_on_every_protocol(self) -> None:
        node = self.secured()
        self.add_user(node, "ada", grant("read write"))
        self.add_user(node, "rae", grant("read"))
        for protocol, port in (("resp", node.resp_port), ("grpc", node.grpc_port), ("rest", node.http_port)):
            words = f"stress --protocol {protocol} --endpoints 127.0.0.1:{port} --keys 9 --operations 99".split()
            self.command(*words, "--user", "ada", KVSTORE_PASSWORD="ada")
            self.assertIn("--user", self.command(*words, expect=DENIED))
            self.assertIn("password", self.command(*words, "--user", "ada:wrong", expect=DENIED))
            self.assertIn("'write'", self.command(*words, "--user", "rae:rae", expect=DENIED))


class Logins(SecurityTestCase):
    def test_redis_acl(self) -> None:
        node = self.secured()
        root = self.redis_as(node, self.admins[node])
        digest = hashlib.sha256(b"two").hexdigest()
        for _ in range(5):
            root(
                "ACL",
                "SETUSER",
                "bob",
                "on",
                ">one",
                f"#{digest}",
                "~a*",
                "%R~b*",
                "+@read",
                "+@write",
                "(~c*",
                "+@write)",
                "clearselectors",
            )
        root("ACL", "SETUSER", "bob", "(%W~c* +@write)")
        self.assertIn(
            b"user bob on ~a* %R~b* resetchannels -@all +@read +@write (%W~c* resetchannels -@all +@write)",
            root("ACL", "LIST"),
        )
        with contextlib.closing(redis.Redis(port=node.resp_port, username="bob", password="two", db=3)) as bob:
            self.assertEqual(
                (bob.acl_whoami(), bob.set("a", 1), bob.get("b"), bob.set("c", 1)), ("bob", True, None, True)
            )
            self.assertRaises(redis.exceptions.NoPermissionError, bob.get, "c")
            root("ACL", "SETUSER", "bob", "<two")
            self.assertRaises(redis.exceptions.AuthenticationError, bob.get, "a")
        self.assertEqual(root("ACL", "DRYRUN", "bob", "SET", "c", "v"), "OK")
        self.assertEqual(root("ACL", "DRYRUN", "bob", "XADD", "c", "*", "f", "v"), "OK")
        self.assertIn(b"'read'", root("ACL", "DRYRUN", "bob", "SET", "c", "v", "GET"))
        self.assertIn(b"bob", root("ACL", "LOG", 1)[0])
        for rules, words in (
            ("~a?c", "prefix"),
            ("~exact", "prefix"),
            ("+gte", "Unknown command"),
            ("-auth", "every client"),
        ):
            self.assertRaisesRegex(RedisError, words, root, "ACL", "SETUSER", "bob", *rules.split())
        with node.redis() as client:
            self.assertRaisesRegex(RedisError, "NOAUTH", client, "HELLO", 2)
            self.assertRaisesRegex(RedisError, "WRONGPASS", client, "AUTH", "bob", "two")
            self.assertRaisesRegex(RedisError, "WRONGPASS", client, "AUTH", "default", "any")
            self.assertIn(b"proto", client("HELLO", 2, "AUTH", "bob", "one"))
            self.assertEqual(client.pipeline([["GET", "a"], ["RESET"]]), [None, "RESET"])
            self.assertRaisesRegex(RedisError, "NOAUTH", client, "GET", "a")
            client.send_raw(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\nv")
            self.assertIn("NOAUTH", str(client.read()))
            self.assertRaises(ConnectionError, client.read)
        self.assertEqual(root("ACL", "DELUSER", "bob", "nobody"), 1)

    def test_command_rules_and_nopass_hold_over_the_redis_protocol_only(self) -> None:
        node = self.secured()
        root = self.redis_as(node, self.admins[node])
        root("ACL", "SETUSER", "bob", "on", ">bob", "~*", "+@all", "-@dangerous")
        root("ACL", "SETUSER", "eve", "on", "nopass", "~*", "+@read")
        bob, eve = self.redis_as(node, basic("bob", "bob")), self.redis_as(node, basic("eve", "any"))

        self.assertEqual((bob("SET", "k", "v"), eve("GET", "k")), ("OK", b"v"))
        for _ in range(2):
            self.assertRaisesRegex(RedisError, "NOPERM .* 'flushall' command", bob, "FLUSHALL")
        self.eventually(lambda: root("ACL", "LOG")[0][:4] == [b"count", 2, b"reason", b"command"])
        self.assertIn(b"no permissions to run the 'keys'", root("ACL", "DRYRUN", "bob", "KEYS", "*"))
        self.assertIn(b"user bob on ~* resetchannels +@all -@dangerous", root("ACL", "LIST"))
        self.assertIn(b"user eve on nopass ~* resetchannels -@all +@read", root("ACL", "LIST"))
        refused = node.http("GET", "/v1/security/whoami", None, basic("bob", "bob"))
        self.assertEqual(refused.status, 401)
        self.assertIn("only the Redis protocol", refused.json()["detail"])
        self.assertEqual(node.http("GET", "/v1/security/whoami", None, basic("eve", "any")).status, 401)
        users = {user["name"]: user for user in self.admin(node, "GET", "/v1/security/users")["users"]}
        self.assertEqual(users["bob"]["command_rules"][0]["commands"], "+@all -@dangerous")
        self.assertEqual((users["bob"]["grants"], users["eve"]["nopass"]), ([], True))
        self.admin(node, "PATCH", "/v1/security/users/bob", {"grant": [{"role": "reader"}]}, expect=400)
        self.assertRaisesRegex(RedisError, "give it a password", root, "ACL", "SETUSER", "default", "on", "nopass")

        self.admin(node, "PATCH", "/v1/security/users/eve", {"password": "new"})
        self.assertRaisesRegex(RedisError, "NOAUTH", eve, "GET", "k")

    def test_a_key_ends_on_an_open_connection(self) -> None:
        node = self.secured()

        def log_in() -> tuple[Redis, float] | None:
            body = {"name": "ci", "roles": [{"role": "reader"}], "expires": "1s"}
            made = self.admin(node, "POST", "/v1/security/keys", body)
            expires_at = made["expires_at_ms"] / 1000
            try:
                client = self.redis_as(node, bearer(made["key"]))
                self.assertEqual(client("ACL", "WHOAMI"), b"key:ci")
            except RedisError:
                if time.time() < expires_at:
                    raise
                self.admin(node, "DELETE", "/v1/security/keys/ci")
                return None
            return client, expires_at

        client, expires_at = wait_until(log_in, "a login before the key expires")
        time.sleep(max(0, expires_at - time.time()) + 0.02)  # duration: the key must expire
        self.assertRaisesRegex(RedisError, "expired", client, "GET", "k")

    def test_ten_thousand_clients_with_one_password_cost_one_hash(self) -> None:
        files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
        count = min(10_000, files // 2)
        node = self.secured()
        before = cpu_seconds(node)
        self.add_user(node, "ada", grant("read"))
        one_hash = cpu_seconds(node) - before
        clients = [self.enterContext(node.redis()) for _ in range(count)]
        are_right = [number % 10 != 0 for number in range(count)]
        before = cpu_seconds(node)
        for client, is_right in zip(clients, are_right, strict=True):
            client.send_raw(encode_command("AUTH", "ada", "ada" if is_right else "wrong"))
        self.assertEqual([client.read() == "OK" for client in clients], are_right)
        # A hash for each wrong password alone would cost about ten times this bound.
        self.assertLess(cpu_seconds(node) - before, one_hash * (5 + count / 100))


class Revoking(SecurityTestCase):
    def test_a_disabled_user_is_out_on_every_node_also_on_one_that_is_cut_off(self) -> None:
        nodes = self.cluster(3, *PLAIN, "--security-policy-max-age", "6s")
        self.wait_healthy(*nodes)
        self.secure(*nodes)
        ada = self.add_user(nodes[0], "ada", grant("read"))
        clients = [self.eventually(lambda node=node: self.redis_as(node, ada)) for node in nodes]
        for client in clients:
            client("CLIENT", "CONSISTENCY", "eventual")

        def disable(node: int, is_disabled: bool) -> list[str]:
            answer = self.eventually(
                lambda: nodes[node]
                .http("PATCH", "/v1/security/users/ada", {"disabled": is_disabled}, self.admins[nodes[node]])
                .json()
                .get("in_force")
                and self.admin(nodes[node], "GET", "/v1/security")
            )
            return [each["name"] for each in answer["nodes"] if not each["has_newest_rules"]]

        disable(1, is_disabled=True)
        for client in clients:
            self.assertRaisesRegex(RedisError, "disabled|cannot confirm", client, "GET", "k")
        disable(0, is_disabled=False)
        self.eventually(lambda: clients[2]("PING"))

        nodes[2].pause()
        self.assertEqual(disable(0, is_disabled=True), ["n3"])
        for node in nodes[:2]:
            node.pause()
        nodes[2].resume()
        self.assertRaisesRegex(RedisError, "cannot confirm", clients[2], "GET", "k")
        self.assertIn(b"[-]rules", nodes[2].http("GET", "/readyz").data)
        nodes[2].restart_after_kill()
        self.assertEqual(nodes[2].http("GET", "/v1/keys/k?consistency=eventual").status, 401)
        self.assertIn(nodes[2].http("GET", "/v1/keys/k?consistency=eventual", None, ada).status, (401, 503))


if __name__ == "__main__":
    unittest.main()
