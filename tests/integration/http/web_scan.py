"""Runs Wapiti against a new node, inside the sandbox of ./dev scan."""

# mypy: allow-untyped-calls
import json
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
from typing import Any

from harness.server import ROOT, Server

API = ROOT / "api/openapi.yaml"
# The others need a server on the internet, or look for other products.
MODULES = "backup,cookieflags,crlf,csp,exec,file,http_headers,permanentxss,redirect,sql,xss"
# These would lock the scanner out, never finish their answer, or make the node call the hosts that it names.
SPARED = ("security/enable", "watch", "feeds/*/events", "links/")
# These protect HTML pages. A node serves none, and gives raw values only to a request that accepts them.
NOTES = {f"{header} is not set" for header in ("CSP", "X-Frame-Options", "X-Content-Type-Options")}
REQUESTS_MIN = 1000


def is_note(finding: Any) -> bool:
    """Wapiti also calls a 503 an internal error. It is the answer for a repository that is not mounted."""
    return finding["info"] in NOTES or (
        finding["path"] == "/v1/admin/backup/list" and finding["detail"]["response"]["status_code"] == 503
    )


def main(wapiti: str) -> int:
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        raise SystemExit("this needs the sandbox of ./dev scan")
    with tempfile.TemporaryDirectory() as folder:
        node = Server(folder).start()
        try:
            base, report = f"http://127.0.0.1:{node.http_port}/", pathlib.Path(folder) / "report.json"
            api = pathlib.Path(folder) / API.name
            api.write_text(API.read_text().replace("http://127.0.0.1:8080", base[:-1]))
            flags = f"-u {base} --swagger {api} -m {MODULES} -f json -o {report} -dr 2 --no-bugreport".split()
            subprocess.run([wapiti, *flags, *(f"--exclude={base}v1/{path}*" for path in SPARED)], check=True)
            metrics = node.http("GET", "/metrics").data.decode()
        finally:
            node.kill()
        found = json.loads(report.read_text())
    count = int(re.findall(r'^kvstore_requests_total{protocol="http"} (\d+)', metrics, re.MULTILINE)[0])
    findings = [each for part in ("vulnerabilities", "anomalies") for kind in found[part].values() for each in kind]
    for finding in findings:
        print("note:" if is_note(finding) else "FOUND:", finding["method"], finding["path"], finding["info"])
    findings = [finding for finding in findings if not is_note(finding)]
    print(f"{count:,} requests (at least {REQUESTS_MIN:,} are expected), {len(findings)} findings")
    return int(bool(findings) or count < REQUESTS_MIN)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
