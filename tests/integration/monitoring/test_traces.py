"""Traces from every protocol into the shards, and the ids in the log."""

import json
import socket
import ssl
import unittest

from harness.cluster import leader_of, metric
from harness.security import SecurityTestCase
from harness.server import CONFIG_INVALID, RedisError, Server, clean_environment
from otlp_collector import Collector, traceparent

KEY = "planted-key"
WRITES = {"resp": "set", "http": "PUT /v1/keys/{name}", "grpc": "kvstore.v1.KvService/Put"}


class Traces(SecurityTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.collector = Collector()
        self.addCleanup(self.collector.close)
        self.flags = ("--trace-endpoint", self.collector.url)

    def write(self, node: Server, protocol: str, parent: str) -> str:
        if protocol == "resp":
            with node.redis() as redis:
                redis.pipeline([("CLIENT", "TRACE", parent), ("SET", KEY, "planted"), ("GET", KEY)])
        elif protocol == "http":
            node.http("PUT", f"/v1/keys/{KEY}", {"value": "planted"}, {"traceparent": parent})
        else:
            method, asked = self.grpc_as(node, {}).method("Put")
            method.future(asked(key=KEY.encode()), metadata=[("traceparent", parent)]).exception()
        return parent

    def expect(self, parent: str, *paths: str) -> None:
        self.eventually(lambda: self.collector.paths(parent) >= set(paths))

    def test_a_write_of_each_protocol_is_followed_to_the_leaders_log(self) -> None:
        nodes = self.cluster(3, *self.flags, "--cores", "2", "--connection-placement", "shuffle")
        self.wait_healthy(*nodes)
        self.wait_replicas(*nodes)
        for protocol, name in WRITES.items():
            wanted = {f"{name} > route > propose > {step}" for step in ("sync", "commit", "apply")}
            sent = []

            def is_followed() -> bool:
                """Leaders may move, so it writes until one write has taken the long way."""
                follower = nodes[1] if leader_of(nodes) is nodes[0] else nodes[0]
                sent.append(self.write(follower, protocol, traceparent()))
                return any(self.collector.paths(parent) >= wanted for parent in sent)

            self.eventually(is_followed)
        parent = traceparent()
        with nodes[0].redis() as redis:
            redis.pipeline([("SET", KEY, "planted"), ("CLIENT", "TRACE", parent), ("GET", KEY)])
        self.expect(parent, "get > read barrier")
        self.assertGreater(len({span["service.instance.id"] for span in self.collector.spans}), 1)
        self.assertNotIn("planted", json.dumps(self.collector.spans))

    def test_a_transaction_reaches_each_of_its_shards(self) -> None:
        node = self.started(*self.flags)
        self.cli(node, "keyspace", "create", "redis/1", "--split-at", "m")
        parent, other = traceparent(), traceparent()
        with node.redis() as redis:
            redis("SELECT", 1)
            redis.pipeline([("CLIENT", "TRACE", parent), ("MULTI",), ("SET", "a", 1), ("SET", "z", 1), ("EXEC",)])
            redis("SET", "a", 2)
            self.assertRaisesRegex(RedisError, "W3C", redis, "CLIENT", "TRACE", "00-12")
        self.grpc_as(node, {"traceparent": other}).Delete(key=b"a")

        def shards() -> set[str | None]:
            return {span.get("kvstore.shard") for span in self.collector.spans if span["traceId"] in parent}

        self.eventually(lambda: len(shards() - {None}) == 2)
        self.expect(parent, "exec > propose")
        self.assertEqual({path.split()[0] for path in self.collector.paths(parent)}, {"exec"})
        self.expect(other, "kvstore.v1.KvService/Delete > propose")

    def test_the_caller_decides_and_the_ratio_applies_to_the_rest(self) -> None:
        node = self.started(*self.flags, "--trace-sample-ratio", "1", "--durability", "memory", "--cores", "1")
        for protocol in WRITES:
            self.write(node, protocol, traceparent("00"))
            self.write(node, protocol, "malformed")
        node.http("GET", "/readyz")
        node.http("GET", f"/v1/keys/{KEY}")
        self.eventually(lambda: any(span["name"] == "GET /v1/keys/{name}" for span in self.collector.spans))
        roots = [span["name"] for span in self.collector.spans if span["kind"] == 2]
        self.assertCountEqual(roots, [*WRITES.values(), "get", "get", "GET /v1/keys/{name}"])
        self.assertEqual([span["name"] for span in self.collector.spans].count("propose"), 3)

    def test_a_failure_is_in_the_span_and_its_trace_id_in_the_log(self) -> None:
        node = self.started(*self.flags, "--default-engine", "memory", "--trace-sample-ratio", "0", "--id", "web7")
        with node.redis() as redis:
            redis.pipeline([("SET", "a", "v" * 100_000), ("CONFIG", "SET", "maxmemory", 1)])
        self.eventually(lambda: node.http("PUT", "/v1/keys/b", {"value": "v"}).status == 507)
        parents = [self.write(node, protocol, traceparent()) for protocol in WRITES]
        self.eventually(lambda: [span["status"]["code"] for span in self.collector.spans] == [2, 2, 2])
        lines = self.eventually(lambda: [line for line in node.log().splitlines() if parents[0][3:35] in line])
        self.assertLessEqual({"level": "warning", "node_id": "web7"}.items(), json.loads(lines[0]).items())

    def test_the_json_format_has_no_other_lines(self) -> None:
        node = self.server("--log-format", "json", "--id", "web7")
        node.spawn()
        self.eventually(lambda: '"ready"' in node.log())
        node.terminate()
        self.assertEqual({json.loads(line)["node_id"] for line in node.log().splitlines()}, {"web7"})

    def test_a_silent_collector_costs_spans_and_neither_requests_nor_the_stop(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            url = f"http://127.0.0.1:{silent.getsockname()[1]}"
            node = self.started("--trace-endpoint", url, "--trace-sample-ratio", "1")
            with node.redis() as redis:
                while metric(node, "kvstore_trace_spans_dropped_total") == 0:
                    self.assertEqual(set(redis.pipeline([("PING",)] * 5000)), {"PONG"})
            self.assertEqual(node.terminate(), 0)
        self.assertIn("cannot send spans to the collector", node.log())

    def test_the_variables_of_opentelemetry_reach_a_collector_with_tls(self) -> None:
        self.command("cert", "create-ca", "--dir", str(self.folder))
        self.command("cert", "create-node", "otel", "--hosts", "127.0.0.1", "--dir", str(self.folder))
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(*sorted(self.folder.glob("*otel.*")))
        self.collector = Collector(tls)
        self.addCleanup(self.collector.close)
        node = self.server()
        node.environment = lambda: clean_environment() | {
            "OTEL_EXPORTER_OTLP_ENDPOINT": self.collector.url + "/otlp/",
            "OTEL_EXPORTER_OTLP_HEADERS": "Authorization=Bearer%20abc=, X-Team=1",
            "OTEL_SERVICE_NAME": 'the "shop"',
            "SSL_CERT_FILE": str(self.folder / "ca.crt"),
        }
        self.expect(self.write(node.start(), "resp", traceparent()), "set")
        wanted = {"path": "/otlp/v1/traces", "Authorization": "Bearer abc=", "service.name": 'the "shop"'}
        self.assertLessEqual(wanted.items(), self.collector.spans[0].items())

    def test_the_sampler_and_resource_variables_apply_and_others_are_named(self) -> None:
        node = self.server()
        node.environment = lambda: clean_environment() | {
            "OTEL_EXPORTER_OTLP_ENDPOINT": self.collector.url,
            "OTEL_EXPORTER_OTLP_HEADERS": "X-Team=all",
            "OTEL_EXPORTER_OTLP_TRACES_HEADERS": "X-Team=traces",
            "OTEL_RESOURCE_ATTRIBUTES": "service.name=shop, region=eu%2Cwest",
            "OTEL_TRACES_SAMPLER": "always_on",
            "OTEL_TRACES_SAMPLER_ARG": "0",
            "OTEL_BSP_MAX_QUEUE_SIZE": "5",
        }
        self.assertRegex(node.start().log(), r'"ignored":"OTEL_BSP_MAX_QUEUE_SIZE"')
        with node.redis() as redis:
            redis("SET", KEY, "1")
        span = self.eventually(lambda: [span for span in self.collector.spans if span["name"] == "set"])[0]
        self.assertLessEqual({"X-Team": "traces", "service.name": "shop", "region": "eu,west"}.items(), span.items())

    def test_a_wrong_setting_is_refused_and_a_wrong_common_variable_is_not(self) -> None:
        wrong = {"endpoint": "http://me:planted@127.0.0.1", "headers": "a=planted%0d%0a", "sample-ratio": "nan"}
        for name, value in wrong.items():
            server = self.server(f"--trace-{name}", value)
            said = self.assert_refuses_to_start(server, CONFIG_INVALID, name, "expected")
            self.assertNotIn("planted", said)
        node = self.server()
        node.environment = lambda: clean_environment() | {"OTEL_EXPORTER_OTLP_ENDPOINT": "no url"}
        self.assertIn("OTEL_EXPORTER_OTLP_ENDPOINT", node.start().log())
        with node.redis() as redis:
            self.assertEqual(redis("CLIENT", "TRACE", traceparent()), "OK")


if __name__ == "__main__":
    unittest.main()
