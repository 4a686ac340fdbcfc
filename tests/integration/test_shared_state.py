"""What users of a secured cluster share beside keys: request ids, leases, the audit log, and a try's end."""

# mypy: allow-untyped-calls
import time
import unittest

from security_support import PLAIN, SecurityTestCase, basic, grant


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

    def test_a_copy_of_a_leased_key_does_not_end_the_lease(self) -> None:
        node = self.secured()
        owner = self.grpc_as(node, self.add_user(node, "svc", grant("read write", "svc:")))
        reader = self.redis_as(node, self.add_user(node, "eve", grant("read", "svc:"), grant("write", "eve:")))
        lease = owner.GrantLease(ttl_ms=60_000).lease
        owner.Put(key=b"svc:leader", lease=lease)
        self.assertEqual(reader("COPY", "svc:leader", "eve:x"), 1)
        self.assertEqual(len(list(owner.KeepLease([{"leases": [lease]}]))), 1)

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

        self.eventually(lambda: nodes[0].http("POST", "/v1/security/require", {"try": "4s"}, admin).status == 200)
        for node in nodes[:2]:
            node.pause()
        time.sleep(4.5)
        self.assertEqual(nameless(), 401)
        for node in nodes[:2]:
            node.resume()
        end = time.monotonic() + 30
        while nameless() != 404:
            if time.monotonic() > end:
                self.fail(f"{nameless()}: " + "\n".join(node.log() for node in nodes))
            time.sleep(0.1)


if __name__ == "__main__":
    unittest.main()
