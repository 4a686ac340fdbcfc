"""The life of a cluster under the operator, while clients use it."""

from rig_api import wait_for
from rig_case import NEXT_IMAGE, OperatorCase


class Life(OperatorCase):
    def test_scales_upgrades_and_replaces_without_a_failed_request(self):
        self.sh("kubectl apply -f k8s/operator/examples/cluster.yaml")
        self.sh("kubectl wait --for=condition=Ready kvstorecluster/shop --timeout=5m")
        self.assertEqual({member["zone"] for member in self.members().values()}, {"zone-a", "zone-b", "zone-c"})
        for number in range(4):
            self.kvstore(f"keyspace create more{number}")
        self.kvstore("keyspace create carts --replication quorum")
        self.kvstore("put cart full --keyspace carts")

        for count in (5, 3):
            with self.no_failed_request(f"scale to {count}"):
                self.sh(f"kubectl scale kvstorecluster/shop --replicas={count}")
                self.wait_until()
            self.assertEqual([member["replicas"] > 0 for member in self.members().values()], [True] * count)
            self.assertEqual(len(self.uids("persistentvolumeclaims")), count)

        with self.no_failed_request("upgrade"):
            self.change(image=NEXT_IMAGE)
            self.wait_until()
        images = self.sh("kubectl get pods -o jsonpath='{.items[*].spec.containers[0].image}'")
        self.assertEqual(images.split(), [NEXT_IMAGE] * 3)

        with self.no_failed_request("replace a deleted claim"):
            self.replace("shop-0", "kubectl delete pvc data-shop-0 --timeout=5m")

        # A machine takes its open requests with it, so only a client that repeats them can be spared.
        self.change(replaceAfter="5s")
        with self.no_failed_request("replace a lost machine", clients=("library",)):
            machine = self.rig.kubelet.newest(self.namespace, "shop-1").spec["nodeName"]
            self.replace("shop-1", f"kubectl delete node {machine}")

        self.assertEqual([member["state"] for member in self.members().values()], ["active"] * 3)
        self.assertEqual(self.kvstore("get cart --keyspace carts --consistency all"), "full")

    def replace(self, name, command):
        def number():
            members = self.resource("kvstoreclusters/shop")["status"]["members"]
            return next(member["number"] for member in members if member["name"] == name)

        old = number()
        self.sh(command)
        wait_for("a new member", lambda: number() != old)
        self.wait_until()
        wait_for("its copies", lambda: len({member["replicas"] for member in self.members().values()}) == 1)
