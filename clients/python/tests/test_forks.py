"""Each test has a process of its own, since gRPC reads its variables once."""

import os
import subprocess
import sys
import unittest

from servers import real_node

PROGRAM = """
import os, signal, sys, kvstore
client = kvstore.KVStoreClient(sys.argv[1], timeout=20)
if sys.argv[2] == "used":
    lease = client.lease(600)
    client.put("leased", "kept", lease=lease)
for _ in range(3):
    if os.fork() == 0:
        signal.alarm(30)
        try:
            if sys.argv[2] == "used":
                assert lease.lost
                lease.release()
            print(client.increment(sys.argv[3]), flush=True)
        except kvstore.ClosedError:
            print("closed", flush=True)
        os._exit(0)
    os.wait()
print(client.increment(sys.argv[3]))
assert sys.argv[2] != "used" or client.get("leased") == b"kept"
"""


class Forks(unittest.TestCase):
    address: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.address = real_node(cls)

    def output(self, state: str, **env: str) -> list[str]:
        command = [sys.executable, "-c", PROGRAM, self.address, state, self.id()]
        return subprocess.check_output(command, env=os.environ | env, text=True, timeout=120).split()

    def test_an_idle_client_goes_on_in_both_and_its_leases_stay_with_the_parent(self) -> None:
        self.assertEqual(self.output("used"), ["1", "2", "3", "4"])

    def test_an_unused_client_needs_no_fork_support(self) -> None:
        self.assertEqual(self.output("unused", GRPC_ENABLE_FORK_SUPPORT="0"), ["1", "2", "3", "4"])

    def test_a_used_one_fails_without_it_and_does_not_hang(self) -> None:
        self.assertEqual(self.output("used", GRPC_ENABLE_FORK_SUPPORT="0"), ["closed"] * 3 + ["1"])
