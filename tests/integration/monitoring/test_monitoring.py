"""The files of monitoring/ against a running server, and the metrics that they rest on."""

import json
import re
import subprocess
import unittest
from collections.abc import Iterator

import grpc
import yaml
from harness.cluster import ClusterTestCase, leader_of, metric
from harness.contract import openapi
from harness.grpc_client import Grpc
from harness.server import ROOT

RULES = ROOT / "monitoring/prometheus"
ALERTS = [rule for group in yaml.safe_load((RULES / "alerts.yml").read_text())["groups"] for rule in group["rules"]]
DASHBOARDS = [json.loads(path.read_text()) for path in sorted(ROOT.glob("monitoring/grafana/dashboards/*.json"))]
TARGET_LABELS = {"job", "cluster", "instance"}
OF_PROMETHEUS = 'up 1\nALERTS{alertname="",alertstate="firing",severity=""} 1\n'
GROUPING = r"\b(?:by|without|on) \((.*?)\)"


def queries() -> Iterator[tuple[str, list[str]]]:
    """Each query, with the labels that its text for people uses."""
    for alert in ALERTS:
        yield alert["expr"], re.findall(r"\$labels\.(\w+)", alert["annotations"]["summary"])
    for dashboard in DASHBOARDS:
        for variable in dashboard["templating"]["list"]:
            for query, label in re.findall(r"label_values\((.*), (\w+)\)", variable["query"]):
                yield query, [label]
        for target in (target for panel in dashboard["panels"] for target in panel["targets"]):
            labels = re.findall(r"{{(\w+)}}", target.get("legendFormat", ""))
            yield target["expr"].replace("$__rate_interval", "1m"), labels


def all_states() -> str:
    """A server exports only the present state of a feed or link. The contract lists all."""
    schemas = openapi()["components"]["schemas"]
    return "".join(
        f'kvstore_{kind.lower()}_state{{state="{state}"}} 1\n'
        for kind in ("Feed", "Link")
        for state in schemas[kind]["properties"]["state"]["enum"]
    )


def unknown_words(query: str, shown: list[str], exposition: str) -> set[str]:
    """The metrics, labels and label values of a query that the exposition lacks."""
    unknown, known = set(), set(TARGET_LABELS)
    bare = re.sub(rf"{GROUPING}|\w+\(|\b(?:sum|min|max|avg|count|group|and|or|unless) ", " ", query)
    for name, matchers in re.findall(r"\b([a-zA-Z_]\w*)(?:{(.*?)})?", bare):
        series = re.findall(rf"(?m)^{name}[{{ ].*", exposition)
        pairs = set(re.findall(r'(\w+)="(.*?)"', " ".join(series)))
        labels = TARGET_LABELS | {label for label, _ in pairs}
        unknown |= set() if series else {name}
        unknown |= set(re.findall(r'(\w+)[=!~]+"', matchers)) - labels
        unknown |= {value for _, value in set(re.findall(r'(\w+)="(.*?)"', matchers)) - pairs}
        known |= labels
    return unknown | {*shown, *re.findall(r"\w+", " ".join(re.findall(GROUPING, query)))} - known


class MonitoringFiles(ClusterTestCase):
    def promtool(self, *words: object) -> None:
        ended = subprocess.run(["promtool", *map(str, words)], capture_output=True, text=True, check=False)
        self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)

    def metrics_with_a_feed_and_a_link(self) -> bytes:
        node, other = self.node("eu").start(), self.node("us").start()
        for each in (node, other):
            self.cli(each, "site", "set", each.name)
        self.cli(node, "link", "create", "us", "--to", f"http://127.0.0.1:{other.http_port}", "--direction", "both")
        self.cli(node, "feed", "create", "orders")

        def scrape() -> bytes:
            text: bytes = node.http("GET", "/metrics").data
            return text if b'state{feed="orders",state=' in text and b'state{link="us",state=' in text else b""

        exported: bytes = self.eventually(scrape)
        return exported

    def test_each_alert_fires_stays_silent_and_has_a_runbook(self) -> None:
        self.promtool("test", "rules", RULES / "alerts_test.yml")
        cases = {case["name"] for case in yaml.safe_load((RULES / "alerts_test.yml").read_text())["tests"]}
        for alert in ALERTS:
            name = alert["alert"]
            self.assertLessEqual({f"{name} fires", f"{name} is silent"}, cases)
            page, anchor = alert["annotations"]["runbook_url"].split("#")
            self.assertEqual(anchor, name.lower())
            self.assertIn(f"\n## {name}\n", (ROOT / page).read_text())

    def test_the_four_dashboards_can_be_provisioned(self) -> None:
        titles = ["Capacity Planning", "Cluster Overview", "Cluster Visualization", "Performance Analysis"]
        self.assertEqual([dashboard["title"] for dashboard in DASHBOARDS], titles)
        self.assertEqual(len({dashboard["uid"] for dashboard in DASHBOARDS}), 4)
        for dashboard in DASHBOARDS:
            self.assertNotIn("__inputs", dashboard)
            self.assertEqual(len({panel["id"] for panel in dashboard["panels"]}), len(dashboard["panels"]))
            for panel in dashboard["panels"]:
                self.assertEqual(panel["datasource"]["uid"], "${datasource}")
                self.assertTrue(panel["description"] and panel["fieldConfig"]["defaults"]["unit"])

    def test_each_query_parses_and_names_only_what_a_server_exports(self) -> None:
        rules = [{"record": f"query{number}", "expr": query} for number, (query, _) in enumerate(queries())]
        (self.folder / "all.yml").write_text(yaml.safe_dump({"groups": [{"name": "all", "rules": rules}]}))
        self.promtool("check", "rules", self.folder / "all.yml")
        exported = self.metrics_with_a_feed_and_a_link()
        lint = subprocess.run(["promtool", "check", "metrics"], input=exported, capture_output=True, check=False)
        # This name is in use, and keeps its unit.
        self.assertEqual([line for line in lint.stderr.splitlines() if b"clock_distance_milli" not in line], [])
        exposition = OF_PROMETHEUS + exported.decode() + all_states()
        for query, shown in queries():
            self.assertEqual(unknown_words(query, shown, exposition), set(), query)
        wrong = 'sum by (a) (rate(b[1m])) / kvstore_requests_total{c=~"x",protocol="d"}'
        self.assertEqual(unknown_words(wrong, ["e"], exposition), set("abcde"))


