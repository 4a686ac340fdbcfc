"""kube-apiserver, Patroni and etcd's client libraries. `./dev conformance etcd` runs them."""

import contextlib
import glob
import http.client
import itertools
import json
import os
import signal
import ssl
import subprocess
import threading
import unittest

from harness.cluster import free_ports, leader_of, wait_settled
from harness.etcd_client import ALL, EtcdTestCase
from harness.etcd_peer import INSTALLED, addresses, etcd_cluster, etcdctl, output_of, restore_command, running
from harness.server import BINARY, BROKEN_CONNECTION, ROOT, Http

HERE = ROOT / "tests/conformance/etcd"
KILLS = 5
SLOW_SECONDS = 300


class Applications(EtcdTestCase):
    def kill_leader(self, nodes, has_recovered):
        leader = self.reach(lambda: leader_of(nodes, "etcd"), "a leader")
        leader.kill()
        self.eventually(has_recovered, SLOW_SECONDS)
        leader.start()
        wait_settled(*nodes)

    @contextlib.contextmanager
    def repeating(self, step):
        """Calls `step` again and again in a thread."""
        stopping, failures = threading.Event(), []

        def repeat():
            try:
                while not stopping.wait(0.02):
                    with contextlib.suppress(*BROKEN_CONNECTION):
                        step()
            except Exception as error:
                failures.append(error)

        thread = threading.Thread(target=repeat)
        thread.start()
        try:
            yield
        finally:
            stopping.set()
            thread.join()
        self.assertEqual(failures, [])


class Libraries(Applications):
    def test_the_clients_for_python_node_and_java(self):
        node = self.cluster(3)[1]
        for command in (
            (INSTALLED / "python/bin/python", HERE / "scenario.py"),
            ("node", INSTALLED / "js/scenario.mjs"),
            ("java", "-ea", "-cp", f"{INSTALLED}/java:{INSTALLED}/java/*", "Scenario"),
        ):
            with self.subTest(command[-1]):
                self.assertEqual(output_of(*command, addresses([node], "http://"), seconds=120), "done\n")


