"""Fetches Redis' own test suite, runs it against kvstore, and checks the results."""

import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest

from common.server_command import server_command
from harness.cluster import ClusterTestCase, OneCluster, free_ports
from harness.server import ROOT
from harness.waiting import wait_until

BIN = os.environ.get("KVSTORE_BIN", "")
EXCEPTIONS = ROOT / "tests" / "compat" / "redis_t0.txt"

FILES = [
    "unit/type/string",
    "unit/type/incr",
    "unit/keyspace",
    "unit/expire",
    "unit/scan",
    "unit/multi",
    "unit/quit",
    "unit/info",
]
# These send many more commands.
PROGRAM_FILES = ["unit/type/hash", "unit/type/set", "unit/pubsub", "unit/pubsubshard", "unit/scripting"]
PROGRAM_FILES += ["unit/bitops", "unit/bitfield", "unit/hyperloglog", "unit/functions"]
# Only the long runs have time for these.
LIST_FILES = ["unit/type/list", "unit/type/list-2", "unit/type/list-3", "unit/type/zset"]
SEARCH_FILES = ["unit/geo", "unit/sort"]
STREAM_FILES = ["unit/type/stream", "unit/type/stream-cgroups"]
# Some of its tests expect an invalidation before the next reply, which is likely only on one core.
TRACKING_FILES = ["unit/tracking"]
SLOW_TESTS = ["SCAN regression test for issue #4906", "SDIFF fuzzing"]
SLOW_TESTS += [
    "BITPOS/BITCOUNT fuzzy testing using SETBIT",
    "Fuzzing dense/sparse encoding: Redis should always detect errors",
    "PFCOUNT multiple-keys merge returns cardinality of union #1",
    "PFCOUNT multiple-keys merge returns cardinality of union #2",
    *(f"ZDIFF fuzzing - {encoding}" for encoding in ("listpack", "skiplist")),
    "ZSET skiplist order consistency when elements are moved",
    *(f"Stress tester for #3343-alike bugs comp: {depth}" for depth in range(3)),
    "XDEL fuzz test",
    "XRANGE fuzzing",
    *(f"GEOSEARCH fuzzy test - {shape}" for shape in ("byradius", "bybox")),
]
# (file, text, replacement), made in the copy that runs.
EDITS = [
    # The first block needs only one server.
    ("unit/pubsubshard", '"pubsubshard external:skip"', '"pubsubshard"'),
]
# These remove the stream without waiting until the client is blocked. Here the removal could come first.
REMOVALS = ["DEL mystream", "SET mystream val1"]
EDITS += [
    ("unit/type/stream-cgroups", f'"{after}"\n        r {words}\n', f'"{after}"\nwait_for_blocked_client\nr {words}\n')
    for after, removals in ((">", [*REMOVALS, "MULTI", "FLUSHALL"]), ("$", REMOVALS))
    for words in removals
]
# This test expects two clients to be blocked in order, but does not wait for either.
EDITS += [
    ("unit/type/list", f"target{count}{{t}} 0\n        {after}",
     f"target{count}{{t}} 0\nwait_for_blocked_clients_count {count}\n{after}")
    for count, after in ((1, "$rd2 brpoplpush blist{t} target2"), (2, "r lpush blist{t} foo"))
]  # fmt: skip
# These expect the invalidations of a write before the next command. Here they take a few turns of the event loop,
# and each round trip of another client takes at least one.
PING_FIRST = """set ::other [redis_client]
trace add execution ::redis::__dispatch__ enter {apply {args {foreach _ {1 2 3 4} {$::other ping}}}}
"""
EDITS += [("unit/tracking", "proc clean_all", PING_FIRST + "proc clean_all")]
SPLITS = "b,foo,key2,mykey1,mykey2,myset2,set2,set4,y,z"
TAGS = (
    "-slow -needs:debug -needs:repl -needs:save -needs:config-maxmemory "
    "-needs:config-resetstat -large-memory -needs:pfdebug"
)
LONG = os.environ.get("KVSTORE_LONG") == "1"
SUITE_SECONDS = 600
FETCH_SECONDS = 120
START_SECONDS = 20

