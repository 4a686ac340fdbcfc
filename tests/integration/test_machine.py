"""What the machine around a node does: readers of its log, other accounts."""

import fcntl
import os
import pathlib
import re
import signal
import stat
import subprocess
import unittest

from support import OK, STOP_SECONDS, ServerTestCase


def fill(pipe):
    """Until it takes nothing more."""
    flags = fcntl.fcntl(pipe, fcntl.F_GETFL)
    fcntl.fcntl(pipe, fcntl.F_SETFL, flags | os.O_NONBLOCK)
    for size in (4096, 1):
        try:
            while True:
                os.write(pipe, b"x" * size)
        except BlockingIOError:
            pass
    fcntl.fcntl(pipe, fcntl.F_SETFL, flags)


class Machine(ServerTestCase):
    def test_a_log_that_nobody_reads_holds_nothing_up(self):
        reader, writer = os.pipe()
        self.addCleanup(os.close, writer)
        server = self.server("--log-performance-interval", "100ms")
        server.process = subprocess.Popen(
            server.command(), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=writer
        )
        text = ""
        with os.fdopen(reader, "rb", 0) as log:
            while not re.search(r"^  grpc .*\n", text, re.MULTILINE):
                text += log.read(4096).decode()
            server.read_banner(text)
            fill(writer)

            with server.redis() as redis:
                for number in range(300):
                    self.assertEqual(redis("SET", f"k{number}", "v"), "OK")
            self.assertEqual(server.http("GET", "/livez").status, 200)
            server.process.send_signal(signal.SIGTERM)
            self.assertEqual(server.process.wait(STOP_SECONDS), OK)

    def test_no_other_account_reads_the_data(self):
        data = self.folder / "data"
        data.mkdir(mode=0o755)
        server = self.server()
        server.start(umask=0o022)
        with server.redis() as redis:
            redis("SET", "k", "v")
            redis("SAVE")
        self.assert_private(data)
        self.assertEqual(server.terminate(), OK)

        # As an older version left them.
        for path in [data, *data.rglob("*")]:
            path.chmod(0o755 if path.is_dir() else 0o644)
        server.start(umask=0o022)
        self.assert_private(data)

    def assert_private(self, folder: pathlib.Path):
        for path in [folder, *folder.rglob("*")]:
            try:
                mode = stat.S_IMODE(path.stat().st_mode)
            except FileNotFoundError:
                continue  # the running node has renamed or removed it
            self.assertEqual(mode & 0o077, 0, f"{path} has mode {mode:o}")


if __name__ == "__main__":
    unittest.main()
