"""Settings as editors save them and people spell them: each takes effect, or stops the start with its name."""

import pathlib
import subprocess
import unittest

from harness.cluster import free_ports
from harness.server import BINARY, CONFIG_INVALID, START_SECONDS, Server, ServerTestCase, clean_environment


class ServerWithout(Server):
    """A server that lacks one of the usual flags, so that a file or a variable decides."""

    def __init__(self, folder: pathlib.Path, flag: str, *flags: str, **variables: str) -> None:
        super().__init__(folder, "--default-engine", "memory", *flags)
        self.left_out = flag
        self.variables = variables

    def command(self, *more: str) -> list[str]:
        words = super().command(*more)
        at = words.index(self.left_out)
        del words[at]  # the flag
        del words[at]  # its value
        return words

    def environment(self) -> dict[str, str]:
        return {**super().environment(), **self.variables}


class Settings(ServerTestCase):
    def without(self, flag: str, *flags: str, **variables: str) -> Server:
        server = ServerWithout(self.folder, flag, *flags, **variables)
        self.addCleanup(server.kill)
        return server

    def yaml(self, content: bytes) -> tuple[str, str]:
        """Returns: the flags that name a file with this content."""
        (self.folder / "kv.yaml").write_bytes(content)
        return "--config", str(self.folder / "kv.yaml")

    def test_dotenv_is_read_in_every_usual_spelling(self) -> None:
        (port,) = free_ports(1)
        for line in ("\ufeffNODE_ADDRESS=%s", "  NODE_ADDRESS = %s", "NODE_ADDRESS='%s'  # the first node"):
            with self.subTest(line):
                (self.folder / ".env").write_text(line % f"127.0.0.1:{port}" + "\r\n", encoding="utf-8")
                node = self.without("--grpc-addr").start()
                node.kill()
                self.assertEqual(node.grpc_port, port)

    def test_a_zone_in_another_encoding_stops_the_start(self) -> None:
        server = self.server(*self.yaml('zone: "Zürich"\n'.encode("cp1252")))
        self.assert_refuses_to_start(server, CONFIG_INVALID, "kv.yaml:1", "UTF-8")

    def test_yaml_takes_a_boolean_with_a_capital(self) -> None:
        self.started(*self.yaml(b"insecure: True\n"))

    def test_a_port_alone_means_this_machine_in_a_file_and_in_a_variable(self) -> None:
        for flags, variables in ((self.yaml(b'http:\n  addr: ":0"\n'), {}), ((), {"KVSTORE_HTTP_ADDR": ":0"})):
            node = self.without("--http-addr", *flags, **variables).start()
            node.kill()
            self.assertIn(f"http://127.0.0.1:{node.http_port}", node.log())

    def test_yaml_takes_lists_and_the_sizes_of_kubernetes(self) -> None:
        node = self.started(*self.yaml(b"lsm: {memory_bytes: 512Mi}\nhttp:\n  allowed_hosts: [a.example, b.example]\n"))
        self.assertEqual(node.http("GET", "/v1/keys", headers={"Host": "b.example"}).status, 200)

    def test_an_empty_variable_is_unset(self) -> None:
        (self.folder / ".env").write_text("NODE_ADDRESS=\n")
        self.without("--grpc-addr", "--port", "0", KVSTORE_LOG_LEVEL="", KVSTORE_CONFIG="", NODE_ADDRESS="").start()

    def test_a_variable_names_the_file_unless_the_flag_does(self) -> None:
        missing = {"KVSTORE_CONFIG": str(self.folder / "missing.yaml")}
        self.assert_refuses_to_start(self.without("--grpc-addr", "--port", "0", **missing), CONFIG_INVALID,
                                     "KVSTORE_CONFIG", "missing.yaml")
        self.without("--grpc-addr", "--port", "0", *self.yaml(b""), **missing).start()

    def test_a_misspelt_variable_stops_the_start(self) -> None:
        server = self.without("--data-dir", KVSTORE_DATADIR=str(self.folder / "volume"))
        self.assert_refuses_to_start(server, CONFIG_INVALID, "KVSTORE_DATADIR", "KVSTORE_DATA_DIR")

    def test_the_variables_of_a_kubernetes_service_are_harmless(self) -> None:
        service = {"KVSTORE_PORT": "tcp://127.0.0.1:8080", "KVSTORE_SERVICE_HOST": "127.0.0.1"}
        self.without("--data-dir", **service, KVSTORE_SERVICE_PORT="8080", KVSTORE_PORT_8080_TCP_PORT="8080").start()

    def print_config(self, *flags: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [BINARY, "server", "--print-config", *flags], cwd=self.folder, env={**clean_environment(), **variables},
            capture_output=True, text=True, timeout=START_SECONDS, check=False,
        )  # fmt: skip

    def test_print_config_creates_nothing_and_a_node_starts_from_its_output(self) -> None:
        done = self.print_config("--lsm-memory-bytes", "1.5Gi", KVSTORE_ZONE="rack 2", KVSTORE_TRACE_HEADERS="a=hush")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(list(self.folder.iterdir()), [])
        self.assertIn('\nzone: "rack 2"  # KVSTORE_ZONE\n', done.stdout)
        self.assertNotIn("hush", done.stdout)

        with self.started(*self.yaml(done.stdout.encode())).redis() as redis:
            self.assertEqual(redis("CONFIG", "GET", "lsm.memory_bytes"), [b"lsm.memory_bytes", b"1610612736"])
            self.assertEqual(redis("CONFIG", "GET", "zone"), [b"zone", b"rack 2"])

    def test_print_config_does_not_repeat_a_key_in_place_of_its_locator(self) -> None:
        done = self.print_config("--encryption-key", "hush")
        self.assertEqual(done.returncode, CONFIG_INVALID)
        self.assertIn("encryption.key", done.stderr)
        self.assertNotIn("hush", done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()
