"""The tarball: the server with all libraries but those of the C and C++ runtimes, and the Kafka connector."""

import pathlib
import re
import shutil

from common.core import ROOT, Failure, run
from external_suites import kafka
from releasing.contents import BUILT_IN, Release, notices, output_of, write

RUNTIME = re.compile(r"lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+)\.so\.\d+")
# The newest symbol versions of Ubuntu 22.04, the oldest system that the tarball is for.
NEWEST = {"GLIBC": (2, 35), "GLIBCXX": (3, 4, 30), "CXXABI": (1, 3, 13), "GCC": (12, 0, 0)}
EXPAT_RANDOM = """#include <sys/random.h>
__attribute__((visibility("hidden"))) void arc4random_buf(void* out, size_t size) {
    if (getentropy(out, size) != 0) __builtin_trap();
}
"""


def check_portable(file: pathlib.Path) -> None:
    needs = output_of("objdump", "-p", file).partition("Version References:")[2]
    for family, version in re.findall(rf" ({'|'.join(NEWEST)})_(\S+)", needs):
        if not version[0].isdigit() or tuple(map(int, version.split("."))) > NEWEST[family]:
            raise Failure(f"{file} needs {family}_{version}, which Ubuntu 22.04 lacks; `objdump -T` names the symbol")


def relink_expat(library: pathlib.Path, target: pathlib.Path) -> None:
    """Debian's Expat needs glibc 2.36 for arc4random_buf() alone. This links its static archive with a replacement."""
    source = target.with_name("random.c")
    write(source, EXPAT_RANDOM)
    archive = ["-Wl,--whole-archive", library.resolve().with_name("libexpat.a"), "-Wl,--no-whole-archive"]
    run(["clang-19", "-O2", "-shared", "-fPIC", "-s", f"-Wl,-soname,{target.name}", "-o", target, source, *archive])
    source.unlink()


def bundle_libraries(program: pathlib.Path, folder: pathlib.Path) -> list[str]:
    """Returns: the Debian packages that they come from."""
    folder.mkdir()
    patterns = []
    for name, path in re.findall(r"(\S+) => (/\S+)", output_of("ldd", program)):
        if not RUNTIME.fullmatch(name):
            if name.startswith("libexpat."):
                relink_expat(pathlib.Path(path), folder / name)
            else:
                shutil.copyfile(path, folder / name)
            check_portable(folder / name)
            patterns.append("*" + path.removeprefix("/usr"))  # dpkg knows it with or without /usr
    return sorted({line.split(":")[0] for line in output_of("dpkg-query", "-S", *patterns).splitlines()})


def make_tarball(release: Release, work: pathlib.Path, folder: pathlib.Path) -> None:
    top = work / f"kvstore-linux-{release.architecture}"
    check_portable(release.program)
    release.install(top, top / "share")
    bundled = bundle_libraries(release.program, top / "lib")
    # Unlike RUNPATH, RPATH also holds for the libraries that these libraries need.
    run(["patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/lib", top / "kvstore"])
    shutil.copy(ROOT / "deploy/tarball/dev-config.yaml", top)
    shutil.copy(ROOT / "deploy/edge.yaml", top)
    write(top / "LICENSE", notices([*BUILT_IN, *bundled]))
    shutil.copy(kafka.PROGRAM, top)
    shutil.copy(kafka.NOTICE, top / "LICENSE.kvstore-kafka")
    shutil.copytree("/usr/share/common-licenses", top / "share/common-licenses", symlinks=True)
    run([
        "tar", "--sort=name", f"--mtime=@{release.epoch}", "--owner=0", "--group=0", "--numeric-owner",
        "--mode=u+w,go=rX", "-C", work, "-czf", folder / f"{top.name}.tar.gz", top.name,
    ])  # fmt: skip
