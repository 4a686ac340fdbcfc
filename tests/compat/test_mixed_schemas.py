"""The options of tables that came after 0.3.0 wait for the upgrade, and its tables keep their meaning."""

import json
import pathlib
import unittest

from harness.feeds import Site
from harness.mixed_cluster import MixedClusterTestCase
from harness.released import V0_3_0
from harness.server import BINARY

SUITE = pathlib.Path("/usr/share/json-schema-test-suite/tests/draft7")
BOOLEAN = {"properties": {"on": {"type": "boolean"}}}
NEW = {"pattern": {"schema": {"properties": {"a": {"pattern": "^a"}}}}, "delimiter": {"delimiter": ":"}}


class MixedSchemas(MixedClusterTestCase):
    release = V0_3_0

    def expect_same_verdicts(self, old, ours):
        groups = [group for path in sorted(SUITE.glob("*.json")) for group in json.loads(path.read_text())]
        values = sorted({json.dumps({"v": test["data"]}) for group in groups for test in group["tests"]})
        Site(old).pipeline([["SET", f"suite:{number}", value] for number, value in enumerate(values)])
        Site(old).call("PUT", "/v1/tables/suite", {})
        for schema in (group["schema"] for group in groups):
            definitions = schema.pop("definitions", {}) if isinstance(schema, dict) else {}
            body = {"schema": {"properties": {"v": schema}, "definitions": definitions}}
            answers = [node.http("POST", "/v1/tables/suite/check", body).json() for node in (old, ours)]
            self.assertEqual(*(answer.get("problems") for answer in answers), schema)

    def test_new_options_wait_and_old_tables_keep_their_results(self):
        def values(table):
            return Site(ours).call("POST", "/v1/query", {"table": table, "select": ["on"]})["rows"]

        old, ours, other = self.mixed_cluster(self.released, BINARY, self.released)
        Site(old).pipeline([["HSET", "theirs:1", "on", "true"], ["HSET", "ours:1", "on", "true"]])
        Site(old).call("PUT", "/v1/tables/theirs", {"schema": BOOLEAN})
        Site(ours).call("PUT", "/v1/tables/ours", {"schema": BOOLEAN})
        for name, body in NEW.items():
            refusal = Site(ours).call("PUT", f"/v1/tables/{name}", body, 501)["detail"]
            self.assertRegex(refusal, f"needs cluster version 4 for .*{name}")
        self.assertEqual(len(Site(old).call("GET", "/v1/tables")["tables"]), 2)
        self.expect_same_verdicts(old, ours)
        for node in (old, other):
            self.restart_with(node, BINARY)

        self.cli(ours, "cluster", "upgrade")

        for name, body in NEW.items():
            Site(ours).call("PUT", f"/v1/tables/{name}", body)
        Site(old).call("PUT", "/v1/keys/pattern:1", {"value": '{"a":"b"}'}, 422)
        self.assertEqual(values("theirs") + values("ours"), [{"on": "true"}] * 2)
        Site(ours).call("PATCH", "/v1/tables/theirs", {"schema": BOOLEAN})
        self.assertEqual(values("theirs") + values("ours"), [{"on": True}, {"on": "true"}])


if __name__ == "__main__":
    unittest.main()
