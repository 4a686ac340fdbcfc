"""Wrong resources and wrong changes."""

from rig_api import wait_for
from rig_case import IMAGE, OperatorCase


class Mistakes(OperatorCase):
    def test_wrong_resources_are_refused_with_the_name_of_the_field(self):
        cluster, job = {"image": IMAGE}, {"cluster": "shop"}
        for kind, spec, field in (
            ("Cluster", {}, "spec.image"),
            ("Cluster", cluster | {"replicas": 0}, "spec.replicas"),
            ("Cluster", cluster | {"replica": 5}, 'unknown field "spec.replica"'),
            ("Cluster", cluster | {"storage": {"size": "10GB"}}, "spec.storage.size"),
            ("Cluster", cluster | {"resources": {"limits": {"memory": "lots"}}}, "spec.resources.limits.memory"),
            ("Cluster", cluster | {"replaceAfter": "soon"}, "spec.replaceAfter"),
            ("Cluster", cluster | {"tls": {"extraHosts": ["a,b"]}}, "spec.tls.extraHosts"),
            ("Cluster", cluster | {"auth": {"enabled": False, "existingSecret": "a"}}, "spec.auth.enabled"),
            ("Cluster", cluster | {"backup": {"url": "bucket"}}, "spec.backup.url"),
            ("Backup", {}, "spec.cluster"),
            ("Backup", job | {"restore": {"toTime": "noon"}}, "spec.restore.toTime"),
            ("Backup", job | {"restore": {"backup": "a", "toTime": "2026-01-01T00:00:00Z"}}, "spec.restore.*not both"),
            ("Schedule", job | {"every": "0 3 * * *"}, "spec.every"),
        ):
            with self.subTest(field):
                self.assertRaisesRegex(AssertionError, field, self.apply, f"KVStore{kind}", "wrong", **spec)
        self.assertRaisesRegex(AssertionError, "metadata.name", self.apply, "KVStoreCluster", "a.b", **cluster)

        self.apply("KVStoreCluster", "shop", image=IMAGE, tls={"existingSecret": "absent"})
        self.wait_until("StepFailed", "spec.tls: the Secret absent is missing")
        self.assertRaisesRegex(AssertionError, "spec.auth.enabled", self.change, auth={"enabled": False}, tls=None)
        self.assertRaisesRegex(AssertionError, "spec.storage.className", self.change, storage={"className": "other"})

    def test_an_upgrade_stops_at_a_pod_that_never_becomes_ready(self):
        self.create()
        before = self.uids("pods")

        with self.no_failed_request("a missing image, a wrong setting, and the way back"):
            self.change(image="kvstore/kvstore:typo", readyTimeout="15s")
            self.wait_until("UpgradeStalled", "ErrImagePull")
            self.assert_refused(
                f"kubectl drain {self.rig.kubelet.newest(self.namespace, 'shop-0').spec['nodeName']} "
                "--dry-run=server --delete-emptydir-data --timeout=3s", "disruption budget")
            self.change(image=IMAGE, config={"durabilty": "always"})
            self.wait_until("UpgradeStalled", "durabilty")
            self.change(config=None)
            self.wait_until()

        self.assertEqual([name for name, uid in self.uids("pods").items() if uid != before[name]], ["shop-2"])

    def test_a_scale_down_can_be_taken_back_early_and_late(self):
        self.create(replicas=4)

        with self.no_failed_request("take a scale-down back"):
            for step in ("Withdraw", "Decommission"):
                self.change(replicas=3)
                wait_for(step, lambda: self.sh(f"kubectl get events --field-selector reason={step} -o name"))
                self.change(replicas=4)
                self.wait_until()

        self.assertEqual(len(self.sh("kubectl get pods -l kvstore.io/serving=true -o name").split()), 4)
        self.assertEqual([member["state"] for member in self.members().values()], ["active"] * 4)

    def test_scaling_below_the_replication_factor_waits_until_that_is_lowered(self):
        self.create()
        self.kvstore("put city Utrecht")

        self.change(replicas=1)
        self.wait_until("BelowReplicationFactor", '"default" keeps 3 copies')
        self.assertEqual(len(self.members()), 3)

        self.kvstore("keyspace change default --replication-factor 1")
        self.wait_until()
        self.change(config={"log": {"level": "warning"}})
        self.wait_until()
        self.assertEqual((list(self.members()), self.kvstore("get city")), (["shop-0"], "Utrecht"))
