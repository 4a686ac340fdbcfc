"""Logins through slapd and Samba, over TLS."""

import concurrent.futures
import http.server
import itertools
import json
import queue
import re
import signal
import socket
import threading
import unittest

from directories import BASE, PASSWORD, SERVICE_PASSWORD, Samba, Slapd, UnwillingSlapd, make_certificate, run
from harness.etcd_client import EtcdTestCase
from harness.relay import Relay
from harness.security import PLAIN, basic, bearer
from harness.server import CONFIG_INVALID, RedisError

NUMBERS = itertools.count()
ALLOWED, REFUSED, UNAVAILABLE = 404, 401, 503


class LdapTestCase(EtcdTestCase):
    def secret(self, text):
        path = self.folder / f"secret-{next(NUMBERS)}"
        path.write_text(text)
        path.chmod(0o600)
        return str(path)

    def config(self, **changes):
        settings = {
            "urls": [self.directory.url], "ca": str(self.directory.ca), "kind": self.directory.kind, "base": BASE,
            "bind_dn": self.directory.dn("service"), "bind_password_file": self.secret(f"\ufeff{SERVICE_PASSWORD}\r\n"),
            "roles": {"CN=Shop, DC=shop, DC=test": ["writer"]}, "cache": "1s", "timeout": "20s",
        } | changes  # fmt: skip
        given = {name: value for name, value in settings.items() if value is not None}
        return "--config", self.secret(json.dumps({"security": {"ldap": given}}))

    def member(self, group="shop"):
        name = f"ada{next(NUMBERS)}"
        self.directory.add_user(name)
        self.directory.join(group, name)
        return name

    @staticmethod
    def status(node, login):
        return node.http("GET", "/v1/keys/missing", None, login).status

    def token(self, node, name):
        return bearer(node.http("POST", "/v1/security/login", None, basic(name, PASSWORD)).json()["token"])

    @staticmethod
    def error_of(client):
        try:
            client("GET", "k")
        except RedisError as error:
            return str(error)
        return ""

    def ldap_test(self, name, *flags, expect=0, **changes):
        return self.command("security", "ldap-test", name, *self.config(**changes), *flags, expect=expect)

    def listener(self):
        """The kernel accepts its connections, and nothing answers."""
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(60)
        return listener, f"127.0.0.1:{listener.getsockname()[1]}"


