"""STS, a container's agent and the instance metadata service, which hand out logins to an S3Mock."""

import http.server
import json
import os
import time
import urllib.parse

from harness.s3_mock import LoopbackServer, S3Mock

ROLE_ARN = "arn:aws:iam::123456789012:role/back+up"
INSTANCE_ROLES = "/latest/meta-data/iam/security-credentials/"


class RoleMock(LoopbackServer):
    def __init__(self, s3: S3Mock) -> None:
        self.s3 = s3
        self.token = "hidden+first="  # what a client must show
        super().__init__(RoleExchange)
        self.url = f"http://127.0.0.1:{self.port}"

    def grant(self, token_name: str) -> dict[str, str]:
        key = os.urandom(8).hex()
        secret, token = f"hidden/{key}", f"hidden+{key}"
        with self.s3.lock:
            self.s3.logins[key] = (secret, token)
        end = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600))
        return {"AccessKeyId": key, "SecretAccessKey": secret, token_name: token, "Expiration": end}


class RoleExchange(http.server.BaseHTTPRequestHandler):
    server: RoleMock

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", "0"))).decode()
        answer = self.find_answer(dict(urllib.parse.parse_qsl(body)))
        text = answer or "<ErrorResponse><Error><Code>AccessDenied</Code>hidden</Error></ErrorResponse>"
        self.wfile.write(f"HTTP/1.0 {200 if answer else 403} X\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())

    do_GET = do_PUT = do_POST = serve

    def find_answer(self, form: dict[str, str]) -> str | None:
        token, asked = self.server.token, f"{self.command} {self.path}"
        if asked == "POST /" and (form["RoleArn"], form["WebIdentityToken"]) == (ROLE_ARN, token):
            text = "".join(f"<{name}>{value}</{name}>" for name, value in self.server.grant("SessionToken").items())
            for name in ("Credentials", f"{form['Action']}Result", f"{form['Action']}Response"):
                text = f"<{name}>\n{text}\n</{name}>"
            return text
        if asked == "GET /task?id=1" and self.headers["Authorization"] == token:
            return json.dumps(self.server.grant("Token")).replace("/", "\\/")
        if asked == "PUT /latest/api/token" and "X-aws-ec2-metadata-token-ttl-seconds" in self.headers:
            return token
        if self.headers["X-aws-ec2-metadata-token"] != token:
            return None
        if asked == f"GET {INSTANCE_ROLES}back+up":
            return json.dumps(self.server.grant("Token"), indent=2)
        return "back+up\n" if asked == f"GET {INSTANCE_ROLES}" else None
