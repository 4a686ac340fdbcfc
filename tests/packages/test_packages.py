"""Installs what ./dev package has made, each package in a minimal Debian of its own."""

import json
import pathlib
import re
import shlex
import shutil
import tempfile
import unittest
import uuid

from client_libraries import go_client, js_client, python_client
from common.core import ROOT, Failure
from external_suites import kafka
from fresh_root import PACKAGES, Root, call
from installing.debian_root import can_make_roots
from releasing import changelog
from releasing.tarballs import check_portable
from testing.client_readmes import BLOCK, PRINTS

UNIT = "/lib/systemd/system/kvstore.service"
REPOSITORY = "file:///root/repository"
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

    def make_repository(self, *folders: str) -> None:
        """Makes REPOSITORY of these folders' files, committed or not."""
        built = shutil.ignore_patterns("build", "__pycache__")
        for folder in folders:
            shutil.copytree(ROOT / folder, self.root.home / "repository" / folder, ignore=built)
        shutil.copy(ROOT / "CMakeLists.txt", self.root.home / "repository")
        self.root.run("""
            cd repository; git init -b main; git add .
            git -c user.name=test -c user.email=test@localhost commit -m test""")

    def borrow(self, program: str, name: str) -> None:
        """Lends a program of this machine with its whole installation, because Debian's is too old."""
        path, link = pathlib.Path(program.strip()).resolve(), self.root.path / "usr/local/bin" / name
        self.root.lend(path.parents[1])
        link.unlink(missing_ok=True)
        link.symlink_to(path)

    def assert_prints(self, script: str, lines: list[str]) -> None:
        self.assertEqual(self.root.run_with_server(script).splitlines(), lines)


class Tarball(InRoot):
    def test_the_two_commands_of_the_manual_give_a_server_that_can_be_secured(self) -> None:
        output = self.root.run(f"""
            cd /packages; sha256sum --quiet -c SHA256SUMS
            {first_block("docs/start/install.md", "sh").strip()} >&2 &
            ln -s "$PWD/kvstore-cli" /usr/local/bin; cd
            await kvstore-cli put city Utrecht
            kvstore-cli security enable >&2
            kvstore-cli get city
            kill $!; wait $!""")
        self.assertEqual(output, "Utrecht\n")

    def test_it_holds_the_settings_of_an_edge_node(self) -> None:
        output = self.root.run("""
            cd "$(mktemp -d)"; tar -xzf /packages/kvstore-linux-*.tar.gz --strip-components 1
            ./kvstore server --config edge.yaml --print-config""")
        self.assertIn("edge-data", output)

    def test_it_holds_the_kafka_connector_with_its_licences(self) -> None:
        output = self.root.run("""
            cd "$(mktemp -d)"; tar -xzf /packages/kvstore-linux-*.tar.gz --strip-components 1
            grep -q franz-go LICENSE.kvstore-kafka
            ./kvstore-kafka --version""")
        self.assertEqual(output, f"kvstore-kafka {kafka.version()}\n")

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


class KafkaPackage(InRoot):
    installs = "/packages/kvstore-kafka_*.deb"

    def test_the_connector_runs_without_the_server_package_and_credits_its_modules(self) -> None:
        self.assertEqual(self.root.run("kvstore-kafka --version"), f"kvstore-kafka {kafka.version()}\n")
        notice = self.root.run("zcat /usr/share/doc/kvstore-kafka/NOTICE.gz")
        for name in ("Go's standard library", "github.com/twmb/franz-go", "google.golang.org/grpc"):
            self.assertIn(f"Includes code of {name}", notice)