class Dashboards(unittest.TestCase):
    def test_percent_axes_are_bounded(self) -> None:
        for panel in (panel for dashboard in DASHBOARDS for panel in dashboard["panels"]):
            field = panel["fieldConfig"]["defaults"]
            if panel["type"] == "timeseries" and field["unit"] == "percentunit":
                top = field.get("max", field.get("custom", {}).get("axisSoftMax"))
                self.assertEqual((field.get("min"), top), (0, 1), panel["title"])
                if any("predict_linear" in target["expr"] for target in panel["targets"]):
                    self.assertIn("max", field, "a soft limit does not bound a forecast")

    def test_metrics_that_other_programs_export_are_restricted_to_kvstore(self) -> None:
        for query, _ in queries():
            for matchers in re.findall(r"\b(?:process_\w+|up)\b({.*?})?", query):
                self.assertIn('job=~".*kvstore.*"', matchers, query)


class Metrics(ClusterTestCase):
    def test_every_protocol_tells_the_servers_faults_from_the_clients(self) -> None:
        node = self.started("--default-engine", "memory")
        calls = Grpc(node.grpc_port)
        self.addCleanup(calls.channel.close)
        with node.redis() as redis:
            redis.pipeline([("SET", "a", "v" * 100_000), ("GET", "none"), ("INCR", "a")])
            self.assertEqual(metric(node, 'kvstore_requests_total{protocol="resp"}'), 3)
            self.assertEqual(node.http("GET", "/v1/keys/none").status, 404)
            self.assertEqual(node.http("GET", "/v1/keys/a?consistency=odd").status, 400)
            self.assertRaises(grpc.RpcError, calls.Put, key=b"k" * 70_000)
            redis("CONFIG", "SET", "maxmemory", 1)
            self.eventually(lambda: node.http("PUT", "/v1/keys/b", {"value": "v"}).status == 507)
            redis.pipeline([("SET", "b", "v")])
            self.assertRaises(grpc.RpcError, calls.Put, key=b"b", value=b"v")
        for protocol in ("http", "grpc", "resp"):
            for kind in ("client", "server"):
                series = f'kvstore_request_errors_total{{protocol="{protocol}",kind="{kind}"}}'
                self.assertEqual(metric(node, series), 1, series)
            self.assertGreater(metric(node, f'kvstore_request_seconds_count{{protocol="{protocol}"}}'), 0)
        for name in ('request_seconds_sum{protocol="resp"}', "wal_sync_seconds_sum", "raft_commit_latency_seconds_sum"):
            self.assertGreater(metric(node, f"kvstore_{name}"), 0, name)

    def test_the_size_of_a_keyspace_ends_with_it(self) -> None:
        node = self.started()
        self.cli(node, "keyspace", "create", "gone")
        self.cli(node, "put", "a", "1", "--keyspace", "gone")
        self.cli(node, "save")
        self.eventually(lambda: metric(node, 'kvstore_storage_bytes{keyspace="gone"}') > 0)
        self.eventually(lambda: 0 < metric(node, "kvstore_disk_free_bytes") < metric(node, "kvstore_disk_size_bytes"))
        self.cli(node, "keyspace", "drop", "gone")
        self.eventually(lambda: b'"gone"' not in node.http("GET", "/metrics").data)

    def test_a_hand_over_and_a_lost_node_show_as_such(self) -> None:
        nodes = self.cluster(3)
        self.wait_healthy(*nodes)
        self.wait_replicas(*nodes)
        self.wait_connected(*nodes)

        def total(name: str) -> float:
            return sum(metric(node, f"kvstore_{name}") for node in nodes)

        self.eventually(lambda: (total("shards_led"), total("shards_under_replicated")) == (2, 0))
        for node in nodes[:2]:
            self.cli(node, "move-leader", node.name)
        self.assertGreater(total('raft_leader_changes_total{reason="asked"}'), 0)
        leader = self.reach(lambda: leader_of(nodes), "a leader")
        leader.kill()
        nodes.remove(leader)
        self.eventually(lambda: total('raft_leader_changes_total{reason="lost"}') > 0)
        self.eventually(lambda: total("shards_under_replicated") == total("cluster_members_unreachable") == 2)
        self.eventually(lambda: total("raft_lag_entries") > 0)
        self.assertEqual(metric(nodes[0], "kvstore_cluster_members{"), 3)


if __name__ == "__main__":
    unittest.main()
