"""Transactions over shards, request ids, watches and leases, through the official Python client."""

import concurrent.futures
import itertools
import time
import unittest
from typing import Any

import grpc

from harness.grpc_case import Code, outcomes_of, put, read, scanned
from harness.grpc_client import error_of, name_of
from harness.grpc_streams import PARTS, Stream, request_id
from harness.grpc_transactions import Native, add, told
from harness.waiting import assert_eventually, wait_until


class Transactions(Native):
    def test_conditions_in_any_shard_choose_the_list_for_all(self) -> None:
        self.execute(put(b"a", b"1"), put(b"z", b"1"))
        for wrong in (b"a", b"z", None):
            tests = [{"key": key, "test": {"value": b"2" if key == wrong else b"1"}} for key in (b"a", b"z")]
            reply = self.execute(add(b"b"), add(b"k"), conditions=tests, otherwise=[add(b"x"), read(b"x"), add(b"c")])
            self.assertEqual(reply.conditions_held, wrong is None)
        self.assertEqual(self.values(b"b", b"k", b"x", b"c"), [b"1", b"1", b"2", b"2"])

    def test_each_outcome_has_the_revision_of_its_record(self) -> None:
        self.client.Put(call=PARTS, key=b"y", value=b"")
        reply = self.execute(put(b"a"), put(b"z"), read(b"z"))
        revisions = [self.client.Get(call=PARTS, key=key).record.revision for key in (b"a", b"z")]
        self.assertEqual([each.revision for each in reply.outcomes[:2]], revisions)
        self.assertEqual(reply.outcomes[2].record.revision, revisions[1])

    def test_many_clients_that_name_hot_keys_in_any_order_all_commit(self) -> None:
        orders = list(itertools.permutations([b"a", b"k", b"z"])) * 8
        with concurrent.futures.ThreadPoolExecutor(len(orders)) as pool:
            list(pool.map(lambda keys: self.execute(*map(add, keys)), orders))
        self.assertEqual(self.values(b"a", b"k", b"z"), [b"48"] * 3)

    def test_an_interaction_does_not_see_a_key_and_what_followed_its_end(self) -> None:
        for key in (b"a1", b"a2", b"a3"):
            self.client.Put(call=PARTS, key=key, ttl_ms=200)
            stream = self.interaction()
            if not stream.ask(read={"keys": [key]}).records:
                continue
            while self.client.Get(call=PARTS, key=key).HasField("record"):
                pass
            self.client.Put(call=PARTS, key=b"z")
            with self.assertRaises(grpc.RpcError) as caught:
                stream.ask(read={"keys": [b"z"]})
            self.assertEqual(caught.exception.code(), Code.ABORTED)

    def test_large_interactions_on_one_channel_do_not_wait_for_each_other(self) -> None:
        streams = [self.interaction(), self.interaction()]
        for number in range(18):
            for name, stream in enumerate(streams):
                stream.send(write={"operations": [put(b"a%d-%d" % (name, number), bytes(1 << 20))]})
                stream.ask(read={"keys": [b"z"]})
        self.assertEqual([stream.ask(commit={}).committed for stream in streams], [True, True])

    def test_a_read_of_a_missing_key_is_not_upset_by_the_deletion_of_another(self) -> None:
        self.client.Put(call=PARTS, key=b"a1")
        stream = self.interaction()
        stream.ask(read={"keys": [b"a2"]})
        self.client.Delete(call=PARTS, key=b"a1")
        stream.ask(read={"keys": [b"z"]})
        self.assertTrue(stream.ask(commit={}).committed)

    def test_transfers_keep_the_sum_for_every_kind_of_reader(self) -> None:
        keys = [b"a", b"b", b"k", b"z"]
        self.execute(*(put(key, b"0") for key in keys))

        def transfer(number: int) -> None:
            for i in range(150):
                self.execute(add(keys[(number + i) % 4], -i), add(keys[(number + 2 * i + 1) % 4], i))

        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            running = [pool.submit(transfer, number) for number in range(6)]
            while not all(each.done() for each in running):
                self.assertEqual(sum(int(value or b"") for value in self.values(*keys)), 0)
                pages = self.client.Scan(call=PARTS, position=self.client.Snapshot(call=PARTS).position)
                self.assertEqual(sum(int(record.value) for page in pages for record in page.records), 0)
            for each in running:
                each.result()

    def test_an_interaction_sees_its_own_writes_and_commits_them_together(self) -> None:
        self.execute(put(b"a", b"1"), put(b"b", b"2"))
        stream = self.interaction()
        stream.send(write={"operations": [put(b"c", b"3"), put(b"z", b"4"), {"key": b"b", "remove": {}}]})
        self.assertEqual([r.value for r in stream.ask(read={"keys": [b"z", b"b", b"a"]}).records], [b"4", b"1"])
        page = stream.ask(scan={})
        self.assertEqual(([r.key for r in page.records], page.rest.start), ([b"a", b"c"], b"h"))
        self.assertEqual(self.values(b"c"), [None])
        self.assertTrue(stream.ask(commit={}).committed)
        self.assertEqual(self.values(b"b", b"c", b"z"), [None, b"3", b"4"])

    def test_an_interaction_ends_when_what_it_read_has_changed(self) -> None:
        for first, changed, last in (({"read": {"keys": [b"a"]}}, b"a", {"commit": {}}),
                                     ({"read": {"keys": [b"a"]}}, b"a", {"read": {"keys": [b"k"]}}),
                                     ({"scan": {"range": {"prefix": b"q"}}}, b"q1", {"commit": {}})):  # fmt: skip
            stream = self.interaction()
            stream.ask(**first)
            stream.send(write={"operations": [put(b"i")]})
            self.client.Put(call=PARTS, key=changed)
            with self.fails(Code.ABORTED, "CONFLICT", "retry the transaction"):
                stream.ask(**last)
        self.assertEqual(self.values(b"i"), [None])


