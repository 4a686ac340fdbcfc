"""Servers whose instruction counts do not depend on the speed or the load of the machine.

Their clock advances only when this module says so (count_preload.c), so no heartbeat, election or other timer
falls into a count. Under load they are stopped with SIGSTOP, and run one at a time until they are idle. Each
event loop iteration therefore finds the same input in every run.
"""

# mypy: allow-untyped-calls
import contextlib
import ctypes
import mmap
import os
import pathlib
import re
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

from default_nodes import Node
from harness.waiting import wait_until

# Valgrind 3.19 has no io_uring, and the placement of connections on several cores depends on timing.
FLAGS = ("--cores", "1", "--io-uring=false")
# Valgrind reports the same CPU model on every host with AVX2, so libraries choose the same code on all of them.
# These settings keep glibc from `rep movsb` and `rep stosb`, which callgrind counts once for each byte.
TUNABLES = ":".join(
    f"glibc.cpu.x86_{name}_threshold=0x10000000" for name in ("rep_movsb", "rep_stosb", "non_temporal")
)
INSTRUMENT, DUMP, STOP = 1, 2, 3
MILLISECOND = 1_000_000
# The kernel compares the deadlines of condition variables with the real clock. One that is behind would spin.
AHEAD_NS = 86_400_000 * MILLISECOND
TICK_MS = 20
POLL_SECONDS = 0.002
BUSY_SECONDS_MAX = 120
# A request needs a few passes over the nodes. After these, it is taken to wait for a timer.
PASSES_WITHOUT_CLOCK = 10
PASSES_MAX = 2000


class Control(ctypes.Structure):
    _fields_ = [(name, ctypes.c_int64) for name in ("monotonic_ns", "wall_ahead_ns", "request")]


def prepare(binary: str, folder: pathlib.Path) -> None:
    """Puts the programs that LockStep needs into `folder`. Valgrind 3.19 cannot read Clang's debug data."""
    subprocess.run(["strip", "-g", "-o", folder / "kvstore", binary], check=True)
    source = pathlib.Path(__file__).with_name("count_preload.c")
    subprocess.run(["clang-19", "-O2", "-shared", "-fPIC", "-o", folder / "preload.so", source], check=True)


def sleeping_threads(node: Node) -> list[bytes] | None:
    """Returns: how often each thread was scheduled, or None if one is running or waits for the disk."""
    tasks = f"/proc/{node.process.pid}/task"
    switches = []
    try:
        for thread in os.listdir(tasks):
            with open(f"{tasks}/{thread}/status", "rb", buffering=0) as file:
                status = file.read()
            if b"State:\tS" not in status:
                return None
            switches.append(status[status.index(b"voluntary_ctxt_switches"):])
    except (FileNotFoundError, ProcessLookupError):
        return None
    return switches


def is_idle(node: Node) -> bool:
    """Looks twice, because a thread may wake another one and fall asleep during the first look."""
    first = sleeping_threads(node)
    return first is not None and first == sleeping_threads(node)


def wait_for(node: Node, is_done: Callable[[], bool]) -> None:
    def check() -> bool:
        if node.process.poll() is not None:
            raise RuntimeError(f"{node.name} ended with code {node.process.returncode}: {node.log()[-2000:]}")
        return is_done()

    wait_until(check, f"{node.name} to finish, with its clock stopped", BUSY_SECONDS_MAX, poll_seconds=POLL_SECONDS)


class LockStep:
    """Nodes with one clock. The first node runs under callgrind."""

    def __init__(self, programs: pathlib.Path, folder: pathlib.Path, size: int, *flags: str) -> None:
        path = folder / "control"
        path.write_bytes(bytes(ctypes.sizeof(Control)))
        with open(path, "r+b") as file:
            self.control = Control.from_buffer(mmap.mmap(file.fileno(), 0))
        self.control.monotonic_ns = time.monotonic_ns() + AHEAD_NS
        self.control.wall_ahead_ns = time.time_ns() - time.monotonic_ns()
        self.output = folder / "callgrind.out"
        self.dumps = 0
        callgrind = [
            "valgrind", "--tool=callgrind", "--instr-atstart=no", "--vgdb=no", f"--callgrind-out-file={self.output}",
        ]  # fmt: skip
        self.nodes = [
            Node(folder, f"n{at + 1}", [*([] if at else callgrind), str(programs / "kvstore")], *FLAGS, *flags)
            for at in range(size)
        ]
        for node in self.nodes:
            node.variables = {
                "LD_PRELOAD": str(programs / "preload.so"), "COUNT_CONTROL": str(path), "GLIBC_TUNABLES": TUNABLES,
            }  # fmt: skip

    @contextlib.contextmanager
    def running_freely(self) -> Iterator[None]:
        """For set-up. The clock advances only while all nodes are idle, so a slow node causes no timeout."""
        is_over = threading.Event()

        def tick() -> None:
            while not is_over.wait(TICK_MS / 1000):
                if all(node.process and is_idle(node) for node in self.nodes):
                    self.control.monotonic_ns += TICK_MS * MILLISECOND

        for node in self.nodes:
            if node.process:
                node.resume()
        ticker = threading.Thread(target=tick)
        ticker.start()
        try:
            yield
        finally:
            is_over.set()
            ticker.join()
        for node in self.nodes:
            self.run_until_idle(node)

    def run_until_idle(self, node: Node) -> None:
        node.resume()
        wait_for(node, lambda: is_idle(node))
        node.pause()
        os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def run_until(self, is_answered: Callable[[], bool]) -> None:
        for number in range(PASSES_MAX):
            if number >= PASSES_WITHOUT_CLOCK:
                self.control.monotonic_ns += MILLISECOND
            for node in self.nodes:
                self.run_until_idle(node)
            if is_answered():
                return
        raise TimeoutError(f"no reply within {PASSES_MAX} ms of the servers' time")

    def request(self, what: int) -> None:
        node = self.nodes[0]
        self.control.request = what
        node.resume()
        wait_for(node, lambda: not self.control.request)
        self.run_until_idle(node)

    def dump(self) -> pathlib.Path:
        """Returns: the profile of all threads since the previous dump."""
        self.request(DUMP)
        self.dumps += 1
        return pathlib.Path(f"{self.output}.{self.dumps}")


def instructions_in(profile: pathlib.Path) -> int:
    return int(re.findall(r"^totals: (\d+)", profile.read_text(), re.MULTILINE)[0])
