"""Every type of data arrives unchanged through backup, export, undo, split, feed and link.

A new type of data needs a row in TYPES.
"""

import itertools
import unittest

from harness.backups import moment
from harness.feed_replica import FeedReplica, stored_keys
from harness.feeds import SitesTestCase

FAR_MS = 4_102_444_800_000
BINARY_DATA = bytes(range(256))
KEY = object()  # stands for the key in a command


def elements(count):
    return [b"%d:%b" % (number, BINARY_DATA[number % 200:][:20]) for number in range(count)]


def hash_of(count):
    return [("HSET", KEY, *itertools.chain(*zip(elements(count), reversed(elements(count)), strict=True)))]


def with_field_ttls(count):
    timed = elements(count)[::2]
    return [*hash_of(count), ("HPEXPIREAT", KEY, FAR_MS, "FIELDS", len(timed), *timed)]


def sorted_set_of(count):
    pairs = ((number / 7, member) for number, member in enumerate(elements(count)))
    return [("ZADD", KEY, "-inf", "lowest", *itertools.chain(*pairs)), ("ZPOPMAX", KEY)]


def list_of(count):
    return [("RPUSH", KEY, *elements(count)), ("LPOP", KEY), ("LSET", KEY, 1, "set"), ("LPUSH", KEY, "")]


def stream_of(count):
    return [("XADD", KEY, f"{number + 1}-1", "f", value, value, "v") for number, value in enumerate(elements(count))]


def with_groups(count):
    return [
        *stream_of(count),
        ("XGROUP", "CREATE", KEY, "idle", "$"),
        ("XGROUP", "CREATE", KEY, "busy", 0),
        ("XGROUP", "CREATECONSUMER", KEY, "busy", "waiting"),
        ("XREADGROUP", "GROUP", "busy", "worker", "COUNT", count - 1, "STREAMS", KEY, ">"),
        ("XACK", KEY, "busy", "1-1"),
        ("XDEL", KEY, "2-1"),
    ]


TYPES = {
    "string": [("SET", KEY, "text")],
    "empty-string": [("SET", KEY, "")],
    "binary": [("SET", KEY, BINARY_DATA)],
    "large-string": [("SET", KEY, BINARY_DATA * 1200)],
    "counter": [("INCRBY", KEY, 42)],
    "string-with-ttl": [("SET", KEY, "v", "PXAT", FAR_MS)],
    "bitmap": [("SETBIT", KEY, 7, 1), ("SETBIT", KEY, 100_000, 1)],
    "sparse-hyperloglog": [("PFADD", KEY, *elements(3))],
    "dense-hyperloglog": [("PFADD", KEY, *elements(3000))],
    "geo": [("GEOADD", KEY, 5.12, 52.09, "Utrecht", -70.67, -33.45, "Santiago")],
    "empty-stream": [("XGROUP", "CREATE", KEY, "g", 0, "MKSTREAM")],
    "emptied-stream": [*stream_of(3), ("XTRIM", KEY, "MAXLEN", 0)],
}
for size, count in (("small", 4), ("paged", 300)):
    TYPES |= {
        f"{size}-hash": hash_of(count),
        f"{size}-hash-with-ttl": [*hash_of(count), ("PEXPIREAT", KEY, FAR_MS)],
        f"{size}-hash-with-field-ttls": with_field_ttls(count),
        f"{size}-set": [("SADD", KEY, *elements(count)), ("SREM", KEY, elements(1)[0])],
        f"{size}-sorted-set": sorted_set_of(count),
        f"{size}-list": list_of(count),
        f"{size}-stream": stream_of(count),
        f"{size}-stream-with-groups": with_groups(count),
    }
# Data is written under the first prefix before a backup, feed or link begins, and under the second afterwards.
PREFIXES = ("before:", "later:")
KEYS = [prefix + name for prefix in PREFIXES for name in TYPES]


def write(site, prefix):
    site.pipeline([[prefix + name if word is KEY else word for word in command]
                   for name, commands in TYPES.items() for command in commands])  # fmt: skip