class UnitAndManual(InRoot):
    installs = "/packages/kvstore_*.deb systemd strace mandoc zsh fish"

    def test_the_unit_is_valid_confined_and_not_enabled(self) -> None:
        self.assertEqual(self.root.run(f"systemd-analyze verify {UNIT} 2>&1"), "")
        self.assertIn(" OK", self.root.run(f"systemd-analyze security --offline=true --threshold=15 {UNIT}"))
        self.assertEqual(self.root.run("find /etc/systemd -name 'kvstore*'"), "")

    def test_the_unit_offers_no_reload_since_sighup_stops_a_node_without_certificate_files(self) -> None:
        self.assertNotRegex(self.root.run(f"cat {UNIT}"), r"(?m)^(ExecReload=|Type=notify-reload)")

    def test_the_unit_allows_every_system_call_of_a_node(self) -> None:
        groups = {part.split()[0]: re.findall(r"^ +([@\w-]+)$", part, re.MULTILINE)
                  for part in self.root.run("systemd-analyze syscall-filter").strip().split("\n\n")}

        def expand(names: list[str]) -> set[str]:
            return {each for name in names for each in (expand(groups[name]) if name in groups else [name])}

        allowed, denied, excepted = (expand(line.lstrip("~").split()) for line in unit_values("SystemCallFilter"))
        trace = self.root.run(f"""
            {start_service("strace -D -f -o /tmp/trace")}
            (kvstore put k v; kvstore save; kvstore compact; kvstore security enable) >&2
            kill $MAINPID; wait $MAINPID; cat /tmp/trace""")
        made = set(re.findall(r"^\d+ +(\w+)\(", trace, re.MULTILINE))
        self.assertIn("listen", made)
        self.assertEqual(made - (allowed - denied) - excepted, set())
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
        cases |= {"backup create --incr": "--incremental", "api-key cre": "create"}
        for shell in ("bash", "zsh", "fish"):
            for typed, word in cases.items():
                with self.subTest(shell=shell, typed=typed):
                    self.assertEqual(self.root.run(f"bash complete.sh {shell} 'kvstore-cli {typed}'").split(), [word])


class CAndCpp(InRoot):
    installs = "/packages/libkvstore*.deb g++ make pkgconf"

    def build_and_run(self, project: str) -> None:
        lines = self.write_program("clients/cpp", "app.cc", "cpp")
        (self.root.home / "CMakeLists.txt").write_text(project)
        self.assert_prints("rm -rf build; (cmake -B build; cmake --build build) >&2; build/app", lines)

    def test_c_builds_with_pkg_config(self) -> None:
        lines = self.write_program("lib", "app.c", "c")
        self.assert_prints("cc app.c $(pkg-config --cflags --libs kvstore); ./a.out", lines)

    def test_cpp_builds_from_the_package_and_then_from_git_alone(self) -> None:
        (script := self.root.home / "where.cmake").write_text('message(STATUS "${CMAKE_COMMAND}")\n')
        self.borrow(call("cmake", "-P", script).removeprefix("-- "), "cmake")
        project = first_block("clients/cpp/README.md", "cmake")
        self.build_and_run(project)
        self.assertNotRegex(self.root.run("ldd build/app"), "protobuf|grpc|boost")

        self.addCleanup(self.root.run, "dpkg -i /packages/libkvstore*.deb")
        self.root.apt_install("git libssl-dev libnghttp2-dev libprotozero-dev libkvstore0- libkvstore-dev-")
        self.make_repository("clients/cpp", "lib")
        fetch = first_block("clients/cpp/README.md", "text").replace("YOUR_URL", REPOSITORY)
        self.build_and_run(project.replace("find_package(kvstore REQUIRED)", fetch))


class Python(InRoot):
    installs = "git"

    def test_it_works_from_the_wheel_and_then_from_git(self) -> None:
        self.borrow(python_client.PYTHON, "python3")
        wanted = ["hatchling", *map(str, PACKAGES.glob("*.whl")), f"-c{python_client.SOURCES}/requirements-dev.txt"]
        call(python_client.PYTHON, "-m", "pip", "download", "-d", self.root.home, *wanted)
        lines = self.write_program("clients/python", "app.py", "python")
        activate = "export PIP_NO_INDEX=1 PIP_FIND_LINKS=$HOME PIP_QUIET=1; . venv/bin/activate"
        self.assert_prints(f"""
            python3 -m venv venv; {activate}
            {first_block("clients/python/README.md", "sh")}
            python app.py""", lines)

        self.make_repository("clients/python")
        self.assert_prints(f"""
            {activate}; pip uninstall -y kvstore-client; rm kvstore_client-*.whl
            pip install "git+{REPOSITORY}#subdirectory=clients/python"
            test -f venv/lib/*/site-packages/kvstore/py.typed
            python app.py
            cd repository/clients/python/tests; KVSTORE_BIN=/opt/kvstore python -m unittest test_basics""", lines)