class BothDirectories:
    def test_every_protocol_takes_the_login(self):
        node, name = self.secured(*self.config(), "--cores", "2"), self.member()
        login = basic(name, PASSWORD)

        self.assertEqual(self.redis_as(node, login)("SET", "k", "v"), "OK")
        with node.redis() as client:
            client("HELLO", "2", "AUTH", name.upper(), PASSWORD)
            self.assertEqual(client("ACL", "WHOAMI"), f"ldap:{name}".encode())
        for header in (login, self.token(node, name)):
            self.assertEqual(node.http("GET", "/v1/security/whoami", None, header).json()["user"], f"ldap:{name}")
            self.assertEqual(node.http("GET", "/v1/security/users", None, header).status, 403)
        self.assertTrue(self.grpc_as(node, login).Put(key=b"k", value=b"w").revision)
        etcd = self.etcd(node)
        token = etcd.Authenticate(name=name, password=PASSWORD).token
        self.assertTrue(token.startswith("kvt_"))
        etcd.metadata = [("token", token)]
        etcd.Put(key=b"e", value=b"v")
        self.assertEqual(etcd.values(key=b"e"), {b"e": b"v"})

        self.assertEqual(self.status(node, basic(name, "wrong")), REFUSED)

        def audited():
            lines = map(json.loads, self.admin(node, "GET", f"/v1/audit?user=ldap:{name}")["lines"])
            return " ".join(f"{line['event']} {line.get('action')}" for line in lines)

        self.eventually(lambda: "login None" in audited() and "invalid username-password" in audited())

    def test_nested_groups_count_over_starttls(self):
        for inner, outer in (("north (a*)", "shop"), ("clerks", "north (a*)")):
            self.directory.add_group(inner)
            self.directory.join(outer, inner)
        self.directory.join("clerks", "north (a*)")
        self.directory.add_group("guests")
        node = self.secured(*self.config(urls=[self.directory.plain_url]))

        self.assertEqual(self.status(node, basic(self.member("clerks"), PASSWORD)), ALLOWED)
        self.assertEqual(self.status(node, basic(self.member("guests"), PASSWORD)), REFUSED)

    def test_only_the_right_name_and_password_log_in(self):
        node, name = self.secured(*self.config()), self.member()
        for user in (name[:-1] + "*", "*" + name[1:], name + "\0", f"{name})(cn=*", "\\61" + name[1:], "nobody"):
            self.assertEqual(self.status(node, basic(user, PASSWORD)), REFUSED, user)
        for password in ("", "\0", PASSWORD + "\0"):
            self.assertEqual(self.status(node, basic(name, password)), REFUSED)
        self.assertEqual(self.status(node, basic(name.upper() + " ", PASSWORD)), ALLOWED)

        local = self.add_user(node, name)

        self.assertEqual(node.http("GET", "/v1/security/whoami", None, local).json()["user"], name)
        for user in (name, name.upper(), name.upper() + " "):
            self.assertEqual(self.status(node, basic(user, PASSWORD)), REFUSED, user)

    def test_a_pool_with_a_wrong_password_does_not_lock_the_account(self):
        node, name = self.secured(*self.config(cache="60s")), self.member()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.assertEqual(set(pool.map(self.status, [node] * 40, [basic(name, "old")] * 40)), {REFUSED})
        self.assertEqual(self.status(node, basic(name, PASSWORD)), ALLOWED)

        # The directory does lock accounts.
        for guess in "abc":
            self.status(node, basic(name, guess))
        self.assertEqual(self.status(node, basic(name.upper(), PASSWORD)), REFUSED)

    def test_revocation_ends_connections_watches_and_tokens(self):
        node = self.secured(*self.config())
        stays = self.redis_as(node, basic(self.member(), PASSWORD))
        for revoke in (
            lambda name: self.directory.join("shop", name, "delete"),
            self.directory.disable,
            lambda name: self.directory.set_password(name, "Other-pass2"),
            lambda name: self.directory.tool("ldapdelete", self.directory.dn(name)),
        ):
            name = self.member()
            login, token = basic(name, PASSWORD), self.token(node, name)
            client, subscriber = self.redis_as(node, login), self.redis_as(node, login)
            subscriber("SUBSCRIBE", "news")
            self.assertEqual(self.status(node, token), ALLOWED)

            revoke(name)

            self.assertIn(f"ldap:{name}", self.eventually(lambda: self.error_of(client)))
            self.assertEqual([self.status(node, token), self.status(node, login)], [REFUSED, REFUSED])
            with self.assertRaisesRegex(RedisError, f"ldap:{name}"):
                raise subscriber.read()
        self.assertEqual(self.error_of(stays), "")

    def test_an_outage_is_unavailable_and_known_logins_last_for_the_grace_period(self):
        relay = Relay((self.directory.host, self.directory.tls_port))
        self.addCleanup(relay.close)
        node = self.secured(*self.config(urls=[f"ldaps://{relay.address}"], grace="8s"))
        known, new = basic(self.member(), PASSWORD), basic(self.member(), PASSWORD)
        client = self.redis_as(node, known)

        relay.cut()

        self.eventually(lambda: "an LDAP server cannot be used" in node.log())
        self.assertEqual([self.status(node, known), self.error_of(client)], [ALLOWED, ""])
        self.assertEqual([self.status(node, new) for _ in range(5)], [UNAVAILABLE] * 5)
        self.assertIn("cannot confirm", self.eventually(lambda: self.error_of(client)))
        self.assertEqual(self.status(node, known), UNAVAILABLE)
        self.assertRegex(node.http("GET", "/metrics", None, self.admins[node]).data, rb"ldap_failures_total [1-9]")

        relay.heal()

        self.eventually(lambda: not self.error_of(client))
        self.assertEqual(self.status(node, new), ALLOWED)

    def test_a_frozen_server_is_unavailable(self):
        node, login = self.secured(*self.config(timeout="1s")), basic(self.member(), PASSWORD)
        self.addCleanup(self.directory.signal, signal.SIGCONT)
        self.directory.signal(signal.SIGSTOP)

        self.assertEqual(self.status(node, login), UNAVAILABLE)
        self.eventually(lambda: "did not finish within 1s" in node.log())

        self.directory.signal(signal.SIGCONT)
        self.eventually(lambda: self.status(node, login) == ALLOWED)

    def test_ldap_test_shows_each_step_and_the_fix(self):
        name = self.member()
        shown = self.ldap_test(name, "--user-password-file", self.secret(PASSWORD))
        self.assertRegex(shown, rf"(?s)connect.*TLS.*service.*ldap:{name}.*gives writer.*password +accepted")

        self.assertIn("password is wrong", self.ldap_test(name, "--user-password-file", self.secret("x"), expect=5))
        self.assertIn("no entry below", self.ldap_test("nobody", expect=5))
        self.assertIn("add one to security.ldap.roles", self.ldap_test(name, expect=5, roles={"cn=x": "admin"}))
        self.assertIn("check security.ldap.bind_dn", self.ldap_test(name, expect=4, bind_dn=f"cn=x,{BASE}"))
        self.assertIn("security.ldap.base", self.ldap_test(name, "--", "--security-ldap-base", "dc=x", expect=4))

    def test_the_certificate_and_its_host_name_are_verified(self):
        name, other_ca = self.member(), str(make_certificate(self.folder, "other", "-subj", "/CN=other"))
        relay = Relay((self.directory.host, self.directory.tls_port), host="127.0.0.2")
        self.addCleanup(relay.close)
        (self.folder / "ldaprc").write_text(f"TLS_REQCERT never\nTLS_CACERT {self.directory.ca}\n")
        for changes in (
            {"ca": other_ca}, {"ca": None}, {"ca": other_ca, "urls": [self.directory.plain_url]},
            {"urls": [f"ldaps://{relay.address}"]},
        ):  # fmt: skip
            words = ("security", "ldap-test", name, *self.config(**changes))
            shown = self.command(*words, expect=4, LDAPTLS_REQCERT="never", HOME=str(self.folder))
            self.assertRegex(shown, "FAILED +TLS .*security.ldap.ca")


