"""./dev image: builds the container image without a container engine, and tests it."""

import os
import pathlib
import subprocess
import sys
import tempfile

from dev_build import OPTIMIZED_SERVER, provide_optimized_server, server_job_name
from dev_common import ROOT, Counts, run
from dev_setup import setup
from dev_test import run_reporting
from job_graph import Job

DOCKER = ROOT / "deploy/docker"
NAME = "kvstore/kvstore:latest"
PACKAGES = ["buildah", "docker-compose", "prometheus"]


def write_context(folder: pathlib.Path) -> None:
    """The Dockerfile's last stage as it stands, behind a first stage that only holds this tree's program."""
    run([DOCKER / "rootfs.sh", os.environ["KVSTORE_BIN"], folder / "rootfs"])
    run([DOCKER / "check-size.sh", folder / "rootfs"])
    # Unlike COPY, ADD keeps the owners in an archive.
    run(["tar", "-C", folder, "--remove-files", "-cf", folder / "rootfs.tar", "rootfs"])
    text = (DOCKER / "Dockerfile").read_text()
    (folder / "Dockerfile").write_text("FROM scratch AS build\nADD rootfs.tar /" + text[text.rindex("\nFROM "):])


def graph() -> list[Job]:
    return [Job("image", "image", check, [server_job_name("optimized")], waits=True, env=OPTIMIZED_SERVER)]


def check() -> Counts:
    if os.geteuid() != 0:
        return Counts(skips=[("image", "it needs root, for mounts and chroot")])
    setup(verbose=False, more=PACKAGES)
    provide_optimized_server()
    with tempfile.TemporaryDirectory(prefix="kvstore-image-") as work:
        context = pathlib.Path(work, "context")
        write_context(context)
        buildah = ["buildah", "--root", f"{work}/store", "--runroot", f"{work}/run", "--storage-driver", "vfs"]
        # The OCI format has no health check.
        run([*buildah, "bud", "--isolation", "chroot", "--format", "docker", "--pull-never", "-t", NAME, context])
        run([*buildah, "from", "--pull-never", "--name", "kvstore", NAME])
        env = {
            "KVSTORE_IMAGE_ROOT": subprocess.check_output([*buildah, "mount", "kvstore"], text=True).strip(),
            "KVSTORE_IMAGE_FACTS": subprocess.check_output([*buildah, "inspect", "--type", "image", NAME], text=True),
            "PYTHONPATH": f"{ROOT}/tests/integration:{ROOT}/tools",
        }
        script = ROOT / "tests/integration/test_containers.py"
        command = [sys.executable, str(ROOT / "tools/py_test_runner.py"), str(script)]
        return run_reporting("image", command, env, "./dev image")
