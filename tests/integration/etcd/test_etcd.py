"""The etcd API on real nodes. tests/conformance/etcd compares it with etcd itself."""

import base64
import contextlib
import json
import socket
import unittest

import grpc
from harness.cluster import leader_of, metric, wait_settled
from harness.etcd_client import ALL, EtcdTestCase, put
from harness.security import grant
from harness.server import Http

COMPACTED = ("OUT_OF_RANGE", "etcdserver: mvcc: required revision has been compacted")
DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")
PUT, DELETE = 0, 1


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def brief(event):
    return event.type, event.kv.key, event.kv.value, event.prev_kv.value if event.HasField("prev_kv") else None


class OneNode(EtcdTestCase):
    def setUp(self):
        super().setUp()
        self.server = self.node("n1")
        self.server.keep_ports()
        self.client = self.etcd(self.server.start())

    def fill(self, count, value=b"v", **fields):
        for first in range(0, count, 500):
            numbers = range(first, min(count, first + 500))
            self.client.Txn(success=[put(b"k%06d" % number, value, **fields) for number in numbers])


class Keys(OneNode):
    def test_a_new_store_is_at_revision_1_and_other_protocols_see_its_keys(self):
        self.assertEqual(self.client.revision(), 1)
        self.assertEqual(self.client.Put(key=b"a", value=b"1").header.revision, 2)
        record = self.server.http("GET", "/v1/keys/a?keyspace=etcd").json()
        self.assertEqual((record["value"], record["mod_revision"]), ("1", 2))
        self.cli(self.server, "put", "b", "2", "--keyspace", "etcd")
        self.assertEqual(self.client.values(), {b"a": b"1", b"b": b"2"})
        self.assertEqual(self.server.http("GET", "/v1/keys/a").status, 404)

    def test_pages_at_an_old_revision_count_the_keys_that_are_left(self):
        self.fill(3000)
        revision, start, seen = self.client.revision(), b"k", 0
        while seen < 3000:
            self.client.DeleteRange(key=b"k%06d" % (2999 - seen))
            self.client.Put(key=b"k%06dx" % seen)
            self.client.Put(key=b"k%06d" % (seen + 1), value=b"later")
            page = self.client.Range(key=start, range_end=b"l", limit=700, revision=revision)
            self.assertEqual((page.count, page.more), (3000 - seen, seen + 700 < 3000))
            self.assertEqual({record.value for record in page.kvs}, {b"v"})
            start, seen = page.kvs[-1].key + b"\0", seen + len(page.kvs)
        parts = [part.range_response for part in self.client.RangeStream(**ALL, revision=revision)]
        self.assertGreater(len(parts), 1)
        self.assertEqual((sum(len(part.kvs) for part in parts), parts[-1].count), (3000, 3000))

    def test_a_list_whose_other_pages_went_to_other_nodes_has_right_counts(self):
        self.fill(3000)
        revision = self.client.revision()
        self.client.DeleteRange(key=b"k001000", range_end=b"k002000")
        for first, end in ((0, 3000), (1500, 3000), (1400, 3000), (1450, 2000), (2800, 3000)):
            page = self.client.Range(key=b"k%06d" % first, range_end=b"k%06d" % end, limit=10, revision=revision)
            self.assertEqual(page.count, end - first)
        self.assertEqual(self.client.Range(key=b"k000500", range_end=b"k003000", limit=10).count, 1500)

    def test_a_response_may_be_larger_than_32_mib(self):
        for number in range(40):
            self.client.Put(key=b"k%02d" % number, value=bytes([number]) * 1_000_000)
        self.assertEqual([value[-1] for value in self.client.values().values()], list(range(40)))
        self.assertEqual(len(self.client.DeleteRange(**ALL, prev_kv=True).prev_kvs), 40)

    def test_reads_in_a_transaction_see_its_earlier_writes(self):
        self.client.Put(key=b"a", value=b"old")
        read = {"request_range": ALL}
        done = self.client.Txn(success=[read, put(b"b", b"new"), {"request_delete_range": {"key": b"a"}}, read])
        self.assertEqual([[r.key for r in done.responses[i].response_range.kvs] for i in (0, 3)], [[b"a"], [b"b"]])

    def test_a_transaction_that_the_front_end_decides_loses_no_update(self):
        self.client.Put(key=b"n")
        # Version `less than` is no condition of a shard.
        request = {"compare": [{"key": b"n", "target": "VERSION", "result": "LESS", "version": 21}],
                   "success": [put(b"n")]}  # fmt: skip
        calls = [self.client.Txn(**request, waits=False) for _ in range(60)]
        self.assertEqual(sum(call.result().succeeded for call in calls), 20)

    def test_bad_requests_change_nothing(self):
        nested = {"success": [put(b"deep")]}
        for _ in range(140):
            nested = {"success": [{"request_txn": nested}]}
        for text, request in (
            ("etcdserver: duplicate key given in txn request", {"success": [put(b"a"), put(b"a")]}),
            ("etcdserver: key is not provided", {"success": [put(b"a")], "failure": [put(b"")]}),
            ("etcdserver: key not found", {"success": [put(b"a"), put(b"b", ignore_value=True)]}),
            ("etcdserver: request is too large", {"success": [put(b"a"), put(b"k" * 100_000)]}),
            ("etcdserver: too many operations", {"success": [put(b"%d" % n) for n in range(20_000)]}),
            ("etcdserver: request is too large", nested),
        ):
            with self.subTest(text), self.fails("INVALID_ARGUMENT", text):
                self.client.Txn(**request)
        with self.fails("NOT_FOUND", "etcdserver: requested lease not found"):
            self.client.Txn(success=[put(b"a"), put(b"b", lease=5)])
        with self.fails("UNIMPLEMENTED", "kvstore cluster upgrade"):
            self.client.channel.unary_unary("/etcdserverpb.Maintenance/Downgrade")(b"")
        self.assertEqual(self.client.revision(), 1)

    def test_a_compaction_binds_only_etcd_clients_and_survives_a_crash(self):
        for value in (b"2", b"3", b"4"):
            self.client.Put(key=b"a", value=value)
        self.client.Compact(revision=3)
        client = self.etcd(self.server.restart_after_kill())
        with self.fails(*COMPACTED):
            client.Range(key=b"a", revision=2)
        with self.fails(*COMPACTED):
            client.Compact(revision=3)
        with self.fails("OUT_OF_RANGE", "etcdserver: mvcc: required revision is a future revision"):
            client.Range(key=b"a", revision=5)
        self.assertEqual([e.kv.value for e in self.watch(client, start_revision=3).events(2)], [b"3", b"4"])
        refusal = self.watch(client, start_revision=2).receive()
        self.assertEqual((refusal.canceled, refusal.compact_revision), (True, 3))
        self.assertEqual(self.server.http("GET", "/v1/keys/a?keyspace=etcd&revision=2").json()["value"], "2")


