"""Tables take the schemas of zod and pydantic unedited, and judge values as those do. `./dev ci schemas` runs it."""

import json
import os
import subprocess
import unittest

from common.core import BUILD
from external_suites.schemas import PYDANTIC_VERSIONS, SOURCES, ZOD
from harness.server import RedisError
from harness.tables import TableTestCase


class Generated(TableTestCase):
    def setUp(self):
        super().setUp()
        self.store = self.node("one", "--durability", "memory").start()
        self.create_orders(self.store)
        self.redis = self.enterContext(self.store.redis())

    def compare(self, *command):
        cases = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
        for case in cases:
            with self.subTest(case["name"]):
                self.call(self.store, "PATCH", "/v1/tables/orders", {"schema": case["schema"], "no_check": True})
                replies = self.redis.pipeline([["SET", "order:1", json.dumps(value)] for value in case["values"]])
                judged = zip(case["values"], case["verdicts"], replies, strict=True)
                wrong = [(value, reply) for value, valid, reply in judged if valid == isinstance(reply, RedisError)]
                self.assertEqual(len(wrong), 0, str(wrong)[:1000])
        return cases

    def test_zod(self):
        cases = self.compare("node", ZOD / "zod_cases.mjs")

        self.assertEqual([case["name"] for case in cases if set(case["verdicts"]) != {True, False}], [])

    def test_pydantic(self):
        for version in PYDANTIC_VERSIONS:
            cases = self.compare(BUILD / f"pydantic-{version}/bin/python", SOURCES / "pydantic_cases.py")

            self.assertEqual([case["name"] for case in cases if set(case["verdicts"]) != {True, False}], [])

    def test_random_patterns_match_as_in_javascript(self):
        self.compare("node", ZOD / "pattern_cases.mjs", os.environ.get("KVSTORE_SEED", "1"), "1000")


if __name__ == "__main__":
    unittest.main()
