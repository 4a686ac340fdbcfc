"""Slips and setups that users of similar stores report: each works, or gets a message with its cause."""

import json
import re
import resource
import shutil
import signal
import socket
import subprocess
import unittest

from harness.cluster import ClusterTestCase, leader_of, voters
from harness.server import BINARY, Server, clean_environment


def client(nodes: list[Server], *words: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
    endpoints = ",".join(f"127.0.0.1:{node.http_port}" for node in nodes)
    return subprocess.run(
        [BINARY, *words, "--endpoints", endpoints], input=stdin, text=True, capture_output=True,
        env=clean_environment(), timeout=60, check=False,
    )  # fmt: skip


class Clients(ClusterTestCase):
    def test_flushall_in_a_transaction_spares_the_writes_behind_it(self) -> None:
        with self.started().redis() as redis:
            redis.pipeline([("SET", "other", "1"), ("SELECT", "1"), ("SET", "old", "1")])
            redis.pipeline([("MULTI",), ("FLUSHALL",), ("SET", "new", "1"), ("EXEC",)])
            self.assertEqual(redis.pipeline([("KEYS", "*"), ("SELECT", "0"), ("DBSIZE",)]), [[b"new"], "OK", 0])

    def test_a_transaction_does_not_run_in_the_database_that_it_tried_to_leave(self) -> None:
        with self.started().redis() as redis:
            replies = redis.pipeline([("SET", "a", "1"), ("MULTI",), ("SELECT", "1"), ("FLUSHDB",), ("EXEC",)])
            self.assertEqual(redis("GET", "a"), b"1")
            self.assertIn("EXECABORT", str(replies[-1]))

    def test_a_keyspace_or_condition_in_the_wrong_place_changes_nothing(self) -> None:
        node = self.started()
        self.assertEqual(node.http("PUT", "/v1/keys/k", {"value": "1", "keyspace": "default"}).status, 201)
        self.assertEqual(node.http("POST", "/v1/batch/delete", {"keyspace": "x", "keys": [{"key": "k"}]}).status, 400)
        self.assertEqual(node.http("PUT", "/v1/keys/k", {"value": "2", "if_absent": True}).status, 400)
        self.assertEqual(node.http("PUT", "/v1/keys/k?cas=0", {"value": "2"}).status, 400)
        self.assertEqual(node.http("GET", "/v1/keys/k").json()["value"], "1")

    def test_json_as_windows_saves_it_is_taken_or_its_encoding_named(self) -> None:
        node, body, headers = self.started(), '{"value": "José"}', {"Content-Type": "application/json"}
        self.assertEqual(node.http("PUT", "/v1/keys/k", body.encode("utf-8-sig"), headers).status, 201)
        for encoding in ("utf-16", "utf-16-le", "cp1252"):
            self.assertIn("UTF-8", node.http("PUT", "/v1/keys/k", body.encode(encoding), headers).json()["detail"])

    def test_a_client_that_sends_all_of_an_oversized_body_reads_why_it_is_refused(self) -> None:
        self.assertEqual(self.started().http("PUT", "/v1/keys/k", bytes(100 << 20)).status, 413)

    def test_commands_go_past_an_endpoint_that_hangs(self) -> None:
        hung, well = (self.started(data_dir=self.folder / name) for name in ("hung", "well"))
        hung.process.send_signal(signal.SIGSTOP)
        self.addCleanup(hung.process.send_signal, signal.SIGCONT)
        self.assertEqual(client([hung, well], "put", "a", "1").stdout, "OK\n")

    def test_export_follows_a_lowered_page_size(self) -> None:
        node = self.started("--limits-scan-rows-max", "2")
        client([node], "import", "-", stdin="key,value\na,1\nb,2\nc,3\n")
        self.assertEqual(len(client([node], "export").stdout.splitlines()), 3)

    def test_a_failed_import_names_the_first_line_of_all_its_connections(self) -> None:
        node = self.started()
        node.kill()
        rows = "".join(json.dumps({"key": f"k{i}", "value": "v"}) + "\n" for i in range(1000))
        done = client([node], "import", "-", "--parallel", "64", stdin=rows)
        self.assertEqual(re.findall(r"lines from (\d+) may be missing", done.stderr), ["1"])

    def test_flags_may_stand_before_the_command(self) -> None:
        words = [BINARY, "--endpoints", f"127.0.0.1:{self.started().http_port}", "-o=json", "delete", "k"]
        done = subprocess.run(words, text=True, capture_output=True, env=clean_environment(), timeout=60, check=False)
        self.assertEqual(done.stdout + done.stderr, '{"deleted":0}\n')

    def test_a_plain_value_or_a_form_is_told_how_to_send_a_value(self) -> None:
        node = self.started()
        for body in (b"hello", b"value=a+b", b"5", b""):
            self.assertIn("application/octet-stream", node.http("PUT", "/v1/keys/k", body).json()["detail"])

    def test_a_node_that_answers_is_not_called_missing(self) -> None:
        node, other = self.cluster(2)
        self.wait_replicas(node)
        other.kill()
        self.eventually(lambda: node.http("GET", "/readyz").status == 503)
        said = client([node], "export").stderr
        self.assertIn("--consistency eventual", said)
        self.assertNotIn("start a server", said + client([node], "put", "k", "v").stderr)

    def test_the_shell_deletes_no_word_of_a_comment(self) -> None:
        done = client([self.started()], "shell", stdin="PUT z kept\nDEL x # keep z\nGET z\n")
        self.assertEqual(done.stdout, "OK\nkept\n")


class Servers(ClusterTestCase):
    def test_files_of_other_tools_do_not_stop_or_mislead_a_start(self) -> None:
        (self.folder / "volume").mkdir()
        (self.folder / "volume/.gitkeep").touch()
        (self.folder / "kv.yaml").write_text("---\nid: n1\n---\n")
        (self.folder / ".env").write_text("KVSTORE_DATA_DIR=elsewhere\n")
        node = self.started("--config", str(self.folder / "kv.yaml"), data_dir=self.folder / "volume")
        self.eventually(lambda: "only NODE_ADDRESS is read" in node.log())

    def test_new_volumes_may_be_mounted_for_the_log_and_the_shards(self) -> None:
        node = self.server()
        for name in ("wal", "shards"):
            (node.data_dir / name / "lost+found").mkdir(parents=True)
        self.assertEqual(node.start().http("PUT", "/v1/keys/k", {"value": "v"}).status, 201)
        self.assertEqual(node.restart_after_kill().http("GET", "/v1/keys/k").status, 200)

    def test_a_copy_that_was_restored_one_level_too_deep_is_named(self) -> None:
        self.started(data_dir=self.folder / "data/copy").terminate()
        self.assert_refuses_to_start(self.server(), 1, "its subdirectory 'copy' is a data directory")

    def test_a_founder_that_lost_its_disk_is_told_of_its_old_cluster(self) -> None:
        founder = self.node("n1").start()
        other = self.node("n2", "--join", founder.peer_address).start()
        self.wait_connected(other)
        founder.kill()
        shutil.rmtree(founder.data_dir)
        founder.start()
        self.eventually(lambda: "another cluster expects" in founder.log())
        self.assertIn("different clusters", client([founder, other], "endpoint", "status").stderr)

    def test_healthy_nodes_of_two_clusters_are_told_apart(self) -> None:
        nodes = [self.node(name).start() for name in ("a", "b")]
        self.wait_healthy(*nodes)
        self.assertIn("different clusters", self.cli(nodes, "endpoint", "health"))
        self.assertNotIn("different clusters", self.cli(nodes[:1] * 2, "endpoint", "health"))

    def test_a_path_that_no_shell_expanded_is_told(self) -> None:
        node = self.started(data_dir=self.folder / "${HOME}")
        self.eventually(lambda: "is not expanded" in node.log())

    def test_a_closed_terminal_stops_the_node_in_order(self) -> None:
        node = self.server()
        node.start(preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL))
        node.process.send_signal(signal.SIGHUP)
        self.assertEqual(node.process.wait(60), 0)

    def test_a_node_that_ran_alone_says_that_it_joins_no_other_cluster(self) -> None:
        other, node = self.node("n1"), self.node("n2")
        other.start()
        node.start()
        node.terminate()
        node.start("--join", other.peer_address)
        self.eventually(lambda: "To join another cluster, export the keys" in node.log())

    def test_idle_clients_keep_no_peer_out(self) -> None:
        *crowded, returning = nodes = self.cluster(3)
        self.reach(lambda: leader_of(nodes), "a leader")
        for node in crowded:
            resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (400, 400))
            for _ in range(330):
                self.enterContext(socket.create_connection(("127.0.0.1", node.resp_port)))
        returning.terminate()
        returning.start()
        self.eventually(lambda: returning.http("PUT", "/v1/keys/k", {"value": "v"}).status < 300)

    def test_a_keyspace_that_is_made_during_a_drain_gets_all_its_copies(self) -> None:
        nodes = self.cluster(3)
        self.cli(nodes[0], "node", "drain", "n3")
        self.cli(nodes[0], "keyspace", "create", "new")
        self.eventually(lambda: len(voters(nodes[0], "new")) == 3)


if __name__ == "__main__":
    unittest.main()