class Keyspace(OneNode):
    def test_redis_shares_the_keys_of_a_keyspace_with_the_flag(self):
        self.cli(self.server, "keyspace", "change", "default", "--etcd")
        stream = self.watch(self.client, prev_kv=True)
        with self.server.redis() as redis:
            redis.pipeline([("MULTI",), ("SET", "a", "1"), ("SET", "a", "2"), ("SET", "", "hidden"), ("EXEC",)])
            redis("PEXPIRE", "a", 1)
            events = [brief(event) for event in stream.events(4)]
            self.assertEqual(events, [(PUT, b"a", b"1", None), (PUT, b"a", b"2", None), (PUT, b"a", b"2", b"2"),
                                      (DELETE, b"a", b"", b"2")])  # fmt: skip
            redis("HSET", "hash", "field", "value")
            self.assertEqual(self.client.values(), {b"hash": b""})
            stream.events(1)
            redis("FLUSHDB")
        refusal = stream.receive()
        self.assertTrue(refusal.canceled)
        self.client.Put(key=b"b")
        self.assertEqual(self.watch(self.client, start_revision=refusal.compact_revision).events(1)[0].kv.key, b"b")

    def test_settings_that_would_break_the_api_are_refused(self):
        self.client.revision()
        for words, text in (
            (("keyspace", "change", "etcd", "--history", "0"), "history"),
            (("keyspace", "change", "etcd", "--split", "auto"), "one shard"),
            (("keyspace", "create", "other", "--etcd"), "keyspace change etcd --no-etcd"),
        ):
            with self.subTest(words):
                self.assertIn(text, self.cli(self.server, *words, expect=1))

    def test_a_keyspace_of_that_name_is_not_adopted(self):
        self.cli(self.server, "keyspace", "create", "etcd")
        with self.fails("FAILED_PRECONDITION", "keyspace change etcd --etcd"):
            self.client.Put(key=b"a")
        self.assertEqual(self.server.http("GET", "/health").status, 503)

    def test_streams_end_and_the_cluster_id_changes_when_revisions_start_again(self):
        before, stream = self.client.Put(key=b"a").header, self.watch(self.client)
        self.cli(self.server, "keyspace", "drop", "etcd")
        with self.fails("FAILED_PRECONDITION", "the etcd keyspace was replaced"):
            stream.receive()
        after = self.client.Range(key=b"a").header
        self.assertEqual(after.revision, 1)
        self.assertNotEqual(after.cluster_id, before.cluster_id)

    def test_a_restore_into_a_new_cluster_serves_the_same_keyspace(self):
        self.cli(self.server, "keyspace", "create", "mine", "--etcd")
        self.client.Put(key=b"a", value=b"1")
        self.cli(self.server, "backup", "init", self.folder / "backups")
        self.cli(self.server, "backup", "create", "saved")
        fresh = self.node("fresh").start()
        self.cli(fresh, "backup", "restore", "--from", self.folder / "backups")
        client = self.etcd(fresh)
        self.assertEqual(client.values(), {b"a": b"1"})
        stream = self.watch(client, start_revision=client.revision())
        client.Put(key=b"b")
        self.assertEqual(stream.events(1)[0].kv.key, b"b")


