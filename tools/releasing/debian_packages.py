"""The Debian packages kvstore, kvstore-kafka, libkvstore0 and libkvstore-dev, from the files of deploy/debian."""

import email.utils
import hashlib
import os
import pathlib
import platform
import re
import shutil

from common.core import ROOT, Failure, run
from external_suites import kafka
from installing.system_packages import codename
from releasing.contents import BUILT_IN, Release, notices, output_of, write

SOURCE = ROOT / "deploy/debian"
MAINTAINER = re.compile(r"(?<=^Maintainer: ).+", re.MULTILINE)
COMPILED_IN = {"kvstore": list(BUILT_IN), "libkvstore0": ["libprotozero-dev"]}


def maintainer() -> str:
    (default,) = MAINTAINER.findall((SOURCE / "control").read_text())
    name = os.environ.get("KVSTORE_DEB_MAINTAINER") or str(default)
    if not re.fullmatch(r"[^<>\s][^<>\r\n]* <[^<>@\s]+@[^<>@\s]+>", name):
        raise Failure(f"KVSTORE_DEB_MAINTAINER is {name!r}; write it as 'Ada Lovelace <ada@example.org>'")
    return name


def control() -> str:
    return MAINTAINER.sub(lambda _: maintainer(), (SOURCE / "control").read_text())


def changelog(release: Release) -> str:
    return (
        f"kvstore ({release.version}) {codename()}; urgency=medium\n\n  * Version {release.version}.\n\n"
        f" -- {maintainer()}  {email.utils.format_datetime(release.time)}\n"
    )


def seal(release: Release, tree: pathlib.Path, binaries: list[pathlib.Path], folder: pathlib.Path) -> None:
    """Adds documents and control files to debian/NAME, and builds the package."""
    name, work = tree.name, tree.parents[1]
    write(tree / f"usr/share/doc/{name}/copyright", (ROOT / "LICENSE").read_text())
    if name in COMPILED_IN:
        write(tree / f"usr/share/doc/{name}/NOTICE.gz", notices(COMPILED_IN[name]))
    write(tree / f"usr/share/doc/{name}/changelog.gz", changelog(release))
    files = sorted(path for path in tree.rglob("*") if path.is_file() and not path.is_symlink())
    sums = (f"{hashlib.md5(path.read_bytes()).hexdigest()}  {path.relative_to(tree)}\n" for path in files)
    write(tree / "DEBIAN/md5sums", "".join(sums))
    for script in (SOURCE / name).glob("*"):
        shutil.copy(script, tree / "DEBIAN")
    if name == "libkvstore0":
        write(tree / "DEBIAN/shlibs", f"libkvstore 0 {name} (>= {release.version})\n")
    # The loader may prefer another compiler's libstdc++, which belongs to no package.
    system = f"-l/lib/{platform.machine()}-linux-gnu"
    depends = ["-V" + output_of("dpkg-shlibdeps", system, "-O", *binaries, cwd=work).strip()] if binaries else []
    run(["dpkg-gencontrol", f"-p{name}", f"-P{tree}", *depends], cwd=work, quiet=True)
    run(["chmod", "-R", "u+w,go=rX", tree])
    command = ["dpkg-deb", "--root-owner-group", "-Zxz", "-z2", "--build", str(tree), str(folder)]
    run(command, env={"SOURCE_DATE_EPOCH": str(release.epoch)}, quiet=True)


def make_debs(release: Release, library_build: pathlib.Path, work: pathlib.Path, folder: pathlib.Path) -> None:
    debian = work / "debian"
    write(debian / "changelog", changelog(release))
    write(debian / "control", control())

    server = debian / "kvstore"
    release.install(server / "usr/bin", server / "usr/share")
    write(server / "etc/kvstore/kvstore.yaml", (SOURCE / "kvstore.yaml").read_text())
    write(server / "lib/systemd/system/kvstore.service", (SOURCE / "kvstore.service").read_text())
    seal(release, server, [server / "usr/bin/kvstore"], folder)

    connector = debian / "kvstore-kafka"
    run(["install", "-D", kafka.PROGRAM, connector / "usr/bin/kvstore-kafka"])
    write(connector / "usr/share/doc/kvstore-kafka/NOTICE.gz", kafka.NOTICE.read_text())
    seal(release, connector, [], folder)

    for name, component in (("libkvstore0", "runtime"), ("libkvstore-dev", "development")):
        install = ["cmake", "--install", str(library_build), "--strip", "--component", component]
        run(install, env={"DESTDIR": str(debian / name)}, quiet=True)
        seal(release, debian / name, list((debian / name).rglob("*.so.*.*")), folder)
