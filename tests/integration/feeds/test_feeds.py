"""Change feeds with real processes: over HTTP, gRPC and the command line, and with logins."""

import base64
import concurrent.futures
import json
import unittest
import zipfile

import grpc  # type: ignore[import]
from harness.feeds import Site, SitesTestCase, acknowledge, brief
from harness.grpc_client import Grpc, error_of, name_of
from harness.security import bearer, grant

MEBIBYTE = 1 << 20


class Feeds(SitesTestCase):
    """Each test has a feed and a prefix or keyspace of its own."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.eu = cls.shared_site("eu")

    def create(self, name: str, **options: object) -> None:
        self.eu.call("PUT", f"/v1/feeds/{name}", options if "keyspace" in options else {"prefix": name, **options})

    def test_a_copy_comes_first_and_a_new_reader_continues_behind_the_acknowledgement(self) -> None:
        self.eu.redis("MSET", "a1", "old", "a2", "old", "outside", "x")
        self.create("a")
        self.eu.pipeline([("SET", "a1", "new"), ("SET", "outside", "y"), ("DEL", "a2")])

        first = self.read(self.eu, "a")
        self.assertEqual(brief(first.take(5)), ["copy a1=old", "copy a2=old", "copied", "put a1=new", "delete a2"])
        acknowledge(self.eu, "a", first)
        self.eu.put("a3")
        self.assertEqual(brief(first.batch()), ["put a3=v"])
        second = self.read(self.eu, "a")

        self.assertGreater(second.ready["epoch"], first.ready["epoch"])
        self.assertEqual(brief(second.batch()), ["put a3=v"])
        self.assertIn("another reader", first.end()["detail"])
        acknowledge(self.eu, "a", first, status=409)
        self.eu.put("a4")
        self.assertEqual(brief(self.read(self.eu, "a", f"?position={second.position}").batch()), ["put a4=v"])

    def test_a_reader_that_reconnects_keeps_its_epoch_and_does_not_take_the_feed_back(self) -> None:
        self.eu.call("PUT", "/v1/feeds/again", {"prefix": "again", "start": "now"})
        first = self.read(self.eu, "again")
        epoch = first.ready["epoch"]
        first.close()

        self.assertEqual(self.read(self.eu, "again", f"?epoch={epoch}").ready["epoch"], epoch)
        acknowledge(self.eu, "again", first)
        other = self.read(self.eu, "again")

        refusal = self.eu.call("GET", f"/v1/feeds/again/events?epoch={epoch}", status=409)
        self.assertIn("another reader", refusal["detail"])
        self.eu.put("again1")
        self.assertEqual(brief(other.batch()), ["put again1=v"])
        self.eu.call("DELETE", "/v1/feeds/again")
        self.eu.call("PUT", "/v1/feeds/again", {"prefix": "again"})
        self.assertGreater(self.read(self.eu, "again").ready["epoch"], other.ready["epoch"])

    def test_grpc_has_the_same_events_and_epochs(self) -> None:
        client = Grpc(self.eu.node.grpc_port)
        self.addCleanup(client.channel.close)
        self.eu.put("b1")
        client.Invoke(operation="createFeed", fields_json=json.dumps({"name": "b", "prefix": "b"}))
        self.eu.redis("MSET", "b2", "x", "b3", "y")

        first, events = client.Read(name="b"), []
        epoch = next(first).epoch
        while len(events) < 4:
            events += (response := next(first)).events
        done = {"name": "b", "epoch": epoch, "position": response.position}
        client.Acknowledge(**done)
        second = client.Read(name="b")
        self.addCleanup(second.cancel)
        self.assertGreater(next(second).epoch, epoch)

        self.assertEqual(
            [(name_of(event, "kind"), event.record.key, event.record.value) for event in events],
            [("KIND_COPY", b"b1", b"v"), ("KIND_COPIED", b"", b""),
             ("KIND_PUT", b"b2", b"x"), ("KIND_PUT", b"b3", b"y")],
        )  # fmt: skip
        self.assertEqual([(event.more, event.site) for event in events[2:]], [(True, "eu"), (False, "eu")])
        resumed = client.Read(name="b", epoch=epoch)
        for stale in (lambda: next(first), lambda: client.Acknowledge(**done), lambda: next(resumed)):
            with self.assertRaises(grpc.RpcError) as caught:
                stale()
            self.assertEqual(name_of(error_of(caught.exception), "reason"), "REASON_CONFLICT")
        self.eu.redis("DEL", "b1")
        self.assertEqual([name_of(event, "kind") for event in next(second).events], ["KIND_DELETE"])

    def test_the_command_acknowledges_what_it_has_printed(self) -> None:
        def read(count: int) -> list[str]:
            return brief([json.loads(line) for line in self.eu.cli("feed", "read", "c", "--count", count).splitlines()])

        self.eu.put("c1")
        self.eu.cli("feed", "create", "c", "--prefix", "c")
        self.assertEqual(read(2), ["copy c1=v", "copied"])
        self.eu.put("c2")
        self.eu.put("c3")
        self.eu.cli("feed", "skip", "c")
        self.assertEqual(read(1), ["put c3=v"])

        self.eu.cli("feed", "pause", "c")
        self.assertRegex(self.eu.cli("feed", "list"), r"\nc +paused +default +c ")
        self.assertIn("kvstore feed resume c", self.eu.call("GET", "/v1/feeds/c/events", status=409)["detail"])
        self.eu.put("c4")
        self.eu.cli("feed", "resume", "c")
        self.assertEqual(read(1), ["put c4=v"])
        self.eu.cli("feed", "drop", "c")
        self.eu.call("GET", "/v1/feeds/c/events", status=404)

    def test_events_equal_those_of_a_watch(self) -> None:
        self.create("d", start="now")
        watch, feed = self.stream(self.eu, "/v1/watch/d"), self.read(self.eu, "d")
        lease = self.eu.call("POST", "/v1/leases", {"ttl_seconds": 600})["lease"]

        self.eu.call("PUT", "/v1/keys/d-leased", {"value": "v", "lease": lease})
        self.eu.call("DELETE", f"/v1/leases/{lease}")
        self.eu.pipeline([
            ("SET", "d1", 'é"\n'), ("SET", b"d\xff", b"\x00\xfe"), ("MSET", "d1", "", "d2", "2"), ("INCR", "d2"),
            ("HSET", "d-hash", "f", "v"), ("RPUSH", "d-list", "x", "y"), ("RENAME", "d2", "d3"), ("DEL", "d1"),
            ("SET", "d-long", "v", "EX", 1000), ("SET", "d-short", "v", "PX", 200),
        ])  # fmt: skip

        watched, fed = (stream.until(type="expire", key="d-short") for stream in (watch, feed))
        for event in (*watched, *fed):
            event.pop("ttl_seconds", None)  # It depends on when the event is sent.
        self.assertEqual({event.pop("site") for event in fed}, {"eu"})
        self.assertEqual(len({(event.get("key"), event.pop("version")) for event in fed}), len(fed))
        self.assertEqual(fed, [{name: event[name] for name in event if name != "version"} for event in watched])

    def test_whole_collections_have_their_elements_as_of_the_event(self) -> None:
        self.create("e", start="now", collections="whole")
        self.eu.redis("HSET", "e", "f", "1")
        self.eu.redis("HSET", "e", "f", "2")
        self.eu.redis("HSET", "e", "large", "x" * MEBIBYTE)

        first, second, third = self.read(self.eu, "e").take(3)

        self.assertEqual([first["items"], second["items"]], [[{"name": "f", "value": value}] for value in "12"])
        self.assertEqual((third["length"], third["items_omitted"]), (2, True))

    def test_a_reader_that_stays_away_beyond_the_hold_is_told_and_gets_a_new_copy(self) -> None:
        self.create("f", start="now", hold="1s")
        old = self.read(self.eu, "f")
        old.close()
        self.eu.put("f1")

        self.eu.await_state("feeds/f", "lost", "hold of 1s")
        self.assertIn("kvstore feed reset f", self.eu.call("GET", "/v1/feeds/f/events", status=410)["detail"])
        self.eventually(lambda: self.eu.metric('kvstore_feed_state{feed="f",state="lost"}') == 1)
        self.eu.cli("feed", "reset", "f")

        self.assertEqual(brief(self.read(self.eu, "f").take(3)), ["clear f", "copy f1=v", "copied"])
        self.eu.call("GET", f"/v1/feeds/f/events?position={old.position}", status=410)

    def test_a_flush_is_one_event_or_a_delete_of_each_key(self) -> None:
        self.eu.pipeline([("SELECT", 1), ("MSET", "x", "1", "y", "2")])
        self.create("g-plain", keyspace="redis/1", start="now")
        self.create("g-expanded", keyspace="redis/1", start="now", expand_clear=True)

        self.eu.pipeline([("SELECT", 1), ("FLUSHDB",), ("SET", "x", "3")])

        self.assertEqual(brief(self.read(self.eu, "g-plain").take(2)), ["clear", "put x=3"])
        for stream in (self.read(self.eu, "g-expanded"), self.read(self.eu, "g-plain", "?expand_clear=true")):
            self.assertEqual(brief(stream.take(3)), ["delete x", "delete y", "put x=3"])

    def test_a_delete_of_very_many_small_keys_arrives_in_pieces(self) -> None:
        site, keys = self.site("many"), [f"k{number:06}" for number in range(101_000)]
        for at in range(0, len(keys), 1000):
            site.redis("MSET", *(word for key in keys[at:at + 1000] for word in (key, "")))
        site.call("PUT", "/v1/feeds/many", {"start": "now"})
        client = Grpc(site.node.grpc_port)
        self.addCleanup(client.channel.close)

        client.DeleteRange(range={"prefix": b"k"})

        stream = self.read(site, "many")
        events = stream.batch()
        self.assertLess(len(events), 10_000)
        self.assertEqual(brief(events + stream.take(len(keys) - len(events))), [f"delete {key}" for key in keys])

    def test_a_delete_that_ends_a_watch_arrives_in_pieces(self) -> None:
        keys = [f"h{number:04}".ljust(32 << 10, "x") for number in range(1600)]  # 50 MiB
        self.eu.pipeline([("SELECT", 2), *(("SET", key, "v") for key in keys)])
        self.create("h", keyspace="redis/2", start="now")
        watch = self.stream(self.eu, "/v1/watch/?keyspace=redis/2")

        client = Grpc(self.eu.node.grpc_port)
        self.addCleanup(client.channel.close)
        client.DeleteRange(call={"keyspace": "redis/2"}, range={"prefix": b"h"})
        self.eu.put("last", keyspace="redis/2")

        watch.end()
        events = self.read(self.eu, "h").until(key="last")
        self.assertTrue(brief(events) == [*(f"delete {key}" for key in keys), "put last=v"], len(events))
        self.eu.call("DELETE", "/v1/keyspaces/redis%2F2")
        self.eu.await_state("feeds/h", "lost")

    def test_erase_waits_for_a_feed_and_names_it(self) -> None:
        site = self.site("own")
        site.put("person:1", "Ada")
        for name in ("person", "other"):
            site.call("PUT", f"/v1/feeds/{name}", {"prefix": name, "start": "now"})

        with concurrent.futures.ThreadPoolExecutor() as pool:
            erasure = pool.submit(site.cli, "erase", "--prefix", "person:1")
            # An erasure that does not wait drops the history after one second.
            self.eventually(lambda: erasure.done() or site.call("GET", "/v1/feeds/person")["lag_seconds"] > 2)
            self.assertFalse(erasure.done())
            stream = self.read(site, "person")
            self.assertEqual(brief(stream.batch()), ["delete person:1"])
            acknowledge(site, "person", stream)

        self.assertRegex(erasure.result(), r"feeds +person may have delivered")
        self.assertEqual([feed["state"] for feed in site.call("GET", "/v1/feeds")["feeds"]], ["active", "active"])

    def test_metrics_show_the_lag_until_the_reader_has_caught_up(self) -> None:
        def metric(name: str) -> float | None:
            return self.eu.metric(f'kvstore_feed_{name}{{feed="i"}}')

        self.create("i", start="now", hold="1h")
        self.eu.redis("MSET", "i1", "v", "i2", "v")
        self.eventually(lambda: metric("lag_seconds"))
        stream = self.read(self.eu, "i")
        stream.take(2)
        acknowledge(self.eu, "i", stream)

        self.eventually(lambda: metric("lag_seconds") == 0)
        self.assertEqual([metric(name) for name in ("events_total", "hold_seconds", "held_bytes")], [2, 3600, 0])
        self.eu.call("DELETE", "/v1/feeds/i")
        self.eventually(lambda: metric("lag_seconds") is None)

    def test_bad_definitions_and_positions_are_refused(self) -> None:
        self.create("j")
        self.create("j")
        self.eu.call("POST", "/v1/keyspaces", {"name": "forgetful", "history": "0s"})
        for name, options, status in (
            ("j", {"prefix": "other"}, 409), ("-j", {}, 400), ("k", {"start": "later"}, 400),
            ("k", {"hold": "soon"}, 400), ("k", {"hold_bytes": "1"}, 400), ("k", {"keyspace": "missing"}, 404),
            ("k", {"keyspace": "forgetful"}, 400), ("k", {"prefx": "k"}, 400),
        ):  # fmt: skip
            with self.subTest(name=name, **options):
                self.eu.call("PUT", f"/v1/feeds/{name}", options, status)
        self.eu.call("GET", "/v1/feeds/j/events?position=nonsense", status=400)


class FeedOfACluster(SitesTestCase):
    def test_a_killed_leader_loses_no_change_and_no_acknowledgement(self) -> None:
        site = Site(*self.cluster(3, "--cores", "1"))
        site.call("PUT", "/v1/feeds/all", {"start": "now"})
        stream = self.read(site, "all")
        site.put("acknowledged")
        stream.batch()
        acknowledge(site, "all", stream)
        site.pipeline([("INCR", "count")] * 50)

        (killed := site.leader("default")).kill()
        site.settle()
        site.pipeline([("INCR", "count")] * 50)
        killed.start()
        site.system_leader().kill()
        site.settle()

        events = self.read(site, "all").until(value="100")
        self.assertEqual(brief(events), [f"put count={number}" for number in range(1, 101)])


class FeedsWithLogins(SitesTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.eu = cls.shared_site("eu", "--feeds-allowed-hosts", "127.0.0.1", "--log-level", "debug", secured=True)

    def login(self, name: str, *grants: dict[str, object]) -> dict[str, str]:
        return bearer(self.eu.add_key(name, *grants))

    def test_managing_a_feed_needs_operate_and_read_on_its_prefix(self) -> None:
        operator = self.login("operator", {"verbs": ["operate"]}, grant("read", "a:"))
        reader = self.login("only-reader", grant("read"))
        self.eu.call("PUT", "/v1/feeds/everything", {})

        self.eu.call("PUT", "/v1/feeds/a", {"prefix": "a:"}, 401, {})
        self.eu.call("PUT", "/v1/feeds/a", {"prefix": "a:"}, 403, reader)
        self.eu.call("PUT", "/v1/feeds/a", {"prefix": "a"}, 403, operator)
        self.eu.call("PUT", "/v1/feeds/a", {"prefix": "a:"}, login=operator)

        self.eu.call("GET", "/v1/feeds", None, 403, reader)
        for login in (operator, reader):
            self.eu.call("DELETE", "/v1/feeds/everything", None, 403, login)
            for action in ("pause", "resume", "skip", "reset"):
                self.eu.call("POST", f"/v1/feeds/everything/{action}", None, 403, login)

    def test_only_its_reader_reads_a_feed_and_only_while_it_may_read_the_keys(self) -> None:
        reader, other = (self.login(name, grant("read", "b:")) for name in ("reader", "other"))
        self.eu.call("PUT", "/v1/feeds/b", {"prefix": "b:", "start": "now", "reader": "key:reader"})
        stream = self.read(self.eu, "b", login=reader)

        for login in (other, self.eu.login):
            self.eu.call("GET", "/v1/feeds/b/events", None, 403, login)
            acknowledge(self.eu, "b", stream, 403, login)
        self.eu.call("GET", "/v1/feeds/b", None, 403, other)
        self.eu.call("GET", "/v1/feeds/b", login=reader)
        self.eu.put("b:1")
        self.assertEqual(brief(stream.batch()), ["put b:1=v"])
        acknowledge(self.eu, "b", stream, login=reader)

        self.eu.call("PUT", "/v1/security/roles/of-reader", {"grants": [grant("read", "elsewhere")]})
        self.eu.put("b:2")
        self.assertEqual(stream.end()["status"], 403)
        self.eu.cli("feed", "resume", "b", "--reader", "key:other")
        self.assertEqual(brief(self.read(self.eu, "b", login=other).batch()), ["put b:2=v"])

    def test_a_reader_must_exist(self) -> None:
        self.eu.add_key("known", grant("read"))
        self.eu.call("PUT", "/v1/feeds/typo", {"reader": "jwt:anyone"})

        for reader in ("known", "key:unknown", "jwt:"):
            self.assertIn("key:NAME", self.eu.call("PUT", "/v1/feeds/new", {"reader": reader}, 400)["detail"])
            self.eu.call("POST", "/v1/feeds/typo/resume", {"reader": reader}, 400)

        self.assertEqual(self.eu.call("POST", "/v1/feeds/typo/resume", {"reader": "admin"})["reader"], "admin")

    def test_a_secret_file_must_be_private(self) -> None:
        secret = self.folder / "secret"
        secret.write_text("whsec_" + "A" * 44)
        secret.chmod(0o644)

        for words in (("feed", "resume", "f", "--secret-file"), ("link", "resume", "l", "--remote-api-key-file")):
            self.assertIn("chmod o-r", self.eu.cli(*words, secret, expect=2))

    def test_a_user_who_may_not_know_the_keyspace_finds_no_feed(self) -> None:
        site = self.site("hidden", secured=True)
        stranger = bearer(site.add_key("stranger", grant("read", keyspace="other")))
        unknown = site.call("GET", "/v1/feeds/f/events", status=404, login=stranger)

        site.call("PUT", "/v1/feeds/f", {})

        self.assertEqual(site.call("GET", "/v1/feeds/f/events", status=404, login=stranger), unknown)

    def test_secrets_are_in_no_response_log_audit_record_or_bundle(self) -> None:
        us = self.site("us", secured=True)
        secrets = {
            "first": "first-secret-of-the-hook", "second": "second-secret-of-the-hook", "token": "token-in-the-url",
            "key": us.add_key("eu", grant("read link", "c:")), "wrong": "a-key-that-the-remote-site-refuses",
        }  # fmt: skip
        for name in ("first", "second"):
            secrets[f"decoded {name}"], secrets[name] = secrets[name], base64.b64encode(secrets[name].encode()).decode()
        for name, secret in secrets.items():
            (self.folder / name).touch(0o600)
            (self.folder / name).write_text(secret + "\n")
        self.eu.put("c:1")
        # The other site refuses this request, so the feed has an error to show.
        url = f"{us.url}/{secrets['token']}?t={secrets['token']}"

        said = [self.eu.cli("feed", "create", "c", "--webhook", url, "--secret-file", self.folder / "first")]
        said.append(self.eu.cli("feed", "resume", "c", "--secret-file", self.folder / "second"))
        said.append(self.eu.cli("link", "create", "c", "--to", us.url, "--direction", "both", "--prefix", "c:",
                                "--remote-api-key-file", self.folder / "key"))  # fmt: skip
        said.append(self.eu.cli("link", "resume", "c", "--remote-api-key-file", self.folder / "wrong"))
        said += [str(self.eu.await_state("feeds/c", "failing")), str(self.eu.await_state("links/c", "retrying"))]
        self.eu.cli("debug", "zip", self.folder / "bundle.zip", "--interval", "10ms")

        with zipfile.ZipFile(self.folder / "bundle.zip") as bundle:
            texts = {name: bundle.read(name).decode(errors="replace") for name in bundle.namelist()}
        texts["responses"] = "".join(said)
        for site in (self.eu, us):
            texts[f"log of {site.node.name}"] = site.node.log()
            for target in ("/v1/feeds", "/v1/links", "/v1/audit", "/metrics"):
                texts[site.node.name + target] = site.node.http("GET", target, None, site.login).data.decode()
        for action in ("PUT /v1/feeds/c", "POST /v1/feeds/c/resume", "PUT /v1/links/c", "POST /v1/links/c/resume"):
            self.assertIn(action, texts["eu/v1/audit"])
        self.assertEqual([(place, name) for place in texts for name in secrets if secrets[name] in texts[place]], [])


if __name__ == "__main__":
    unittest.main()
