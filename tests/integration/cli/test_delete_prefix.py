"""`kvstore delete --prefix` and `DELETE /v1/keys`."""

import json
import os
import subprocess
import unittest

from harness.feeds import SitesTestCase, brief
from harness.security import SecurityTestCase, grant
from harness.server import BINARY, clean_environment
from harness.tables import TableTestCase


def type_in(line: str) -> str:
    """Runs a printed command line in a shell."""
    script = f'kvstore() {{ "$PROGRAM" "$@"; }}; {line}'
    variables = clean_environment() | {"PROGRAM": str(BINARY), "XDG_CONFIG_HOME": os.devnull}
    return subprocess.run(["bash", "-c", script], env=variables, capture_output=True, text=True, check=True).stdout


class DeletePrefix(SecurityTestCase):
    def delete(self, node, *words, **options):
        return self.command("delete", "--endpoints", f"127.0.0.1:{node.http_port}", *words, **options)

    def test_the_printed_undo_restores_all_types_in_all_shards(self):
        nodes = self.cluster(3)
        made = nodes[0].http("POST", "/v1/keyspaces", {"name": "redis/1", "split_at": ["it's:2", "it's:4"]})
        self.assertEqual(made.status, 201)
        client = self.enterContext(nodes[0].redis())
        client("SELECT", 1)
        self.eventually(lambda: client("MSET", *(word for i in range(5000) for word in (f"it's:{i}", i))))
        client("HSET", "it's:hash", *(word for i in range(2000) for word in (f"field{i}", "v" * 40)))
        client("SET", "it's:ttl", "v", "EX", 1000)
        client("MSET", "it's", "stays", "it's;", "stays")
        client("DEL", "it's:7")
        chosen = ("--keyspace", "redis/1", "--prefix", "it's:")

        self.assertRegex(self.delete(nodes[1], *chosen, "--dry-run"), r"^5001\nNothing was deleted")
        self.assertEqual(client("DBSIZE"), 5003)
        count, undo = self.delete(nodes[2], *chosen).splitlines()

        self.assertEqual((count, client("KEYS", "*")), ("5001", [b"it's", b"it's;"]))
        self.assertIn("5,001 keys back", type_in(undo.removeprefix("To undo: ")))
        self.assertEqual(client("MGET", "it's:7", "it's:3000"), [None, b"3000"])
        self.assertEqual(client("HLEN", "it's:hash"), 2000)
        self.assertGreater(client("TTL", "it's:ttl"), 0)

    def test_slips_delete_nothing(self):
        node = self.node("n1").start()
        client = self.enterContext(node.redis())
        client("MSET", "user:1", "v", "user:", "v")
        for words, advice in (
            (("--prefix", ""), "FLUSHDB"),
            (("--prefix", "--dry-run"), "FLUSHDB"),
            (("--prefix",), "--prefix"),
            ((), "KEY...|--prefix"),
            (("user:1", "--dry-run"), "--dry-run needs --prefix"),
            (("--prefix", "user:", "user:1"), "either keys or one --prefix"),
            (("--prefix", "a", "--prefix", "user:"), "either keys or one --prefix"),
        ):
            self.assertIn(advice, self.delete(node, *words, expect=2))
        self.assertIn("Try --prefix user: --dry-run", self.delete(node, "--prefix", "user:*"))
        for query in ("", "?prefix=", "?prefix", "?dry_run=true"):
            self.assertIn("FLUSHDB", node.http("DELETE", "/v1/keys" + query).json()["detail"])
        for more in ("dryrun=true", "dry-run", "dry_run=yes", "dry_run=0&dry_run=1", "prefix=v", "limit=1", "to=u"):
            self.assertEqual(node.http("DELETE", "/v1/keys?prefix=user:&" + more).status, 400, more)
        for body in ({"dry_run": True}, [{"dry_run": True}]):
            self.assertEqual(node.http("DELETE", "/v1/keys?prefix=user:", body).status, 400, body)
        shell = ("shell", "--endpoints", f"127.0.0.1:{node.http_port}")
        self.assertIn("kvstore delete --prefix", self.command(*shell, stdin="DEL --prefix user:\n", expect=1))
        self.assertEqual(client("DBSIZE"), 2)

    def test_a_write_just_before_the_delete_is_restored_and_a_retry_spares_later_ones(self):
        node = self.node("n1").start()
        self.reach(lambda: node.http("GET", "/v1/cluster/upgrade").json()["done"], "the upgrade of new shards")
        client = self.enterContext(node.redis())
        for number in range(20):
            request = ("DELETE", f"/v1/keys?prefix=%FF{number}:", None, {"Idempotency-Key": str(number)})
            key = b"\xff%d:" % number
            client("SET", key + b"old", "v")
            first = node.http(*request).json()
            client("SET", key + b"new", "v")
            self.assertEqual(node.http(*request).json(), first)
            undone = node.http("POST", "/v1/undo", {"prefix_base64": "/w==", "to": first["undo_to"]}).json()
            self.assertEqual((first["deleted"], undone["back"], client("DBSIZE")), (1, 1, 2 * number + 2))

    def test_it_says_when_there_is_no_undo(self):
        node = self.node("n1").start()
        for name, options in (("ring", {"replication": "quorum"}), ("brief", {"history": "0s"})):
            self.assertEqual(node.http("POST", "/v1/keyspaces", {"name": name, **options}).status, 201)
            for key in ("a:1", "a:2", "b"):
                target = f"/v1/keys/{key}?keyspace={name}"
                self.reach(lambda target=target: node.http("PUT", target, {"value": "v"}).status < 300, "a put")
            chosen = ("--keyspace", name, "--prefix", "a:")
            counted = json.loads(self.delete(node, *chosen, "--dry-run", "-o", "json"))
            self.assertEqual(counted, {"deleted": 2, "dry_run": True})
            self.assertRegex(self.delete(node, *chosen), r"^2\nThis keyspace keeps no history")
            self.assertEqual(node.http("GET", f"/v1/keys?keyspace={name}").json()["count"], 1)

    def test_it_needs_permissions_on_the_whole_prefix_and_is_audited(self):
        node = self.secured()
        self.admin(node, "PUT", "/v1/audit/keyspaces/default", {"level": "writes"})
        self.redis_as(node, self.admins[node])("MSET", "a:1", "v", "a:2", "v")
        users = {
            "part": self.add_user(node, "part", grant("read", "a:"), grant("write", "a:1")),
            "blind": self.add_user(node, "blind", grant("write", "a:"), grant("list", "a:1")),
        }
        for name, query in (("part", ""), ("part", "&dry_run"), ("blind", "&dry_run")):
            self.assertEqual(node.http("DELETE", "/v1/keys?prefix=a:" + query, None, users[name]).status, 403)
        self.assertEqual(self.admin(node, "DELETE", "/v1/keys?prefix=a:&dry_run")["deleted"], 2)
        self.assertEqual(node.http("DELETE", "/v1/keys?prefix=a:", None, users["blind"]).json()["deleted"], 2)

        def range_deletes():
            return [line for line in self.admin(node, "GET", "/v1/audit")["lines"] if "delete range" in str(line)]

        self.reach(range_deletes, "the audit record")
        self.assertEqual(["blind" in str(line) for line in range_deletes()], [True])

    def test_a_user_with_grants_on_the_prefix_restores_collections(self):
        node = self.secured()
        redis = self.redis_as(node, self.admins[node])
        redis.pipeline([("SET", "a:1", "v"), ("HSET", "a:h", "f", "v"), ("RPUSH", "a:l", *["v" * 100] * 1000)])
        owner = self.add_user(node, "owner", grant("read", "a:"), grant("write", "a:"))
        reader = self.add_user(node, "reader", grant("read", "a:"))
        undo = {"prefix": "a:", "to": node.http("DELETE", "/v1/keys?prefix=a:", None, owner).json()["undo_to"]}

        self.assertEqual(node.http("POST", "/v1/undo", undo, reader).status, 403)
        answer = node.http("POST", "/v1/undo", undo, owner)

        self.assertEqual(answer.status, 200, answer.json())
        self.assertEqual([redis("GET", "a:1"), redis("HGET", "a:h", "f"), redis("LLEN", "a:l")], [b"v", b"v", 1000])


