"""What ./dev installs on each system. apt and dpkg are simulated."""

import contextlib
import io
import os
import pathlib
import subprocess
import tempfile
import unittest
from unittest import mock

from common.core import CLANG_TIDY, ROOT, Failure
from installing import system_packages, toolchains, virtualenvs

BOOST = "libboost1.81-dev"


class SetupTest(unittest.TestCase):
    def setUp(self):
        self.release, self.installed, self.commands = "bookworm", {}, []
        # apt's lists are empty until the first update.
        self.archive, self.lists = set(), set()
        self.programs = {"apt-get", "dpkg-query", "sudo"}
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.enterContext(mock.patch.dict(os.environ, KVSTORE_NO_SETUP=""))
        self.enterContext(mock.patch("shutil.which", lambda name: name if name in self.programs else None))
        self.enterContext(mock.patch.multiple(
            system_packages, query=self.query, run=self.execute, codename=lambda: self.release, BUILD=self.folder,
            INCLUDE_FOLDERS=[self.folder],
        ))
        self.provide = self.enterContext(mock.patch.object(toolchains, "provide"))
        self.install_here = self.enterContext(mock.patch.object(virtualenvs, "install_here"))

    def query(self, program, *words):
        if program == "dpkg-query":
            line = words[1].removeprefix("-f=").replace("${db:Status-Status}", "installed").replace("$", "")
            return "".join(line.format(Package=name, Version=version) for name, version in self.installed.items())
        if program == "apt-cache":
            known = self.lists.union(self.installed)
            return "".join(f"{name}:\n  Installed: (none)\n  Candidate: {1 if name in known else '(none)'}\n"
                           for name in words[1:])
        return self.release

    def execute(self, command, check):
        self.commands.append(command)
        if "update" in command:
            self.lists = set(self.archive)
        elif "install" in command:
            self.installed |= dict.fromkeys(command[command.index("--no-install-recommends") + 1:], 1)
            if "needs-new-libc" in command:
                self.installed["libc6-dev"] = 2
        elif system_packages.SOURCE_FILE in command[-1]:
            self.archive.add(CLANG_TIDY)

    def test_an_alternative_is_installed_once(self):
        self.archive = {"libboost1.83-dev", "libboost-dev", "cmake"}
        system_packages.install([BOOST, "cmake"])
        self.assertEqual(list(self.installed), ["libboost1.83-dev", "cmake"])
        self.commands.clear()
        system_packages.install([BOOST, "cmake"])
        self.assertEqual(self.commands, [])

    def test_apt_gets_neither_toolchains_nor_python_packages(self):
        self.archive = {"jq"}
        system_packages.install(["redis==8.2.1", toolchains.NODE, "jq"])
        self.assertEqual(list(self.installed), ["jq"])
        self.provide.assert_called_once_with(toolchains.NODE)
        self.install_here.assert_called_once_with(["redis==8.2.1"])

    def test_an_installed_alternative_does_not_replace_the_preferred_package(self):
        self.installed, self.archive, self.lists = {"libboost-dev": 1}, {BOOST}, {BOOST}
        system_packages.install([BOOST])
        self.assertIn(BOOST, self.installed)

    def test_all_unavailable_packages_are_named_before_any_is_installed(self):
        self.archive = {"cmake"}
        with self.assertRaisesRegex(Failure, f"does not offer clang-19 {BOOST}"):
            system_packages.install(["cmake", BOOST, "clang-19"])
        self.assertEqual(self.installed, {})

    def test_only_clang_tidy_adds_a_source(self):
        self.archive = set(system_packages.DEVELOPMENT_PACKAGES) - {CLANG_TIDY}
        system_packages.install(
            system_packages.SERVER_PACKAGES + system_packages.TEST_PACKAGES + system_packages.PROCESS_PACKAGES
        )
        self.assertNotIn(system_packages.SOURCE_FILE, str(self.commands))
        system_packages.install(system_packages.LINT_PACKAGES)
        self.assertIn(CLANG_TIDY, self.installed)

    def test_an_untested_system_without_clang_tidy_gets_the_other_linters(self):
        self.release, self.archive = "noble", {"mypy"}
        system_packages.install([CLANG_TIDY, "mypy"])
        self.assertEqual(list(self.installed), ["mypy"])
        self.assertRegex(self.output.getvalue(), f"does not offer {CLANG_TIDY}.*\n.*untested")

    def test_only_an_upgrade_discards_precompiled_headers(self):
        header = self.folder / "release/CMakeFiles/library.dir/all.pch"
        header.parent.mkdir(parents=True)
        header.touch()
        self.installed, self.archive = {"libc6-dev": 1}, {"libgtest-dev", "needs-new-libc"}
        system_packages.install(["libgtest-dev"])
        self.assertTrue(header.exists())
        system_packages.install(["needs-new-libc"])
        self.assertFalse(header.exists())

    def test_the_c_library_is_upgraded_with_the_compiler_and_not_otherwise(self):
        self.installed, self.archive = {"libc6-dev": 1}, {"clang-19", "jq"}
        system_packages.install(["jq"])
        self.assertNotIn("libc6-dev", str(self.commands))
        system_packages.install(["clang-19"])
        self.assertIn("libc6-dev", str(self.commands))

    def test_without_apt_missing_programs_and_libraries_are_named(self):
        self.programs = {"cmake"}
        (self.folder / "zstd.h").touch()
        system_packages.install(["cmake", "libzstd-dev"])
        with self.assertRaisesRegex(Failure, "program ninja .*\n.*<rocksdb/db.h>"):
            system_packages.install(["ninja-build", "librocksdb-dev", "node-react"])
        self.assertIn("node-react", self.output.getvalue())
        self.assertEqual(self.commands, [])

    def test_the_launcher_refuses_an_old_python(self):
        (self.folder / "sitecustomize.py").write_text("import sys\nsys.version_info = (3, 10, 12)\n")
        env = {**os.environ, "PYTHONPATH": str(self.folder)}
        done = subprocess.run([ROOT / "dev", "help"], env=env, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("needs Python 3.11", done.stderr)


class ToolchainTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, PATH=str(self.folder / "system")))
        self.write("new/bin/node", "v26.10.0")
        self.write("new/bin/openssl", "OpenSSL 9")
        self.download = self.enterContext(mock.patch.object(toolchains, "download"))
        self.download.return_value = self.folder / "new/bin"

    def write(self, name, version):
        program = self.folder / name
        program.parent.mkdir(parents=True, exist_ok=True)
        program.write_text(f"#!/bin/sh\necho {version}\n")
        program.chmod(0o755)

    def test_the_systems_program_is_used_if_it_is_new_enough(self):
        self.write("system/node", "v27.0.1")
        toolchains.provide(toolchains.NODE)
        self.download.assert_not_called()

    def test_an_older_one_is_replaced_once_and_nothing_else_is(self):
        self.write("system/node", "v9.30.0")
        self.write("system/openssl", "OpenSSL 3")
        toolchains.provide(toolchains.NODE)
        toolchains.provide(toolchains.NODE)
        self.assertEqual([toolchains.version_of(name) for name in ("node", "openssl")], [(26, 10, 0), (3,)])
        self.download.assert_called_once()

    def test_a_missing_one_is_installed(self):
        toolchains.provide(toolchains.NODE)
        self.assertEqual(toolchains.version_of("node"), (26, 10, 0))