class NodeAndGo(InRoot):
    """Debian 12's Node and Go are too old, so the root borrows this machine's. Dependencies come from their caches."""

    installs = "git libatomic1"

    def provide_npm(self) -> str:
        """Returns: the settings for it."""
        node, programs = call("node", "-p", "process.execPath").strip(), self.root.path / "usr/local/bin"
        if "libnode" in call("ldd", node):
            self.borrow(node, "node")
        else:
            shutil.copy(node, programs / "node")
        self.borrow(shutil.which("npm") or "npm", "npm")
        with tempfile.TemporaryDirectory() as folder:
            places = ["--prefix", folder, "--cache", str(self.root.home / ".npm")]
            js_client.npm("install", *places, *PACKAGES.glob("*.tgz"), cwd=pathlib.Path(folder))
        return f"export npm_config_offline=true npm_config_registry={call('npm', 'config', 'get', 'registry')}"

    def test_javascript_works_from_the_tarballs_and_from_git(self) -> None:
        settings, lines = self.provide_npm(), self.write_program("clients/js", "app.js", "js")
        from_git = "npm install git+file:///packages/client-js.git#client-js"
        for install in (first_block("clients/js/README.md", "sh"), from_git):
            self.assert_prints(f"""
                {settings}
                cd "$(mktemp -d)"; cp ~/app.js /packages/*.tgz .
                ({install}) >&2
                node app.js""", lines)
        self.assert_prints(f"""
            {settings}
            cd "$(mktemp -d)"; cp /packages/*.tgz .
            ({first_block("connectors/graphql/README.md", "sh").splitlines()[0]}) >&2
            node_modules/.bin/kvstore-graphql --version""", [f"kvstore-graphql {changelog.version()}"])

    def provide_go(self) -> str:
        """Returns: the settings for it."""
        go_client.go("mod", "tidy", "-diff")  # Downloads all that a user's `go mod tidy` reads.
        places = json.loads(call(go_client.toolchain() / "go", "env", "-json", "GOROOT", "GOMODCACHE", "GOCACHE"))
        self.root.lend(*places.values())
        settings = places | {"GOPROXY": f"file://{places['GOMODCACHE']}/cache/download", "GOSUMDB": "off"}
        return f"export {shlex.join(map('='.join, settings.items()))}; PATH=$GOROOT/bin:$PATH"

    def test_go_works_from_the_archive_and_from_git(self) -> None:
        settings, lines = self.provide_go(), self.write_program("clients/go", "app.go", "go")
        self.make_repository("clients/go")
        module, version = go_client.MODULE, f"v{go_client.version()}"
        # Go takes no file URL, so git maps a name to it. A new name keeps Go's cache from answering.
        remote = f"kvstore.example/{uuid.uuid4().hex}/kvstore"
        from_git = f"""
            git -C ~/repository tag clients/go/{version}
            for end in .git ''; do git config --global --add url.{REPOSITORY}.insteadOf https://{remote}$end; done
            export GOPRIVATE=kvstore.example GIT_ALLOW_PROTOCOL=file:https
            go mod edit -require {module}@{version} -replace {module}={remote}.git/clients/go@{version}"""
        packaged = go_client.packaged_module()
        from_archive = first_block("clients/go/README.md", "sh").replace(module, packaged)
        for install in (f"sed -i 's|{module}|{packaged}|' app.go; {from_archive}", from_git):
            self.assert_prints(f"""
                {settings}
                cd "$(mktemp -d)"; cp ~/app.go /packages/kvstore-client-go-* .; go mod init app
                {install}
                go mod tidy; go run .""", lines)


if __name__ == "__main__":
    unittest.main()