class Watches(OneNode):
    def test_events_have_previous_records_also_after_a_crash(self):
        self.client.Put(key=b"a", value=b"1" * 5000)
        self.client.Put(key=b"a", value=b"2")
        self.client.DeleteRange(**ALL)
        stream = self.watch(self.etcd(self.server.restart_after_kill()), start_revision=3, prev_kv=True)
        self.assertEqual([brief(event) for event in stream.events(2)],
                         [(PUT, b"a", b"2", b"1" * 5000), (DELETE, b"a", b"", b"2")])  # fmt: skip

    def test_a_refused_watch_leaves_the_stream_open(self):
        stream = self.watch(self.client, key=b"a", watch_id=7, start_revision=4)
        for fields, reason in (({"watch_id": 7}, "duplicate watch ID"), ({"range_end": b"a"}, "range is empty")):
            refusal = stream.create(key=b"b", **fields)
            self.assertEqual((refusal.created, refusal.canceled, refusal.watch_id), (True, True, -1))
            self.assertIn(reason, refusal.cancel_reason)
        for value in (b"2", b"3", b"4"):
            self.client.Put(key=b"a", value=value)
        self.assertEqual(stream.events(1)[0].kv.value, b"4")

    def test_progress_comes_behind_all_earlier_events(self):
        self.fill(5000)
        stream = self.watch(self.client, start_revision=1)
        count = 0
        stream.send(progress_request={})
        while (response := stream.receive()).events:
            count += len(response.events)
            stream.send(progress_request={})
        self.assertEqual((count, response.watch_id, response.header.revision), (5000, -1, self.client.revision()))

    def test_adjacent_progress_requests_are_all_answered(self):
        stream = self.watch(self.client, start_revision=1)
        for _ in range(500):
            stream.send(progress_request={})
        self.assertEqual({stream.receive().watch_id for _ in range(500)}, {-1})

    def test_progress_requests_keep_no_events_for_each_watch(self):
        """The watches on k wait at each goal for a watch on z, which has all of the history to pass."""
        self.fill(10_000)
        for _ in range(30):
            self.client.Txn(success=[put(b"h%d" % number, b"x" * 500) for number in range(2000)])
        stream = self.stream(self.client)
        for _ in range(300):
            stream.create(key=b"k", range_end=b"l", filters=["NODELETE"])
        before = self.server.memory_bytes()
        for _ in range(10):
            stream.send(create_request={"key": b"z", "start_revision": 1})
            stream.send(progress_request={})
        stream.send(cancel_request={"watch_id": 0})
        self.client.DeleteRange(key=b"k", range_end=b"l")
        while not stream.receive().canceled:
            self.assertLess(self.server.memory_bytes() - before, 200 << 20)

    def test_a_node_that_stops_lets_go_clients_resume(self):
        self.client.metadata = [("hasleader", "true")]
        stream = self.watch(self.client)
        self.assertEqual(self.server.terminate(), 0)
        with self.assertRaises(grpc.RpcError) as caught:
            stream.receive()
        self.assertEqual(caught.exception.code().name, "UNAVAILABLE")
        self.assertNotIn("no leader", caught.exception.details())

    def test_a_revision_is_divided_only_on_request(self):
        whole, divided = self.watch(self.client), self.watch(self.client, fragment=True)
        self.fill(5, b"x" * 900_000)
        self.assertEqual(len(whole.receive().events), 5)
        parts = [divided.receive() for _ in range(3)]
        self.assertEqual([(len(part.events), part.fragment) for part in parts], [(2, True), (2, True), (1, False)])

    def test_a_watcher_that_stops_reading_holds_little_memory_and_misses_nothing(self):
        stream = self.watch(self.client, prev_kv=True)
        for number in range(300):
            self.client.Put(key=b"a", value=b"%06d" % number * 50_000)
        self.assertLess(metric(self.server, "kvstore_client_memory_bytes"), 32 << 20)
        self.assertEqual([event.kv.version for event in stream.events(300)], list(range(1, 301)))


