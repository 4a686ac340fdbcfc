"""What the chart renders and refuses, without an API server."""

import json
import re
import subprocess
import unittest

import yaml

from dev_common import ROOT
from dev_kubernetes import CHART, MANIFESTS, render_manifests


def helm(*words):
    return subprocess.run(["helm", *words], cwd=ROOT, capture_output=True, text=True, check=False)


class Chart(unittest.TestCase):
    def render(self, *flags):
        done = helm("template", "kvstore", CHART, *flags)
        self.assertEqual(done.returncode, 0, done.stderr)
        return {thing["kind"]: thing for thing in yaml.safe_load_all(done.stdout) if thing}

    def test_passes_the_linter_with_all_values_in_the_tree(self):
        for values in (CHART / "values.yaml", "k8s/helm/production-values.yaml",
                       "terraform/modules/kvstore/tests/values.yaml"):
            done = helm("lint", "--strict", CHART, "--values", values)
            self.assertEqual(done.returncode, 0, done.stdout)
            self.render("--values", values)

    def test_the_manifests_are_its_output(self):
        files = {path.name: path.read_text() for path in MANIFESTS.iterdir()}
        self.assertEqual(files, render_manifests(), "`./dev kubernetes manifests` mends this")

    def test_all_images_have_the_version_of_the_project(self):
        version = re.search(r"project\(kvstore VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
        text = "".join(path.read_text() for path in (ROOT / "k8s").rglob("*.yaml"))
        self.assertEqual(set(re.findall(r"kvstore/(?:kvstore|operator):([\w.]+)", text)), {version})

    def test_wrong_values_are_refused_by_name(self):
        for values, name in {
            "replicCount=5": "replicCount", "replicaCount=0": "replicaCount", "replicaCount=2": "founders",
            "founders=2": "founders", "founders=1": "founders", "storage.size=10GB": "storage.size",
            "storage.size=null": "size", "image.repository=": "image.repository", "image.digest=abc": "image.digest",
            "ingress.enabled=true": "ingress.host", "config.data_dir=/tmp": "config.data_dir",
            "metrics.serviceMonitor=true": "metrics.apiKeySecret", "fullnameOverride=a.b": "fullnameOverride",
            "auth.enabled=false,tls.existingSecret=ca": "auth.enabled", "resources.limit.cpu=1": "limit",
            "replicaCount=5,decommissionedTo=3": "decommissionedTo", "userId=0": "userId",
        }.items():
            with self.subTest(values):
                self.assertRegex(helm("template", CHART, "--set", values).stderr, f"(?s)Error.*{name}")

    def test_more_replicas_restart_no_pod(self):
        three, five = (self.render("--set", f"replicaCount={count}")["StatefulSet"] for count in (3, 5))
        self.assertEqual(three["spec"]["template"], five["spec"]["template"])

    def test_own_secrets_need_no_job_and_no_rights(self):
        kinds = self.render("--set", "auth.existingSecret=a,tls.existingSecret=b").keys()
        self.assertFalse(kinds & {"Job", "Role", "Secret"})

    def test_the_user_can_be_chosen_or_left_to_the_platform(self):
        for user in (1000680000, None):
            things = self.render(f"--set-json=userId={json.dumps(user)}")
            for pod in (things["StatefulSet"]["spec"]["template"], things["Job"]["spec"]["template"], things["Pod"]):
                context = pod["spec"]["securityContext"]
                self.assertEqual({context.get(name) for name in ("runAsUser", "runAsGroup", "fsGroup")}, {user})

    def test_the_nodes_use_the_given_service_account(self):
        pod = self.render("--set", "serviceAccountName=backups")["StatefulSet"]["spec"]["template"]
        self.assertEqual(pod["spec"]["serviceAccountName"], "backups")

    def test_one_node_has_no_budget(self):
        self.assertNotIn("PodDisruptionBudget", self.render("--set", "replicaCount=1,founders=1"))

    def test_text_stays_text(self):
        odd = {"note": 'a: "b"\n---\n{{ c }} $(D) <é> #'}
        flags = [f"--set-json={name}={json.dumps(odd)}" for name in ("config", "podAnnotations", "service.annotations")]
        things = self.render(*flags, "--set-string=fullnameOverride=no,storage.className=1e3")

        spec = things["StatefulSet"]["spec"]
        notes = spec["template"]["metadata"]["annotations"]
        self.assertEqual((json.loads(notes["kvstore.io/config"]), notes["note"]), (odd, odd["note"]))
        self.assertEqual(things["StatefulSet"]["metadata"]["name"], "no")
        self.assertEqual(spec["volumeClaimTemplates"][0]["spec"]["storageClassName"], "1e3")

    def test_rules_and_dashboards_are_those_of_monitoring(self):
        things = self.render("--set=metrics.rules=true,metrics.dashboards=true,metrics.serviceMonitor=true",
                             "--set=metrics.apiKeySecret=key,metrics.labels.release=prometheus")

        rules = yaml.safe_load((ROOT / "monitoring/prometheus/alerts.yml").read_text())
        self.assertEqual(things["PrometheusRule"]["spec"], rules)
        files = (ROOT / "monitoring/grafana/dashboards").glob("*.json")
        self.assertEqual({name: json.loads(text) for name, text in things["ConfigMap"]["data"].items()},
                         {path.name: json.loads(path.read_text()) for path in files})