class ActiveDirectory(BothDirectories, LdapTestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = cls.enterClassContext(Samba()).start()

    def test_a_principal_name_logs_in_as_the_account(self):
        node, name = self.secured(*self.config(bind_dn="service@shop.test")), self.member()

        answer = node.http("GET", "/v1/security/whoami", None, basic(f"{name}@shop.test", PASSWORD))

        self.assertEqual(answer.json()["user"], f"ldap:{name}")


class OpenLdap(BothDirectories, LdapTestCase):
    """Also has the tests that do not depend on the kind of directory."""

    @classmethod
    def setUpClass(cls):
        cls.directory = cls.enterClassContext(Slapd()).start()

    def test_attributes_that_active_directory_hides_are_reported_once(self):
        """Like a global catalog, slapd shows neither accountExpires nor pwdLastSet."""
        catalog = {"kind": "ad", "name_attribute": "uid", "user_filter": "(uid={name})"}
        catalog["group_filter"] = "(member={dn})"
        node, names = self.secured(*self.config(**catalog)), [self.member(), self.member()]

        self.assertRegex(self.ldap_test(names[0], **catalog), "WARNING .*accountExpires.*pwdLastSet")
        self.assertNotIn("WARNING", self.ldap_test(names[0]))
        for name in names:
            self.assertEqual(self.status(node, basic(name, PASSWORD)), ALLOWED)
        node.terminate()
        self.assertEqual(len(re.findall("hides attributes.*accountExpires.*pwdLastSet", node.log())), 1)

    def test_failover_passes_servers_that_are_silent_or_stop_halfway(self):
        _, silent = self.listener()
        halting, halfway = self.listener()
        urls = [f"ldap://{silent}", f"ldaps://{halfway}", self.directory.url]
        node, login = self.secured(*self.config(urls=urls, timeout="1s")), basic(self.member(), PASSWORD)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            answer = pool.submit(self.status, node, login)
            self.enterContext(halting.accept()[0]).sendall(b"\x16\x03\x03\x10\x00half a record")
            self.assertEqual(answer.result(), ALLOWED)

        self.eventually(lambda: re.search('(?s)"StartTLS did not finish.*"TLS did not finish', node.log()))

    def test_the_first_server_is_used_again_after_it_recovers(self):
        first, second = (Relay((self.directory.host, self.directory.tls_port)) for _ in range(2))
        self.addCleanup(first.close)
        self.addCleanup(second.close)
        first.cut()
        node = self.secured(*self.config(urls=[f"ldaps://{first.address}", f"ldaps://{second.address}"], timeout="2s"))
        login = basic(self.member(), PASSWORD)
        self.eventually(lambda: self.status(node, login) == ALLOWED)
        self.assertEqual(first.bytes_sent, 0)

        first.heal()

        self.eventually(lambda: re.search(rf"an LDAP server answers again.*{first.address}", node.log()))
        second.cut()
        self.assertEqual(self.status(node, basic(self.member(), PASSWORD)), ALLOWED)
        self.assertNotRegex(node.log(), rf"cannot be used.*{second.address}")

    def test_a_bind_that_the_server_is_unwilling_to_perform_is_a_refusal_and_no_outage(self):
        self.directory = self.enterContext(UnwillingSlapd()).start()
        self.directory.add(f"ou=inactive,{BASE}", "objectClass: organizationalUnit")
        dn = f"cn=idle,ou=inactive,{BASE}"
        self.directory.add(dn, "objectClass: inetOrgPerson", "uid: idle", "sn: x", f"userPassword: {PASSWORD}")
        self.directory.change(self.directory.dn("shop"), "add", f"member: {dn}")
        bind = ("ldapwhoami", "-x", "-H", self.directory.url, "-D", dn, "-w", PASSWORD)
        with self.assertRaisesRegex(OSError, r"unwilling to perform \(53\)"):
            run(*bind, LDAPTLS_CACERT=str(self.directory.ca))
        node = self.secured(*self.config())

        self.assertEqual(self.status(node, basic("idle", PASSWORD)), REFUSED)

        self.assertRegex(node.http("GET", "/metrics", None, self.admins[node]).data, rb"ldap_failures_total 0\n")
        shown = self.ldap_test("idle", "--user-password-file", self.secret(PASSWORD), expect=5)
        self.assertRegex(shown, r"ok +roles +writer\n +FAILED +password")
        self.assertIn("unwilling to perform", self.ldap_test("idle", expect=4, bind_dn=dn))

    def test_disabling_a_name_shuts_its_user_out_at_once(self):
        node, name = self.secured(*self.config(cache="1h")), self.member()
        login, token = basic(name, PASSWORD), self.token(node, name)
        client, other = self.redis_as(node, login), self.redis_as(node, basic(self.member(), PASSWORD))

        for spelling in (name, name.upper(), f"ldap:{name}"):
            self.command("user", "disable", spelling, "--data-dir", str(node.data_dir))

            self.assertIn(f"a local user has the name of 'ldap:{name}'", self.error_of(client))
            for header in (login, token, basic(name.upper() + " ", PASSWORD)):
                self.assertEqual(self.status(node, header), REFUSED, spelling)
            self.assertEqual(self.error_of(other), "")

            self.command("user", "remove", spelling, "--data-dir", str(node.data_dir))

            self.assertEqual(self.status(node, login), ALLOWED)

    def test_a_waiting_login_delays_neither_other_clients_nor_the_shutdown(self):
        listener, silent = self.listener()
        node = self.secured(*self.config(urls=[f"ldaps://{silent}"], timeout="60s"), "--cores", "1")
        with node.redis() as client:
            client.send_raw(b"AUTH ada secret\r\n")
            self.enterContext(listener.accept()[0])

            self.assertEqual(self.status(node, self.admins[node]), ALLOWED)
            node.process.terminate()

            self.assertEqual(node.process.wait(20), 0)

    def test_referrals_are_not_followed(self):
        listener, address = self.listener()
        classes = ("objectClass: referral", "objectClass: extensibleObject")
        self.directory.add(f"ou=far,{BASE}", *classes, f"ref: ldap://{address}/ou=far,{BASE}")
        self.addCleanup(self.directory.tool, "ldapdelete", "-M", f"ou=far,{BASE}")
        name = self.member()

        self.ldap_test(name)
        self.assertIn("referrals are not followed", self.ldap_test(name, expect=4, base=f"ou=far,{BASE}"))

        listener.setblocking(False)
        self.assertRaises(BlockingIOError, listener.accept)

    def test_a_wrong_service_password_is_unavailable_and_locks_nothing(self):
        self.directory.add_user("rotated", "new")
        # The delay lets the lookups overlap.
        relay = Relay((self.directory.host, self.directory.tls_port), delay_seconds=0.05)
        self.addCleanup(relay.close)
        path, logins = self.secret("old"), [basic(self.member(), PASSWORD) for _ in range(8)]
        service = {"bind_dn": self.directory.dn("rotated"), "bind_password_file": path}
        node = self.secured(*self.config(urls=[f"ldaps://{relay.address}"], cache="60s", **service))
        with concurrent.futures.ThreadPoolExecutor(len(logins)) as pool:
            self.assertEqual(set(pool.map(self.status, itertools.repeat(node), logins)), {UNAVAILABLE})
        self.assertEqual([self.status(node, login) for login in logins[:4]], [UNAVAILABLE] * 4)

        with open(path, "w") as file:
            file.write("new\n")

        self.assertEqual(self.status(node, logins[0]), ALLOWED)

    def test_a_service_account_without_its_full_name_is_unavailable_and_logged(self):
        node = self.secured(*self.config(bind_dn="service"))

        self.assertEqual(self.status(node, basic(self.member(), PASSWORD)), UNAVAILABLE)
        self.eventually(lambda: "bind_dn must be a full distinguished name" in node.log())

    def test_a_burst_of_logins_does_not_wait_in_turn_for_a_distant_server(self):
        # With a round trip of 0.5 s, sixteen binds in turn would add 8 s to the last lookup.
        relay = Relay((self.directory.host, self.directory.tls_port), delay_seconds=0.25)
        self.addCleanup(relay.close)
        logins = [basic(self.member(), PASSWORD) for _ in range(16)]
        node = self.secured(*self.config(urls=[f"ldaps://{relay.address}"], cache="60s", timeout="9s"))

        with concurrent.futures.ThreadPoolExecutor(len(logins)) as pool:
            self.assertEqual(set(pool.map(self.status, itertools.repeat(node), logins)), {ALLOWED})

    def test_an_end_time_in_the_past_ends_a_token(self):
        node, name = self.secured(*self.config()), self.member()
        token = self.token(node, name)

        self.directory.change(self.directory.dn(name), "replace", "pwdEndTime: 20200109080706+0530")

        self.eventually(lambda: self.status(node, token) == REFUSED)

    def test_a_token_holds_on_another_node(self):
        nodes = self.cluster(2, *PLAIN, *self.config())
        self.secure(*nodes)
        name = self.member()
        token = self.token(nodes[0], name)
        self.eventually(lambda: self.status(nodes[1], token) == ALLOWED)

        self.directory.disable(name)

        self.eventually(lambda: self.status(nodes[1], token) == REFUSED)

    def test_a_webhook_outlasts_a_restart_and_a_new_password_and_ends_with_its_user(self):
        requests = queue.Queue()

        class Receiver(http.server.BaseHTTPRequestHandler):
            def do_POST(self):  # noqa: N802
                requests.put(self.rfile.read(int(self.headers["Content-Length"])))
                self.wfile.write(b"HTTP/1.1 204 OK\r\nConnection: close\r\n\r\n")

        receiver = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Receiver))
        threading.Thread(target=receiver.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(receiver.shutdown)
        config = self.config(roles={self.directory.dn("shop"): "admin"})
        node, name = self.secured(*config, "--feeds-allowed-hosts", "127.0.0.1"), self.member()
        feed = {"start": "now", "webhook": f"http://127.0.0.1:{receiver.server_port}/", "secret": "whsec_" + "A" * 32}
        self.assertLess(node.http("PUT", "/v1/feeds/hook", feed, self.token(node, name)).status, 300)
        self.directory.set_password(name, "Other-pass2")
        node.restart_after_kill()

        self.redis_as(node, self.admins[node])("SET", "order", "v")

        self.assertIn(b"order", requests.get(timeout=60))
        self.directory.disable(name)
        self.eventually(lambda: "is disabled" in json.dumps(self.admin(node, "GET", "/v1/feeds/hook")))

    def test_wrong_settings_stop_the_start(self):
        for changes, words in (
            ({"urls": None}, "needs security.ldap.urls"),
            ({"roles": None}, "no user could log in"),
            ({"roles": {"shop": ["writer"]}}, "'shop' is not a distinguished name"),
            ({"ca": self.secret("no certificate")}, "security.ldap.ca"),
            ({"bind_password_file": self.secret("\n")}, "is empty"),
            ({"bind_password_file": "missing"}, "security.ldap.bind_password_file"),
        ):
            self.assert_refuses_to_start(self.server(*self.config(**changes)), CONFIG_INVALID, words)
        fips = self.server(*self.config(), "--tls-fips", "required")
        self.assert_refuses_to_start(fips, CONFIG_INVALID, "LDAP does not use the FIPS provider")


if __name__ == "__main__":
    unittest.main()
