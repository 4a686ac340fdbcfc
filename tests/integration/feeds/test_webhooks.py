"""Webhooks, with a receiver that checks each request with the Standard Webhooks library."""

import base64
import json
import ssl
import unittest

from harness.security import PLAIN, basic, bearer, grant
from harness.webhooks import CLOSE, HANG, SECRET, WebhookTestCase, in_turn
from installing.virtualenvs import make_importable

make_importable("webhooks", ("standardwebhooks==1.4.2",))
from standardwebhooks import Webhook, WebhookVerificationError  # noqa: E402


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
        for secret in (SECRET, new_secret):
            Webhook(secret).verify(receiver.requests[-1].body, receiver.requests[-1].headers)
        self.assertIn("old secret ends", self.eu.cli("feed", "describe", "a").replace("_", " "))

        self.eu.cli("feed", "resume", "a", "--keep-old-secret", "0s")
        self.eu.put("a5")
        self.eventually(lambda: "put a5=v" in receiver.accepted())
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

    def test_the_url_can_be_changed_and_the_unread_changes_go_there(self) -> None:
        old, new = self.receiver(), self.receiver()
        old.answer = lambda _: 404
        self.create("l", old.url)
        self.eu.put("l1")
        self.eu.await_state("feeds/l", "failing", "404")
        refused = self.eu.call("POST", "/v1/feeds/l/resume", {"webhook": "http://localhost:1/"}, 400)
        self.assertIn("feeds.allowed_hosts", refused["detail"])

        self.eu.cli("feed", "resume", "l", "--webhook", new.url)

        self.expect(new, "put l1=v")
        self.assertEqual(new.requests[0].headers["webhook-id"], old.requests[0].headers["webhook-id"])
        self.eu.call("PUT", "/v1/feeds/l", {"prefix": "l", "start": "now", "webhook": new.url, "secret": SECRET})

    def test_an_overloaded_receiver_gets_the_same_request_again(self) -> None:
        receiver = self.receiver()
        receiver.answer = in_turn(502, 504)
        self.create("m", receiver.url)
        self.eu.call("POST", "/v1/feeds/m/pause")
        self.eu.pipeline([("INCR", "m")] * 300)

        self.eu.call("POST", "/v1/feeds/m/resume")

        self.expect(receiver, *(f"put m={number}" for number in range(1, 301)))
        self.assertEqual(len({(each.headers["webhook-id"], each.body) for each in receiver.requests[:3]}), 1)
        self.assertLess(len(receiver.requests), 10)

    def test_retry_after_may_be_a_date(self) -> None:
        receiver = self.receiver()
        receiver.answer = in_turn(429)
        receiver.response_headers = {
            "Date": "Sun, 30 Aug 2015 12:36:00 GMT",
            "Retry-After": "Sun, 30 Aug 2015 12:36:03 GMT",
        }
        self.create("n", receiver.url)

        self.eu.put("n")

        self.expect(receiver, "put n=v")
        self.assertGreater(receiver.requests[1].arrived_at - receiver.requests[0].arrived_at, 2.9)

    def test_status_200_is_a_success_whatever_its_body(self) -> None:
        receiver = self.receiver()
        receiver.answer, receiver.response_body = lambda _: 200, bytes(1_100_000)
        self.create("o", receiver.url)
        self.eu.put("o1")
        self.eventually(lambda: receiver.requests)

        self.eu.put("o2")

        self.expect(receiver, "put o1=v", "put o2=v")

    def test_the_limit_counts_the_json_of_a_copy_and_of_changes(self) -> None:
        for collections in ("whole", "changes"):
            receiver, name, value = self.receiver(), f"p-{collections}", '"' * 4000
            self.eu.pipeline([("SET", f"{name}{number}", value) for number in range(200)])
            self.create(name, receiver.url, start="copy", collections=collections)
            self.eu.call("POST", f"/v1/feeds/{name}/pause")
            fields = [word for number in range(10) for word in (number, value)]
            for number in range(20):
                self.eu.redis("HSET", f"{name}-hash{number}", *fields)

            self.eu.call("POST", f"/v1/feeds/{name}/resume")

            self.eventually(lambda got=receiver: len({each.split("=")[0] for each in got.accepted()}) == 221)
            self.assertLessEqual(max(len(request.body) for request in receiver.requests), 1 << 20)

    def test_the_limit_can_be_set_and_outlasts_a_reset(self) -> None:
        receiver = self.receiver()
        self.eu.pipeline([("SET", f"q{number:02}", "\x01" * 100) for number in range(50)])
        self.create("q", receiver.url, 400, max_body="17MiB")
        self.eu.call("PUT", "/v1/feeds/q", {"max_body": "2KiB"}, 400)
        self.assertEqual(self.create("q", receiver.url, max_body="2KiB")["max_body"], 2048)
        self.create("q", receiver.url, 409, max_body="3KiB")

        self.eu.cli("feed", "reset", "q")

        self.expect(receiver, "clear q", *(f"copy q{number:02}=" + "\x01" * 100 for number in range(50)), "copied")
        self.assertLessEqual(max(len(request.body) for request in receiver.requests), 2048)
        self.assertEqual(len({request.headers["webhook-id"] for request in receiver.requests}), len(receiver.requests))

    def test_after_status_413_the_size_halves_and_stays(self) -> None:
        receiver = self.receiver()
        receiver.answer = lambda request: 413 if len(request.body) > 100_000 else 200
        self.eu.pipeline([("SET", f"r{number:04}", "v" * 500) for number in range(1500)])

        self.create("r", receiver.url, start="copy")

        self.expect(receiver, *(f"copy r{number:04}=" + "v" * 500 for number in range(1500)), "copied")
        statuses = [request.status for request in receiver.requests]
        self.assertLess(len(statuses), 40)
        self.assertLess(statuses.count(413), 5)
        self.eventually(lambda: self.eu.call("GET", "/v1/feeds/r").get("lowered_max_body", 0) > 50_000)

    def test_a_large_transaction_can_come_in_parts_and_counts_only_with_the_last(self) -> None:
        receiver, keys = self.receiver(), [f"s{number:04}" for number in range(2000)]
        receiver.answer = lambda request: 413 if len(request.body) > 100_000 else 200
        self.eu.pipeline([("SET", key, "v") for key in keys])
        self.create("s", receiver.url)
        self.eu.redis("DEL", *keys)
        self.eu.await_state("feeds/s", "failing", "kvstore feed resume s --large-transactions split")

        def accept_parts(request) -> int:
            return 200 if b"s1999" not in request.body else 410 if b"offset" in request.body else 413

        receiver.answer = accept_parts
        self.eu.cli("feed", "resume", "s", "--large-transactions", "split")
        self.eu.await_state("feeds/s", "paused", "410")
        self.assertTrue(receiver.accepted())
        again = self.receiver()
        self.eu.cli("feed", "resume", "s", "--webhook", again.url)

        self.expect(again, *(f"delete {key}" for key in keys))
        parts = [batch for request in again.requests for batch in json.loads(request.body)["batches"]]
        offset = 0
        for part in parts:
            self.assertEqual((part["offset"], part["total"]), (offset, 2000))
            offset += len(part["events"])

    def test_skip_passes_a_single_key_of_a_copy(self) -> None:
        receiver = self.receiver()
        receiver.answer = lambda request: 422 if b"poison" in request.body else 200
        self.eu.redis("MSET", "t1", "v", "t2", "poison", "t3", "v")
        self.create("t", receiver.url, start="copy")

        skipped = self.eventually(lambda: self.eu.node.http("POST", "/v1/feeds/t/skip", None, self.eu.login)
                                  .json().get("first_key"))  # fmt: skip

        self.assertEqual(skipped, "t2")
        self.expect(receiver, "copy t1=v", "copy t3=v", "copied")

    def test_security_names_the_feeds_that_it_stops_and_the_remedies_work(self) -> None:
        receiver, site = self.receiver(), self.site("open", "--feeds-allowed-hosts", "127.0.0.1", *PLAIN)
        site.call("PUT", "/v1/feeds/hook", {"start": "now", "webhook": receiver.url, "secret": SECRET})
        site.call("PUT", "/v1/feeds/plain", {"start": "now"})
        site.enable_security()
        remedies = ("`kvstore feed resume hook` with a login", "`kvstore feed resume plain --reader USER`")

        for words in (("status", "--wait", "1m"), ("require", "--wait", "1m")):
            said = site.cli("security", *words)
            for remedy in remedies:
                self.assertIn(remedy, said)

        site.put("k")
        site.await_state("feeds/hook", "failing", remedies[0])
        self.assertEqual(receiver.requests, [])
        ada = {"name": "ada", "password": "of ada 1234", "roles": [{"role": "reader"}]}
        site.call("POST", "/v1/security/users", ada)
        site.cli("feed", "resume", "hook")
        site.cli("feed", "resume", "plain", "--reader", "ada")
        self.expect(receiver, "put k=v")
        self.assertEqual(self.read(site, "plain", login=basic("ada", "of ada 1234")).batch()[0]["key"], "k")
        self.assertEqual(site.call("GET", "/v1/security")["breaks"], [])

    def test_a_reader_that_may_use_only_the_redis_protocol_is_refused(self) -> None:
        self.eu.redis("ACL", "SETUSER", "cache", "on", ">of cache 1234", "~*", "+get")
        self.eu.add_key("blind", grant("read", "other"))

        refused = self.eu.call("PUT", "/v1/feeds/u", {"reader": "cache"}, 400)

        self.assertIn("only the Redis protocol", refused["detail"])
        self.assertIn("'read'", self.eu.call("PUT", "/v1/feeds/u", {"prefix": "u", "reader": "key:blind"})["warning"])
        self.eu.call("POST", "/v1/feeds/u/resume", {"reader": "cache"}, 400)


if __name__ == "__main__":
    unittest.main()