class Leases(OneNode):
    def test_a_chosen_id_is_free_again_after_a_revoke(self):
        lease = 2**63 - 1
        for _ in range(2):
            self.assertEqual(self.client.LeaseGrant(ID=lease, TTL=100).ID, lease)
            with self.fails("FAILED_PRECONDITION", "etcdserver: lease already exists"):
                self.client.LeaseGrant(ID=lease, TTL=100)
            self.client.Put(key=b"a", lease=lease)
            self.assertEqual(self.client.LeaseTimeToLive(ID=lease, keys=True).keys, [b"a"])
            self.assertEqual([kept.TTL for kept in self.client.LeaseKeepAlive([{"ID": lease}, {"ID": 3}])], [100, 0])
            self.client.LeaseRevoke(ID=lease)
            self.assertEqual((self.client.values(), self.client.LeaseTimeToLive(ID=lease).TTL), ({}, -1))

    def test_ten_thousand_leases_expire_at_once(self):
        """An import holds all leases until its end."""
        begun, count = self.client.Begin().id, 10_000
        for first in range(1, count, 2000):
            leases = range(first, first + 2000)
            numbers = {"create_revision": 2, "mod_revision": 2, "version": 1}
            self.client.Load(id=begun, from_revision=2, to_revision=2,
                             records=[{"key": b"%d" % lease, "lease": lease, **numbers} for lease in leases],
                             leases=[{"id": lease, "ttl_seconds": 2} for lease in leases])  # fmt: skip
        self.client.Finish(id=begun, revision=2)
        events = self.watch(self.client, start_revision=3, prev_kv=True).events(count)
        self.assertEqual({(e.type, e.prev_kv.lease) for e in events}, {(DELETE, n + 1) for n in range(count)})
        self.assertEqual((self.client.values(), len(self.client.LeaseLeases().leases)), ({}, 0))

    def test_a_lock_passes_on_when_its_lease_ends_and_a_cancelled_call_leaves_no_key(self):
        for lease in (10, 11, 12):
            self.client.LeaseGrant(ID=lease, TTL=100)
        self.assertEqual(self.client.Lock(name=b"l", lease=10).key, b"l/a")
        cancelled = self.client.Lock(name=b"l", lease=11, waits=False)
        self.eventually(lambda: b"l/b" in self.client.values())
        waiting = self.client.Lock(name=b"l", lease=12, waits=False)
        self.eventually(lambda: b"l/c" in self.client.values())
        cancelled.cancel()
        self.eventually(lambda: b"l/b" not in self.client.values())
        self.assertFalse(waiting.done())
        self.client.LeaseRevoke(ID=10)
        self.assertEqual(waiting.result().key, b"l/c")

    def test_a_repeated_call_that_times_out_keeps_the_lock(self):
        held = self.client.Lock(name=b"l", lease=self.client.LeaseGrant(ID=10, TTL=1000).ID).key
        for step in range(150):
            with contextlib.suppress(grpc.RpcError):
                self.client.Lock(name=b"l", lease=10, timeout=0.001 + step / 20_000)
        self.assertEqual([(r.key, r.create_revision) for r in self.client.Range(**ALL).kvs], [(held, 2)])

    def test_an_observer_sees_each_value_of_each_leader(self):
        observer = self.client.Observe(name=b"e")
        first = self.client.Campaign(name=b"e", value=b"1").leader
        self.assertEqual(next(observer).kv.value, b"1")
        second = self.client.Campaign(name=b"e", value=b"3", waits=False)
        self.client.Proclaim(leader=first, value=b"2")
        self.client.Resign(leader=first)
        self.assertEqual([next(observer).kv.value for _ in range(2)], [b"2", b"3"])
        self.assertEqual(self.client.Leader(name=b"e").kv.key, second.result().leader.key)
        with self.fails("UNKNOWN", "election: not leader"):
            self.client.Proclaim(leader=first, value=b"4")


