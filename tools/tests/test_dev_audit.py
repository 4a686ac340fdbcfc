"""./dev audit reports vulnerable versions, and never calls an unchecked part clean. The advisories are made up."""

import contextlib
import datetime
import io
import json
import unittest
from collections.abc import Callable
from unittest import mock

from common.core import Failure
from releasing import audit
from releasing.audit import Verdict


class Go(unittest.TestCase):
    ADVISORY = {"osv": {"id": "GO-1", "summary": "A loop"}}
    LINE = "net v1: GO-1, fixed in v2: A loop"

    def judge(self, *messages: object, day: int = 2) -> Verdict:
        output = "\n".join(json.dumps(message, indent=2) for message in messages)
        return audit.judge_go(output, "v0.0.0-20260101120000-abc", datetime.date(2026, 1, day))

    def finding(self, **at: str) -> object:
        return {"finding": {"osv": "GO-1", "fixed_version": "v2", "trace": [{"module": "net", "version": "v1", **at}]}}

    def test_a_flaw_that_is_called_is_reported_once(self) -> None:
        verdict = self.judge(self.ADVISORY, self.finding(), self.finding(function="A"), self.finding(function="B"))
        self.assertEqual(verdict, Verdict([self.LINE]))

    def test_a_flaw_that_is_not_called_is_a_note(self) -> None:
        self.assertEqual(self.judge(self.ADVISORY, self.finding()), Verdict(notes=[f"not called: {self.LINE}"]))

    def test_an_old_or_empty_database_is_not_clean(self) -> None:
        self.assertIn("after 2026-01-01", self.judge(self.ADVISORY, day=16).gaps[0])
        self.assertRaises(Failure, self.judge, {"config": {}})


class JavaScript(unittest.TestCase):
    def judge(self, **report: object) -> Verdict:
        with mock.patch.object(audit, "output_of", return_value=json.dumps(report)):
            return audit.attempt(audit.audit_js)

    def test_a_vulnerable_version_is_reported(self) -> None:
        packages = {"a": {"via": ["b"]}, "b": {"via": [{"range": "<2", "url": "GHSA-1", "title": "A loop"}]}}
        self.assertEqual(self.judge(vulnerabilities=packages), Verdict(["b <2: GHSA-1: A loop"]))
        self.assertEqual(self.judge(vulnerabilities={}), Verdict())

    def test_a_refusal_is_not_clean(self) -> None:
        self.assertEqual(self.judge(message="405").gaps, ["npm got no advisories: 405"])


class Python(unittest.TestCase):
    FLAWED = {"name": "a", "version": "1", "vulns": [{"id": "PYSEC-1", "fix_versions": ["2"]}]}
    SOUND = {"name": "a", "version": "2", "vulns": []}

    def judge(self, package: object, control: object = FLAWED) -> Verdict:
        return audit.judge_python(*(json.dumps({"dependencies": [each]}) for each in (package, control)))

    def test_a_vulnerable_version_is_reported(self) -> None:
        self.assertEqual(self.judge(self.FLAWED), Verdict(["a 1: PYSEC-1, fixed in 2"]))
        self.assertEqual(self.judge(self.SOUND), Verdict())

    def test_a_skipped_package_or_an_index_without_advisories_is_not_clean(self) -> None:
        self.assertEqual(self.judge({"name": "a", "skip_reason": "a is unknown"}).gaps, ["a is unknown"])
        self.assertIn("no advisories", self.judge(self.SOUND, control=self.SOUND).gaps[0])


class Debian(unittest.TestCase):
    OFFER = "   libssl3 |   3.0.10-1 | file:/archive bookworm-security/main amd64 Packages\n"

    def test_only_a_version_below_the_security_archive_is_reported(self) -> None:
        self.assertEqual(audit.judge_debian({"libssl3": "3.0.9-1"}, self.OFFER),
                         Verdict(["libssl3 3.0.9-1: bookworm-security has 3.0.10-1"]))
        for version in ("3.0.10-1", "3.0.11-1"):
            self.assertEqual(audit.judge_debian({"libssl3": version}, self.OFFER), Verdict())

    def test_a_missing_archive_or_package_is_not_clean(self) -> None:
        verdict = audit.judge_debian({"libssl3": "4", "own": "1"}, self.OFFER.replace("-security", ""))
        self.assertEqual(verdict.gaps, ["apt's sources lack Debian's security archive", "no archive has own"])

    def test_libraries_outside_packages_are_named(self) -> None:
        outputs = ["a => /lib/a.so (0x1)\nb => /own/b.so (0x2)\nc.so => not found\n", "liba:amd64: /usr/lib/a.so\n"]
        with mock.patch.object(audit, "output_of", side_effect=outputs):
            self.assertEqual(audit.owners_of_libraries("kvstore"), ({"liba:amd64"}, ["/own/b.so", "c.so"]))


class Summary(unittest.TestCase):
    def expect(self, check: Callable[[], Verdict], code: int, text: str) -> None:
        with mock.patch.object(audit, "PARTS", {"first": check, "second": Verdict}):
            with contextlib.redirect_stdout(io.StringIO()) as output:
                self.assertEqual(audit.audit(), code)
        self.assertIn(f"first: {text}", output.getvalue())
        self.assertIn("second: clean", output.getvalue())

    def test_a_finding_fails_the_command(self) -> None:
        self.expect(Verdict, 0, "clean")
        self.expect(lambda: Verdict(["a 1"], ["b"]), 1, "vulnerable\n  found: a 1\n  not checked: b")

    def test_a_missing_or_broken_tool_leaves_its_part_not_checked(self) -> None:
        for tool in ("/no/such/tool", "false", "echo"):
            self.expect(lambda: json.loads(audit.output_of(tool)), 3, "not checked")


if __name__ == "__main__":
    unittest.main()
