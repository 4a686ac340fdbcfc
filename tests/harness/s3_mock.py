"""An S3 and KMS server that checks signatures and misbehaves on demand, and a CONNECT proxy."""

import base64
import calendar
import collections
import contextlib
import dataclasses
import email.utils
import enum
import hashlib
import hmac
import http.server
import json
import os
import pathlib
import re
import select
import socket
import socketserver
import ssl
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Callable
from xml.sax.saxutils import escape

BUCKET = "vault"
REGION = "eu-central-1"
KEY_ID = "AKIDMOCK"
SECRET = "mock/secret+key"
KMS_KEYS = {name: f"arn:aws:kms:{REGION}:{account}:key/{name}" for name, account in
            (("one", 111122223333), ("two", 111122223333), ("foreign", 444455556666))}  # fmt: skip
AUTHORIZATION = re.compile(r"AWS4-HMAC-SHA256 Credential=(\w+)/(\S+), ?SignedHeaders=(\S+), ?Signature=(\w+)")


class Fault(enum.Enum):
    SLOW = "answers after `slow_seconds`"
    FULL = "answers 507"
    BROKEN = "answers 500"
    BUSY = "answers 503"
    ERROR_IN_200 = "answers 200 with an error"
    LOST = "does the work and hangs up"
    REPEATED = "does nothing and sends the connection's last answer again"
    DOUBLED = "sends its answer twice"
    TRUNCATED = "hangs up within its answer"


REFUSALS = {
    Fault.FULL: (507, "StorageFull"),
    Fault.BROKEN: (500, "InternalError"),
    Fault.BUSY: (503, "SlowDown"),
    Fault.ERROR_IN_200: (200, "InternalError"),
}


@dataclasses.dataclass
class Reply:
    status: int = 200
    body: bytes = b""
    headers: dict[str, str] = dataclasses.field(default_factory=dict)


