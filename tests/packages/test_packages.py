"""Installs what ./dev package has made, each package in a minimal Debian of its own."""

import pathlib
import re
import shutil
import unittest

import clients_go
import clients_js
import clients_python
from client_install import repository_of
from dev_common import ROOT, Failure
from dev_readme import BLOCK, PRINTS
from fresh_root import PACKAGES, Root, call, can_make_roots
from package_tarball import check_portable

UNIT = "/lib/systemd/system/kvstore.service"
AS_SERVICE = "setpriv --reuid kvstore --regid kvstore --clear-groups --no-new-privs"


def first_block(page: str, language: str) -> str:
    return next(str(code) for kind, code in BLOCK.findall((ROOT / page).read_text()) if kind == language)


def unit_values(name: str) -> list[str]:
    return re.findall(rf"^{name}=(.*)", (ROOT / "deploy/debian/kvstore.service").read_text(), re.MULTILINE)


def start_service(tracer: str = "") -> str:
    return f"cd /; {AS_SERVICE} {tracer} {unit_values('ExecStart')[0]} >&2 & MAINPID=$!; await kvstore endpoint health"


@unittest.skipUnless(can_make_roots(), "fresh roots need root and namespaces")
class InRoot(unittest.TestCase):
    installs = ""
    root: Root

    @classmethod
    def setUpClass(cls) -> None:
        cls.root = Root()
        cls.addClassCleanup(shutil.rmtree, cls.root.path)
        if cls.installs:
            cls.root.apt_install(cls.installs)

    def write_program(self, folder: str, name: str, language: str) -> list[str]:
        """Writes the first program of a README. Returns: the lines that it must print."""
        code = first_block(f"{folder}/README.md", language)
        (self.root.home / name).write_text(code)
        self.assertTrue(PRINTS.search(code))
        return PRINTS.findall(code)

    def assert_prints(self, script: str, lines: list[str]) -> None:
        self.assertEqual(self.root.run_with_server(script).splitlines(), lines)


class Tarball(InRoot):
    def test_the_two_commands_of_the_manual_give_a_server_that_can_be_secured(self) -> None:
        output = self.root.run(f"""
            cd /packages; sha256sum --quiet -c SHA256SUMS
            {first_block("docs/operate/install.md", "sh").strip()} >&2 &
            ln -s "$PWD/kvstore-cli" /usr/local/bin; cd
            await kvstore-cli put city Utrecht
            kvstore-cli security enable >&2
            kvstore-cli get city
            kill $!; wait $!""")
        self.assertEqual(output, "Utrecht\n")

    def test_a_file_that_needs_a_newer_glibc_is_refused(self) -> None:
        with self.assertRaisesRegex(Failure, "GLIBC_2.36"):
            check_portable(next(self.root.path.glob("usr/lib/*/libstdc++.so.6")))


class DebianPackage(InRoot):
    installs = "/packages/kvstore_*.deb"

    def test_data_and_settings_outlive_upgrade_and_removal_but_not_a_purge(self) -> None:
        output = self.root.run(f"""
            dpkg --verify kvstore
            stat -c '%U %a' /var/lib/kvstore
            {start_service()}
            kvstore-cli put city Utrecht >&2
            kill $MAINPID; wait $MAINPID
            echo '# mine' >>/etc/kvstore/kvstore.yaml
            (dpkg -i {self.installs}; dpkg -r kvstore; dpkg -i {self.installs}) >&2
            {start_service()}
            kvstore get city; tail -n 1 /etc/kvstore/kvstore.yaml
            kill $MAINPID; wait $MAINPID
            dpkg --purge kvstore >&2
            find /etc /usr /var/lib -name '*kvstore*'""")
        self.assertEqual(output.splitlines(), ["kvstore 700", "Utrecht", "# mine"])