class Kubernetes(Applications):
    MAPS = "/api/v1/namespaces/default/configmaps"

    def setUp(self):
        super().setUp()
        self.port, self.numbers, self.created = free_ports(1)[0], itertools.count(), {}
        self.key, self.certificate = self.folder / "key", self.folder / "certificate"
        output_of("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                  "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", self.key,
                  "-out", self.certificate)  # fmt: skip
        (self.folder / "tokens").write_text("token,test,test,system:masters\n")

    @contextlib.contextmanager
    def api_server(self, nodes):
        flags = f"""
            --etcd-servers={addresses(nodes, "http://")} --etcd-compaction-interval=20s --secure-port={self.port}
            --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none
            --tls-cert-file={self.certificate} --tls-private-key-file={self.key} --token-auth-file={self.folder}/tokens
            --service-account-issuer=https://127.0.0.1 --service-account-key-file={self.certificate}
            --service-account-signing-key-file={self.key} --service-cluster-ip-range=10.96.0.0/16"""
        program, paths = INSTALLED.parent / "kubernetes/rig/bin/kube-apiserver", ("/readyz", self.MAPS)
        with running(self.folder / "apiserver.log", program, *flags.split()):
            self.eventually(lambda: all(self.call("GET", path)[0] == 200 for path in paths), SLOW_SECONDS)
            yield

    def call(self, method, path, body=None):
        context = ssl.create_default_context(cafile=self.certificate)
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", self.port, timeout=90, context=context)) as to:
            headers = {"Authorization": "Bearer token", "Content-Type": "application/json"}
            to.request(method, path, body and json.dumps(body), headers)
            response = to.getresponse()
            return response.status, response.read()

    def create_one(self):
        name = f"map-{next(self.numbers)}"
        status, body = self.call("POST", self.MAPS, {"metadata": {"name": name}, "data": {"name": name}})
        if status == 201:
            self.created[name] = json.loads(body)["metadata"]["resourceVersion"]

    def twenty_more(self):
        goal = len(self.created) + 20
        return lambda: len(self.created) >= goal

    def assert_none_lost(self):
        listed = json.loads(self.call("GET", self.MAPS)[1])["items"]
        versions = {item["metadata"]["name"]: item["metadata"]["resourceVersion"] for item in listed}
        self.assertEqual({name: versions.get(name) for name in self.created}, self.created)

    def test_no_object_is_lost_while_leaders_are_killed(self):
        nodes = self.cluster(3, keeps_ports=True)
        with self.api_server(nodes):
            with self.repeating(self.create_one):
                for _ in range(KILLS):
                    self.kill_leader(nodes, self.twenty_more())
            self.assert_none_lost()  # from the cache, which watches have filled
        with self.api_server(nodes):
            self.assert_none_lost()
        print(f"{len(self.created)} objects over {KILLS} kills")

    def test_a_store_is_migrated_under_load(self):
        source, nodes = self.enterContext(etcd_cluster(self.folder, 1)), self.cluster(3)
        log = self.folder / "import.log"
        with self.api_server(source), self.repeating(self.create_one):
            self.eventually(self.twenty_more(), SLOW_SECONDS)
            importer = self.enterContext(running(log, BINARY, "import-etcd", "--from", source[0].url, "--follow",
                                                 "--endpoints", f"127.0.0.1:{nodes[0].http_port}"))  # fmt: skip
            self.eventually(lambda: "following the source" in log.read_text())
            self.eventually(self.twenty_more(), SLOW_SECONDS)
        importer.send_signal(signal.SIGUSR1)
        self.assertEqual(importer.wait(SLOW_SECONDS), 0, log.read_text())
        print(log.read_text(), end="")
        with self.api_server(nodes), self.repeating(self.create_one):
            self.eventually(self.twenty_more(), SLOW_SECONDS)
        with self.api_server(nodes):
            self.assert_none_lost()

    def assert_same_store(self, one, other):
        """Returns: the records."""
        first, second = self.etcd(one), self.etcd(other)
        records = first.Range(**ALL).kvs
        self.assertEqual(list(records), list(second.Range(**ALL).kvs))
        for lease in {record.lease for record in records} - {0}:
            self.assertEqual(*(client.LeaseTimeToLive(ID=lease).grantedTTL for client in (first, second)))
        return records

    def use_store(self, nodes):
        """Checks the objects, and adds some. An event has a lease."""
        with self.api_server(nodes):
            self.assert_none_lost()
            with self.repeating(self.create_one):
                self.eventually(self.twenty_more(), SLOW_SECONDS)
            name = next(iter(self.created))
            event = {"metadata": {"name": name}, "involvedObject": {"namespace": "default", "name": name}}
            self.assertEqual(self.call("POST", "/api/v1/namespaces/default/events", event)[0], 201)
            self.assertEqual(self.call("DELETE", f"{self.MAPS}/{name}")[0], 200)
            del self.created[name]

    def test_a_store_goes_from_etcd_to_kvstore_and_back(self):
        source, nodes = self.enterContext(etcd_cluster(self.folder, 1)), self.cluster(3)
        self.use_store(source)
        self.cli(nodes[0], "import-etcd", "--from", source[0].url)
        self.assert_same_store(source[0], nodes[0])
        self.use_store(nodes)
        etcdctl(nodes[1:2], "snapshot", "save", self.folder / "back.db")
        back = self.enterContext(etcd_cluster(self.folder, 3, restore=restore_command(self.folder / "back.db")))
        records = self.assert_same_store(nodes[0], back[0])
        self.assertTrue(any(record.lease for record in records))
        self.assertEqual(self.etcd(back[0]).revision(), self.etcd(nodes[0]).revision())
        print(f"{len(records)} keys are equal at revision {self.etcd(back[0]).revision()}")
        self.use_store(back)

    def test_etcd_3_4_restores_a_snapshot(self):
        """conda-forge has that release beside kube-apiserver."""
        node, snapshot, old = self.started(), self.folder / "back.db", INSTALLED.parent / "kubernetes/rig/bin"
        client = self.etcd(node)
        client.LeaseGrant(ID=7, TTL=1000)
        for number in range(300):
            client.Put(key=b"%d" % (number % 200), value=b"v" * 50 * number, lease=7 * (number % 2))
        client.DeleteRange(key=b"1")
        output_of(old / "etcdctl", "--endpoints", addresses([node]), "snapshot", "save", snapshot)
        output_of(old / "etcdctl", "snapshot", "status", snapshot)
        restore = [old / "etcdctl", "snapshot", "restore", snapshot]
        back = self.enterContext(etcd_cluster(self.folder, 1, restore=restore, program=old / "etcd"))
        self.assert_same_store(node, back[0])
        self.assertEqual(self.etcd(back[0]).Put(key=b"a").header.revision, client.revision() + 1)


