"""The suite `ldap`: logins through Debian's slapd and Samba, which the tests start."""

import functools
import sys

from building.cmake_build import server_for_jobs
from ci.scheduler import Job
from common.core import ROOT
from installing.system_packages import codename
from testing.runner import run_reporting

TEST = ROOT / "tests/ldap/test_ldap.py"
PACKAGES = ["slapd", "ldap-utils", "samba", "samba-ad-provision", "samba-dsdb-modules", "samba-vfs-modules"]
if codename() == "trixie":
    PACKAGES.append("samba-ad-dc")  # the domain controller is no longer part of `samba`


def graph() -> list[Job]:
    needs, env = server_for_jobs()
    command = [sys.executable, str(ROOT / "tools/py_test_runner.py"), str(TEST)]
    test = functools.partial(run_reporting, "test_ldap", command, env, "./dev ci ldap")
    return [Job("test_ldap", "ldap", test, needs, waits=True)]