class UnitAndManual(InRoot):
    installs = "/packages/kvstore_*.deb systemd strace mandoc zsh fish"

    def test_the_unit_is_valid_confined_and_not_enabled(self) -> None:
        self.assertEqual(self.root.run(f"systemd-analyze verify {UNIT} 2>&1"), "")
        self.assertIn(" OK", self.root.run(f"systemd-analyze security --offline=true --threshold=15 {UNIT}"))
        self.assertEqual(self.root.run("find /etc/systemd -name 'kvstore*'"), "")

    def test_the_unit_allows_every_system_call_of_a_node(self) -> None:
        groups = {part.split()[0]: re.findall(r"^ +([@\w-]+)$", part, re.MULTILINE)
                  for part in self.root.run("systemd-analyze syscall-filter").strip().split("\n\n")}

        def expand(names: list[str]) -> set[str]:
            return {each for name in names for each in (expand(groups[name]) if name in groups else [name])}

        allowed, denied = (expand(line.lstrip("~").split()) for line in unit_values("SystemCallFilter"))
        trace = self.root.run(f"""
            {start_service("strace -D -f -o /tmp/trace")}
            (kvstore put k v; kvstore save; kvstore compact; kvstore security enable) >&2
            kill $MAINPID; wait $MAINPID; cat /tmp/trace""")
        made = set(re.findall(r"^\d+ +(\w+)\(", trace, re.MULTILINE))
        self.assertIn("listen", made)
        self.assertEqual(made - (allowed - denied), set())
        families = set(unit_values("RestrictAddressFamilies")[0].split())
        self.assertLessEqual(set(re.findall(r"socket\((\w+)", trace)), families)

    def test_man_pages_hold_every_word_of_the_help(self) -> None:
        lint = "for page in /usr/share/man/man1/kvstore*; do zcat $page | mandoc -Tlint -Wwarning; done"
        self.assertEqual(self.root.run(lint), "")
        commands = re.findall(r"^  (\S+)", self.root.run("kvstore --help"), re.MULTILINE)
        self.assertIn("server", commands)
        for name in commands:
            both = f"kvstore {name} --help; printf '\\0'; zcat /usr/share/man/*/kvstore-{name}.* | mandoc -Owidth=900"
            usage, page = re.sub(".\b", "", self.root.run(both)).split("\0")
            self.assertEqual(set(usage.split()) - set(page.split()), {"Usage:"}, name)

    def test_each_shell_completes_commands_verbs_flags_and_values(self) -> None:
        shutil.copy(pathlib.Path(__file__).with_name("complete.sh"), self.root.home)
        cases = {"keysp": "keyspace", "user disa": "disable", "put k --if-a": "--if-absent", "get k -o js": "json"}
        for shell in ("bash", "zsh", "fish"):
            for typed, word in cases.items():
                with self.subTest(shell=shell, typed=typed):
                    self.assertEqual(self.root.run(f"bash complete.sh {shell} 'kvstore-cli {typed}'").split(), [word])


class CAndCpp(InRoot):
    installs = "/packages/libkvstore*.deb g++ make cmake pkgconf"

    def build_and_run(self, project: str) -> None:
        lines = self.write_program("clients/cpp", "app.cc", "cpp")
        (self.root.home / "CMakeLists.txt").write_text(project)
        self.assert_prints("rm -rf build; (cmake -B build; cmake --build build) >&2; build/app", lines)

    def test_c_builds_with_pkg_config(self) -> None:
        lines = self.write_program("lib", "app.c", "c")
        self.assert_prints("cc app.c $(pkg-config --cflags --libs kvstore); ./a.out", lines)

    def test_cpp_builds_from_the_package_and_then_from_git_alone(self) -> None:
        project = first_block("clients/cpp/README.md", "cmake")
        self.build_and_run(project)
        self.assertNotRegex(self.root.run("ldd build/app"), "protobuf|grpc|boost")

        self.addCleanup(self.root.run, "dpkg -i /packages/libkvstore*.deb")
        self.root.apt_install("git libssl-dev libnghttp2-dev libprotozero-dev libkvstore0- libkvstore-dev-")
        repository = repository_of("cpp", self.root.home)
        shutil.copytree(ROOT / "lib", repository / "lib", ignore=shutil.ignore_patterns("build"))
        shutil.copy(ROOT / "CMakeLists.txt", repository)
        self.root.run("""
            cd repository; git add .; git branch -M main
            git -c user.name=test -c user.email=test@localhost commit -m test""")
        fetch = first_block("clients/cpp/README.md", "text").replace("YOUR_URL", "file:///root/repository")
        self.build_and_run(project.replace("find_package(kvstore REQUIRED)", fetch))


class Wheel(InRoot):
    installs = "python3-venv"

    def test_it_installs_with_its_dependencies_and_works(self) -> None:
        call(clients_python.PYTHON, "-m", "pip", "download", "-d", self.root.home, *PACKAGES.glob("*.whl"))
        self.assert_prints(f"""
            export PIP_NO_INDEX=1 PIP_FIND_LINKS=. PIP_QUIET=1
            python3 -m venv venv; . venv/bin/activate
            {first_block("clients/python/README.md", "sh")}
            python app.py""", self.write_program("clients/python", "app.py", "python"))


class NodeAndGo(InRoot):
    """Debian 12's Node and Go are too old, so this machine's tools install into the root."""

    def test_the_npm_tarball_works(self) -> None:
        node = call("node", "-p", "process.execPath").strip()
        if "libnode" in call("ldd", node):
            self.root.apt_install("nodejs")
        shutil.copy(node, self.root.path / "usr/local/bin/node")
        clients_js.npm("install", "--prefix", self.root.home, *PACKAGES.glob("*.tgz"), cwd=self.root.home)
        self.assert_prints("node app.js", self.write_program("clients/js", "app.js", "js"))

    def test_the_go_archive_works(self) -> None:
        project = self.root.home / "go"
        project.mkdir()
        shutil.copy(next(PACKAGES.glob("kvstore-client-go-*")), project)
        lines = self.write_program("clients/go", "go/app.go", "go")
        script = f"go mod init app\n{first_block('clients/go/README.md', 'sh')}go mod tidy; go build"
        call("env", *map("=".join, clients_go.settings().items()), "sh", "-ec", script, cwd=project)
        self.assert_prints("go/app", lines)
