"""Tarballs, Debian packages, container images, the changelog and the dependency audit."""
