"""What the chart renders and refuses, without an API server."""

import http.server
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
import unittest

import yaml

from common.core import ROOT
from external_suites.kubernetes import CHART, MANIFESTS, render_manifests


def helm(*words):
    return subprocess.run(["helm", *words], cwd=ROOT, capture_output=True, text=True, check=False)


def server_variables(things):
    server = things["StatefulSet"]["spec"]["template"]["spec"]["containers"][0]
    return {variable["name"]: variable.get("value") for variable in server["env"]}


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
            "replicaCount=5,decommissionedTo=3": "decommissionedTo", "userId=0": "userId", "mesh=consul": "mesh",
            "sentinel.name=a": "name", "config.sentinel.name=a": "config.sentinel.name needs sentinel.enabled",
            "config.sentinel.addr=:26379": "config.sentinel.addr needs sentinel.enabled",
            "sentinel.enabled=true,config.sentinel.addr=:1": "config.sentinel.addr is set by the chart",
            "sentinel.enabled=true,config.resp.addr=127.0.0.1:6379": "config.resp.addr must be",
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

    def test_a_mesh_gets_the_protocols_and_leaves_the_peer_port_alone(self):
        for values, protocols in {
            "mesh=": [None] * 3, "mesh=istio": ["tcp"] * 3, "mesh=istio,auth.enabled=false": ["http", "grpc", "tcp"],
            "mesh=linkerd,auth.enabled=false": ["http", "kubernetes.io/h2c", "linkerd.io/opaque"],
            "mesh=linkerd,tls.plainClients=true": [None, None, "linkerd.io/opaque"],
        }.items():
            text = helm("template", "kvstore", CHART, "--set", values, "-s", "templates/services.yaml").stdout
            clients, _ = filter(None, yaml.safe_load_all(text))
            self.assertEqual([port.get("appProtocol") for port in clients["spec"]["ports"]], protocols, values)

        ports = "traffic.sidecar.istio.io/exclude%sboundPorts"
        things = self.render("--set=mesh=istio", f"--set-json=podAnnotations={json.dumps({ports % 'Out': '7070,443'})}")
        pod = things["StatefulSet"]["spec"]["template"]["metadata"]
        self.assertEqual([pod["annotations"][ports % way] for way in ("In", "Out")], ["7070", "7070,443"])
        self.assertEqual(things["Pod"]["metadata"]["annotations"]["sidecar.istio.io/nativeSidecar"], "true")
        pods = (pod, things["Job"]["spec"]["template"]["metadata"])
        self.assertEqual([each["labels"]["sidecar.istio.io/inject"] for each in pods], ["true", "false"])

    def test_the_policy_admits_the_proxy_of_linkerd_which_refuses_the_peer_port(self):
        for mesh, extra in {"": [], "istio": [], "linkerd": [4143]}.items():
            things = self.render(f"--set=mesh={mesh}")
            policy = things["NetworkPolicy"]["spec"]
            public = [port["port"] for rule in policy["ingress"] if "from" not in rule for port in rule["ports"]]
            self.assertEqual(public, [8080, 9090, 6379, *extra])
            server = {"podSelector": policy["podSelector"], "port": 7070} if extra else None
            self.assertEqual(things.get("Server", {}).get("spec"), server)

        kinds = self.render("--set=mesh=linkerd,networkPolicy.enabled=false").keys()
        self.assertFalse(kinds & {"NetworkPolicy", "Server"})

    def test_sentinel_is_off_by_default_and_with_the_values_of_an_older_release(self):
        default = self.render("--set=mesh=linkerd")
        self.assertNotRegex(json.dumps(default), "(?i)sentinel|26379|isolated")
        self.assertEqual(self.render("--set=mesh=linkerd,sentinel=null"), default)

    def test_sentinel_clients_reach_the_service_and_each_pod(self):
        values = "--set=sentinel.enabled=true,mesh=linkerd"
        things = self.render(values)
        pod = things["StatefulSet"]["spec"]["template"]
        (server,) = pod["spec"]["containers"]
        self.assertIn("--sentinel-addr=[::]:26379", server["args"])
        self.assertIn({"name": "sentinel", "containerPort": 26379}, server["ports"])
        self.assertEqual(pod["metadata"]["annotations"]["config.linkerd.io/opaque-ports"], "6379,26379")
        public = things["NetworkPolicy"]["spec"]["ingress"][0]["ports"]
        self.assertEqual([port["port"] for port in public], [8080, 9090, 6379, 26379, 4143])
        text = helm("template", "kvstore", CHART, values, "-s", "templates/services.yaml").stdout
        clients, nodes = filter(None, yaml.safe_load_all(text))
        for service in (clients, nodes):
            for name, port in (("redis", 6379), ("sentinel", 26379)):
                wanted = {"name": name, "port": port, "targetPort": name, "appProtocol": "linkerd.io/opaque"}
                self.assertIn(wanted, service["spec"]["ports"])

    def test_the_notes_give_the_service_name_of_sentinel(self):
        for values, name in {"": "mymaster", ",config.sentinel.name=shop": "shop"}.items():
            done = helm("install", "kvstore", CHART, "--dry-run=client", f"--set=sentinel.enabled=true{values}")
            self.assertIn(f"26379, with the service name {name}.", done.stdout, done.stderr)

    def test_isolated_nodes_can_close_connections_without_sentinel(self):
        things = self.render("--set=config.resp.close_isolated=5s")
        notes = things["StatefulSet"]["spec"]["template"]["metadata"]["annotations"]
        self.assertEqual(json.loads(notes["kvstore.io/config"]), {"resp": {"close_isolated": "5s"}})
        self.assertNotIn("26379", json.dumps(things))

    def test_only_a_mesh_allows_the_names_of_the_services(self):
        self.assertNotIn("KVSTORE_HTTP_ALLOWED_HOSTS", server_variables(self.render()))
        service = "kvstore.$(POD_NAMESPACE)"
        names = {"kvstore", service, f"{service}.svc", f"{service}.svc.cluster.local", "kvstore-nodes",
                 "$(POD_NAME).kvstore-nodes", "lb.example", "in.example", "own"}
        for auth, config in (("true", {"http": {"allowed_hosts": "own"}}), ("false", {"http.allowed_hosts": ["own"]})):
            things = self.render(f"--set=auth.enabled={auth},mesh=istio,ingress.enabled=true,ingress.host=in.example",
                                 '--set-json=tls.extraHosts=["lb.example","*.example","::1"]',
                                 f"--set-json=config={json.dumps(config)}")
            allowed = set(server_variables(things)["KVSTORE_HTTP_ALLOWED_HOSTS"].split(","))
            self.assertLessEqual(names, allowed)
            self.assertFalse(allowed & {"*.example", "::1"}, "the server would not start")

    def test_listen_addresses_override_those_of_the_image(self):
        config = {"resp": {"addr": "127.0.0.1:6379"}, "http.addr": "[::]:8080", "rejoin": True}
        variables = server_variables(self.render(f"--set-json=config={json.dumps(config)}"))
        self.assertEqual({name: value for name, value in variables.items() if name.endswith("_ADDR")},
                         {"KVSTORE_RESP_ADDR": "127.0.0.1:6379", "KVSTORE_HTTP_ADDR": "[::]:8080"})

    def test_values_that_cannot_take_effect_are_refused(self):
        for value in ("config.resp.addr=0.0.0.0:7000", "config.http.addr=127.0.0.1:8080", "config.shutdown_delay=1s",
                      "config.tls.cert=/a", r"config.security\.bootstrap=never", "config.zone=a", "enabled=false",
                      "service.loadBalancerSourceRanges={10.0.0.0/8}", r"podLabels.app\.kubernetes\.io/name=a"):
            with self.subTest(value):
                name = value.split("=")[0].replace("\\", "")
                self.assertIn(f"): {name} ", helm("template", CHART, "--set", value).stderr)

    def test_the_claim_template_has_the_type_that_the_api_server_reports(self):
        (claim,) = self.render()["StatefulSet"]["spec"]["volumeClaimTemplates"]
        self.assertEqual((claim.get("apiVersion"), claim.get("kind")), ("v1", "PersistentVolumeClaim"))

    def test_labels_pull_policies_and_source_ranges_can_be_set(self):
        things = self.render("--set=podLabels.team=a,image.pullPolicy=Always,secretsImage.pullPolicy=Never",
                             "--set=service.type=LoadBalancer,service.loadBalancerSourceRanges={10.0.0.0/8}")
        spec = things["StatefulSet"]["spec"]
        self.assertEqual(spec["template"]["metadata"]["labels"]["team"], "a")
        self.assertNotIn("team", spec["selector"]["matchLabels"])
        for pod, policy in ((spec["template"], "Always"), (things["Pod"], "Always"),
                            (things["Job"]["spec"]["template"], "Never")):
            containers = pod["spec"]["containers"] + pod["spec"].get("initContainers", [])
            self.assertEqual({container["imagePullPolicy"] for container in containers}, {policy})
        self.assertIn('loadBalancerSourceRanges: ["10.0.0.0/8"]', helm(
            "template", CHART, "--set=service.type=LoadBalancer,service.loadBalancerSourceRanges={10.0.0.0/8}").stdout)

    def test_sizes_may_be_decimal_or_fractional(self):
        for size in ("1.5Ti", "100G"):
            (claim,) = self.render(f"--set=storage.size={size}")["StatefulSet"]["spec"]["volumeClaimTemplates"]
            self.assertEqual(claim["spec"]["resources"]["requests"]["storage"], size)


