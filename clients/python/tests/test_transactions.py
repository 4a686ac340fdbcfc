"""Reading many keys in one step of a transaction."""

import unittest

from servers import PATIENCE, real_node

import kvstore


class GetMany(unittest.TestCase):
    def test_it_shows_own_writes_and_conflicts_when_an_absent_key_appears(self) -> None:
        client = kvstore.KVStoreClient(real_node(type(self)), timeout=PATIENCE)
        self.addCleanup(client.close)
        client.batch([kvstore.put("a", "1"), kvstore.put("empty", ""), kvstore.put("deleted", "1")])
        runs: list[list[bytes | None]] = []

        def read(tx: kvstore.Transaction) -> None:
            tx.put("own", "2")
            tx.delete("deleted")
            self.assertEqual(tx.get_many([]), [])
            self.assertRaises(TypeError, tx.get_many, "a")
            runs.append(tx.get_many(["late", "a", "own", "deleted", "empty", "a"]))
            if len(runs) == 1:
                client.put("late", "3")

        client.transact(read)

        rest = [b"1", b"2", None, b"", b"1"]
        self.assertEqual((runs[0], runs[-1]), ([None, *rest], [b"3", *rest]))
