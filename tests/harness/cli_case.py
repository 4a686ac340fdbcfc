"""A test case for CLI commands that keep running, such as watch, lock and elect."""

# mypy: allow-untyped-calls, no-warn-return-any
import os
import pty
import select
import subprocess
from typing import IO, Any

from harness.cluster import ClusterTestCase
from harness.server import BINARY, START_SECONDS, Server, clean_environment

# Prints its token and the ids of two processes that ignore SIGTERM, one in a session of its own.
STUBBORN = ("sh", "-c", "trap '' TERM; setsid sleep 600 & echo $KVSTORE_LOCK_TOKEN $$ $!; wait")


def read_until(descriptor: int, end: bytes) -> str:
    text = b""
    while not text.endswith(end):
        ready = select.select([descriptor], [], [], START_SECONDS)[0]
        if not ready or not (byte := os.read(descriptor, 1)):
            raise AssertionError(f"{end!r} did not come: {text!r}")
        text += byte
    return text.decode()


class Running(subprocess.Popen[bytes]):
    """A command in the background."""

    stdout: IO[bytes]
    stderr: IO[bytes]

    def line(self) -> str:
        return read_until(self.stdout.fileno(), b"\n")[:-1]

    def end(self) -> tuple[int, str]:
        """Returns: its exit code and its messages."""
        return self.wait(START_SECONDS), self.stderr.read().decode()


class CoordinationTestCase(ClusterTestCase):
    endpoints = ""

    def use(self, *nodes: Server) -> None:
        self.endpoints = ",".join(f"127.0.0.1:{node.http_port}" for node in nodes)

    def variables(self) -> dict[str, str]:
        return clean_environment() | {"KVSTORE_ENDPOINTS": self.endpoints, "HOME": str(self.folder)}

    def command(self, *words: str, expect: int = 0, stdin: bytes = b"") -> str:
        """Returns: what it printed, and then its messages."""
        ended = subprocess.run(
            [BINARY, *words], env=self.variables(), input=stdin, capture_output=True,
            timeout=60, check=False, cwd=self.folder,
        )  # fmt: skip
        self.assertEqual(ended.returncode, expect, ended.stdout + ended.stderr)
        return (ended.stdout + ended.stderr).decode()

    def background(self, *words: str, program: tuple[str, ...] = (BINARY,), **streams: Any) -> Running:
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | streams
        process = Running([*program, *words], env=self.variables(), cwd=self.folder, **streams)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def at_terminal(self, *words: str) -> tuple[Running, int]:
        """Returns: the command, in the foreground of a new terminal, and that terminal."""
        ours, its = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, its)
        program = ("env", "--default-signal", "setsid", "--ctty", BINARY)
        return self.background(*words, program=program, stdin=its, stdout=its, stderr=its), ours

    def watch(self, *words: str) -> Running:
        """A watch that has begun."""
        watch = self.background("watch", *words, "--show-positions")
        self.assertRegex(watch.line(), "^POSITION\t|position")
        return watch

    def stubborn_holder(self, *flags: str) -> tuple[Running, int, list[int]]:
        """Returns: `kvstore lock`, its token, and the processes of its command."""
        holder = self.background("lock", "l", *flags, "--", *STUBBORN)
        token, *processes = map(int, holder.line().split())
        return holder, token, processes
