"""History in files: it outlasts a kill, keeps to its bound, and reaches a new replica."""

import pathlib
import time
import unittest

from harness.cluster import ClusterTestCase, leader_of, metric, voters
from harness.server import Server
from harness.waiting import wait_until

ROUNDS = 40
KEYS = 300
HISTORY_BYTES = (ROUNDS - 1) * KEYS * 1000  # all values that were overwritten


def value_of(round_number: int) -> str:
    return f"{round_number:04}" * 250


def write(node: Server, rounds: range = range(1, ROUNDS + 1)) -> None:
    """Each round is one revision of 300 KB."""
    with node.redis() as client:
        for number in rounds:
            client("MSET", *(word for key in range(KEYS) for word in (f"key{key}", value_of(number))))


class History(ClusterTestCase):
    def started_at_level_2(self, *flags: str, **more: object) -> Server:
        node: Server = self.started(*flags, **more)
        self.reach(lambda: node.http("GET", "/v1/cluster/upgrade").json()["done"], "the upgrade of new shards")
        return node

    def expect_past(self, node: Server, query: str = "") -> None:
        for revision in (1, ROUNDS // 2, ROUNDS - 1):
            answer = node.http("GET", f"/v1/keys/key7?revision={revision}{query}")
            self.assertEqual(answer.json().get("value"), value_of(revision), revision)

    def test_it_outlasts_a_kill_on_either_engine(self) -> None:
        for engine in ("lsm", "memory"):
            node = self.started_at_level_2("--default-engine", engine, data_dir=self.folder / engine)
            write(node, range(1, ROUNDS - 5))
            with node.redis() as client:
                client("SAVE")
            write(node, range(ROUNDS - 5, ROUNDS + 1))

            node.restart_after_kill()

            self.assertTrue(list((self.folder / engine).glob("shards/*/engine/history/changes-*")))
            self.expect_past(node)
            node.terminate()

    def test_revisions_beyond_the_bound_are_compacted(self) -> None:
        node = self.started_at_level_2("--history-bytes-max", "4MiB")

        write(node)

        self.eventually(lambda: b"compacted" in node.http("GET", "/v1/keys/key7?revision=1").data)
        self.assertEqual(node.http("GET", "/v1/keys/key7").json()["value"], value_of(ROUNDS))

    def test_a_follower_reads_from_its_leader_the_past_that_it_has_dropped(self) -> None:
        nodes = self.cluster(3, keeps_ports=True)
        leader = leader_of(nodes)
        follower = next(node for node in nodes if node is not leader)
        follower.terminate()
        follower.flags += ("--history-bytes-max", "1MiB")
        follower.start()
        self.wait_healthy(*nodes)
        write(leader, range(1, 2))
        moment = int(time.time() * 1000) + 50
        wait_until(lambda: time.time() * 1000 > moment + 50, "a later time")
        write(leader, range(2, ROUNDS + 1))
        self.assertEqual(follower.http("GET", "/v1/keys/key7").json()["value"], value_of(ROUNDS))

        def is_compacted() -> bool:
            # The follower may drop all of its history, and a size of 0 could also mean "not measured yet".
            leader.http("PUT", "/v1/keys/other", {"value": "1"})
            return bool(0 < metric(follower, "kvstore_storage_history_bytes") < HISTORY_BYTES / 2)

        wait_until(is_compacted, "the compaction")

        for path in ("/key7?revision=1", "/key7?revision=1&consistency=eventual", f"/key7?at={moment}",
                     "?prefix=key77&revision=1", f"?prefix=key77&at={moment}"):
            with self.subTest(path):
                self.assertIn(value_of(1), follower.http("GET", "/v1/keys" + path).data.decode())
        undone = follower.http("POST", "/v1/undo", {"prefix": "key77", "to": str(moment), "until": "now"})
        self.assertEqual(undone.json().get("back"), 1, undone.data)
        self.assertEqual(leader.http("GET", "/v1/keys/key77").json()["value"], value_of(1))

    def test_a_start_replays_long_values_within_bounded_memory(self) -> None:
        node = self.started_at_level_2("--default-engine", "memory")
        with node.redis() as client:
            client("SET", "long", bytes(1 << 20))
            client("SAVE")
            client.pipeline([("APPEND", "long", "x")] * 400)

        node.restart_after_kill()

        status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
        self.assertLess(int(status.split("VmHWM:")[1].split()[0]), 500 * 1024)

    def test_writes_go_on_after_a_large_delete_made_room(self) -> None:
        node = self.started_at_level_2("--default-engine", "memory", "--limits-memory-bytes-max", "40MiB")
        with node.redis() as client:
            client("MSET", *(word for key in range(44) for word in (key, bytes(1 << 20))))
            wait_until(lambda: "memory is full" in node.log(), "the node to reach its memory limit")
            client("DEL", *range(44))
            self.eventually(lambda: client.pipeline([("SET", "k", "v")]) == ["OK"])

    def test_a_new_replica_gets_it_with_the_state(self) -> None:
        first = self.node("n1").start()
        self.reach(lambda: first.http("GET", "/v1/cluster/upgrade").json()["done"], "the upgrade of new shards")
        write(first)
        wait_until(lambda: metric(first, "kvstore_storage_history_bytes") > HISTORY_BYTES, "the history files")

        second = self.node("n2", "--join", first.peer_address).start()
        self.eventually(lambda: len(voters(first)) == 2)
        first.kill()

        self.expect_past(second, "&consistency=eventual")


if __name__ == "__main__":
    unittest.main()
