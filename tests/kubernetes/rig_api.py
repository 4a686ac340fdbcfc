"""What the parts of the rig share: places, commands, threads, and the API server."""

import contextlib
import http.client
import json
import pathlib
import secrets
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = pathlib.Path("/run/rig")  # in memory, and only in the rig's mount namespace
CERTIFICATE, KEY = WORK / "api.crt", WORK / "api.key"
HOST, API_PORT, API_SERVICE = "10.244.0.1", 6443, "10.96.0.1"
TOKEN = secrets.token_hex()

Object = dict[str, Any]
T = TypeVar("T")


def run(*words: object, stdin: str = "") -> str:
    """Returns: the output. A failure raises AssertionError with it."""
    command = [str(word) for word in words]
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False, cwd=ROOT)
    if done.returncode != 0:
        raise AssertionError(f"{command[0]} ended with {done.returncode}: {done.stdout[-2000:]}{done.stderr}")
    return done.stdout


def in_background(work: Callable[..., object], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def wait_for(what: str, find: Callable[[], T], seconds: float = 300) -> T:
    deadline = time.monotonic() + seconds
    while not (found := find()):
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {seconds} s for {what}")
        time.sleep(0.5)  # duration: paces the polls, each of which may start kubectl
    return found


def timestamp() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


@contextlib.contextmanager
def exchange(method: str, path: str, body: Object | None = None) -> Iterator[http.client.HTTPResponse]:
    kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}
    trust = ssl.create_default_context(cafile=CERTIFICATE)
    with contextlib.closing(http.client.HTTPSConnection(HOST, API_PORT, context=trust)) as connection:
        connection.request(method, path, json.dumps(body) if body else None, headers)
        yield connection.getresponse()


def call(method: str, path: str, body: Object | None = None, tries: int = 5) -> Object:
    """Returns: nothing if the object is missing, or another writer came first."""
    try:
        with exchange(method, path, body) as response:
            answer: Object = json.load(response)
    except (OSError, http.client.HTTPException):  # A busy API server drops connections.
        if tries == 1:
            raise
        return call(method, path, body, tries - 1)
    if response.status >= 300 and response.status not in (404, 409):
        raise OSError(f"{method} {path}: {answer}")
    return answer if response.status < 300 else {}


def path_of(plural: str, thing: Object) -> str:
    return f"/api/v1/namespaces/{thing['metadata']['namespace']}/{plural}/{thing['metadata']['name']}"


class Mirror:
    """All objects of one kind, kept current by a watch."""

    def __init__(self, path: str) -> None:
        self.by_uid: dict[str, Object] = {}
        in_background(self.follow, path)

    def follow(self, path: str) -> None:
        while True:
            listing = call("GET", path)
            self.by_uid = {item["metadata"]["uid"]: item for item in listing["items"]}
            with exchange("GET", f"{path}?watch=1&resourceVersion={listing['metadata']['resourceVersion']}") as lines:
                for event in map(json.loads, lines):
                    if event["type"] == "DELETED":
                        del self.by_uid[event["object"]["metadata"]["uid"]]
                    elif event["type"] != "ERROR":
                        self.by_uid[event["object"]["metadata"]["uid"]] = event["object"]

    def all(self) -> list[Object]:
        return list(self.by_uid.values())
