"""Lets Terraform use the providers that ./dev has installed."""

import pathlib

from external_suites.kubernetes import FOLDER


def link_providers(folder: pathlib.Path) -> None:
    """The packages file the providers under Terraform's registry, and OpenTofu looks under its own."""
    for provider in FOLDER.glob("terraform/plugins/*/hashicorp/*/*/*"):
        link = folder.joinpath("registry.opentofu.org", *provider.parts[-4:])
        link.parent.mkdir(parents=True)
        link.symlink_to(provider)
