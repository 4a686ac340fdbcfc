"""Watches and feeds rebuild only the patched strings that they deliver."""

import random
import unittest

from harness.feeds import Site, SitesTestCase, brief


class PatchedStrings(SitesTestCase):
    def test_readers_of_other_keys_do_not_meet_the_values(self):
        site = self.site("eu")
        keys = [f"large:{number}" for number in range(13)]
        site.pipeline([("SETRANGE", key, 4_000_000, "v") for key in keys])
        site.call("PUT", "/v1/feeds/small", {"prefix": "small", "start": "now"})
        streams = [self.stream(site, "/v1/watch/small"), self.read(site, "small")]

        # With its values, this revision would be too large for any reader.
        site.pipeline([("MULTI",), ("SET", "a", 1), ("SET", "small", 1), *(("APPEND", key, "x") for key in keys),
                       ("EXEC",)])  # fmt: skip

        for stream in streams:
            self.assertEqual(brief(stream.until(key="small"))[-1], "put small=1")

    def test_each_reader_gets_its_own_values_whole(self):
        nodes = self.cluster(3)
        Site(*nodes).call("POST", "/v1/keyspaces", {"name": "redis/1", "split_at": ["m"], "replication_factor": 1})
        Site(*nodes).settle()
        # Most of them read a shard on another node.
        streams = [
            (prefix, self.stream(Site(node), f"/v1/watch/{prefix}?keyspace=redis%2F1"))
            for node in nodes
            for prefix in ("a", "a1", "b", "z", "")
        ]
        chance, values, history, commands = random.Random(1), {}, [], [("SELECT", 1)]
        for number in range(150):
            key, offset = chance.choice(("a1", "a2", "b", "z")), chance.randrange(5000)
            if key not in values or number % 20 == 0:
                values[key] = chr(ord("A") + number % 26) * 5000
                commands.append(("SET", key, values[key]))
            else:
                values[key] = f"{values[key][:offset]}{number:03}{values[key][offset + 3:]}"
                commands.append(("SETRANGE", key, offset, f"{number:03}"))
            history.append((key, values[key]))

        for begin in range(1, len(commands), 5):
            Site(*nodes).pipeline([commands[0], *commands[begin:begin + 5]])

        for prefix, stream in streams:
            expected = [change for change in history if change[0].startswith(prefix)]
            got = [(event["key"], event["value"]) for event in stream.take(len(expected))]
            self.assertEqual(sorted(got, key=lambda change: change[0]), sorted(expected, key=lambda change: change[0]))


if __name__ == "__main__":
    unittest.main()
