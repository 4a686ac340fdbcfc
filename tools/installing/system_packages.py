"""Installs missing system packages with apt. Without apt, it reports what is missing.

Callers use Debian 12's package names. ALTERNATIVES has those of other systems.
Their lists may also have toolchains (toolchains.py), and Python packages as `name==version`.
"""

import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence

from common.core import BUILD, CLANG_FORMAT, CLANG_TIDY, ROOT, Failure, environment, run, say
from installing import toolchains, virtualenvs

# Enough for ./dev run. Every other list is in addition to this one.
SERVER_PACKAGES = f"""
clang-19 lld-19 {toolchains.CMAKE} ninja-build make ccache git python3 python3-venv curl redis-tools ca-certificates
libboost1.81-dev libboost-context1.81-dev libboost-json1.81-dev libboost-url1.81-dev libexpat1-dev
liblua5.1-0-dev lua-bitop-dev lua-cjson-dev unicode-data
liburing-dev librocksdb-dev libzstd-dev liblz4-dev
libisal-dev libmurmurhash-dev libxxhash-dev libjemalloc-dev libyaml-cpp-dev libedit-dev libssl-dev
libre2-dev libcjose-dev libjansson-dev libcsv-dev zlib1g-dev libnghttp2-dev libprotobuf-dev protobuf-compiler grpc-proto
libsimdjson-dev libp11-kit-dev libldap-dev libbenchmark-dev esbuild node-react node-react-dom
""".split()

# For ./dev test: the unit tests and the smoke tests.
TEST_PACKAGES = """
libgtest-dev libgmock-dev libsqlite3-dev json-schema-test-suite mount openssl procps
grpcio==1.86.1 protobuf==7.37.1 PyYAML==6.0.5 redis==8.2.1 websockets==17.4
""".split()

# With TEST_PACKAGES, for all process tests, the tests of the tools, and the examples.
PROCESS_PACKAGES = """
pkg-config softhsm2 redis-server tcl dpkg-dev nftables iproute2 strace e2fsprogs xz-utils zstd
prometheus jq
""".split()

LINT_PACKAGES = [CLANG_TIDY, CLANG_FORMAT, "flake8==7.5.0", "mypy==2.5.0"]
# Clang's runtime libraries, and the programs that symbolize stack traces and merge profiles.
SANITIZER_PACKAGES = ["llvm-19", "libclang-rt-19-dev"]
PROFILE_PACKAGES = SANITIZER_PACKAGES
BENCH_PACKAGES = ["libbenchmark-dev", "redis-server", "wrk", "nginx-light"]
DEVELOPMENT_PACKAGES = SERVER_PACKAGES + TEST_PACKAGES + PROCESS_PACKAGES + LINT_PACKAGES + SANITIZER_PACKAGES

# Where apt lacks a package, the first of these that it offers is used.
ALTERNATIVES = {
    **{
        f"libboost{part}1.81-dev": [f"libboost{part}1.83-dev", f"libboost{part}-dev"]
        for part in ("", "-context", "-json", "-url")
    },
    "grpc-proto": ["golang-google-grpc-dev"],  # for the .proto files of health checks and reflection
    "linux-perf": ["linux-tools-generic"],
    "postgresql-15": ["postgresql-16", "postgresql-17"],
}
TESTED_CODENAMES = ("bookworm", "trixie")

# By package, the build's programs, for systems without apt.
PROGRAMS = {
    "clang-19": "clang++-19",
    "lld-19": "ld.lld",
    "ninja-build": "ninja",
    "protobuf-compiler": "protoc",
}
INCLUDE_FOLDERS = ("/usr/include", "/usr/local/include")
SKIP_HINT = "Debian 12 and 13 are tested. If you provide the dependencies yourself, set KVSTORE_NO_SETUP=1."

# By package. Tests start their own copies; after the next boot these would listen on the network.
SERVICES = {
    "haproxy": ["haproxy"],
    "nginx": ["nginx"],
    "prometheus": ["prometheus"],
    "prometheus-redis-exporter": ["prometheus-redis-exporter"],
    "redis-server": ["redis-server"],
    "samba": ["nmbd", "samba-ad-dc", "smbd"],
    "samba-ad-dc": ["samba-ad-dc", "winbind"],
    "slapd": ["slapd"],
}

POLICY = pathlib.Path("/usr/sbin/policy-rc.d")
# Debian 12 has clang-tidy-22 only in its security archive, which a root made by debootstrap does not list.
# The file stays: once libraries come from that archive, their -dev packages must too.
SECURITY_SOURCE = "deb http://deb.debian.org/debian-security bookworm-security main"
SOURCE_FILE = "/etc/apt/sources.list.d/kvstore-setup.list"


def codename() -> str:
    """That of this system's release, such as `trixie`. Empty if it has none."""
    try:
        return platform.freedesktop_os_release().get("VERSION_CODENAME", "")
    except OSError:
        return ""


def query(*command: str) -> str:
    return subprocess.run(command, env=environment({"LC_ALL": "C"}), capture_output=True, text=True, check=False).stdout


def missing_packages(wanted: Sequence[str]) -> list[str]:
    """Those that dpkg does not know as installed."""
    return still_missing(query("dpkg-query", "-W", "-f=${Package} ${db:Status-Status}\n", *wanted), wanted)


def still_missing(listing: str, wanted: Sequence[str]) -> list[str]:
    lines = set(listing.splitlines())
    return [name for name in wanted if f"{name} installed" not in lines]


def offered(names: Sequence[str]) -> set[str]:
    """Those that are installed or in apt's current lists."""
    policy = query("apt-cache", "policy", *names) if names else ""
    return set(re.findall(r"^(\S+):\n +Installed: .*\n +Candidate: (?!\(none\))", policy, re.MULTILINE))


