"""Base classes for tests in the rig. Each test has a namespace that enforces the `restricted` pod standard."""

import base64
import contextlib
import functools
import itertools
import json
import time
import unittest
from collections.abc import Iterator

from rig import Rig
from rig_api import WORK, Object, call, run, wait_for
from traffic import Traffic

IMAGE = "kvstore/kvstore:0.4.0"
NEXT_IMAGE = "kvstore/kvstore:next"
NUMBERS = itertools.count()
the_rig = functools.cache(Rig)


class RigCase(unittest.TestCase):
    name = "kvstore"
    maxDiff = None

    def setUp(self) -> None:
        self.rig, self.namespace = the_rig(), f"test-{next(NUMBERS)}"
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        call("POST", "/api/v1/namespaces", {"metadata": {"name": self.namespace, "labels": labels}})
        self.addCleanup(call, "DELETE", f"/api/v1/namespaces/{self.namespace}")
        self.sh(f"kubectl config set-context --current --namespace {self.namespace}")

    def sh(self, line: str) -> str:
        return run("sh", "-ec", line).strip()

    def kvstore(self, words: str) -> str:
        return self.sh(f"kubectl exec {self.name}-0 -- kvstore {words}")

    def members(self) -> dict[str, Object]:
        return {member["name"]: member for member in json.loads(self.kvstore("member list -o json"))["members"]}

    def uids(self, plural: str) -> dict[str, str]:
        items = call("GET", f"/api/v1/namespaces/{self.namespace}/{plural}")["items"]
        return {item["metadata"]["name"]: item["metadata"]["uid"] for item in items}

    def secret(self, suffix: str, key: str) -> str:
        secret = call("GET", f"/api/v1/namespaces/{self.namespace}/secrets/{self.name}-{suffix}")
        return base64.b64decode(secret["data"][key]).decode()

    def assert_refused(self, line: str, message: str) -> None:
        self.assertRaisesRegex(AssertionError, message, self.sh, line)

    @contextlib.contextmanager
    def no_failed_request(self, what: str, clients: tuple[str, ...] = ("http", "library")) -> Iterator[None]:
        (WORK / "ca.crt").write_text(self.secret("ca", "ca.crt"))
        host, begin = f"{self.name}.{self.namespace}.svc.cluster.local", time.monotonic()
        traffic = Traffic(host, self.secret("admin", "password"), WORK / "ca.crt", clients)
        with traffic.library:
            try:
                yield
            finally:
                traffic.stop()
            print(f"\n  {what}: {time.monotonic() - begin:.0f} s, {2 * len(traffic.written)} requests served, "
                  f"{len(traffic.failures)} failed", flush=True)
            with self.subTest(what):
                self.assertEqual(traffic.failures[:10], [])
                self.assertTrue(traffic.written)
                self.assertEqual(traffic.lost_keys(), set())


class OperatorCase(RigCase):
    name = "shop"

    @classmethod
    def setUpClass(cls) -> None:
        the_rig()
        run("kubectl", "apply", "-f", "k8s/operator/deploy/")
        run("kubectl", "-n", "kvstore-system", "rollout", "status", "deployment/kvstore-operator", "--timeout=5m")

    def apply(self, kind: str, name: str, /, **spec: object) -> None:
        resource = {"apiVersion": "kvstore.io/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}
        run("kubectl", "apply", "-f", "-", stdin=json.dumps(resource))

    def create(self, **spec: object) -> None:
        self.apply("KVStoreCluster", self.name, image=IMAGE, **spec)
        self.wait_until()

    def change(self, **spec: object) -> None:
        run("kubectl", "patch", "kvstorecluster", self.name, "--type=merge", "-p", json.dumps({"spec": spec}))

    def resource(self, path: str) -> Object:
        return {"status": {}} | call("GET", f"/apis/kvstore.io/v1alpha1/namespaces/{self.namespace}/{path}")

    def wait_until(self, reason: str = "AsExpected", message: str = "", path: str = "") -> None:
        """Waits until the condition Ready says this of the present spec."""
        path = path or f"kvstoreclusters/{self.name}"

        def holds() -> bool:
            resource = self.resource(path)
            wanted = {"type": "Ready", "reason": reason, "observedGeneration": resource["metadata"]["generation"]}
            conditions = resource["status"].get("conditions", [])
            return any(wanted.items() <= each.items() and message in each["message"] for each in conditions)

        try:
            wait_for(f"{reason} {message}", holds)
        except AssertionError as error:
            error.add_note(json.dumps(self.resource(path)["status"]))
            raise