# Begins a line of the list that is about a cluster alone.
ON_CLUSTER = "on a cluster: "
# The same for a database of several shards. Such a test is not run there.
WITH_SHARDS = "with shards: "
# Begins a line about a test that is not run, because its failure would disturb the tests after it.
NOT_RUN = "not run: "
# The fewest tests that the files hold; fewer means that the suite did not run to its end.
TESTS_MIN = 200
PROGRAM_TESTS_MIN = 280

COLOUR = re.compile(r"\x1b\[[0-9;]*m")
RESULT = re.compile(r"^\[(ok|err|exception)\]: (.*)$")
TIME = re.compile(r" \(\d+ ms\)$")
PLACE = re.compile(r" in tests/.*$")


def fetch_suite(folder):
    """The unpacked source, or None where Debian's archive cannot be reached."""
    given = os.environ.get("KVSTORE_REDIS_SOURCE")
    if given:
        return pathlib.Path(given)
    if shutil.which("apt-get") is None:
        return None
    (folder / "lists" / "partial").mkdir(parents=True)
    (folder / "cache" / "archives" / "partial").mkdir(parents=True)
    (folder / "sources.list").write_text("deb-src http://deb.debian.org/debian bookworm main\n")
    (folder / "apt.conf").write_text(
        f'Dir::Etc::SourceList "{folder}/sources.list";\n'
        'Dir::Etc::SourceParts "-";\n'
        f'Dir::State::Lists "{folder}/lists";\n'
        f'Dir::Cache "{folder}/cache";\n'
        'APT::Sandbox::User "root";\n'
    )
    settings = dict(os.environ, APT_CONFIG=str(folder / "apt.conf"))
    for words in (["update"], ["source", "--download-only", "redis"]):
        try:
            done = subprocess.run(
                ["apt-get", "-q", *words],
                cwd=folder,
                env=settings,
                capture_output=True,
                timeout=FETCH_SECONDS,
                check=False,
            )
        except subprocess.TimeoutExpired:
            return None
        if done.returncode != 0:
            return None
    archives = list(folder.glob("redis_*.orig.tar.gz"))
    if not archives:
        return None
    subprocess.run(["tar", "xzf", archives[0].name], cwd=folder, check=True)
    sources = list(folder.glob("redis-*/runtest"))
    return sources[0].parent if sources else None


def copy_tests(source, folder):
    shutil.copytree(source / "tests", folder / "tests")
    shutil.copy(source / "runtest", folder)
    for file, text, replacement in EDITS:
        path = folder / "tests" / f"{file}.tcl"
        if text.encode() not in path.read_bytes():
            raise AssertionError(f"{file} no longer contains {text}; update EDITS")
        path.write_bytes(path.read_bytes().replace(text.encode(), replacement.encode(), 1))
    return folder


def read_exceptions(prefix=""):
    """{(file, test): reason} of the lines that begin with this prefix, or with none."""
    found = {}
    for line in EXCEPTIONS.read_text().splitlines():
        if not line.startswith(prefix + "unit/"):
            continue
        test, reason = line.removeprefix(prefix).rsplit(" -- ", 1)
        file, name = test.split(": ", 1)
        found[(file, name)] = reason
    return found


def parse_results(text):
    """({passed}, {failed}) of the suite's output, as (file, test)."""
    passed, failed = set(), set()
    file = ""
    for line in COLOUR.sub("", text).splitlines():
        if line.startswith("Testing "):
            file = line.removeprefix("Testing ").strip()
        match = RESULT.match(line)
        if not match:
            continue
        name = PLACE.sub("", TIME.sub("", match.group(2)))
        (passed if match.group(1) == "ok" else failed).add((file, name))
    return passed, failed


