"""Indexes that 0.3.0 has written give right results or a warning, and are rebuilt after the upgrade."""

import itertools
import subprocess
import unittest

from harness.feeds import Site
from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_3_0
from harness.server import BINARY
from harness.tables import unusual_rows

OSLO = "select count(*) as n from rows where city = 'Oslo'"
CAST = "select count(cast(city as number)) as n from rows where city = 'Oslo'"
# The second has each shard on one node, so a query has to ask the others.
COPIED, SPREAD = "default", "redis/1"


class MixedIndexes(MixedClusterTestCase):
    release = V0_3_0

    def write(self, node, database, prefixes):
        rows = (commands for prefix in prefixes for commands in unusual_rows(prefix).values())
        Site(node).pipeline([["SELECT", database], *itertools.chain(*rows), ["SELECT", 0]])

    def count(self, node, keyspace, sql=OSLO, **options):
        """Returns: the count, and the warnings as one text."""
        page = Site(node).call("POST", f"/v1/query?keyspace={keyspace}", {"sql": sql, "require_index": True, **options})
        return page["rows"][0]["n"], " ".join(page.get("warnings", []))

    def verify(self, node, program):
        Site(node).call("POST", "/v1/admin/save")
        node.terminate()
        subprocess.run([program, "verify-data", node.data_dir], check=True, capture_output=True)

    def test_they_are_rebuilt_once_the_upgrade_is_finalized(self):
        old, ours, other = self.mixed_cluster(self.released, BINARY, self.released)
        Site(old).call("POST", "/v1/keyspaces", {"name": SPREAD, "replication_factor": 1, "split_at": ["b", "c"]})
        self.write(old, 0, ["a", *(f"b{i}" for i in range(99))])
        self.write(old, 1, "abc")
        for keyspace in (COPIED, SPREAD):
            self.cli(old, "table", "create", "rows", "--all", "--keyspace", keyspace)
            self.cli(old, "index", "create", "rows", "by_city", "city", "--wait", "--keyspace", keyspace)

        self.assertEqual(self.count(old, COPIED), (100, ""))
        self.assertIn("fields are null: 500", self.cli(old, "query", "select count(city) from rows"))
        self.assertGreaterEqual(self.count(old, SPREAD)[0], 3)
        self.assertEqual(self.count(ours, COPIED, to="b"), (6, ""))
        for keyspace in (COPIED, SPREAD):
            self.assertIn("cluster upgrade", self.count(ours, keyspace)[1])
        for sql in (CAST, "select distinct city from rows", "select lower(city) from rows", f"{OSLO} offset 1"):
            self.assertIn("cluster version 4", Site(ours).call("POST", "/v1/query", {"sql": sql}, 501)["detail"])
        self.verify(ours, self.released)
        ours.start()
        for node in (old, other):
            self.restart_with(node, BINARY)

        self.cli(ours, "cluster", "upgrade")

        def is_complete(node, keyspace, expected):
            count, warnings = self.count(node, keyspace)
            self.assertTrue(count == expected or warnings, count)
            return not warnings

        for case in itertools.product(self.nodes, ((COPIED, 600), (SPREAD, 18))):
            self.reach(lambda case=case: is_complete(case[0], *case[1]), "a complete result")
        self.eventually(lambda: Site(old).call("GET", "/v1/tables/rows/indexes/by_city")["state"] == "ready")
        self.assertIn("null in 18 rows", self.count(old, SPREAD, CAST)[1])
        self.verify(old, BINARY)


if __name__ == "__main__":
    unittest.main()