class LoopbackServer(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 64

    def __init__(self, handler: type[socketserver.BaseRequestHandler]) -> None:
        super().__init__(("127.0.0.1", 0), handler)
        self.port = self.server_address[1]
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class S3Mock(LoopbackServer):
    """One bucket. A test may change the attributes at any time."""

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        self.tls = tls
        self.objects: dict[str, bytes] = {}
        self.logins = {KEY_ID: (SECRET, "")}  # the secret and the session token
        self.choose_fault: Callable[[str, str], Fault | None] = lambda method, target: None
        self.faults: collections.Counter[Fault] = collections.Counter()
        self.old_listing: list[str] | None = None  # listed in place of the objects
        self.has_object_lock = False
        self.denies_deletes = False
        self.old_versions: dict[str, bytes] | None = None  # a dictionary turns versioning on
        self.required_sse: dict[str, str] = {}  # the headers without which its policy denies an upload
        self.page_size = 3
        self.slow_seconds = 0.2
        self.clock_ahead_seconds = 0
        self.wrapped: dict[str, dict[str, object]] = {}
        self.aliases = {"alias/one": "one", "alias/two": "two"}
        self.disabled_keys: set[str] = set()
        self.lock = threading.Lock()
        super().__init__(Exchange)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"

    def now(self) -> float:
        return time.time() + self.clock_ahead_seconds


class Exchange(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: S3Mock
    last_answer = b""

    def __init__(self, request: socket.socket, address: tuple[str, int], server: S3Mock) -> None:
        with contextlib.suppress(OSError):
            with server.tls.wrap_socket(request, server_side=True) if server.tls else request as stream:
                super().__init__(stream, address, server)

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
        with self.server.lock:
            fault = self.server.choose_fault(self.command, self.path)
            self.server.faults.update([fault] if fault else [])
        if fault is Fault.SLOW:
            time.sleep(self.server.slow_seconds)  # duration: the fault is a slow response
        if fault and fault in REFUSALS:
            self.last_answer = self.encode(self.error(*REFUSALS[fault]))
        elif fault is not Fault.REPEATED or not self.last_answer:
            with self.server.lock:
                work = self.call_kms if self.service == "kms" else self.call_s3
                self.last_answer = self.encode(self.find_refusal(body) or work(body))
        whole = self.last_answer
        changed = {Fault.LOST: b"", Fault.TRUNCATED: whole[:-5], Fault.DOUBLED: whole * 2}
        self.close_connection = fault in (Fault.LOST, Fault.TRUNCATED)
        self.wfile.write(changed.get(fault, whole) if fault else whole)

    do_GET = do_PUT = do_POST = do_DELETE = serve

    @property
    def service(self) -> str:
        return "kms" if "X-Amz-Target" in self.headers else "s3"

    def encode(self, reply: Reply) -> bytes:
        headers = reply.headers | {
            "Content-Length": str(len(reply.body)),
            "Date": email.utils.formatdate(self.server.now(), usegmt=True),
            "x-amz-request-id": os.urandom(8).hex(),
        }
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        return f"HTTP/1.1 {reply.status} Mock\r\n{lines}\r\n".encode() + reply.body

    def error(self, status: int, code: str) -> Reply:
        """The message repeats the request with its session token, as some of AWS's do."""
        if self.service == "kms":
            return Reply(status, json.dumps({"__type": code, "message": str(self.headers)}).encode())
        message = f"<Message>{escape(str(self.headers))}</Message>"
        return Reply(status, f"<Error><Code>{code}</Code>{message}<Region>{REGION}</Region></Error>".encode())

    def find_refusal(self, body: bytes) -> Reply | None:
        parts = AUTHORIZATION.fullmatch(self.headers.get("Authorization", ""))
        if "User-Agent" not in self.headers:
            return self.error(403, "Forbidden")
        if not parts or parts[1] not in self.server.logins:
            return self.error(403, "InvalidAccessKeyId")
        secret, token = self.server.logins[parts[1]]
        stamp, digest = self.headers["X-Amz-Date"], hashlib.sha256(body).hexdigest()
        needed = {name for name in map(str.lower, self.headers) if name.startswith("x-amz-")} | {"host"}
        checks = (
            (parts[2] == f"{stamp[:8]}/{REGION}/{self.service}/aws4_request", 400, "AuthorizationHeaderMalformed"),
            (self.headers.get("X-Amz-Security-Token", "") == token, 400, "ExpiredToken"),
            (abs(calendar.timegm(time.strptime(stamp, "%Y%m%dT%H%M%SZ")) - self.server.now()) < 900,
             403, "RequestTimeTooSkewed"),
            (self.service == "kms" or self.headers["X-Amz-Content-Sha256"] == digest, 400, "XAmzContentSHA256Mismatch"),
            (needed <= set(parts[3].split(";")) and len(self.headers.get_all("Host", [])) == 1, 403, "AccessDenied"),
            (parts[4] == self.sign(secret, parts[2], parts[3], digest), 403, "SignatureDoesNotMatch"),
        )  # fmt: skip
        return next((self.error(status, code) for holds, status, code in checks if not holds), None)

    def split_target(self) -> tuple[str, dict[str, str]]:
        path, _, query = self.path.partition("?")
        return urllib.parse.unquote(path), dict(urllib.parse.parse_qsl(query, keep_blank_values=True))

    def sign(self, secret: str, scope: str, names: str, digest: str) -> str:
        path, query = self.split_target()
        canonical = "\n".join((
            self.command, urllib.parse.quote(path),
            urllib.parse.urlencode(sorted(query.items()), quote_via=urllib.parse.quote),
            *(f"{name}:{self.headers[name]}" for name in sorted(names.split(";"))), "", names, digest,
        ))  # fmt: skip
        hashed = hashlib.sha256(canonical.encode()).hexdigest()
        key = f"AWS4{secret}".encode()
        for text in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{self.headers['X-Amz-Date']}\n{scope}\n{hashed}"):
            key = hmac.digest(key, text.encode(), "sha256")
        return key.hex()

    def call_s3(self, body: bytes) -> Reply:
        path, query = self.split_target()
        is_virtual = self.headers["Host"].startswith(f"{BUCKET}.")
        bucket, _, key = (BUCKET + path if is_virtual else path[1:]).partition("/")
        objects = self.server.objects
        if bucket != BUCKET:
            return self.error(404, "NoSuchBucket")
        sse = {name.lower(): value for name, value in self.headers.items() if "server-side-encryption" in name.lower()}
        if sse and self.command != "PUT":
            return self.error(400, "InvalidArgument")
        if self.command == "PUT" and not self.server.required_sse.items() <= sse.items():
            return self.error(403, "AccessDenied")
        if query.get("list-type") == "2":
            return self.list_page(query)
        if self.command == "DELETE":
            if self.server.has_object_lock or self.server.denies_deletes:
                return self.error(403, "AccessDenied")
            if self.server.old_versions is not None:
                self.server.old_versions[key] = objects.pop(key, b"")
                return Reply(204, headers={"x-amz-delete-marker": "true"})
            objects.pop(key, None)
            return Reply(204)
        if self.command == "PUT":
            checksum = base64.b64encode(hashlib.sha256(body).digest()).decode()
            if self.server.has_object_lock and self.headers["X-Amz-Checksum-Sha256"] != checksum:
                return self.error(400, "MissingContentMD5")
            objects[key] = body
        if key not in objects:
            return self.error(404, "NoSuchKey")
        tag = {"ETag": f'"{hashlib.sha256(objects[key]).hexdigest()[:32]}"'}
        return Reply(200, objects[key] if self.command == "GET" else b"", tag)

    def list_page(self, query: dict[str, str]) -> Reply:
        after = base64.b64decode(query.get("continuation-token", "")).decode() or query.get("start-after", "")
        known = self.server.objects if self.server.old_listing is None else self.server.old_listing
        keys = sorted(key for key in known if key.startswith(query.get("prefix", "")) and key > after)
        page = keys[:self.server.page_size]
        text = "".join(f"<Contents><Key>{escape(key)}</Key></Contents>" for key in page)
        text += f"<IsTruncated>{json.dumps(page != keys)}</IsTruncated>"
        if page != keys:
            text += f"<NextContinuationToken>{base64.b64encode(page[-1].encode()).decode()}</NextContinuationToken>"
        return Reply(200, f'<?xml version="1.0"?>\n<ListBucketResult>{text}</ListBucketResult>'.encode())

    def call_kms(self, body: bytes) -> Reply:
        asked = json.loads(body)
        encrypts = self.headers["X-Amz-Target"] == "TrentService.Encrypt"
        kept = {} if encrypts else self.server.wrapped.get(asked["CiphertextBlob"], {})
        named = asked.get("KeyId", kept.get("KeyId", ""))  # a ciphertext names its key
        key = self.server.aliases.get(named, named.rpartition(":key/")[2])
        if key not in KMS_KEYS:
            return self.error(400, "NotFoundException" if named else "InvalidCiphertextException")
        if key in self.server.disabled_keys:
            return self.error(400, "DisabledException")
        if encrypts:
            blob = base64.b64encode(os.urandom(184)).decode()
            self.server.wrapped[blob] = asked | {"KeyId": key}
            return Reply(200, json.dumps({"CiphertextBlob": blob, "KeyId": KMS_KEYS[key]}).replace("/", "\\/").encode())
        if kept.get("EncryptionContext") != asked["EncryptionContext"]:
            return self.error(400, "InvalidCiphertextException")
        if kept["KeyId"] != key:
            return self.error(400, "IncorrectKeyException")
        answer = {"Plaintext": kept["Plaintext"], "KeyId": KMS_KEYS[key]}
        return Reply(200, json.dumps(answer, separators=(",", ":")).encode())


def old_tls_server(folder: pathlib.Path) -> tuple[ssl.SSLContext, str]:
    """Speaks TLS 1.2 at most, as 127.0.0.1 and service.localhost. Returns: also its certificate's file."""
    certificate, private = folder / "service.crt", folder / "service.key"
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
         "/CN=service", "-addext", "subjectAltName=IP:127.0.0.1,DNS:service.localhost", "-keyout", private,
         "-out", certificate],
        capture_output=True, check=True,
    )  # fmt: skip
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.maximum_version = ssl.TLSVersion.TLSv1_2
    tls.load_cert_chain(certificate, private)
    return tls, str(certificate)


class ConnectProxy(LoopbackServer):
    """Leads every tunnel to one port of this machine, whichever host was asked for."""

    def __init__(self, target_port: int) -> None:
        self.target_port = target_port
        self.asked: set[str] = set()
        super().__init__(Tunnel)
        self.variables = {"https_proxy": f"http://127.0.0.1:{self.port}", "no_proxy": "", "NO_PROXY": ""}


class Tunnel(http.server.BaseHTTPRequestHandler):
    server: ConnectProxy

    def do_CONNECT(self) -> None:
        self.server.asked.add(self.path)
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server.target_port)) as far:
            self.wfile.write(b"HTTP/1.1 200 Connection established\r\n\r\n")
            other = {self.connection: far, far: self.connection}
            while True:
                for end in select.select(list(other), [], [])[0]:
                    if not (data := end.recv(1 << 16)):
                        return
                    other[end].sendall(data)
