"""The blocking client in a process that gevent has patched."""

import subprocess
import sys
import unittest

from servers import PATIENCE, real_node

PROGRAM = """
import sys
from gevent import monkey
monkey.patch_all()
address, mode, timeout = sys.argv[1:]
if mode == "init":
    from grpc.experimental.gevent import init_gevent
    init_gevent()
import kvstore

def batch():
    for result in client.batch([kvstore.put(mode, "2")]):
        if result.error:
            raise result.error

with kvstore.KVStoreClient(address, timeout=float(timeout)) as client:
    client.put(mode, "1")
    assert client.get(mode) == b"1"
    for call in (
        lambda: client.transact(lambda tx: tx.get(mode)),
        lambda: client.watch("quiet").poll(0.01),
        lambda: list(client.scan(mode)),
        batch,
    ):
        try:
            call()
            print("done")
        except kvstore.ClosedError as error:
            print("advice" if "init_gevent()" in str(error) else error)
"""


class Gevent(unittest.TestCase):
    address: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.address = real_node(cls)

    def outcomes(self, mode: str) -> list[str]:
        command = [sys.executable, "-c", PROGRAM, self.address, mode, str(PATIENCE)]
        return subprocess.check_output(command, text=True, timeout=3 * PATIENCE).splitlines()

    def test_streams_are_refused_with_advice_and_single_keys_still_work(self) -> None:
        self.assertEqual(self.outcomes("plain"), ["advice"] * 4)

    def test_all_calls_work_after_following_the_advice(self) -> None:
        self.assertEqual(self.outcomes("init"), ["done"] * 4)
