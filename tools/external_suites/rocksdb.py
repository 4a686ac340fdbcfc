"""The suite `rocksdb`: a build with the newest supported RocksDB, alone and together with the ordinary build."""

import sys

from building.cmake_build import server_job_name
from ci.scheduler import Job
from common.core import BUILD, ROOT, Counts, jobs, locked, run
from installing.conda import Unavailable, conda_packages
from testing.runner import Run, run_binary, run_reporting, run_script, script_named, target_of

PACKAGE = "rocksdb=11.8.*=*_default"
PREFIX = BUILD / "rocksdb-library"
FOLDER = BUILD / "rocksdb"
# These depend on how RocksDB uses its files.
SCRIPTS = ("test_damage", "test_encryption", "test_full_disks")


def build() -> None:
    """Only the module `storage` differs from the dev build, so ccache has the rest."""
    conda_packages(PREFIX, [PACKAGE])
    library = [f"-DKVSTORE_rocksdb_INCLUDE={PREFIX}/include", f"-DKVSTORE_rocksdb_LIBRARY={PREFIX}/lib/librocksdb.so"]
    with locked(FOLDER.name):
        run(["cmake", "--preset", "dev", "-B", FOLDER, *library], quiet=True)
        run(["cmake", "--build", FOLDER, "-j", jobs(), "--target", "kvstore", target_of("storage")])


def check() -> Counts:
    try:
        build()
    except Unavailable as reason:
        return Counts(skips=[("rocksdb", str(reason))])
    again = "./dev ci rocksdb"
    counts = run_binary("storage", Run(FOLDER.name))
    for script in SCRIPTS:
        counts.add(run_script(script_named(script), Run(FOLDER.name)))
    counts.failures = [(name, again) for name, _ in counts.failures]
    command = [sys.executable, str(ROOT / "tools/py_test_runner.py"), str(ROOT / "tests/rocksdb/test_rocksdb.py")]
    env = {"KVSTORE_BIN": str(BUILD / "dev/kvstore"), "OTHER_KVSTORE": str(FOLDER / "kvstore")}
    counts.add(run_reporting("test_rocksdb", command, env, again))
    return counts


def graph() -> list[Job]:
    return [Job("rocksdb", "rocksdb", check, [server_job_name("dev")], slots=jobs(), seconds=300)]