class SuiteCase(unittest.TestCase):
    """The server lives as long as one test; data is in a folder of its own."""

    left_out = [] if LONG else SLOW_TESTS

    @classmethod
    def setUpClass(cls):
        cls.suite = None
        if BIN and shutil.which("tclsh"):
            folder = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="kvstore-redis-source-"))
            source = fetch_suite(pathlib.Path(folder))
            cls.suite = source and copy_tests(source, pathlib.Path(folder) / "copy")

    def setUp(self):
        if not BIN:
            self.skipTest("KVSTORE_BIN does not name the server")
        if shutil.which("tclsh") is None:
            self.skipTest("tclsh is not installed")
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="kvstore-redis-suite-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        if self.suite is None:
            self.skipTest("the source package of redis cannot be fetched")

    def start_server(self, durability, *flags):
        port = free_ports(1)[0]
        log = open(self.folder / "server.log", "wb")
        self.addCleanup(log.close)
        settings = ["--default-engine", "memory", "--durability", durability, *flags]
        command = server_command(BIN, self.folder / f"data-{durability}", *settings, resp=port)
        server = subprocess.Popen(command, stdout=log, stderr=log)
        self.addCleanup(self.end_server, server)

        def answers():
            self.assertIsNone(server.poll(), (self.folder / "server.log").read_text())
            # The port is taken before the node serves.
            with socket.create_connection(("127.0.0.1", port), timeout=1) as client:
                client.sendall(b"PING\r\n")
                return client.recv(16) == b"+PONG\r\n"

        wait_until(answers, "the server to answer", ignore=(OSError,))
        return server, port

    @staticmethod
    def end_server(server):
        if server.poll() is None:
            server.send_signal(signal.SIGTERM)
            try:
                server.wait(timeout=START_SECONDS)
            except subprocess.TimeoutExpired:
                server.kill()
                server.wait()

    def run_suite(self, port, files, in_database_0=True, skipped=()):
        """Otherwise the suite works in database 9. The same tests run."""
        words = ["./runtest", "--host", "127.0.0.1", "--port", str(port)]
        # The suite listens 32 below its base port. By default that may be the port of another test.
        words += ["--baseport", str(free_ports(1)[0] + 32)]
        words += ["--singledb"] if in_database_0 else []
        words += ["--ignore-encoding", "--ignore-digest", "--durable", "--tags", TAGS + " -singledb:skip"]
        for name in [*self.left_out, *(name for _file, name in [*read_exceptions(NOT_RUN), *skipped])]:
            words += ["--skiptest", name]
        for file in files:
            words += ["--single", file]
        done = subprocess.run(
            words,
            cwd=self.suite,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=SUITE_SECONDS,
            check=False,
        )
        return done.stdout.decode(errors="replace")

    def judge(self, text, files, tolerated=()):
        passed, failed = parse_results(text)
        exceptions = read_exceptions()
        unexpected = sorted(failed - set(exceptions) - set(tolerated))
        details = [part[:1500] for part in COLOUR.sub("", text).split("\n[") if part.startswith(("err", "exception"))]
        shown = "\n[".join(part for part in details if any(name in part for _file, name in unexpected))
        self.assertEqual(unexpected, [], "tests that must pass fail:\n[" + shown)
        least = TESTS_MIN + (PROGRAM_TESTS_MIN if PROGRAM_FILES[0] in files else 0)
        self.assertGreaterEqual(len(passed | failed), least, text[-4000:])
        # Several tests may have one name.
        stale = sorted((passed - failed) & set(exceptions))
        self.assertEqual(stale, [], "these pass now: take them out of " + EXCEPTIONS.name)

    def check(self, durability, files, *flags):
        server, port = self.start_server(durability, *flags)
        text = self.run_suite(port, files)
        self.assertIsNone(server.poll(), "the server has ended:\n" + text[-4000:])
        self.judge(text, files)

    def server_holder(self):
        holder = ClusterTestCase()
        holder.setUp()
        self.addCleanup(holder.doCleanups)
        return holder

    def check_with_shards(self, files):
        holder = self.server_holder()
        node = holder.started("--default-engine", "memory", "--durability", "memory")
        holder.cli(node, "keyspace", "create", "redis/9", "--split-at", SPLITS)
        text = self.run_suite(node.resp_port, files, in_database_0=False, skipped=read_exceptions(WITH_SHARDS))
        self.judge(text, files)

    def check_on_cluster(self, is_wanted, files):
        """Through one node of three, chosen when all of them serve."""
        nodes = OneCluster.start(self)
        leader = OneCluster.leader(self, nodes)
        node = next(node for node in nodes if is_wanted(node, leader))
        text = self.run_suite(node.resp_port, files)
        self.assertEqual([n.name for n in nodes if not n.is_running()], [], "ended:\n" + text[-4000:])
        self.judge(text, files, read_exceptions(ON_CLUSTER))