class Gateway(OneNode):
    def post(self, route, body, headers=None, port=None):
        answer = self.server.http("POST", f"/v3/{route}", body, headers, port)
        return answer.status, answer.json()

    def test_json_works_on_both_ports(self):
        for port in (self.server.http_port, self.server.grpc_port):
            key, value = encoded("a"), encoded(str(port))
            self.assertEqual(self.post("kv/put", {"key": key, "value": value, "unknown": 1}, port=port)[0], 200)
            self.assertEqual(self.post("kv/range", {"key": key}, port=port)[1]["kvs"][0]["value"], value)
            self.assertEqual(self.server.http("GET", "/version", port=port).json()["etcdserver"], "3.7.0")
            self.assertEqual(self.server.http("GET", "/health", port=port).json()["health"], "true")

    def test_errors_have_a_code_and_name_the_cause(self):
        for body, text in ((b"{}", "key is not provided"), (b'{"key": "!"}', "base64"), (b'{"key"', "ends inside"),
                           (b"[]", "byte 0"), (b'{"a":' * 100_000, "60 levels")):  # fmt: skip
            status, error = self.post("kv/range", body)
            self.assertEqual((status, error["code"]), (400, 3))
            self.assertIn(text, error["message"])

    def test_the_deepest_transaction_gets_its_response(self):
        self.client.Put(key=b"a")
        request = {"success": [{"request_range": {"key": encoded("a")}}]}
        for depth in range(40):
            status, response = self.post("kv/txn", request)
            self.assertEqual((status, encoded("a") in str(response)), (200, True) if depth <= 28 else (400, False))
            request = {"success": [{"request_txn": request}]}

    def test_a_foreign_web_page_cannot_write(self):
        for port in (self.server.http_port, self.server.grpc_port):
            body, page = b'{"key": "YQ=="}', {"Origin": "https://example.com", "Content-Type": "text/plain"}
            self.assertEqual(self.server.http("POST", "/v3/kv/put", body, page, port).status, 403)
        self.assertEqual(self.client.values(), {})

    def test_a_watch_sends_one_line_for_each_response(self):
        client = self.enterContext(contextlib.closing(Http(self.server.http_port)))
        client.connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": encoded("a")}}))
        lines = client.connection.getresponse()
        self.assertTrue(json.loads(lines.readline())["result"]["created"])
        self.client.Put(key=b"a")
        self.assertEqual(json.loads(lines.readline())["result"]["events"][0]["kv"]["mod_revision"], "2")

    def test_a_client_that_leaves_gives_up_its_place_in_a_lock(self):
        self.client.Lock(name=b"l")
        with socket.create_connection(("127.0.0.1", self.server.http_port)) as connection:
            connection.sendall(b"POST /v3/lock/lock HTTP/1.1\r\nHost: localhost\r\nContent-Length: 15\r\n\r\n"
                               b'{"name":"bA=="}')  # fmt: skip
            self.eventually(lambda: len(self.client.values()) == 2)
        self.eventually(lambda: len(self.client.values()) == 1)


