"""The report of ./dev coverage, from llvm-cov's export."""

import unittest

from common.core import ROOT
from testing import coverage

EXPORT = f"""\
SF:{ROOT}/src/raft/log.cc
DA:3,7
DA:4,0
DA:6,0
DA:7,1
DA:9,{2**64 - 1}
end_of_record
SF:{ROOT}/src/raft/internal/vote.h
DA:1,2
end_of_record
SF:{ROOT}/src/kv/node.cc
DA:5,0
end_of_record
""".splitlines()


class Report(unittest.TestCase):
    def test_the_files_of_a_module_count_together(self):
        shares = coverage.shares_of(coverage.parse_lcov(EXPORT), by_file=False)
        self.assertEqual({name: share.percent for name, share in shares.items()}, {"kv": 0, "raft": 50, "total": 42.8})

    def test_missed_lines_are_joined_across_lines_without_code(self):
        missed = coverage.missed_lines(coverage.parse_lcov(EXPORT))
        self.assertEqual(missed.split(), ["src/kv/node.cc:5-5", "src/raft/log.cc:4-6", "src/raft/log.cc:9-9"])

    def test_each_critical_module_exists(self):
        self.assertEqual([name for name in coverage.CRITICAL_MODULES if not (ROOT / "src" / name).is_dir()], [])


if __name__ == "__main__":
    unittest.main()
