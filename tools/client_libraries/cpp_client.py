"""The C++ client and the C interface, as a Library of client_libraries/interface.py."""

import json
import pathlib
import re
import shutil

from common.core import BUILD, CLANG_FORMAT, CLANG_TIDY, ROOT, WITH_JEMALLOC, Counts, jobs, run, run_captured, say
from installing.system_packages import SANITIZER_PACKAGES
from installing.toolchains import CMAKE

SOURCE = ROOT / "clients/cpp"
FOLDER = BUILD / "clients/cpp"
WARNINGS = "-Wall -Wextra -Wpedantic -Wshadow -Wconversion -Werror"
# As in cmake/KvstoreOptions.cmake: one clone is served from what another has compiled.
LAUNCHER = f"env;CCACHE_BASEDIR={ROOT};CCACHE_NOHASHDIR=1;ccache"
SANITIZERS = {"asan": "address,undefined,fuzzer-no-link", "tsan": "thread"}
HARDENING = "-O2 -DNDEBUG -D_FORTIFY_SOURCE=2 -D_GLIBCXX_ASSERTIONS -fstack-protector-strong"


def packages() -> list[str]:
    return [CMAKE, "libprotozero-dev", "g++", "libgrpc++-dev", "protobuf-compiler-grpc", *SANITIZER_PACKAGES]


def setup() -> None:
    """All that it needs comes from Debian."""


def generate(root: pathlib.Path) -> list[str]:
    return []


def configure(name: str, **settings: str) -> pathlib.Path:
    settings["CMAKE_CXX_COMPILER_LAUNCHER"] = LAUNCHER
    definitions = [f"-D{key}={value}" for key, value in settings.items()]
    run(["cmake", "-GNinja", "-S", SOURCE, "-B", FOLDER / name, *definitions], quiet=True)
    return FOLDER / name


def configure_tests(name: str) -> pathlib.Path:
    flags = f"{WARNINGS} -g1 -fsanitize={SANITIZERS[name]} -fno-sanitize-recover=all -D_GLIBCXX_ASSERTIONS"
    flags += f" -ffile-prefix-map={ROOT}/="
    return configure(
        name, KVSTORE_CLIENT_TESTS="ON", BUILD_SHARED_LIBS="OFF", CMAKE_BUILD_TYPE="None",
        CMAKE_C_COMPILER="clang-19", CMAKE_CXX_COMPILER="clang++-19", CMAKE_C_FLAGS=flags, CMAKE_CXX_FLAGS=flags,
        CMAKE_EXE_LINKER_FLAGS="-fuse-ld=lld", CMAKE_EXPORT_COMPILE_COMMANDS="ON",
    )  # fmt: skip


def build_tests(name: str, *targets: str) -> pathlib.Path:
    run([WITH_JEMALLOC, "ninja", "-C", configure_tests(name), f"-j{jobs()}", *targets], quiet=True)
    return FOLDER / name / "tests"


def build_release(name: str = "release", compiler: str = "g++") -> pathlib.Path:
    """Builds the shared library with GCC."""
    folder = configure(
        name, CMAKE_CXX_COMPILER=compiler, CMAKE_INSTALL_PREFIX="/usr", CMAKE_CXX_FLAGS_RELEASE=HARDENING,
        CMAKE_CXX_FLAGS=f"{WARNINGS} -ffile-prefix-map={ROOT}=.", CMAKE_SHARED_LINKER_FLAGS="-Wl,-z,now,-z,defs",
    )  # fmt: skip
    run(["ninja", "-C", folder], quiet=True)
    return folder


def build_for_debian() -> pathlib.Path:
    """With Debian's own GCC, because a newer one may need a C++ library that Debian lacks."""
    return build_release("debian", "/usr/bin/g++")


def lint() -> None:
    run([CLANG_FORMAT, "--dry-run", "-Werror", "lib/kvstore_test.c"])
    folder = configure_tests("asan")
    units = [entry["file"] for entry in json.loads((folder / "compile_commands.json").read_text())]
    run([
        WITH_JEMALLOC, CLANG_TIDY, "--quiet", "-p", folder, "--header-filter=/clients/cpp/", "--extra-arg=-w",
        "--checks=-clang-analyzer-*,-bugprone-suspicious-include", *(unit for unit in units if not unit.endswith(".c")),
    ], quiet=True)  # fmt: skip


