"""An operator that keeps dying, and pods and resources that are deleted."""

import threading

from rig_api import in_background, wait_for
from rig_case import NEXT_IMAGE, OperatorCase


class Crashes(OperatorCase):
    def kill_at_each_write(self, pod, stopping):
        """A write or two may slip by before the signal. The operator's unit tests hit each one exactly."""
        with open(pod.log, encoding="utf-8") as log:
            while not stopping.wait(0.002):
                if '"wrote"' in log.read():
                    pod.process.kill()

    def test_an_operator_that_is_killed_at_its_writes_finishes_its_work(self):
        self.sh("sed s/level=info/level=debug/ k8s/operator/deploy/operator.yaml | kubectl apply -f -")
        self.sh("kubectl -n kvstore-system rollout status deployment/kvstore-operator --timeout=5m")
        pod, stopping = self.rig.kubelet.pods_in("kvstore-system")[-1], threading.Event()
        self.addCleanup(stopping.set)
        in_background(self.kill_at_each_write, pod, stopping)

        self.create()
        with self.no_failed_request("scale to 4, then to 3 with an upgrade"):
            self.change(replicas=4)
            self.wait_until()
            self.change(replicas=3, image=NEXT_IMAGE)
            self.wait_until()

        kills = pod.statuses["operator"]["restartCount"]
        print(f"  the operator was killed {kills} times")
        self.assertGreater(kills, 20)
        self.assertEqual([member["state"] for member in self.members().values()], ["active"] * 3)

    def test_without_a_majority_it_waits_for_the_pods(self):
        self.create(replaceAfter="1s")
        claims = self.uids("persistentvolumeclaims")

        self.sh("kubectl cordon -l kubernetes.io/hostname; kubectl delete pod shop-1 shop-2")
        try:
            self.wait_until("NoMajority", "unschedulable")
        finally:
            self.sh("kubectl uncordon -l kubernetes.io/hostname")
        self.wait_until()

        self.assertEqual(self.uids("persistentvolumeclaims"), claims)

    def test_data_outlive_the_resource_unless_the_policy_says_delete(self):
        self.create(replicas=1)
        self.kvstore("put city Utrecht")
        self.change(replicas=3)
        self.wait_until()

        self.sh("kubectl delete kvstorecluster shop")
        wait_for("the pods' end", lambda: not self.uids("pods"))
        self.create(deletionPolicy="Delete")
        self.assertEqual(self.kvstore("get city"), "Utrecht")

        self.sh("kubectl delete kvstorecluster shop --timeout=5m")
        wait_for("the claims' end", lambda: not self.uids("persistentvolumeclaims"))
