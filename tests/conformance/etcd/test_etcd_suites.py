"""The storage tests of Kubernetes and etcd's own `common` tests, on kvstore. `./dev conformance etcd` builds them."""

import os
import re
import unittest

from reference import INSTALLED, output_of

from cluster_support import free_ports
from support import BINARY

# By suite: the tests that are left out, and why.
SKIPPED = {"common": {}, "storage": {}}


class Suites(unittest.TestCase):
    def run_suite(self, name, passed_min):
        variables = {"KVSTORE_BIN": BINARY, "KVSTORE_ETCDCTL": str(INSTALLED / "etcdctl"),
                     "KVSTORE_PEER_PORTS": ",".join(map(str, free_ports(3)))}  # fmt: skip
        skip = "|".join(f"^{test}$" for test in SKIPPED[name]) or "^$"
        said = output_of(INSTALLED / f"{name}.test", "-test.v", "-test.skip", skip, env=os.environ | variables)
        passed = re.findall(r"(?m)^--- PASS: (\w+)", said)
        print(f"{name}: {len(passed)} tests passed, with {said.count(' --- PASS')} cases")
        self.assertEqual(re.findall(r"--- SKIP: (\S+)", said), [])
        self.assertGreaterEqual(len(passed), passed_min)

    def test_common_tests_of_etcd(self):
        self.run_suite("common", 14)

    def test_storage_tests_of_kubernetes(self):
        self.run_suite("storage", 53)


if __name__ == "__main__":
    unittest.main()
