"""The warnings of docs/reference/redis.md against a running server."""

import unittest

from cluster_support import ClusterTestCase
from support import ROOT, RedisError


class RedisPage(ClusterTestCase):
    def test_it_warns_of_lost_increments_while_there_are_no_scripts(self) -> None:
        page = (ROOT / "docs/reference/redis.md").read_text()
        self.assertTrue("django-redis lose concurrent updates" in page, "the page lacks the warning")
        with self.started().redis() as redis:
            self.assertRaises(RedisError, redis, "EVAL", "return 1", 0)


if __name__ == "__main__":
    unittest.main()
