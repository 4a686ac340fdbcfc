"""What the tests with real processes share: a server in a folder of its own, and clients.

Every server binds port 0 and says in its banner which ports it got, so tests run side
by side. A test ends only processes that it started.
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest
import urllib.parse

from common.server_command import server_command
from harness.login import Login, auth_command
from harness.waiting import TIMEOUT_SECONDS, WaitTimeout, wait_until

ROOT = pathlib.Path(os.environ.get("KVSTORE_ROOT", pathlib.Path(__file__).resolve().parents[2]))
BINARY = os.environ.get("KVSTORE_BIN", str(ROOT / "build/dev/kvstore"))

# Set by `./dev test --cores N`: every server runs so, and its connections keep moving.
CORES = {k: v for k, v in os.environ.items() if k in ("KVSTORE_CORES", "KVSTORE_CONNECTION_PLACEMENT")}

# Generous: a sanitizer build on a busy machine starts slowly.
START_SECONDS = TIMEOUT_SECONDS
STOP_SECONDS = TIMEOUT_SECONDS

OK = 0
ERROR = 1
CONFIG_INVALID = 3
CORRUPTION = 12
DATA_RACE = 66  # the thread sanitizer ends a server with it

CRASH_CODES = (DATA_RACE, -signal.SIGSEGV, -signal.SIGABRT, -signal.SIGBUS, -signal.SIGILL, -signal.SIGFPE)
SANITIZER_REPORT = re.compile(r"(?:ERROR|WARNING|SUMMARY): \w+Sanitizer|:\d+:\d+: runtime error: ")


def assert_no_crash(code, output):
    """Fails if a process ended with the exit code of a crash, or printed a sanitizer report."""
    if report := SANITIZER_REPORT.search(output):
        raise AssertionError(f"sanitizer report, exit code {code}:\n{output[max(0, report.start() - 500):][:20000]}")
    if code in CRASH_CODES:
        raise AssertionError(f"crash with exit code {code}:\n{output[-8000:]}")


def clean_environment():
    """Ours, without settings that would change what a server does."""
    kept = {k: v for k, v in os.environ.items() if not k.startswith(("KVSTORE_", "OTEL_"))}
    kept.pop("NODE_ADDRESS", None)
    return kept | CORES


# What a client sees of a server that is killed.
BROKEN_CONNECTION = (OSError, EOFError, http.client.HTTPException)


class DidNotStart(Exception):
    """A server ended before it was ready. `code` and `output` say how."""

    def __init__(self, code, output):
        super().__init__(f"exit code {code}: {output[-2000:]}")
        self.code = code
        self.output = output


class Server:
    """One server process at a time over one data directory."""

    program = BINARY
    host = "127.0.0.1"
    peer_port = 0
    # A test that crashes the server on purpose sets this.
    may_crash = False
    # With a login, the clients of this server use it, and TLS.
    login: Login | None = None

    def __init__(self, folder, *flags, data_dir=None):
        self.folder = pathlib.Path(folder)
        self.data_dir = pathlib.Path(data_dir or self.folder / "data")
        self.flags = list(flags)
        self.process = None
        self.starts = 0
        self.log_path = None
        self.runs = []
        self.http_port = self.resp_port = self.grpc_port = None

    def command(self, *more):
        return server_command(self.program, self.data_dir, *self.flags, *more, peer=self.peer_port)

    def start(self, *more, **popen):
        """Starts and waits until it serves. Raises DidNotStart."""
        self.spawn(*more, **popen)
        return self.wait_ready()

    def wait_ready(self):
        """Waits until it serves. Raises DidNotStart if it exits, and WaitTimeout if it is too slow."""

        def has_banner():
            ended = self.process.poll() is not None
            if re.search(r"^  grpc .*\n", self.log(), re.MULTILINE):
                return True
            if ended:
                self.check_no_crash()
                raise DidNotStart(self.process.returncode, self.log())
            return False

        try:
            wait_until(has_banner, "the banner", START_SECONDS)
        except WaitTimeout:
            self.kill()
            # A restart that hangs is a fault of recovery, which a retry would hide.
            kind = WaitTimeout if self.starts == 1 else AssertionError
            raise kind(f"not ready after {START_SECONDS} s: {self.log()[-4000:]}") from None
        self.read_banner(self.log())
        return self

    def spawn(self, *more, **popen):
        """Starts and does not wait."""
        self.starts += 1
        self.log_path = self.folder / f"log-{self.starts}"
        with open(self.log_path, "wb") as log:
            self.process = subprocess.Popen(
                self.command(*more), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                cwd=self.folder, env=self.environment(), **popen,
            )  # fmt: skip
        self.runs.append((self.process, self.log_path))

    def environment(self):
        return clean_environment()

    def read_banner(self, text):
        def port(name):
            return int(re.search(rf"^  {name} +\S*:(\d+)\b", text, re.MULTILINE)[1])

        self.http_port = port("http")
        self.resp_port = port("redis")
        self.grpc_port = port("grpc")

    def log(self):
        return self.log_path.read_text(errors="replace")

    def kill(self):
        """SIGKILL; the operating system keeps what was written."""
        if self.process and self.process.poll() is None:
            self.process.kill()
        if self.process:
            self.process.wait(STOP_SECONDS)
        self.check_no_crash()

    def check_no_crash(self):
        """Covers every start so far, so that the last kill() finds a crash that a restart has hidden."""
        for process, log_path in [] if self.may_crash else self.runs:
            assert_no_crash(process.poll(), log_path.read_text(errors="replace") if log_path.is_file() else "")

    def terminate(self):
        """SIGTERM. Returns: the exit code."""
        self.process.send_signal(signal.SIGTERM)
        try:
            code = self.process.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"still running {STOP_SECONDS} s after SIGTERM: {self.log()[-4000:]}") from None
        self.check_no_crash()
        return code

    def restart_after_kill(self):
        self.kill()
        return self.start()

    def memory_bytes(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(r"VmRSS:\s+(\d+) kB", status)[1]) * 1024

    def peak_memory_bytes(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s+(\d+) kB", status)[1]) * 1024

    def redis(self, **options):
        return Redis(self.resp_port, **{"host": self.host, "login": self.login, **options})

    def http(self, method, target, body=None, headers=None, port=None):
        """One request on a connection of its own. Returns: an Answer."""
        with contextlib.closing(Http(port or self.http_port, host=self.host, login=self.login)) as client:
            return client.request(method, target, body, headers)


class ServerTestCase(unittest.TestCase):
    """Gives each test a temporary folder, and ends its servers after it."""

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="kvstore-test-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.addCleanup(self.check_no_assertion_failed)

    def doCleanups(self):
        """unittest drops the errors of an instance that only holds servers for a class. They include crashes."""
        if self._outcome is not None:
            return super().doCleanups()
        with contextlib.ExitStack() as stack:
            for function, arguments, options in self._cleanups:
                stack.callback(function, *arguments, **options)
            self._cleanups.clear()
        return True

    def check_no_assertion_failed(self):
        """A cluster outlives the crash of one node, so a test may not notice it otherwise."""
        for path in (*self.folder.glob("log-*"), *self.folder.glob("*/log-*")):
            text = path.read_text(errors="replace") if path.is_file() else ""
            self.assertEqual([line for line in text.splitlines() if "assertion failed" in line], [], path)
            assert_no_crash(None, text)

    def server(self, *flags, **options):
        """A server that is not yet started."""
        server = Server(self.folder, *flags, **options)
        self.addCleanup(server.kill)
        return server

    def started(self, *flags, **options):
        return self.server(*flags, **options).start()

    def assert_refuses_to_start(self, server, code, *words):
        """Returns: what it said."""
        with self.assertRaises(DidNotStart) as caught:
            server.start()
        self.assertEqual(caught.exception.code, code, caught.exception.output)
        for word in words:
            self.assertIn(word, caught.exception.output)
        return caught.exception.output


def run_server_command(*arguments, cwd=None, seconds=START_SECONDS):
    """`kvstore server ARGUMENTS`, which is expected to end by itself."""
    ended = subprocess.run(
        [BINARY, "server", *arguments], cwd=cwd, env=clean_environment(), capture_output=True,
        text=True, timeout=seconds, check=False,
    )  # fmt: skip
    assert_no_crash(ended.returncode, ended.stderr)
    return ended


class RedisError(Exception):
    """An error reply."""


def encode_command(*words):
    parts = [b"*%d\r\n" % len(words)]
    for word in words:
        data = word if isinstance(word, bytes) else str(word).encode()
        parts.append(b"$%d\r\n%b\r\n" % (len(data), data))
    return b"".join(parts)


class Redis:
    """A client of the Redis protocol, version 2. Error replies are raised, or values in pipelines."""

    def __init__(self, port, timeout=20, host="127.0.0.1", login=None):
        self.socket = socket.create_connection((host, port), timeout=timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if login:
            self.socket = login.tls.wrap_socket(self.socket, server_hostname=host)
        self.reader = self.socket.makefile("rb")
        if login and (reply := self.pipeline([auth_command(login.header)])) != ["OK"]:
            self.close()
            raise ConnectionRefusedError(f"AUTH: {reply}")

    def close(self):
        self.reader.close()
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def send_raw(self, data):
        self.socket.sendall(data)

    def __call__(self, *words):
        self.send_raw(encode_command(*words))
        reply = self.read()
        if isinstance(reply, RedisError):
            raise reply
        return reply

    def pipeline(self, commands):
        self.send_raw(b"".join(encode_command(*words) for words in commands))
        return [self.read() for _ in commands]

    def line(self):
        line = self.reader.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the server closed the connection")
        return line[:-2]

    def read(self):
        line = self.line()
        kind, rest = line[:1], line[1:]
        if kind == b"+":
            return rest.decode()
        if kind == b"-":
            return RedisError(rest.decode(errors="replace"))
        if kind == b":":
            return int(rest)
        if kind == b"$":
            return self.read_bulk(int(rest))
        if kind == b"*":
            return None if rest == b"-1" else [self.read() for _ in range(int(rest))]
        raise ConnectionError(f"no reply begins like {line[:50]!r}")

    def read_bulk(self, size):
        if size < 0:
            return None
        data = self.reader.read(size + 2)
        if len(data) != size + 2:
            raise ConnectionError("the server closed the connection within a reply")
        return data[:-2]

    def scan_all(self, pattern, count=1000):
        """Every key of SCAN MATCH."""
        keys, cursor = [], b"0"
        while True:
            cursor, page = self("SCAN", cursor, "MATCH", pattern, "COUNT", count)
            keys += page
            if cursor == b"0":
                return keys


class Answer:
    """An HTTP answer, read to its end."""

    def __init__(self, response, data):
        self.status = response.status
        self.headers = {name.lower(): value for name, value in response.getheaders()}
        self.data = data

    @property
    def type(self):
        return self.headers.get("content-type", "")

    def json(self):
        return json.loads(self.data)


class Http:
    """A keep-alive HTTP connection. Bodies that are not bytes go as JSON."""

    def __init__(self, port, timeout=30, host="127.0.0.1", login=None):
        self.headers = login.header if login else {}
        self.connection = (
            http.client.HTTPSConnection(host, port, timeout=timeout, context=login.tls)
            if login
            else http.client.HTTPConnection(host, port, timeout=timeout)
        )

    def close(self):
        self.connection.close()

    def request(self, method, target, body=None, headers=None):
        headers = self.headers | dict(headers or {})
        if body is not None and not isinstance(body, bytes):
            body = json.dumps(body).encode()
            headers.setdefault("Content-Type", "application/json")
        self.connection.request(method, target, body, headers)
        response = self.connection.getresponse()
        return Answer(response, response.read())


def key_path(key):
    """The target of a key, given as text or bytes."""
    return "/v1/keys/" + urllib.parse.quote(key, safe="")


def raw_exchange(port, data, timeout=20, shut=False):
    """Sends bytes and reads until the server closes. Returns: what it sent."""
    with socket.create_connection(("127.0.0.1", port), timeout=timeout) as connection:
        with contextlib.suppress(ConnectionError):
            connection.sendall(data)
            if shut:
                connection.shutdown(socket.SHUT_WR)
        received = bytearray()
        with contextlib.suppress(ConnectionError):
            while piece := connection.recv(65536):
                received += piece
        return bytes(received)


def cpu_seconds(node: Server, threads: str = "*") -> float:
    files = pathlib.Path(f"/proc/{node.process.pid}/task").glob(f"{threads}/schedstat")
    return sum(int(file.read_text().split()[0]) for file in files) / 1e9
