"""./dev image: builds the container images without a container engine, and tests them."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile

from building.cmake_build import OPTIMIZED_SERVER, provide_optimized_server, server_job_name
from ci.scheduler import Job
from common.core import ROOT, Counts, Failure, run
from external_suites import kafka
from installing.system_packages import install
from releasing.contents import output_of
from testing.runner import run_reporting

DOCKER = ROOT / "deploy/docker"
NAME = "kvstore/kvstore:latest"
CONNECTOR_NAME = "kvstore/kafka:latest"
PACKAGES = ["buildah", "docker-compose", "prometheus"]


def write_context(folder: pathlib.Path) -> None:
    """The Dockerfile's last stage as it stands, behind a first stage that only holds this tree's program."""
    run([DOCKER / "rootfs.sh", os.environ["KVSTORE_BIN"], folder / "rootfs"])
    run([DOCKER / "check-size.sh", folder / "rootfs"])
    write_last_stage(folder, DOCKER / "Dockerfile")


def write_last_stage(folder: pathlib.Path, dockerfile: pathlib.Path) -> None:
    """Requires: `folder` holds the image's files in rootfs."""
    # Unlike COPY, ADD keeps the owners in an archive.
    run(["tar", "-C", folder, "--remove-files", "-cf", folder / "rootfs.tar", "rootfs"])
    text = dockerfile.read_text()
    (folder / "Dockerfile").write_text("FROM scratch AS build\nADD rootfs.tar /" + text[text.rindex("\nFROM "):])


def graph() -> list[Job]:
    return [
        Job("image", "image", check, [server_job_name("optimized")], waits=True, env=OPTIMIZED_SERVER),
        Job("kafka image", "image", check_connector, [kafka.BUILD_JOB], waits=True),
    ]


def build_image(work: str, name: str) -> list[str]:
    """Builds `work`/context, and makes the container `kvstore` of it. Returns: the command for this store."""
    buildah = ["buildah", "--root", f"{work}/store", "--runroot", f"{work}/run", "--storage-driver", "vfs"]
    # The OCI format has no health check.
    run([*buildah, "bud", "--isolation", "chroot", "--format", "docker", "--pull-never", "-t", name, f"{work}/context"])
    run([*buildah, "from", "--pull-never", "--name", "kvstore", name])
    return buildah


def check_connector() -> Counts:
    """Runs the entry point of the connector's image as the image's user, with only the image's files."""
    if os.geteuid() != 0:
        return Counts(skips=[("kafka image", "it needs root, for chroot")])
    with tempfile.TemporaryDirectory(prefix="kvstore-image-") as work:
        context = pathlib.Path(work, "context")
        run([DOCKER / "kafka-rootfs.sh", kafka.FOLDER, context / "rootfs"])
        write_last_stage(context, DOCKER / "kafka.Dockerfile")
        buildah = build_image(work, CONNECTOR_NAME)
        root = pathlib.Path(output_of(*buildah, "mount", "kvstore").strip())
        config = json.loads(output_of(*buildah, "inspect", "--type", "image", CONNECTOR_NAME))["Docker"]["config"]
        said = output_of("chroot", f"--userspec={config['User']}", root, *config["Entrypoint"], "--version")
        if said != f"kvstore-kafka {kafka.version()}\n":
            raise Failure(f"the entry point printed {said!r}")
        for path in ("usr/share/doc/kvstore-kafka/copyright", "etc/ssl/certs/ca-certificates.crt"):
            if not (root / path).exists():
                raise Failure(f"the image lacks /{path}")
    return Counts(passed=1)


def check() -> Counts:
    if os.geteuid() != 0:
        return Counts(skips=[("image", "it needs root, for mounts and chroot")])
    install(PACKAGES)
    provide_optimized_server()
    with tempfile.TemporaryDirectory(prefix="kvstore-image-") as work:
        context = pathlib.Path(work, "context")
        write_context(context)
        buildah = build_image(work, NAME)
        env = {
            "KVSTORE_IMAGE_ROOT": subprocess.check_output([*buildah, "mount", "kvstore"], text=True).strip(),
            "KVSTORE_IMAGE_FACTS": subprocess.check_output([*buildah, "inspect", "--type", "image", NAME], text=True),
        }
        script = ROOT / "tests/integration/deployment/test_containers.py"
        command = [sys.executable, str(ROOT / "tools/py_test_runner.py"), str(script)]
        return run_reporting("image", command, env, "./dev image")
