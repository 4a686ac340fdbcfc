"""Keyspaces, users, feeds and links as resources, in clusters that use the optional parts of the spec."""

import base64
import contextlib
import http.client
import http.server
import json
import os
import re
import socket
import ssl
import threading
import time

from rig_api import HOST, ROOT, WORK, call, in_background, run, wait_for
from rig_case import IMAGE, OperatorCase, the_rig
from rig_issuer import Issuer, define
from rig_storage import folder_of

EXAMPLES = "k8s/operator/examples/resources.yaml"
DEFINITIONS = "k8s/operator/deploy/resources.yaml"
CACHE = """
apiVersion: kvstore.io/v1alpha1
kind: KVStoreKeyspace
metadata: {name: cache}
spec: {cluster: shop, name: redis/1, split: off, maxMemory: 64Mi, eviction: allkeys-lru, deletionPolicy: Delete}
"""
ORDERS, CHECKOUT = "kvstorekeyspaces/orders", "kvstoreusers/checkout"
ALL = [ORDERS, CHECKOUT, "kvstorefeeds/order-changes", "kvstorekeyspaces/cache", "kvstorekeyspaces/ring",
       "kvstorefeeds/hook", "kvstorelinks/us"]


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.received += self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


class Resources(OperatorCase):
    @classmethod
    def setUpClass(cls):
        the_rig()
        operator = (ROOT / "k8s/operator/deploy/operator.yaml").read_text().replace("level=info", "level=debug")
        run("kubectl", "apply", "-f", "k8s/operator/deploy/definitions.yaml", "-f", "-", stdin=operator)
        run("kubectl", "-n", "kvstore-system", "rollout", "status", "deployment/kvstore-operator", "--timeout=5m")

    def install_definitions(self):
        self.sh(f"kubectl apply -f {DEFINITIONS}; kubectl wait --for=condition=Established -f {DEFINITIONS}")

    def get(self, path):
        return call("GET", f"/api/v1/namespaces/{self.namespace}/{path}")

    def data(self, secret):
        return {key: base64.b64decode(value).decode() for key, value in self.get(f"secrets/{secret}")["data"].items()}

    def ask(self, method, path, body=None, login=None, cluster="shop"):
        """Calls a cluster's Service as admin, or with `login`. Returns: the response, or the status of a refusal."""
        if not login:
            login = {"username": "admin"} | self.data(f"{cluster}-admin") | self.data(f"{cluster}-node-certificates")
        credentials = base64.b64encode(f"{login['username']}:{login['password']}".encode()).decode()
        trust = ssl.create_default_context(cadata=login["ca.crt"])
        host = login.get("host", f"{cluster}.{self.namespace}.svc")
        with contextlib.closing(http.client.HTTPSConnection(host, 8080, context=trust, timeout=30)) as connection:
            headers = {"Authorization": f"Basic {credentials}", "Content-Type": "application/json"}
            connection.request(method, f"/v1/{path}", None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return json.loads(response.read() or "{}") if response.status < 300 else response.status

    def must(self, *request, **options):
        response = self.ask(*request, **options)
        self.assertIsInstance(response, dict, request)
        return response

    def patch(self, path, **spec):
        run("kubectl", "patch", path, "--type=merge", "-p", json.dumps({"spec": spec}))

    def wait_for_all(self):
        for path in ALL:
            self.wait_until(path=path)

    def test_wrong_specs_are_refused_when_they_are_applied(self):
        kafka = {"image": "i", "brokers": ["b:1"], "topic": "t"}
        link = {"to": ["https://us"], "direction": "pull"}
        self.install_definitions()
        self.apply("KVStoreUser", "ada", cluster="shop")
        self.apply("KVStoreCluster", "idle", image=IMAGE, paused=True)
        for message, kind, name, spec in (
            ("KVStoreCluster in this namespace", "Keyspace", "a", {"cluster": "other/shop"}),
            ("unknown field", "Keyspace", "a", {"namespace": "other"}),
            ("spec.split", "Keyspace", "a", {"split": True}),
            ("needs maxMemory", "Keyspace", "a", {"eviction": "allkeys-lru"}),
            ("Secret in this namespace", "Link", "a", link | {"remoteSecret": "other/key"}),
            ("one consumer", "Feed", "a", {"reader": "ada", "kafka": kafka}),
            ("cannot be changed", "User", "ada", {"cluster": "other"}),
            ("cannot be changed", "User", "ada", {"name": "bob"}),
            ("must not be below size", "Cluster", "idle", {"storage": {"autoGrow": {"max": "1Gi"}}}),
            ("cannot be added or removed", "Cluster", "idle", {"tls": {"issuerRef": {"name": "a"}}}),
            ("must log in", "Cluster", "idle", {"metrics": {"serviceMonitor": True}}),
        ):
            required = {"image": IMAGE} if kind == "Cluster" else {"cluster": "shop"}
            with self.subTest(message), self.assertRaisesRegex(AssertionError, message):
                self.apply(f"KVStore{kind}", name, **required | spec)
        self.wait_until("NoCluster", "no KVStoreCluster", "kvstoreusers/ada")

    def test_the_life_of_the_resources(self):
        for phase in (self.create_clusters, self.apply_while_the_operator_is_killed, self.apply_again,
                      self.change_by_hand, self.refuse, self.renew_and_grow, self.delete):
            begin = time.monotonic()
            phase()
            print(f"\n  {phase.__name__}: {time.monotonic() - begin:.0f} s", end="", flush=True)

    def create_clusters(self):
        """The operator begins without the definitions of the four resources, cert-manager and Prometheus."""
        self.sh(f"kubectl delete --ignore-not-found -f {DEFINITIONS}")
        self.apply("KVStoreCluster", "us", image=IMAGE, replicas=1, site="us", mesh="istio", tls={"renewInPlace": True},
                   service={"type": "NodePort", "annotations": {"team": "a"}},
                   storage={"size": "1Gi", "autoGrow": {"at": 30, "max": "4Gi"}})
        self.apply("KVStoreCluster", "shop", image=IMAGE, site="eu", config={"feeds": {"allowed_hosts": [HOST]}},
                   tls={"issuerRef": {"name": "company"}})
        self.wait_until("StepFailed", "needs cert-manager")

        define("cert-manager.io", "Certificate")
        define("monitoring.coreos.com", "ServiceMonitor")
        self.change(metrics={"serviceMonitor": True, "apiKeySecret": "metrics"})
        self.wait_until("WaitingForCertificates", "shop-0-certificate")
        self.issuer = Issuer(self.namespace)
        wait_for("three Certificates", lambda: self.issuer.issue_all() == 3)
        self.wait_until(path="kvstoreclusters/us")
        self.wait_until()
        self.install_definitions()
        self.sh("kubectl apply -f monitoring/prometheus/operator-service-monitor.yaml")

        service = self.get("services/us")
        self.assertEqual((service["spec"]["type"], service["metadata"]["annotations"]["team"]), ("NodePort", "a"))
        self.assertEqual({port["appProtocol"] for port in service["spec"]["ports"]}, {"tcp"})
        self.assertIn("shop-node-certificates", self.sh("kubectl get servicemonitor shop -o yaml"))

    def apply_all(self):
        self.sh(f"kubectl apply -f {EXAMPLES}")
        run("kubectl", "apply", "-f", "-", stdin=CACHE)
        self.apply("KVStoreKeyspace", "ring", cluster="shop", replication="quorum", readQuorum=1, grace="120m")
        self.apply("KVStoreFeed", "hook", cluster="shop", prefix="cart:", hold="48h", holdBytes="1Gi",
                   webhook={"url": f"https://{HOST}:{self.hook.server_port}/", "secret": "hook"},
                   deletionPolicy="Delete")
        self.apply("KVStoreLink", "us", cluster="shop", to=[f"https://us.{self.namespace}.svc:8080"],
                   direction="both", prefix="cart:", remoteSecret="us-link", rate="1Mi", deletionPolicy="Delete")

    def start_receiver(self):
        self.issuer.sign("hook", f"subjectAltName=IP:{HOST}")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(WORK / "hook.crt", WORK / "hook.key")
        self.hook = self.enterContext(http.server.HTTPServer((HOST, 0), Receiver))
        self.hook.socket, self.hook.received = tls.wrap_socket(self.hook.socket, server_side=True), b""
        in_background(self.hook.serve_forever)
        self.addCleanup(self.hook.shutdown)

    def apply_while_the_operator_is_killed(self):
        self.start_receiver()
        self.must("PUT", "security/roles/link", {"grants": [{"verbs": ["read", "link"]}]}, cluster="us")
        key = self.must("POST", "security/keys", {"name": "eu", "roles": [{"role": "link"}]}, cluster="us")["key"]
        for name, data in (("us-link", {"key": key + "\r\n", "ca.crt": self.data("us-ca")["ca.crt"]}),
                           ("hook", {"key": "whsec_" + "A" * 32, "ca.crt": self.issuer.ca.read_text()})):
            secret = {"metadata": {"name": name}, "stringData": data}
            call("POST", f"/api/v1/namespaces/{self.namespace}/secrets", secret)
        self.operator, stopping = self.rig.kubelet.pods_in("kvstore-system")[-1], threading.Event()
        self.addCleanup(stopping.set)
        killer = in_background(self.kill_at_each_creation, stopping)

        self.apply_all()
        self.wait_for_all()
        stopping.set()
        killer.join()

        self.assertGreater(self.operator.statuses["operator"]["restartCount"], 5)
        login = self.data("checkout-login")
        self.must("PUT", "keys/order:1?keyspace=orders", {"value": '{"status": "paid"}'}, login=login)
        self.assertEqual(self.ask("PUT", "keys/other", {"value": "a"}, login=login), 403)
        self.assertIsInstance(self.ask("PUT", "keys/order:2?keyspace=orders", {"value": "{}"}, login=login), int)
        self.must("PUT", "keys/cart:1", {"value": "book"})
        wait_for("the link's copy", lambda: self.ask("GET", "keys/cart:1", cluster="us") != 404)
        wait_for("the webhook's request", lambda: b"book" in self.hook.received)

    def kill_at_each_creation(self, stopping):
        """Kills it after its first write to each path of a cluster, and of a Secret. The unit tests hit all writes."""
        seen = set()
        with open(self.operator.log, encoding="utf-8") as log:
            log.read()
            while not stopping.wait(0.002):
                if paths := set(re.findall(r'"path":"(/v1/[^"]*|[^"]*/secrets)"', log.read())) - seen:
                    seen |= paths
                    self.operator.process.kill()

    def metrics(self):
        address = self.operator.sandbox.address
        with contextlib.closing(http.client.HTTPConnection(address, 8081, timeout=10)) as connection:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        return {name: float(value) for name, value in (line.split(" ") for line in lines if line[0] != "#")}

    def apply_again(self):
        """It reads the log, which has every write of the operator."""
        seen = len(self.operator.log.read_text())
        self.apply_all()
        self.sh(f"kubectl wait --for=condition=Ready -f {EXAMPLES}")
        self.assertIn("order-changes", self.sh("kubectl get kvstore"))
        self.patch(ORDERS, history="60m")
        self.wait_until(path=ORDERS)
        name = f'kvstore_operator_resource_ready{{kind="KVStoreLink",resource_namespace="{self.namespace}",name="us"}}'
        wait_for("the metrics", lambda: self.metrics().get(name) == 1)
        self.patch(ORDERS, history="1h")  # The next pass begins when the last has ended.
        self.wait_until(path=ORDERS)

        lines = self.operator.log.read_text()[seen:].splitlines()
        writes = [json.loads(line)["path"] for line in lines if '"wrote"' in line]
        self.assertEqual([path for path in writes if not path.endswith("/status")], [])
        self.assertEqual(self.metrics()["kvstore_operator_leader"], 1)

    def facts(self):
        def without(names, thing):
            return {name: value for name, value in thing.items() if name not in names}

        passing = ("lag_seconds", "held_bytes", "last_contact_seconds", "epoch", "generation")
        paths = ("keyspaces", "tables?keyspace=orders", "security/users", "feeds/order-changes", "feeds/hook",
                 "links/us")
        return [without(passing, self.must("GET", path)) for path in paths]

    def change_by_hand(self):
        before, login = self.facts(), self.data("checkout-login")
        self.change(paused=True)
        self.wait_until("Waiting", "paused", "kvstorelinks/us")
        for request in (
            ("PATCH", "keyspaces/orders", {"history": "5m"}),
            ("PATCH", "keyspaces/redis%2F1", {"max_memory_bytes": 1 << 30, "eviction": "allkeys-lfu"}),
            ("PATCH", "keyspaces/ring", {"r": 2}),
            ("PATCH", "tables/orders?keyspace=orders", {"no_schema": True}),
            ("DELETE", "tables/orders/indexes/by_status?keyspace=orders"),
            ("PUT", "tables/orders/indexes/by_status?keyspace=orders", {"fields": ["total"]}),
            ("PATCH", "security/users/checkout", {"password": True, "grant": [{"role": "admin"}]}),
            ("POST", "feeds/order-changes/resume", {"reader": "admin"}),
            ("POST", "feeds/hook/pause"),
            ("POST", "links/us/resume", {"rate": "0", "clock_skew_max": "1h"}),
        ):
            self.must(*request)
        self.change(paused=False)
        self.wait_for_all()

        self.assertEqual(self.facts(), before)
        self.must("GET", "keys/order:1?keyspace=orders", login=login)

    def refuse(self):
        self.must("POST", "keyspaces", {"name": "theirs"})
        admin = self.data("shop-admin")
        self.apply("KVStoreKeyspace", "theirs", cluster="shop", deletionPolicy="Delete")
        self.apply("KVStoreKeyspace", "second", cluster="shop", name="orders", adopt=True, deletionPolicy="Delete")
        self.apply("KVStoreUser", "eve", cluster="shop", secretName="shop-admin")
        self.apply("KVStoreUser", "typo", cluster="shop", roles=[{"role": "wrtier"}])
        self.patch("kvstorefeeds/order-changes", prefix="other:")
        for path, reason, message in (
            ("keyspaces/theirs", "NotOwned", "spec.adopt"), ("keyspaces/second", "Duplicate", "KVStoreKeyspace orders"),
            ("users/eve", "SecretNotOwned", "shop-admin"), ("users/typo", "StepFailed", "wrtier"),
            ("feeds/order-changes", "Immutable", "prefix"),
        ):
            self.wait_until(reason, message, f"kvstore{path}")
        self.assertEqual(self.data("shop-admin"), admin)
        self.assertNotIn("ownedIn", self.resource("kvstoreusers/typo")["status"])

        self.issuer.sign("admin", "extendedKeyUsage=clientAuth")
        self.assert_refused(f"curl -sSf --cacert {self.issuer.ca} --cert {WORK}/admin.crt --key {WORK}/admin.key "
                            f"https://shop.{self.namespace}.svc:8080/v1/security/users", "alert")

    def served_certificate(self, pod):
        trust = ssl.create_default_context(cafile=self.issuer.ca)
        address = self.rig.kubelet.newest(self.namespace, pod).sandbox.address
        with trust.wrap_socket(socket.create_connection((address, 8080), 10), server_hostname="shop") as connection:
            return connection.getpeercert(binary_form=True)

    def renew_and_grow(self):
        """Also starts a connector. No broker runs, so it gets as far as opening the feed."""
        pods, epoch = self.uids("pods"), self.must("GET", "feeds/order-changes")["epoch"]
        claim = "persistentvolumeclaims/data-us-0"
        with open(folder_of(self.get(claim)) / "filler", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, 310 << 20)
        self.issuer.issue_all()
        self.patch("kvstorefeeds/order-changes", prefix="order:", reader=None, kafka={
            "image": "kvstore/kafka:0.4.0", "brokers": ["127.0.0.1:9092"], "topic": "orders", "format": "envelope",
            "loginSecret": "checkout-login", "caSecret": "us-ca", "certificateSecret": "shop-0-certificate",
            "sasl": {"mechanism": "scram-sha-512", "secret": "checkout-login"}})

        self.wait_until("ConnectorNotReady", "kubectl logs", "kvstorefeeds/order-changes")
        wait_for("the connector's login", lambda: self.must("GET", "feeds/order-changes")["epoch"] > epoch)
        for pod in ("shop-0", "shop-1", "shop-2"):
            issued = ssl.PEM_cert_to_DER_cert((WORK / f"{pod}.crt").read_text())
            wait_for("a new certificate", lambda pod=pod, issued=issued: self.served_certificate(pod) == issued)
        wait_for("a larger volume", lambda: self.get(claim)["status"]["capacity"] == {"storage": "2Gi"})
        self.assertLessEqual(pods.items(), self.uids("pods").items())
        for pod in pods:
            self.assertEqual(self.rig.kubelet.newest(self.namespace, pod).statuses["kvstore"]["restartCount"], 0)

    def delete(self):
        login = self.data("checkout-login")
        self.sh("kubectl delete kvstorekeyspaces,kvstoreusers,kvstorefeeds,kvstorelinks --all --timeout=5m")
        names = {keyspace["name"] for keyspace in self.must("GET", "keyspaces")["keyspaces"]}
        self.assertEqual(names, {"default", "orders", "ring", "theirs"})
        self.assertEqual([feed["name"] for feed in self.must("GET", "feeds")["feeds"]], ["order-changes"])
        self.assertEqual(self.must("GET", "links", cluster="us")["links"], [])

        self.apply("KVStoreUser", "checkout", cluster="shop", adopt=True, deletionPolicy="Delete",
                   roles=[{"role": "reader"}])
        self.wait_until(path=CHECKOUT)
        self.must("GET", "keys/order:1?keyspace=orders", login=login)
        self.sh(f"kubectl delete {CHECKOUT} --timeout=5m")
        self.assertEqual((self.ask("GET", "keys/a", login=login), self.get("secrets/checkout-login")), (401, {}))