class Logins(EtcdTestCase):
    def setUp(self):
        super().setUp()
        self.server = self.secured()
        self.root = self.etcd(self.server)
        self.root.metadata = [("authorization", self.admins[self.server]["Authorization"])]

    def log_in(self, name, password):
        client = self.etcd(self.server)
        client.metadata = [("token", client.Authenticate(name=name, password=password).token)]
        return client

    def test_a_token_works_until_the_password_changes(self):
        self.add_user(self.server, "app", grant("read write", keyspace="etcd"))
        with self.fails("INVALID_ARGUMENT", "etcdserver: user name is empty"):
            self.etcd(self.server).Put(key=b"a")
        with self.fails("INVALID_ARGUMENT", "etcdserver: authentication failed, invalid user ID or password"):
            self.log_in("app", "wrong")
        client = self.log_in("app", "app")
        stream = self.watch(client)
        self.root.UserChangePassword(name="app", password="another password")
        with self.fails("UNAVAILABLE", "log"):
            stream.receive()
        with self.fails("UNAUTHENTICATED", "etcdserver: invalid auth token"):
            client.Put(key=b"a")
        self.assertIn("etcdserver: invalid auth token", self.stream(client).create(key=b"a").cancel_reason)

    def test_built_in_roles_cannot_be_taken_for_roles_of_etcd(self):
        self.root.UserAdd(name="app", password="a long password")
        stream = self.stream(self.log_in("app", "a long password"))
        for role in ("admin", "reader"):
            with self.fails("FAILED_PRECONDITION", "built-in role"):
                self.root.UserGrantRole(user="app", role=role)
        self.assertTrue(stream.create(**ALL).canceled)
        self.root.UserGrantRole(user="app", role="root")
        self.assertFalse(stream.create(**ALL).canceled)

    def test_a_count_does_not_depend_on_the_list_of_a_user_with_more_permissions(self):
        self.add_user(self.server, "app", grant("read", keyspace="etcd", prefix="b"))
        self.root.Txn(success=[put(key) for key in (b"a1", b"a2", b"a3", b"b1", b"b2", b"b3", b"b4")])
        page = {"range_end": b"c", "limit": 1, "revision": self.root.revision()}
        self.assertEqual(self.root.Range(key=b"a", **page).count, 7)
        self.assertEqual(self.log_in("app", "app").Range(key=b"b", **page).count, 4)

    def test_a_permission_covers_only_its_prefix(self):
        self.root.RoleAdd(name="r")
        self.root.RoleGrantPermission(name="r", perm={"permType": "READWRITE", "key": b"a/", "range_end": b"a0"})
        with self.fails("INVALID_ARGUMENT", "only on prefixes"):
            self.root.RoleGrantPermission(name="r", perm={"key": b"b", "range_end": b"d"})
        self.root.UserAdd(name="app", password="a long password")
        self.root.UserGrantRole(user="app", role="r")
        client = self.log_in("app", "a long password")
        client.Put(key=b"a/1")
        self.assertEqual(client.values(key=b"a/", range_end=b"a0"), {b"a/1": b""})
        for name, request in (
            ("Range", {"key": b"a/", "range_end": b"\0"}),
            ("Put", {"key": b"b"}),
            ("DeleteRange", {"key": b"a/", "range_end": b"a1"}),
            ("Txn", {"success": [put(b"a/2")], "failure": [{"request_range": {"key": b"b"}}]}),
            ("Txn", {"compare": [{"key": b"b"}]}),
            ("Compact", {"revision": 2}),
            ("Lock", {"name": b"b"}),
            ("HashKV", {}),
            ("UserGrantRole", {"user": "app", "role": "root"}),
            ("MoveLeader", {"targetID": 1}),
        ):
            with self.subTest(name), self.fails(*DENIED):
                getattr(client, name)(**request)
        self.assertIn(DENIED[1], self.stream(client).create(**ALL).cancel_reason)
        stream = self.watch(client, key=b"a/1")
        self.root.UserRevokeRole(name="app", role="r")
        self.root.Put(key=b"a/1")
        self.assertIn(DENIED[1], stream.receive().cancel_reason)