def build_ahead() -> None:
    build_tests("asan", "client_test", "c_test", "parsers_fuzz", "runner")
    build_tests("tsan", "client_test", "c_test")
    build_release()


def counted(name: str, *command: str | pathlib.Path) -> Counts:
    """Runs a test program. It counts as one test unless it prints its own count."""
    code, output = run_captured(command, 300)
    if code != 0:
        say(output[-20000:])
        return Counts(failures=[(f"cpp {name}", "./dev clients unit cpp")])
    count = re.search(r"(?<=\[  PASSED  \] )\d+|^\d+(?= passed)", output, re.MULTILINE)
    return Counts(passed=int(count[0]) if count else 1)


def test() -> Counts:
    counts = Counts()
    for name in SANITIZERS:
        folder = build_tests(name, "client_test", "c_test")
        for program in ("client_test", "c_test"):
            counts.add(counted(f"{program} {name}", ROOT / "lib/with_server.sh", folder / program))
    fuzzer = build_tests("asan", "parsers_fuzz") / "parsers_fuzz"
    counts.add(counted("fuzz", fuzzer, "-max_total_time=4", "-seed=1", f"-artifact_prefix={FOLDER}/"))
    counts.add(counted("make test", "make", "-C", "lib", "test", f"BUILD={build_release()}"))
    return counts


def runners() -> dict[str, list[str]]:
    return {"cpp": [str(build_tests("asan", "runner") / "runner")]}


def benches() -> dict[str, list[str]]:
    library = build_release()
    folder = FOLDER / "bench"
    folder.mkdir(exist_ok=True)
    plugin = f"--plugin=protoc-gen-grpc={shutil.which('grpc_cpp_plugin')}"
    protos = ["kvstore/v1/types.proto", "kvstore/v1/kv.proto"]
    run(["protoc", "-Iapi", plugin, f"--cpp_out={folder}", f"--grpc_out={folder}", *protos])
    source = SOURCE / "tests/bench.cc"
    flags = ["-std=c++23", "-O2", "-DNDEBUG", "-isystem", str(folder), f"-I{SOURCE}/include"]
    run([CLANG_TIDY, "--quiet", "--checks=-clang-analyzer-*", source, "--", *flags], quiet=True)
    parts = [source, *(folder / f"kvstore/v1/{name}.pb.cc" for name in ("types", "kv", "kv.grpc"))]
    for part in parts:
        run(["ccache", "clang++-19", *flags, "-c", part], cwd=folder)
    run([
        "clang++-19", *(f"{part.stem}.o" for part in parts), f"-L{library}", f"-Wl,-rpath,{library}", "-lkvstore",
        "-lgrpc++", "-lgrpc", "-lgpr", "-lprotobuf", "-labsl_synchronization", "-o", "bench",
    ], cwd=folder)  # fmt: skip
    return {"cpp": [str(folder / "bench")]}


def package(folder: pathlib.Path) -> list[pathlib.Path]:
    """Its packages are Debian's, which releasing/debian_packages.py makes together with the server's."""
    return []


def readme_environment(folder: pathlib.Path) -> dict[str, str]:
    """The folder is the user's home, with a clone in which the library is built already."""
    (folder / "kvstore").symlink_to(ROOT)
    return {"HOME": str(folder), "BUILD": str(build_release())}


def readme_programs(folder: pathlib.Path, blocks: list[tuple[str, str]]) -> list[list[str]]:
    """Each block of code but the first continues `main`."""
    first, *more = (code for language, code in blocks if language != "cmake")
    source = "\n".join([first.rstrip().removesuffix("}"), *more, "}\n"])
    if project := dict(blocks).get("cmake"):
        (folder / "app.cc").write_text(source)
        (folder / "CMakeLists.txt").write_text(project)
        settings = {"CMAKE_PREFIX_PATH": str(folder / ".local"), "CXXFLAGS": WARNINGS}
        run(["sh", "-c", "cmake . && cmake --build ."], env=settings, cwd=folder, quiet=True)
    else:
        (folder / "app.c").write_text(source)
        found = next((folder / ".local").rglob("pkgconfig"))
        settings = {"PKG_CONFIG_PATH": str(found), "LD_RUN_PATH": str(found.parent)}
        run(["sh", "-c", f"cc {WARNINGS} app.c -o app $(pkg-config --cflags --libs kvstore)"], env=settings, cwd=folder)
    return [[str(folder / "app")]]
