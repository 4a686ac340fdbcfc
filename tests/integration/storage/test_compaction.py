"""Compactions that operators ask for hold up neither reads nor a stop."""

import os
import unittest
from concurrent.futures import ThreadPoolExecutor, as_completed

from harness.cluster import ClusterTestCase
from harness.server import OK


class Compaction(ClusterTestCase):
    def test_a_scan_and_a_stop_overtake_many_compactions(self) -> None:
        node = self.started("--lsm-compression", "zstd")
        with node.redis() as client:
            client.pipeline([("SET", key, os.urandom(5000).hex()) for key in range(1000)])

        with ThreadPoolExecutor(40) as pool:
            asked = [pool.submit(node.http, "POST", "/v1/admin/compact") for _ in range(40)]
            self.assertLess(next(as_completed(asked)).result().status, 300)
            self.assertEqual(node.http("GET", "/v1/keys?limit=1").status, 200)
            self.assertEqual(node.terminate(), OK)

        self.assertIn(503, [each.result().status for each in asked if not each.exception()])
        with node.start().redis() as client:
            self.assertEqual(client("DBSIZE"), 1000)


if __name__ == "__main__":
    unittest.main()