def local_names(packages: Sequence[str]) -> list[str]:
    """This system's name for each package. One that apt offers under no name keeps its own."""
    choices = [[name, *ALTERNATIVES.get(name, [])] for name in packages]
    known = offered([name for names in choices if len(names) > 1 for name in names])
    return [next((name for name in names if name in known), names[0]) for names in choices]


def lacks_security_archive() -> bool:
    releases = query("apt-get", "indextargets", "--format", "$(RELEASE)").split()
    return "bookworm" in releases and "bookworm-security" not in releases


def disabling_commands(installed: list[str], has_systemctl: bool) -> list[list[str]]:
    """The commands that keep the services of newly installed packages from starting at boot."""
    services = [service for package in installed for service in SERVICES.get(package, [])]
    return [["systemctl", "disable", name] if has_systemctl else ["update-rc.d", name, "disable"] for name in services]


def check_without_apt(packages: Sequence[str]) -> None:
    """Fails if a program or header of the build is missing, and names the packages that it cannot check."""
    externals = (ROOT / "cmake/KvstoreExternals.cmake").read_text()
    headers = dict(re.findall(r"PACKAGE (\S+) HEADER ([^\s)]+)", externals))
    missing, unchecked = [], []
    for name in packages:
        if name in PROGRAMS:
            if not shutil.which(PROGRAMS[name]):
                missing.append(f"  the program {PROGRAMS[name]} (Debian's {name})\n")
        elif name in headers:
            if not any(pathlib.Path(folder, headers[name]).exists() for folder in INCLUDE_FOLDERS):
                missing.append(f"  the library with <{headers[name]}> (Debian's {name})\n")
        elif not shutil.which(name):
            unchecked.append(name)
    if unchecked:
        say("setup: cannot check for the equivalents of these Debian packages: " + " ".join(unchecked))
    if missing:
        raise Failure(f"this system has no apt, so install these with its own tools:\n{''.join(missing)}{SKIP_HINT}")


def run_as_root(*command: str, check: bool = True) -> None:
    run([*([] if os.geteuid() == 0 else ["sudo"]), *command], check=check)


def apt_get(*words: str) -> None:
    run_as_root("env", "DEBIAN_FRONTEND=noninteractive", "RUNLEVEL=1", "apt-get", "-q", *words)


def update_lists(packages: Sequence[str]) -> None:
    apt_get("update")
    if CLANG_TIDY in packages and not offered([CLANG_TIDY]) and lacks_security_archive():
        say(f"setup: adding Debian's security archive in {SOURCE_FILE}")
        run_as_root("sh", "-c", f"echo {SECURITY_SOURCE} >{SOURCE_FILE}")
        apt_get("update")


def install_without_services(names: list[str]) -> None:
    own_policy = not POLICY.exists()
    if own_policy:
        run_as_root("sh", "-c", f"printf '#!/bin/sh\\nexit 101\\n' >{POLICY}; chmod 755 {POLICY}")
    try:
        apt_get("-o", "DPkg::Lock::Timeout=300", "install", "-y", "--no-install-recommends", *names)
        for command in disabling_commands(names, shutil.which("systemctl") is not None):
            run_as_root(*command, check=False)
    finally:
        if own_policy:
            run_as_root("rm", "-f", str(POLICY))


def library_versions() -> set[str]:
    listing = query("dpkg-query", "-W", "-f=${Package} ${Version} ${db:Status-Status}\n", "*-dev")
    return {line for line in listing.splitlines() if line.endswith(" installed")}


def install_missing(packages: Sequence[str]) -> None:
    if os.geteuid() != 0 and shutil.which("sudo") is None:
        raise Failure("run as root: apt-get install " + " ".join(local_names(packages)))
    if codename() not in TESTED_CODENAMES:
        say("setup: this system is untested; Debian 12 and 13 are tested")
    update_lists(packages)
    names = missing_packages(local_names(packages))
    if absent := sorted(set(names) - offered(names)):
        raise Failure(
            f"apt does not offer {' '.join(absent)}. Check its sources; Ubuntu needs `universe` and its updates.\n"
            + SKIP_HINT
        )
    # The sanitizers' runtime needs the newest C library. A later upgrade would discard the whole build.
    if "clang-19" in names:
        names.append("libc6-dev")
    before = library_versions()
    install_without_services(names)
    if before - library_versions():
        # An upgraded package may bring newer headers with older dates, which the build would not notice.
        for stale in BUILD.glob("*/CMakeFiles/*/*.pch"):
            stale.unlink()


def install_with_apt(wanted: Sequence[str], verbose: bool) -> None:
    if not (shutil.which("apt-get") and shutil.which("dpkg-query")):
        check_without_apt(wanted)
        return
    missing = missing_packages(wanted)
    if CLANG_TIDY in missing and codename() not in TESTED_CODENAMES and not offered([CLANG_TIDY]):
        say(f"setup: apt does not offer {CLANG_TIDY}; for the checks that use it, add LLVM's apt repository")
        missing.remove(CLANG_TIDY)
    if missing and missing_packages(local_names(missing)):
        install_missing(missing)
    elif verbose:
        say("setup: no system package is missing")


def install(packages: Sequence[str], verbose: bool = False) -> None:
    """Installs those that are missing. Instant when none is."""
    if os.environ.get("KVSTORE_NO_SETUP") == "1":
        return
    if sys.platform != "linux":
        raise Failure("kvstore needs Linux; use a virtual machine or a container with Debian 12 or 13")
    wanted = list(dict.fromkeys(packages))
    install_with_apt([name for name in wanted if "=" not in name], verbose)
    virtualenvs.install_here([name for name in wanted if "==" in name])
    for name in wanted:
        if name in toolchains.PROGRAMS:
            toolchains.provide(name)