def read_key(client, key, precision_ms):
    def rounded(date_ms):
        return date_ms if date_ms < 0 else round((date_ms - FAR_MS) / precision_ms)

    match kind := client("TYPE", key):
        case "hash":
            words = client("HGETALL", key)
            dates = client("HPEXPIRETIME", key, "FIELDS", len(words) // 2, *words[::2])
            value = sorted(zip(words[::2], words[1::2], map(rounded, dates), strict=True))
        case "set":
            value = sorted(client("SMEMBERS", key))
        case "zset":
            value = client("ZRANGE", key, 0, -1, "WITHSCORES")
        case "list":
            value = client("LRANGE", key, 0, -1)
        case "stream":
            value = client("XINFO", "STREAM", key, "FULL", "COUNT", 0)
        case _:
            value = client("GET", key)
    return kind, rounded(client("PEXPIRETIME", key)), value


def read(site, precision_ms=1):
    with site.node.redis() as client:
        return {key.decode(): read_key(client, key, precision_ms) for key in client("KEYS", "*")}


class EveryType(SitesTestCase):
    def setUp(self):
        super().setUp()
        self.source = self.site("source", "--default-split", "auto")
        # The history then has records of element changes, which must disturb nothing else.
        self.source.call("PUT", "/v1/feeds/recorded", {"collections": "changes"})
        write(self.source, PREFIXES[0])

    def write_more(self, precision_ms=1):
        """Returns: all data of the source."""
        write(self.source, PREFIXES[1])
        written = read(self.source, precision_ms)
        self.assertCountEqual(written, KEYS)
        return written

    def assert_same(self, found, expected):
        self.assertCountEqual(found, expected)
        for key, value in expected.items():
            with self.subTest(key):
                self.assertEqual(found[key], value)

    def test_backup(self):
        place = self.folder / "backups"
        self.source.cli("backup", "init", place)
        self.source.cli("backup", "start")
        self.await_archive()
        written = self.write_more()
        self.await_archive()

        (target := self.site("target")).cli("backup", "restore", "--from", place, "--keyspace", "default")

        self.assert_same(read(target), written)

    def await_archive(self):
        now_ms = float(moment(0.01)) * 1000
        self.reach(lambda: self.source.call("GET", "/v1/admin/backup").get("archived_ms", 0) > now_ms, "the backup")

    def test_export_and_import(self):
        # An export has the time that is left, and not the date.
        hour_ms = 3_600_000
        written = self.write_more(hour_ms)

        (file := self.folder / "export.jsonl").write_text(self.source.cli("export"))
        (target := self.site("target")).cli("import", file)

        self.assert_same(read(target, hour_ms), written)

    def test_undo(self):
        written = self.write_more()
        before = moment()
        self.source.redis("DEL", *(PREFIXES[0] + name for name in TYPES))
        self.source.pipeline([("SET", PREFIXES[1] + name, "mistake") for name in TYPES])

        self.source.cli("undo", "--all", "--to", before, "--until", moment())

        self.assert_same(read(self.source), written)

    def test_split_and_merge(self):
        written = self.write_more()
        bounds = ("before:paged-list", "later:paged-set")

        for change in ("split", "merge"):
            for bound in bounds:
                self.source.cli("shard", change, bound)
            self.assert_same(read(self.source), written)

    def test_feed_of_element_changes(self):
        self.source.call("PUT", "/v1/feeds/all", {"collections": "changes"})
        stream, replica = self.read(self.source, "all"), FeedReplica()
        replica.apply_all(stream.until(type="copied"))
        self.write_more()
        self.source.put("the-end")

        replica.apply_all(stream.until(key="the-end"))

        stored = stored_keys(lambda target: self.source.call("GET", target))
        self.assertEqual(len(stored), len(KEYS) + 1)
        self.assert_same(replica.keys, stored)

    def test_link(self):
        target = self.site("target", "--default-split", "auto")
        target.cli("shard", "split", "later:paged-set")
        self.source.link("all", target.url, "push", "")
        self.source.sync("all")

        written = self.write_more()
        self.source.sync("all")

        self.assert_same(read(target), written)
        self.assertEqual(self.source.differences("all"), {})


if __name__ == "__main__":
    unittest.main()
