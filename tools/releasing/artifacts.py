"""./dev package: makes all packages in build/packages. test() installs them in fresh roots."""

import hashlib
import pathlib
import shutil
import sys
import tempfile

from building.cmake_build import OPTIMIZED_SERVER, provide_optimized_server, server_job_name
from ci.scheduler import Job
from client_libraries import all_clients, cpp_client, go_client, js_client
from common.core import BUILD, ROOT, Counts, run_captured, say
from external_suites import graphql, kafka
from installing.system_packages import codename, install
from releasing.contents import BUILT_IN, Release
from releasing.debian_packages import maintainer, make_debs
from releasing.tarballs import make_tarball
from testing.runner import Run, run_reporting, script_jobs, script_named

FOLDER = BUILD / "packages"
# A tarball from a newer system would need its newer C library. Debian packages are for the system that makes them.
RELEASE_CODENAME = "bookworm"
TOOLS = ["dpkg-dev", "patchelf", *BUILT_IN]
# The roots take about 1 GB. On a disk, their many files are slow to remove, and hold up the syncs of other tests.
IN_MEMORY = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs tmpfs "$TMPDIR" && exec "$@"', "sh"]
# The packaged server is compiled differently, so these also run against it.
OPTIMIZED_TESTS = ("test_kill9", "test_cluster_faults", "test_redis_differential", "test_grpc")


def packages() -> list[str]:
    """The Debian packages that test() needs."""
    return [*TOOLS, "mmdebstrap"]


def package() -> None:
    # Wrong settings fail here, before the long build.
    say(f"Go module: {go_client.packaged_module()}; Debian maintainer: {maintainer()}")
    install(TOOLS)
    libraries = all_clients.libraries()
    kafka.build()
    release = Release(provide_optimized_server())
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir(parents=True)
    with tempfile.TemporaryDirectory(dir=BUILD) as work:
        if codename() == RELEASE_CODENAME:
            make_tarball(release, pathlib.Path(work), FOLDER)
        else:
            say("no tarball: make it on Debian 12, so that it also runs on older systems")
        make_debs(release, cpp_client.build_for_debian(), pathlib.Path(work), FOLDER)
    for library in libraries.values():
        library.package(FOLDER)
    js_client.make_branch(next(FOLDER.glob("kvstore-client-*.tgz")), release.epoch)
    graphql.package(FOLDER)
    files = sorted(path for path in FOLDER.iterdir() if path.is_file())
    sums = (f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in files)
    (FOLDER / "SHA256SUMS").write_text("".join(sums))
    for path in files:
        say(f"{path.stat().st_size / 1e6:6.2f} MB  {path.relative_to(ROOT)}")


def graph() -> list[Job]:
    needs = [server_job_name("optimized"), kafka.BUILD_JOB, *map(all_clients.build_job_name, all_clients.LANGUAGES)]
    made = Job("make packages", "packages", package, needs, locks=all_clients.LANGUAGES, env=OPTIMIZED_SERVER)
    scripts = [script_named(name) for name in OPTIMIZED_TESTS]
    return [
        made,
        Job("packages in fresh roots", "packages", test, [made.name], waits=True),
        *script_jobs("packages", scripts, Run("optimized")),
    ]


def test() -> Counts:
    """Builds nothing in this tree, so it may run beside the clients' tests."""
    if codename() != RELEASE_CODENAME:
        return Counts(skips=[("packages in fresh roots", "they need the tarball, which is made on Debian 12")])
    command = [sys.executable, str(ROOT / "tools/py_test_runner.py"), str(ROOT / "tests/packages/test_packages.py")]
    with tempfile.TemporaryDirectory(prefix="kvstore-packages-") as folder:
        env = {"TMPDIR": folder}
        if run_captured([*IN_MEMORY, "true"], 30, env)[0] == 0:
            command = [*IN_MEMORY, *command]
        return run_reporting("packages", command, env, "./dev package --check")
