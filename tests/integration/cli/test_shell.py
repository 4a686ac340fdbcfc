"""The shell as people type into it: at a terminal, and line by line from a program."""

import os
import pty
import select
import subprocess
import time
import unittest

from harness.server import BINARY, START_SECONDS, ServerTestCase, clean_environment

PROMPT = b"kvstore> "


class Terminal:
    """`kvstore shell` at a terminal of its own."""

    def __init__(self, endpoint, home, **variables):
        ours, its = pty.openpty()
        inherited = {k: v for k, v in clean_environment().items() if k != "LANG" and not k.startswith("LC_")}
        self.process = subprocess.Popen(
            [BINARY, "shell", "--endpoints", endpoint], stdin=its, stdout=its, stderr=its,
            env={**inherited, "TERM": "xterm", "HOME": str(home), **variables},
        )  # fmt: skip
        os.close(its)
        self.terminal = ours
        self.screen = b""

    def read_until(self, text):
        """Everything from the last call to `text`."""
        end = time.monotonic() + START_SECONDS
        while text not in self.screen:
            ready = select.select([self.terminal], [], [], max(0, end - time.monotonic()))[0]
            if not ready:
                raise AssertionError(f"{text!r} did not come: {self.screen!r}")
            self.screen += os.read(self.terminal, 65536)
        before, _, self.screen = self.screen.partition(text)
        return before + text

    def run(self, line):
        """Types a line; returns when the next prompt is there."""
        os.write(self.terminal, line.encode() + b"\n")
        self.read_until(b"\n")
        self.read_until(PROMPT)

    def close(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        os.close(self.terminal)


class Prompt(ServerTestCase):
    def value_after(self, line, **variables):
        """What the key `name` holds after `line` was typed."""
        terminal = Terminal(f"127.0.0.1:{self.node.http_port}", self.folder, **variables)
        self.addCleanup(terminal.close)
        terminal.read_until(PROMPT)
        terminal.run(line)
        return self.node.http("GET", "/v1/keys/name", headers={"Accept": "application/octet-stream"}).data

    def test_text_of_any_language_is_stored_as_typed(self):
        self.node = self.started()
        # No locale (a container), one that this machine lacks, and none at all.
        surroundings = [{}, {"LANG": "xx_XX.UTF-8"}, {"LANG": "C.UTF-8"}, {"LOCPATH": "/nonexistent"}]
        for number, variables in enumerate(surroundings):
            with self.subTest(variables=variables):
                text = f"José-日本語-🙂-{number}"
                self.assertEqual(self.value_after(f"PUT name {text}", **variables).decode(), text)


class Script(ServerTestCase):
    def setUp(self):
        super().setUp()
        endpoint = f"127.0.0.1:{self.started('--default-engine', 'memory').http_port}"
        self.process = subprocess.Popen(
            [BINARY, "shell", "--endpoints", endpoint], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env=clean_environment(),
        )  # fmt: skip
        self.addCleanup(self.process.stdout.close)
        self.addCleanup(self.process.wait)
        self.addCleanup(self.process.kill)

    def ask(self, line):
        """Sends one line, and waits for its answer before there is another."""
        self.process.stdin.write(line)
        self.process.stdin.flush()
        return self.process.stdout.readline()

    def test_a_program_gets_each_answer_before_it_asks_on(self):
        for value in (b'{"name":"Ada"}', b'{"name": "Ada Lovelace"}', b"C:\\temp\\new", "José".encode()):
            self.assertEqual(self.ask(b"PUT k " + value + b"\n"), b"OK\n")
            self.assertEqual(self.ask(b"GET k\r\n"), value + b"\n")
        self.process.stdin.close()
        self.assertEqual(self.process.wait(START_SECONDS), 0)

    def test_a_file_from_an_editor_is_understood(self):
        script = "PUT k Zürich\r\nGET k\r\nEXIT\r\n".encode("utf-16")
        self.assertEqual(self.process.communicate(script, START_SECONDS)[0].decode(), "OK\nZürich\n")


if __name__ == "__main__":
    unittest.main()