class Requests(Native):
    def test_a_repeat_gets_the_first_outcome_also_after_a_kill(self) -> None:
        calls = [{**PARTS, "request_id": name} for name in (request_id(), request_id(), "any text")]
        absent = [{"key": b"k", "test": {"present": False}}]

        def send_all() -> list[Any]:
            return [self.execute(add(b"a"), call=calls[0]),
                    self.execute(add(b"k"), add(b"z", 5), add(b"b", 7), conditions=absent, call=calls[1]),
                    self.execute(add(b"y"), add(b"c"), call=calls[2])]  # fmt: skip

        first = send_all()
        self.restart()
        for before, again in zip(first, send_all(), strict=True):
            self.assertEqual((before.repeated_request, again.repeated_request), (False, True))
            self.assertTrue(again.conditions_held)
            self.assertEqual([o.number for o in again.outcomes], [o.number for o in before.outcomes])
        self.assertEqual(self.values(b"a", b"k", b"z", b"y"), [b"1", b"1", b"5", b"1"])

    def test_ids_that_cannot_be_honoured_are_refused(self) -> None:
        call = {**PARTS, "request_id": request_id()}
        self.execute(add(b"a"), call=call)
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", "another request"):
            self.execute(add(b"a", 2), call=call)
        with self.fails(Code.OUT_OF_RANGE, "OUT_OF_RANGE", "the server's time is"):
            self.execute(add(b"a"), call={**PARTS, "request_id": request_id(int(time.time() + 90_000) * 1000)})

    def test_an_interaction_that_is_run_again_commits_once(self) -> None:
        name = request_id()
        for key, is_repeat in ((b"a", False), (b"z", True)):
            stream = self.interaction(request_id=name)
            stream.send(write={"operations": [put(key)]})
            self.assertEqual(stream.ask(commit={}).repeated_request, is_repeat)
        self.assertEqual(self.values(b"a", b"z"), [b"v", None])

    def test_an_interaction_is_told_of_a_conflict_only_if_its_request_is_not_done(self) -> None:
        done, other = request_id(), request_id()
        first, again, loser, late = (self.interaction(request_id=name) for name in (done, done, other, other))
        for stream in (again, loser):
            stream.ask(read={"keys": [b"a"]})
        first.send(write={"operations": [put(b"a")]})
        first.ask(commit={})
        with self.assertRaisesRegex(grpc.RpcError, "an earlier attempt of the request has committed"):
            again.ask(read={"keys": [b"z"]})
        with self.fails(Code.ABORTED, "CONFLICT", "retry the transaction"):
            loser.ask(read={"keys": [b"z"]})
        late.send(write={"operations": [put(b"b")]})
        with self.fails(Code.ABORTED, "CONFLICT", "retry the transaction"):
            late.ask(commit={})
        self.assertEqual(self.values(b"b"), [None])

    def test_a_repeat_names_no_revision_that_it_does_not_know(self) -> None:
        call = {**PARTS, "request_id": request_id()}
        self.execute(put(b"z"))
        first, again = (self.execute(put(b"a"), put(b"z"), read(b"z"), call=call) for _ in range(2))
        self.assertEqual([reply.outcomes[2].record.revision > 0 for reply in (first, again)], [True, False])