class Tables(TableTestCase):
    def test_an_index_follows_the_delete_and_its_undo(self):
        node = self.node("n1").start()
        self.put_orders(node, 2500)
        self.create_orders(node, schema={"type": "object", "required": ["status"]})
        self.create_index(node)
        sql = "SELECT status, total FROM orders WHERE status = 'paid' ORDER BY total"
        before = self.rows(node, sql)

        deleted = self.call(node, "DELETE", "/v1/keys?prefix=order:")

        self.assertEqual((deleted["deleted"], self.rows(node, sql)), (2500, []))
        self.call(node, "POST", "/v1/undo", {"prefix": "order:", "to": deleted["undo_to"]})
        self.assertTrue(before)
        self.assertEqual(self.rows(node, sql), before)


class Changes(SitesTestCase):
    def test_watches_feeds_and_links_get_each_key_and_a_copy_is_refused_whole(self):
        eu, us = self.site("eu"), self.site("us")
        for site in (eu, us):
            site.cli("keyspace", "change", "default", "--split", "auto")
            for key in ("a:2", "a:4"):
                site.call("POST", "/v1/keyspaces/default/split", {"key": key})
        eu.redis("MSET", "a:1", "v", "a:2", "v", "a:3", "v", "a:5", "v")
        us.put("a:1")
        eu.link("copy", us.url, "push", "a:5")
        self.assert_converged(eu, us, "copy", "a:5", {"": "v"})
        eu.call("PUT", "/v1/feeds/changes", {"prefix": "a:", "start": "now"})
        streams = [self.stream(eu, "/v1/watch/a:"), self.read(eu, "changes")]

        refusal = us.node.http("DELETE", "/v1/keys?prefix=a:").json()
        self.assertEqual((refusal["title"], refusal["effect"], len(us.values("a:"))), ("read only", "none", 2))
        self.assertEqual(eu.call("DELETE", "/v1/keys?prefix=a:")["deleted"], 4)

        for stream in streams:
            self.assertEqual(sorted(brief(stream.take(4))), [f"delete a:{number}" for number in (1, 2, 3, 5)])
        self.assert_converged(eu, us, "copy", "a:5", {})


if __name__ == "__main__":
    unittest.main()
