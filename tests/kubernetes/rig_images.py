"""The images that the rig can "pull": files as the Dockerfiles lay them out, with their settings."""

import dataclasses
import json
import os
import pathlib
import re

from rig_api import ROOT, WORK, run


@dataclasses.dataclass
class Image:
    files: pathlib.Path
    entrypoint: list[str]
    arguments: list[str]
    variables: dict[str, str]


def described_by(dockerfile: str, files: pathlib.Path) -> Image:
    stage = (ROOT / dockerfile).read_text().replace("\\\n", " ").split("\nFROM ")[-1]
    lines = dict(re.findall(r"^(ENV|ENTRYPOINT|CMD) (.*)", stage, re.MULTILINE))
    variables = {"PATH": "/usr/bin", **dict(re.findall(r"(\w+)=(\S+)", lines.get("ENV", "")))}
    return Image(files, json.loads(lines["ENTRYPOINT"]), json.loads(lines.get("CMD", "[]")), variables)


def make_images() -> dict[str, Image]:
    """The tag `next` holds KVSTORE_NEXT_BIN, or else the same server again."""
    version = re.findall(r'appVersion: "(.+)"', (ROOT / "k8s/helm/kvstore/Chart.yaml").read_text())[0]
    folder = WORK / "images"
    run("cp", "-a", os.environ["KVSTORE_RIG_IMAGES"], folder)
    server = described_by("deploy/docker/Dockerfile", folder / "server")
    newer = dataclasses.replace(server, files=folder / "next")
    return {
        f"kvstore/operator:{version}": described_by("k8s/operator/Dockerfile", folder / "operator"),
        f"kvstore/kvstore:{version}": server,
        f"kvstore/kafka:{version}": described_by("deploy/docker/kafka.Dockerfile", folder / "kafka"),
        "kvstore/kvstore:next": newer if newer.files.exists() else server,
    }
