"""A collector of OTLP/HTTP on loopback that keeps what it is sent."""

import http.server
import json
import ssl
import threading
import uuid
from typing import Any

CALLER = "00000000000000ca"


def traceparent(flags: str = "01") -> str:
    return f"00-{uuid.uuid4().hex}-{CALLER}-{flags}"


def attributes(of: dict[str, Any]) -> dict[str, str]:
    return {pair["key"]: value for pair in of["attributes"] for value in pair["value"].values()}


class Collector(http.server.ThreadingHTTPServer):
    """Each of `spans` also has its attributes, those of its node, and its request's path and headers."""

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Export)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.spans: list[dict[str, Any]] = []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()

    def paths(self, parent: str) -> set[str]:
        """The spans that descend from a traceparent, each as "set > propose > sync"."""
        spans = [span for span in self.spans if span["traceId"] in parent]
        found = [(CALLER, "")]
        for above, path in found:
            found += [(span["spanId"], f"{path} > {span['name']}") for span in spans if span["parentSpanId"] == above]
        return {path.removeprefix(" > ") for _, path in found[1:]}


class Export(http.server.BaseHTTPRequestHandler):
    server: Collector

    def do_POST(self) -> None:
        for node in json.loads(self.rfile.read(int(self.headers["Content-Length"])))["resourceSpans"]:
            common = attributes(node["resource"]) | dict(self.headers.items()) | {"path": self.path}
            self.server.spans += [span | attributes(span) | common for span in node["scopeSpans"][0]["spans"]]
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, format: str, *args: Any) -> None:
        pass
