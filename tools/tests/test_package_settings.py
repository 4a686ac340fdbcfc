"""The build settings of ./dev package reach the packages."""

import os
import pathlib
import tarfile
import tempfile
import unittest
from unittest import mock

import clients_go
import package_debian
from dev_common import Failure


def go_files(module):
    with tempfile.TemporaryDirectory() as folder, mock.patch.dict(os.environ, KVSTORE_GO_MODULE=module):
        with tarfile.open(*clients_go.package(pathlib.Path(folder))) as archive:
            return {entry.name: archive.extractfile(entry).read() for entry in archive if entry.isfile()}


class PackageSettings(unittest.TestCase):
    def test_the_go_archive_has_the_given_module_path_everywhere(self):
        for given, module in (("", clients_go.MODULE), ("git.example.org/kv.git/go", "git.example.org/kv.git/go")):
            files = go_files(given)
            self.assertTrue(files["kvstore-client-go/go.mod"].startswith(f"module {module}\n".encode()))
            self.assertEqual(any(b"kvstore.example" in content for content in files.values()), not given)

    def test_the_control_file_and_the_changelog_have_the_given_maintainer(self):
        release = mock.Mock(version="1.0", time=package_debian.email.utils.localtime())
        for given in ("", "J\u00f6rg O'Neil <j@example.org>"):
            name = given or "kvstore authors <maintainers@kvstore.example>"
            with mock.patch.dict(os.environ, KVSTORE_DEB_MAINTAINER=given):
                self.assertIn(f" -- {name}  ", package_debian.changelog(release))
                self.assertIn(f"\nMaintainer: {name}\n", package_debian.control())

    def test_a_go_without_the_latest_fixes_is_not_used(self):
        major, minor, patch = clients_go.GO_NEEDED
        self.assertTrue(clients_go.is_new_enough(f"go{major}.{minor}.{patch}\n"))
        self.assertTrue(clients_go.is_new_enough(f"go{major}.{minor + 1}.0"))
        for version in (f"go{major}.{minor}.{patch - 1}", "go1.19", "devel"):
            self.assertFalse(clients_go.is_new_enough(version), version)

    def test_malformed_settings_are_refused_by_name(self):
        for module in ("https://example.org/kv", "example.org/kv/", "kv store"):
            self.assertRaisesRegex(Failure, "KVSTORE_GO_MODULE", go_files, module)
        for name in ("ada@example.org", "Ada", "Ada <a@example.org>\nEssential: yes"):
            with mock.patch.dict(os.environ, KVSTORE_DEB_MAINTAINER=name):
                self.assertRaisesRegex(Failure, "KVSTORE_DEB_MAINTAINER", package_debian.maintainer)


if __name__ == "__main__":
    unittest.main()
