"""./dev setup: installs what is missing, and nothing else."""

import os
import pathlib
import shutil
import subprocess

from dev_common import BUILD, Failure, run, say

# Enough for ./dev run and a release build.
SERVER_PACKAGES = """
clang-19 lld-19 cmake ninja-build make ccache pkg-config git python3 curl redis-tools openssl ca-certificates
libboost1.81-dev libboost-context1.81-dev libboost-json1.81-dev libboost-url1.81-dev libexpat1-dev
liblua5.1-0-dev lua-bitop-dev lua-cjson-dev
liburing-dev librocksdb-dev libzstd-dev liblz4-dev
libisal-dev libmurmurhash-dev libxxhash-dev libjemalloc-dev libyaml-cpp-dev libedit-dev libssl-dev
libcjose-dev libjansson-dev libcsv-dev zlib1g-dev libnghttp2-dev libprotobuf-dev protobuf-compiler grpc-proto
libsimdjson-dev libp11-kit-dev libldap-dev libbenchmark-dev esbuild node-react node-react-dom
""".split()

# For ./dev build optimized.
PROFILE_PACKAGES = ["llvm-19", "libclang-rt-19-dev"]

PACKAGES = SERVER_PACKAGES + PROFILE_PACKAGES + """
libsqlite3-dev json-schema-test-suite
clang-tidy-22 clang-format-19 procps softhsm2 libgtest-dev libgmock-dev
redis-server python3-redis python3-yaml tcl dpkg-dev nftables iproute2 strace e2fsprogs xz-utils zstd
python3-grpcio python3-protobuf python3-websockets python3-venv
flake8 mypy prometheus jq
""".split()

# Peers and clients that only ./dev bench uses.
BENCH_PACKAGES = ["wrk", "nginx-light"]

# By package. Tests start their own copies; after the next boot these would listen on the network.
SERVICES = {
    "haproxy": ["haproxy"],
    "nginx": ["nginx"],
    "prometheus": ["prometheus"],
    "redis-server": ["redis-server"],
    "samba": ["nmbd", "samba-ad-dc", "smbd"],
    "slapd": ["slapd"],
}

POLICY = pathlib.Path("/usr/sbin/policy-rc.d")
# Only Debian's security archive has clang-tidy-22, and a root made by debootstrap does not list that archive.
# The file stays: once libraries come from that archive, their -dev packages must too.
SECURITY_SOURCE = "deb http://deb.debian.org/debian-security bookworm-security main"
SOURCE_FILE = "/etc/apt/sources.list.d/kvstore-setup.list"


def missing_packages(wanted):
    """Those that dpkg does not know as installed."""
    query = subprocess.run(
        ["dpkg-query", "-W", "-f=${Package} ${db:Status-Status}\n", *wanted],
        capture_output=True, text=True, check=False,
    )  # fmt: skip
    return still_missing(query.stdout, wanted)


def still_missing(listing, wanted):
    installed = set()
    for line in listing.splitlines():
        name, _, status = line.partition(" ")
        if status == "installed":
            installed.add(name)
    return [name for name in wanted if name not in installed]


def lacks_security_archive() -> bool:
    query = ["apt-get", "indextargets", "--format", "$(RELEASE)"]
    releases = subprocess.run(query, capture_output=True, text=True, check=False).stdout.split()
    return "bookworm" in releases and "bookworm-security" not in releases


def disabling_commands(installed: list[str], has_systemctl: bool) -> list[list[str]]:
    """The commands that keep the services of newly installed packages from starting at boot."""
    services = [service for package in installed for service in SERVICES.get(package, [])]
    return [["systemctl", "disable", name] if has_systemctl else ["update-rc.d", name, "disable"] for name in services]


def setup(verbose=True, more=(), server_only: bool = False) -> None:
    """Makes everything available that the other commands use, and `more`. Instant when it is."""
    wanted = list(dict.fromkeys([*(SERVER_PACKAGES if server_only else PACKAGES), *more]))
    if os.environ.get("KVSTORE_NO_SETUP") == "1":
        return
    if shutil.which("dpkg-query") is None:
        say("no dpkg here: install the equivalents of these Debian packages: " + " ".join(wanted))
        return
    missing = missing_packages(wanted)
    if not missing:
        if verbose:
            say(f"setup: all {len(wanted)} packages are installed")
        return
    say("setup: missing " + " ".join(missing))
    as_root = [] if os.geteuid() == 0 else ["sudo"]
    if as_root and shutil.which("sudo") is None:
        raise Failure("run as root: apt-get install " + " ".join(missing))
    install = ["apt-get", "install", "-y", "-q", "--no-install-recommends", *missing]
    # RUNLEVEL=1 and policy-rc.d: what is installed as a peer for tests is not started.
    quiet_apt = ["env", "DEBIAN_FRONTEND=noninteractive", "RUNLEVEL=1"]
    own_policy = not POLICY.exists()
    if own_policy:
        run([*as_root, "sh", "-c", f"printf '#!/bin/sh\\nexit 101\\n' >{POLICY}; chmod 755 {POLICY}"])
    try:
        run([*as_root, *quiet_apt, "apt-get", "update", "-q"])
        if "clang-tidy-22" in missing and lacks_security_archive():
            say(f"setup: adding Debian's security archive in {SOURCE_FILE}")
            run([*as_root, "sh", "-c", f"echo {SECURITY_SOURCE} >{SOURCE_FILE}"])
            run([*as_root, *quiet_apt, "apt-get", "update", "-q"])
        run([*as_root, *quiet_apt, *install])
        for command in disabling_commands(missing, shutil.which("systemctl") is not None):
            run([*as_root, *command], check=False)
        # A package may bring newer system headers with older dates, which the build would not notice.
        for stale in BUILD.glob("*/CMakeFiles/*/*.pch"):
            stale.unlink()
    finally:
        if own_policy:
            run([*as_root, "rm", "-f", POLICY])
