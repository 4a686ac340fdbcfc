"""./dev scan: Wapiti tries OWASP's kinds of attack on the routes of api/openapi.yaml.

Its inputs name files and hosts. So scanner and node run without a network, on a read-only root.
"""

# mypy: allow-untyped-calls
import sys

from building.cmake_build import server_job_name
from ci.scheduler import Job
from common.core import BUILD, ROOT, Counts, run
from installing.virtualenvs import DEBIAN_PYTHON, python_packages

PACKAGES = ["bubblewrap"]
WANTED = ("wapiti3==3.2.3",)
SANDBOX = "bwrap --ro-bind / / --dev /dev --tmpfs /run --unshare-net --die-with-parent"


def graph() -> list[Job]:
    return [Job("scan", "scan", scan, [server_job_name("dev")])]


def scan() -> Counts:
    wapiti = python_packages("wapiti", WANTED, DEBIAN_PYTHON) / "bin/wapiti"
    settings = {"HOME": "/run", "TMPDIR": "/run", "KVSTORE_BIN": str(BUILD / "dev/kvstore"), "KVSTORE_ROOT": str(ROOT)}
    script = ROOT / "tests/integration/http/web_scan.py"
    run([*SANDBOX.split(), sys.executable, script, wapiti], env=settings)
    return Counts(passed=1)