class Watches(Native):
    def test_it_passes_a_transaction_whose_other_part_is_too_large_to_send(self) -> None:
        large = [b"b%d" % number for number in range(52)]
        for key in large:
            self.client.Put(call=PARTS, key=key, value=bytes(1_000_000))
        watcher = self.watcher(range={"start": b"c", "end": b"p"})
        self.execute(*({"key": key, "append": b"y"} for key in large), put(b"k"))
        self.assertEqual(told(watcher.so_far()), [["put k"]])

    def test_every_protocol_is_heard_and_transactions_come_whole(self) -> None:
        everything, one, some = self.watcher(), self.watcher(key=b"z"), self.watcher(range={"start": b"b", "end": b"l"})
        self.execute(put(b"a"), put(b"k"), put(b"z"))
        self.assertEqual(told(everything.so_far()), [["put a", "put k", "put z"]])
        self.one.http("DELETE", "/v1/keys/z?keyspace=parts")
        self.client.Put(call=PARTS, key=b"zz", ttl_ms=1)
        self.eventually(lambda: not self.client.Get(call=PARTS, key=b"zz").HasField("record"))
        self.assertEqual(told(one.so_far()), [["put z"], ["delete z"]])
        self.assertEqual(told(some.so_far()), [["put k"]])
        heard: list[list[str]] = []
        while len(heard) < 3:
            heard += told(everything.read()[0])
        self.assertEqual(heard, [["delete z"], ["put zz"], ["expire zz"]])

    def test_it_goes_on_from_a_position_after_a_kill_and_from_a_snapshot(self) -> None:
        self.execute(put(b"a"), put(b"z"))
        position = self.client.Snapshot(call=PARTS).position
        self.execute(put(b"b"), put(b"y"))
        self.restart()
        self.assertEqual(scanned(self.client, call=PARTS, position=position), [b"a", b"z"])
        self.assertFalse(self.client.Get(call=PARTS, key=b"y", position=position).HasField("record"))
        watcher = self.watcher(position=position)
        self.assertEqual(told(watcher.so_far()), [["put b", "put y"]])
        self.assertEqual(self.watcher(position=watcher.position).so_far(), [])

    def test_without_a_log_a_position_from_before_a_restart_is_refused(self) -> None:
        self.one = self.started("--durability", "memory", "--cores", "2", data_dir=self.folder / "forgetful")
        self.client = self.connect(self.one)
        first = self.watcher(call={})
        self.client.Put(key=b"a")
        self.assertEqual(told(first.so_far()), [["put a"]])
        self.assertEqual(scanned(self.connect(self.one), position=self.client.Snapshot().position), [b"a"])
        self.assertTrue(self.watcher(call={}, position=first.position).first.started)
        self.restart()
        for key in (b"b", b"c"):
            self.client.Put(key=key)
        self.assertEqual(name_of(self.watcher(call={}, position=first.position).first.error, "reason"),
                         "REASON_COMPACTED")  # fmt: skip
        with self.fails(Code.OUT_OF_RANGE, "COMPACTED", "before a restart"):
            self.client.Get(key=b"b", position=first.position)

    def test_a_watch_that_cannot_begin_says_why_and_leaves_its_stream_alone(self) -> None:
        self.cli(self.one, "keyspace", "create", "blind", "--history", "0")
        other = self.client.Snapshot().position
        stream = self.watcher()
        for start, reason, words in (({"call": {"keyspace": "blind"}}, "INVALID_ARGUMENT", "keeps no history"),
                                     ({"call": PARTS, "position": "nonsense"}, "INVALID_ARGUMENT", "position"),
                                     ({"call": PARTS, "position": other}, "COMPACTED", "another keyspace"),
                                     ({"call": PARTS, "revision": 0}, "INVALID_ARGUMENT", "several shards"),
                                     ({"revision": 10**9}, "FUTURE_REVISION", "does not exist yet")):  # fmt: skip
            reply = stream.ask(watch=2, start=start)
            self.assertEqual((reply.ended, name_of(reply.error, "reason")), (True, f"REASON_{reason}"))
            self.assertIn(words, reply.error.message)
        self.assertTrue(stream.ask(watch=1, cancel={}).ended)

    def test_a_flush_is_one_event_and_a_drop_is_the_end(self) -> None:
        watcher = self.watcher(range={"prefix": b"k"})
        self.execute(put(b"k1"), put(b"z"))
        self.client.DeleteRange(call=PARTS, all=True)
        (_, (cleared,)) = watcher.so_far()
        self.assertEqual((name_of(cleared, "kind"), cleared.record.key, cleared.end), ("KIND_CLEAR", b"k", b"l"))
        self.one.http("DELETE", "/v1/keyspaces/parts")
        self.assertEqual(name_of(watcher.read()[1].error, "reason"), "REASON_NOT_FOUND")

    def test_a_watcher_that_stops_reading_loses_nothing_and_holds_up_nobody(self) -> None:
        slow = self.watcher()
        for i in range(40):
            self.execute(*(put(b"%c%d" % (letter, i), bytes(400_000)) for letter in b"akz"))
        transactions = slow.so_far()
        self.assertEqual([[e.record.key[1:] for e in each] for each in transactions],
                         [[b"%d" % i] * 3 for i in range(40)])  # fmt: skip

    def test_a_thousand_watches_of_one_stream_each_hear_their_own(self) -> None:
        stream = self.watcher(key=b"none")
        for number in range(2, 1002):
            stream.send(watch=number, start={"call": PARTS, "range": {"prefix": b"k%d/" % number}})
        self.assertTrue(all(stream.next().started for _ in range(1000)))
        self.execute(*(put(b"k%d/x" % number) for number in range(2, 1002, 2)))
        heard = {reply.watch: reply.events[0].record.key for reply in (stream.next() for _ in range(500))}
        self.assertEqual(heard, {number: b"k%d/x" % number for number in range(2, 1002, 2)})

    def test_a_stopping_server_ends_its_watches_at_once(self) -> None:
        """A server that waits for its watches needs 5 s every time, so the fastest of three stops counts."""
        seconds: list[float] = []
        while len(seconds) < 3 and min(seconds, default=4) >= 4:
            if seconds:
                self.restart()
            watcher = self.watcher()
            began = time.monotonic()
            self.one.terminate()
            seconds.append(time.monotonic() - began)
            with self.assertRaises(grpc.RpcError) as caught:
                watcher.next()
            self.assertEqual(caught.exception.code(), Code.UNAVAILABLE)
        self.assertLess(min(seconds), 4, seconds)


