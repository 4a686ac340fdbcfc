"""A large trim is one change, although the server deletes its pages in many steps."""

import unittest

from harness.feeds import Site, SitesTestCase, TwoSitesTestCase
from harness.server import encode_command

FILL = "for i = 1, 12000 do redis.call('ZADD', KEYS[1], i, 'member' .. i) end"
# It keeps too many members for a new index, so the old one is cleaned in about ten steps.
TRIM = ("ZREMRANGEBYRANK", "a", 2100, -1)
TRIMMED_BYTES_MAX = 150_000


def is_clean(redis):
    return redis("MEMORY", "USAGE", "a") < TRIMMED_BYTES_MAX


def puts_of(events):
    return [event["key"] for event in events if event["type"] == "put" and not event.get("incomplete")]


class InACluster(SitesTestCase):
    def setUp(self):
        super().setUp()
        self.all = Site(*self.cluster(3))
        self.all.call("POST", "/v1/keyspaces", {"name": "redis/1", "split_at": ["m"]})
        self.all.settle()
        self.redis = self.client()

    def client(self):
        leader = self.all.leader("redis/1")
        redis = self.enterContext(next(node for node in self.all.nodes if node is not leader).redis())
        redis("SELECT", 1)
        return redis

    def watch_during_steps(self, clients):
        def has_watched_in_time():
            self.redis("EVAL", FILL, 1, "a")
            self.redis(*TRIM)
            for client in clients:
                client.send_raw(encode_command("UNWATCH") + encode_command("WATCH", "a"))
            self.assertEqual([[client.read(), client.read()] for client in clients], [["OK", "OK"]] * len(clients))
            return not is_clean(self.redis)

        self.reach(has_watched_in_time, "a WATCH before the last step")

    def test_only_a_client_s_write_fails_a_transaction(self):
        # A plain command, a program, each of them across shards, and a WATCH of another database.
        transactions = [(1, ("SET", "b", 1)), (1, ("HSET", "c", 1, 1)), (1, ("SET", "y", 1)), (1, ("HSET", "z", 1, 1)),
                        (0, ("SET", "b", 1))]  # fmt: skip
        clients = [self.client() for _ in transactions]
        for writes in ([], [("EXPIRE", "a", 900), ("PERSIST", "a")], [("ZINCRBY", "a", 1, "member1")]):
            with self.subTest(writes):
                self.watch_during_steps(clients)
                self.redis.pipeline(writes)
                self.eventually(lambda: is_clean(self.redis))

                replies = [
                    client.pipeline([("SELECT", database), ("MULTI",), write, ("EXEC",), ("SELECT", 1)])[3]
                    for client, (database, write) in zip(clients, transactions, strict=True)
                ]

                self.assertEqual([reply and type(reply) for reply in replies], [None if writes else list] * 5)

    def test_watches_feeds_and_caches_get_one_change(self):
        self.redis("EVAL", FILL, 1, "a")
        streams = [self.stream(self.all, "/v1/watch/?keyspace=redis%2F1")]
        for form in ("none", "changes"):
            options = {"collections": form} if form != "none" else {}
            self.all.call("PUT", f"/v1/feeds/{form}", {"keyspace": "redis/1", "start": "now", **options})
            streams.append(self.read(self.all, form))
        invalidations = self.client()
        receiver = invalidations("CLIENT", "ID")
        invalidations("SUBSCRIBE", "__redis__:invalidate")
        self.client()("CLIENT", "TRACKING", "ON", "REDIRECT", receiver, "BCAST")

        self.redis(*TRIM)
        self.eventually(lambda: is_clean(self.redis))
        self.redis("SET", "end", "end")

        for stream in streams:
            self.assertEqual(puts_of(stream.until(key="end")), ["a", "end"])
        keys = []
        while b"end" not in keys:
            keys += invalidations.read()[-1]
        self.assertEqual(keys, [b"a", b"end"])


class OverALink(TwoSitesTestCase):
    def test_the_copy_loses_its_pages_too_and_shows_one_change(self):
        eu, us = self.connect("push")
        eu.redis("EVAL", FILL, 1, "a")
        eu.sync("all")
        streams = [self.stream(site, "/v1/watch/") for site in (eu, us)]

        eu.redis(*TRIM)
        self.eventually(lambda: is_clean(us.redis))
        eu.redis("SET", "end", "end")

        for stream in streams:
            self.assertEqual(puts_of(stream.until(key="end")), ["a", "end"])


if __name__ == "__main__":
    unittest.main()