class Patroni(Applications):
    def start_member(self, name, nodes):
        """Returns: its process and the port of its API. PostgreSQL does not run as root."""
        folder, (api, database) = self.folder / name, free_ports(2)
        folder.mkdir(mode=0o777)
        folder.chmod(0o777)
        self.folder.chmod(0o755)
        (folder / "patroni.yml").write_text(json.dumps({
            "scope": "test", "name": name, "etcd3": {"hosts": addresses(nodes)},
            "restapi": {"listen": f"127.0.0.1:{api}", "connect_address": f"127.0.0.1:{api}"},
            "bootstrap": {"dcs": {"ttl": 20, "loop_wait": 1, "retry_timeout": 9}, "initdb": ["no-sync"]},
            "postgresql": {
                "listen": f"127.0.0.1:{database}", "connect_address": f"127.0.0.1:{database}",
                "data_dir": f"{folder}/data", "pgpass": f"{folder}/pgpass",
                "bin_dir": max(glob.glob("/usr/lib/postgresql/*/bin")),
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
                "parameters": {"unix_socket_directories": str(folder)},
            },
        }))  # fmt: skip
        user = {"user": "nobody"} if os.getuid() == 0 else {}
        process = self.enterContext(running(folder / "log", INSTALLED / "python/bin/patroni", "patroni.yml", cwd=folder,
                                            **user))  # fmt: skip
        self.addCleanup(self.stop_member, process)
        return process, api

    def stop_member(self, process):
        """Only a Patroni that ends in order stops its PostgreSQL."""
        process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(60)

    def test_there_are_never_two_primaries(self):
        nodes = self.cluster(3, keeps_ports=True)
        members = {name: self.start_member(name, nodes) for name in ("a", "b")}

        def state_of(name):
            with contextlib.closing(Http(members[name][1])) as client, contextlib.suppress(*BROKEN_CONNECTION):
                return client.request("GET", "/patroni").json()
            return {}

        def primaries():
            """The first is asked twice, so that a switch between two questions does not count."""
            first, second, again = (state_of(name).get("role") == "primary" for name in "aba")
            self.assertFalse(first and second and again, "two primaries")
            return ["a"] * again + ["b"] * second

        def both_use_the_store_again():
            before = max(state_of(name)["dcs_last_seen"] for name in members) + 2
            return lambda: all(state_of(name).get("dcs_last_seen", 0) > before for name in members)

        def is_streaming():
            return any(state_of(name).get("replication_state") == "streaming" for name in members)

        with self.repeating(primaries):
            self.eventually(is_streaming, SLOW_SECONDS)
            for _ in range(KILLS):
                self.kill_leader(nodes, both_use_the_store_again())
            [primary] = self.eventually(primaries, SLOW_SECONDS)
            self.eventually(is_streaming, SLOW_SECONDS)
            members[primary][0].terminate()
            self.kill_leader(nodes, lambda: primaries() == list(set(members) - {primary}))


if __name__ == "__main__":
    unittest.main()
