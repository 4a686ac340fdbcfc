"""The image and docker-compose.yml, used as docs/reference/deployment.md says."""

import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import unittest
from typing import Any

import yaml

from harness.chaos.network import Network, NoNetwork
from harness.cluster import ClusterTestCase
from harness.containers import DATA, Container, Image
from harness.server import CONFIG_INVALID, ERROR, OK, ROOT, START_SECONDS, Http, Redis, RedisError

SERVICES = yaml.safe_load((ROOT / "docker-compose.yml").read_text())["services"]


def ask(container: Container, target: str) -> Any:
    with contextlib.closing(Http(8080, host=container.host)) as client:
        return client.request("GET", target)


def entry_address(container: Container) -> str:
    with Redis(26379, host=container.host) as sentinel:
        return b":".join(sentinel("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster") or []).decode()


@unittest.skipIf(os.geteuid() != 0, "mounts and chroot need root")
class Containers(ClusterTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.image = Image(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def setUp(self) -> None:
        super().setUp()
        try:
            self.network = Network(6)
        except NoNetwork as why:
            self.skipTest(str(why))
        self.addCleanup(self.network.close)
        self.volume = self.image.make_volume(self.folder / "volume")

    def start(self, place: int = 0, **env: str) -> Container:
        container = Container(self.image, self.network, place, self.volume, env)
        self.addCleanup(container.stop, signal.SIGKILL)
        return container

    def execute(self, container: Container, line: str) -> str:
        done = container.execute(*shlex.split(line))
        self.assertEqual(done.returncode, OK, done.stderr)
        return done.stdout

    def curl(self, line: str) -> str:
        words = [*self.network.words(0), *shlex.split(line), "--silent", "--fail", "--noproxy", "*"]
        return subprocess.check_output(words, text=True, timeout=START_SECONDS)

    def test_the_image_holds_no_other_program_and_names_its_packages(self) -> None:
        self.assertCountEqual([path.name for path in self.image.root.glob("**/*bin/*")], ["kvstore", "kvstore-cli"])
        for path in ("usr/share/doc/libssl3/copyright", "var/lib/dpkg/status.d/libssl3", "etc/ssl/certs"):
            self.assertTrue((self.image.root / path).exists(), path)

    def test_a_bare_run_is_secured_and_shows_its_password_once(self) -> None:
        node = self.start()
        first = self.eventually(lambda: {ask(node, "/v1/keys/hello").status} - {503})
        self.assertEqual(first, {401})
        with Redis(6379, host=node.host) as redis:
            self.assertRaisesRegex(RedisError, "NOAUTH", redis, "GET", "hello")
        self.eventually(lambda: "at risk" in node.log() and node.is_healthy())
        self.assertNotIn("not on a volume", node.log())
        password = re.search(r"password  (\S+)", node.log())[1]
        self.curl(re.search(r"curl .*", node.log())[0])
        trust, reset = re.findall(r"^  \w+ +`(kvstore .*)`", node.log(), re.MULTILINE)
        (self.folder / "ca.crt").write_text(self.execute(node, trust))
        self.assertEqual(node.stop(), OK)

        node = self.start()
        self.eventually(node.is_healthy)
        self.assertNotIn("password", node.log())
        read = f"curl --cacert {self.folder}/ca.crt -u admin:{password} https://localhost:9090/v1/keys/hello"
        self.assertEqual(json.loads(self.curl(read))["value"], "world")
        self.eventually(lambda: node.execute(*reset.split()).returncode == OK)
        self.assertRaises(subprocess.CalledProcessError, self.curl, read)

    def test_an_open_volume_is_secured_with_a_given_password(self) -> None:
        node = self.start(KVSTORE_INSECURE="true")
        self.eventually(lambda: "anyone who reaches" in node.log() and node.is_healthy())
        self.execute(node, "kvstore-cli put hello world")
        self.assertEqual(node.stop(), OK)
        wrong = self.start(KVSTORE_PASSWORD_FILE="/missing")
        self.assertEqual(wrong.process.wait(START_SECONDS), CONFIG_INVALID)
        self.assertIn("KVSTORE_PASSWORD_FILE", wrong.log())

        node = self.start(KVSTORE_PASSWORD="correct-horse", KVSTORE_SECURITY_PLAIN_CLIENTS="allow")
        self.eventually(lambda: "at risk" in node.log() and node.is_healthy())
        self.assertEqual(ask(node, "/v1/keys/hello").status, 401)
        self.assertIn("world", self.curl("curl -u admin:correct-horse http://localhost:8080/v1/keys/hello"))
        self.assertNotIn("correct-horse", node.log())

    def test_the_manuals_example_of_secrets_starts_a_healthy_node(self) -> None:
        page = (ROOT / "docs/reference/deployment.md").read_text()
        commands, compose = re.findall(r"(?s)## Secrets\n.*?```sh\n(.*?)```.*?```yaml\n(.*?)```", page)[0]
        files = self.folder / "secrets"
        files.mkdir()
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=kv.example.com", "-addext", "subjectAltName=DNS:kv.example.com",
                        "-keyout", files / "tls.key", "-out", files / "tls.crt"], check=True, capture_output=True)
        subprocess.run(["sh", "-ec", commands.replace("sudo ", "")], cwd=self.folder, check=True)
        example = yaml.safe_load(compose)
        service, mounted = example["services"]["kvstore"], self.image.root / "run/secrets"
        mounted.mkdir(parents=True)
        self.addCleanup(shutil.rmtree, mounted)
        for name in service["secrets"]:  # Like a bind mount, this keeps the owner and the mode.
            subprocess.run(["cp", "-p", self.folder / example["secrets"][name]["file"], mounted / name], check=True)

        # The health check ignores these, although the certificate lacks 127.0.0.1.
        login = {"KVSTORE_USER": "admin", "KVSTORE_CACERT": "/run/secrets/tls_cert"}
        node = self.start(**service["environment"], **login)
        self.eventually(node.is_healthy)
        password = (files / "password").read_text().strip()
        self.curl(f"curl --cacert {files}/tls.crt -u admin:{password} --resolve kv.example.com:8080:{node.host} "
                  "https://kv.example.com:8080/v1/keys")

    def test_a_folder_of_root_is_refused_with_the_command_that_mends_it(self) -> None:
        os.chown(self.volume, 0, 0)
        node = self.start()
        self.assertEqual(node.process.wait(START_SECONDS), ERROR)
        self.assertIn("chown -R 65532:65532", node.log())

    def up(self, service: str, *places: int) -> list[Container]:
        self.assertEqual(SERVICES[service]["volumes"], [f"data:{DATA}"])
        return [self.start(place, **SERVICES[service]["environment"]) for place in places]

    def wait_for_members(self, gateway: Container, *names: str) -> None:
        """Until just these hold replicas, and any of them may stop."""

        def members() -> dict[str, Any]:
            listed = ask(gateway, "/v1/cluster/members").json().get("members", [])
            return {one["name"]: (one["liveness"], one["replicas"] > 0) for one in listed}

        wanted = {"gateway": ("alive", False)} | dict.fromkeys(names, ("alive", True))
        self.eventually(lambda: members() == wanted, seconds=90)
        for name in names:
            self.eventually(lambda: ask(gateway, f"/v1/cluster/members/{name}/stoppable").json().get("stoppable"))
        self.eventually(gateway.is_healthy)
        self.eventually(lambda: f"{entry_address(gateway)}:6379" in SERVICES["gateway"]["ports"])

    def test_compose_scales_to_five_and_back_and_outlives_down_and_up(self) -> None:
        (gateway,) = self.up("gateway", 5)
        self.eventually(lambda: ask(gateway, "/livez").status == 200)
        nodes = self.up("kvstore", *range(SERVICES["kvstore"]["scale"]))
        self.wait_for_members(gateway, "n1", "n2", "n3")
        self.execute(gateway, "kvstore put city Utrecht")
        nodes += self.up("kvstore", 3, 4)
        self.wait_for_members(gateway, "n1", "n2", "n3", "n4", "n5")

        for name in ("n1", "n4"):
            self.execute(gateway, f"kvstore node decommission {name}")
            self.eventually((self.volume / name / "removing").exists)
        for container in (gateway, *nodes):
            container.send(signal.SIGTERM)
        self.assertEqual({container.process.wait(120) for container in (gateway, *nodes)}, {OK})

        # The containers get each other's addresses.
        (gateway,) = self.up("gateway", 1)
        self.up("kvstore", 5, 4, 0)
        self.wait_for_members(gateway, "n2", "n3", "n5")
        self.up("kvstore", 2)
        self.wait_for_members(gateway, "n1", "n2", "n3", "n5")
        self.assertEqual(self.execute(gateway, "kvstore get city").strip(), "Utrecht")


