"""The build settings of ./dev package reach the packages."""

import os
import pathlib
import tarfile
import tempfile
import unittest
from unittest import mock

from client_libraries import go_client
from common.core import Failure
from releasing import debian_packages


def go_files(module):
    with tempfile.TemporaryDirectory() as folder, mock.patch.dict(os.environ, KVSTORE_GO_MODULE=module):
        with tarfile.open(*go_client.package(pathlib.Path(folder))) as archive:
            return {entry.name: archive.extractfile(entry).read() for entry in archive if entry.isfile()}


class PackageSettings(unittest.TestCase):
    def test_the_go_archive_has_the_given_module_path_everywhere(self):
        for given, module in (("", go_client.MODULE), ("git.example.org/kv.git/go", "git.example.org/kv.git/go")):
            files = go_files(given)
            self.assertTrue(files["kvstore-client-go/go.mod"].startswith(f"module {module}\n".encode()))
            self.assertEqual(any(b"kvstore.example" in content for content in files.values()), not given)

    def test_the_control_file_and_the_changelog_have_the_given_maintainer(self):
        release = mock.Mock(version="1.0", time=debian_packages.email.utils.localtime())
        for given in ("", "J\u00f6rg O'Neil <j@example.org>"):
            name = given or "kvstore authors <maintainers@kvstore.example>"
            with mock.patch.dict(os.environ, KVSTORE_DEB_MAINTAINER=given):
                self.assertIn(f" -- {name}  ", debian_packages.changelog(release))
                self.assertIn(f"\nMaintainer: {name}\n", debian_packages.control())

    def test_malformed_settings_are_refused_by_name(self):
        for module in ("https://example.org/kv", "example.org/kv/", "kv store"):
            self.assertRaisesRegex(Failure, "KVSTORE_GO_MODULE", go_files, module)
        for name in ("ada@example.org", "Ada", "Ada <a@example.org>\nEssential: yes"):
            with mock.patch.dict(os.environ, KVSTORE_DEB_MAINTAINER=name):
                self.assertRaisesRegex(Failure, "KVSTORE_DEB_MAINTAINER", debian_packages.maintainer)


if __name__ == "__main__":
    unittest.main()
