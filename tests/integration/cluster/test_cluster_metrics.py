"""Metrics that are added up over the nodes of a cluster."""

import unittest

from harness.cluster import ClusterTestCase, metric


class ClusterMetrics(ClusterTestCase):
    def test_each_write_counts_once(self):
        nodes = self.cluster(3)
        for node in nodes:
            with node.redis() as redis:
                self.eventually(lambda: redis("SET", "a", "1"))
                self.eventually(lambda: redis.pipeline([("MULTI",), ("SET", "a", "2"), ("EXEC",)])[-1] == ["OK"])
                redis.pipeline([("GET", "a"), ("MULTI",), ("GET", "a"), ("EXEC",)])
            self.eventually(lambda: node.http("PUT", "/v1/keys/a", {"value": "3"}).status == 200)
            node.http("POST", "/v1/batch/get", {"keys": ["a"]})
        self.assertEqual([metric(node, "kvstore_storage_operations_total") for node in nodes], [3, 3, 3])


if __name__ == "__main__":
    unittest.main()
