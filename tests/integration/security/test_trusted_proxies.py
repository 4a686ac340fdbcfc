"""trusted_proxies, the PROXY protocol and SPIFFE ids. The test plays the proxy; tests/proxies has real ones."""

import collections
import contextlib
import ipaddress
import json
import select
import socket
import ssl
import struct
import unittest

import grpc
from harness.security import SecurityTestCase, basic, bearer
from harness.server import CONFIG_INVALID, Http, Redis, encode_command, raw_exchange
from tls_support import TlsTestCase

TRUSTING = ("--insecure", "--trusted-proxies", "127.0.0.1,10.0.0.0/8")
UNTRUSTED = "127.0.0.9"
SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"
LOCAL = SIGNATURE + b"\x20\0\0\0"
SHOP = "spiffe://example.org/ns/shop"
BANK = "spiffe://example.org/ns/bank"
WAITING_LOGINS_MAX = 128  # from one address


def proxy_header(client):
    address = ipaddress.ip_address(client)
    rest = address.packed * 2 + struct.pack("!HH", 4711, 80) + b"\x04\0\1\0"
    return SIGNATURE + struct.pack("!BBH", 0x21, 0x11 if address.version == 4 else 0x21, len(rest)) + rest


def identity(*ids):
    elements = (f'By=spiffe://example.org/kv;Subject="CN=a,O=b";URI={each}' for each in ids)
    return {"X-Forwarded-Client-Cert": ",".join(elements)}


class ProxyTestCase(SecurityTestCase):
    def open(self, port, first=b"", source="127.0.0.1"):
        connection = socket.create_connection(("127.0.0.1", port), 20, (source, 0))
        self.addCleanup(connection.close)
        connection.sendall(first)
        return connection

    def client(self, node, first=b"", source="127.0.0.1"):
        client = Http(node.http_port)
        client.connection.sock = self.open(node.http_port, first, source)
        return client

    def whoami(self, client, headers=None):
        answer = client.request("GET", "/v1/security/whoami", None, headers)
        return answer.json()["user"] if answer.status == 200 else answer.status

    def audited(self, node, user, event):
        lines = map(json.loads, self.admin(node, "GET", f"/v1/audit?user={user}")["lines"])
        return [(line["protocol"], line["address"]) for line in lines if line["event"] == event]

    def add_workload(self, node, name, spiffe_id, expect=200):
        user = {"name": name, "spiffe_id": spiffe_id, "roles": [{"role": "writer"}]}
        return self.admin(node, "POST", "/v1/security/users", user, expect)


