"""All-or-nothing transactions over HTTP, gRPC and the CLI, in a keyspace of three shards."""

import json
import unittest

from harness.cli_case import CoordinationTestCase
from harness.contract import Contract
from harness.grpc_case import Code, put
from harness.grpc_streams import PARTS, request_id
from harness.grpc_transactions import Native, add, told

TARGET = "/v1/transaction?keyspace=parts"
KEYS = (b"a", b"k", b"z")  # one in each shard


class AllOrNothing(Native, CoordinationTestCase):
    def setUp(self):
        super().setUp()
        self.use(self.one)
        self.execute(put(b"text", b"hello"), put(b"b", b"hello"))

    def atomic(self, *operations, **more):
        return self.client.ExecuteAtomic(**{"call": PARTS, "then": operations, **more})

    def post(self, status, target=TARGET, **body):
        answer = self.one.http("POST", target, {"all_or_nothing": True, **body})
        self.assertEqual(answer.status, status, answer.data)
        Contract().check("POST", target, answer)
        return answer.json()

    def test_http_names_the_operation_and_changes_nothing(self):
        puts = [{"op": "put", "key": key.decode(), "value": "1"} for key in KEYS]
        failing = {"op": "increment", "key": "text"}

        problem = self.post(409, operations=[*puts, failing])
        self.assertEqual((problem["title"], problem["effect"]), ("wrong type", "none"))
        self.assertEqual(problem["failed_operation"], {"list": "operations", "index": 3})
        self.assertIn("operations[3] failed", problem["detail"])
        taken = {"op": "put", "key": "b", "value": "1", "expected": None}
        problem = self.post(412, conditions=[{"key": "k", "present": True}], otherwise=[*puts, taken])
        self.assertEqual(problem["failed_operation"], {"list": "otherwise", "index": 3})
        self.assertIn("true or false", self.post(400, operations=puts, all_or_nothing="yes")["detail"])
        self.assertEqual(self.values(*KEYS), [None] * 3)

        self.post(200, operations=[*puts, failing], all_or_nothing=False)
        self.assertEqual(self.values(*KEYS), [b"1"] * 3)

    def test_grpc_fails_in_any_shard_without_an_event_or_a_leased_key(self):
        lease = self.client.GrantLease(call=PARTS, ttl_ms=600_000).lease
        leased = {"key": b"l", "put": {"value": b"v", "lease": lease}}
        watcher = self.watcher()
        for failing in (b"b", b"text"):  # in the deciding shard, and in a prepared one
            for others in ([add(b"a")], [add(b"a"), leased, add(b"z")]):
                with self.fails(Code.FAILED_PRECONDITION, "WRONG_TYPE", f"then[{len(others)}] failed"):
                    self.atomic(*others, add(failing))
                self.assertEqual(self.error.failed_operation.index, len(others))

        self.assertEqual([each.number for each in self.atomic(*map(add, KEYS)).outcomes], [1] * 3)
        self.assertEqual(told(watcher.so_far()), [["put a", "put k", "put z"]])
        self.assertEqual(self.values(b"l"), [None])

    def test_a_retry_gets_the_first_outcome_after_a_restart(self):
        refused, done = ({**PARTS, "request_id": request_id()} for _ in range(2))
        claim = put(b"y", only_if={"present": False})
        with self.fails(Code.FAILED_PRECONDITION, "WRONG_TYPE", "then[2]"):
            self.atomic(add(b"a"), add(b"k"), add(b"text"), call=refused)
        self.atomic(add(b"a"), claim, call=done)
        self.execute(put(b"text", b"1"))
        self.restart()

        with self.fails(Code.FAILED_PRECONDITION, "WRONG_TYPE", "then[2]"):
            self.atomic(add(b"a"), add(b"k"), add(b"text"), call=refused)
        self.assertTrue(self.atomic(add(b"a"), claim, call=done).repeated_request)
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", "another request"):
            self.execute(add(b"a"), claim, call=done)
        self.assertEqual(self.values(b"a", b"k"), [b"1", None])

    def test_the_command_line(self):
        words = ("txn", "--all-or-nothing", "--keyspace", "parts")
        script = b"put a 1\nput k 1\nincr text\n"
        self.assertIn("operations[2] failed", self.command(*words, stdin=script, expect=1))
        self.assertTrue(json.loads(self.command(*words, "--dry-run", stdin=script))["all_or_nothing"])
        self.assertEqual(self.values(*KEYS), [None] * 3)

        self.command(*words, stdin=b"put a 1\nput k 1\nincr z\n")
        self.assertEqual(self.values(*KEYS), [b"1"] * 3)

    def test_a_quorum_keyspace_refuses_it(self):
        self.command("keyspace", "create", "carts", "--replication", "quorum", "--replication-factor", "1")
        with self.fails(Code.UNIMPLEMENTED, "UNIMPLEMENTED", "quorum keyspace"):
            self.atomic(put(b"a"), call={"keyspace": "carts"})
        problem = self.post(501, "/v1/transaction?keyspace=carts", operations=[{"op": "get", "key": "a"}])
        self.assertIn("quorum keyspace", problem["detail"])


if __name__ == "__main__":
    unittest.main()
