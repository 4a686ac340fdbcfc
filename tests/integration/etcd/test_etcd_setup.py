"""The steps of etcd's usual set-up script. tests/conformance/etcd/test_etcd_auth.py runs them beside etcd."""

import base64
import json
import unittest

import grpc
from harness.etcd_client import ALL, EtcdTestCase, put
from harness.security import PLAIN, basic, grant
from harness.server import RedisError

DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")
NEIGHBOURS = (b"/on", b"/one\0", b"/one/x", b"/onf")


class SetUp(EtcdTestCase):
    def client(self, node, header):
        client = self.etcd(node)
        client.metadata = [("authorization", header["Authorization"])]
        return client

    def as_admin(self, node, *words, expect=0):
        return self.command(*words, "--data-dir", str(node.data_dir), expect=expect)

    def test_auth_enable_succeeds_only_once_no_anonymous_client_has_access(self):
        node = self.node("n1", *PLAIN).start()
        self.etcd(node).AuthDisable()
        with self.fails("FAILED_PRECONDITION", "kvstore security enable"):
            self.etcd(node).AuthEnable()
        self.admins[node] = basic("admin", node.http("POST", "/v1/security/enable").json()["password"])
        root = self.client(node, self.admins[node])
        self.assertFalse(root.AuthStatus().enabled)
        with self.fails("FAILED_PRECONDITION", "kvstore security require"):
            root.AuthEnable()
        trial = {"try": "1h"}
        self.eventually(lambda: node.http("POST", "/v1/security/require", trial, self.admins[node]).status == 200)
        with self.fails("FAILED_PRECONDITION", "kvstore security confirm"):
            root.AuthEnable()
        self.admin(node, "POST", "/v1/security/confirm")

        root.RoleAdd(name="root")
        root.RoleGrantPermission(name="root", perm={"permType": "READWRITE", **ALL})
        root.AuthEnable()

        self.assertTrue(root.AuthStatus().enabled)
        with self.fails("FAILED_PRECONDITION", "kvstore security relax"):
            root.AuthDisable()
        with self.fails("INVALID_ARGUMENT", "user name is empty"):
            self.etcd(node).AuthEnable()
        app = self.client(node, self.add_user(node, "app", grant("read", keyspace="etcd")))
        for call in (app.AuthEnable, lambda: app.RoleAdd(name="root")):
            with self.fails(*DENIED):
                call()

    def test_a_permission_on_one_key_is_shown_restored_and_revoked_as_such(self):
        node = self.secured()
        root = self.client(node, self.admins[node])
        root.RoleAdd(name="r")
        root.RoleGrantPermission(name="r", perm={"permType": "READWRITE", "key": b"/one"})
        user = base64.b64decode(self.admins[node]["Authorization"].split()[1]).decode()
        self.cli(node, "backup", "init", str(self.folder / "backups"), "--user", user)
        self.cli(node, "backup", "create", "saved", "--user", user)
        root.RoleDelete(role="r")
        self.cli(node, "backup", "restore", "saved", "--users-only", "--user", user)
        self.assertEqual([(each.key, each.range_end) for each in root.RoleGet(role="r").perm], [(b"/one", b"")])
        self.assertIn("in etcd on /one (one key)", self.as_admin(node, "role", "list"))
        root.UserAdd(name="system:app", password="secret")
        root.UserGrantRole(user="system:app", role="r")
        app = self.etcd(node)
        app.metadata = [("token", app.Authenticate(name="system:app", password="secret").token)]
        stream = self.watch(app, key=b"/one")
        root.Txn(success=[put(key) for key in NEIGHBOURS])

        app.Put(key=b"/one", value=b"1")

        self.assertEqual([event.kv.key for event in stream.events(1)], [b"/one"])
        self.assertEqual(app.values(key=b"/one", range_end=b""), {b"/one": b"1"})
        for request in (*({"key": key} for key in NEIGHBOURS), {"key": b"/one", "range_end": b"/onf"}):
            for call in (app.Range, app.DeleteRange):
                with self.subTest(request), self.fails(*DENIED):
                    call(**request)
            self.assertTrue(self.stream(app).create(**request).canceled)
        with self.fails("FAILED_PRECONDITION", "permission is not granted"):
            root.RoleRevokePermission(role="r", key=b"/one", range_end=b"/onf")
        root.RoleRevokePermission(role="r", key=b"/one")
        with self.fails(*DENIED):
            app.Range(key=b"/one")

    def test_a_permission_on_one_key_is_exact_in_the_other_protocols(self):
        node = self.secured()
        login = self.add_user(node, "app")
        one_key = ("of-app", "read,write", "--exact-key", "/one")
        self.as_admin(node, "role", "grant", *one_key)
        self.assertIn("either", self.as_admin(node, "role", "grant", *one_key, "--prefix", "/", expect=2))
        self.admin(node, "PUT", "/v1/security/roles/bad", {"grants": [grant("read") | {"exact": True}]}, expect=400)
        root, redis, rpc = self.redis_as(node, self.admins[node]), self.redis_as(node, login), self.grpc_as(node, login)
        for key in NEIGHBOURS:
            root("SET", key, "hidden")

        redis("SET", "/one", "1")

        self.assertEqual(redis("KEYS", "*"), [b"/one"])
        self.assertEqual(node.http("GET", "/v1/keys/%2Fone", None, login).status, 200)
        self.assertEqual(node.http("GET", "/v1/keys?prefix=/one", None, login).status, 403)
        self.assertEqual(node.http("GET", "/v1/keys/%2Fone%2Fx", None, login).status, 403)
        for target in ("/v1/keys", "/v1/browse?prefix=/one"):
            self.assertNotRegex(json.dumps(node.http("GET", target, None, login).json()), "/one(/|.u0000)|/onf")
        for key in NEIGHBOURS:
            self.assertRaisesRegex(RedisError, "^NOPERM", redis, "GET", key)
            self.assertRaisesRegex(RedisError, "can't access", redis, "EVAL", "redis.call('del', ARGV[1])", 0, key)
            with self.fails("PERMISSION_DENIED", "lacks the permission"):
                rpc.Get(key=key)
        self.assertNotIn("/one", str(root("ACL", "LIST")))
        self.as_admin(node, "role", "revoke", *one_key)
        self.assertRaisesRegex(RedisError, "^NOPERM", redis, "GET", "/one")

    def test_a_common_name_is_a_user_and_a_certificate_without_a_user_gets_the_errors_of_etcd(self):
        node, certs = self.secured(), self.folder / "certs"
        self.as_admin(node, "cert", "create-client", "system:api server", "--dir", str(certs))
        client = self.etcd(node)
        client.channel.close()
        client.channel = self.tls_channel(node, certs, "system:api server")
        with self.fails(*DENIED):
            client.Put(key=b"a")
        with self.fails("FAILED_PRECONDITION", "etcdserver: user name not found"):
            client.UserList()
        self.assertIn(DENIED[1], self.stream(client).create(key=b"a").cancel_reason)
        root = self.client(node, self.admins[node])

        root.UserAdd(name="system:api server", options={"no_password": True})
        root.UserGrantRole(user="system:api server", role="root")

        client.Put(key=b"a")
        with self.fails("INVALID_ARGUMENT", "other callers"):
            root.UserAdd(name="key:ci", options={"no_password": True})

    def tls_channel(self, node, certs, name):
        files = ((certs / file).read_bytes() for file in ("ca.crt", f"{name}.key", f"{name}.crt"))
        credentials = grpc.ssl_channel_credentials(*files)
        return grpc.secure_channel(f"localhost:{node.grpc_port}", credentials, [("grpc.enable_http_proxy", 0)])


if __name__ == "__main__":
    unittest.main()