class Addresses(ProxyTestCase):
    def test_each_request_has_the_address_that_a_trusted_proxy_gives(self):
        node = self.secured(*TRUSTING, "--cores", "1")
        self.add_user(node, "ada")
        wrong = basic("ada", "wrong")
        shared = self.client(node)
        for forwarded in ("192.0.2.66, 192.0.2.1, 10.1.1.1", "::ffff:192.0.2.2", "", "nonsense"):
            self.whoami(shared, wrong | ({"X-Forwarded-For": forwarded} if forwarded else {}))
        self.whoami(self.client(node, source=UNTRUSTED), wrong | {"X-Forwarded-For": "192.0.2.66"})
        calls = self.grpc_as(node, wrong)
        for last in ("2001:db8::1", "192.0.2.3"):
            calls.metadata[1:] = [("x-forwarded-for", "192.0.2.66"), ("x-forwarded-for", last)]
            self.assertRaises(grpc.RpcError, calls.Get, key=b"a")
        over_http = ["192.0.2.1", "192.0.2.2", "127.0.0.1", "127.0.0.1", UNTRUSTED]
        self.assertEqual(
            self.audited(node, "ada", "refusal"),
            [*(("http", each) for each in over_http), ("grpc", "2001:db8::1"), ("grpc", "192.0.2.3")],
        )

    def test_each_client_of_a_proxy_has_its_own_limit_on_waiting_logins(self):
        # Logins wait for this directory until it is closed.
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        node = self.secured(
            *TRUSTING, "--security-ldap-urls", f"ldap://127.0.0.1:{silent.getsockname()[1]}",
            "--security-ldap-base", "dc=x", "--security-ldap-roles", '{"cn=x": ["reader"]}',
            "--security-ldap-timeout", "60s",
        )  # fmt: skip
        waiting = {}
        for address in ("192.0.2.1", "192.0.2.2"):
            waiting[address] = [self.client(node).connection for _ in range(WAITING_LOGINS_MAX + 1)]
            for number, connection in enumerate(waiting[address]):
                headers = basic("ada", f"{address} {number}") | {"X-Forwarded-For": address}
                connection.request("GET", "/v1/keys", None, headers)
            self.assertTrue(select.select([each.sock for each in waiting[address]], [], [], 60)[0])

        silent.close()

        for connections in waiting.values():
            statuses = collections.Counter(each.getresponse().status for each in connections)
            self.assertEqual(statuses, {503: WAITING_LOGINS_MAX, 429: 1})

    def test_no_forwarded_address_gives_what_loopback_gives(self):
        node = self.secured(*TRUSTING, "--proxy-protocol")
        key = (node.data_dir / "admin.key").read_text().split()[1]
        self.assertEqual(self.whoami(self.client(node), bearer(key)), "(owner)")
        self.assertEqual(self.whoami(self.client(node), bearer(key) | {"X-Forwarded-For": "127.0.0.1"}), 401)
        for header in (proxy_header("127.0.0.1"), LOCAL):
            self.assertEqual(self.whoami(self.client(node, header), bearer(key)), 401)
        self.assertIn(b"WRONGPASS", self.open(node.resp_port, encode_command("AUTH", key)).recv(1000))
        # A page whose name leads to this machine can set the header.
        rebound = self.admins[node] | {"Host": "page.example", "X-Forwarded-For": "192.0.2.1"}
        self.assertEqual(self.whoami(self.client(node), rebound), 403)

    def test_settings_that_cannot_work_are_refused(self):
        for flags, words in (
            (("--proxy-protocol",), "needs the addresses of the proxies"),
            (("--trusted-proxies", "127.0.0.1"), "add --insecure"),
            (("--insecure", "--trusted-proxies", "10.0.0.1/8"), "no bits set after the prefix"),
        ):
            self.assert_refuses_to_start(self.server(*flags), CONFIG_INVALID, words)


class ProxyProtocol(ProxyTestCase):
    def test_the_address_stays_with_a_connection_that_moves_between_cores(self):
        node = self.started(*TRUSTING, "--proxy-protocol", "--cores", "2", "--connection-placement", "shuffle")
        with node.redis() as redis:
            for byte in proxy_header("2001:db8::7"):
                redis.send_raw(bytes([byte]))

            def moves():
                self.assertIn(b" addr=[2001:db8::7]:4711 ", redis("CLIENT", "LIST"))
                return int(watcher.request("GET", "/metrics").data.split(b"\n" + name)[1].split()[0])

            name = b"kvstore_core_connections_moved_total"
            watcher = self.client(node, LOCAL)
            self.eventually(lambda: moves() > 10)

    def test_only_trusted_addresses_may_send_a_header_and_none_must(self):
        node = self.started(*TRUSTING, "--proxy-protocol")
        info = encode_command("CLIENT", "INFO")
        self.assertIn(b" addr=192.0.2.7:4711 ", self.open(node.resp_port, proxy_header("192.0.2.7") + info).recv(999))
        for first in (b"", LOCAL):
            self.assertIn(b" addr=127.0.0.1:", self.open(node.resp_port, first + info).recv(999))
            self.assertEqual(self.client(node, first).request("GET", "/livez").status, 200)
        self.assertEqual(self.open(node.grpc_port, LOCAL + b"GET /livez HTTP/1.0\r\n\r\n").recv(12)[9:], b"200")
        forged = self.open(node.resp_port, proxy_header("192.0.2.7") + info, UNTRUSTED)
        self.assertNotIn(b"192.0.2.7", forged.makefile("rb").read())

    def test_bad_and_slow_headers_end_the_connection(self):
        node = self.started(*TRUSTING, "--proxy-protocol")
        with Redis(node.resp_port) as silent:
            self.assertEqual(raw_exchange(node.resp_port, b"PROXY TCP4 192.0.2.7 10.0.0.1 1 2\r\nPING\r\n"), b"")
            self.eventually(lambda: "version 1 of the PROXY protocol is not supported" in node.log())
            self.assertEqual(raw_exchange(node.http_port, SIGNATURE + b"\x21\x11\xff\xff"), b"")
            self.assertEqual(raw_exchange(node.resp_port, proxy_header("192.0.2.7")[:20]), b"")
            self.assertEqual(silent("PING"), "PONG")
        self.open(node.resp_port, SIGNATURE)
        self.assertEqual(node.terminate(), 0)


