"""Data directories and backups of released versions open whole, also after a crash."""

import base64
import pathlib
import subprocess
import unittest

from harness import released
from harness.cluster import ClusterTestCase, claim_port, wait_settled
from harness.released import RELEASES, V0_1_0, V0_2_0, Release, since
from harness.server import BINARY, RedisError, clean_environment, key_path
from harness.waiting import wait_until

# The members of the stored clusters know each other by these ports.
PEER_PORTS = (29413, 29423, 29433)
PASSWORD = "only-for-tests"
LEASE_TTL_MS = 300_000_000_000


def login(user: str, password: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


class ReleasedDataTestCase(ClusterTestCase):
    def opened(self, release: Release, archive: str) -> pathlib.Path:
        folder = self.folder / release.commit / archive
        release.unpack(archive, folder)
        return folder

    def serving(self, folder: pathlib.Path, *flags: str):
        server = self.server("--id", "n1", *flags, data_dir=folder / "data").start()
        self.wait_healthy(server)
        return server

    def exported(self, node, keyspace: str) -> released.Records:
        endpoint = f"http://127.0.0.1:{node.http_port}"
        printed = subprocess.run(
            [BINARY, "export", "--keyspace", keyspace, "--url", endpoint], env=clean_environment(),
            capture_output=True, text=True, timeout=60, check=False,
        )  # fmt: skip
        self.assertEqual(0, printed.returncode, f"{keyspace}: {printed.stderr}")
        return released.records(printed.stdout)

    def expect_keys(self, node, keyspaces: dict[str, released.Records]) -> None:
        self.assertGreaterEqual(len(keyspaces), 4)
        for keyspace, content in keyspaces.items():
            self.assertGreater(len(content), 0)
            found = self.exported(node, keyspace)
            different = sorted(key for key in content | found if content.get(key) != found.get(key))
            self.assertEqual([], different, f"keys differ in {keyspace}")

    def expect_whole(self, node, folder: pathlib.Path) -> None:
        keyspaces = released.keyspaces(folder)
        self.expect_keys(node, keyspaces)
        if b"leased" in keyspaces["default"]:
            self.expect_lease(node)

    def expect_lease(self, node) -> str:
        """Returns: the lease of the key `leased`."""
        lease = node.http("GET", key_path("leased")).json().get("lease")
        leases = node.http("GET", "/v1/leases").json()["leases"]
        self.assertEqual([(lease, LEASE_TTL_MS)], [(each["lease"], each["ttl_ms"]) for each in leases], "leases differ")
        return lease


class SingleNode(ReleasedDataTestCase):
    def test_a_node_opens_what_a_released_version_left(self) -> None:
        for release in RELEASES:
            for archive in ("single-stopped", "single-killed"):
                with self.subTest(release=release.number, archive=archive):
                    folder = self.opened(release, archive)
                    server = self.serving(folder)
                    self.expect_whole(server, folder)
                    # It is written to, and opens again.
                    answer = server.http("PUT", key_path("written today"), {"value": "x"})
                    self.assertEqual(201, answer.status)
                    self.assertEqual(0, server.terminate())
                    self.wait_healthy(server.start())
                    with server.redis() as redis:
                        self.assertEqual(b"x", redis("GET", "written today"))
                        self.assertEqual(1, redis("DEL", "written today"))
                    self.expect_whole(server, folder)
                    server.kill()

    def test_what_it_left_is_encrypted_whole_and_closed_to_it(self) -> None:
        key = self.folder / "key"
        key.write_text("5a" * 32)
        key.chmod(0o600)
        for release in RELEASES:
            with self.subTest(release=release.number):
                folder = self.opened(release, "single-killed")
                flags = ("--encryption-key", f"file:{key}")
                subprocess.run(
                    [BINARY, "encryption", "enable", folder / "data", *flags], env=clean_environment(),
                    capture_output=True, timeout=60, check=True,
                )  # fmt: skip
                server = self.serving(folder, *flags)
                self.expect_whole(server, folder)
                upgrade = server.http("GET", "/v1/cluster/upgrade").json()
                self.assertEqual(release.level, upgrade["level"])
                self.assertEqual(release.level == upgrade["members"][0]["level"], upgrade["done"])
                for name in ("kvstore", "kvstore-copy"):
                    self.assertTrue((folder / "data" / name).read_text().startswith("kvstore-data 2\n"))
                server.kill()


class SettingsAndLeases(ReleasedDataTestCase):
    def test_its_log_gets_no_record_that_the_released_version_cannot_read(self) -> None:
        node = self.serving(self.opened(V0_1_0, "single-stopped"))
        with node.redis(timeout=60) as client, self.assertRaisesRegex(RedisError, "upgrade"):
            client("MSET", "a", b"v" * (15 << 20), "b", b"v" * (15 << 20))

    def test_its_keyspaces_keep_their_settings(self) -> None:
        for release in RELEASES:
            with self.subTest(release=release.number):
                server = self.serving(self.opened(release, "single-stopped"))
                found = {each["name"]: each for each in server.http("GET", "/v1/keyspaces").json()["keyspaces"]}
                self.assertEqual(("memory", "1h"), (found["mem"]["engine"], found["mem"]["history"]))
                self.assertEqual(("lsm", "10m"), (found["default"]["engine"], found["default"]["history"]))
                shards = server.http("GET", "/v1/status").json()["shards"]
                self.assertEqual(4, len([shard for shard in shards if shard["keyspace"] == "parts"]))
                if release in since(V0_2_0):
                    expected = {"replication": "quorum", "replication_factor": 3, "r": 2, "w": 2}
                    self.assertEqual(expected, {name: found["carts"][name] for name in expected})
                server.kill()

    def test_revoking_its_lease_deletes_the_key(self) -> None:
        for release in since(V0_2_0):
            server = self.serving(self.opened(release, "single-killed"))
            self.cli(server, "lease", "revoke", self.expect_lease(server))
            self.eventually(lambda server=server: server.http("GET", key_path("leased")).status == 404)
            server.kill()

    def test_the_comparison_notices_a_lost_key_value_expiry_or_lease(self) -> None:
        folder = self.opened(V0_2_0, "single-stopped")
        server = self.serving(folder)
        # The keyspaces are compared in alphabetical order, so each step is the first difference.
        for words, message in (
            (("put", "leased", "held"), "leases differ"),
            (("put", "row:0001", "other", "--keyspace", "mem"), "keys differ in mem"),
            (("put", "far", "later"), "keys differ in default"),
            (("delete", "row:0001", "--keyspace", "carts"), "keys differ in carts"),
        ):
            self.cli(server, *words)
            with self.assertRaisesRegex(AssertionError, message):
                self.expect_whole(server, folder)


class Secured(ReleasedDataTestCase):
    def test_its_encrypted_directory_opens_with_its_users_and_audit_log(self) -> None:
        for release in since(V0_2_0):
            folder = self.opened(release, "single-secured")
            server = self.serving(folder, "--encryption-key", f"file:{folder / 'test.key'}")
            self.expect_whole(server, folder)
            self.expect_ada(server)
            owner = ("--data-dir", folder / "data")
            self.assertRegex(self.cli(server, "user", "list", *owner), r"admin +enabled +admin")
            self.cli(server, "audit", "verify", *owner)
            self.assertIn("user add ada", self.cli(server, "audit", "show", *owner))
            # The check notices a user who is gone.
            self.cli(server, "user", "remove", "ada", *owner)
            self.assertRaises(AssertionError, self.expect_ada, server)
            server.kill()

    def expect_ada(self, server) -> None:
        """She reads the prefix `row:`, and nothing else."""
        ada, row = login("ada", PASSWORD), key_path("row:0001")
        self.assertEqual("changed", server.http("GET", row, None, ada).json().get("value"))
        self.assertEqual(403, server.http("GET", key_path("far"), None, ada).status)
        self.assertEqual(403, server.http("PUT", row, {"value": "x"}, ada).status)
        with server.redis() as redis:
            self.assertEqual("OK", redis("AUTH", "ada", PASSWORD))
            self.assertEqual(b"changed", redis("GET", "row:0001"))
        self.assertEqual(401, server.http("GET", row, None, login("ada", "another password")).status)

    def test_its_backup_is_restored_into_a_new_cluster(self) -> None:
        for release in since(V0_2_0):
            folder = self.opened(release, "single-secured")
            server = self.server(data_dir=folder / "restored").start()
            self.wait_healthy(server)
            source = ("--from", folder / "repository", "--key", f"file:{folder / 'test.key'}")
            self.cli(server, "backup", "verify", "whole", *source)
            self.cli(server, "backup", "restore", "whole", *source)
            self.expect_keys(server, released.keyspaces(folder))
            server.kill()


class Cluster(ReleasedDataTestCase):
    """Every test that uses PEER_PORTS belongs here, because classes run side by side."""

    @classmethod
    def setUpClass(cls) -> None:
        # The same class may be running for another build.
        wait_until(lambda: claim_port(PEER_PORTS[0]) or True, "the fixed ports", 600, ignore=(OSError,))

    def test_a_cluster_opens_what_a_released_version_left(self) -> None:
        for release in RELEASES:
            nodes = [self.node(f"n{number}", port=port) for number, port in enumerate(PEER_PORTS, start=1)]
            with self.subTest(release=release.number):
                folder = self.opened(release, "cluster-stopped")
                for number, node in enumerate(nodes, start=1):
                    node.data_dir = folder / f"data{number}"
                    node.spawn()
                for node in nodes:
                    node.wait_ready()
                wait_settled(*nodes)
                for node in nodes:
                    self.expect_whole(node, folder)
                with nodes[0].redis() as writer, nodes[2].redis() as reader:
                    writer("SET", "written today", "x")
                    self.assertEqual(b"x", reader("GET", "written today"))
            for node in nodes:
                node.kill()

    def test_one_node_of_its_cluster_is_recovered_whole(self) -> None:
        for release in RELEASES:
            with self.subTest(release=release.number):
                folder = self.opened(release, "cluster-stopped")
                node = self.node("n2")
                node.data_dir = folder / "data2"
                self.recover(node, "--yes")
                self.wait_healthy(node.start())
                self.expect_whole(node, folder)
                self.assertEqual(201, node.http("PUT", key_path("written today"), {"value": "x"}).status)
                node.kill()


if __name__ == "__main__":
    unittest.main()
