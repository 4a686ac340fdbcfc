"""The storage tests of Kubernetes and etcd's own `common` tests, on kvstore. `./dev conformance etcd` builds them."""

import os
import re
import unittest

from harness.cluster import free_ports
from harness.etcd_peer import INSTALLED, running
from harness.server import BINARY

# The cases that the suites skip by themselves, and why.
SKIPPED = {
    r"TestKVGetStream/.*(ordered_by|descending|revision)": "RangeStream has no other orders or filters, also in etcd",
}


class Suites(unittest.TestCase):
    def run_suite(self, name, passed_min):
        variables = {"KVSTORE_BIN": BINARY, "KVSTORE_ETCDCTL": str(INSTALLED / "etcdctl"),
                     "KVSTORE_PEER_PORTS": ",".join(map(str, free_ports(3)))}  # fmt: skip
        log = INSTALLED / f"{name}.log"
        log.unlink(missing_ok=True)
        with running(log, INSTALLED / f"{name}.test", "-test.v", env=os.environ | variables) as suite:
            code = suite.wait(1200)
        said = log.read_text(errors="replace")
        self.assertEqual((re.findall(r"--- FAIL: (\S+)", said), code), ([], 0), f"see {log}")
        skipped = re.findall(r"--- SKIP: (\S+)", said)
        self.assertEqual([case for case in skipped if not any(re.match(known, case) for known in SKIPPED)], [])
        passed = re.findall(r"(?m)^--- PASS", said)
        print(f"{name}: {len(passed)} tests passed, with {said.count(' --- PASS')} cases; {len(skipped)} were skipped")
        self.assertGreaterEqual(len(passed), passed_min)

    def test_common_tests_of_etcd(self):
        self.run_suite("common", 14)

    def test_storage_tests_of_kubernetes(self):
        self.run_suite("storage", 70)


if __name__ == "__main__":
    unittest.main()
