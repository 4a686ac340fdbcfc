"""Two builds with different versions of RocksDB share data directories and a cluster.

KVSTORE_BIN and OTHER_KVSTORE name the programs. If one is an older release, it must be KVSTORE_BIN.
"""

import os
import random
import re
import subprocess

from harness.cluster import free_ports, leader_of, status, voters, wait_settled
from harness.encryption import EncryptionCase
from harness.server import BINARY, clean_environment

OTHER = os.environ["OTHER_KVSTORE"]
KEYS = [f"key:{number:05}" for number in range(6000)]


class RocksDbVersions(EncryptionCase):
    def setUp(self):
        super().setUp()
        versions = [re.search(r"rocksdb (\d+)", self.output(program, "--version"))[1] for program in (BINARY, OTHER)]
        self.assertNotEqual(*versions)
        self.values = {}
        self.random = random.Random(1)

    def output(self, *command):
        done = subprocess.run(command, env=clean_environment(), capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, f"{command}: {done.stdout}{done.stderr}")
        return done.stdout

    def node_with(self, program, name, port, *flags):
        node = self.node(name, *flags, port=port)
        node.program = program
        return node

    def write_table(self, node):
        """Overwrites and deletes scattered keys, so that the order of the files matters."""
        written = {key: f"{self.random.random()} ".encode() * 10 for key in self.random.sample(KEYS, 900)}
        deleted = self.random.sample(KEYS, 200)
        self.values |= written | dict.fromkeys(deleted)
        with node.redis() as redis:
            redis("MSET", *(word for pair in written.items() for word in pair))
            redis("DEL", *deleted)
            redis("SAVE")

    def check_values(self, node):
        with node.redis() as redis:
            found = redis.pipeline([("GET", key) for key in KEYS])
            for key, value in zip(KEYS, found, strict=True):
                self.assertEqual(value, self.values.get(key), key)
            self.assertEqual(len(set(redis.scan_all("*"))), sum(map(bool, self.values.values())))

    def stop(self, node):
        self.assertEqual(node.terminate(), 0, node.log())
        self.assertNotIn('"msg":"rocksdb"', node.log())
        self.assertTrue(list(node.data_dir.rglob("*.sst")))

    def single_node(self, *flags):
        return self.node_with(BINARY, "n1", free_ports(1)[0], *flags)

    def alternate(self, node, *key, marker=b""):
        """Each program reads the other's compacted and newer files, after a stop and after a kill.

        A table of each program must contain `marker`.
        """
        for turn, program in enumerate([BINARY, OTHER] * 2 + [BINARY]):
            node.program = program
            node.start()
            self.check_values(node)
            older = set(node.data_dir.rglob("*.sst"))
            self.write_table(node)
            self.cli(node, "compact")
            for _ in range(3):
                self.write_table(node)
            if turn in (2, 3):
                node.kill()
            else:
                self.stop(node)
                self.output(OTHER if program == BINARY else BINARY, "verify-data", node.data_dir, *key)
            self.assertTrue(any(marker in path.read_bytes() for path in set(node.data_dir.rglob("*.sst")) - older))

    def test_uncompressed_files(self):
        self.alternate(self.single_node("--lsm-compression", "none"), marker=b"NoCompression")

    def test_lz4_files(self):
        self.alternate(self.single_node("--lsm-compression", "lz4"), marker=b"LZ4")

    def test_zstd_files(self):
        self.alternate(self.single_node("--lsm-compression", "zstd"), marker=b"ZSTD")

    def test_files_with_dictionaries(self):
        node = self.single_node().start()
        self.cli(node, "keyspace", "change", "default", "--compression", "zstd-dict")
        self.write_table(node)
        self.stop(node)
        self.alternate(node, marker=b"compression_dict")

    def test_files_with_partitioned_indexes_and_filters(self):
        node = self.single_node().start()
        with node.redis() as redis:
            redis("SELECT", 1)  # The filter of this shard fills the cache, so new tables get partitions.
            for batch in range(80):
                redis("MSET", *(word for number in range(1000) for word in (f"{batch}:{number}", "")))
            redis("SAVE")
        self.stop(node)
        node.flags += ["--lsm-memory-bytes", "1MiB"]
        self.alternate(node, marker=b"partitionedfilter")

    def test_encrypted_files(self):
        key = ("--encryption-key", self.key)
        self.alternate(self.single_node(*key), *key)

    def grow_cluster(self, leading, joining):
        """Two nodes get the data of a leader with the other version, and then serve without it."""
        ports = free_ports(3)
        first = self.node_with(BINARY, "n1", ports[0]).start()
        self.write_table(first)
        self.stop(first)
        first.program = leading
        self.write_table(first.start())
        self.cli(first, "compact")
        nodes = [first]
        for name, port in zip(("n2", "n3"), ports[1:], strict=True):
            self.cli(first, "member", "add", name)
            nodes.append(self.node_with(joining, name, port, "--join", first.peer_address).start())
        self.reach(lambda: all(len(voters(node)) == 3 for node in nodes), "three voters")
        wait_settled(*nodes)
        for node in nodes:
            self.write_table(node)

        def digests():
            shards = [shard for node in nodes for shard in status(node)["shards"]]
            return [shard["digest"] for shard in shards if shard["keyspace"] == "default"]

        self.reach(lambda: len(found := digests()) == 3 and len(set(found)) == 1, "three equal replicas")
        self.stop(first)
        self.check_values(self.eventually(lambda: leader_of(nodes[1:])))

    def test_nodes_of_the_other_version_join(self):
        self.grow_cluster(BINARY, OTHER)

    def test_nodes_join_a_leader_of_the_other_version(self):
        self.grow_cluster(OTHER, BINARY)
