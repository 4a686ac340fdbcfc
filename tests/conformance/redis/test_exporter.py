"""Unmodified redis_exporter finds the figures that its Grafana dashboard and its alerts use."""

import socket
import subprocess
import unittest

from harness.cluster import ClusterTestCase
from harness.metrics import parse, sum_of

POSITIVE = (
    "up", "uptime_in_seconds", "connected_clients", "commands_processed_total", "keyspace_hits_total",
    "keyspace_misses_total", "memory_used_bytes", "memory_used_rss_bytes", "memory_used_peak_bytes",
    "total_system_memory_bytes", "mem_fragmentation_ratio", "net_input_bytes_total", "net_output_bytes_total",
    "db_keys", "db_keys_expiring", "commands_total", "commands_duration_seconds_total", "config_maxclients",
)  # fmt: skip
PRESENT = ("memory_max_bytes", "expired_keys_total", "evicted_keys_total", "blocked_clients", "slowlog_length")


class Exporter(ClusterTestCase):
    def test_the_dashboard_has_its_series(self):
        node = self.started()
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        command = ["prometheus-redis-exporter", "-include-system-metrics", "-redis.addr", f"127.0.0.1:{node.resp_port}"]
        exporter = subprocess.Popen([*command, f"-web.listen-address=127.0.0.1:{port}"], stderr=subprocess.DEVNULL)
        self.addCleanup(exporter.wait)
        self.addCleanup(exporter.kill)
        with node.redis() as redis:
            for _ in range(200):
                redis("SET", "a", "v", "EX", 600)
                redis("GET", "a")
            redis("GET", "none")

        def scrape():
            try:
                samples = parse(node.http("GET", "/metrics", port=port).data.decode())
            except OSError:
                return None
            return samples if sum_of(samples, "redis_uptime_in_seconds") else None

        samples = self.eventually(scrape)
        self.assertEqual([name for name in POSITIVE if not sum_of(samples, f"redis_{name}")], [])
        self.assertEqual([name for name in PRESENT if sum_of(samples, f"redis_{name}") is None], [])
        self.assertEqual(sum_of(samples, "redis_exporter_last_scrape_error"), 0)
        self.assertEqual(sum_of(samples, "redis_commands_total", cmd="get"), 201)
        for command in ("get", "set"):
            self.assertGreater(sum_of(samples, "redis_commands_duration_seconds_total", cmd=command), 0)


if __name__ == "__main__":
    unittest.main()
