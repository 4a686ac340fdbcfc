"""Data directories of released versions open whole: every key, every keyspace, also after a crash."""

import pathlib
import subprocess
import unittest

import released
from cluster_support import ClusterTestCase
from support import BINARY, RedisError, clean_environment, key_path


class ReleasedData(ClusterTestCase):
    def opened(self, version: pathlib.Path, archive: str) -> pathlib.Path:
        folder = self.folder / version.name / archive
        released.unpack(version, archive, folder)
        return folder

    def exported(self, node, keyspace: str) -> released.Records:
        endpoint = f"http://127.0.0.1:{node.http_port}"
        printed = subprocess.run(
            [BINARY, "export", "--keyspace", keyspace, "--url", endpoint], env=clean_environment(),
            capture_output=True, text=True, timeout=60, check=True,
        )  # fmt: skip
        return released.records(printed.stdout)

    def expect_whole(self, node, folder: pathlib.Path) -> None:
        for keyspace, content in released.keyspaces(folder).items():
            with self.subTest(keyspace=keyspace):
                self.assertGreater(len(content), 0)
                self.assertEqual(content, self.exported(node, keyspace))

    def test_a_node_opens_what_a_released_version_left(self) -> None:
        for version in released.versions():
            for archive in ("single-stopped", "single-killed"):
                with self.subTest(version=version.name, archive=archive):
                    folder = self.opened(version, archive)
                    server = self.server("--id", "n1", data_dir=folder / "data").start()
                    self.expect_whole(server, folder)
                    # It is written to, and opens again.
                    answer = server.http("PUT", key_path("written today"), {"value": "x"})
                    self.assertEqual(201, answer.status)
                    self.assertEqual(0, server.terminate())
                    server.start()
                    with server.redis() as redis:
                        self.assertEqual(b"x", redis("GET", "written today"))
                        self.assertEqual(1, redis("DEL", "written today"))
                    self.expect_whole(server, folder)
                    server.kill()

    def test_what_it_left_is_encrypted_whole_and_closed_to_it(self) -> None:
        key = self.folder / "key"
        key.write_text("5a" * 32)
        key.chmod(0o600)
        for version in released.versions():
            folder = self.opened(version, "single-killed")
            flags = ("--encryption-key", f"file:{key}")
            subprocess.run(
                [BINARY, "encryption", "enable", folder / "data", *flags], env=clean_environment(),
                capture_output=True, timeout=60, check=True,
            )  # fmt: skip
            server = self.server("--id", "n1", *flags, data_dir=folder / "data").start()
            self.expect_whole(server, folder)
            self.assertFalse(server.http("GET", "/v1/cluster/upgrade").json()["done"])
            for name in ("kvstore", "kvstore-copy"):
                self.assertTrue((folder / "data" / name).read_text().startswith("kvstore-data 2\n"))

    def test_its_log_gets_no_record_that_the_released_version_cannot_read(self) -> None:
        for version in released.versions():
            folder = self.opened(version, "single-stopped")
            node = self.server("--id", "n1", data_dir=folder / "data").start()
            with node.redis(timeout=60) as client, self.assertRaisesRegex(RedisError, "upgrade"):
                client("MSET", "a", b"v" * (15 << 20), "b", b"v" * (15 << 20))
            node.terminate()

    def test_its_keyspaces_keep_their_settings(self) -> None:
        for version in released.versions():
            folder = self.opened(version, "single-stopped")
            server = self.server("--id", "n1", data_dir=folder / "data").start()
            listed = server.http("GET", "/v1/keyspaces").json()["keyspaces"]
            found = {keyspace["name"]: keyspace for keyspace in listed}
            self.assertEqual("memory", found["mem"]["engine"])
            self.assertEqual("lsm", found["default"]["engine"])
            self.assertEqual(4, len([s for s in server.http("GET", "/v1/status").json()["shards"]
                                     if s["keyspace"] == "parts"]))  # fmt: skip

    def test_a_cluster_opens_what_a_released_version_left(self) -> None:
        for version in released.versions():
            with self.subTest(version=version.name):
                folder = self.opened(version, "cluster-stopped")
                # The members know each other by these addresses.
                nodes = [self.node(f"n{n}", port=29403 + 10 * n) for n in (1, 2, 3)]
                for number, node in enumerate(nodes, start=1):
                    node.data_dir = folder / f"data{number}"
                    node.spawn()
                for node in nodes:
                    node.wait_ready()
                for node in nodes:
                    self.expect_whole(node, folder)
                with nodes[0].redis() as writer, nodes[2].redis() as reader:
                    writer("SET", "written today", "x")
                    self.assertEqual(b"x", reader("GET", "written today"))

    def test_one_node_of_its_cluster_is_recovered_whole(self) -> None:
        for version in released.versions():
            folder = self.opened(version, "cluster-stopped")
            node = self.node("n2")
            node.data_dir = folder / "data2"
            self.recover(node, "--yes")
            self.expect_whole(node.start(), folder)
            self.assertEqual(201, node.http("PUT", key_path("written today"), {"value": "x"}).status)
            node.kill()


if __name__ == "__main__":
    unittest.main()
