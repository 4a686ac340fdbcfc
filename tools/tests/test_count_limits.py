"""How ./dev bench counts compares instruction counts with the stored ones, and checks replies."""

import contextlib
import pathlib
import select
import socket
import tempfile
import unittest

from harness import count_clients as clients, count_limits
from harness.count_limits import Limit, judge, lowest_counts


class Comparison(unittest.TestCase):
    def test_a_count_fails_above_two_percent(self):
        self.assertEqual([judge(count, Limit(1000))[0] for count in (1000, 1020, 1020.1)], [True, True, False])

    def test_a_count_three_percent_below_passes_and_asks_for_an_update(self):
        self.assertNotIn("--update", judge(971, Limit(1000))[1])
        passes, text = judge(970, Limit(1000))
        self.assertTrue(passes)
        self.assertIn("--update", text)

    def test_a_case_may_have_its_own_tolerance(self):
        limit = Limit(1000, 5, "spread")
        self.assertEqual([judge(count, limit)[0] for count in (1050, 1051)], [True, False])
        self.assertNotIn("--update", judge(960, limit)[1])

    def test_a_case_without_a_count_or_without_a_stored_count_fails(self):
        self.assertFalse(judge(None, Limit(1000))[0])
        self.assertFalse(judge(1000, None)[0])


class Attempts(unittest.TestCase):
    def lowest(self, *results):
        asked = []

        def measure(names):
            asked.append(names)
            return results[len(asked) - 1]

        return lowest_counts(["a", "b"], {"a": Limit(100), "b": Limit(100)}, measure), asked

    def test_only_a_case_over_its_limit_is_repeated(self):
        self.assertEqual(self.lowest({"a": 101, "b": 110}, {"b": 100}), ({"a": 101, "b": 100}, [["a", "b"], ["b"]]))

    def test_the_lowest_of_three_attempts_counts(self):
        self.assertEqual(self.lowest({"a": 100, "b": 110}, {"b": 105}, {"b": 120})[0], {"a": 100, "b": 105})

    def test_a_case_that_timed_out_is_repeated(self):
        self.assertEqual(self.lowest({}, {"a": 100}, {}), ({"a": 100}, [["a", "b"], ["a", "b"], ["b"]]))


class File(unittest.TestCase):
    def setUp(self):
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "counts.toml")

    def test_an_update_keeps_tolerances_and_other_cases_and_drops_removed_ones(self):
        self.path.write_text('a = { count = 1, tolerance = 4, reason = "3 %" }\nb = { count = 2 }\nx = { count = 3 }')
        count_limits.update({"a": 10.6, "c": 30}, ["a", "b", "c", "d"], self.path)
        self.assertEqual(count_limits.read(self.path), {"a": Limit(11, 4, "3 %"), "b": Limit(2), "c": Limit(30)})

    def test_a_tolerance_needs_a_reason(self):
        self.path.write_text("a = { count = 1, tolerance = 4 }")
        self.assertRaisesRegex(ValueError, "reason", count_limits.read, self.path)


class Replies(unittest.TestCase):
    def is_answered(self, kind, expected, reply):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            with contextlib.closing(kind(listener.getsockname()[1])) as client, listener.accept()[0] as server:
                client.send([(b"request", expected)])
                server.sendall(reply)
                select.select([client.socket], [], [], 60)
                return client.is_answered()

    def test_a_redis_reply_must_be_complete_and_exact(self):
        self.assertTrue(self.is_answered(clients.Connection, b"+OK\r\n", b"+OK\r\n"))
        self.assertFalse(self.is_answered(clients.Connection, b"+OK\r\n", b"+O"))
        self.assertRaises(clients.WrongReply, self.is_answered, clients.Connection, b"+OK\r\n", b"-ERR\r\n")

    def test_a_grpc_call_that_ends_without_a_message_is_wrong(self):
        message = clients.frame(clients.DATA, 0, 1, b"\0\0\0\0\2\x08\1")
        end = clients.frame(clients.HEADERS, clients.END_STREAM, 1, b"")
        self.assertTrue(self.is_answered(clients.GrpcConnection, b"\x08", message + end))
        self.assertFalse(self.is_answered(clients.GrpcConnection, b"\x08", message))
        self.assertRaises(clients.WrongReply, self.is_answered, clients.GrpcConnection, b"\x08", end)


if __name__ == "__main__":
    unittest.main()
