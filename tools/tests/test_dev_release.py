"""The changelog, and the version number in every place that states it."""

import argparse
import contextlib
import io
import json
import pathlib
import re
import tempfile
import unittest

from building import scaffold
from common.core import ROOT, Failure, source_files
from releasing import changelog

NUMBER = r"(\d+\.\d+\.\d+)"
IMAGE = rf"(?:kvstore|\$REGISTRY)/(?:kvstore|operator):{NUMBER}"
# Files, and a pattern that finds the version in each of them at least once.
PLACES = {
    "clients/go/client.go": rf'const Version = "{NUMBER}"',
    "clients/go/README.md": rf"(?:go-|go[@/]v){NUMBER}",
    "clients/js/src/version.ts": rf'VERSION = "{NUMBER}"',
    "clients/js/README.md": rf"client-(?:js-v)?{NUMBER}",
    "clients/python/src/kvstore/_version.py": rf'__version__ = "{NUMBER}"',
    "clients/python/README.md": rf"kvstore_client-{NUMBER}",
    "k8s/helm/kvstore/Chart.yaml": rf'(?m)^(?:version: |appVersion: "){NUMBER}',
    "k8s/manifests/*.yaml": rf'app.kubernetes.io/version: "{NUMBER}"',
    "k8s/operator/deploy/operator.yaml": IMAGE,
    "tests/kubernetes/rig_case.py": IMAGE,
}


class Version(unittest.TestCase):
    def test_clients_chart_and_manifests_have_the_version_of_the_server(self):
        for files, pattern in PLACES.items():
            with self.subTest(files=files):
                found = {number for path in ROOT.glob(files) for number in re.findall(pattern, path.read_text())}
                self.assertEqual({changelog.version()}, found)

    def test_the_npm_packages_and_their_lock_files_have_it(self):
        for folder in ("clients/js", "connectors/graphql"):
            package, lock = (json.loads((ROOT / f"{folder}/package{end}.json").read_text()) for end in ("", "-lock"))
            found = {package["version"], lock["version"], lock["packages"][""]["version"]}
            self.assertEqual({changelog.version()}, found, folder)

    def test_every_image_tag_has_it(self):
        names = source_files(".md", ".yaml", ".yml", ".py", ".tf", "Dockerfile")
        tags = [(name, tag) for name in names for tag in re.findall(IMAGE, (ROOT / name).read_text())]
        self.assertGreater(len(tags), 5)
        self.assertEqual([], [(name, tag) for name, tag in tags if tag != changelog.version()])

    def test_it_is_the_newest_in_the_changelog_and_new_notes_go_there(self):
        self.assertEqual(changelog.version(), re.findall(rf"(?m)^## {NUMBER}", changelog.changelog())[0])
        self.assertEqual([f"changes/{changelog.version()}/fixes/a-b.md"], list(scaffold.new_change(["fixes", "A b"])))


class Changelog(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.printed = self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def write(self, name, text="# Title\n\nText.\n"):
        path = self.root / "changes" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def release(self, check=False):
        return changelog.dispatch(argparse.Namespace(check=check), self.root)

    def test_lists_the_newest_version_first_and_required_steps_first(self):
        self.write("0.9.0/commit", "abc1234\n")
        self.write("0.9.0/features/a.md", "# Old\n\nSee [this](../../../docs/api.md).\n")
        self.write("0.10.0/fixes/a.md", "# Fixed\n\nOne line.\nAnother.\n")
        self.write("0.10.0/upgrade/b.md", "# Required\n\nDo this.\n")
        self.assertEqual(
            "\n## 0.10.0 (unreleased)\n\n### Before you upgrade\n\n* **Required.** Do this.\n"
            "\n### Fixes\n\n* **Fixed.** One line.\n  Another.\n"
            "\n## 0.9.0 (commit abc1234)\n\n### Features\n\n* **Old.** See [this](docs/api.md).\n",
            changelog.changelog(self.root).removeprefix(changelog.HEADER),
        )

    def test_the_check_fails_until_the_changelog_is_rebuilt(self):
        for name in ("0.1.0/fixes/a.md", "0.1.0/fixes/b.md"):
            self.write(name)
            self.assertEqual(1, self.release(check=True))
            self.assertEqual(0, self.release())
            self.assertEqual(0, self.release(check=True))
        self.assertIn("run ./dev release", self.printed.getvalue())

    def test_a_misplaced_or_malformed_note_is_not_left_out_silently(self):
        for name, text in (
            ("fixes/a.md", "# Title\n\nText.\n"),
            ("0.1.0/improvements/a.md", "# Title\n\nText.\n"),
            ("0.1.0/fixes/a.txt", "# Title\n\nText.\n"),
            ("0.1.0/fixes/a.md", "Text without a title.\n"),
            ("0.1.0/fixes/a.md", "# Only a title\n"),
        ):
            with self.subTest(name=name, text=text):
                path = self.write(name, text)
                self.assertRaisesRegex(Failure, name, self.release)
                self.assertFalse(changelog.check(self.root))
                path.unlink()


if __name__ == "__main__":
    unittest.main()