class Cluster(EtcdTestCase):
    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(3, keeps_ports=True)
        self.clients = [self.etcd(node) for node in self.nodes]
        first_calls = [client.Put(key=b"a", waits=False) for client in self.clients]
        self.assertEqual(sorted(call.result().header.revision for call in first_calls), [2, 3, 4])
        wait_settled(*self.nodes)

    def test_all_members_agree_and_the_leader_can_be_moved(self):
        members = self.clients[0].MemberList().members
        self.assertEqual([(member.name, *member.clientURLs) for member in members],
                         [(node.name, f"http://127.0.0.1:{node.grpc_port}") for node in self.nodes])  # fmt: skip
        before = self.clients[0].Status()
        target = next(member.ID for member in members if member.ID != before.leader)
        self.clients[0].MoveLeader(targetID=target)
        self.eventually(lambda: {client.Status().leader for client in self.clients} == {target})
        self.assertGreater(self.clients[0].Status().raftTerm, before.raftTerm)
        self.assertEqual(len({client.HashKV(revision=4).hash for client in self.clients}), 1)

    def test_a_watch_on_a_follower_outlives_the_leader_and_ends_without_a_majority_if_it_asks_to(self):
        leader = self.reach(lambda: leader_of(self.nodes, "etcd"), "a leader")
        follower, third = (node for node in self.nodes if node is not leader)
        client = self.etcd(follower)
        stream = self.watch(client)
        leader.kill()
        stream.send(progress_request={})
        self.assertEqual(client.Put(key=b"b").header.revision, 5)
        while not (response := stream.receive()).events:
            self.assertEqual(response.header.revision, 4)
        self.assertEqual(response.events[0].kv.key, b"b")
        client.metadata = [("hasleader", "true")]
        strict = self.watch(client)
        third.kill()
        with self.fails("UNAVAILABLE", "etcdserver: no leader"):
            strict.receive()
        self.assertEqual(client.values(serializable=True), {b"a": b"", b"b": b""})


if __name__ == "__main__":
    unittest.main()
