"""Starts the sites of a soak with release 0.3.0, turns on their features, and upgrades them."""

# mypy: allow-untyped-calls, allow-untyped-defs, no-check-untyped-defs
import os

from harness.chaos.case import ChaosTestCase
from harness.chaos.nodes import ChaosNode, Equipment
from harness.cluster import free_ports
from harness.feeds import Site
from harness.login import Login
from harness.mixed_cluster import released_program
from harness.released import V0_3_0
from harness.security import basic, bearer, grant
from harness.server import BINARY, CORES
from harness.waiting import assert_eventually
from soak_workloads import BOUNDS, KEYSPACE

NODES = 5
DISK_BYTES = 2 << 30
LINKS = {"registers": "default", "applications": KEYSPACE}
# Sizes and periods are so small that splits, flushes, full backups and their removal come many times.
FLAGS = (
    *(() if CORES else ("--cores", "2")),
    "--lsm-memory-bytes", "24MiB", "--wal-segment-bytes", "8MiB", "--snapshot-interval", "1m",
    "--default-split", "auto", "--sharding-split-bytes", "12MiB", "--default-history", "2m",
    "--backup-interval", "2s", "--audit-bytes-max", "16MiB", "--shutdown-delay", "0s",
)  # fmt: skip


class SoakClusterCase(ChaosTestCase):
    """`site` has five nodes, and `standby` has one. `self.nodes` has the nodes of both."""

    def retry(self, action, what, seconds=120):
        """For a request that a busy cluster may refuse."""
        return assert_eventually(lambda: [action()], what, seconds, (AssertionError, OSError))[0]

    def secret(self, name, text):
        path = self.folder / name
        path.write_text(text)
        path.chmod(0o600)
        return path

    def new_node(self, name, number, *flags, ports=None):
        """The node is in the namespace with this number, if there are any."""
        place = (self.network.host(number), self.network.words(number)) if self.network else ("127.0.0.1", [])
        key = self.secret(f"{name}.key", os.urandom(32).hex())
        node = ChaosNode(
            self.folder, name, place[0], ports or free_ports(4), place[1], *FLAGS, "--encryption-key", f"file:{key}",
            "--insecure", *flags,
        )  # fmt: skip
        self.nodes.append(node)
        return node

    def start_sites(self):
        released = released_program(V0_3_0, self.folder)
        self.network = self.new_network(NODES + 1)
        self.site = Site(*(self.new_node(f"n{number + 1}", number) for number in range(NODES)))
        equipment = Equipment(self.folder, self.addCleanup, DISK_BYTES)
        for node in self.site.nodes:
            node.flags += ["--initial-cluster", ",".join(f"{n.name}={n.peer_address}" for n in self.site.nodes)]
            equipment.equip(node)
        self.missing.update(equipment.missing)
        self.standby = Site(self.new_node("standby", NODES))
        for node in self.nodes:
            node.program = released
            self.addCleanup(node.kill)
            node.spawn()
        for node in self.nodes:
            node.wait_ready()
        for name, site in (("main", self.site), ("standby", self.standby)):
            site.settle()
            self.secure(site)
            site.call("PUT", f"/v1/site/{name}")

    def secure(self, site):
        site.enable_security()
        site.cli("security", "status", "--wait", "1m")
        for node in site.nodes:
            node.login = Login(bearer(site.api_key), site.nodes[0].folder / "ca.crt")
            node.flags.remove("--insecure")
        site.cli("security", "require", "--wait", "1m")

    def add_user(self, name, *keyspaces):
        """Returns: a login with a password, which may use only the keys of `keyspaces`."""
        grants = [grant("read list write", keyspace=keyspace) for keyspace in keyspaces]
        self.site.call("PUT", f"/v1/security/roles/of-{name}", {"grants": grants})
        password = os.urandom(16).hex()
        user = {"name": name, "password": password, "roles": [{"role": f"of-{name}"}]}
        self.site.call("POST", "/v1/security/users", user)
        return Login(basic(name, password), self.site.nodes[0].login.ca)

    def create_keyspaces(self):
        self.site.cli("keyspace", "create", KEYSPACE, "--split-at", ",".join(BOUNDS))
        self.site.cli("keyspace", "create", "etcd", "--etcd", "--split", "off")
        self.standby.cli("keyspace", "create", KEYSPACE)
        self.site.cli("table", "create", "orders", "--prefix", "order:", "--keyspace", KEYSPACE)
        self.site.cli("index", "create", "orders", "by_customer", "customer", "--keyspace", KEYSPACE, "--wait")

    def start_copies(self):
        """Starts the continuous backup and the links."""
        self.repository = self.folder / "repository"
        self.backup_key = f"file:{self.secret('backup.key', os.urandom(32).hex())}"
        self.site.cli("backup", "init", self.repository, "--key", self.backup_key)
        self.site.cli("backup", "start", "--every", "5m", "--keep", "10m")
        copy = self.standby.nodes[0]
        for name, keyspace in LINKS.items():
            self.site.cli(
                "link", "create", name, "--keyspace", keyspace, "--to", f"https://{copy.host}:{copy.http_port}",
                "--direction", "push", "--keep-deletes", "20m", "--remote-cacert", copy.login.ca,
                "--remote-api-key-file", self.secret("link.key", self.standby.api_key),
            )  # fmt: skip

    def upgrade(self, history):
        """Follows the manual's steps, and records each restart as a fault."""
        for site in (self.site, self.standby):
            for node in site.nodes:
                with history.fault(f"upgrade {node.name}"):
                    self.upgrade_node(site, node)
                self.say(f"{node.name} runs the new release")
        for site in (self.site, self.standby):
            site.cli("cluster", "upgrade")
        self.say("the upgrade is finalized")

    def upgrade_node(self, site, node):
        is_alone = len(site.nodes) == 1
        if not is_alone:
            site.cli("node", "drain", node.name)
            site.cli("node", "stoppable", node.name, "--wait", "2m")
        self.assertEqual(node.terminate(), 0, node.log()[-2000:])
        node.program = BINARY
        node.start()
        self.wait_healthy(node)
        if not is_alone:
            self.retry(lambda: site.cli("node", "undrain", node.name), "the end of the drain")
