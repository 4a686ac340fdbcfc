"""./dev scan: Wapiti tries OWASP's kinds of attack on the routes of api/openapi.yaml.

Its inputs name files and hosts. So scanner and node run without a network, on a read-only root.
"""

# mypy: allow-untyped-calls
import sys

from dev_build import build
from dev_common import BUILD, ROOT, run
from dev_setup import setup
from dev_venv import python_packages

WANTED = ("wapiti3==3.2.3",)
SANDBOX = "bwrap --ro-bind / / --dev /dev --tmpfs /run --unshare-net --die-with-parent"


def scan() -> int:
    setup(more=["bubblewrap"])
    build("dev", ["kvstore"])
    wapiti = python_packages("wapiti", WANTED) / "bin/wapiti"
    settings = {"HOME": "/run", "TMPDIR": "/run", "KVSTORE_BIN": str(BUILD / "dev/kvstore"), "KVSTORE_ROOT": str(ROOT)}
    script = ROOT / "tests/integration/web_scan.py"
    return run([*SANDBOX.split(), sys.executable, script, wapiti], env=settings, check=False)