class Identities(ProxyTestCase):
    def test_each_request_has_the_identity_that_a_trusted_proxy_gives(self):
        node = self.secured(*TRUSTING, "--proxy-protocol", "--security-mesh-identity", "--cores", "1")
        self.assertNotIn("password", self.add_workload(node, "shop", SHOP))
        self.add_workload(node, "bank", BANK)
        shared = self.client(node)
        with_password = self.admins[node] | identity(SHOP)
        sent = (identity(SHOP), None, identity(SHOP, BANK), identity(SHOP, BANK + "/x"), with_password)
        self.assertEqual([self.whoami(shared, headers) for headers in sent], ["shop", 401, "bank", 401, "admin"])
        self.assertIn(b"no user has the SPIFFE id", shared.request("GET", "/v1/keys", None, identity(BANK + "/x")).data)
        self.assertEqual(self.audited(node, "shop", "login"), [("http", "127.0.0.1")])

        calls = self.grpc_as(node, identity(SHOP))
        calls.Put(key=b"a", value=b"1")
        calls.metadata = []
        self.assertRaises(grpc.RpcError, calls.Get, key=b"a")
        for headers, is_served in ((identity(SHOP), True), (None, False)):
            answer = shared.request("POST", "/v3/kv/range", {"key": "YQ=="}, headers)
            self.assertEqual(b"user name is empty" not in answer.data, is_served, answer.data)

        self.assertEqual(self.whoami(self.client(node, source=UNTRUSTED), identity(SHOP)), 401)
        # Behind a TCP proxy, the headers are the client's own.
        for header in (proxy_header("192.0.2.7"), LOCAL):
            self.assertEqual(self.whoami(self.client(node, header), identity(SHOP)), 401)

    def test_ids_are_managed_by_commands_and_ignored_by_default(self):
        node = self.secured(*TRUSTING)

        def user(*words, expect=0):
            return self.command("user", *words, "--data-dir", str(node.data_dir), expect=expect)

        self.assertNotIn("password", user("add", "shop", "--spiffe", SHOP, "--role", "reader"))
        self.assertIn(f"shop: {SHOP}\n", user("list"))
        self.assertEqual(self.whoami(self.client(node), identity(SHOP)), 401)
        self.assertIn("cannot have the same SPIFFE id", str(self.add_workload(node, "bank", SHOP, 412)))
        self.assertIn("not a valid SPIFFE id", str(self.add_workload(node, "bank", "https://a/b", 400)))
        user("spiffe", "shop", BANK)
        node.terminate()
        node.flags.remove("--insecure")
        node.start("--security-mesh-identity")
        self.eventually(lambda: self.whoami(self.client(node), identity(BANK)) == "shop")
        user("spiffe", "shop", "none")
        self.assertEqual(self.whoami(self.client(node), identity(BANK)), 401)

    def test_a_restored_user_loses_an_id_that_another_user_has_now(self):
        node = self.secured(*TRUSTING, "--security-mesh-identity")

        def run_job(kind, **body):
            self.admin(node, "POST", f"/v1/admin/backup/{kind}", body)
            self.eventually(lambda: self.admin(node, "GET", "/v1/admin/backup")["jobs"][0]["state"] != "running")
            job = self.admin(node, "GET", "/v1/admin/backup")["jobs"][0]
            self.assertEqual(job["state"], "done", job)
            return job

        self.add_workload(node, "shop", SHOP)
        self.add_workload(node, "bank", BANK)
        self.admin(node, "POST", "/v1/admin/backup/init", {"url": str(self.folder / "backups")})
        run_job("create")
        for name in ("shop", "bank"):
            self.admin(node, "DELETE", f"/v1/security/users/{name}")
        self.add_workload(node, "store", SHOP)

        restore = run_job("restore", with_users=True)

        self.assertIn("without their SPIFFE id, because another user has it now: 1", str(restore))

        ids = {user["name"]: user["spiffe_id"] for user in self.admin(node, "GET", "/v1/security/users")["users"]}
        self.assertEqual(ids, {"admin": "", "bank": BANK, "shop": "", "store": SHOP})
        self.assertEqual([self.whoami(self.client(node), identity(each)) for each in (SHOP, BANK)], ["store", 401])