class Leases(Native):
    KEYS = (b"a", b"k", b"z")

    def tied(self, ttl_ms: int) -> int:
        lease: int = self.client.GrantLease(call=PARTS, ttl_ms=ttl_ms).lease
        self.execute(*({"key": key, "put": {"value": b"v", "lease": lease}} for key in self.KEYS))
        return lease

    def renew_beyond_ttl(self, keeper: Stream) -> tuple[int, float] | None:
        """Returns: a lease and the time of its last renewal, or None if a stall rightly let it expire."""
        sent = time.monotonic()
        try:
            lease = self.tied(2500)
        except grpc.RpcError as error:
            if name_of(error_of(error), "reason") == "REASON_NO_LEASE" and time.monotonic() - sent > 2.49:
                return None
            raise
        for _ in range(12):
            previous, sent = sent, time.monotonic()
            reply = keeper.ask(call=PARTS, leases=[lease, 2])
            if lease in reply.gone and time.monotonic() - previous > 2.49:
                return None
            self.assertEqual((list(reply.kept), list(reply.gone)), ([lease], [2]))
            time.sleep(0.25)  # duration: the renewals must span more than the TTL
        return lease, sent

    def test_keys_of_all_shards_stay_while_it_is_kept_and_go_when_it_is_not(self) -> None:
        keeper = Stream(self.client, "KeepLease")
        self.addCleanup(keeper.close)
        lease, sent = wait_until(lambda: self.renew_beyond_ttl(keeper), "renewals without a stall")
        assert_eventually(lambda: self.values(*self.KEYS) != [b"v"] * 3, "the lease to expire")
        self.assertGreater(time.monotonic() - sent, 2.49)
        self.eventually(lambda: self.values(*self.KEYS) == [None] * 3)
        self.assertEqual(list(keeper.ask(call=PARTS, leases=[lease]).gone), [lease])

    def test_a_revoke_after_a_kill_deletes_the_keys_that_are_still_tied(self) -> None:
        lease = self.tied(600_000)
        self.client.Put(call=PARTS, key=b"k", value=b"mine")
        self.restart()
        self.assertEqual(self.client.Get(call=PARTS, key=b"z").record.lease, lease)
        shown = self.client.GetLease(call=PARTS, lease=lease, keys=True, keys_from=b"b")
        self.assertEqual((shown.lease.ttl_ms, list(shown.keys)), (600_000, [b"z"]))
        self.assertEqual([each.lease for page in self.client.ListLeases(call=PARTS) for each in page.leases], [lease])
        self.client.RevokeLease(call=PARTS, lease=lease)
        self.assertEqual(self.values(*self.KEYS), [None, b"mine", None])
        with self.fails(Code.NOT_FOUND, "NO_LEASE"):
            self.client.GetLease(call=PARTS, lease=lease)

    def test_a_lease_that_has_ended_fails_a_whole_transaction_and_one_item_of_a_batch(self) -> None:
        lease = self.tied(600_000)
        self.client.RevokeLease(call=PARTS, lease=lease)
        for key in self.KEYS:
            operations = [put(b"b"), {"key": key, "put": {"lease": lease}}]
            with self.assertRaises(grpc.RpcError) as caught:
                self.execute(*operations)
            self.assertEqual(name_of(error_of(caught.exception), "reason"), "REASON_NO_LEASE")
        self.assertEqual(self.values(b"b"), [None])
        outcomes = outcomes_of(self.client, operations, **PARTS)
        reasons = [name_of(each.error, "reason") for each in outcomes]
        self.assertEqual(reasons, ["REASON_UNSPECIFIED", "REASON_NO_LEASE"])


if __name__ == "__main__":
    unittest.main()
