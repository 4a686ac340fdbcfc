"""What the machine around a node does: readers of its log, other accounts, an old kernel."""

import contextlib
import ctypes
import errno
import fcntl
import os
import pathlib
import re
import signal
import socket
import stat
import struct
import subprocess
import unittest

from harness.chaos.disks import NotHere, run
from harness.containers import read_last_stage
from harness.server import OK, STOP_SECONDS, Http, ServerTestCase

SYS_EPOLL_PWAIT2 = 441  # on every architecture
SYS_SOCKET = 41 if os.uname().machine == "x86_64" else 198
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2


def refuse_system_call(number: int, error: int, first_argument: int | None = None) -> None:
    """Makes the call fail in this process from now on, as a container's seccomp profile does."""
    load, skip_unless_equal, answer = 0x20, 0x15, 0x06
    fail, allow = 0x0005_0000, 0x7FFF_0000
    argument = [] if first_argument is None else [(load, 0, 0, 16), (skip_unless_equal, 0, 1, first_argument)]
    steps = [(load, 0, 0, 0), (skip_unless_equal, 0, 1 + len(argument), number), *argument,
             (answer, 0, 0, fail | error), (answer, 0, 0, allow)]  # fmt: skip
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    program = struct.pack("HP", len(steps), ctypes.addressof(code))
    prctl = ctypes.CDLL(None).prctl
    if prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program):
        raise OSError("no seccomp filter is allowed here")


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
    def test_new_clients_do_not_wait_for_the_table_of_descriptors_to_grow(self):
        status = pathlib.Path(f"/proc/{self.started().process.pid}/status").read_text()
        self.assertGreaterEqual(int(re.findall(r"FDSize:\s+(\d+)", status)[0]), 1024)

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

    def listening_as_the_image(self):
        host = dict(pair.split("=") for pair in read_last_stage()["Env"])["KVSTORE_HTTP_ADDR"].rpartition(":")[0]
        return self.server("--insecure", "--http-addr", f"{host}:0")

    def test_the_images_address_serves_ipv4_and_ipv6(self) -> None:
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            self.skipTest("this machine has no IPv6")
        server = self.listening_as_the_image().start()
        for host in ("127.0.0.1", "::1"):
            with contextlib.closing(Http(server.http_port, host=host)) as client:
                self.assertEqual(client.request("GET", "/v1/keys").status, 200)

    def test_a_kernel_without_ipv6_will_do(self) -> None:
        server = self.server("--insecure", "--http-addr", "[::]:0")
        try:
            server.start(preexec_fn=lambda: refuse_system_call(SYS_SOCKET, errno.EAFNOSUPPORT, socket.AF_INET6))
        except subprocess.SubprocessError:
            self.skipTest("no seccomp filter is allowed here")
        self.assertEqual(server.http("GET", "/v1/keys").status, 200)

    def test_a_kernel_without_epoll_pwait2_will_do(self) -> None:
        server = self.server()
        for error in (errno.ENOSYS, errno.EPERM):
            try:
                server.start(preexec_fn=lambda error=error: refuse_system_call(SYS_EPOLL_PWAIT2, error))
            except subprocess.SubprocessError:
                self.skipTest("no seccomp filter is allowed here")
            with server.redis() as redis:
                self.assertEqual(redis("SET", "k", "v"), "OK")
            self.assertEqual(server.terminate(), OK)

    def test_a_file_system_without_a_size_is_not_full(self) -> None:
        volume = self.folder / "volume"
        volume.mkdir()
        try:
            run("mount", "-t", "tmpfs", "-o", "size=0", "none", volume)
        except NotHere as why:
            self.skipTest(str(why))
        self.addCleanup(run, "umount", "--lazy", volume)

        server = self.started("--wal-segment-bytes", str(1 << 18), data_dir=volume / "data")

        with server.redis() as redis:
            for _ in range(30):  # The log measures the free space before each new file.
                self.assertEqual(redis("SET", "k", bytes(100_000)), "OK")

    def assert_private(self, folder: pathlib.Path):
        for path in [folder, *folder.rglob("*")]:
            try:
                mode = stat.S_IMODE(path.stat().st_mode)
            except FileNotFoundError:
                continue  # the running node has renamed or removed it
            self.assertEqual(mode & 0o077, 0, f"{path} has mode {mode:o}")


if __name__ == "__main__":
    unittest.main()
