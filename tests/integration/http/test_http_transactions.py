"""Transactions, snapshots, leases and Idempotency-Key over HTTP, in a keyspace of three shards."""

import concurrent.futures
import random
import time
import unittest
from typing import Any

from harness.waiting import assert_eventually, wait_until
from http_support import ShardsTestCase

ACCOUNTS = ["ann", "max", "zoe"]


class HttpTransactions(ShardsTestCase):
    def test_conditions_in_one_shard_choose_the_operations_in_others(self) -> None:
        self.put_all({"ann": "1", "max": "text"})
        body = {
            "conditions": [{"key": "ann", "value": "1"}, {"key": "zoe", "present": False}],
            "operations": [
                {"op": "put", "key": "zoe", "value": "new", "ttl_seconds": 600},
                {"op": "append", "key": "max", "value": "!", "previous": True},
                {"op": "increment", "key": "max"},
                {"op": "delete", "key": "ann"},
            ],
            "otherwise": [{"op": "get", "key": "zoe"}, {"op": "get", "key": "ann"}],
        }

        first = self.call("POST", "/v1/transaction", body)
        second = self.call("POST", "/v1/transaction", body)

        self.assertEqual([first["conditions_held"], second["conditions_held"]], [True, False])
        self.assertEqual([result["ok"] for result in first["results"]], [True, True, False, True])
        self.assertEqual(first["results"][1]["previous"]["value"], "text")
        self.assertEqual([result["found"] for result in second["results"]], [True, False])
        self.assertAlmostEqual(second["results"][0]["ttl_seconds"], 600, delta=60)
        self.assertEqual(self.values(), {"max": "text!", "zoe": "new"})

    def transfer(self, seed: int) -> None:
        """Reads two accounts, and writes both if neither has changed."""
        chance = random.Random(seed)
        for _ in range(25):
            reads = [{"op": "get", "key": key} for key in chance.sample(ACCOUNTS, 2)]
            rows = self.call("POST", "/v1/transaction", {"operations": reads})["results"]
            self.call("POST", "/v1/transaction", {
                "conditions": [{"key": row["key"], "mod_revision": row["mod_revision"]} for row in rows],
                "operations": [
                    {"op": "put", "key": row["key"], "value": str(int(row["value"]) + by)}
                    for row, by in zip(rows, (-seed, seed), strict=True)
                ],
            })  # fmt: skip

    def test_every_snapshot_of_concurrent_transfers_has_the_same_sum(self) -> None:
        self.put_all(dict.fromkeys(ACCOUNTS, "100"))
        first = self.call("POST", "/v1/snapshot")["position"]

        with concurrent.futures.ThreadPoolExecutor() as pool:
            transfers = [pool.submit(self.transfer, seed) for seed in (1, 100, 10_000)]
            while not all(transfer.done() for transfer in transfers):
                position = self.call("POST", "/v1/snapshot")["position"]
                self.assertEqual(sum(map(int, self.values(f"?position={position}").values())), 300)
            for transfer in transfers:
                transfer.result()

        self.assertEqual(sum(map(int, self.values().values())), 300)
        self.assertEqual(self.values(f"?position={first}"), dict.fromkeys(ACCOUNTS, "100"))
        self.assertEqual(self.call("GET", f"/v1/keys/zoe?position={first}")["version_count"], 1)

    def test_a_write_with_an_idempotency_key_is_done_once_also_after_a_crash(self) -> None:
        self.put_all({"gone": "1", "too": "1", "zap": "1"})
        items = [{"key": key, "value": "1", "expected": None} for key in ("b", "y")]
        writes: list[tuple[str, str, Any, int]] = [
            ("POST", "/v1/transaction", {"operations": [{"op": "increment", "key": k} for k in ACCOUNTS]}, 200),
            ("POST", "/v1/keys/n/increment", None, 200),
            ("PUT", "/v1/keys/p", {"value": "1", "expected": None}, 201),
            ("DELETE", "/v1/keys/gone", None, 200),
            ("POST", "/v1/batch/put", {"items": items}, 200),
            ("POST", "/v1/batch/delete", {"keys": ["too", "zap"]}, 200),
            ("POST", "/v1/leases", {"ttl_seconds": 600}, 201),
        ]

        first = [self.call(*write, once=f"write-{i}") for i, write in enumerate(writes)]
        self.node.restart_after_kill()
        again = [self.call(*write, once=f"write-{i}") for i, write in enumerate(writes)]

        self.assertEqual([first[0]["repeated"], again[0]["repeated"]], [False, True])
        self.assertEqual([result["number"] for result in again[0]["results"]], [1, 1, 1])
        self.assertEqual(again[1:], first[1:])
        self.assertEqual(self.values(), dict.fromkeys([*ACCOUNTS, "b", "n", "p", "y"], "1"))

    def test_a_lease_holds_keys_of_all_shards_over_a_restart_until_it_is_revoked(self) -> None:
        lease = self.call("POST", "/v1/leases", {"ttl_seconds": 600}, 201)["lease"]
        self.call("PUT", f"/v1/keys/ann?lease={lease}", {"value": "1"}, 201)
        items = [{"key": key, "value": "1", "lease": lease} for key in ("b", "max")]
        self.call("POST", "/v1/batch/put", {"items": items})
        self.put_all({"zoe": "1"}, lease=lease)
        self.node.restart_after_kill()

        self.assertEqual(self.call("POST", f"/v1/leases/{lease}/keep"), {"lease": lease, "ttl_ms": 600_000})
        self.assertEqual([each["lease"] for each in self.call("GET", "/v1/leases")["leases"]], [lease])
        keys = self.call("GET", f"/v1/leases/{lease}?keys=true")["keys"]
        self.assertEqual([each["key"] for each in keys], ["ann", "b", "max", "zoe"])
        self.assertEqual(self.call("GET", "/v1/keys/zoe")["lease"], lease)

        self.call("DELETE", f"/v1/leases/{lease}", status=204)
        self.assertEqual(self.call("GET", f"/v1/leases/{lease}", status=404)["title"], "no lease")
        late = self.call("POST", "/v1/batch/put", {"items": [
            *({"key": key, "value": "1", "lease": lease} for key in ACCOUNTS), {"key": "free", "value": "1"},
        ]})  # fmt: skip
        self.assertEqual([result.get("error") for result in late["results"]], ["no lease"] * 3 + [None])
        self.assertEqual(self.values(), {"free": "1"})

    def test_a_lease_that_is_not_kept_ends_with_its_keys(self) -> None:
        def grant_and_attach() -> tuple[str, float] | None:
            begin = time.monotonic()
            lease = self.call("POST", "/v1/leases", {"ttl_ms": 3000}, 201)["lease"]
            try:
                self.put_all(dict.fromkeys(ACCOUNTS, "1"), lease=lease)
            except AssertionError as error:
                if "no lease" in str(error) and time.monotonic() - begin >= 3:
                    return None
                raise
            return lease, begin

        lease, begin = wait_until(grant_and_attach, "a write before the lease expires")

        assert_eventually(lambda: not self.values(), "the keys to expire", seconds=30)

        self.assertGreaterEqual(time.monotonic() - begin, 3)
        self.call("POST", f"/v1/leases/{lease}/keep", status=404)


if __name__ == "__main__":
    unittest.main()