class Certificates(ProxyTestCase, TlsTestCase):
    def test_a_certificate_names_its_user_by_its_uri_also_behind_a_proxy_header(self):
        self.kvstore("cert", "create-ca")
        self.kvstore("cert", "create-node", "n1", "--hosts", "localhost")
        for name, subject, uri in (("shop", "/O=mesh", SHOP), ("named", "/CN=" + SHOP.replace("/", "\\/"), BANK)):
            self.run_tool(
                "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                "-subj", subject, "-addext", f"subjectAltName=URI:{uri}", "-addext", "extendedKeyUsage=clientAuth",
                "-addext", "basicConstraints=critical,CA:FALSE",
                "-keyout", self.file(f"{name}.key"), "-out", self.file(f"{name}.crt"),
            )  # fmt: skip
        clients = self.folder / "clients.crt"
        clients.write_text("".join((self.folder / f"certs/{name}.crt").read_text() for name in ("shop", "named")))
        node = self.secured(
            *TRUSTING, "--proxy-protocol", "--security-mesh-identity", "--tls-ca", self.file("ca.crt"),
            "--tls-cert", self.file("n1.crt"), "--tls-key", self.file("n1.key"), "--tls-client-ca", str(clients),
            "--cores", "2", "--connection-placement", "shuffle",
        )  # fmt: skip
        self.add_workload(node, "shop", SHOP)

        def connect(port, user, first=b"") -> ssl.SSLSocket:
            secure = self.context(user).wrap_socket(self.open(port, first), server_hostname="localhost")
            self.addCleanup(secure.close)
            return secure

        redis = connect(node.resp_port, "shop", proxy_header("192.0.2.7"))
        self.assertRegex(self.ask(redis, "CLIENT", "INFO"), rb" addr=192\.0\.2\.7:4711 .* user=shop\b")
        self.assertIn(b"NOAUTH", self.ask(connect(node.resp_port, "named"), "GET", "a"))
        with contextlib.closing(Http(node.http_port)) as client:
            client.connection.sock = connect(node.http_port, "shop")
            self.assertEqual(self.whoami(client), "shop")
            # As a proxy, it does not lend its own identity to a client that it names.
            self.assertEqual(self.whoami(client, identity(BANK)), 401)
            # A sidecar that passes TLS through has a trusted address, and its client writes the header.
            client.connection.sock = connect(node.http_port, None)
            self.assertEqual(self.whoami(client, identity(SHOP)), 401)
        self.admin(node, "PATCH", "/v1/security/users/shop", {"spiffe_id": ""})
        with contextlib.suppress(OSError):
            self.assertNotIn(b"+OK", self.ask(redis, "SET", "a", "1"))


if __name__ == "__main__":
    unittest.main()