class ComposeFile(unittest.TestCase):
    def test_replicas_can_be_many_and_no_port_leaves_this_machine(self) -> None:
        self.assertFalse({"ports", "container_name", "hostname"} & set(SERVICES["kvstore"]))
        published = [port.split(":") for service in SERVICES.values() for port in service.get("ports", [])]
        self.assertEqual({host for host, _, _ in published}, {"127.0.0.1"})
        self.assertEqual(len({port for _, port, _ in published}), len(published))

    def test_every_mounted_file_exists(self) -> None:
        sources = [volume.split(":")[0] for service in SERVICES.values() for volume in service["volumes"]]
        self.assertEqual([path for path in sources if path.startswith(".") and not (ROOT / path).exists()], [])

    @unittest.skipIf(shutil.which("docker-compose") is None, "./dev image installs docker-compose")
    def test_compose_takes_it(self) -> None:
        subprocess.run(["docker-compose", "-f", "docker-compose.yml", "config", "--quiet"], cwd=ROOT, check=True)

    @unittest.skipIf(shutil.which("promtool") is None, "./dev image installs promtool")
    def test_prometheus_takes_its_files(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            for source, target, *_ in (volume.split(":") for volume in SERVICES["prometheus"]["volumes"]):
                if source.startswith("."):
                    shutil.copy(ROOT / source, target.replace("/etc/prometheus", folder))
            subprocess.check_output(["promtool", "check", "config", f"{folder}/prometheus.yml"])


if __name__ == "__main__":
    unittest.main()
