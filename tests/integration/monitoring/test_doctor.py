"""`kvstore doctor` and `kvstore debug zip`."""

import base64
import json
import unittest
import zipfile

from harness.cluster import free_ports
from harness.security import PLAIN, SecurityTestCase, bearer, grant
from harness.server import clean_environment

USAGE, UNAVAILABLE, DENIED = 2, 4, 5


class Doctor(SecurityTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.archive = self.folder / "bundle.zip"
        self.zip = ("debug", "zip", str(self.archive), "--interval", "0")

    def take_bundle(self) -> dict[str, str]:
        self.assertEqual(self.archive.stat().st_mode & 0o077, 0)
        with zipfile.ZipFile(self.archive) as archive:
            files = {name: archive.read(name).decode() for name in archive.namelist()}
        self.archive.unlink()
        return files

    def test_one_endpoint_leads_to_all_nodes_and_a_dead_one_is_named(self) -> None:
        nodes = self.cluster(3, keeps_ports=True)
        self.wait_healthy(*nodes)

        def members() -> list[dict]:
            return nodes[0].http("GET", "/v1/cluster/members").json().get("members", [])

        self.eventually(lambda: sum(bool(one["addresses"]["http"]) for one in members()) == 3)
        nodes[2].kill()
        self.eventually(lambda: any(one["name"] == "n3" and one["liveness"] != "alive" for one in members()))
        finding = "problem  n3: the other nodes receive no heartbeats from it"
        self.assertIn(finding, self.cli(nodes[0], "doctor", expect=1))
        self.cli([nodes[2], nodes[0]], *self.zip)
        files = self.take_bundle()
        self.assertIn("nodes/3-n3/: unavailable", json.loads(files["manifest.json"])["missing"])
        self.assertIn("kvstore_build_info", files["nodes/2-n2/metrics-2.txt"])

    def test_a_healthy_node_has_no_problem_and_bad_input_is_explained(self) -> None:
        node = self.started()
        self.wait_healthy(node)
        report = json.loads(self.cli(node, "doctor", "-o", "json"))
        self.assertIn("no backups are scheduled", [finding["what"] for finding in report["findings"]])
        self.assertIn("--interval", self.cli(node, *self.zip[:4], "soon", expect=USAGE))
        self.assertIn("cannot write", self.cli(node, "debug", "zip", f"{self.archive}/a", *self.zip[3:], expect=1))
        for words in (self.zip, ["doctor"]):
            self.command(*words, "--endpoints", f"127.0.0.1:{free_ports(1)[0]}", expect=UNAVAILABLE)
        self.assertFalse(self.archive.exists())
        self.archive.write_text("mine")
        self.assertIn("exists", self.cli(node, *self.zip, expect=USAGE))

    def test_a_backup_that_cannot_read_its_key_is_reported_at_once(self) -> None:
        (node,) = self.cluster(1)
        key = self.folder / "backup.key"
        key.write_text("ab" * 32)
        key.chmod(0o600)
        self.cli(node, "backup", "init", str(self.folder / "backups"), "--key", f"file:{key}")
        moved = key.rename(self.folder / "moved.key")
        self.cli(node, "backup", "start")
        self.eventually(lambda: "backup.key" in self.cli(node, "backup", "status"))
        self.assertRegex(self.cli(node, "doctor"), r"warning +the backup reports an error\n.*backup\.key")
        moved.rename(key)
        self.eventually(lambda: "reports an error" not in self.cli(node, "doctor"))

    def test_a_lost_feed_and_a_broken_link_are_named_once(self) -> None:
        nodes, other = self.cluster(3), self.node("other")
        other.keep_ports()
        other.start()
        for node, *words in (
            (other, "site", "set", "us"), (nodes[0], "site", "set", "eu"),
            (nodes[0], "link", "create", "us", "--to", f"http://127.0.0.1:{other.http_port}", "--direction", "both"),
            (nodes[0], "feed", "create", "orders", "--hold", "1s"), (nodes[0], "feed", "create", "healthy"),
        ):  # fmt: skip
            self.cli(node, *words)
        other.kill()

        def has_both(findings: list[dict]) -> bool:
            found = sorted(each["what"] for each in findings if each["what"].startswith(("feed", "link")))
            return found == ["feed 'orders' is lost", "link 'us' fails, and is retrying"]

        self.eventually(lambda: has_both(nodes[1].http("GET", "/v1/cluster/health").json()["findings"]))
        self.eventually(lambda: has_both(json.loads(self.cli(nodes[0], "doctor", "-o", "json"))["findings"]))

    def test_no_planted_secret_is_in_the_bundle(self) -> None:
        key_file = self.folder / "planted.key"
        key_file.touch(0o600)
        key_file.write_text("5ec2e7" * 10 + "abcd")
        url = f"http://127.0.0.1:{free_ports(1)[0]}/planted"
        node = self.node("n1", *PLAIN, "--encryption-key", f"file:{key_file}", "--trace-endpoint", url)
        names = ("KVSTORE_TRACE_HEADERS", "AWS_SECRET_ACCESS_KEY", "KVSTORE_PLANTED")
        node.environment = lambda: clean_environment() | dict.fromkeys(names, "a=planted")
        tokens = [f"--security-jwt-{name}={self.folder}/planted.jwks" for name in ("issuer", "audience", "jwks")]
        node.start("--log-level", "debug", *tokens)
        self.cli(node, "keyspace", "create", "shop", "--split-at", "planted-bound")
        self.cli(node, "put", "planted-key", "planted-value", "--keyspace", "shop")
        self.secure(node)
        self.add_user(node, "planted-user", grant("read", "planted"))
        # A token makes the node look for the issuer's keys, and log the name of their file.
        head = base64.urlsafe_b64encode(b'{"alg":"RS256","kid":"planted"}').decode().rstrip("=")
        token = bearer(f"{head}.e30.plantedA")
        self.eventually(lambda: node.http("GET", "/v1/status", None, token) and "planted.jwks" in node.log())
        login = self.admins[node]["Authorization"].split()[1]
        password = base64.b64decode(login).decode().split(":", 1)[1]
        words = (*self.zip, "--endpoints", f"127.0.0.1:{node.http_port}")

        self.command(*words, expect=DENIED, KVSTORE_USER="planted-user", KVSTORE_PASSWORD="planted-user")
        self.command(*words, KVSTORE_USER="admin", KVSTORE_PASSWORD=password)

        files = self.take_bundle()
        self.assertEqual(json.loads(files["manifest.json"])["missing"], [])
        self.assertIn('"reason":"(withheld)"', files["nodes/1-n1/log.jsonl"])
        self.assertIn('"keyspace":"shop"', files["shards.json"])
        settings = json.loads(files["nodes/1-n1/settings.json"])["settings"]
        self.assertIn({"name": "log.level", "default": False, "value": "debug"}, settings)
        self.assertIn({"name": "trace.headers", "default": False}, settings)
        for name, text in files.items():
            for secret in ("planted", "PLANTED", "cGxhbnRl", "5ec2e75ec2e7", password, login):
                self.assertNotIn(secret, name + text)


if __name__ == "__main__":
    unittest.main()