class InstalledRelease(http.server.BaseHTTPRequestHandler):
    """An API server that holds the StatefulSet which chart 0.1.0 made under the alias `cache`."""

    OBJECTS = {
        "/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
        "/api": {"versions": []},
        "/apis": {"groups": [{"name": "apps", "versions": [{"groupVersion": "apps/v1", "version": "v1"}]}]},
        "/apis/apps/v1": {
            "groupVersion": "apps/v1",
            "resources": [{"name": "statefulsets", "kind": "StatefulSet", "namespaced": True}]},
        "/apis/apps/v1/namespaces/default/statefulsets/shop-kvstore": {
            "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": {"replicas": 3},
            "metadata": {"name": "shop-kvstore", "labels": {"helm.sh/chart": "cache-0.1.0"}}},
    }

    def do_GET(self):
        found = self.OBJECTS.get(self.path.split("?")[0])
        self.send_response(200 if found else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(found).encode() if found else b"")

    def log_message(self, *_):
        pass


class Dependency(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(CHART, self.folder / "charts/kvstore")

    def stateful_sets(self, dependencies, *flags):
        listed = [{"name": "kvstore", "version": "*"} | dependency for dependency in dependencies]
        parent = {"apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": listed}
        (self.folder / "Chart.yaml").write_text(json.dumps(parent))
        done = helm("template", "shop", self.folder, *flags)
        self.assertEqual(done.returncode, 0, done.stderr)
        things = filter(None, yaml.safe_load_all(done.stdout))
        return sorted(thing["metadata"]["name"] for thing in things if thing["kind"] == "StatefulSet")

    def test_a_condition_turns_it_on_and_off(self):
        for enabled, names in (("true", ["shop-kvstore"]), ("false", [])):
            found = self.stateful_sets([{"condition": "kvstore.enabled"}], f"--set=kvstore.enabled={enabled}")
            self.assertEqual(found, names)

    def test_each_alias_has_its_own_name(self):
        found = self.stateful_sets([{"alias": "cache"}, {"alias": "user_sessions"}])
        self.assertEqual(found, ["shop-cache", "shop-user-sessions"])

    def test_an_installed_alias_keeps_its_name(self):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), InstalledRelease))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        config = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "config")
        config.write_text(json.dumps({
            "clusters": [{"name": "mock", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}],
            "contexts": [{"name": "mock", "context": {"cluster": "mock"}}], "current-context": "mock"}))
        # The mock knows only StatefulSets.
        for template in (self.folder / "charts/kvstore/templates").glob("*.yaml"):
            if template.name != "statefulset.yaml":
                template.unlink()

        found = self.stateful_sets([{"alias": "cache"}, {"alias": "sessions"}], f"--kubeconfig={config}",
                                   "--dry-run=server", "--disable-openapi-validation", "--take-ownership")
        self.assertEqual(found, ["shop-kvstore", "shop-sessions"])
