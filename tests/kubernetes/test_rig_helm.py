"""The manifests and the chart, by the commands of docs/operate/kubernetes.md and terraform/README.md."""

import contextlib
import re
import subprocess
import sys

import redis.sentinel

from external_suites.kubernetes import FOLDER
from rig_api import ROOT, WORK, wait_for
from rig_case import RigCase
from terraform_support import link_providers


class Installs(RigCase):
    def roll_out(self):
        self.sh(f"kubectl rollout status statefulset/{self.name} --timeout=5m")

    def test_the_manifests_make_a_secured_cluster_whose_data_outlive_them(self):
        self.sh("kubectl apply -f k8s/manifests/")
        self.roll_out()
        self.kvstore("put hello world")
        self.assertRegex(self.sh(f"redis-cli -h kvstore-0.kvstore-nodes.{self.namespace} get hello"), "NOAUTH|TLS")

        self.sh("kubectl delete -f k8s/manifests/")
        wait_for("the pods' end", lambda: not self.uids("pods"))
        self.sh("kubectl apply -f k8s/manifests/")
        self.roll_out()

        self.assertEqual(self.kvstore("get hello"), "world")

    def test_the_chart_installs_from_a_repository_shrinks_and_upgrades(self):
        self.name = "my-kvstore"
        self.sh(f"helm package k8s/helm/kvstore -d {WORK}/charts; helm repo index {WORK}/charts")
        command = [sys.executable, "-u", "-m", "http.server", "8879", "-b", "127.0.0.1", "-d", WORK / "charts"]
        server = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(server.kill)
        server.stdout.readline()

        self.sh("helm repo add kvstore http://127.0.0.1:8879")
        self.sh("cd k8s/helm; helm install my-kvstore kvstore/kvstore --values production-values.yaml")
        self.roll_out()
        self.sh("helm test my-kvstore")
        self.assertEqual(len(self.members()), 5)

        upgrade = "helm upgrade my-kvstore kvstore/kvstore --reuse-values"
        for value in ("replicaCount=3", "founders=5", "auth.enabled=false", "storage.size=200Gi"):
            self.assert_refused(f"{upgrade} --set {value}", f"execution error.*{value.split('=')[0]}")
        with self.no_failed_request("chart: scale to 3"):
            for pod in ("my-kvstore-4", "my-kvstore-3"):
                self.sh(f"kubectl label pod {pod} kvstore.io/serving=false --overwrite && sleep 5")
                self.kvstore(f"node decommission {pod} --wait 1h")
            self.sh(f"{upgrade} --set replicaCount=3,decommissionedTo=3")
            self.sh("kubectl delete pvc data-my-kvstore-3 data-my-kvstore-4")
        with self.no_failed_request("chart: upgrade"):
            self.sh(f"{upgrade} --set image.tag=next")
            self.roll_out()
        with self.no_failed_request("chart: grow the volumes, and replace one"):
            for claim in self.uids("persistentvolumeclaims"):
                self.sh(f"kubectl patch pvc {claim}"
                        """ -p '{"spec":{"resources":{"requests":{"storage":"200Gi"}}}}'""")
            self.sh(f"kubectl delete statefulset my-kvstore --cascade=orphan; {upgrade} --set storage.size=200Gi")
            self.sh("kubectl delete pvc/data-my-kvstore-1 pod/my-kvstore-1")
            self.roll_out()
        self.assertEqual(self.members()["my-kvstore-1"]["id"], 6)

    def test_one_open_node_grows_to_three(self):
        self.sh("helm install kvstore k8s/helm/kvstore --set replicaCount=1,founders=1,auth.enabled=false "
                "--set ingress.enabled=true,ingress.host=kv.example,ingress.tlsSecret=kv,metrics.dashboards=true")
        self.roll_out()
        self.kvstore("put hello world")

        upgrade = "helm upgrade kvstore k8s/helm/kvstore --reuse-values"
        self.assert_refused(f"{upgrade} --set storage.className=fast", "execution error.*storage.className")
        self.sh(f"{upgrade} --set replicaCount=3,founders=0")
        self.roll_out()

        self.assertEqual(self.sh(f"redis-cli -h kvstore-2.kvstore-nodes.{self.namespace} get hello"), "world")

    def test_a_sentinel_client_verifies_the_pods_names_and_leaves_a_deleted_pod(self):
        self.sh("helm install kvstore k8s/helm/kvstore --set sentinel.enabled=true,config.sentinel.name=shop")
        self.roll_out()
        (WORK / "ca.crt").write_text(self.secret("ca", "ca.crt"))
        login = {"username": "admin", "password": self.secret("admin", "password"), "socket_timeout": 5,
                 "ssl": True, "ssl_ca_certs": WORK / "ca.crt", "ssl_check_hostname": True}
        sentinels = redis.sentinel.Sentinel([(f"kvstore.{self.namespace}.svc", 26379)], sentinel_kwargs=login)
        client = self.enterContext(sentinels.master_for("shop", **login))

        def write():
            with contextlib.suppress(redis.RedisError):
                return client.set("hello", "world")

        wait_for("a write", write)
        host, port = sentinels.discover_master("shop")
        pod, domain = host.split(".", 1)
        self.assertEqual((domain, port), (f"kvstore-nodes.{self.namespace}.svc", 6379))
        self.sh(f"kubectl delete pod {pod}")
        wait_for("a write through another pod", write)
        self.assertNotEqual(sentinels.discover_master("shop")[0], host)

    def test_terraform_applies_the_example_of_its_guide(self):
        example = re.search(r"(?s)```hcl\n(.*?)```", (ROOT / "terraform/README.md").read_text())[1]
        folder = WORK / "terraform"
        link_providers(folder / "plugins")
        (folder / "kvstore").symlink_to(ROOT)
        (folder / "main.tf").write_text(example.replace("registry.example/", ""))
        tofu = f"cd {folder}; KUBE_CONFIG_PATH=$KUBECONFIG {FOLDER}/terraform/bin/tofu"

        self.sh(f"{tofu} init -plugin-dir={folder}/plugins; {tofu} apply -auto-approve")
        self.addCleanup(self.sh, f"{tofu} destroy -auto-approve")

        self.assertEqual(self.sh("kubectl -n kvstore exec kvstore-0 -- kvstore put hello world"), "OK")
        self.assertIn("No changes", self.sh(f"{tofu} plan"))
