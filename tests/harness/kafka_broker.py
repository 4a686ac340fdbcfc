"""A real Kafka broker, kcat as its consumer, and the connector."""

# mypy: allow-untyped-calls, no-warn-return-any
import contextlib
import dataclasses
import io
import pathlib
import re
import subprocess
from typing import Any

from harness.cluster import free_ports
from harness.server import BROKEN_CONNECTION, ROOT, STOP_SECONDS, Http, clean_environment
from harness.waiting import WaitTimeout, assert_eventually, wait_until

PROGRAM = ROOT / "build/kafka/kvstore-kafka"
JAVA = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp", f"{ROOT}/build/kafka/broker/*"]
# For a short life, quick compilation costs less than it saves.
QUICK_START = ("-XX:TieredStopAtLevel=1",)
PARTITIONS = 4
# Both users have this password. Only `ada` has permissions.
PASSWORD = "correct-horse"
SETTINGS = """
process.roles=broker,controller
node.id=1
log.dirs={folder}/data
listeners=PLAINTEXT://127.0.0.1:{plain},SECURE://127.0.0.1:{secure},CONTROLLER://127.0.0.1:{controller}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:PLAINTEXT
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:{controller}
num.partitions={partitions}
auto.create.topics.enable=false
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
log.cleaner.enable=false
log.index.size.max.bytes=262144
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:ada
ssl.keystore.type=PEM
ssl.keystore.location={folder}/broker.pem
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.secure.plain.sasl.jaas.config={modules}.plain.PlainLoginModule required user_ada="{password}";
listener.name.secure.scram-sha-256.sasl.jaas.config={modules}.scram.ScramLoginModule required;
listener.name.secure.scram-sha-512.sasl.jaas.config={modules}.scram.ScramLoginModule required;
"""


@dataclasses.dataclass
class Record:
    partition: int
    key: bytes
    value: bytes | None
    headers: dict[str, str]

    @property
    def type(self) -> str:
        return self.headers["kvstore-type"]


class Broker:
    """One broker that is its own controller. `address` is open, and `secure_address` needs TLS and SASL."""

    def __init__(self, folder: str, java_flags: tuple[str, ...] = QUICK_START) -> None:
        self.folder = pathlib.Path(folder)
        self.java = [*JAVA, *java_flags, f"-Djava.io.tmpdir={folder}"]
        self.process: subprocess.Popen[bytes] | None = None
        plain, secure, controller = free_ports(3)
        self.address, self.secure_address = f"127.0.0.1:{plain}", f"127.0.0.1:{secure}"
        self.certificate, self.settings = self.folder / "broker.crt", self.folder / "server.properties"
        self.settings.write_text(SETTINGS.format(
            folder=folder, plain=plain, secure=secure, controller=controller, partitions=PARTITIONS,
            password=PASSWORD, modules="org.apache.kafka.common.security",
        ))  # fmt: skip
        key = output_of(
            "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-",
            "-subj", "/CN=broker", "-addext", "subjectAltName=IP:127.0.0.1", "-out", self.certificate,
        )  # fmt: skip
        (self.folder / "broker.pem").write_bytes(key + self.certificate.read_bytes())
        users = [f"--add-scram=SCRAM-SHA-{bits}=[name={name},password={PASSWORD}]"
                 for bits in (256, 512) for name in ("ada", "guest")]
        output_of(*self.java, "kafka.tools.StorageTool", "format", "-c", self.settings, "-t", "A" * 21 + "Q", *users)

    def start(self) -> None:
        with open(self.folder / "log", "ab") as log:
            self.process = process = subprocess.Popen(
                [*self.java, "kafka.Kafka", self.settings], stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

        def is_ready() -> bool:
            assert process.poll() is None, (self.folder / "log").read_text()
            listing = subprocess.run(["kcat", "-b", self.address, "-L", "-m", "5"], capture_output=True, check=False)
            return b"broker 1 at" in listing.stdout

        try:
            wait_until(is_ready, "the broker", 120)
        except WaitTimeout as timeout:
            raise WaitTimeout(f"{timeout}\n{(self.folder / 'log').read_text()[-4000:]}") from None

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait(STOP_SECONDS)

    def configure(self, topic: str, *words: str) -> str:
        """Runs kafka-configs for a topic."""
        command = [*self.java, "kafka.admin.ConfigCommand", "--bootstrap-server", self.address, "--topic", topic]
        return output_of(*command, *words).decode()

    def write(self, topic: str, key: bytes, value: bytes) -> None:
        """An empty value is written as null."""
        output_of("kcat", "-b", self.address, "-P", "-Z", "-t", topic, "-K|", given=key + b"|" + value + b"\n")

    def consumer_command(self, topic: str, isolation: str = "read_committed") -> list[str]:
        return ["kcat", "-b", self.address, "-C", "-q", "-t", topic, "-X", f"isolation.level={isolation}",
                "-X", "fetch.wait.max.ms=10"]  # fmt: skip

    def records(self, topic: str, isolation: str = "read_committed") -> list[Record]:
        """Reads a topic to its end. The records of each partition are in order."""
        output = io.BytesIO(output_of(*self.consumer_command(topic, isolation), "-e", "-f", r"%p %K %S %h\n%k%s"))
        records = []
        while line := output.readline().decode():
            partition, key_size, size, headers = line.rstrip("\n").split(" ", 3)
            key = output.read(max(int(key_size), 0))
            value = None if size == "-1" else output.read(int(size))
            records.append(Record(int(partition), key, value, dict(re.findall(r"([^,=]+)=([^,]*)", headers))))
        return records

    def await_records(self, topic: str, count: int) -> list[Record]:
        """Waits for at least `count` records. Returns: all of them."""
        records: list[Record] = []

        def has_enough() -> bool:
            records[:] = self.records(topic)
            return len(records) >= count

        assert_eventually(has_enough, f"{count} records in {topic}")
        return records


def output_of(*command: Any, given: bytes = b"") -> bytes:
    done = subprocess.run([str(word) for word in command], input=given, capture_output=True, timeout=120, check=False)
    assert done.returncode == 0, (command, done.stdout[-2000:], done.stderr[-2000:])
    return done.stdout


class Connector:
    """One process of kvstore-kafka."""

    def __init__(self, log_path: pathlib.Path, flags: list[str], variables: dict[str, str]) -> None:
        self.log_path = log_path
        with open(log_path, "wb") as log:
            self.process = subprocess.Popen(
                [PROGRAM, "--http-addr", "127.0.0.1:0", *flags], env=clean_environment() | variables,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            )  # fmt: skip

    def log(self) -> str:
        return self.log_path.read_text()

    def ask(self, target: str) -> Any:
        """Fails if the connector has exited."""

        def find_port() -> list[str]:
            assert self.process.poll() is None, self.log()
            return re.findall(r" address=\S+:(\d+)\n", self.log())

        with contextlib.closing(Http(int(wait_until(find_port, "the connector's port")[0]))) as client:
            return client.request("GET", target)

    def metric(self, name: str) -> int:
        return int(re.findall(rf"(?m)^kvstore_kafka_{name}{{.*}} (\d+)$", self.ask("/metrics").data.decode())[0])

    def await_readiness(self, status: int = 200) -> "Connector":
        assert_eventually(lambda: self.ask("/readyz").status == status, f"/readyz {status}", ignore=BROKEN_CONNECTION)
        return self

    def await_progress(self, records: int) -> None:
        """Waits until it has committed this many further records."""
        goal = self.metric("records_total") + records
        assert_eventually(lambda: self.metric("records_total") >= goal, "further records")

    def await_exit(self) -> int:
        assert_eventually(lambda: self.process.poll() is not None, "the connector to exit")
        return self.process.returncode

    def kill(self) -> None:
        self.process.kill()
        self.process.wait(STOP_SECONDS)
