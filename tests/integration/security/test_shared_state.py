"""What users of a secured cluster share beside keys: request ids, leases, the audit log, and a try's end."""

# mypy: allow-untyped-calls
import socket
import struct
import time
import unittest

import grpc

from harness.security import PLAIN, SecurityTestCase, basic, grant
from harness.server import RedisError, encode_command
from harness.waiting import WaitTimeout, wait_until


class SharedState(SecurityTestCase):
    def test_a_request_id_gives_its_outcome_only_to_its_user(self) -> None:
        node = self.secured()
        ada, eve = (self.redis_as(node, self.add_user(node, name, grant("read write"))) for name in ("ada", "eve"))
        ada("SET", "k", "v")
        for _ in range(2):
            ada("CLIENT", "REQUEST", "order-17")
            self.assertEqual(ada("GETDEL", "k"), b"v")
        eve("CLIENT", "REQUEST", "order-17")
        with self.assertRaisesRegex(Exception, "another request"):
            eve("GETDEL", "k")

    def test_a_reader_gets_no_share_in_a_lease_by_copying_its_key(self) -> None:
        node = self.secured()
        self.admin(node, "POST", "/v1/keyspaces", {"name": "redis/1", "split_at": ["m"]}, 201)
        for database, keyspace in enumerate(("default", "redis/1")):
            rights = [grant("read write", "svc:", keyspace), grant("read", "svc:", keyspace)]
            owner = self.grpc_as(node, self.add_user(node, f"svc{database}", rights[0]))
            eve = self.add_user(node, f"eve{database}", rights[1], grant("write", "eve:", keyspace))
            call = {"keyspace": keyspace}
            lease = owner.GrantLease(call=call, ttl_ms=60_000).lease
            owner.Put(call=call, key=b"svc:leader", lease=lease)
            copied = self.redis_as(node, eve).pipeline([["SELECT", database], ["COPY", "svc:leader", "eve:x"]])
            self.assertEqual(copied, ["OK", 1])
            with self.assertRaisesRegex(grpc.RpcError, "PERMISSION_DENIED"):
                list(self.grpc_as(node, eve).KeepLease([{"call": call, "leases": [lease]}]))
            owner.RevokeLease(call=call, lease=lease)

    def test_a_refused_request_in_parts_does_nothing(self) -> None:
        node = self.secured("--durability", "memory")
        root = self.redis_as(node, self.admins[node])
        root.pipeline([["SELECT", 1], ["SET", "k", "v"], ["SELECT", 0], ["SET", "b1", "v"]])
        ada = self.redis_as(node, self.add_user(node, "ada", grant("write", "b")))
        self.assertRaisesRegex(RedisError, "NOPERM", ada, "DEL", *(f"b{i}" for i in range(100_001)), "x")
        fay = self.redis_as(node, self.add_user(node, "fay", grant("write")))
        self.assertIn("NOPERM", str(fay.pipeline([["MULTI"], ["FLUSHALL"], ["EXEC"]])))
        self.assertEqual(root("GET", "b1"), b"v")
        self.assertEqual(ada.pipeline([["MULTI"], ["PING"], ["SET", "b1", "w"], ["EXEC"]])[-1], ["PONG", "OK"])

    def test_flushall_in_a_transaction_empties_all_databases_or_none(self) -> None:
        node = self.secured("--cores", "1")
        root = self.redis_as(node, self.admins[node])

        def sizes() -> list[int]:
            return list(root.pipeline([["SELECT", 1], ["DBSIZE"], ["SELECT", 0], ["DBSIZE"]])[1::2])

        for turn in range(8):
            root.pipeline([["SELECT", 1], ["SET", "k", "v"], ["SELECT", 0], ["SET", "k", "v"]])
            client = self.redis_as(node, self.admins[node])
            client("WATCH", "k")
            root("SET", "k", "w")
            self.assertIsNone(client.pipeline([["MULTI"], ["FLUSHALL"], ["EXEC"]])[-1])
            self.assertEqual(sizes(), [1, 1])

            client.pipeline([["MULTI"], ["FLUSHALL"]])
            client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            client.send_raw(encode_command("EXEC"))
            time.sleep(turn * 0.0001)  # duration: the reset comes at different moments of the EXEC
            client.close()
            for _ in range(2):  # the second is behind the EXEC in the log
                root("DEL", "other")
            self.eventually(lambda: sizes() in ([0, 0], [1, 1]))

    def test_a_flood_of_logins_takes_few_lines_and_a_stop_anchors_the_last(self) -> None:
        node = self.secured()
        client = self.redis_as(node, self.add_user(node, "ada"))
        for _ in range(300):
            client("AUTH", "ada", "ada")
        self.assertLess(len(self.admin(node, "GET", "/v1/audit?user=ada")["lines"]), 100)
        self.admin(node, "POST", "/v1/security/users", {"name": "auth0|5f7c", "disabled": True, "password": False})
        node.terminate()
        newest = max((node.data_dir / "audit").glob("*.log"))
        newest.write_bytes(b"".join(newest.read_bytes().splitlines(keepends=True)[:-1]))
        node.start()
        self.eventually(lambda: node.http("GET", "/v1/audit/verify", None, self.admins[node]).status == 500)

    def test_a_node_that_is_cut_off_does_not_end_a_try_by_itself(self) -> None:
        nodes = self.cluster(3, *PLAIN, "--cores", "1")
        self.wait_replicas(*nodes)
        admin = basic("admin", nodes[0].http("POST", "/v1/security/enable").json()["password"])

        def nameless() -> int:
            return int(nodes[2].http("GET", "/v1/keys/k?consistency=eventual").status)

        # On a busy machine, a short try may be over before the node is cut off.
        for seconds in (4, 15, 60):
            begin = time.monotonic()
            body = {"try": f"{seconds}s"}
            self.eventually(lambda b=body: nodes[0].http("POST", "/v1/security/require", b, admin).status == 200)
            is_closed = nameless() == 401
            for node in nodes[:2]:
                node.pause()
            if is_closed and time.monotonic() < begin + seconds - 0.5:
                break
            for node in nodes[:2]:
                node.resume()
        time.sleep(seconds + 0.5)  # duration: the try must expire while the node is cut off
        self.assertEqual(nameless(), 401)
        for node in nodes[:2]:
            node.resume()
        try:
            wait_until(lambda: nameless() == 404, "the try to end")
        except WaitTimeout:
            self.fail(f"{nameless()}: " + "\n".join(node.log() for node in nodes))


if __name__ == "__main__":
    unittest.main()
