"""Faults of volumes and names, and load."""

from rig_api import wait_for
from rig_case import OperatorCase


class Faults(OperatorCase):
    def test_a_full_volume_is_reported_and_grown(self):
        self.create(storage={"size": "512Mi"}, config={"wal": {"segment_bytes": "1MiB"}})
        pod = self.rig.kubelet.newest(self.namespace, "shop-2")

        self.assert_refused(f"cat /dev/zero >{pod.volumes['data']}/filler", "No space")
        for number in range(60):
            self.kvstore(f"put key{number} $(openssl rand -hex 50000) || true")
        self.wait_until("VolumeFull", "shop-2")
        self.kvstore("put city Utrecht")
        self.change(storage={"size": "2Gi"})
        self.wait_until()

        self.assertEqual(self.sh("kubectl exec shop-2 -- kvstore get city"), "Utrecht")
        self.assertEqual(pod.statuses["kvstore"]["restartCount"], 0)

    def test_a_late_name_service_only_delays(self):
        self.rig.names.delay_seconds = 30
        self.addCleanup(setattr, self.rig.names, "delay_seconds", 0)

        self.create()
        with self.no_failed_request("restart with names that are 30 s late"):
            self.change(podAnnotations={"restarted": "once"})
            self.wait_until()

        pods = self.rig.kubelet.pods_in(self.namespace)
        self.assertEqual([pod.statuses["kvstore"]["restartCount"] for pod in pods], [0] * 6)

    def test_probes_pass_under_load(self):
        self.create(auth={"enabled": False})
        pods = self.rig.kubelet.pods_in(self.namespace)
        before = [(pod.ready_changed, 0) for pod in pods]

        self.sh(f"timeout 20 redis-benchmark -h shop.{self.namespace} -t set -r 10000 -c 100 -P 16 -l -q "
                "|| [ $? = 124 ]")

        self.assertEqual([(pod.ready_changed, pod.failed_liveness_probes) for pod in pods], before)
        self.assertGreater(int(self.sh(f"redis-cli -h shop.{self.namespace} dbsize")), 1000)

    def test_pods_that_all_lost_their_volumes_found_no_empty_cluster(self):
        self.create(replicas=1)

        self.sh("kubectl delete pvc data-shop-0 --wait=false")
        self.wait_until("WaitingForQuorum", "shop-0 is still needed")
        self.sh("kubectl delete pod shop-0")
        wait_for("a new pod", lambda: self.rig.kubelet.newest(self.namespace, "shop-0").phase == "Running")

        self.assert_refused("kubectl wait --for=condition=Ready pod/shop-0 --timeout=15s", "timed out")
        self.wait_until("NoMajority", "shop-0")
