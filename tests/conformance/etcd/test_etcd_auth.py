"""etcd's usual set-up script, run with etcdctl on etcd 3.7 and on a secured node."""

import re
import shlex
import subprocess
import unittest

from harness.cluster import free_ports
from harness.etcd_client import EtcdTestCase
from harness.etcd_peer import INSTALLED, running

SET_UP = (
    "role add root", "role grant-permission root readwrite / --prefix", "user add root:secret",
    "user grant-role root root", "role add r", "role grant-permission r read /one",
    "role grant-permission r readwrite /two/ --prefix", "user add system:apiserver --no-password",
    "user grant-role system:apiserver r", "put /one 1", "put /one/x 2", "auth enable", "auth enable",
)  # fmt: skip
USES = (
    ("root", "role get r"), ("root", "user get system:apiserver"), ("system:apiserver", "get /one"),
    ("system:apiserver", "get /one/x"), ("system:apiserver", "get /one --prefix"), ("system:apiserver", "put /one 2"),
    ("system:apiserver", "put /two/a 2"), ("system:apiserver", "auth enable"), ("stranger", "get /one"),
    ("stranger", "put /one 2"), ("stranger", "watch /one"), ("stranger", "user list"), ("stranger", "auth enable"),
    ("root", "role revoke-permission r /one --prefix"), ("root", "role revoke-permission r /one"),
    ("system:apiserver", "get /one"),
)  # fmt: skip


class Auth(EtcdTestCase):
    def setUp(self):
        super().setUp()
        self.pki = self.folder / "pki"
        clients = (f"create-client {name}" for name in ("admin", "root", "system:apiserver", "stranger"))
        for words in ("create-ca", "create-node n1 --hosts 127.0.0.1", *clients):
            self.command("cert", *words.split(), "--dir", str(self.pki))
        cert, key, ca = (str(self.pki / name) for name in ("n1.crt", "n1.key", "ca.crt"))
        self.server = self.node("n1", "--security-bootstrap", "always", "--tls-cert", cert, "--tls-key", key,
                                "--tls-client-ca", ca).start()  # fmt: skip
        self.ours = f"https://127.0.0.1:{self.server.grpc_port}"
        port, peer_port = free_ports(2)
        self.theirs, peer = f"https://127.0.0.1:{port}", f"http://127.0.0.1:{peer_port}"
        self.enterContext(running(
            self.folder / "etcd.log", INSTALLED / "etcd", "--data-dir", self.folder / "etcd", "--unsafe-no-fsync",
            "--listen-client-urls", self.theirs, "--advertise-client-urls", self.theirs, "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}", "--cert-file", cert,
            "--key-file", key, "--trusted-ca-file", ca, "--client-cert-auth",
        ))  # fmt: skip
        self.reach(lambda: self.etcdctl(self.theirs, "root", "endpoint health")[0] == 0, "etcd")

    def etcdctl(self, url, user, line):
        """Returns: the exit code, and the output without log lines."""
        ended = subprocess.run(
            [INSTALLED / "etcdctl", "--endpoints", url, "--command-timeout=60s", "--cacert", self.pki / "ca.crt",
             "--cert", self.pki / f"{user}.crt", "--key", self.pki / f"{user}.key", *line.split()],
            capture_output=True, text=True, timeout=100, check=False,
        )  # fmt: skip
        return ended.returncode, re.sub(r'(?m)^\{"level".*\n', "", ended.stdout + ended.stderr)

    def test_the_script_and_its_users_get_the_same_output(self):
        for line in SET_UP:
            theirs = self.etcdctl(self.theirs, "root", line)
            self.assertEqual(self.etcdctl(self.ours, "admin", line), (0, theirs[1]), line)
        for user, line in USES:
            with self.subTest(user=user, line=line):
                self.assertEqual(self.etcdctl(self.ours, user, line), self.etcdctl(self.theirs, user, line))

    def test_the_commands_that_an_import_prints_give_the_same_permissions(self):
        for line in SET_UP:
            self.etcdctl(self.theirs, "root", line)
        snapshot, owner = self.folder / "snapshot.db", ("--data-dir", str(self.server.data_dir))
        self.etcdctl(self.theirs, "root", f"snapshot save {snapshot}")
        said = self.command(
            "import-etcd", "--snapshot", str(snapshot), "--from", self.theirs,
            "--from-cacert", str(self.pki / "ca.crt"),
            "--from-cert", str(self.pki / "root.crt"), "--from-cert-key", str(self.pki / "root.key"),
            "--endpoints", self.ours, "--cacert", str(self.pki / "ca.crt"), "--cert", str(self.pki / "admin.crt"),
        )  # fmt: skip
        self.assertIn("--exact-key /one", said)
        for line in re.findall(r"(?m)^  kvstore (.*)", said):
            self.command(*shlex.split(line), *owner)
        for user, line in USES[:7]:
            self.assertEqual(self.etcdctl(self.ours, user, line), self.etcdctl(self.theirs, user, line))


if __name__ == "__main__":
    unittest.main()
